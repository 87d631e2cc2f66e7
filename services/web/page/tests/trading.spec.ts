// Trading on the page, also while nodes are killed. The page is never loaded again.

import type { Page } from '@playwright/test';
import { expect, open, processes, test } from './demo';

/** A price at which a buy order rests: so far below the best bid that the flow does not reach it. */
async function restingPrice(page: Page, below: number) {
  const best = await page.locator('#ladder .bid:enabled').first().getAttribute('data-price');
  return (Number(best) - below).toFixed(2);
}

async function buy(page: Page, fields: { type: string; quantity: string; price?: string; stopPrice?: string }) {
  await page.getByRole('radio', { name: 'Buy', exact: true }).check();
  await page.getByRole('radio', { name: fields.type, exact: true }).check();
  if (fields.price) await page.locator('#ticket').getByLabel('Price', { exact: true }).fill(fields.price);
  if (fields.stopPrice) await page.locator('#ticket').getByLabel('Stop price').fill(fields.stopPrice);
  await page.locator('#ticket').getByLabel('Quantity', { exact: true }).fill(fields.quantity);
  await page.locator('#place').click();
}

const answer = (page: Page) => page.locator('#answer');
const openOrders = (page: Page) => page.locator('#mine li');

test.beforeEach(async ({ page, address }) => {
  await open(page, address);
  expect(page.url(), 'the token leaves the address').not.toContain('token');
  // Marks this page, to detect a reload.
  await page.evaluate(() => Object.assign(window, { loaded: 'once' }));
});

test.afterEach(async ({ page }) => {
  expect(await page.evaluate(() => (window as { loaded?: string }).loaded)).toBe('once');
});

