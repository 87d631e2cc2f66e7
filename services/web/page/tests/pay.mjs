// Pays at a payment provider's hosted page, as a buyer does in a browser: `node pay.mjs URL`. Ends when the shop's side thanks the buyer.

import { chromium } from '@playwright/test';

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
  // Without these, Chromium looks up its maker's hosts.
  args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync'],
});
try {
  const page = await browser.newPage();
  await page.goto(process.argv[2]);
  await page.getByRole('button', { name: 'Pay', exact: true }).click();
  await page.waitForURL(/\/return\//);
  await page.getByRole('heading', { name: 'Thank you' }).waitFor({ timeout: 60_000 });
} finally {
  await browser.close();
}
