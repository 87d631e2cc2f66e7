// What operators do on their page, and what traders see of it.

import { call, checkLook, complete, expect, go, instruct, openMarket, row, signIn, submit, test } from './exchange';

const MARKUP = `<img src=x onerror="alert(1)"> & Müller`;
const CUSTOMERS = [MARKUP, 'maker'];

test('a market is halted, resumed, changed, listed and delisted while a trader has the page open', async ({ page, context, exchange }) => {
  const [{ api, admin }] = exchange.nodes;
  const [token] = await openMarket(exchange, CUSTOMERS);
  const trader = await context.newPage();
  await trader.goto(`${api}/#token=${token}`);
  await expect(trader.locator('#holdings')).toContainText('1 BTC');
  // Chromium draws a tab in the background seldom, and each click waits for frames.
  await page.bringToFront();
  await page.goto(admin);
  await page.getByLabel('Operator key').fill('wrong');
  await page.getByRole('button', { name: 'Sign in' }).click();
  await expect(page.locator('#login .answer')).toHaveClass(/bad/);
  await checkLook(page, 'sign-in');
  await signIn(page, admin, exchange.keys[0]);
  const stored = await page.evaluate(async () => [sessionStorage.length, localStorage.length, document.cookie, await indexedDB.databases()]);
  expect(stored, 'the private key stays out of the profile').toEqual([0, 0, '', []]);

  await go(page, 'Market');
  await instruct(page, 'Halt BTC-USD', { reason: 'news pending' });
  await expect(trader.locator('#phase')).toContainText('BTC-USD is halted');
  await expect(page.getByRole('list', { name: 'Alerts' })).toContainText('BTC-USD is halted');
  await instruct(page, 'Phase BTC-USD', { phase: 'openingAuction' });
  await expect(trader.locator('#phase')).toContainText('in an auction');
  await instruct(page, 'Resume BTC-USD');
  await expect(trader.locator('#phase')).toBeHidden();

  const dialog = await submit(page, 'Change BTC-USD', { lot: '0.00001', reason: 'too fine' });
  await expect(dialog.getByLabel('Lot')).toHaveAttribute('aria-invalid', 'true');
  await expect(dialog.locator('.group', { hasText: 'The step of quantities' }).getByRole('alert')).toBeVisible();
  await checkLook(page, 'rejected');
  await page.keyboard.press('Escape');
  await instruct(page, 'Change BTC-USD', { tick: '0.5', lot: '0.01', makerFee: '-0.05' });
  await expect(row(page, 'Instruments', 'BTC-USD')).toContainText('0.500.01-0.05 / 0.2 %');

  await instruct(page, 'List an instrument', { symbol: '<b>ACME', quote: 'USD', tick: '0.01', lot: '1' });
  await expect(trader.locator('#symbols button')).toHaveText(['BTC-USD', '<b>ACME']);
  await checkLook(page, 'market');
  await instruct(page, 'Delist BTC-USD');
  await expect(trader.locator('#symbols button')).toHaveText(['<b>ACME']);
  await expect(trader.locator('#symbol')).toHaveText('<b>ACME');

  await go(page, 'Audit trail');
  await expect(row(page, 'Audit trail', 'news pending')).toContainText(/operator-1.*BTC-USD/);
  await expect(row(page, 'Audit trail', 'too fine')).toHaveCount(0);
  await checkLook(page, 'audit');
});

