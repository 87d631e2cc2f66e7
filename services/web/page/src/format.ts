// Formats numbers and times for people. Prices arrive as texts with more digits than their ticks need.

import type { Instrument } from './api';

const grouped = new Intl.NumberFormat('en-US', { maximumFractionDigits: 12 });
const cents = new Intl.NumberFormat('en-US', { minimumFractionDigits: 2, maximumFractionDigits: 2 });
/** Fees of small orders are less than a cent. */
const fractions = new Intl.NumberFormat('en-US', { minimumFractionDigits: 2, maximumFractionDigits: 4 });

/** Digits behind the point that prices of this instrument need. */
export const digits = ({ tick }: Instrument) => (tick.split('.')[1] ?? '').replace(/0+$/, '').length;

export function price(text: string, instrument: Instrument): string {
  const [whole = '0', fraction = ''] = text.split('.');
  const shown = fraction.slice(0, digits(instrument));
  const grouping = whole.replace(/\B(?=(\d{3})+$)/g, ',');
  return shown ? `${grouping}.${shown}` : grouping;
}

/** A sum of quantities without the error of binary fractions. Quantities have 12 decimals at the most. */
export const exact = (sum: number) => Number(sum.toFixed(12));

export const quantity = (value: string | number) => grouped.format(Number(value));

const hasDecimalComma = (0.5).toLocaleString().includes(',');

/**
 * A typed number as the API reads it. A phone's keyboard has only the separator of its region, which can be a comma. Where that may
 * separate thousands instead, the text stays as it is, and the exchange rejects it.
 */
export function typedDecimal(typed: string): string {
  const text = typed.trim();
  if (!hasDecimalComma && /^[1-9]\d{0,2},\d{3}$/.test(text)) return text;
  return text.replace(/^(\d*)[.,](\d*)$/, (_, whole: string, fraction: string) => `${whole || '0'}${fraction && `.${fraction}`}`);
}

export const money = (value: string | number, currency: string | null) =>
  `${(Math.abs(Number(value)) < 1 ? fractions : cents).format(Number(value))} ${currency ?? ''}`.trim();

/** An amount with every digit that matters. It stays a string, since numbers have 15 digits and currencies up to 18 decimals. */
export function exactMoney(text: string, currency: string): string {
  const [whole = '0', fraction = ''] = text.split('.');
  const shown = fraction.slice(0, 2) + fraction.slice(2).replace(/0+$/, '');
  return `${whole.replace(/\B(?=(\d{3})+$)/g, ',')}${shown && `.${shown}`} ${currency}`;
}

export const clock = (time: number) => new Date(time).toLocaleTimeString('en-GB');

export function duration(micros: number): string {
  if (micros < 1_000) return `${micros} µs`;
  return micros < 1_000_000 ? `${(micros / 1_000).toPrecision(3)} ms` : `${(micros / 1_000_000).toPrecision(3)} s`;
}

const TYPES = { market: 'market', limit: 'limit', stop: 'stop', stopLimit: 'stop limit' };

export const TIMES_IN_FORCE: Record<string, string> = {
  day: 'Day',
  goodTillCancel: 'Good till cancelled',
  immediateOrCancel: 'Immediate or cancel',
  fillOrKill: 'Fill or kill',
  goodTillDate: 'Good till date',
  atTheOpen: 'At the open',
  atTheClose: 'At the close',
};

export const orderType = (type: string) => TYPES[type as keyof typeof TYPES] ?? type;

/** A value of the API such as `partiallyFilled`, in words. */
export const words = (value: string) => value.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
