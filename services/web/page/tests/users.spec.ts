// What a page shows and allows depends on who is signed in, and ends with her session.

import type { Page } from '@playwright/test';
import { call, expect, go, instruct, openMarket, signIn, test } from './exchange';

const submitTwice = (page: Page) => page.locator('#login').evaluate((form: HTMLFormElement) => [form.requestSubmit(), form.requestSubmit()]);
const signOutTwice = (page: Page) => page.getByRole('button', { name: 'Sign out' }).evaluate((button: HTMLElement) => [button.click(), button.click()]);

test('a session ends at sign-out, and each user gets only her own results and actions', async ({ page, exchange }) => {
  const { nodes: [{ api, admin: address }, other], keys, signupKey, admin } = exchange;
  const [token] = await openMarket(exchange, ['ada']);
  await admin('instruments', { symbol: 'ACME', quote: 'USD', tick: '0.01', lot: '1' });
  const overview = page.waitForRequest(/admin\/v1\/overview$/);
  await page.goto(address);
  await page.getByLabel('Operator key').fill(keys[0]);
  await submitTwice(page);
  await expect(page.locator('#operator')).toHaveText('operator-1');
  const headers = { authorization: (await (await overview).headerValue('authorization'))! };
  const statusAt = async (node: string) => (await fetch(`${node}/admin/v1/overview`, { headers })).status;
  expect(await statusAt(address)).toBe(200);
  await signOutTwice(page);
  await expect.poll(() => statusAt(address)).toBe(401);
  expect(await statusAt(other.admin)).toBe(401);

  await signIn(page, address, signupKey);
  await expect(page.getByRole('navigation', { name: 'Views' }).getByRole('link')).toHaveText(['Overview', 'Participants']);
  await expect(page.getByRole('region', { name: 'Limits of the exchange' })).toBeVisible();
  await expect(page.getByRole('button', { name: /^Raise/ })).toHaveCount(0);
  await go(page, 'Participants');
  const created = await instruct(page, 'New customer', { account: 'bob' });
  const { token: reader } = await call(`${api}/v1/keys`, created, { scopes: ['read'] });

  await page.goto(api);
  const enter = async (typed: string) => {
    await page.getByLabel('API token').fill(typed);
    await submitTwice(page);
  };
  const rest = async () => {
    await page.getByRole('radio', { name: 'Limit', exact: true }).check();
    await page.locator('#ticket [name=price]').fill('5');
    await page.locator('#place').click();
    await expect(page.locator('#answer')).toHaveText('It rests in the book.');
  };
  await enter('wrong');
  await expect(page.locator('#login')).toContainText('does not accept this API token');
  await expect(page.getByLabel('API token')).toHaveValue('wrong');
  await enter(`${token} `);
  await rest();
  await expect(page.locator('#mine li')).toHaveCount(1);
  await page.getByRole('button', { name: 'ACME', exact: true }).click();
  await expect(page.locator('#answer')).toBeEmpty();
  await rest();
  await page.getByRole('button', { name: /^Cancel Buy 1 ACME/ }).click();
  await expect(page.locator('#mine-answer')).toHaveText('Cancelled: Buy 1 ACME.');

  await go(page, 'Account');
  await signOutTwice(page);
  await go(page, 'Trading');
  await enter(reader);
  await expect(page.getByText('The key that you signed in with cannot trade.')).toBeVisible();
  for (const part of ['#ticket', '#wallet-open']) await expect(page.locator(part)).toBeHidden();
  for (const part of ['#answer', '#mine-answer', '#mine']) await expect(page.locator(part)).toBeEmpty();
});
