// Responses that arrive while the user types change neither the text nor the focus.

import type { Page } from '@playwright/test';
import { expect, go, openMarket, row, test } from './exchange';

/** Holds back the requests that match. Returns the function that lets them pass. */
async function hold(page: Page, url: RegExp): Promise<() => void> {
  let release!: () => void;
  const released = new Promise<void>((resolve) => (release = resolve));
  await page.route(url, (route) => released.then(() => route.fallback()));
  return release;
}

test('the search keeps its focus when a password manager marks it, and when a panel before it goes or comes', async ({ page, exchange }) => {
  await openMarket(exchange, []);
  const terms = { currency: 'USD', tick: '0.01', cap: '1', expiryTime: Date.parse('2100-01-01T12:00') };
  for (const description of ['Rain', 'Sleet', 'Snow']) await exchange.admin('contracts', { ...terms, symbol: description.toUpperCase(), description });
  await page.goto(exchange.nodes[0].api);
  await go(page, 'Markets');
  const [search, contracts, markets] = [page.getByLabel('Search'), row(page, 'Contracts'), row(page, 'Markets')];
  await expect(contracts).toHaveCount(3);
  await expect(markets).toHaveCount(1);

  const release = await hold(page, /kind=contract.*limit=25/);
  await search.press('s');
  await search.evaluate((field) => field.setAttribute('data-password-manager', 'seen'));
  release();
  await expect(contracts).toHaveCount(2);
  await expect(search).toBeFocused();

  await exchange.admin('instruments/change', { symbol: 'BTC-USD', delisted: true });
  await expect(markets).toHaveCount(0);
  await expect(search).toBeFocused();
  await exchange.admin('instruments', { symbol: 'ACME', quote: 'USD', tick: '0.01', lot: '1' });
  await expect(markets).toHaveCount(1);
  await page.keyboard.type('now');
  await expect(search).toHaveValue('snow');
  await expect(contracts).toHaveCount(1);
});

test('the order form waits for its instrument, and an answer does not erase what was typed for the next request', async ({ page, exchange }) => {
  const [token] = await openMarket(exchange, ['ada'], ['read', 'trade', 'transfer']);
  const releaseInstruments = await hold(page, /marketdata\/instruments/);
  await page.goto(`${exchange.nodes[0].api}/#token=${token}`);
  await expect(page.locator('#connection')).toHaveText('live');
  await expect(page.locator('#ticket'), 'the instrument resets its fields').toBeHidden();
  releaseInstruments();
  await expect(page.locator('#ticket')).toBeVisible();

  await page.locator('#wallet-open').click();
  const dialog = page.getByRole('dialog');
  for (const [url, label, button, answer, first, next] of [
    [/wallet\/accounts$/, 'New account', 'Open', '#account-answer', 'ada:savings', 'ada:travel'],
    [/balance_transfer/, 'Amount', 'Transfer', '#transfer-answer', '1', '2'],
  ] as const) {
    await dialog.getByLabel('To', { exact: true }).fill('ada:savings');
    await dialog.getByLabel('Currency').selectOption('USD');
    const release = await hold(page, url);
    await dialog.getByLabel(label).fill(first);
    await dialog.getByRole('button', { name: button }).click();
    await dialog.getByLabel(label).fill(next);
    release();
    await expect(dialog.locator(answer)).toHaveClass(/good/);
    await expect(dialog.getByLabel(label)).toHaveValue(next);
  }
});
