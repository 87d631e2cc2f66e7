// Formats numbers and times for people. Prices arrive as texts with more digits than their ticks need.

import Big from 'big.js';
import type { Instrument } from './api';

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

/** An average price, rounded to the decimals that prices have. */
export const average = (text: Big.BigSource, decimals: number) => Big(text).toFixed(decimals, Big.roundHalfUp);

/** The number of decimals that an amount of the API is written with. */
export const decimalsOf = (text: string) => text.split('.')[1]?.length ?? 0;

/** Multiplies by a power of ten without rounding. What is no number stays as it is, and the exchange rejects it. */
export function movePoint(text: string, places: number): string {
  const [, sign, whole, fraction = ''] = /^(-?)(\d+)(?:\.(\d+))?$/.exec(text) ?? [];
  if (whole === undefined) return text;
  const zeros = '0'.repeat(Math.abs(places));
  const [all, point] = [zeros + whole + fraction + zeros, zeros.length + whole.length + places];
  return sign + `${all.slice(0, point)}.${all.slice(point)}`.replace(/^0+(?=\d)/, '').replace(/\.?0*$/, '');
}

export const quantity = (value: Big.BigSource) => decimal(Big(value).toFixed(), 0);

const MAGNITUDES = [[12, 'T'], [9, 'B'], [6, 'M']] as const;

/** A quantity in at most `width` characters, for narrow columns: `12.34B`, or with fewer decimals. It is never more than there is. */
export function shortQuantity(value: Big, width = 9): string {
  const whole = quantity(value);
  if (whole.length <= width) return whole;
  const [zeros, letter] = MAGNITUDES.find(([zeros]) => value.e >= zeros) ?? [];
  if (zeros) return `${quantity(value.div(10 ** zeros).round(2, Big.roundDown))}${letter}`;
  return quantity(value.prec(Math.max(value.e + 1, 6), Big.roundDown));
}

/** The number in a text, if it is one. */
export const parsed = (text: string) => (/^\d+(\.\d+)?$/.test(text) ? Big(text) : undefined);

const hasDecimalComma = (0.5).toLocaleString().includes(',');

/**
 * What is wrong with a typed number whose separator may divide either thousands or decimals. The page writes thousands with a comma
 * everywhere, and regions with a decimal comma write them with a point.
 */
export function ambiguity(typed: string): string | undefined {
  const [text, whole, separator, rest = ''] = /^([1-9]\d{0,2})([.,])(\d{3})$/.exec(typed.trim()) ?? [];
  if (!text || (separator === '.' && !hasDecimalComma)) return undefined;
  const fraction = rest.endsWith('0') ? rest.replace(/0+$/, '') : `${rest}0`;
  return `is ambiguous as ${text}: write ${whole}${rest} or ${whole}${fraction && `${hasDecimalComma ? ',' : '.'}${fraction}`}`;
}

/** A typed number as the API reads it. A phone's keyboard has only the separator of its region, which can be a comma. */
export function typedDecimal(typed: string): string {
  const text = typed.trim();
  if (ambiguity(text)) return text;
  return text.replace(/^(\d*)[.,](\d*)$/, (_, whole: string, fraction: string) => `${whole || '0'}${fraction && `.${fraction}`}`);
}

/** Rounded to cents; amounts below 1, such as the fees of small orders, to four decimals. */
export function money(value: Big.BigSource, currency: string | null): string {
  const amount = Big(value);
  return `${decimal(amount.toFixed(amount.abs().lt(1) ? 4 : 2))} ${currency ?? ''}`.trim();
}

export const exactMoney = (text: string, currency: string) => `${decimal(text)} ${currency}`;

export const clock = (time: number) => new Date(time).toLocaleTimeString('en-GB');

/** The browser's time zone at that time, as in `UTC+5:30`. */
export function timeZone(time = Date.now()): string {
  const ahead = -new Date(time).getTimezoneOffset();
  const [hours, minutes] = [Math.floor(Math.abs(ahead) / 60), Math.abs(ahead) % 60];
  return ahead === 0 ? 'UTC' : `UTC${ahead > 0 ? '+' : '−'}${hours}${minutes > 0 ? `:${minutes}` : ''}`;
}

/** In local time, as in `2030-01-31 17:05:00 UTC+1`. */
export const dateTime = (time: number) => `${new Date(time).toLocaleString('sv-SE')} ${timeZone(time)}`;

/** As in `31 Jan`. */
export const day = (time: number) => new Date(time).toLocaleDateString('en-GB', { day: 'numeric', month: 'short' });

export const isToday = (time: number) => new Date(time).toDateString() === new Date().toDateString();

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

/** Replaces the timestamps in one of the exchange's descriptions, which are in UTC and have nanoseconds, by local times. */
export const withLocalTimes = (text: string) => text.replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z/g, (time) => dateTime(Date.parse(time)));
