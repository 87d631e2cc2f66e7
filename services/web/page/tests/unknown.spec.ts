// What the traders' page does when a proxy passes a request on and replaces its response.

import type { Page } from '@playwright/test';
import { call, expect, openMarket, test } from './exchange';

/** Presses a button while every response becomes a 502. The page's clock jumps ahead, so that its client gives up at once. */
async function pressBehindBadGateway(page: Page, path: string, button: string, answer: string) {
  await page.route(`**${path}`, async (route) => {
    await route.fetch({ timeout: 0 });
    await page.evaluate(() => {
      const now = performance.now.bind(performance);
      performance.now = () => now() + 15_000;
    });
    await route.fulfill({ status: 502, body: '<h1>Bad Gateway</h1>' });
  });
  await page.locator(button).click();
  await expect.soft(page.locator(answer)).toContainText('The outcome is unknown');
  await page.unroute(`**${path}`);
}

async function fillTransfer(page: Page) {
  await page.locator('#wallet-open').click();
  await page.locator('#transfer-form [name=currency]').selectOption('USD');
  await page.locator('#transfer-form [name=to_account]').fill('maker:savings');
  await page.locator('#transfer-form [name=amount]').fill('100');
}

test('a transfer and an order with an unknown outcome are executed once, also after a reload', async ({ page, exchange }) => {
  const [{ api }] = exchange.nodes;
  const token = (await openMarket(exchange, ['maker'], ['read', 'trade', 'transfer']))[0]!;
  await call(`${api}/v1/wallet/accounts`, token, { account: 'maker:savings' });
  const saved = async () => Number((await call(`${api}/v1/wallet/accounts/maker:savings?consistent=true`, token)).balances[0].available);
  await page.goto(`${api}/#token=${token}`);
  await fillTransfer(page);
  await pressBehindBadGateway(page, '/v1/wallet/balance_transfer', '#transfer-form [type=submit]', '#transfer-answer');
  await page.reload();
  // The first press resolves the earlier transfer. The second is a new transfer.
  for (const total of [100, 200]) {
    await fillTransfer(page);
    await page.locator('#transfer-form [type=submit]').click();
    await expect(page.locator('#transfer-answer')).toContainText('sent to');
    expect(await saved()).toBe(total);
    await page.locator('#wallet-close').click();
  }

  await page.getByRole('radio', { name: 'Limit', exact: true }).check();
  await page.locator('#ticket [name=price]').fill('100');
  await pressBehindBadGateway(page, '/v1/order', '#place', '#answer');
  await page.locator('#place').click();
  await expect(page.locator('#answer')).toContainText('It rests in the book');
  await expect.poll(async () => (await call(`${api}/v1/order`, token)).orders.length).toBe(1);
});
