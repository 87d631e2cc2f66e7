// Order entry.

import Big from 'big.js';
import type { Account } from './account';
import { client, type Instrument, type NewOrder, type Order, type OrderType, type Side } from './api';
import type { Sides } from './book';
import { firstStop, nameStopLoss, typedPercent, waitingStopLoss } from './conditions';
import { flipped, isQuestion, otherOutcome } from './contracts';
import { find, make, oncePerFrame } from './dom';
import { ambiguousEntry, clearAnswer, clearFaults, clearUnlessChanged, inFormWords, prefill, showOutcome } from './entry';
import { affordable, available, estimate, FAR, inTier, type Draft } from './estimate';
import { average, digits, exactMoney, money, parsed, price, quantity, TIMES_IN_FORCE, typedDecimal } from './format';
import { phaseRejection } from './phases';
import { Previews } from './preview';
import { sendOnce } from './unresolved';

/** The buttons for a share of what can be spent or sold. */
const SHARES = [0.25, 0.5, 1];

/** The times in force of each type, the usual one first. */
const IN_FORCE: Record<OrderType, string[]> = {
  market: ['immediateOrCancel', 'fillOrKill', 'day', 'atTheOpen', 'atTheClose'],
  limit: ['day', 'goodTillCancel', 'immediateOrCancel', 'fillOrKill', 'atTheOpen', 'atTheClose'],
  stop: ['goodTillCancel', 'day'],
  stopLimit: ['goodTillCancel', 'day'],
};
/** Contracts have no stops, auctions or fill-or-kill orders. */
const IN_FORCE_IN_CONTRACTS: Record<string, string[]> = { market: ['immediateOrCancel'], limit: ['goodTillCancel', 'day', 'immediateOrCancel'] };
/** Orders that can rest, so that they can be refused if they would not. */
const canBePostOnly = (type: OrderType, inForce: string) => type === 'limit' && ['day', 'goodTillCancel'].includes(inForce);

const hasLimit = (type: OrderType) => type === 'limit' || type === 'stopLimit';
const hasStop = (type: OrderType) => type === 'stop' || type === 'stopLimit';

/** What became of a new order. */
function outcome(order: Order, instrument: Instrument): string {
  const { filledQuantity: filled, remainingQuantity: open, stopPrice } = order;
  const isNo = order.side === 'sell' && isQuestion(instrument);
  const averagePrice = order.averagePrice && average(isNo ? otherOutcome(order.averagePrice) : order.averagePrice, instrument.priceDecimals);
  const done = `${quantity(filled)} filled${averagePrice ? ` at ${price(averagePrice, instrument)}` : ''}`;
  if (order.cancelReason === 'selfTrade') return `${filled === '0' ? 'Nothing was filled' : done}, and the rest is cancelled: it would have traded with your own order.`;
  if (open === '0') return filled === '0' ? 'There was no match: nothing was filled.' : `${done}.`;
  if (filled !== '0') return `${done}, ${quantity(open)} rest in the book.`;
  const stopLoss = waitingStopLoss(order);
  if (stopLoss) return `It rests in the book, ${order.side === 'buy' ? 'and buys anyway from' : 'with a stop-loss at'} ${price(stopLoss, instrument)}.`;
  return stopPrice ? `It waits for its stop price of ${price(stopPrice, instrument)}.` : 'It rests in the book.';
}

export class Ticket {
  private instrument?: Instrument;
  private sides: Sides = { bids: [], asks: [] };
  private phase = 'continuous';
  private lastPrice: string | null = null;
  private isLive = false;
  private isSending = false;
  private timesInForce?: string[];
  private readonly form = find<HTMLFormElement>('#ticket');
  private readonly draw = oncePerFrame(() => this.render());
  private readonly previews = new Previews(this.draw);

