// The assets with their totals, and money that enters or leaves the exchange.

import { make } from '../dom';
import { FieldError } from '../entry';
import type { Field, Values } from '../fields';
import { ask } from '../form';
import { decimal, parsed, quantity } from '../format';
import { badge, button, facts, note, panel, table } from '../parts';
import { action, admin } from './admin';

interface Asset {
  code: string;
  decimals: number;
  deposited: string;
  fees: string;
  accounts: string | null;
}

/** Milliseconds for adding up all accounts. */
const TOTALS_TIMEOUT = 120_000;

export const loadAssets = async (query = '', timeout?: number) => (await admin<{ assets: Asset[] }>('GET', `assets${query}`, undefined, timeout)).assets;

const MOVEMENTS = {
  deposit: ['Deposit', 'From outside the exchange into the account.'],
  withdrawal: ['Withdraw', 'Out of the account and the exchange.'],
  feePayout: ['Pay out fees', 'From the collected fees into the account.'],
} as const;

/** `shares` are the symbols of instruments without a base asset. */
export function movement(type: keyof typeof MOVEMENTS, codes: string[], account?: string, shares: string[] = []) {
  const [text, about] = MOVEMENTS[type];
  const fields: Field[] = [
    { name: 'account', label: 'Account', value: account },
    { name: 'asset', label: 'Asset', options: [...codes, ...shares].map((code) => [code, code] as const) },
    { name: 'amount', label: 'Amount', kind: 'decimal' },
    { name: 'id', label: 'Reference (optional)', isOptional: true, hint: 'Such as that of the bank. Money moves once under it.' },
  ];
  const review = async (values: Values) => {
    const amount = parsed(String(values.amount));
    if (!amount) throw new FieldError('amount', 'must be a number without separators of thousands, such as 1234.50');
    // A comma between thousands would read as a decimal sign in many regions.
    const shown = make('span', { class: 'amount' }, `${quantity(amount).replaceAll(',', '\u202f')} ${values.asset}`);
    return { content: [facts([['Amount', shown], ['Account', String(values.account)], ['Reason', String(values.reason)]]), note(about)] };
  };
  const body = (values: Values, id: string) => ({ ...values, type, id: values.id ?? id });
  return action(text, account && `for ${account}`, { title: text, about, fields, review, path: 'movements', body });
}

/** The API writes all amounts of an asset with the same decimals. */
const units = (amount: string) => BigInt(amount.replace('.', ''));

function checkTotals() {
  const row = ({ code, deposited, fees, accounts }: Asset) => {
    const isBalanced = units(accounts ?? '0') + units(fees) === units(deposited);
    return [code, decimal(accounts ?? '0'), badge(isBalanced ? 'balanced' : 'differs', isBalanced ? 'good' : 'bad')];
  };
  ask({
    title: 'Check the totals',
    submit: 'Check',
    about: 'All accounts and the fees must add up to what was deposited. Adding them up delays this web node.',
    send: async () => [table(['Asset', '>In accounts', 'Ledger'], (await loadAssets('?totals=true', TOTALS_TIMEOUT)).map(row), 'There are no assets.')],
  });
}

const NEW_ASSET: Field[] = [
  { name: 'code', label: 'Code', maxLength: 8 },
  { name: 'decimals', label: 'Decimals', kind: 'integer', hint: 'Up to 18, and cannot be changed later. A quote asset needs those of a price and a quantity together.' },
];

export async function assets() {
  const all = await loadAssets();
  const codes = all.map(({ code }) => code);
  const buttons = [
    action('Add an asset', undefined, { submit: 'Add', path: 'assets', fields: NEW_ASSET }),
    ...(['deposit', 'withdrawal', 'feePayout'] as const).map((type) => movement(type, codes)),
    button('Check the totals', checkTotals),
  ];
  const rows = all.map(({ code, decimals, deposited, fees }) => [code, String(decimals), decimal(deposited), decimal(fees)]);
  return [panel('Assets', buttons, table(['Asset', '>Decimals', '>Deposited by operators', '>Collected fees'], rows, 'There are no assets.'))];
}
