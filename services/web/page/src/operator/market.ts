// The instruments: their phases, listing, and changes of ticks, lots and fees.

import type { Instrument } from '../api';
import type { Field, Values } from '../fields';
import { decimal, movePoint, price, typedDecimal } from '../format';
import { actions, lines, panel, table } from '../parts';
import { phaseBadge } from '../phases';
import { action, admin } from './admin';
import { loadAssets } from './assets';

const PHASES = ['continuous', 'openingAuction', 'closingAuction', 'preOpen', 'halted', 'closed'];
const PHASE: Field = { name: 'phase', label: 'Phase', options: PHASES, value: 'openingAuction', hint: 'An auction collects orders. The next phase matches them at one price.' };

const percent = (share: string) => movePoint(share, 2);
/** No decimal keyboard, since that of phones has no minus sign for a rebate. */
const fee = (name: string, label: string): Field => ({ name, label, convert: (text) => movePoint(text.replace(/[^-]+/, typedDecimal), -2) });
export const FEES: Field = {
  name: 'feeTiers',
  label: 'Fee tiers',
  columns: [fee('makerFee', 'Maker fee, %'), fee('takerFee', 'Taker fee, %')],
  hint: 'The first row is tier 0. A maker fee below zero is a rebate.',
};
export const LOT: Field = { name: 'lot', label: 'Lot', kind: 'decimal', hint: 'The step of quantities, such as 0.0001.' };

/** Contracts are left out: there can be thousands, and they have a view of their own. */
export const loadInstruments = async () => (await admin<{ instruments: Instrument[] }>('GET', 'instruments?kind=spot')).instruments;

function listing(codes: string[]): Field[] {
  const assets = codes.map((code) => [code, code] as const);
  const optional = (name: string, label: string, hint: string, kind: Field['kind'] = 'decimal'): Field => ({ name, label: `${label} (optional)`, kind, hint, isOptional: true });
  return [
    { name: 'symbol', label: 'Symbol', maxLength: 16 },
    { name: 'base', label: 'Base asset', options: [['', 'none: shares of the instrument'], ...assets], isOptional: true },
    { name: 'quote', label: 'Quote asset', options: assets },
    { name: 'tick', label: 'Tick', kind: 'decimal', hint: 'The step of prices, such as 0.01.' },
    LOT,
    FEES,
    optional('minimumValue', 'Minimum value', 'Orders that are worth less are rejected.'),
    optional('referencePrice', 'Reference price', 'Applies until the first trade.'),
    optional('collar', 'Collar', 'Orders priced further from the reference price are rejected.'),
    optional('corridor', 'Corridor, %', 'A larger move starts an auction of two minutes. By default 10 unless there is a collar; 0 for none.'),
    optional('priceDecimals', 'Price decimals', 'Allows a finer tick later.', 'integer'),
    optional('quantityDecimals', 'Quantity decimals', 'Allows a finer lot later.', 'integer'),
    { name: 'phase', label: 'First phase', options: [['', 'as the calendar says'], ...PHASES], isOptional: true },
  ];
}

/** Without a symbol they are for all instruments. */
export function haltButtons(symbol?: string, phase?: string) {
  const path = 'instruments/phase' as const;
  const halt = { path, body: { symbol, phase: 'halted' }, about: 'Orders stay in the book, and can only be cancelled.', isDangerous: true };
  const except = symbol ? '' : ' Instruments that were halted singly stay halted.';
  const resume = { path, body: { symbol, phase: 'continuous' }, about: `Continuous trading begins. Orders that cross are matched at one price first.${except}` };
  const all = symbol ? '' : ' all';
  return [phase === 'halted' ? undefined : action(`Halt${all}`, symbol, halt), phase === 'continuous' ? undefined : action(`Resume${all}`, symbol, resume)];
}

function phaseButtons(symbol?: string, phase?: string) {
  const setPhase = { title: `Set the phase of ${symbol ?? 'all instruments'}`, submit: 'Set', path: 'instruments/phase' as const, body: { symbol }, fields: [PHASE] };
  return [...haltButtons(symbol, phase), action(symbol ? 'Phase' : 'Phase of all', symbol, setPhase)];
}

function buttons({ symbol, phase, ticks, lot, feeTiers, minimumValue, delisted }: Instrument) {
  const path = 'instruments/change';
  if (delisted) return [action('Relist', symbol, { path, body: { symbol, delisted: false }, about: 'It stays closed until you set its phase.' })];
  const terms: Field[] = [
    { name: 'ticks', label: 'Tick table', value: ticks, columns: [{ name: 'from', label: 'From price', kind: 'decimal' }, { name: 'tick', label: 'Tick', kind: 'decimal' }], hint: 'The first row is from 0. Empty a row to remove it.' },
    { ...LOT, value: lot },
    { ...FEES, value: feeTiers.map(({ makerFee, takerFee }) => ({ makerFee: percent(makerFee), takerFee: percent(takerFee) })) },
    { name: 'minimumValue', label: 'Minimum value', kind: 'decimal', value: minimumValue ?? '0', hint: 'Orders that are worth less are rejected.' },
  ];
  // Only what was edited is sent, so that the audit trail names it and a change by another operator is not undone.
  const shares = feeTiers.map(({ makerFee, takerFee }) => ({ makerFee: movePoint(makerFee, 0), takerFee: movePoint(takerFee, 0) }));
  const present: Values = { ticks, lot, feeTiers: shares, minimumValue: minimumValue ?? '0' };
  const edited = (values: Values) => ({ symbol, ...Object.fromEntries(Object.entries(values).filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(present[name]))) });
  return [
    ...phaseButtons(symbol, phase),
    action('Change', symbol, { path, body: edited, fields: terms, about: 'Open orders keep their prices, priority and fees.' }),
    action('Reference', symbol, { title: `Set the reference price of ${symbol}`, submit: 'Set', path: 'instruments/reference', body: { symbol }, fields: [{ name: 'price', label: 'Price', kind: 'decimal' }] }),
    action('Cancel orders', `in ${symbol}`, { path: 'orders/cancel', body: { symbol }, about: 'All open orders of all participants are cancelled.', isDangerous: true }),
    action('Delist', symbol, { path, body: { symbol, delisted: true }, about: 'Its orders are cancelled, and it is closed.', isDangerous: true }),
  ];
}

function row(instrument: Instrument) {
  const { symbol, base, currency, phase, delisted, lastPrice, ticks, lot, feeTiers } = instrument;
  return [
    symbol,
    `${base ?? 'shares'} for ${currency ?? '–'}`,
    phaseBadge(delisted ? 'delisted' : phase),
    lastPrice ? price(lastPrice, instrument) : '–',
    lines(ticks.map(({ from, tick }, at) => (at === 0 ? decimal(tick) : `${decimal(tick)} from ${decimal(from)}`))),
    decimal(lot),
    lines(feeTiers.map(({ makerFee, takerFee }) => `${percent(makerFee)} / ${percent(takerFee)} %`)),
    actions(...buttons(instrument)),
  ];
}

export async function market() {
  const [instruments, assets] = await Promise.all([loadInstruments(), loadAssets()]);
  const list = action('List an instrument', undefined, { submit: 'List', path: 'instruments', fields: listing(assets.map(({ code }) => code)) });
  const titles = ['Symbol', 'Trades', 'Phase', '>Last price', '>Tick', '>Lot', '>Maker / taker', ''];
  return [panel('Instruments', [list, ...(instruments.length > 0 ? phaseButtons() : [])], table(titles, instruments.map(row), 'No instrument is listed.'))];
}
