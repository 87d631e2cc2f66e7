// Contracts on both pages, from their listing to the payment.

import { call, checkLook, expect, go, instruct, proceed, row, signIn, test, type Exchange } from './exchange';

const QUESTION = `Will it rain in <b>Oslo</b> on Friday${', and also on the day after that'.repeat(5)}?`;
const EXPIRY = '2100-01-01T12:00';

/** Customers with 100 USD each, on an exchange without instruments. Returns their tokens. */
async function customers({ admin }: Exchange, accounts: string[]): Promise<string[]> {
  await admin('trust', {});
  await admin('assets', { code: 'USD', decimals: 6 });
  const tokens = [];
  for (const account of accounts) {
    tokens.push((await admin('participants', { account, verification: 'verified', scopes: ['read', 'trade'] })).secret);
    await admin('movements', { type: 'deposit', account, asset: 'USD', amount: '100', id: account });
  }
  return tokens;
}

test('a question is listed, traded from two accounts, closed with the button, settled and paid', async ({ page: yes, context, exchange }) => {
  const { api, admin } = exchange.nodes[0];
  const tokens = await customers(exchange, ['ada', 'bob', 'eve', 'max']);
  const [operator, no] = [await context.newPage(), await context.newPage()];
  await signIn(operator, admin, exchange.keys[0]);
  await go(operator, 'Contracts');
  await instruct(operator, 'List a contract', { symbol: 'RAIN', description: QUESTION, rules: 'Drizzle counts.', expiryTime: EXPIRY, waitSeconds: '0', makerFee: '0', takerFee: '1' });
  await expect(row(operator, 'Contracts', 'RAIN')).toContainText(QUESTION);

  await no.bringToFront();
  await no.goto(`${api}/#token=${tokens[1]}`);
  await expect(no.locator('#contract h2')).toHaveText(QUESTION);
  await no.getByText('Rules', { exact: true }).click();
  await expect(no.getByText('Drizzle counts.')).toBeVisible();
  await expect(no.getByRole('radio', { name: 'Stop', exact: true })).toBeHidden();
  for (const name of ['No', 'Limit']) await no.getByRole('radio', { name, exact: true }).check();
  await no.getByLabel('Price of No').fill('1.2');
  await expect(no.locator('#warning')).toHaveText('Enter a price above 0 and below 1.');
  await expect(no.locator('#place')).toBeDisabled();
  await no.getByLabel('Price of No').fill('0.3');
  await no.locator('#ticket [name=quantity]').fill('10');
  await expect(no.locator('#preview dd')).toHaveText([/^3\.0\d USD$/, '10.00 USD']);
  await no.getByRole('button', { name: 'Buy 10 No at 0.3' }).click();
  await expect(no.locator('#mine li')).toContainText(/Buy 10 No in RAIN.*0\.30/);
  const dialog = no.getByRole('dialog');
  await no.getByRole('button', { name: /^Change/ }).click();
  await expect(dialog.getByLabel('Price of No')).toHaveValue('0.3');
  await dialog.getByLabel('Price of No').fill('0.4');
  await dialog.getByRole('button', { name: 'Change' }).click();
  await expect(no.locator('#mine li')).toContainText(/Buy 10 No in RAIN.*0\.40/);

  // The fee is 1 % of the cheaper answer's price.
  await yes.bringToFront();
  await yes.goto(`${api}/#token=${tokens[0]}`);
  await expect(yes.locator('#contract h2')).toHaveText(QUESTION);
  await yes.getByLabel('Or spend, USD').fill('3');
  await expect(yes.locator('#preview dd')).toHaveText(['3.02 USD', '5.00 USD']);
  await yes.getByLabel('Or spend, USD').fill('');
  await yes.locator('#ticket [name=quantity]').fill('10');
  await expect(yes.locator('#preview dd')).toHaveText(['6.04 USD', '10.00 USD']);
  await yes.getByRole('button', { name: 'Buy 10 Yes at the market' }).click();
  await expect(row(yes, 'Positions').locator('td')).toHaveText(['RAIN', 'ada', '10 Yes', '0.60', '6.00 USD', '10.00 USD', '0.00 USD', '0.00 USD', 'Close']);
  await checkLook(yes, 'question');

  await no.bringToFront();
  await expect(row(no, 'Positions').locator('td')).toContainText(['10 No', '0.40', '4.00 USD']);
  const close = no.getByRole('button', { name: 'Close RAIN in bob' });
  const confirm = async (outcome: string) => {
    await dialog.getByRole('button', { name: 'Close the position' }).click();
    await expect(dialog.getByRole('status')).toHaveText(outcome);
    await no.keyboard.press('Escape');
  };
  const sell = (token: string, price: string, quantity: string) => call(`${api}/v1/order`, token, { symbol: 'RAIN', side: 'sell', price, quantity });
  await close.click();
  await dialog.getByLabel('Lowest price of No').fill('0.01');
  await dialog.getByRole('button', { name: 'Review' }).click();
  await expect(dialog.getByRole('alert')).toContainText('“Lowest price of No” finds no order in the book');
  await no.keyboard.press('Escape');

  await sell(tokens[1]!, '0.65', '10');
  await close.click();
  await proceed(dialog);
  await confirm('Nothing was traded. One of your own open orders is in the way: cancel it first. You still hold 10 No in RAIN.');
  await no.locator('#cancel-all').click();
  await expect(no.locator('#cancel-all')).toBeHidden();

  // The offer that was shown is taken by someone else, and only a far worse one is left.
  await sell(tokens[2]!, '0.99', '10');
  await sell(tokens[2]!, '0.7', '10');
  await close.click();
  await proceed(dialog);
  await expect(dialog.locator('dd')).toHaveText(['10 of 10 No', '0.30', '3.00 USD', '0.03 USD', '4.00 USD']);
  await checkLook(no, 'close');
  await call(`${api}/v1/order`, tokens[3]!, { symbol: 'RAIN', side: 'buy', price: '0.7', quantity: '10' });
  await confirm('Nothing was traded. The book had no more orders at your price. You still hold 10 No in RAIN.');

  await sell(tokens[2]!, '0.7', '20');
  await close.click();
  await proceed(dialog);
  await confirm('10 was traded. Your position in RAIN is closed.');
  await expect(row(no, 'Positions')).toHaveCount(0);
  await expect(no.locator('#holdings dd')).toHaveText('98.97 USD');
  await no.getByRole('button', { name: 'History' }).click();
  await expect(no.locator('#mine li').first()).toContainText(/Sell 10 No in RAIN.*reduce only0\.30/);
  await call(`${api}/v1/order`, tokens[1]!, { symbol: 'RAIN', side: 'buy', price: '0.5', quantity: '1' });
  await sell(tokens[1]!, '0.5', '1');
  await no.getByRole('button', { name: 'Fills' }).click();
  await expect(no.locator('#mine li'), 'both sides of a trade with her own order').toHaveText([/Buy 1 (Yes|No) /, /Buy 1 (Yes|No) /, /Sell 10 No in RAINtaker0\.30/, /Buy 10 No in RAINmaker0\.40/]);

  await operator.bringToFront();
  await instruct(operator, 'End RAIN');
  await yes.bringToFront();
  await expect(yes.locator('#contract')).toContainText('Positions are paid when the exchange names the result.');
  await expect(row(yes, 'Positions').locator('td')).toContainText(['−1.00 USD', 'awaits settlement']);
  await expect(yes.locator('#place')).toBeDisabled();
  await expect(yes.locator('#warning')).toHaveText('Trading in this contract has ended.');

  await operator.bringToFront();
  await checkLook(operator, 'operator-contracts');
  await instruct(operator, 'Settle RAIN', { price: '1' });
  await yes.bringToFront();
  for (const source of ['stream', 'history']) {
    await expect(yes.locator('#contract'), source).toContainText('Result: Yes. Each Yes pays 1.00 USD, and each No 0.00 USD.');
    await expect(yes.locator('.paid'), source).toHaveText('You were paid 10.00 USD.');
    await expect(yes.locator('#holdings dd'), source).toHaveText('103.96 USD');
    await expect(row(yes, 'Positions')).toHaveCount(0);
    await yes.reload();
  }
  await go(yes, 'Account');
  await expect(row(yes, 'Closed positions', 'RAIN')).toContainText('10 Yes6.00 USD10.00 USD+4.00 USD');

  const loser = await context.newPage();
  await loser.goto(`${api}/#token=${tokens[2]}`);
  await expect(loser.locator('.paid')).toHaveText('Your position has lost. It cost 6.00 USD, and paid nothing.');
  await go(loser, 'Account');
  await expect(row(loser, 'Closed positions', 'RAIN')).toContainText('20 No6.00 USD0.00 USD−6.00 USD');
  await checkLook(loser, 'lost');
  await go(loser, 'Markets');
  await loser.getByLabel('Search').fill('OSLO');
  await expect(row(loser, 'Contracts')).toContainText('settled');
});