test('a trade is corrected and busted, and a second operator approves a higher limit', async ({ page, exchange }) => {
  const [{ api, admin }] = exchange.nodes;
  const [buyer, seller] = await openMarket(exchange, CUSTOMERS);
  for (const [token, side] of [[seller!, 'sell'], [buyer!, 'buy']] as const) {
    await call(`${api}/v1/order`, token, { symbol: 'BTC-USD', side, price: '50000', quantity: '0.5', orderType: 'limit' });
  }
  const sent: Promise<string>[] = [];
  page.on('request', (request) => sent.push(request.allHeaders().then((headers) => `${request.url()} ${JSON.stringify(headers)} ${request.postData()}`, () => '')));
  await signIn(page, admin, exchange.keys[0]);
  await go(page, 'Trades');
  const trade = row(page, 'Trades of the day');
  await expect(trade).toContainText(`50,000.000.50${MARKUP}maker`);
  const id = await trade.locator('td').first().textContent();
  await instruct(page, `Correct trade ${id}`, { price: '49000' });
  await expect(trade).toContainText(/49,000.00.*corrected/);
  await checkLook(page, 'trades');
  await instruct(page, `Bust trade ${id}`);
  await expect(trade).toContainText('busted');
  const { accounts } = await call(`${api}/v1/account`, buyer!);
  expect(accounts[0].balances.map(({ available }: { available: string }) => Number(available)).sort()).toEqual([1, 100_000]);

  await go(page, 'Overview');
  const { limit } = (await exchange.admin('overview')).limits.find(({ name }: { name: string }) => name === 'instruments');
  await instruct(page, 'Raise the limit of instruments', { value: String(limit + 1), reason: 'more listings' });
  await expect(page.locator('#outcome')).toContainText('Waits for a second operator');
  await go(page, 'Approvals');
  const waiting = row(page, 'Approvals', 'more listings');
  await expect(waiting.getByRole('button')).toHaveText(['Discard']);
  await page.getByRole('button', { name: 'Sign out' }).click();
  await signIn(page, admin, exchange.keys[1]);
  await go(page, 'Approvals 1');
  await expect(waiting).toBeVisible();
  await checkLook(page, 'approvals');
  await complete(page, `Approve ${await waiting.locator('td').first().textContent()}`);
  await go(page, 'Overview');
  await expect(row(page, 'Limits of the exchange', /^instruments/)).toContainText((limit + 1).toLocaleString('en-US'));

  // The browser has signed all of this by itself. The private part of a key follows a header of 16 bytes.
  const requests = await Promise.all(sent);
  expect(requests.filter((request) => request.includes('"signature"')).length).toBeGreaterThanOrEqual(4);
  expect(requests.filter((request) => exchange.keys.some((key) => request.includes(key.slice(32, 96))))).toEqual([]);
});

test('participants, their limits, sessions and keys are managed, and a name with markup stays text', async ({ page, context, exchange }) => {
  const [{ api, admin }] = exchange.nodes;
  const [token] = await openMarket(exchange, CUSTOMERS);
  const statusWith = async (token: string) => (await fetch(`${api}/v1/account`, { headers: { authorization: `Bearer ${token}` } })).status;
  await signIn(page, admin, exchange.keys[0]);
  await go(page, 'Participants');
  await expect(row(page, 'Participants')).toHaveCount(3);
  await checkLook(page, 'participants');
  await page.getByLabel('Search').fill(MARKUP);
  await expect(row(page, 'Participants').getByRole('link')).toHaveText([MARKUP]);
  await page.getByRole('link', { name: MARKUP }).click();

  await instruct(page, `Deposit for ${MARKUP}`, { asset: 'USD', amount: '0.12345678' });
  await expect(row(page, 'Accounts')).toContainText('100,000.12345678 USD');
  await instruct(page, `Limits of ${MARKUP}`, { symbol: 'BTC-USD', orderQuantity: '0.25', orderValue: '20000' });
  await expect(row(page, 'Limits', 'BTC-USD')).toContainText('0.2520,000.00');
  await instruct(page, `Fee tier of ${MARKUP}`, { tier: '2' });
  await instruct(page, `Stop ${MARKUP}`);
  await expect(row(page, MARKUP)).toContainText('stopped2');
  await instruct(page, `Allow ${MARKUP}`);
  expect(await instruct(page, 'New session', { compId: 'DESK1' })).not.toBe('');
  await instruct(page, 'Disable DESK1');
  await expect(row(page, 'Sessions', 'DESK1')).toContainText('disabled');
  const added = await instruct(page, 'New key');
  expect(await statusWith(added)).toBe(200);
  await instruct(page, `Revoke key ${(await call(`${api}/v1/keys`, added)).own}`);
  expect(await statusWith(added)).toBe(401);
  await expect(row(page, 'API keys', 'revoked')).toHaveCount(1);
  await checkLook(page, 'participant');
  await go(page, 'Assets');
  await expect(row(page, 'Assets', 'USD')).toContainText('200,000.12345678');
  await checkLook(page, 'assets');

  const trader = await context.newPage();
  await trader.goto(`${api}/#token=${token}`);
  await go(trader, 'Account');
  await expect(row(trader, 'Portfolio', /^USD/)).toContainText(`${MARKUP}100,000.12345678`);
  const own = await complete(trader, 'New key');
  expect(await statusWith(own)).toBe(200);
  await complete(trader, `Revoke key ${(await call(`${api}/v1/keys`, own)).own}`);
  expect(await statusWith(own)).toBe(401);
  await complete(trader, `Revoke key ${(await call(`${api}/v1/keys`, token!)).own}`);
  await expect(trader.getByRole('button', { name: 'Sign in' })).toBeVisible();
  for (const one of [page, trader]) await expect(one.locator('img')).toHaveCount(0);
});