  constructor(private readonly account: Account) {
    const login = find<HTMLFormElement>('#login');
    login.addEventListener('submit', (event) => {
      event.preventDefault();
      void showOutcome(find('#login .answer'), async () => {
        await account.signIn(String(new FormData(login).get('token')));
        login.reset();
        return '';
      });
    });
    this.form.addEventListener('submit', (event) => {
      event.preventDefault();
      void this.place();
    });
    this.form.addEventListener('input', ({ target }) => {
      (target as Element).removeAttribute('aria-invalid');
      this.showFields();
      this.draw();
    });
    find('#shares').replaceChildren(
      ...SHARES.map((share) => {
        const button = make('button', { type: 'button' }, `${100 * share} %`);
        button.addEventListener('click', () => this.take(share));
        return button;
      }),
    );
    this.showFields();
  }

  show(instrument: Instrument) {
    this.instrument = instrument;
    // The outcome of an order that is in flight is still shown, with its symbol.
    if (!this.isSending) clearAnswer(find('#answer'));
    clearFaults(this.form);
    find('#amount-name').textContent = `Or spend, ${instrument.currency ?? ''}`;
    if (instrument.contract && hasStop(this.input().type)) this.choose('orderType', 'limit');
    for (const type of ['stop', 'stopLimit']) find(`#ticket label:has([value=${type}])`).hidden = !!instrument.contract;
    for (const part of ['#shares', '#estimate']) find(part).hidden = !!instrument.contract;
    find('#preview').hidden = !instrument.contract;
    find('#buy-name').textContent = isQuestion(instrument) ? 'Yes' : 'Buy';
    find('#sell-name').textContent = isQuestion(instrument) ? 'No' : 'Sell';
    for (const name of ['price', 'stopPrice', 'stopLossPrice', 'stopLossLimit', 'trailingBasisPoints', 'amount']) prefill(this.field(name), '');
    this.showFields();
    prefill(this.field('quantity'), instrument.lot);
    this.draw();
  }

  /** Removes all that the previous user has typed or was told. */
  reset() {
    const [answer, rejection] = [find('#answer'), find('#login .answer')];
    [answer, rejection].forEach(clearAnswer);
    rejection.textContent = this.account.rejection;
    rejection.classList.add('bad');
    if (this.instrument) this.show(this.instrument);
  }

  /** The book has changed. */
  showBook(sides: Sides) {
    this.sides = sides;
    void this.previews.refresh();
    this.draw();
  }

  /** Whether the page shows the present state of the exchange. Orders are entered only then. */
  setLive(isLive: boolean) {
    if (isLive === this.isLive) return;
    this.isLive = isLive;
    this.draw();
  }

  /** The trading phase of the selected instrument. */
  setPhase(phase: string) {
    this.phase = phase;
    this.draw();
  }

  /** The price of the selected instrument's last trade. */
  setLastPrice(last: string | null) {
    this.lastPrice = last;
    this.draw();
  }

  /** The account or the instruments have changed. */
  update() {
    // The first instrument would erase what was typed before it.
    this.form.hidden = !this.account.isSignedIn || !this.instrument || !this.account.may('trade');
    find('#read-only').hidden = this.account.may('trade');
    find('#login').hidden = this.account.isSignedIn;
    void this.previews.refresh();
    this.draw();
  }

  private field(name: string) {
    return this.form.elements.namedItem(name) as HTMLInputElement;
  }

  private choose(name: string, value: string) {
    (this.form.querySelector(`[name=${name}][value=${value}]`) as HTMLInputElement).checked = true;
  }

  side(side: Side) {
    this.choose('side', side);
    this.field(hasLimit(this.input().type) ? 'price' : 'quantity').focus();
    this.draw();
  }

  /** A price of the book: the order trades against it. */
  pick(at: string, side: Side) {
    if (this.form.hidden) return;
    this.choose('side', side);
    if (!hasLimit(this.input().type)) this.choose('orderType', 'limit');
    this.showFields();
    prefill(this.field('price'), this.isNo() ? flipped(at) : at);
    this.field('price').removeAttribute('aria-invalid');
    this.draw();
  }

  /** Moves a price by so many ticks. */
  step(field: HTMLInputElement, ticks: number) {
    const { instrument } = this;
    if (!instrument) return;
    const { lastPrice } = instrument;
    const from = parsed(typedDecimal(field.value)) ?? Big((lastPrice && this.isNo() ? otherOutcome(lastPrice) : lastPrice) ?? 0);
    // A step down from the start of a band is one of the band below.
    const band = instrument.ticks.findLast((band) => (ticks < 0 ? from.gt(band.from) : from.gte(band.from))) ?? instrument;
    const to = from.plus(Big(band.tick).times(ticks));
    prefill(field, (to.gt(0) ? to : Big(0)).toFixed(digits(instrument)));
    this.draw();
  }

