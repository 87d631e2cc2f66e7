import { expect, test } from '@playwright/test';
import type { Instrument } from '../src/api';
import type { Sides } from '../src/book';
import { affordable, estimate, type Draft } from '../src/estimate';

const instrument: Instrument = {
  symbol: 'AMZN',
  currency: 'USD',
  priceDecimals: 2,
  tick: '0.01',
  lot: '10',
  phase: 'continuous',
  lastPrice: '100.00',
  makerFee: '0.001',
  takerFee: '0.002',
  lowestPrice: '80.00',
  highestPrice: '120.00',
};
const level = (value: number, quantity: number) => ({ price: String(value), value, quantity, sum: 0 });
const book: Sides = { bids: [level(99, 50), level(98, 50)], asks: [level(101, 50), level(102, 50)] };
const draft = (more: Partial<Draft>): Draft => ({ side: 'buy', orderType: 'limit', price: 100, quantity: 10, ...more });
const estimated = (more: Partial<Draft>) => estimate(draft(more), book, instrument);

test('the cost and the fee follow from the book', () => {
  expect(estimated({ price: 100 }), 'it rests, as a maker').toEqual({ value: 1_000, fee: 1, beyond: 0 });
  expect(estimated({ orderType: 'market', price: undefined, quantity: 100 })).toEqual({ value: 10_150, fee: 20.3, beyond: 0 });
  expect(estimated({ price: 101, quantity: 60 }), 'a part is filled, the rest rests').toMatchObject({ value: 6_060, fee: 5_050 * 0.002 + 1_010 * 0.001 });
  expect(estimated({ side: 'sell', price: 98, quantity: 100 })).toMatchObject({ value: 9_850 });
  expect(estimated({ orderType: 'stop', price: 110 }), 'it takes once it is active').toMatchObject({ value: 1_100, fee: 2.2 });
  expect(estimated({ price: Number.NaN })).toBeUndefined();
  expect(estimate(draft({ orderType: 'market', price: undefined }), { bids: [], asks: [] }, instrument)).toBeUndefined();
});

test('a price far beyond the market is noticed', () => {
  expect(estimated({ price: 202 })?.beyond).toBeCloseTo(1);
  expect(estimated({ side: 'sell', price: 49.5 })?.beyond).toBeCloseTo(0.5);
  expect(estimated({ price: 50 })?.beyond, 'a low bid harms nobody').toBe(0);
});

test('a share of what is available becomes a quantity in whole lots', () => {
  const available = { money: 100_200, shares: 95 };
  const quantity = (share: number, more: Partial<Draft>) => affordable(draft(more), share, available, book, instrument);
  expect(quantity(1, { price: 100 })).toBe(1_000);
  expect(quantity(0.25, { price: 100 })).toBe(250);
  expect(quantity(0.5, { side: 'sell' })).toBe(40);
  expect(quantity(1, { side: 'sell' })).toBe(90);
  // 101 and the collar of 20: what a market order withholds.
  expect(quantity(1, { orderType: 'market', price: undefined })).toBe(820);
  expect(quantity(0.5, { orderType: 'market', price: undefined })).toBe(490);
  expect(quantity(1, { price: 0 })).toBe(0);
  const fractional = { ...instrument, lot: '0.0100' };
  expect(affordable(draft({ side: 'sell' }), 1, { money: 0, shares: 0.079 }, book, fractional)).toBe(0.07);
});
