import { expect, test } from '@playwright/test';
import Big from 'big.js';
import type { Instrument } from '../src/api';
import type { Sides } from '../src/book';
import { affordable, available, estimate, inTier, type Draft } from '../src/estimate';
import { money, movePoint, price, quantity, shortQuantity } from '../src/format';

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
const level = (value: number | string, size: number | string) => ({ price: String(value), value: Number(value), quantity: Big(size), sum: Big(0) });
const book: Sides = { bids: [level(99, 50), level(98, 50)], asks: [level(101, 50), level(102, 50)] };
type Typed = Omit<Partial<Draft>, 'price' | 'quantity'> & { price?: number; quantity?: number };
const draft = ({ price, quantity = 10, ...more }: Typed): Draft => ({ side: 'buy', orderType: 'limit', price: price === undefined ? undefined : Big(price), quantity: Big(quantity), ...more });
const estimated = (more: Typed, sides = book) => {
  const found = estimate(draft(more), sides, instrument);
  return found && { value: found.value.toFixed(), fee: found.fee.toFixed(), beyond: found.beyond };
};
const bought = (money: string, share: number, more: Typed, sides = book, terms = instrument) =>
  affordable(draft(more), share, { money: Big(money), shares: Big(0) }, sides, terms).toFixed();
const sold = (shares: string, share: number, lot: string) =>
  affordable(draft({ side: 'sell' }), share, { money: Big(0), shares: Big(shares) }, book, { ...instrument, lot }).toFixed();

test('the cost and the fee follow from the book', () => {
  expect(estimated({ price: 100 }), 'it rests, as a maker').toEqual({ value: '1000', fee: '1', beyond: 0 });
  expect(estimated({ orderType: 'market', quantity: 100 })).toEqual({ value: '10150', fee: '20.3', beyond: 0 });
  expect(estimated({ price: 101, quantity: 60 }), 'a part is filled, the rest rests').toMatchObject({ value: '6060', fee: '11.11' });
  expect(estimated({ side: 'sell', price: 98, quantity: 100 })).toMatchObject({ value: '9850' });
  expect(estimated({ orderType: 'stop', price: 110 }), 'it takes once it is active').toMatchObject({ value: '1100', fee: '2.2' });
  expect(estimated({})).toBeUndefined();
  expect(estimated({ orderType: 'market' }, { bids: [], asks: [] })).toBeUndefined();
});

test('a price far beyond the market is noticed', () => {
  expect(estimated({ price: 202 })?.beyond).toBeCloseTo(1);
  expect(estimated({ side: 'sell', price: 49.5 })?.beyond).toBeCloseTo(0.5);
  expect(estimated({ price: 50 })?.beyond, 'a low bid harms nobody').toBe(0);
});

test('a share of what is available becomes a quantity in whole lots', () => {
  expect([1, 0.25].map((share) => bought('100200', share, { price: 100 }))).toEqual(['1000', '250']);
  expect(bought('100199.99', 1, { price: 100 }), 'a cent is missing for the fee').toBe('990');
  expect(bought('100200', 1, { price: 0 })).toBe('0');
  // It reserves the last price of 100 and the collar of 20.
  expect([1, 0.5].map((share) => bought('100200', share, { orderType: 'market', isForAuction: true }))).toEqual(['830', '500']);
  expect([sold('95', 0.5, '10'), sold('95', 1, '10'), sold('0.079', 1, '0.0100'), sold('-3', 1, '1')]).toEqual(['40', '90', '0.07', '0']);
  expect([sold('123456.7', 1, '0.1'), sold('98765432109.87654321', 1, '0.00000001')]).toEqual(['123456.7', '98765432109.87654321']);
});

test('a market buy counts the depth of the book and the fee', () => {
  const steep = { bids: [], asks: [level(100, 10), level(115, 100), level(121, 100)] };
  const atMarket = (money: string) => bought(money, 1, { orderType: 'market' }, steep, { ...instrument, lot: '1' });
  // 10 at 100 and 20 at 115 cost 3,300, and 6.60 in fees.
  expect([atMarket('3306.60'), atMarket('3306.59')]).toEqual(['30', '29']);
  expect(atMarket('1000000'), 'it stops at the highest price').toBe('110');
});

test('with a base asset its balance is the position', () => {
  const balances = [{ currency: 'USD', available: '10.5', withheld: '1' }, { currency: 'BTC', available: '0.25', withheld: '0.5' }];
  const holdings = { id: 'users:1', balances, positions: [{ symbol: 'AMZN', quantity: '0.3', withheld: '0.1' }] };
  expect(Object.values(available(holdings, instrument)).map(String)).toEqual(['10.5', '0.2']);
  expect(Object.values(available(holdings, { ...instrument, symbol: 'BTC-USD', base: 'BTC' })).map(String)).toEqual(['10.5', '0.25']);
});

test('quantities keep every digit, and are shortened for the book', () => {
  expect(['123456.70', '98765432109.87654321', '0.00000001'].map((text) => quantity(text))).toEqual(['123,456.7', '98,765,432,109.87654321', '0.00000001']);
  const short = ['1234567', '12345678', '45678901234', '9999999999999', '123456.789', '0.123456789'].map((text) => shortQuantity(Big(text)));
  expect(short).toEqual(['1,234,567', '12.34M', '45.67B', '9.99T', '123,456', '0.123456']);
  expect([money('90071992547409.93', 'USD'), money('0.00125', 'USD'), money('0.5', null)]).toEqual(['90,071,992,547,409.93 USD', '0.0013 USD', '0.50']);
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
