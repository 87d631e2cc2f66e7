// Halts and auctions on the page.

import { expect, open, test } from './demo';
import { checkContrast, checkLayout } from './look';

test('a halt and an auction are shown, and orders that would be rejected cannot be sent', async ({ page, address, operate }) => {
  await open(page, address);
  const [notice, place] = [page.locator('#phase'), page.locator('#place')];
  await expect(place).toBeEnabled();
  try {
    operate('halt', 'AMZN');
    await expect(notice).toHaveText('AMZN is halted. Orders can only be cancelled.');
    await expect(place).toBeDisabled();
    await expect(page.locator('#health')).toContainText('AMZN is halted');
    await expect(page.locator('#health')).not.toContainText('Trading continues');
    await page.getByRole('button', { name: 'BTC-USD' }).click();
    await expect(notice).toBeHidden();
    await expect(place).toBeEnabled();
    await page.getByRole('button', { name: 'AMZN' }).click();

    operate('phase', 'opening-auction', 'AMZN');
    await expect(notice).toContainText('AMZN is in an auction.');
    await expect(page.locator('#warning')).toContainText('choose the time in force Day');
    await expect(place).toBeDisabled();
    await page.getByLabel('Time in force').selectOption('day');
    await expect(place).toBeEnabled();
    await place.click();
    await expect(page.locator('#auction')).toHaveText(/^Indicative price [\d.]+: [\d,]+ would trade/);
    await checkContrast(page, 'auction');
    await page.setViewportSize({ width: 360, height: 800 });
    await checkLayout(page, '360-auction');
  } finally {
    operate('phase', 'continuous', 'AMZN');
  }
  await expect(notice).toBeHidden();
});
