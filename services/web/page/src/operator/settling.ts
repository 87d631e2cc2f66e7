// The buttons that announce the result of a contract or an event. Each shows who gets how much before anything is signed.

import type { Contract, Instrument } from '../api';
import { fullQuestion, isQuestion } from '../contracts';
import type { Field, Values } from '../fields';
import { decimal } from '../format';
import { action, admin } from './admin';
import { describeEffects, type Effects } from './effects';

/** Nothing is chosen at first, so that no result is announced by default. */
const CHOOSE = ['', 'choose…'] as const;
/** No symbol has a blank. */
const NONE = 'none of these';

/** `verdict` turns the values of the fields into those of the request. */
function resultAction(text: string, subject: string, about: string, fields: Field[], verdict: (values: Values) => Values) {
  const review = async (values: Values) => {
    const query = new URLSearchParams(Object.entries(verdict(values)).map(([name, value]) => [name, String(value)]));
    return { content: describeEffects(await admin<Effects>('GET', `settlementPreview?${query}`)) };
  };
  const body = (values: Values) => ({ ...verdict(values), reason: values.reason });
  return action(text, subject, { path: 'contracts/settle', submit: 'Announce the result', about, fields, review, body, isDangerous: true });
}

export function settleButtons(instrument: Instrument, contract: Contract) {
  const [{ symbol }, about] = [instrument, fullQuestion(contract)];
  if (contract.event) return [resultAction('Rule out', symbol, `${about} This outcome loses, and the others stay open.`, [], () => ({ symbol, price: '0' }))];
  const price: Field = { name: 'price', label: 'Final price', kind: 'decimal', hint: `From 0 to ${decimal(contract.cap)}.` };
  const answer: Field = { name: 'price', label: 'Result', options: [CHOOSE, ['1', 'Yes'], ['0', 'No']] };
  const ofVoid = isQuestion(instrument) ? { ...price, label: 'Final price of Yes', hint: 'Each No gets 1 less this price.' } : price;
  return [
    resultAction('Settle', symbol, about, [isQuestion(instrument) ? answer : price], (values) => ({ symbol, price: values.price })),
    resultAction('Void', symbol, about, [ofVoid], (values) => ({ symbol, price: values.price, void: true })),
  ];
}

export function settleEventButton(event: string, title: string, outcomes: Instrument[]) {
  const open = outcomes.filter(({ contract }) => !contract?.finalPrice).map(({ symbol, contract }) => [symbol, `${contract?.description} (${symbol})`] as const);
  const fields: Field[] = [{ name: 'winner', label: 'Winner', options: [CHOOSE, ...open, NONE] }];
  return resultAction('Settle', `the event ${event}`, title, fields, ({ winner }) => (winner === NONE ? { event, noneOfThese: true } : { event, winner }));
}
