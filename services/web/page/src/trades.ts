// The recent trades, newest first.

import Big from 'big.js';
import type { Instrument } from './api';
import { find, make, oncePerFrame } from './dom';
import { clock, dateTime, day, isToday, price, quantity, shortQuantity } from './format';
import type { Message } from './stream';

export interface Trade {
  id: string;
  time: number;
  price: string;
  quantity: string;
  taker: 'buy' | 'sell' | null;
  state: 'done' | 'corrected' | 'busted';
}

export interface TradeUpdate extends Message {
  trades: Trade[];
}

const SHOWN = 40;

export class RecentTrades {
  private instrument?: Instrument;
  private trades: Trade[] = [];
  private readonly draw = oncePerFrame(() => this.render());

  show(instrument: Instrument) {
    this.instrument = instrument;
    this.trades = [];
    this.draw();
  }

  update({ after, trades }: TradeUpdate) {
    const known = new Map((after === undefined ? [] : this.trades).map((trade) => [trade.id, trade]));
    for (const trade of trades) known.set(trade.id, trade);
    this.trades = [...known.values()].sort((one, other) => Number(other.id) - Number(one.id)).slice(0, SHOWN);
    this.draw();
  }

  private render() {
    const { instrument } = this;
    if (!instrument) return;
    find('#tape').replaceChildren(
      ...this.trades.map((trade) =>
        make(
          'li',
          { class: `${trade.taker ?? ''} ${trade.state}` },
          make('span', {}, price(trade.price, instrument)),
          make('span', { title: quantity(trade.quantity) }, shortQuantity(Big(trade.quantity))),
          make('time', { title: dateTime(trade.time) }, (isToday(trade.time) ? clock : day)(trade.time)),
        ),
      ),
    );
  }
}
