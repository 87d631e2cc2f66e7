// The order book as a price ladder and as a depth chart.

import Big from 'big.js';
import type { Instrument } from './api';
import { find, make, oncePerFrame } from './dom';
import { price, quantity, shortQuantity } from './format';
import type { Message } from './stream';

type Level = [price: string, quantity: string];

export interface BookUpdate extends Message {
  bids: Level[];
  asks: Level[];
}

/** The number of levels on each side of the ladder. The depth chart shows all levels. */
const SHOWN = 12;
const WIDTH = 1000;
const HEIGHT = 240;

/** A price level, with the quantity at it and the sum up to it. */
export interface Row {
  price: string;
  /** The price as a number, for sorting and drawing. */
  value: number;
  quantity: Big;
  sum: Big;
}

/** Both sides, the best price first. */
export interface Sides {
  bids: Row[];
  asks: Row[];
}

const sumOf = (row: Row | undefined) => row?.sum.toNumber() ?? 0;

const makeRows = (kind: string) =>
  Array.from({ length: SHOWN }, () => {
    const cells = [make('span'), make('span'), make('span')];
    return make('button', { type: 'button', class: `level ${kind}` }, ...cells) as HTMLButtonElement;
  });

export class Book {
  private instrument?: Instrument;
  private readonly sides = { bids: new Map<string, Big>(), asks: new Map<string, Big>() };
  /** From the middle on. Rows keep their place and change their text, so that a click hits the intended price. */
  private readonly buttons = { bids: makeRows('bid'), asks: makeRows('ask') };
  private readonly draw = oncePerFrame(() => this.render());

  /** `pick` receives the price and the side that trades against it. `onChange` receives the book whenever it is drawn. */
  constructor(
    private readonly pick: (price: string, side: 'buy' | 'sell') => void,
    private readonly onChange: (sides: Sides) => void,
  ) {
    const { bids, asks } = this.buttons;
    const ladder = find('#ladder');
    ladder.replaceChildren(...asks.toReversed(), make('div', { class: 'middle' }), ...bids);
    ladder.addEventListener('click', (event) => {
      const row = (event.target as Element).closest<HTMLElement>('[data-price]');
      if (row) this.pick(row.dataset.price ?? '', row.classList.contains('ask') ? 'buy' : 'sell');
    });
  }

  show(instrument: Instrument) {
    this.instrument = instrument;
    this.clear();
    this.draw();
  }

  update(change: BookUpdate) {
    if (change.after === undefined) this.clear();
    for (const side of ['bids', 'asks'] as const) {
      for (const [price, quantity] of change[side]) {
        if (quantity === '0') this.sides[side].delete(price);
        else this.sides[side].set(price, Big(quantity));
      }
    }
    this.draw();
  }

  private clear() {
    this.sides.bids.clear();
    this.sides.asks.clear();
  }

  /** Best first, each with the sum up to it. */
  private rows(side: 'bids' | 'asks'): Row[] {
    const sign = side === 'bids' ? -1 : 1;
    const rows = [...this.sides[side]].map(([price, quantity]) => ({ price, value: Number(price), quantity, sum: quantity }));
    rows.sort((one, other) => sign * (one.value - other.value));
    let sum = Big(0);
    for (const row of rows) row.sum = sum = sum.plus(row.quantity);
    return rows;
  }

  private render() {
    const { instrument } = this;
    if (!instrument) return;
    const [bids, asks] = [this.rows('bids'), this.rows('asks')];
    const [top, bottom] = [asks.slice(0, SHOWN), bids.slice(0, SHOWN)];
    const max = Math.max(sumOf(top.at(-1)), sumOf(bottom.at(-1))) || 1;
    const write = (button: HTMLButtonElement, row: Row | undefined) => {
      button.disabled = !row;
      button.dataset.price = row ? price(row.price, instrument).replace(/,/g, '') : '';
      button.style.setProperty('--share', `${((100 * sumOf(row)) / max).toFixed(1)}%`);
      const texts = row ? [price(row.price, instrument), shortQuantity(row.quantity), shortQuantity(row.sum)] : ['', '', ''];
      button.title = row ? `${quantity(row.quantity)}, in all ${quantity(row.sum)}` : '';
      texts.forEach((text, at) => (button.children[at]!.textContent = text));
    };
    this.buttons.asks.forEach((button, at) => write(button, top[at]));
    this.buttons.bids.forEach((button, at) => write(button, bottom[at]));
    const [bid, ask] = [bids[0], asks[0]];
    const spread = bid && ask ? Big(ask.price).minus(bid.price).toFixed(instrument.priceDecimals) : undefined;
    find('#spread').textContent = spread === undefined ? 'one-sided' : `spread ${price(spread, instrument)}`;
    this.drawDepth(bids, asks, instrument);
    this.onChange({ bids, asks });
  }

  private drawDepth(bids: Row[], asks: Row[], instrument: Instrument) {
    const [bid, ask] = [bids[0], asks[0]];
    const svg = find('#depth');
    if (!bid || !ask) {
      svg.replaceChildren();
      find('#depth-axis').textContent = '';
      find('#depth-note').textContent = '';
      return;
    }
    const middle = (bid.value + ask.value) / 2;
    // The same price range on both sides, limited by the shorter one, so that the sides can be compared.
    const reach = Math.min(middle - (bids.at(-1)?.value ?? 0), (asks.at(-1)?.value ?? 0) - middle) || middle / 1000;
    const within = (rows: Row[]) => rows.filter((row) => Math.abs(row.value - middle) <= reach);
    const [left, right] = [within(bids), within(asks)];
    const max = Math.max(sumOf(left.at(-1)), sumOf(right.at(-1))) || 1;
    const x = (value: number) => ((value - middle + reach) / (2 * reach)) * WIDTH;
    const y = (sum: number) => HEIGHT - (sum / max) * (HEIGHT - 12);
    const steps = (rows: Row[], end: number) => {
      const first = rows[0];
      if (!first) return '';
      let path = `M${x(first.value).toFixed(1)} ${HEIGHT}`;
      for (const row of rows) path += `H${x(row.value).toFixed(1)}V${y(sumOf(row)).toFixed(1)}`;
      return `${path}H${end}`;
    };
    const shapes = [
      ['bid', steps(left, 0), 0],
      ['ask', steps(right, WIDTH), WIDTH],
    ] as const;
    svg.innerHTML = shapes
      .filter(([, path]) => path)
      .map(([kind, path, end]) => `<path class="${kind} area" d="${path}V${HEIGHT}H${end}Z"/><path class="${kind} line" d="${path}"/>`)
      .join('');
    const at = (value: number) => price(value.toFixed(instrument.priceDecimals), instrument);
    find('#depth-axis').replaceChildren(...[middle - reach, middle, middle + reach].map((value) => make('span', {}, at(value))));
    find('#depth-note').textContent = `${shortQuantity(left.at(-1)?.sum ?? Big(0))} bid, ${shortQuantity(right.at(-1)?.sum ?? Big(0))} offered`;
  }
}
