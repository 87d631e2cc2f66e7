// All three sets of pages say when they have no fresh data.

import type { Page } from '@playwright/test';
import { call, checkLook, expect, openMarket, signIn, test } from './exchange';
import { checkLayout } from './look';
import { fillLogin } from './payments';

test.use({ shape: 'three-hosts' });

/**
 * Makes the page note what its mark of freshness says five seconds after each message from its web node. The timer runs among the page's
 * own, so a slow machine delays both alike.
 */
async function watchSilence(page: Page) {
  await page.addInitScript(() => {
    let timer: number | undefined;
    const hear = () => {
      clearTimeout(timer);
      delete document.documentElement.dataset.afterSilence;
      timer = window.setTimeout(() => (document.documentElement.dataset.afterSilence = document.querySelector('#connection')?.textContent ?? 'no mark'), 5_000);
    };
    // Both pages read every message of their web node with one of these.
    const [parse, json] = [JSON.parse, Response.prototype.json];
    JSON.parse = (text, reviver) => (String(text).includes('"channel"') && hear(), parse(text, reviver));
    Response.prototype.json = function () {
      return json.call(this).finally(hear);
    };
  });
}

/** The same for the staff's pages, whose script gets an empty text while all is well. */
async function watchStaff(page: Page) {
  await page.addInitScript(() => {
    let timer: number | undefined;
    const text = Response.prototype.text;
    Response.prototype.text = async function () {
      const obstacle = await text.call(this);
      if (obstacle) return obstacle;
      clearTimeout(timer);
      document.documentElement.dataset.afterSilence = 'not silent';
      timer = window.setTimeout(() => (document.documentElement.dataset.afterSilence = document.querySelector('#stale')?.textContent ?? 'no mark'), 5_000);
      return obstacle;
    };
  });
}

test('with their web node frozen and the leader killed, all pages say within five seconds that they have no data, and recover', async ({ page, context, exchange }) => {
  const { nodes: [, { api, admin: address }], keys, admin } = exchange;
  const [token] = await openMarket(exchange, ['ada']);
  await call(`${address}/admin/v1/trust`, keys[0], { reason: 'set-up' });
  const trader = await context.newPage();
  for (const one of [page, trader]) await watchSilence(one);
  await trader.goto(`${api}/#token=${token}`);
  await signIn(page, address, keys[0]);
  const verdict = page.getByText(/^Trading continues/);
  await expect(verdict).toBeVisible();
  await expect(trader.locator('#place')).toBeEnabled();
  await exchange.startPayments(1);
  const clerk = await context.newPage();
  await watchStaff(clerk);
  await (await fillLogin(clerk, exchange.staff)).click();
  await expect(clerk.locator('html')).toHaveAttribute('data-after-silence', 'not silent');

  const { cluster } = await admin('overview');
  const [web, leader] = ['web-2', cluster.leader].map((wanted) => cluster.nodes.find(({ name }: { name: string }) => name === wanted).process);
  process.kill(web, 'SIGSTOP');
  try {
    process.kill(leader, 'SIGKILL');
    for (const one of [trader, page]) await expect(one.locator('html')).toHaveAttribute('data-after-silence', /^no data for \d+ s$/);
    await expect(verdict).toBeHidden();
    await expect(page.getByText('This page has no fresh data')).toBeVisible();
    await expect(trader.locator('#place')).toBeDisabled();
    await expect(clerk.locator('html')).toHaveAttribute('data-after-silence', /^This page has no fresh data/);
    await checkLook(page, 'stale');
    for (const [name, one] of Object.entries({ trader, clerk })) {
      for (const width of [390, 1440]) {
        await one.setViewportSize({ width, height: 900 });
        await checkLayout(one, `stale-${name}-${width}`);
      }
    }
  } finally {
    process.kill(web, 'SIGCONT');
  }
  await expect(verdict).toContainText(cluster.leader);
  await expect(verdict).toBeVisible();
  await expect(trader.locator('#place')).toBeEnabled();
  await expect(clerk.locator('#stale')).toBeHidden();
});
