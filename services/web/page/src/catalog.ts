// Which instruments the page requests. An exchange can have thousands of contracts, so they are never all loaded.

import { request, type Instrument } from './api';

export interface InstrumentPage {
  instruments: Instrument[];
  next?: string | null;
}

/** The number of contracts that the top of the page offers. The view Markets finds the others. */
const FEATURED = 4;

export const listInstruments = (query: Record<string, string>) => request<InstrumentPage>('GET', `/v1/marketdata/instruments?${new URLSearchParams(query)}`);

/** All instruments that are no contracts, a few contracts, and the selected one. */
export async function featuredInstruments(selected: Instrument | undefined): Promise<Instrument[]> {
  const [spot, trading] = await Promise.all([listInstruments({ kind: 'spot' }), listInstruments({ kind: 'contract', state: 'trading', limit: String(FEATURED) })]);
  const found = [...spot.instruments, ...trading.instruments];
  if (found.some(({ symbol }) => symbol === selected?.symbol)) return found;
  if (selected?.contract) return [...found, ...(await listInstruments({ symbol: selected.symbol })).instruments];
  // An exchange whose contracts have all ended is not a wallet.
  return found.length > 0 ? found : (await listInstruments({ kind: 'contract', limit: '1' })).instruments;
}