  /** Whether the order is for the answer No to a question. The typed price is then that of No. */
  private isNo() {
    return isQuestion(this.instrument) && this.input().side === 'sell';
  }

  private input() {
    const data = new FormData(this.form);
    const text = (name: string) => String(data.get(name) ?? '').trim();
    const type = text('orderType') as OrderType;
    const side = text('side') as Side;
    // These fields decide which others are enabled, so they are read even while they are disabled themselves.
    const typed = (name: string, isUsed: boolean) => (isUsed ? this.field(name).value.trim() : '');
    const trail = typed('trailingBasisPoints', type === 'stop');
    const hasStopLoss = this.offersStopLoss(type);
    const amount = typedDecimal(typed('amount', !!this.instrument?.contract));
    return {
      side,
      type,
      price: hasLimit(type) ? typedDecimal(text('price')) : '',
      stopPrice: hasStop(type) && !trail ? typedDecimal(text('stopPrice')) : '',
      stopLossPrice: typedDecimal(typed('stopLossPrice', hasStopLoss)),
      stopLossLimit: typedDecimal(typed('stopLossLimit', hasStopLoss)),
      trail,
      amount,
      quantity: amount ? '' : typedDecimal(typed('quantity', true)),
      timeInForce: text('timeInForce'),
      postOnly: data.has('postOnly'),
    };
  }

  private offersStopLoss(type: OrderType) {
    return type === 'limit' && !this.instrument?.contract;
  }

  private drafted(): Draft {
    const { side, type, price, stopPrice, trail, quantity, timeInForce } = this.input();
    const isForAuction = this.phase !== 'continuous' || timeInForce === 'atTheOpen' || timeInForce === 'atTheClose';
    return { side, orderType: type, price: trail ? firstStop(side, trail, this.lastPrice) : parsed(price || stopPrice), quantity: parsed(quantity), isForAuction };
  }

  /** Shows the fields of the order's type, with the usual time in force. */
  private showFields() {
    const { type, stopLossPrice, trail, amount } = this.input();
    this.field('quantity').disabled = amount !== '';
    const hasStopLoss = this.offersStopLoss(type);
    const shown = { price: hasLimit(type), stopPrice: hasStop(type), stopLossPrice: hasStopLoss, stopLossLimit: hasStopLoss, trailingBasisPoints: type === 'stop', amount: !!this.instrument?.contract };
    for (const [name, isShown] of Object.entries(shown)) {
      const field = this.field(name);
      field.disabled = !isShown || (name === 'stopPrice' && trail !== '');
      field.required = !field.disabled && (name === 'price' || name === 'stopPrice');
      (field.parentElement as HTMLElement).hidden = !isShown;
    }
    find('#conditions').hidden = !shown.stopLossPrice && !shown.trailingBasisPoints;
    // An order with a stop-loss lasts as a stop does.
    const lastsAs = stopLossPrice ? 'stop' : type;
    const offered = (this.instrument?.contract && IN_FORCE_IN_CONTRACTS[type]) || IN_FORCE[lastsAs];
    if (offered === this.timesInForce) return;
    this.timesInForce = offered;
    const list = this.form.elements.namedItem('timeInForce') as unknown as HTMLSelectElement;
    list.replaceChildren(...offered.map((value) => make('option', { value }, TIMES_IN_FORCE[value])));
  }

  private take(share: number) {
    const { instrument, account } = this;
    if (!instrument) return;
    const [draft, { stopLossPrice, stopLossLimit }] = [this.drafted(), this.input()];
    // A buy with a stop-loss reserves funds at the highest of its prices.
    for (const other of [parsed(stopLossPrice), parsed(stopLossLimit)]) if (other && draft.price?.lt(other)) draft.price = other;
    const amount = affordable(draft, share, available(account.holdings, instrument), this.sides, inTier(instrument, account.feeTier));
    prefill(this.field('quantity'), amount.toFixed());
    this.draw();
  }

