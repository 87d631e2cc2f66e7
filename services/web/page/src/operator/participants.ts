// The list of participants, and one of them with its accounts, limits, sessions and keys.

import type { Holdings } from '../api';
import { make } from '../dom';
import type { Field, Values } from '../fields';
import { decimal, quantity, words } from '../format';
import { keyFields, keyTable, REVOKING, SCOPES, type Key } from '../keys';
import { actions, badge, lines, note, panel, table } from '../parts';
import { activity } from './activity';
import { action, admin, instruct, pages } from './admin';
import { loadAssets, movement } from './assets';
import { loadInstruments } from './market';
import { isStaff, may } from './permissions';
import { positionsPanel } from './positions';
import { termsPanel, type Terms } from './terms';

interface Participant {
  id: number;
  name: string;
  verification: 'pending' | 'verified' | 'suspended';
  trading: 'allowed' | 'stopped';
  feeTier: number;
}

const OTHER_KEYS: Field = {
  name: 'all',
  label: 'Also revoke',
  options: [['', 'the keys that it has made'], ['all', 'all keys of this participant']],
  hint: 'Keys that it made before rules version 11 are not known.',
  isOptional: true,
  convert: () => true,
};

const AMOUNTS = [['orderQuantity', 'Order quantity'], ['orderValue', 'Order value'], ['position', 'Position'], ['dayVolume', 'Daily volume']] as const;
type Limits = { symbol: string | null; permission: string; openOrders: number | null } & Record<(typeof AMOUNTS)[number][0], string | null>;

interface Account extends Holdings {
  number: number;
  status: string;
  limits: Limits[];
}

interface Details extends Participant {
  terms: Terms | null;
  openOrders: number;
  accounts: Account[];
  sessions: { compId: string; fixVersion: string | null; disabled: boolean }[];
  keys: Key[];
}

const VERIFICATION: Field = { name: 'verification', label: 'Verification', options: ['pending', 'verified', 'suspended'], hint: 'Only a verified participant trades and pays.' };
const ACCOUNT: Field = { name: 'account', label: 'Account name', hint: 'Unique, such as users:4711. The log keeps it forever, so use no personal data.' };
const KINDS = { pending: 'warning', verified: 'good', suspended: 'bad', allowed: 'good', stopped: 'bad' } as const;

const STATE_TITLES = ['Verification', 'Trading', '>Fee tier'];
const state = ({ verification, trading, feeTier }: Participant) => [badge(verification, KINDS[verification]), badge(trading, KINDS[trading]), String(feeTier)];
const nameOf = ({ id, name }: Participant) => name || `participant ${id}`;

export async function participants(query: URLSearchParams) {
  const create = action('New customer', undefined, {
    submit: 'Create',
    path: 'participants',
    fields: [ACCOUNT, { name: 'name', label: 'Name in reports (optional)', maxLength: 16, isOptional: true }, VERIFICATION, ...keyFields(SCOPES, SCOPES.filter((scope) => scope !== 'manage'))],
    about: 'A participant with one account, and an API key if any scope is selected.',
    onDone: ({ participant }) => participant && isStaff() && (location.hash = `participants/${participant}`),
  });
  if (!isStaff()) return [panel('Participants', [create], note('Your key may create customers, but not see them.'))];
  const found = await admin<{ participants: Participant[]; total: number; next: string | null }>('GET', `participants?${query}`);
  const rows = found.participants.map((one) => [make('a', { href: `#participants/${one.id}` }, nameOf(one)), String(one.id), ...state(one)]);
  const list = table(['Name', 'Number', ...STATE_TITLES], rows, 'No participant was found.');
  const { terms } = await admin<{ terms: Terms }>('GET', 'customers/terms');
  return [panel('Participants', [create], list, note(`${quantity(found.total)} in all.`), pages('participants', query, found.next)), termsPanel('Default shares', terms)];
}

function summary(details: Details) {
  const { id: participant, trading, feeTier, openOrders } = details;
  const [name, body] = [nameOf(details), { participant }];
  const isStopped = trading === 'stopped';
  const buttons = [
    action('Verification', `of ${name}`, { submit: 'Set', path: 'participants/verification', body, fields: [{ ...VERIFICATION, value: 'verified' }] }),
    action('Fee tier', `of ${name}`, { submit: 'Set', path: 'participants/feeTier', body, fields: [{ name: 'tier', label: 'Tier', kind: 'integer', value: feeTier }] }),
    action('Cancel orders', `of ${name}`, { path: 'orders/cancel', body, isDangerous: true }),
    action(isStopped ? 'Allow' : 'Stop', name, {
      path: 'participants/trading',
      body: { participant, trading: isStopped ? 'allowed' : 'stopped' },
      about: isStopped ? 'It may trade again.' : 'Its orders are cancelled, and new ones are rejected.',
      isDangerous: !isStopped,
    }),
  ];
  return panel(name, buttons, table(['Number', ...STATE_TITLES, '>Open orders'], [[String(participant), ...state(details), quantity(openOrders)]], ''));
}

