// The page: the selected instrument, and the data for each part.

import { Account } from './account';
import { Rejected, type ContractState, type Instrument } from './api';
import { Book, type BookUpdate } from './book';
import { featuredInstruments, findInstrument, listInstruments } from './catalog';
import { Chart } from './chart';
import { Cluster } from './cluster';
import { ContractList } from './contract-list';
import { contractBanner } from './contracts';
import { choices, find, oncePerFrame } from './dom';
import { ignoreDoubleClicks } from './entry';
import { digits, timeZone } from './format';
import { showFreshness } from './freshness';
import { markets } from './markets';
import { Orders } from './orders';
import { keepDrawn, patch } from './parts';
import { phaseNotice } from './phases';
import { portfolio } from './portfolio';
import { Positions } from './positions';
import { Stream, type Message } from './stream';
import { TickerLine } from './ticker';
import { Ticket } from './ticket';
import { RecentTrades, type TradeUpdate } from './trades';
import { Wallet } from './wallet';

/** The most positions below the market. The view Account has all. */
const SHOWN_POSITIONS = 10;

const trading = document.documentElement.dataset.trading !== undefined;
document.body.classList.toggle('watching', !trading);

find('#zone').textContent = `Times are in ${timeZone()}.`;
ignoreDoubleClicks();

const stream = new Stream((connection, age) => {
  showFreshness(connection, age);
  ticket?.setLive(connection === 'live');
});

let instruments: Instrument[] = [];
let shown: Instrument | undefined;
/** Counts the requests for instruments, so that only the latest one takes effect. */
let loads = 0;
let subscriptions: (() => void)[] = [];
let press = (_symbol: string) => {};
/** Whether a contract has been seen. Until then, the page neither shows nor requests anything about positions. */
let hasContracts = false;
/** The symbol in the address, until that instrument is shown or turns out not to exist. */
let addressed = new URLSearchParams(location.search).get('symbol');
const contractStates = new Map<string, ContractState>();

const drawContract = oncePerFrame(() => {
  patch(find('#contract'), contractBanner(shown, positions.settlementOf(shown?.symbol)));
  patch(find('#positions'), positions.panel(SHOWN_POSITIONS, shown?.symbol));
});
const positions: Positions = new Positions(stream, (symbol) => contractStates.get(symbol), () => account.may('trade'), select, () => {
  drawContract();
  if (document.body.dataset.view === 'account') void drawSheet();
});
const followPositions = () => positions.follow(hasContracts ? account.token : undefined);

function showAccount() {
  followPositions();
  ticket?.update();
  orders?.update();
  wallet?.update();
  chart.showOwn(account.open, account.fills);
}

/** The next user of this tab must see nothing of the previous one. */
function resetForUser() {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
  for (const part of [ticket, orders, wallet]) part?.reset();
}

const account: Account = new Account(stream, showAccount, resetForUser);
const ticket: Ticket | undefined = trading ? new Ticket(account) : undefined;
const orders = trading ? new Orders(account) : undefined;
const wallet = trading ? new Wallet(stream, account) : undefined;
const ticker = new TickerLine(stream, (last) => ticket?.setLastPrice(last));
const chart = new Chart(stream);
const book = new Book(
  (at, side) => ticket?.pick(at, side),
  (sides) => ticket?.showBook(sides),
);
const trades = new RecentTrades();
/** Contracts that have ended are left out, since they are closed for good and no interruption of trading. */
const phases = new Map<string, string>();
stream.subscribe<Message & { phases: { symbol: string; phase: string; contractState?: ContractState }[] }>({ subscribe: 'phases' }, (update) => {
  for (const { symbol, phase, contractState } of update.phases) {
    if (!contractState || contractState === 'trading') phases.set(symbol, phase);
    else phases.delete(symbol);
    if (contractState === 'removed') contractStates.delete(symbol);
    else if (contractState) contractStates.set(symbol, contractState);
    if (symbol === shown?.symbol && contractState !== shown.contract?.state) void loadInstruments();
  }
  hasContracts ||= contractStates.size > 0;
  followPositions();
  drawContract();
  showPhase();
});
new Cluster(stream, phases);
if (trading) account.begin();

function showPhase() {
  if (!shown) return;
  const phase = phases.get(shown.symbol) ?? shown.phase;
  const hasEnded = shown.contract && shown.contract.state !== 'trading';
  find('#phase').textContent = hasEnded ? '' : phaseNotice(shown.symbol, phase);
  ticket?.setPhase(phase);
}

function show(instrument: Instrument) {
  if (shown === instrument) return;
  shown = instrument;
  // A request that is under way may lack this instrument.
  loads += 1;
  const { symbol } = instrument;
  press(symbol);
  history.replaceState(null, '', `?${new URLSearchParams({ symbol })}${location.hash}`);
  orders?.reset();
  subscriptions.forEach((unsubscribe) => unsubscribe());
  book.show(instrument);
  trades.show(instrument);
  chart.show(instrument);
  ticker.show(instrument);
  ticket?.show(instrument);
  drawContract();
  showPhase();
  subscriptions = [
    stream.subscribe<BookUpdate>({ subscribe: 'book', symbol }, (update) => book.update(update)),
    stream.subscribe<TradeUpdate>({ subscribe: 'trades', symbol }, (update) => trades.update(update)),
  ];
  if (instrument.contract && !instrument.contract.clarifications) void loadInstruments();
}

