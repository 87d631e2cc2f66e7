// The contracts: listing one, ending its trading, and settling it.

import type { Instrument } from '../api';
import type { InstrumentPage } from '../catalog';
import { finalText, fullQuestion, isQuestion, stateBadge } from '../contracts';
import { make } from '../dom';
import type { Field } from '../form';
import { dateTime, decimal, exactMoney, price } from '../format';
import { actions, panel, table } from '../parts';
import { phaseBadge } from '../phases';
import { action, admin } from './admin';
import { loadAssets } from './assets';
import { FEES, haltButtons, LOT } from './market';

const PAGE_SIZE = 50;
const EXPIRY: Field = { name: 'expiryTime', label: 'Trading ends', kind: 'time' };

const listing = (codes: string[]): Field[] => [
  { name: 'symbol', label: 'Symbol', maxLength: 16 },
  { name: 'description', label: 'Description', hint: 'The question, or what sets the final price. It cannot be changed later.' },
  { name: 'currency', label: 'Currency', options: codes.map((code) => [code, code] as const) },
  { name: 'cap', label: 'Cap', kind: 'decimal', value: '1', hint: 'The highest final price. With 1, traders choose Yes or No.' },
  { name: 'tick', label: 'Tick', kind: 'decimal', value: '0.01' },
  { ...LOT, value: '1' },
  EXPIRY,
  { name: 'waitSeconds', label: 'Seconds from result to payment', kind: 'integer', value: '3600', hint: 'Until then, a wrong result can be stopped.' },
  FEES,
];

function buttons(instrument: Instrument) {
  const { symbol, phase, contract } = instrument;
  const body = { symbol };
  if (contract?.state === 'ended') {
    const hint = isQuestion(instrument) ? '1 for Yes, 0 for No, or a price between them if there is no answer.' : `From 0 to ${decimal(contract.cap)}.`;
    const when = contract.waitSeconds ? `All positions are paid after ${contract.waitSeconds} seconds, unless the result is stopped.` : 'All positions are paid, which cannot be undone.';
    const fields: Field[] = [{ name: 'price', label: 'Final price', kind: 'decimal', hint }];
    return [action('Settle', symbol, { path: 'contracts/settle', body, fields, about: `${fullQuestion(contract)} ${when}`, isDangerous: true })];
  }
  if (contract?.state === 'announced') return [action('Stop result', symbol, { path: 'contracts/stop', body, about: 'Nothing is paid until a result is announced again.' })];
  if (contract?.state !== 'trading') return [];
  return [
    ...haltButtons(symbol, phase),
    action('Reschedule', symbol, { path: 'contracts/end', body, fields: [EXPIRY] }),
    action('End', symbol, { path: 'contracts/end', body, about: 'Trading stops for good, and all orders are cancelled.', isDangerous: true }),
  ];
}

function row(instrument: Instrument) {
  const { symbol, phase, contract, currency, lastPrice } = instrument;
  if (!contract) return [];
  return [
    symbol,
    fullQuestion(contract),
    contract.state === 'trading' && phase === 'halted' ? phaseBadge(phase) : stateBadge(contract.state),
    dateTime(contract.expiryTime),
    finalText(instrument) ?? (lastPrice ? price(lastPrice, instrument) : '–'),
    exactMoney(contract.pool, currency ?? ''),
    actions(...buttons(instrument)),
  ];
}

export async function contracts(query: URLSearchParams) {
  const wanted = new URLSearchParams({ ...Object.fromEntries(query), kind: 'contract', limit: String(PAGE_SIZE) });
  const [{ instruments, next }, assets] = await Promise.all([admin<InstrumentPage>('GET', `instruments?${wanted}`), loadAssets()]);
  const link = (text: string, target: Record<string, string>) => make('a', { href: `#contracts?${new URLSearchParams(target)}` }, text);
  const links = [query.size > 0 ? link('All', {}) : undefined, link('To be settled', { state: 'ended' }), next ? link('Next page', { ...Object.fromEntries(query), after: next }) : undefined];
  const list = action('List a contract', undefined, { submit: 'List', path: 'contracts', fields: listing(assets.map(({ code }) => code)) });
  const titles = ['Symbol', 'Description', 'State', 'Trading ends', '>Price', '>Pool', ''];
  return [panel('Contracts', [list], table(titles, instruments.map(row), 'No contract matches.'), make('p', { class: 'pages' }, ...links))];
}
