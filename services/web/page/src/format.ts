// Formats numbers and times for people. Prices arrive as texts with more digits than their ticks need.

import type { Instrument } from './api';

const grouped = new Intl.NumberFormat('en-US', { maximumFractionDigits: 12 });
const cents = new Intl.NumberFormat('en-US', { minimumFractionDigits: 2, maximumFractionDigits: 2 });
/** Fees of small orders are less than a cent. */
const fractions = new Intl.NumberFormat('en-US', { minimumFractionDigits: 2, maximumFractionDigits: 4 });

/** Digits behind the point that prices of this instrument need. */
export const digits = ({ ticks }: Instrument) => Math.max(...ticks.map(({ tick }) => (tick.split('.')[1] ?? '').replace(/0+$/, '').length));

/** A number with every digit that matters, and zeros up to `least` decimals. It stays a string, since assets have up to 18 decimals. */
export function decimal(text: string, least = 2): string {
  const [whole = '0', fraction = ''] = text.split('.');
  const shown = fraction.slice(0, least) + fraction.slice(least).replace(/0+$/, '');
  return `${whole.replace(/\B(?=(\d{3})+$)/g, ',')}${shown && `.${shown}`}`;
}

/** Digits beyond the tick are shown if there are any, since orders keep their prices when the tick changes. */
export const price = (text: string, instrument: Instrument) => decimal(text.replace(new RegExp(`(\\.\\d{${instrument.priceDecimals}})\\d+`), '$1'), digits(instrument));

/** Multiplies by a power of ten without rounding. What is no number stays as it is, and the exchange rejects it. */
export function movePoint(text: string, places: number): string {
  const [, sign, whole, fraction = ''] = /^(-?)(\d+)(?:\.(\d+))?$/.exec(text) ?? [];
  if (whole === undefined) return text;
  const zeros = '0'.repeat(Math.abs(places));
  const [all, point] = [zeros + whole + fraction + zeros, zeros.length + whole.length + places];
  return sign + `${all.slice(0, point)}.${all.slice(point)}`.replace(/^0+(?=\d)/, '').replace(/\.?0*$/, '');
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

export const exactMoney = (text: string, currency: string) => `${decimal(text)} ${currency}`;

export const clock = (time: number) => new Date(time).toLocaleTimeString('en-GB');

/** In local time, as in `2030-01-31 17:05:00`. */
export const dateTime = (time: number) => new Date(time).toLocaleString('sv-SE');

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
