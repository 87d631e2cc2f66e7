// The last price of the selected instrument, with change, range and volume of 24 hours, and its auction.

import type { Instrument } from './api';
import { find } from './dom';
import { price, quantity } from './format';
import { auctionText, type Auction } from './phases';
import type { Message, Stream } from './stream';

export interface Ticker {
  symbol?: string;
  phase?: string;
  bid?: [string, string] | null;
  ask?: [string, string] | null;
  auction?: Auction | null;
  last: string | null;
  high: string | null;
  low: string | null;
  volume: string;
  changePercent: string | null;
}

interface TickerUpdate extends Message {
  ticker: Ticker;
}

export const changeText = (percent: string) => `${Number(percent) >= 0 ? '+' : '−'}${Math.abs(Number(percent)).toFixed(2)} %`;

export class TickerLine {
  private unsubscribe = () => {};

  constructor(
    private readonly stream: Stream,
    private readonly onLastPrice: (last: string | null) => void,
  ) {}

  show(instrument: Instrument) {
    const { symbol } = instrument;
    find('#symbol').textContent = symbol;
    this.render(instrument, { last: instrument.lastPrice, high: null, low: null, volume: '0', changePercent: null });
    this.unsubscribe();
    this.unsubscribe = this.stream.subscribe<TickerUpdate>({ subscribe: 'ticker', symbol }, ({ ticker }) => this.render(instrument, ticker));
  }

  private render(instrument: Instrument, { auction, last, high, low, volume, changePercent }: Ticker) {
    this.onLastPrice(last);
    find('#auction').textContent = auction ? auctionText(auction, instrument) : '';
    const shown = last === null ? '' : price(last, instrument);
    find('#last').textContent = shown;
    document.title = `${shown} ${instrument.symbol} · Lockstep`.trimStart();
    const change = find('#change');
    change.textContent = changePercent === null ? '' : changeText(changePercent);
    change.className = `change ${Number(changePercent) >= 0 ? 'up' : 'down'}`;
    find('#range').textContent = low === null || high === null ? '–' : `${price(low, instrument)} – ${price(high, instrument)}`;
    find('#volume').textContent = quantity(volume);
  }
}
