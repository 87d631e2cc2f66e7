// The page: the selected instrument, and the data for each part.

import { Account } from './account';
import { request, type Instrument } from './api';
import { Book, type BookUpdate } from './book';
import { Chart } from './chart';
import { Cluster } from './cluster';
import { choices, find } from './dom';
import { Orders } from './orders';
import { phaseNotice } from './phases';
import { Stream, type Connection, type Message } from './stream';
import { TickerLine } from './ticker';
import { Ticket } from './ticket';
import { RecentTrades, type TradeUpdate } from './trades';
import { Wallet } from './wallet';

const trading = document.documentElement.dataset.trading !== undefined;
document.body.classList.toggle('watching', !trading);

function connectionText(connection: Connection, age: number): string {
  if (connection === 'live') return 'live';
  if (connection === 'behind') return 'this server is catching up';
  return age < 2 ? 'connecting…' : `no data for ${age} s`;
}

const stream = new Stream((connection, age) => {
  const shown = find('#connection');
  const text = connectionText(connection, age);
  if (shown.textContent === text) return;
  shown.className = `connection ${connection}`;
  shown.textContent = text;
  ticket?.setLive(connection === 'live');
});

let instruments: Instrument[] = [];
let shown: Instrument | undefined;
let subscriptions: (() => void)[] = [];
let press = (_symbol: string) => {};

const account = new Account(stream, () => {
  ticket?.update();
  orders?.update();
  wallet?.update();
  chart.showOwn(account.open, account.fills);
});
const ticket = trading ? new Ticket(account) : undefined;
const orders = trading ? new Orders(account) : undefined;
const wallet = trading ? new Wallet(stream, account) : undefined;
const ticker = new TickerLine(stream);
const chart = new Chart(stream);
const book = new Book(
  (at, side) => ticket?.pick(at, side),
  (sides) => ticket?.showBook(sides),
);
const trades = new RecentTrades();
const phases = new Map<string, string>();
stream.subscribe<Message & { phases: { symbol: string; phase: string }[] }>({ subscribe: 'phases' }, (update) => {
  for (const { symbol, phase } of update.phases) phases.set(symbol, phase);
  showPhase();
});
new Cluster(stream, phases);
if (trading) account.begin();

function showPhase() {
  if (!shown) return;
  const phase = phases.get(shown.symbol) ?? shown.phase;
  find('#phase').textContent = phaseNotice(shown.symbol, phase);
  ticket?.setPhase(phase);
}

function show(instrument: Instrument) {
  if (shown === instrument) return;
  shown = instrument;
  const { symbol } = instrument;
  press(symbol);
  subscriptions.forEach((unsubscribe) => unsubscribe());
  book.show(instrument);
  trades.show(instrument);
  chart.show(instrument);
  ticker.show(instrument);
  ticket?.show(instrument);
  showPhase();
  subscriptions = [
    stream.subscribe<BookUpdate>({ subscribe: 'book', symbol }, (update) => book.update(update)),
    stream.subscribe<TradeUpdate>({ subscribe: 'trades', symbol }, (update) => trades.update(update)),
  ];
}

/** Asks until there are instruments. A node that is catching up does not answer; a cluster without any is a wallet until it gets one. */
async function begin() {
  const result = await request<{ instruments: Instrument[] }>('GET', '/v1/marketdata/instruments').catch(() => undefined);
  instruments = result?.instruments ?? [];
  const start = instruments[0];
  if (result) {
    document.body.classList.toggle('wallet-only', !start);
    wallet?.fillPage(!start);
  }
  if (!start) return void setTimeout(begin, result ? 2_000 : 500);
  const names = instruments.map(({ symbol }) => [symbol, symbol] as const);
  press = choices(find('#symbols'), names, (symbol) => show(instruments.find((known) => known.symbol === symbol) ?? start));
  orders?.show(instruments);
  show(start);
}

document.addEventListener('keydown', (event) => {
  const field = event.target instanceof HTMLInputElement || event.target instanceof HTMLSelectElement ? event.target : undefined;
  if (event.metaKey || event.ctrlKey || event.altKey || document.querySelector('dialog[open]')) return;
  if (event.key === 'Escape') return field?.blur();
  if (field instanceof HTMLInputElement && /price$/i.test(field.name) && (event.key === 'ArrowUp' || event.key === 'ArrowDown')) {
    event.preventDefault();
    return ticket?.step(field, event.key === 'ArrowUp' ? 1 : -1);
  }
  if (field && !['radio', 'checkbox'].includes(field.type)) return;
  const numbered = instruments[Number(event.key) - 1];
  if (numbered) return show(numbered);
  const side = { b: 'buy', s: 'sell' } as const;
  if (ticket && (event.key === 'b' || event.key === 's')) {
    event.preventDefault();
    ticket.side(side[event.key]);
  }
});

/** The chart shows prices over time, or the depth of the book. */
choices(find('#chart-views'), [['price', 'Price'], ['depth', 'Depth']], (view) => (document.body.dataset.chart = view))('price');

/** Small screens show one part at a time. */
function view() {
  const name = ['trade', 'cluster'].find((name) => location.hash === `#${name}`) ?? 'market';
  document.body.dataset.view = name;
  for (const link of document.querySelectorAll('.views a')) {
    link.toggleAttribute('aria-current', link.getAttribute('href') === `#${name}`);
  }
}

// The browser would keep the scroll position of the view before, since the link's target is still hidden.
find('.views').addEventListener('click', (event) => {
  const link = (event.target as Element).closest('a');
  if (!link) return;
  event.preventDefault();
  if (link.hash !== location.hash) history.pushState(null, '', link.hash);
  view();
  scrollTo(0, 0);
});
addEventListener('hashchange', view);
view();
void begin();
