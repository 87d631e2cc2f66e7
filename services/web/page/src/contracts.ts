// What a contract's terms and state mean for people. The exchange knows one price for each contract. On this page, a contract with a cap
// of 1 is a question: a buy is Yes, and a sell is No at 1 minus the price.

import Big from 'big.js';
import type { Contract, ContractState, Instrument, Side } from './api';
import { make } from './dom';
import { dateTime, decimal, decimalsOf, exactMoney, quantity } from './format';
import { badge, note } from './parts';

export const isQuestion = (instrument: Instrument | undefined) => !!instrument?.contract && Big(instrument.contract.cap).eq(1);

/** Turns a question's price of Yes into that of No, and back. */
export const otherOutcome = (price: Big.BigSource, decimals?: number) => Big(1).minus(price).toFixed(decimals);

/** A price of Yes as that of No, or the reverse, with the same decimals. */
export const flipped = (price: string) => otherOutcome(price, decimalsOf(price));

/** An order or a fill as its owner thinks of it. */
export interface Wording {
  /** As in `Buy 10 AMZN`, or `Buy 10 No in RAIN`. */
  summary: string;
  /** The answer whose price is shown and typed, if the instrument is a question. */
  answer?: 'Yes' | 'No';
}

/** In a question, only an order that closes a position sells an answer. Any other sale buys No. */
export function wording({ side, quantity: size, symbol, reduceOnly }: { side: Side; quantity: string; symbol: string; reduceOnly?: boolean }, instrument: Instrument): Wording {
  if (!isQuestion(instrument)) return { summary: `${side === 'buy' ? 'Buy' : 'Sell'} ${quantity(size)} ${symbol}` };
  const answer = (side === 'buy') === !reduceOnly ? 'Yes' : 'No';
  return { summary: `${reduceOnly ? 'Sell' : 'Buy'} ${quantity(size)} ${answer} in ${symbol}`, answer };
}

/** A link to an instrument. Its address can be shared, and a plain click shows the instrument without loading the page again. */
export function instrumentLink(symbol: string, select: (symbol: string) => void): HTMLElement {
  const link = make('a', { href: `?${new URLSearchParams({ symbol })}#market` }, symbol);
  link.onclick = (event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    select(symbol);
  };
  return link;
}

const STATE_NAMES: Record<ContractState, string> = { trading: 'trading', ended: 'ended', announced: 'result announced', settling: 'settling', settled: 'settled', removed: 'settled' };

export const stateBadge = (state: ContractState) => badge(STATE_NAMES[state], state === 'trading' ? 'good' : state === 'ended' ? 'warning' : 'plain');

/** An outcome's name means little without the title of its event. */
export const fullQuestion = ({ eventTitle, description }: Contract) => (eventTitle ? `${eventTitle} – ${description}` : description);

/** A final price, or a question's answer if it is one. */
export function resultText({ cap }: Contract, price: string, isVoid: boolean): string {
  if (isVoid) return `void at ${decimal(price)}`;
  if (Big(cap).eq(1) && Big(price).eq(1)) return 'Yes';
  return Big(cap).eq(1) && Big(price).eq(0) ? 'No' : decimal(price);
}

export const finalText = ({ contract }: Instrument) => contract?.result && resultText(contract, contract.result.price, contract.result.void);

function stateText(instrument: Instrument, { cap, startTime, expiryTime, state, finalPrice, result }: Contract): string {
  const amount = (text: string) => exactMoney(text, instrument.currency ?? '');
  if (state === 'trading') {
    const rule = isQuestion(instrument)
      ? `The right answer pays ${amount(cap)} each. The chart and the book show prices of Yes.`
      : `It ends at a price from 0 to ${amount(cap)}. A buyer then gets that price, and a seller the rest.`;
    const start = startTime && startTime > Date.now() ? `starts at ${dateTime(startTime)}, and ` : '';
    return `Trading ${start}ends at ${dateTime(expiryTime)}. ${rule}`;
  }
  if (result && !finalPrice) {
    const when = result.paymentTime ? `at ${dateTime(result.paymentTime)}` : 'after the halt';
    return `Announced result: ${finalText(instrument)}. It is paid ${when}, unless the exchange corrects it.`;
  }
  if (!finalPrice) return `Trading ended at ${dateTime(expiryTime)}. Positions are paid when the exchange names the result.`;
  const [long, short] = isQuestion(instrument) ? ['Yes', 'No'] : ['unit bought', 'unit sold'];
  return `Result: ${finalText(instrument)}. Each ${long} pays ${amount(finalPrice)}, and each ${short} ${amount(Big(cap).minus(finalPrice).toFixed(decimalsOf(cap)))}.`;
}

/** What decides the result. The source is an operator's text, so it is no link. */
export function rulesOf({ rules, source, clarifications = [] }: Contract): HTMLElement[] {
  const texts = [rules, source && `Source: ${source}`, ...clarifications.map(({ time, text }) => `Clarified at ${dateTime(time)}: ${text}`)].filter(Boolean);
  if (texts.length === 0) return [];
  return [make('details', {}, make('summary', {}, clarifications.length > 0 ? 'Rules and clarifications' : 'Rules'), ...texts.map((text) => make('p', {}, text)))];
}

/** The contract's description, state and rules, and `own`: what its settlement has meant for the user. Other instruments have no banner. */
export function contractBanner(instrument: Instrument | undefined, own: HTMLElement[]): Node[] {
  const contract = instrument?.contract;
  if (!contract) return [];
  // A long question scrolls on a phone, and what scrolls must be within reach of the keyboard.
  const head = make('div', { class: 'head' }, make('h2', { tabindex: '0' }, fullQuestion(contract)), stateBadge(contract.state));
  return [head, note(stateText(instrument, contract)), ...rulesOf(contract), ...(contract.finalPrice ? own : [])];
}