test('contracts are searched and paged, and one with another cap has the ordinary form', async ({ page, exchange }) => {
  const [token, seller, buyer] = await customers(exchange, ['ada', 'bob', 'eve']);
  const terms = { currency: 'USD', tick: '0.01', expiryTime: Date.parse(EXPIRY) };
  for (let day = 1; day <= 30; day += 1) await exchange.admin('contracts', { ...terms, symbol: `DAY-${day}`, description: `Rain on day ${day}?`, cap: '1' });
  await exchange.admin('contracts', { ...terms, symbol: 'SNOW', description: 'Centimetres of snow', cap: '50' });
  await page.goto(`${exchange.nodes[0].api}/#token=${token}`);
  await expect(page.locator('#symbols button')).toHaveCount(4);
  await go(page, 'Markets');
  await expect(row(page, 'Contracts')).toHaveCount(25);
  await page.getByRole('button', { name: 'Next page' }).click();
  await expect(row(page, 'Contracts')).toHaveCount(6);
  await checkLook(page, 'contracts');
  await exchange.admin('contracts/end', { symbol: 'DAY-29', expiryTime: Date.parse('2099-01-01T12:00') });
  for (const [owner, side, price, quantity] of [[seller, 'sell', '0.5', '1'], [seller, 'sell', '0.51', '2'], [buyer, 'buy', '0.51', '3']] as const) {
    await call(`${exchange.nodes[0].api}/v1/order`, owner!, { symbol: 'DAY-28', side, price, quantity });
  }
  for (const [order, first] of [['ending first', 'DAY-29'], ['most traded first', 'DAY-28']] as const) {
    await page.getByRole('combobox', { name: 'Order' }).selectOption(order);
    await expect(row(page, 'Contracts').first().getByRole('link')).toHaveText(first);
  }
  await page.getByLabel('Search').pressSequentially('of SNOW');
  await expect(row(page, 'Contracts')).toHaveCount(1);
  await page.getByRole('link', { name: 'SNOW' }).click();

  await expect(page.locator('#contract')).toContainText('It ends at a price from 0 to 50.00 USD.');
  for (const name of ['Sell', 'Limit']) await page.getByRole('radio', { name, exact: true }).check();
  await expect(page.locator('#ticket').getByRole('radio')).toHaveCount(4);
  await expect(page.locator('#conditions')).toBeHidden();
  await expect(page.getByLabel('Time in force').locator('option')).toHaveText(['Good till cancelled', 'Day', 'Immediate or cancel']);
  await page.locator('#ticket [name=price]').fill('20');
  await expect(page.locator('#preview dd')).toHaveText(['30.00 USD', '50.00 USD']);
  await page.getByRole('button', { name: 'Sell 1 SNOW at 20' }).click();
  await expect(page.locator('#holdings dd')).toHaveText('70.00 USD');

  // The address keeps the contract. An order for No keeps its words, though its question is not among those that the page has loaded.
  await call(`${exchange.nodes[0].api}/v1/order`, token!, { symbol: 'DAY-30', side: 'sell', price: '0.6', quantity: '10' });
  await page.reload();
  await expect(page.locator('#symbol')).toHaveText('SNOW');
  await expect(page.locator('#mine li').first()).toContainText(/Buy 10 No in DAY-30.*0\.40/);

  // The average of 1 at 0.50 and 2 at 0.51 has endless decimals.
  await page.goto(`${exchange.nodes[0].api}/?again#token=${buyer}`);
  await page.getByRole('button', { name: 'History' }).click();
  await expect(page.locator('#mine li')).toContainText(/limit0\.51filled/);
  await go(page, 'Account');
  await expect(row(page, 'Positions', 'DAY-28').locator('td').nth(3)).toHaveText('0.51');
});
