// Every form acts once, whether it is submitted twice or its answer is lost.

import type { Page } from '@playwright/test';
import { call, checkLook, expect, fill, go, openMarket, proceed, row, signIn, test } from './exchange';
import { INSTRUCTIONS, loseAnswers, submitRepeatedly, submitWithoutId } from './repeating';

const QUESTION = { currency: 'USD', tick: '0.01', cap: '1', expiryTime: Date.parse('2100-01-01T12:00') };

async function fillTransfer(page: Page) {
  await page.locator('#wallet-open').click();
  await page.locator('#transfer-form [name=currency]').selectOption('USD');
  await page.locator('#transfer-form [name=to_account]').fill('ada:savings');
  await page.locator('#transfer-form [name=amount]').fill('100');
}

test("each of the traders' forms acts once", async ({ page, exchange }) => {
  const [{ api }] = exchange.nodes;
  const [token, other] = (await openMarket(exchange, ['ada', 'bob'], ['read', 'trade', 'transfer', 'keys'])) as [string, string];
  await exchange.admin('contracts', { ...QUESTION, symbol: 'RAIN', description: 'Rain?' });
  for (const [owner, side, price] of [[other, 'sell', '0.6'], [token, 'buy', '0.6'], [other, 'buy', '0.5']] as const) {
    await call(`${api}/v1/order`, owner, { symbol: 'RAIN', side, price, quantity: price === '0.6' ? '10' : '4' });
  }
  const dialog = page.getByRole('dialog');
  await page.goto(`${api}/#token=${token}`);

  await page.getByRole('radio', { name: 'Limit', exact: true }).check();
  await page.locator('#ticket [name=price]').fill('100');
  await page.locator('#ticket [name=quantity]').fill('1');
  await submitRepeatedly(page.locator('#ticket'), /v1\/order$/);
  await expect(page.locator('#answer')).toHaveText('It rests in the book. This is the outcome of your earlier request.');
  await expect(page.locator('#place')).toBeDisabled();

  await page.getByRole('button', { name: /^Change Buy 1 BTC-USD/ }).click();
  await dialog.getByLabel('Quantity').fill('2');
  await submitRepeatedly(page.locator('#change-form'), /v1\/order\/\d+$/);

  await page.getByRole('button', { name: 'Close RAIN in ada' }).click();
  await proceed(dialog);
  await submitRepeatedly(dialog.locator('form'), /v1\/order$/);
  await expect(dialog).toContainText('4 was traded. You still hold 6 Yes in RAIN.');
  await page.keyboard.press('Escape');

  await page.locator('#wallet-open').click();
  await dialog.getByLabel('New account').fill('ada:savings');
  await submitRepeatedly(page.locator('#account-form'), /wallet\/accounts$/);
  await page.locator('#wallet-close').click();
  await fillTransfer(page);
  await submitRepeatedly(page.locator('#transfer-form'), /balance_transfer$/);
  await expect(page.locator('#transfer-answer')).toContainText('100 USD sent to ada:savings.');
  await page.locator('#wallet-close').click();

  // An equal transfer is a new one once the user has entered it anew, and its id survives a reload.
  await fillTransfer(page);
  const restore = await loseAnswers(page, /balance_transfer$/);
  await page.locator('#transfer-form [type=submit]').click();
  await expect(page.locator('#transfer-answer')).toContainText('The outcome is unknown');
  await restore();
  await page.reload();
  await fillTransfer(page);
  await page.locator('#transfer-form [type=submit]').click();
  await expect(page.locator('#transfer-answer')).toContainText('This is the outcome of your earlier request.');
  await page.locator('#wallet-close').click();

  // The requests for keys have no id, so their forms cannot be sent again.
  await page.getByRole('link', { name: 'Account', exact: true }).click();
  await fill(page, 'New key');
  await submitWithoutId(dialog.locator('form'), /v1\/keys$/);
  const { keys, own } = await call(`${api}/v1/keys`, token);
  await fill(page, `Revoke key ${keys.find(({ id }: { id: string }) => id !== own).id}`);
  await submitWithoutId(dialog.locator('form'), /v1\/keys\/\w+$/);
  await expect(row(page, 'API keys').locator('.badge', { hasText: 'revoked' })).toHaveCount(1);

  const { orders } = await call(`${api}/v1/order?status=open`, token);
  expect(orders.map(({ quantity }: { quantity: string }) => Number(quantity))).toEqual([2]);
  expect((await call(`${api}/v1/order?status=closed&symbol=RAIN`, token)).orders).toHaveLength(2);
  expect((await call(`${api}/v1/keys`, token)).keys).toHaveLength(2);
  expect(Number((await call(`${api}/v1/wallet/accounts/ada:savings?consistent=true`, token)).balances[0].available)).toBe(200);

  // A cancelled order's row goes, and the next order's button moves under the pointer.
  await go(page, 'Trading');
  const rest = (quantity: string) => call(`${api}/v1/order`, token, { symbol: 'BTC-USD', side: 'buy', price: '100', quantity });
  for (const quantity of ['3', '4', '5']) await rest(quantity);
  const [open, answer] = [page.locator('#mine li'), page.locator('#mine-answer')];
  const cancel = open.first().getByRole('button', { name: /^Cancel/ });
  await expect(open).toHaveCount(4);
  await cancel.dblclick();
  await expect(answer).toHaveText('Cancelled: Buy 5 BTC-USD.');
  await expect(open).toHaveCount(3);
  await cancel.dispatchEvent('click', { detail: 2 });
  for (const [button, url, left] of [[cancel, /v1\/order\/\d+$/, 2], [page.locator('#cancel-all'), /participant\/order$/, 0]] as const) {
    const restore = await loseAnswers(page, url);
    await button.evaluate((button: HTMLElement) => [button.click(), button.click()]);
    await expect(answer).toContainText('The outcome is unknown');
    await expect(open).toHaveCount(left);
    await restore();
    expect((await call(`${api}/v1/order?status=open`, token)).orders).toHaveLength(left);
  }
});