  /** Why the order cannot be sent now; nothing if it can. */
  private obstacle(): string {
    if (!this.isLive) return 'Orders can be sent again as soon as the data is live.';
    if (this.instrument?.contract && this.instrument.contract.state !== 'trading') return 'Trading in this contract has ended.';
    const ambiguous = ambiguousEntry(this.form);
    if (ambiguous) return inFormWords(this.form, ambiguous);
    const { type, price, timeInForce } = this.input();
    // The exchange sees only the price of Yes, so it could not say what is wrong with a price of No.
    const lacksPrice = isQuestion(this.instrument) && type === 'limit' && !(parsed(price)?.gt(0) && parsed(price)?.lt(1));
    return phaseRejection(this.phase, timeInForce) || (lacksPrice ? 'Enter a price above 0 and below 1.' : '');
  }

  /** A successful order empties its quantity, so that only a new entry places another. */
  private canPlace(): boolean {
    const { quantity, amount } = this.input();
    return !this.obstacle() && !this.isSending && (quantity || amount) !== '';
  }

  private render() {
    const { instrument } = this;
    if (!instrument) return;
    const { side, type, price: at, stopPrice, stopLossPrice, trail, quantity: size, amount, timeInForce } = this.input();
    this.form.dataset.side = side;
    nameStopLoss('', side);
    const first = firstStop(side, trail, this.lastPrice);
    const postOnly = this.field('postOnly');
    postOnly.disabled = !canBePostOnly(type, timeInForce);
    if (postOnly.disabled) postOnly.checked = false;
    // The text of the button is the order.
    const place = find<HTMLButtonElement>('#place');
    const where = {
      market: 'at the market',
      limit: `at ${at || '…'}${stopLossPrice && ` or from ${stopLossPrice}`}`,
      stop: trail ? `trailing by ${trail} %${first ? `, now from ${price(first.toFixed(digits(instrument)), instrument)}` : ''}` : `at the market from ${stopPrice || '…'}`,
      stopLimit: `at ${at || '…'} from ${stopPrice || '…'}`,
    };
    const answer = isQuestion(instrument) ? (side === 'buy' ? 'Yes' : 'No') : undefined;
    const what = `${amount ? '' : `${size || '…'} `}${answer ?? instrument.symbol}${amount && ` for ${amount} ${instrument.currency ?? ''}`}`;
    place.textContent = `${side === 'buy' || answer ? 'Buy' : 'Sell'} ${what} ${where[type]}`;
    place.disabled = !this.canPlace();
    find('#price-name').textContent = answer ? `Price of ${answer}` : 'Price';
    const isComplete = parsed(amount || size) && (!hasLimit(type) || parsed(at));
    this.previews.follow(instrument.contract && !this.form.hidden && isComplete && !this.obstacle() ? this.order(instrument) : undefined);
    if (instrument.contract) this.renderPreview(instrument);
    else this.renderEstimate(instrument);
    this.renderHoldings(instrument);
  }

  /** Whether the order is a stop that would not wait. Depending on its rules, the exchange rejects it or executes it at once. */
  private isStopReached(): boolean {
    const { side, stopPrice, stopLossPrice } = this.input();
    const stop = parsed(stopPrice || stopLossPrice);
    return !!stop && this.lastPrice !== null && (side === 'buy' ? stop.lte(this.lastPrice) : stop.gte(this.lastPrice));
  }

  private renderEstimate(instrument: Instrument) {
    const draft = this.drafted();
    const found = estimate(draft, this.sides, inTier(instrument, this.account.feeTier));
    const { money: spendable, shares } = available(this.account.holdings, instrument);
    find('#cost-name').textContent = draft.side === 'buy' ? 'Cost' : 'Proceeds';
    find('#cost').textContent = found ? `≈ ${money(found.value, instrument.currency)}` : '–';
    find('#fee').textContent = found ? `≈ ${money(found.fee, instrument.currency)}` : '–';
    let warning = '';
    if (this.obstacle()) warning = this.obstacle();
    else if (this.isStopReached()) warning = `The market has already reached this stop price. To ${draft.side} at a better price than now, use a limit order.`;
    else if (found && this.account.holdings && draft.side === 'buy' && found.value.plus(found.fee).gt(spendable)) warning = 'This costs more than you can spend.';
    else if (found && this.account.holdings && draft.side === 'sell' && draft.quantity?.gt(shares)) warning = 'This is more than you hold.';
    else if (found && found.beyond > FAR) warning = `This price is ${(100 * found.beyond).toFixed(0)} % ${draft.side === 'buy' ? 'above' : 'below'} the market.`;
    find('#warning').textContent = warning;
  }

