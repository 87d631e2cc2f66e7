// Which instruments the page requests. An exchange can have thousands of contracts, so they are never all loaded.

import { request, type Instrument } from './api';

export interface InstrumentPage {
  instruments: Instrument[];
  next?: string | null;
}

/** The number of contracts that the top of the page offers. The view Markets finds the others. */
const FEATURED = 4;
/** Milliseconds after which an instrument that could not be loaded is requested again. */
const RETRY_AFTER = 5_000;

export const listInstruments = (query: Record<string, string>) => request<InstrumentPage>('GET', `/v1/marketdata/instruments?${new URLSearchParams(query)}`);

export const findInstrument = async (symbol: string) => (await listInstruments({ symbol }).catch(() => undefined))?.instruments[0];

/** The terms of the instruments that the user's orders are in. Without them, the page cannot tell a sale from an order for No. */
export class KnownInstruments {
  private readonly known = new Map<string, Instrument>();
  /** By symbol: when it was last requested. */
  private readonly requested = new Map<string, number>();
  private queue = Promise.resolve();

  constructor(private readonly onLoad: () => void) {}

  add(instruments: Instrument[]) {
    for (const instrument of instruments) this.known.set(instrument.symbol, instrument);
  }

  /** An unknown instrument is requested. The requests go one at a time, so that many orders do not use up the key's rate. */
  get(symbol: string): Instrument | undefined {
    const found = this.known.get(symbol);
    if (found || Date.now() - (this.requested.get(symbol) ?? 0) < RETRY_AFTER) return found;
    this.requested.set(symbol, Infinity);
    this.queue = this.queue.then(async () => {
      const loaded = await findInstrument(symbol);
      this.requested.set(symbol, Date.now());
      if (!loaded) return;
      this.add([loaded]);
      this.onLoad();
    });
    return undefined;
  }
}

/** All instruments that are no contracts, a few contracts, and the selected one. */
export async function featuredInstruments(selected: Instrument | undefined): Promise<Instrument[]> {
  const [spot, trading] = await Promise.all([listInstruments({ kind: 'spot' }), listInstruments({ kind: 'contract', state: 'trading', limit: String(FEATURED) })]);
  const found = [...spot.instruments, ...trading.instruments];
  if (selected?.contract) {
    // Only a request by symbol has the contract's rules.
    const { instruments: detailed } = await listInstruments({ symbol: selected.symbol });
    return [...new Map([...found, ...detailed].map((instrument) => [instrument.symbol, instrument])).values()];
  }
  // An exchange whose contracts have all ended is not a wallet.
  return found.length > 0 ? found : (await listInstruments({ kind: 'contract', includeRemoved: 'true', limit: '1' })).instruments;
}
