// Contracts on both pages, from their listing to the payment.

import { call, checkLook, expect, go, instruct, row, signIn, test, type Exchange } from './exchange';

const QUESTION = 'Will it rain in <b>Oslo</b> on Friday?';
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
  const tokens = await customers(exchange, ['ada', 'bob', 'eve']);
  const [operator, no] = [await context.newPage(), await context.newPage()];
  await signIn(operator, admin, exchange.keys[0]);
  await go(operator, 'Contracts');
  await instruct(operator, 'List a contract', { symbol: 'RAIN', description: QUESTION, expiryTime: EXPIRY, waitSeconds: '0', makerFee: '0', takerFee: '1' });
  await expect(row(operator, 'Contracts', 'RAIN')).toContainText(QUESTION);

  await no.bringToFront();
  await no.goto(`${api}/#token=${tokens[1]}`);
  await expect(no.locator('#contract h2')).toHaveText(QUESTION);
  await expect(no.getByRole('radio', { name: 'Stop', exact: true })).toBeHidden();
  for (const name of ['No', 'Limit']) await no.getByRole('radio', { name, exact: true }).check();
  await no.getByLabel('Price of No').fill('1.2');
  await expect(no.locator('#warning')).toHaveText('Enter a price above 0 and below 1.');
  await expect(no.locator('#place')).toBeDisabled();
  await no.getByLabel('Price of No').fill('0.4');
  await no.locator('#ticket [name=quantity]').fill('10');
  await expect(no.locator('#preview dd')).toHaveText([/^4\.0\d USD$/, '10.00 USD']);
  await no.getByRole('button', { name: 'Buy 10 No at 0.4' }).click();
  await expect(no.locator('#mine li')).toContainText('0.60, No at 0.40');

  // The fee is 1 % of the cheaper answer's price.
  await yes.bringToFront();
  await yes.goto(`${api}/#token=${tokens[0]}`);
  await expect(yes.locator('#contract h2')).toHaveText(QUESTION);
  await yes.locator('#ticket [name=quantity]').fill('10');
  await expect(yes.locator('#preview dd')).toHaveText(['6.04 USD', '10.00 USD']);
  await yes.getByRole('button', { name: 'Buy 10 Yes at the market' }).click();
  await expect(row(yes, 'Positions').locator('td')).toHaveText(['RAIN', 'ada', '10 Yes', '0.60', '6.00 USD', '10.00 USD', '0.00 USD', '0.00 USD', 'Close']);
  await checkLook(yes, 'question');

  await no.bringToFront();
  await expect(row(no, 'Positions').locator('td')).toContainText(['10 No', '0.40', '4.00 USD']);
  const [close, answer] = [no.getByRole('button', { name: 'Close RAIN in bob' }), no.locator('#positions .answer')];
  await close.click();
  await expect(answer).toContainText('Nothing of your position in RAIN was closed');
  await call(`${api}/v1/order`, tokens[2]!, { symbol: 'RAIN', side: 'sell', price: '0.7', quantity: '20' });
  await close.click();
  await expect(answer).toHaveText('Your position in RAIN is closed.');
  await expect(row(no, 'Positions')).toHaveCount(0);
  await expect(no.locator('#holdings dd')).toHaveText('98.97 USD');
  await no.getByRole('button', { name: 'History' }).click();
  await expect(no.locator('#mine li').first()).toContainText('reduce only');

  await operator.bringToFront();
  await instruct(operator, 'End RAIN');
  await yes.bringToFront();
  await expect(yes.locator('#contract')).toContainText('Positions are paid when the exchange names the result.');
  await expect(row(yes, 'Positions').locator('td')).toContainText(['+1.00 USD', 'awaits settlement']);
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
  await expect(row(yes, 'Settlements', 'RAIN')).toContainText('10.00 USD');
});

test('contracts are searched and paged, and one with another cap has the ordinary form', async ({ page, exchange }) => {
  const [token] = await customers(exchange, ['ada']);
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
});
