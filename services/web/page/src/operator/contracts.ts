// The contracts and events: listing them, ending their trading, and the way to their results.

import type { Instrument } from '../api';
import type { InstrumentPage } from '../catalog';
import { finalText, rulesOf, stateBadge } from '../contracts';
import { make } from '../dom';
import type { Field, Values } from '../fields';
import { dateTime, exactMoney, price, quantity } from '../format';
import { actions, badge, panel, table } from '../parts';
import { phaseBadge } from '../phases';
import { action, admin } from './admin';
import { loadApprovals } from './approvals';
import { loadAssets } from './assets';
import { FEES, haltButtons, LOT } from './market';
import { positionsPanel } from './positions';
import { settleButtons, settleEventButton } from './settling';

const PAGE_SIZE = 50;
/** An event is shown whole, since its winner is chosen from the list. */
const MAX_OUTCOMES = 1_000;
const TITLES = ['Symbol', 'Description', 'State', 'Trading ends', '>Price', '>Open', '>Pool', ''];

const EXPIRY: Field = { name: 'expiryTime', label: 'Trading ends', kind: 'time' };
const SYMBOL: Field = { name: 'symbol', label: 'Symbol', maxLength: 16 };
const FIXED = 'It cannot be changed later.';

const terms = (codes: string[]): Field[] => [
  { name: 'rules', label: 'Rules (optional)', kind: 'paragraphs', isOptional: true, hint: 'What decides the result. They can be clarified later, but not changed.' },
  { name: 'source', label: 'Source (optional)', isOptional: true, hint: 'Where the result is published.' },
  { name: 'category', label: 'Category (optional)', isOptional: true },
  { name: 'currency', label: 'Currency', options: codes.map((code) => [code, code] as const) },
  { name: 'cap', label: 'Cap', kind: 'decimal', value: '1', hint: 'The highest final price. With 1, traders choose Yes or No.' },
  { name: 'tick', label: 'Tick', kind: 'decimal', value: '0.01' },
  { ...LOT, value: '1' },
  { name: 'positionLimit', label: 'Position limit (optional)', kind: 'decimal', isOptional: true, hint: 'The largest position of a customer.' },
  { name: 'startTime', label: 'Trading starts (optional)', kind: 'time', isOptional: true },
  EXPIRY,
  { name: 'waitSeconds', label: 'Seconds from result to payment', kind: 'integer', value: '3600', hint: 'Until then, a wrong result can be stopped.' },
  FEES,
];

function listingButtons(codes: string[]) {
  const contract = [SYMBOL, { name: 'description', label: 'Description', hint: `The question, or what sets the final price. ${FIXED}` }];
  const event = [
    { ...SYMBOL, name: 'event', label: 'Symbol of the event' },
    { name: 'title', label: 'Question', hint: FIXED },
    { name: 'outcomes', label: 'Outcomes', columns: [SYMBOL, { name: 'description', label: 'Name' }], value: [{}, {}], hint: 'At most one of them wins.' },
  ];
  return [
    action('List a contract', undefined, { submit: 'List', path: 'contracts', fields: [...contract, ...terms(codes)] }),
    action('List an event', undefined, { submit: 'List', path: 'contracts/events', fields: [...event, ...terms(codes)] }),
  ];
}

/** The buttons for a contract or an event that trades. `body` names it. */
const tradingButtons = (subject: string, body: Values) => [
  action('Clarify', subject, { path: 'contracts/clarify', body, fields: [{ name: 'text', label: 'Clarification', kind: 'paragraphs', hint: `Everyone sees it with the rules. ${FIXED}` }] }),
  action('Reschedule', subject, { path: 'contracts/end', body, fields: [EXPIRY] }),
  action('End', subject, { path: 'contracts/end', body, about: 'Trading stops for good, and all orders are cancelled.', isDangerous: true }),
];

const eventLink = (event: string, text: string) => make('a', { href: `#contracts?${new URLSearchParams({ event })}` }, text);

