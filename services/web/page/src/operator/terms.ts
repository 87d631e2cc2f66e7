// What a customer may use of the exchange's tables, and its self-trade prevention.

import type { Field } from '../fields';
import { quantity } from '../format';
import { panel, table } from '../parts';
import { action } from './admin';

const SHARES = [['accounts', 'Accounts'], ['holdings', 'Holdings'], ['openOrders', 'Open orders'], ['holds', 'Holds'], ['keys', 'API keys']] as const;
const SELF_TRADES = [['allow', 'as each order says'], ['cancelNewest', 'cancel the new order'], ['cancelOldest', 'cancel the resting order'], ['cancelBoth', 'cancel both'], ['decrement', 'reduce both']] as const;

export type Terms = Record<(typeof SHARES)[number][0], number> & { selfTrade: string };

/** Without a participant they are the defaults. */
export function termsPanel(title: string, terms: Terms, participant?: number) {
  const shares = SHARES.map(([name, label]): Field => ({ name, label, kind: 'integer', value: terms[name], isOptional: true, hint: '0 for the default.' }));
  const fields = [...shares, { name: 'selfTrade', label: 'Self-trades', options: [...SELF_TRADES], value: terms.selfTrade }];
  const row = [...SHARES.map(([name]) => quantity(terms[name])), SELF_TRADES.find(([value]) => value === terms.selfTrade)?.[1]];
  const change = action('Change', title.toLowerCase(), { path: 'customers/terms', body: { participant }, fields });
  return panel(title, [change], table([...SHARES.map(([, label]) => `>${label}`), 'Self-trades'], [row], ''));
}
