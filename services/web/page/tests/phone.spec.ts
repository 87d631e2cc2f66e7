// What differs on a phone: its tabs and its keyboard.

import { expect, open, test } from './demo';

test.use({ viewport: { width: 390, height: 664 }, hasTouch: true, isMobile: true });

test('each tab lands on its content, wherever the one before was scrolled', async ({ page, address }) => {
  await open(page, address);
  for (const [tab, content] of [['Trade', '#ticket .sides'], ['Cluster', '#health'], ['Chart', '#symbol']] as const) {
    await page.evaluate(() => scrollTo(0, document.body.scrollHeight));
    await page.getByRole('link', { name: tab, exact: true }).tap();
    await expect(page.locator(content)).toBeInViewport({ ratio: 1 });
    await expect(page.locator('#symbols')).toBeInViewport();
    await page.screenshot({ path: test.info().outputPath(`phone-${tab}.png`) });
  }
});

test('fractions can be typed, also on a keyboard that has a comma', async ({ page, address }) => {
  await open(page, address);
  await page.getByRole('link', { name: 'Trade', exact: true }).tap();
  await expect(page.locator('[name=quantity]:not([inputmode=decimal])')).toHaveCount(0);
  const quantity = page.locator('#ticket [name=quantity]');
  for (const [typed, read] of [['0,5', '0.5'], ['.25', '0.25'], ['0,125', '0.125'], ['1,000', '1,000']] as const) {
    await quantity.fill(typed);
    await expect(page.locator('#place')).toHaveText(`Buy ${read} AMZN at the market`);
  }
});
