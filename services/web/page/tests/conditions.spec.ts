// A stop-loss and a trailing stop, from the ticket to their end.

import { call, checkLook, expect, openMarket, test } from './exchange';

test('both kinds of order are placed, changed, triggered and cancelled', async ({ page, exchange }) => {
  const { api } = exchange.nodes[0];
  const [own, buyer, seller] = (await openMarket(exchange, ['own', 'buyer', 'seller'])) as [string, string, string];
  const place = (token: string, side: string, price: string, quantity = '0.001') => call(`${api}/v1/order`, token, { symbol: 'BTC-USD', side, price, quantity });
  const trade = (price: string) => place(buyer, 'buy', price).then(() => place(seller, 'sell', price));
  const [ticket, rows] = [page.locator('#ticket'), page.locator('#mine li')];
  const [both, trailing] = [rows.filter({ hasText: 'stop-loss' }), rows.filter({ hasText: 'trailing' })];
  const enter = async (type: string, fields: Record<string, string>, answer: string) => {
    await page.getByRole('radio', { name: type, exact: true }).check();
    for (const [label, value] of Object.entries({ Quantity: '0.1', ...fields })) await ticket.getByLabel(label, { exact: true }).fill(value);
    await page.locator('#place').click();
    await expect(page.locator('#answer')).toHaveText(answer);
  };
  const protect = async () => {
    await enter('Limit', { Price: '1200', 'Stop-loss at': '900' }, 'It rests in the book, with a stop-loss at 900.00.');
    await checkLook(page, 'stop-loss');
    await enter('Stop', { 'Or trail by %': '20' }, 'It waits for its stop price of 800.00.');
  };

  await trade('1000');
  await page.goto(`${api}/#token=${own}`);
  await page.getByRole('radio', { name: 'Sell', exact: true }).check();
  await protect();
  for (const order of [both, trailing]) await order.getByRole('button', { name: /^Cancel/ }).click();
  await expect(rows).toHaveCount(0);

  await protect();
  for (const [order, label, value] of [[both, 'Stop-loss at', '950'], [trailing, 'Trail by %', '10']] as const) {
    await order.getByRole('button', { name: /^Change/ }).click();
    await page.getByRole('dialog').getByLabel(label).fill(value);
    await page.locator('#change-submit').click();
  }
  await expect(both).toContainText('stop 950.00');
  await expect(trailing).toContainText('stop 900.00');
  await trade('1100');
  await expect(trailing).toContainText('stop 990.00');

  await place(buyer, 'buy', '940', '0.2');
  await trade('950');
  await expect(rows).toHaveCount(0);
  await page.getByRole('button', { name: 'History' }).click();
  await expect(rows.filter({ hasText: /940\.00.*filled/ })).toHaveText([/trailing 10 %/, /stop-loss triggered/]);

  // All that can be spent: a buy reserves funds at its highest price, and a trailing buy at its first stop price.
  const spendable = page.locator('#holdings dd').first();
  await page.getByRole('radio', { name: 'Buy', exact: true }).check();
  for (const [type, fields, answer] of [['Limit', { Price: '900', 'Buy anyway from': '1000' }, /buys anyway from 1,?000.00/], ['Stop', { 'Or trail by %': '5' }, /waits for/]] as const) {
    await page.getByRole('radio', { name: type, exact: true }).check();
    for (const [label, value] of Object.entries(fields)) await ticket.getByLabel(label, { exact: true }).fill(value);
    if (type === 'Stop') await expect(page.locator('#place')).toContainText('trailing by 5 %, now from 987.00');
    // The page learns the holdings after the orders.
    await expect(spendable).toHaveText('100,187.62 USD');
    await page.getByRole('button', { name: '100 %' }).click();
    await page.locator('#place').click();
    await expect(page.locator('#answer')).toHaveText(answer);
    await expect(spendable).not.toHaveText('100,187.62 USD');
    await page.locator('#cancel-all').click();
    await expect(page.locator('#cancel-all')).toBeHidden();
  }

  // A trailing stop triggers into an empty book, and then into a bid so low that it starts an auction.
  await exchange.admin('instruments', { symbol: 'XBT-USD', base: 'BTC', quote: 'USD', tick: '0.01', lot: '0.0001', corridor: '3' });
  const send = (token: string, order: object) => call(`${api}/v1/order`, token, { symbol: 'XBT-USD', quantity: '0.001', ...order });
  const tradeAt = (price: string) => send(buyer, { side: 'buy', price }).then(() => send(seller, { side: 'sell', price }));
  const trail = () => send(own, { side: 'sell', orderType: 'stop', trailingBasisPoints: 10 });
  await tradeAt('1000');
  await trail();
  await tradeAt('995');
  await expect(rows.first()).toContainText('triggered, then cancelled: no bid');
  await trail();
  await send(buyer, { side: 'buy', price: '955' });
  await tradeAt('990');
  await page.getByRole('button', { name: /^Open/ }).click();
  await expect(rows).toHaveText([/stop, trailing 0.1 %, triggeredmarket/]);
});