  /** What an order in a contract costs and can pay. That depends on the user's position, so the exchange computes it. */
  private renderPreview({ currency }: Instrument) {
    const { preview, error } = this.previews.result ?? {};
    const rejection = error === undefined ? '' : inFormWords(this.form, error);
    const { cost, payout, proceeds = '0' } = preview?.contract ?? {};
    const rows: [string, string | undefined][] = [['Cost with fee', cost], ['Possible payment', payout]];
    if (Big(proceeds).gt(0)) rows.push(['From your position', proceeds]);
    find('#preview').replaceChildren(...rows.flatMap(([name, amount]) => [make('dt', {}, name), make('dd', {}, amount ? exactMoney(amount, currency ?? '') : '–')]));
    const isShort = preview && this.input().timeInForce === 'immediateOrCancel' && Big(preview.remainingQuantity).gt(0);
    const shortage = isShort ? `The book can fill ${quantity(preview.filledQuantity)} now. A limit order can wait for the rest.` : '';
    find('#warning').textContent = this.obstacle() || rejection || shortage;
  }

  /** The money that can be spent, and the position in the selected instrument. */
  private renderHoldings(instrument: Instrument) {
    const { money: spendable, shares } = available(this.account.holdings, instrument);
    const list = find('#holdings');
    list.hidden = !this.account.holdings;
    find('#wallet-open').hidden = list.hidden || !this.account.may('transfer', 'withdraw', 'manage');
    const rows = [
      ['To spend', money(spendable, instrument.currency)],
      ['To sell', `${quantity(shares)} ${instrument.base ?? instrument.symbol}`],
    ] as const;
    // Anyone can sell a contract, and positions have a panel of their own.
    list.replaceChildren(...rows.slice(0, instrument.contract ? 1 : 2).flatMap(([name, value]) => [make('dt', {}, name), make('dd', {}, value)]));
  }

  /** The request for what is typed. Call it only while there is no obstacle, which ensures that a price of No is a number. */
  private order(instrument: Instrument): NewOrder {
    const { side, type, price, stopPrice, stopLossPrice, stopLossLimit, trail, quantity, amount, timeInForce, postOnly } = this.input();
    return {
      symbol: instrument.symbol,
      side,
      orderType: type,
      ...(amount ? { amount } : { quantity }),
      timeInForce: timeInForce as NewOrder['timeInForce'],
      ...(price && { price: this.isNo() ? otherOutcome(price) : price }),
      ...(stopPrice && { stopPrice }),
      ...(stopLossPrice && { stopLossPrice }),
      ...(stopLossLimit && { stopLossLimit }),
      ...(trail && { trailingBasisPoints: typedPercent(trail) }),
      ...(postOnly && { postOnly }),
    };
  }

  private async place() {
    const { instrument } = this;
    if (!instrument || !this.canPlace()) return;
    const body = this.order(instrument);
    const sizes = [this.field('quantity'), this.field('amount')].map((field) => [field, field.value] as const);
    this.isSending = true;
    this.draw();
    const isPlaced = await showOutcome(find('#answer'), () =>
      sendOnce('order', body, async ({ id, firstAttemptDay }) => {
        const order = await client().placeOrder(body, { idempotencyKey: id }, { firstAttemptDay });
        return outcome(order as Order, instrument);
      }),
    );
    this.isSending = false;
    if (this.instrument !== instrument) {
      if (find('#answer').textContent) find('#answer').prepend(`${instrument.symbol}: `);
    } else if (isPlaced) {
      for (const [field, sent] of sizes) clearUnlessChanged(field, sent);
    }
    this.showFields();
    this.draw();
  }
}