/** `symbols` are those to choose from; with `present` the buttons change these limits. */
function limitButtons(account: string, symbols: string[], present?: Limits) {
  const symbol: Field = { name: 'symbol', label: 'Instrument', options: [['', 'each without its own'], ...symbols.map((one) => [one, one] as const)], value: present?.symbol, isOptional: true };
  // Limits for all instruments count the smallest units, so they have no decimal amounts.
  const amounts = AMOUNTS.map(([name, label]): Field => ({ name, label, kind: 'decimal', isOptional: true, value: present?.symbol && present[name] }));
  const subject = `of ${account}${present ? ` in ${present.symbol ?? 'other instruments'}` : ''}`;
  return [
    action('Limits', subject, {
      submit: 'Set',
      path: 'accounts/limits',
      body: { account },
      about: 'An empty field leaves that limit as it is, and 0 removes it.',
      fields: [symbol, ...amounts, { name: 'openOrders', label: 'Open orders', kind: 'integer', isOptional: true, value: present?.openOrders }],
    }),
    action('Permission', subject, {
      submit: 'Set',
      path: 'accounts/permission',
      body: { account },
      fields: [symbol, { name: 'permission', label: 'Permission', options: ['trade', 'closeOnly', 'nothing'], value: present?.permission }],
    }),
  ];
}

function accountRow({ id: account, number, status, balances, positions }: Account, codes: string[], symbols: string[], shares: string[]) {
  const reserved = (amount: string) => (Number(amount) === 0 ? '' : `, ${decimal(amount)} reserved`);
  const holdings = [
    ...balances.map(({ currency, available, withheld }) => `${decimal(available)} ${currency} available${reserved(withheld)}`),
    ...positions.map(({ symbol, quantity: held, withheld }) => `${decimal(held)} ${symbol}${reserved(withheld)}`),
  ];
  const fields: Field[] = [
    { name: 'status', label: 'Status', options: ['open', 'receiveOnly', 'frozen', 'closed'], value: status, hint: 'Closing is permanent. Open orders stay.' },
    { name: 'overdraft', label: 'Overdraft', options: [['', 'as before'], 'allowed', 'refused'], isOptional: true, convert: (text) => text === 'allowed' },
  ];
  const buttons = actions(
    movement('deposit', codes, account, shares),
    movement('withdrawal', codes, account, shares),
    action('Status', `of ${account}`, { submit: 'Set', path: 'accounts/status', body: { account }, fields }),
    ...limitButtons(account, symbols),
  );
  return [account, String(number), badge(words(status), status === 'open' ? 'good' : 'warning'), holdings.length > 0 ? lines(holdings) : 'empty', buttons];
}

function limitRow(account: string, limits: Limits, symbols: string[]) {
  const amount = (text: string | null) => (text ? `${decimal(text)}${limits.symbol ? '' : ' smallest units'}` : '–');
  const cells = [limits.symbol ?? 'all others', words(limits.permission), ...AMOUNTS.map(([name]) => amount(limits[name])), String(limits.openOrders ?? '–')];
  return [account, ...cells, actions(...limitButtons(account, symbols, limits))];
}

function sessions({ id: participant, sessions: all }: Details) {
  const change = (body: Values) => ({ path: 'sessions' as const, body: { participant, ...body }, secretName: 'password' });
  const fields: Field[] = [{ name: 'compId', label: 'CompID', maxLength: 32 }, { name: 'fixVersion', label: 'FIX version', options: ['4.4', '4.2'] }];
  const rows = all.map(({ compId, fixVersion, disabled }) => {
    const password = action('New password', `for ${compId}`, { ...change({ compId }), about: 'Its client is logged out.' });
    const disable = action('Disable', compId, { ...change({ compId, disabled: true }), about: 'It cannot log on until it gets a new password.', isDangerous: true });
    const buttons = fixVersion ? actions(password, disabled ? undefined : disable) : undefined;
    return [compId, fixVersion ?? 'set in the configuration', badge(disabled ? 'disabled' : 'enabled', disabled ? 'plain' : 'good'), buttons];
  });
  const create = action('New session', undefined, { ...change({}), submit: 'Create', fields });
  return panel('Sessions', [create], table(['CompID', 'FIX version', 'State', ''], rows, 'There are no sessions.'));
}

export async function participant(id: string, query: URLSearchParams) {
  const [details, assets, instruments] = await Promise.all([admin<Details>('GET', `participants/${encodeURIComponent(id)}`), loadAssets(), loadInstruments()]);
  const [codes, symbols] = [assets.map(({ code }) => code), instruments.map(({ symbol }) => symbol)];
  const shares = instruments.filter(({ base }) => !base).map(({ symbol }) => symbol);
  const body = { participant: details.id };
  const accounts = details.accounts.map((account) => accountRow(account, codes, symbols, shares));
  const limits = details.accounts.flatMap((account) => account.limits.map((one) => limitRow(account.id, one, symbols)));
  const limitTitles = ['Account', 'Instrument', 'Permission', ...AMOUNTS.map(([, label]) => `>${label}`), '>Open orders', ''];
  const revoke = ({ id: key }: Key) => instruct({ title: `Revoke key ${key}`, submit: 'Revoke', about: REVOKING, path: 'keys/revoke', body: { key }, fields: [OTHER_KEYS], isDangerous: true });
  return [
    summary(details),
    panel('Accounts', [action('New account', undefined, { submit: 'Open', path: 'accounts', body, fields: [ACCOUNT] })], table(['Account', 'Number', 'Status', 'Holdings', ''], accounts, 'There are no accounts.')),
    await positionsPanel({ participant: id }, `participants/${id}`, query),
    panel('Limits', [], table(limitTitles, limits, 'No limits are set.')),
    ...(details.terms ? [termsPanel('Its shares', details.terms, details.id)] : []),
    sessions(details),
    panel('API keys', [action('New key', undefined, { submit: 'Create', path: 'keys', body, fields: keyFields(SCOPES, ['read']) })], keyTable(details.keys, may('keys/revoke') ? revoke : undefined)),
    ...(await activity(id, query)),
  ];
}
