// Nothing is cut off or overlaps, and text has enough contrast: in light and dark, from phones to wide screens. Each state is also kept as a
// picture in test-results.

import { expect, open, test } from './demo';
import { checkContrast, checkLayout } from './look';

const PHONES = [360, 390];
const SCREENS = [768, 1024, 1280, 1440, 1920];
const VIEWS = ['market', 'trade', 'cluster'];

for (const colorScheme of ['light', 'dark'] as const) {
  test(`every view is whole and readable, ${colorScheme}`, async ({ page, address }) => {
    await page.emulateMedia({ colorScheme });
    await open(page, address);
    // Orders of every type, with their prices' distances from the best bid. The exchange refuses the last.
    for (const [type, price, stopPrice, quantity, answer] of [
      ['Stop limit', 6, 5, '120', /good/],
      ['Limit', -3, undefined, '1000', /good/],
      ['Market', undefined, undefined, '2', /good|bad/],
      ['Limit', -3.005, undefined, '10', /bad/],
    ] as const) {
      // A busy machine can make an order too old, but the views below need open ones.
      await expect(async () => {
        const bid = Number(await page.locator('#ladder .bid:enabled').first().getAttribute('data-price'));
        await page.getByRole('radio', { name: type, exact: true }).check();
        if (price) await page.locator('#ticket [name=price]').fill((bid + price).toFixed(3).replace(/0$/, ''));
        if (stopPrice) await page.locator('#ticket [name=stopPrice]').fill((bid + stopPrice).toFixed(2));
        await page.locator('#ticket [name=quantity]').fill(quantity);
        await page.locator('#place').click();
        await expect(page.locator('#answer')).not.toHaveText('Sending…');
        await expect(page.locator('#answer')).toHaveClass(answer, { timeout: 5_000 });
      }).toPass({ timeout: 180_000 });
    }
    for (const width of SCREENS) {
      await page.setViewportSize({ width, height: 1000 });
      await checkLayout(page, `${width}`);
    }
    await checkContrast(page, 'open orders');
    for (const tab of ['Fills', 'History']) {
      await page.getByRole('button', { name: tab }).click();
      await checkLayout(page, tab.toLowerCase());
    }
    await page.getByRole('button', { name: 'Depth' }).click();
    await checkLayout(page, 'depth');
    await checkContrast(page, 'depth and history');
    await page.getByRole('button', { name: /^Open/ }).click();
    await page.getByRole('button', { name: /^Change/ }).first().click();
    await checkLayout(page, 'change');
    await checkContrast(page, 'change');
    await page.getByRole('button', { name: 'Close' }).click();
    await page.getByRole('button', { name: 'Transfer money' }).click();
    await expect(page.locator('#wallet-accounts')).toContainText('(trading)');
    await checkLayout(page, 'wallet');
    await checkContrast(page, 'wallet');
    await page.getByRole('button', { name: 'Close' }).click();
    await page.getByRole('button', { name: 'Price', exact: true }).click();
    for (const width of PHONES) {
      await page.setViewportSize({ width, height: 800 });
      for (const view of VIEWS) {
        await page.evaluate((view) => (location.hash = view), view);
        await checkLayout(page, `${width}-${view}`);
        if (width === PHONES[0]) await checkContrast(page, view);
      }
    }
    await page.evaluate(() => (location.hash = 'trade'));
    await page.getByRole('button', { name: 'Cancel all' }).click();
    // Otherwise the request could end with the page, or cancel the next test's orders.
    await expect(page.getByRole('button', { name: /^Change/ })).toHaveCount(0);
  });
}