test('an order is placed, changed and cancelled', async ({ page }) => {
  const [first, second] = [await restingPrice(page, 2), await restingPrice(page, 3)];
  await buy(page, { type: 'Limit', price: first, quantity: '12' });
  await expect(answer(page)).toHaveText('It rests in the book.');
  const order = openOrders(page).filter({ hasText: 'Buy 12 AMZN' });
  await expect(order).toContainText(first);
  await expect(order).toContainText('0 of 12');

  await order.getByRole('button', { name: /^Change/ }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Price', { exact: true }).fill(`${second}5`);
  await dialog.getByRole('button', { name: 'Change' }).click();
  await expect(dialog.getByRole('status')).toContainText(/tick/);
  await dialog.getByLabel('Price', { exact: true }).fill(second);
  await dialog.getByLabel('Quantity').fill('9');
  await dialog.getByRole('button', { name: 'Change' }).click();
  await expect(dialog).toBeHidden();
  const changed = openOrders(page).filter({ hasText: 'Buy 9 AMZN' });
  await expect(changed).toContainText(second);

  await changed.getByRole('button', { name: /^Cancel/ }).click();
  await expect(page.locator('#mine-answer')).toHaveText('Cancelled: Buy 9 AMZN.');
  await expect(changed).toHaveCount(0);
  await page.getByRole('button', { name: 'History' }).click();
  await expect(openOrders(page).filter({ hasText: 'Buy 9 AMZN' })).toContainText('cancelled');
});

test('a market order is filled, and a stop order is shown as one until all orders are cancelled', async ({ page }) => {
  await buy(page, { type: 'Market', quantity: '3' });
  await expect(answer(page)).toHaveText(/^3 filled at \d+\.\d+\.$/);
  await page.getByRole('button', { name: 'Fills' }).click();
  await expect(openOrders(page).first()).toContainText(/Buy [1-3] AMZN ?taker/);

  const stop = (Number(await restingPrice(page, 0)) + 5).toFixed(2);
  await buy(page, { type: 'Stop', stopPrice: stop, quantity: '4' });
  await expect(answer(page)).toHaveText(`It waits for its stop price of ${stop}.`);
  await buy(page, { type: 'Limit', price: await restingPrice(page, 2), quantity: '5' });
  await page.getByRole('button', { name: /^Open/ }).click();
  await expect(openOrders(page).filter({ hasText: 'Buy 4 AMZN' })).toContainText(`stop ${stop}`);
  await expect(openOrders(page)).toHaveCount(2);
  await expect(openOrders(page).first(), 'the newest order comes first').toContainText('Buy 5 AMZN');
  await page.getByRole('button', { name: 'Cancel all' }).click();
  await expect(openOrders(page)).toHaveCount(0);
});

test('an account is opened, and money is transferred to it', async ({ page }) => {
  await page.getByRole('button', { name: 'Transfer money' }).click();
  const dialog = page.getByRole('dialog');
  const accounts = dialog.locator('#wallet-accounts');
  await expect(accounts).toContainText('(trading)');
  const name = `savings-${Date.now() % 1_000_000}`;
  await dialog.getByLabel('New account').fill(name);
  await dialog.getByRole('button', { name: 'Open' }).click();
  await expect(dialog.locator('#account-answer')).toHaveText(`${name} is open.`);
  await dialog.getByLabel('To', { exact: true }).fill(name);
  await dialog.getByLabel('Currency').selectOption('USD');
  await dialog.getByLabel('Amount').fill('12.5050050050051');
  await dialog.getByRole('button', { name: 'Transfer' }).click();
  await expect(dialog.getByLabel('Amount'), 'digits are refused, not rounded').toHaveAttribute('aria-invalid', 'true');
  await dialog.getByLabel('Amount').fill('12.50');
  await dialog.getByRole('button', { name: 'Transfer' }).click();
  await expect(dialog.locator('#transfer-answer')).toHaveText(`12.50 USD sent to ${name}.`);
  await expect(accounts.locator(`dt:text-is("${name}") + dd`)).toHaveText('12.50 USD');
  await expect(dialog.locator('#wallet-changes li').first()).toContainText('12.50 USD');
  await dialog.getByRole('button', { name: 'Close' }).click();
});

test('the live mark follows the age of the data, though the connection stays open', async ({ page }) => {
  const { 'web-1': web } = await processes(page);
  process.kill(web!, 'SIGSTOP');
  try {
    await expect(page.locator('#connection')).toHaveText(/^no data for \d+ s$/);
    await expect(page.locator('#health')).toBeHidden();
    await expect(page.locator('#cluster')).toContainText('This page has no fresh data', { useInnerText: true });
    await expect(page.locator('#place')).toBeDisabled();
    await expect(page.locator('#warning')).toHaveText('Orders can be sent again as soon as the data is live.');
  } finally {
    process.kill(web!, 'SIGCONT');
  }
  await expect(page.locator('#connection')).toHaveText('live');
  await expect(page.locator('#place')).toBeEnabled();
});

test('when the web node is killed, no order can be sent until the data is live again', async ({ page, context }) => {
  const price = await restingPrice(page, 2);
  await buy(page, { type: 'Limit', price, quantity: '6' });
  await expect(answer(page)).toHaveText('It rests in the book.');
  const { 'web-1': web } = await processes(page);
  // The demo starts the node again within seconds. The page must not reach it before a slow test has looked.
  await context.setOffline(true);
  process.kill(web!, 'SIGKILL');
  await expect(page.locator('#connection')).toHaveText(/^no data for \d+ s$/);
  await expect(page.locator('#place')).toBeDisabled();
  await context.setOffline(false);
  await expect(page.locator('#connection')).toHaveText('live');
  await expect(openOrders(page).filter({ hasText: 'Buy 6 AMZN' })).toContainText(price);
  await buy(page, { type: 'Market', quantity: '1' });
  await expect(answer(page)).toHaveText(/^1 filled/);
  await page.getByRole('button', { name: 'Cancel all' }).click();
  await expect(openOrders(page)).toHaveCount(0);
});

test('when the hot engine is killed, another one takes over and orders are answered', async ({ page }) => {
  const hot = page.locator('#nodes .node', { has: page.locator('.part', { hasText: /^hot$/ }) });
  await expect(hot).toHaveCount(1);
  // The demo starts the engine again within seconds, which a slow browser can miss: the page records what it has shown.
  await page.locator('#health, #killed').evaluateAll((parts) => {
    const shown: string[] = [];
    Object.assign(window, { shown });
    for (const part of parts) new MutationObserver(() => shown.push(part.textContent ?? '')).observe(part, { childList: true, characterData: true, subtree: true });
  });
  const shown = () => page.evaluate(() => (window as { shown?: string[] }).shown!.join('\n'));
  await page.getByRole('button', { name: 'Kill the hot engine' }).click();
  await expect.poll(shown).toMatch(/^engine-\d was killed/m);
  const [, killed] = /^(engine-\d) was killed/m.exec(await shown())!;
  await buy(page, { type: 'Market', quantity: '2' });
  await expect(answer(page)).toHaveText(/^2 filled/);
  await expect.poll(shown).toContain(`${killed} is missing`);
  await expect(hot).toHaveCount(1);
  await expect(hot).not.toContainText(killed!);
  await expect(page.locator('#happenings')).toContainText('is the hot engine');
  await expect(page.locator('#health')).toHaveText(/all \d+ nodes work\.$/);
});
