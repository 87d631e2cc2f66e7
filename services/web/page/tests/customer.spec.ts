// From an empty exchange to a customer who is paid out, with no file edited and no restart.

import type { Page } from '@playwright/test';
import { call, checkLook, complete, expect, fill, go, instruct, row, signIn, submit, test } from './exchange';
import { submitRepeatedly, submitWithoutId } from './repeating';

async function trade(page: Page, symbol: string, side: 'Buy' | 'Sell', enterQuantity: () => Promise<void>) {
  await go(page, 'Markets');
  await row(page, 'Markets').getByRole('link', { name: symbol }).click();
  await expect(page.locator('#symbol')).toHaveText(symbol);
  await expect(page.locator(`#ladder .${side === 'Buy' ? 'ask' : 'bid'}:enabled`)).toHaveCount(1);
  await page.getByRole('radio', { name: side, exact: true }).check();
  await enterQuantity();
  await page.locator('#place').click();
}

test('a customer deposits, buys BTC for USD, loses its web node, sells for EUR at the other one, and is paid out', async ({ page, context, exchange }) => {
  const { nodes: [lasting, lost], keys, admin } = exchange;
  const sandbox = await exchange.startPayments();
  const topUp = await fetch(`${sandbox}/dashboard/balance`, { method: 'POST', body: new URLSearchParams({ amount: '100000', currency: 'eur' }) });
  expect(topUp.ok).toBe(true);

  const operator = page;
  for (const node of [lost, lasting]) {
    await signIn(operator, node.admin, keys[0]);
    await instruct(operator, 'Trust this node');
    await expect(operator.getByRole('button', { name: 'Trust this node' })).toHaveCount(0);
  }
  await go(operator, 'Assets');
  for (const [code, decimals] of [['USD', '8'], ['EUR', '8'], ['BTC', '8']] as const) await instruct(operator, 'Add an asset', { code, decimals });
  await go(operator, 'Market');
  for (const quote of ['USD', 'EUR']) {
    await instruct(operator, 'List an instrument', { symbol: `BTC-${quote}`, base: 'BTC', quote, tick: '0.01', lot: '0.0001', makerFee: '0.1', takerFee: '0.2' });
    await expect(row(operator, 'Instruments', `BTC-${quote}`)).toContainText('0.1 / 0.2 %');
  }
  await go(operator, 'Participants');
  const token = await instruct(operator, 'New customer', { account: 'users:4711' });
  await instruct(operator, 'Verification of users:4711', { verification: 'verified' });
  await expect(row(operator, 'users:4711')).toContainText('verified');

  const maker = await admin('participants', { account: 'maker', verification: 'verified', scopes: ['read', 'trade'] });
  for (const [asset, amount] of [['BTC', '1'], ['EUR', '50000']]) await admin('movements', { type: 'deposit', account: 'maker', asset, amount, id: asset });
  for (const [symbol, side, price] of [['BTC-USD', 'sell', '50000'], ['BTC-EUR', 'buy', '45000']]) {
    await call(`${lasting.api}/v1/order`, maker.secret, { symbol, side, price, quantity: '0.5', orderType: 'limit' });
  }

  const customer = await context.newPage();
  await customer.goto(`${lost.api}/#account`);
  await complete(customer, 'Sign in', { token });
  // A browser stays on its page after a 204, so the form can be submitted once more after its answer.
  const isElsewhere = ({ origin }: URL) => origin !== lost.api;
  await customer.route(isElsewhere, (route) => route.fulfill({ status: 204 }));
  const leaving = customer.waitForResponse((response) => isElsewhere(new URL(response.url())));
  await submitRepeatedly((await fill(customer, 'Deposit', { amount: '1000', currency: 'USD' })).locator('form'), /funding\/deposits$/);
  await leaving;
  await customer.unroute(isElsewhere);
  await expect(row(customer, 'Deposits and withdrawals')).toHaveCount(1);
  await customer.getByRole('link', { name: 'Pay', exact: true }).click();
  await customer.getByRole('button', { name: 'Pay', exact: true }).click();
  await expect(row(customer, 'Deposits and withdrawals', '1,000.00 USD')).toContainText('paid');
  await expect(row(customer, 'Portfolio', /^USD/)).toContainText('1,000.00');
  await trade(customer, 'BTC-USD', 'Buy', () => customer.locator('#ticket [name=quantity]').fill('0.01'));
  await expect(customer.locator('#answer')).toHaveText('0.01 filled at 50,000.00.');

  const { cluster } = await admin('overview');
  process.kill(cluster.nodes.find(({ name }: { name: string }) => name === 'web-2').process, 'SIGKILL');
  await expect(customer.locator('#connection')).toHaveText(/^no data/);

  await customer.goto(`${lasting.api}/#token=${token}`);
  await expect(customer.locator('#holdings')).toContainText('0.01 BTC');
  await trade(customer, 'BTC-EUR', 'Sell', () => customer.getByRole('button', { name: '100 %' }).click());
  await expect(customer.locator('#answer')).toHaveText('0.01 filled at 45,000.00.');
  await customer.getByRole('button', { name: 'Fills' }).click();
  await expect(customer.locator('#mine li'), 'the fill at the lost node is here too').toHaveText([/Sell 0.01 BTC-EUR/, /Buy 0.01 BTC-USD/]);
  await checkLook(customer, 'trading');

  await go(customer, 'Account');
  await expect(row(customer, 'Portfolio', /^EUR/)).toContainText('449.10');
  await submitWithoutId((await fill(customer, 'Set up withdrawals')).locator('form'), /funding\/onboarding$/);
  await submit(customer, 'Set up withdrawals');
  await customer.getByRole('button', { name: 'Complete onboarding' }).click();
  expect((await (await fetch(`${sandbox}/dashboard`)).text()).match(/action="\/dashboard\/accounts\//g), 'accounts at the provider').toHaveLength(1);
  await submitRepeatedly((await fill(customer, 'Withdraw', { amount: '449.10', currency: 'EUR' })).locator('form'), /funding\/withdrawals$/);
  await expect(row(customer, 'Deposits and withdrawals', '449.10 EUR')).toContainText('paid');
  await expect(row(customer, 'Portfolio', '449.10')).toHaveCount(0);
  await expect(row(customer, 'Portfolio', /^USD/)).toContainText('499.00');
  await checkLook(customer, 'account');
  await go(customer, 'Markets');
  await expect(row(customer, 'Markets', 'BTC-EUR')).toContainText('45,000.00');
  await checkLook(customer, 'markets');

  const units = (amount: string) => BigInt(amount.replace('.', ''));
  const { assets } = await admin('assets?totals=true');
  expect(assets.map(({ fees }: { fees: string }) => Number(fees))).toEqual([1.5, 1.35, 0]);
  for (const { code, accounts, fees, deposited } of assets) expect(units(accounts) + units(fees), code).toBe(units(deposited));
  await operator.bringToFront();
  await go(operator, 'Assets');
  await expect((await submit(operator, 'Check the totals')).locator('.badge')).toHaveText(['balanced', 'balanced', 'balanced']);
  await operator.keyboard.press('Escape');
  await go(operator, 'Overview');
  await expect(operator.getByRole('list', { name: 'Alerts' })).toContainText('web-2');
  await checkLook(operator, 'overview');
});

test('a cheap coin is readable and sold to its last digit, and every key and the operator see the orders', async ({ page, context, exchange }) => {
  const { nodes: [{ api, admin: operatorsPage }], keys, admin } = exchange;
  await admin('trust', {});
  for (const [code, decimals] of [['USD', 12], ['SHIB', 1]]) await admin('assets', { code, decimals });
  await admin('instruments', { symbol: 'SHIB-USD', base: 'SHIB', quote: 'USD', corridor: '0', tick: '0.00000001', lot: '0.1', feeTiers: [{ makerFee: '0.001', takerFee: '0.002' }] });
  const create = async (account: string, holdings: string[][]) => {
    const { secret } = await admin('participants', { account, verification: 'verified', scopes: ['read', 'trade', 'keys'] });
    for (const [asset, amount] of holdings) await admin('movements', { type: 'deposit', account, asset, amount, id: `${account}-${asset}` });
    return secret as string;
  };
  const [maker, own] = [await create('maker', [['USD', '90000000'], ['SHIB', '900000000000']]), await create('users:1', [['SHIB', '123456.7'], ['USD', '100']])];
  const place = (token: string, side: string, price: string, quantity: string) => call(`${api}/v1/order`, token, { symbol: 'SHIB-USD', side, price, quantity });
  await place(maker, 'buy', '0.00001234', '45678901234.5');
  await place(maker, 'sell', '0.00001235', '1000000');
  await place(maker, 'sell', '0.00001300', '98765432109.8');
  await place(own, 'buy', '0.00001000', '1000');

  const { token } = await call(`${api}/v1/keys`, own, { scopes: ['read', 'trade'] });
  await page.goto(`${api}/#token=${token}`);
  await expect(page.locator('#ladder .bid').first()).toHaveText('0.0000123445.67B45.67B');
  await checkLook(page, 'cheap-coin');
  await page.getByRole('button', { name: /^Cancel Buy 1,000 SHIB-USD/ }).click();
  await expect(page.locator('#mine-answer')).toHaveText('Cancelled: Buy 1,000 SHIB-USD.');
  await expect(page.locator('#holdings')).toContainText('100.00 USD');
  for (const [side, filled] of [['Sell', /^123,456\.7 filled at/], ['Buy', /^7,843,674\.8 filled at/]] as const) {
    await page.getByRole('radio', { name: side, exact: true }).check();
    await page.getByRole('button', { name: '100 %' }).click();
    await page.locator('#place').click();
    await expect(page.locator('#answer')).toHaveText(filled);
    await expect(page.locator('#holdings')).toContainText(side === 'Sell' ? 'To sell0 SHIB' : 'To spend0.00 USD');
  }

  const operator = await context.newPage();
  await signIn(operator, operatorsPage, keys[0]);
  await expect(row(operator, 'Business', 'USD').locator('td').nth(2), "today's trades").toHaveText('3');
  await go(operator, 'Participants');
  await row(operator, 'Participants', 'users:1').getByRole('link').click();
  await expect(row(operator, 'Closed orders')).toHaveText([/buy, market.*filled/, /sell, market.*123,456\.7.*filled/, /buy, limit.*cancelled/]);
  await expect(row(operator, 'Statement', 'deposit')).toHaveCount(2);
  await checkLook(operator, 'customer-activity');
});