test("each of the operators' forms acts once", async ({ page, exchange }) => {
  const { nodes: [{ api, admin: address }], keys, admin } = exchange;
  const [ada, bob] = (await openMarket(exchange, ['ada', 'bob'])) as [string, string];
  for (const [token, side] of [[ada, 'buy'], [bob, 'sell']] as const) await call(`${api}/v1/order`, token, { symbol: 'BTC-USD', side, price: '1000', quantity: '0.1' });
  const [{ id: participant }] = (await admin('participants?search=ada')).participants;
  await expect.poll(async () => (await admin('trades')).trades).toHaveLength(1);
  const [{ id: trade }] = (await admin('trades')).trades;
  const { own: key } = await call(`${api}/v1/keys`, ada);
  const question = { expiryTime: '2100-01-01T12:00', description: 'Rain?' };
  const outcomes = ['A', 'B', 'C'].map((name) => ({ symbol: `CUP-${name}`, description: name }));
  await admin('contracts/events', { ...QUESTION, event: 'CUP', title: 'Who wins the cup?', outcomes });
  const forms: [string, [string, Record<string, string>?][]][] = [
    ['market', [
      ['List an instrument', { symbol: 'ACME', quote: 'USD', tick: '0.01', lot: '1' }],
      ['Halt BTC-USD'], ['Phase BTC-USD'], ['Resume BTC-USD'], ['Change BTC-USD', { minimumValue: '1' }], ['Reference BTC-USD', { price: '1000' }], ['Cancel orders in BTC-USD'],
      ['Halt all'], ['Phase of all', { phase: 'openingAuction' }], ['Resume all'], ['Delist ACME'], ['Relist ACME'],
    ]],
    ['trades', [[`Correct trade ${trade}`, { price: '900' }], [`Bust trade ${trade}`]]],
    ['contracts', [
      ['List a contract', { ...question, symbol: 'RAIN' }],
      ['Clarify RAIN', { text: 'Hail counts.' }], ['Reschedule RAIN', { expiryTime: '2101-01-01T12:00' }], ['End RAIN'], ['Settle RAIN', { price: '1' }], ['Stop result RAIN'], ['Void RAIN', { price: '0.5' }],
      ['List an event', { ...question, event: 'VOTE', title: 'Who wins?', symbol: 'VOTE-B', description: 'Bo' }],
    ]],
    ['contracts?event=VOTE', [
      ['Halt the event VOTE'], ['Resume the event VOTE'], ['Clarify the event VOTE', { text: 'A recount counts.' }], ['Reschedule the event VOTE', { expiryTime: '2101-01-01T12:00' }],
      ['End the event VOTE'], ['Settle the event VOTE', { winner: 'VOTE-B' }],
    ]],
    ['contracts?event=CUP', [['End the event CUP'], ['Rule out CUP-A'], ['Settle the event CUP', { winner: 'none of these' }]]],
    ['assets', [['Add an asset', { code: 'EUR', decimals: '2' }], ['Pay out fees', { account: 'bob', asset: 'USD', amount: '1' }]]],
    [`participants/${participant}`, [
      ['Deposit for ada', { asset: 'ACME', amount: '10' }], ['Deposit for ada', { asset: 'USD', amount: '7' }], ['Withdraw for ada', { asset: 'USD', amount: '2' }],
      ['Verification of ada', { verification: 'pending' }], ['Fee tier of ada', { tier: '1' }], ['Cancel orders of ada'], ['Stop ada'], ['Allow ada'], ['Status of ada', { status: 'receiveOnly' }],
      ['Limits of ada', { openOrders: '5' }], ['Permission of ada', { permission: 'closeOnly' }], ['Change its shares', { keys: '9' }],
      ['New account', { account: 'ada:2' }], ['New session', { compId: 'DESK' }], ['New password for DESK'], ['Disable DESK'], ['New key'], [`Revoke key ${key}`],
    ]],
    ['participants', [['Change default shares', { keys: '8' }], ['New customer', { account: 'eve' }]]],
  ];
  // The fees that are paid out come from a trade that is not busted.
  for (const [token, side] of [[ada, 'buy'], [bob, 'sell'], [ada, 'sell'], [bob, 'buy']] as const) await call(`${api}/v1/order`, token, { symbol: 'BTC-USD', side, price: '1000', quantity: '0.5' });

  await signIn(page, address, keys[0]);
  const reasons: string[] = [];
  for (const [view, buttons] of forms) {
    await page.evaluate((view) => (location.hash = view), view);
    for (const [button, values] of buttons) {
      reasons.push(`form ${reasons.length} ${button}`.slice(0, 32).trim());
      const dialog = await fill(page, button, { ...values, reason: reasons.at(-1)! });
      // `fill` has entered the last outcome.
      if (button === 'List an event') for (const [name, value] of [['symbol', 'VOTE-A'], ['description', 'Al']] as const) await dialog.locator(`[name=${name}]`).first().fill(value);
      await proceed(dialog);
      if (['List an event', 'Settle the event CUP'].includes(button)) await checkLook(page, button);
      await submitRepeatedly(dialog.locator('form'), INSTRUCTIONS);
      if (!/^New (session|password|key|customer)/.test(button)) continue;
      await expect(dialog.locator('.secret'), 'the secret survives the lost answer').not.toBeEmpty();
      await page.keyboard.press('Escape');
    }
  }

  // After a reload the form offers the unresolved request instead of its fields.
  await page.evaluate((view) => (location.hash = view), `participants/${participant}`);
  reasons.push('before a reload');
  const dialog = await fill(page, 'Deposit for ada', { asset: 'ACME', amount: '5', reason: 'before a reload' });
  await proceed(dialog);
  const restore = await loseAnswers(page, INSTRUCTIONS);
  await dialog.locator('[type=submit]').click();
  await expect(dialog).toContainText('The outcome is unknown');
  await restore();
  await signIn(page, `${address}/?again#participants/${participant}`, keys[0]);
  await fill(page, 'Deposit for ada');
  await expect(dialog.locator('dd')).toHaveText(['ada', 'ACME', '5', 'before a reload']);
  await checkLook(page, 'unresolved');
  await dialog.getByRole('button', { name: 'Send again' }).click();
  await expect(page.locator('#outcome')).toContainText('This is the outcome of your earlier request.');

  const { entries } = await admin('audit?limit=1000');
  expect(entries.map(({ reason }: { reason: string }) => reason).filter((reason: string) => reasons.includes(reason)).reverse()).toEqual(reasons);
  const { accounts } = await admin(`participants/${participant}`);
  expect(accounts.find(({ id }: { id: string }) => id === 'ada').positions).toMatchObject([{ symbol: 'ACME', quantity: '15' }]);
  expect(Number((await admin('assets')).assets[0].deposited)).toBe(200_005);
  const { instruments } = await admin('instruments?kind=contract');
  const results = instruments.map(({ symbol, contract }: { symbol: string; contract: { result: { price: string } } }) => [symbol, Number(contract.result.price)]);
  expect(Object.fromEntries(results)).toEqual({ RAIN: 0.5, 'VOTE-A': 0, 'VOTE-B': 1, 'CUP-A': 0, 'CUP-B': 0, 'CUP-C': 0 });

  // A higher limit waits for a second operator, so a repetition would leave a second approval.
  await go(page, 'Overview');
  await fill(page, 'Raise the limit of instruments', { reason: 'more listings' });
  await submitRepeatedly(dialog.locator('form'), INSTRUCTIONS);
  expect((await admin('approvals')).approvals).toHaveLength(1);
  await go(page, 'Approvals');
  await page.getByRole('button', { name: /^Discard/ }).click();
  await submitRepeatedly(dialog.locator('form'), INSTRUCTIONS);
  await expect(page.locator('#outcome')).toContainText('Discarded: ');
  expect((await admin('approvals')).approvals).toEqual([]);

  await go(page, 'Participants');
  await page.getByLabel('Search').fill('ADA');
  await expect(row(page, 'Participants').getByRole('link')).toHaveText(['ada']);
  await go(page, 'Audit trail');
  await page.getByLabel('Only this operator').fill('nobody');
  await expect(page.getByText('No entries.')).toBeVisible();
  await page.getByLabel('Only this operator').fill('OPERATOR-1');
  await expect(row(page, 'Audit trail', 'before a reload')).toHaveCount(1);

  await signIn(page, exchange.nodes[1].admin, keys[0]);
  await fill(page, 'Trust this node', { reason: 'second node' });
  await submitRepeatedly(dialog.locator('form'), INSTRUCTIONS);
  const trusts = async () => (await admin('audit?limit=1000')).entries.filter(({ reason }: { reason: string }) => reason === 'second node');
  await expect.poll(trusts).toHaveLength(1);
});
