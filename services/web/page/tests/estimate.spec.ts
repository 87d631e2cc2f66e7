import { expect, test } from '@playwright/test';
import type { Instrument } from '../src/api';
import type { Sides } from '../src/book';
import { affordable, available, estimate, inTier, type Draft } from '../src/estimate';
import { movePoint, price } from '../src/format';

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
  base: null,
  ticks: [{ from: '0', tick: '0.01' }],
  feeTiers: [{ makerFee: '0.001', takerFee: '0.002' }, { makerFee: '-0.0001', takerFee: '0.001' }],
  delisted: false,
  minimumValue: null,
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

test('with a base asset its balance is the position', () => {
  const balances = [{ currency: 'USD', available: '10.5', withheld: '1' }, { currency: 'BTC', available: '0.25', withheld: '0.5' }];
  const holdings = { id: 'users:1', balances, positions: [{ symbol: 'AMZN', quantity: '0.3', withheld: '0.1' }] };
  expect(available(holdings, instrument)).toEqual({ money: 10.5, shares: 0.2 });
  expect(available(holdings, { ...instrument, symbol: 'BTC-USD', base: 'BTC' })).toEqual({ money: 10.5, shares: 0.25 });
});

test('fees are those of the tier, or of the last one', () => {
  expect([0, 1, 9].map((tier) => inTier(instrument, tier).makerFee)).toEqual(['0.001', '-0.0001', '-0.0001']);
});

test('percentages and prices keep their digits', () => {
  expect(['0.001000', '-0.000025', '0.000000', '1'].map((share) => movePoint(share, 2))).toEqual(['0.1', '-0.0025', '0', '100']);
  expect(['0.07', '10', '0', '1,5'].map((percent) => movePoint(percent, -2))).toEqual(['0.0007', '0.1', '0', '1,5']);
  const coarser = { ...instrument, ticks: [{ from: '0', tick: '0.10' }] };
  expect(['1000.50', '1000.55', '1000.5567'].map((text) => price(text, coarser))).toEqual(['1,000.5', '1,000.55', '1,000.55']);
});
