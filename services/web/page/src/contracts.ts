// What a contract's terms and state mean for people. The exchange knows one price for each contract. On this page, a contract with a cap
// of 1 is a question: a buy is Yes, and a sell is No at 1 minus the price.

import Big from 'big.js';
import type { Contract, ContractState, Instrument } from './api';
import { make } from './dom';
import { dateTime, decimal, exactMoney } from './format';
import { badge, note } from './parts';

export const isQuestion = (instrument: Instrument | undefined) => !!instrument?.contract && Big(instrument.contract.cap).eq(1);

/** Turns a question's price of Yes into that of No, and back. */
export const otherOutcome = (price: Big.BigSource, decimals?: number) => Big(1).minus(price).toFixed(decimals);

export const STATE_NAMES: Record<ContractState, string> = { trading: 'trading', ended: 'ended', announced: 'result announced', settling: 'settling', settled: 'settled', removed: 'archived' };

export const stateBadge = (state: ContractState) => badge(STATE_NAMES[state], state === 'trading' ? 'good' : state === 'ended' ? 'warning' : 'plain');

/** An outcome's name means little without the title of its event. */
export const fullQuestion = ({ eventTitle, description }: Contract) => (eventTitle ? `${eventTitle} – ${description}` : description);

/** The final price, or a question's answer if it has one. */
export function finalText(instrument: Instrument): string | undefined {
  const final = instrument.contract?.result?.price;
  if (!final) return undefined;
  if (instrument.contract?.result?.void) return `void at ${decimal(final)}`;
  if (isQuestion(instrument) && Big(final).eq(1)) return 'Yes';
  return isQuestion(instrument) && Big(final).eq(0) ? 'No' : decimal(final);
}

function stateText(instrument: Instrument, { cap, expiryTime, state, finalPrice, result }: Contract): string {
  const amount = (text: string) => exactMoney(text, instrument.currency ?? '');
  if (state === 'trading') {
    const rule = isQuestion(instrument)
      ? `The right answer pays ${amount(cap)} each. The chart and the book show prices of Yes.`
      : `It ends at a price from 0 to ${amount(cap)}. A buyer then gets that price, and a seller the rest.`;
    return `Trading ends at ${dateTime(expiryTime)}. ${rule}`;
  }
  if (result && !finalPrice) {
    const when = result.paymentTime ? `at ${dateTime(result.paymentTime)}` : 'after the halt';
    return `Announced result: ${finalText(instrument)}. It is paid ${when}, unless the exchange corrects it.`;
  }
  if (!finalPrice) return `Trading ended at ${dateTime(expiryTime)}. Positions are paid when the exchange names the result.`;
  const [long, short] = isQuestion(instrument) ? ['Yes', 'No'] : ['unit bought', 'unit sold'];
  return `Result: ${finalText(instrument)}. Each ${long} pays ${amount(finalPrice)}, and each ${short} ${amount(Big(cap).minus(finalPrice).toFixed(cap.split('.')[1]?.length ?? 0))}.`;
}

/** The contract's description and state, and what its settlement has paid to the user. Other instruments have no banner. */
export function contractBanner(instrument: Instrument | undefined, payments: string[]): Node[] {
  const contract = instrument?.contract;
  if (!contract) return [];
  const paid = contract.finalPrice ? payments.map((amount) => make('p', { class: 'paid' }, `You were paid ${amount}.`)) : [];
  return [make('div', { class: 'head' }, make('h2', {}, fullQuestion(contract)), stateBadge(contract.state)), note(stateText(instrument, contract)), ...paid];
}
