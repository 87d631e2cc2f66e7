// The list of all markets except contracts, with their last 24 hours.

import { request, type Instrument } from './api';
import { instrumentLink } from './contracts';
import { make } from './dom';
import { price, quantity } from './format';
import { panel, table } from './parts';
import { phaseBadge } from './phases';
import { changeText, type Ticker } from './ticker';

export async function markets(instruments: Instrument[], select: (symbol: string) => void): Promise<Node[]> {
  const result = await request<{ tickers: Ticker[] }>('GET', '/v1/marketdata/ticker?kind=spot').catch(() => undefined);
  const tickers = new Map(result?.tickers.map((ticker) => [ticker.symbol, ticker]));
  const rows = instruments.map((instrument) => {
    const { last, bid, ask, changePercent = null, volume, phase = instrument.phase } = tickers.get(instrument.symbol) ?? {};
    const link = instrumentLink(instrument.symbol, select);
    const shown = (text: string | null | undefined) => (text ? price(text, instrument) : '–');
    const change = changePercent === null ? '–' : make('span', { class: `change ${Number(changePercent) >= 0 ? 'up' : 'down'}` }, changeText(changePercent));
    return [link, phaseBadge(phase), shown(last), change, shown(bid?.[0]), shown(ask?.[0]), volume ? quantity(volume) : '–'];
  });
  return [panel('Markets', [], table(['Symbol', 'Phase', '>Last price', '>24 h', '>Bid', '>Ask', '>Volume'], rows, 'No instrument is listed.'))];
}