function buttons(instrument: Instrument, isProposed: boolean) {
  const { symbol, phase, contract } = instrument;
  const body = { symbol };
  if (isProposed) return [];
  if (contract?.state === 'ended') return settleButtons(instrument, contract);
  if (contract?.state === 'announced') return [action('Stop result', symbol, { path: 'contracts/stop', body, about: 'Nothing is paid until a result is announced again.' })];
  return contract?.state === 'trading' ? [...haltButtons(symbol, phase), ...tradingButtons(symbol, body)] : [];
}

function eventButtons(event: string, outcomes: Instrument[], proposed: Set<string>) {
  const [subject, body] = [`the event ${event}`, { event }];
  const trading = outcomes.filter(({ contract }) => contract?.state === 'trading');
  if (trading.length > 0) {
    return [
      trading.some(({ phase }) => phase !== 'halted') ? action('Halt', subject, { path: 'contracts/halt', body, isDangerous: true }) : undefined,
      trading.some(({ phase }) => phase === 'halted') ? action('Resume', subject, { path: 'contracts/resume', body }) : undefined,
      ...tradingButtons(subject, body),
    ];
  }
  const ended = outcomes.find(({ symbol, contract }) => contract?.state === 'ended' && !proposed.has(symbol));
  return ended ? [settleEventButton(event, ended.contract?.eventTitle ?? '', outcomes)] : [];
}

/** `proposed` has the symbols of the contracts whose result waits for a second operator. */
function row(instrument: Instrument, proposed: Set<string>) {
  const { symbol, phase, contract, currency, lastPrice } = instrument;
  if (!contract) return [];
  const { state, event, eventTitle = '', description } = contract;
  const mark = proposed.has(symbol) ? make('a', { href: '#approvals' }, badge('result awaits approval', 'warning')) : undefined;
  return [
    make('a', { href: `#contracts/${encodeURIComponent(symbol)}` }, symbol),
    event ? make('span', {}, eventLink(event, eventTitle), ` – ${description}`) : description,
    mark ?? (state === 'trading' && phase === 'halted' ? phaseBadge(phase) : stateBadge(state)),
    dateTime(contract.expiryTime),
    finalText(instrument) ?? (lastPrice ? price(lastPrice, instrument) : '–'),
    quantity(contract.openInterest),
    exactMoney(contract.pool, currency ?? ''),
    // An announced result must stay stoppable while its replacement waits.
    actions(...buttons(instrument, proposed.has(symbol) && state === 'ended')),
  ];
}

const proposedResults = async () => new Set((await loadApprovals()).flatMap(({ settles }) => settles));

export async function contracts(query: URLSearchParams) {
  const event = query.get('event');
  const past: Record<string, string> = query.has('search') ? { includeRemoved: 'true' } : {};
  const wanted = new URLSearchParams({ ...Object.fromEntries(query), ...past, kind: 'contract', limit: String(event ? MAX_OUTCOMES : PAGE_SIZE) });
  const [{ instruments, next }, assets, proposed] = await Promise.all([admin<InstrumentPage>('GET', `instruments?${wanted}`), loadAssets(), proposedResults()]);
  const link = (text: string, target: Record<string, string>) => make('a', { href: `#contracts?${new URLSearchParams(target)}` }, text);
  const links = [query.size > 0 ? link('All', {}) : undefined, link('To be settled', { state: 'ended' }), next ? link('Next page', { ...Object.fromEntries(query), after: next }) : undefined];
  const head = event ? eventButtons(event, instruments, proposed) : listingButtons(assets.map(({ code }) => code));
  const rows = table(TITLES, instruments.map((instrument) => row(instrument, proposed)), 'No contract matches.');
  return [panel(event ? `Event ${event}` : 'Contracts', head, rows, make('p', { class: 'pages' }, ...links))];
}

/** One contract with its rules and positions. */
export async function contract(symbol: string, query: URLSearchParams) {
  const [{ instruments }, proposed, positions] = await Promise.all([
    admin<InstrumentPage>('GET', `instruments?${new URLSearchParams({ symbol })}`),
    proposedResults(),
    positionsPanel({ symbol }, `contracts/${encodeURIComponent(symbol)}`, query),
  ]);
  const found = instruments[0]?.contract;
  const rows = table(TITLES, instruments.map((instrument) => row(instrument, proposed)), '');
  return [panel(symbol, [], rows, ...(found ? rulesOf(found) : [])), positions];
}