/** Follows listings, delistings and changed terms. A cluster without instruments is a wallet until it gets one. */
async function loadInstruments() {
  const own = ++loads;
  try {
    const wanted = addressed ? await addressedInstrument(addressed) : undefined;
    const loaded = await featuredInstruments(wanted ?? shown);
    if (own !== loads) return;
    addressed = null;
    offer(loaded, wanted);
  } catch {
    // The next poll tries again, and the connection's state tells the user meanwhile.
  }
}

/** An address can outlive its instrument, and the page then begins with the first one. */
async function addressedInstrument(symbol: string): Promise<Instrument | undefined> {
  try {
    return (await listInstruments({ symbol })).instruments[0];
  } catch (error) {
    if (error instanceof Rejected) return undefined;
    throw error;
  }
}

/** The channel of phases does not tell of contracts that were settled on earlier days, which their holders still look for. */
async function lookForPastContracts() {
  const found = await listInstruments({ kind: 'contract', includeRemoved: 'true', limit: '1' }).catch(() => undefined);
  if (!found) return void setTimeout(lookForPastContracts, 5_000);
  hasContracts ||= found.instruments.length > 0;
  followPositions();
}

/** Offers these instruments at the top of the page. */
function offer(loaded: Instrument[], wanted?: Instrument) {
  const symbols = () => instruments.map(({ symbol }) => symbol).join(' ');
  const [before, shownDigits] = [symbols(), shown && digits(shown)];
  // The parts of the page hold the selected instrument, so it is changed in place.
  instruments = loaded.filter(({ delisted }) => !delisted).map((listed) => (listed.symbol === shown?.symbol ? Object.assign(shown, listed) : listed));
  const selected = instruments.find(({ symbol }) => symbol === (wanted ?? shown)?.symbol) ?? instruments[0];
  document.body.classList.toggle('wallet-only', !selected);
  wallet?.fillPage(!selected);
  orders?.show(loaded);
  if (symbols() !== before) press = choices(find('#symbols'), instruments.map(({ symbol }) => [symbol, symbol] as const), select);
  if (!selected) return;
  if (selected === shown && digits(selected) !== shownDigits) chart.show(selected);
  show(selected);
  press(selected.symbol);
  showPhase();
  drawContract();
  ticket?.update();
}

/** Shows an instrument, and adds it to the top of the page if it is not there. */
function open(instrument: Instrument) {
  offer(instruments.some(({ symbol }) => symbol === instrument.symbol) ? instruments : [...instruments, instrument], instrument);
  if (isSheet()) location.hash = 'market';
}

async function select(symbol: string) {
  const found = instruments.find((listed) => listed.symbol === symbol) ?? (await findInstrument(symbol));
  if (found) open(found);
}

/** No channel reports changed terms, or money from a deposit. A node that is catching up does not answer, and is asked again soon. */
async function poll() {
  if (!document.hidden || !shown) await Promise.all([loadInstruments(), account.load(), account.loadStops(), positions.load()]);
  setTimeout(poll, shown ? 5_000 : 1_000);
}

const isSheet = () => ['markets', 'account'].includes(document.body.dataset.view ?? '');
const contractList = new ContractList(open, () => void drawSheet());
const drawSheet: () => Promise<void> = keepDrawn(find('#sheet'), async () => {
  const { view } = document.body.dataset;
  if (view === 'markets') {
    const spot = instruments.filter(({ contract }) => !contract);
    const parts = await Promise.all([spot.length > 0 || !hasContracts ? markets(spot, select) : [], hasContracts ? contractList.panel() : []]);
    return parts.flat();
  }
  return view === 'account' ? portfolio(account, positions, instruments, () => void drawSheet()) : [];
});

document.addEventListener('keydown', (event) => {
  const field = event.target instanceof HTMLInputElement || event.target instanceof HTMLSelectElement ? event.target : undefined;
  if (event.metaKey || event.ctrlKey || event.altKey || isSheet() || document.querySelector('dialog[open]')) return;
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

/** The markets and the account take the place of the panels. Small screens show only some panels at a time. */
function view() {
  const name = ['markets', 'trade', 'account', 'cluster'].find((name) => location.hash === `#${name}`) ?? 'market';
  document.body.dataset.view = name;
  for (const link of document.querySelectorAll('.views a')) {
    link.toggleAttribute('aria-current', link.getAttribute('href') === `#${name}`);
  }
  find('#sheet').replaceChildren();
  void drawSheet();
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
void lookForPastContracts();
void poll().then(drawSheet);
