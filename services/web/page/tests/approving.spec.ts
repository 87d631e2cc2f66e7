// What both operators are shown before money moves.

import { call, checkLook, expect, fill, go, instruct, openMarket, proceed, row, signIn, test } from './exchange';
import { INSTRUCTIONS, submitRepeatedly } from './repeating';

test.use({ needsTwo: ['money'], locale: 'de-DE', timezoneId: 'Asia/Kolkata' });

test('both operators see who gets how much, and an amount is never guessed', async ({ page, context, exchange }) => {
  const { nodes: [{ api, admin: address }], keys, admin } = exchange;
  const [ada, bob] = (await openMarket(exchange, ['ada', 'bob'])) as [string, string];
  const trade = async (symbol: string, price: string, quantity: string) => {
    for (const [token, side] of [[ada, 'buy'], [bob, 'sell']] as const) await call(`${api}/v1/order`, token, { symbol, side, price, quantity });
  };
  const second = await context.newPage();
  await signIn(second, `${address}/#approvals`, keys[1]);
  const [dialog, approval] = [page.getByRole('dialog'), second.getByRole('dialog')];
  const approve = async (what: RegExp, shown: (string | RegExp)[]) => {
    await second.bringToFront();
    await row(second, 'Approvals', what).getByRole('button', { name: /^Approve/ }).click();
    for (const text of shown) await expect(approval).toContainText(text);
    await submitRepeatedly(approval.locator('form'), INSTRUCTIONS);
    await expect(approval).toHaveCount(0);
    await page.bringToFront();
  };

  await page.bringToFront();
  await signIn(page, `${address}/#assets`, keys[0]);
  for (const amount of ['1,000', '1.000']) {
    await fill(page, 'Deposit', { account: 'ada', asset: 'USD', amount, reason: 'wire' });
    await dialog.locator('[type=submit]').click();
    await expect(dialog.getByRole('alert')).toHaveText(`“Amount” is ambiguous as ${amount}: write 1000 or 1.`);
    await page.keyboard.press('Escape');
  }
  await fill(page, 'Deposit', { account: 'ada', asset: 'USD', amount: '1000,5', reason: 'wire' });
  await dialog.locator('[type=submit]').dblclick();
  await expect(dialog.locator('.amount')).toHaveText('1 000.5 USD');
  await page.keyboard.press('Escape');

  await admin('contracts', { symbol: 'SNOW', description: 'Snow in May?', currency: 'USD', tick: '0.01', cap: '1', waitSeconds: 0, expiryTime: Date.parse('2100-01-01T12:00Z') });
  await trade('SNOW', '0.9', '10');
  await go(page, 'Contracts');
  await expect(row(page, 'Contracts', 'SNOW')).toContainText('2100-01-01 17:30:00 UTC+5:30');
  await fill(page, 'Reschedule SNOW', { expiryTime: '2001-01-01T12:00', reason: 'typo' });
  await dialog.locator('[type=submit]').click();
  await expect(dialog.getByRole('alert')).toContainText('“Trading ends” must be in the future');
  await page.keyboard.press('Escape');
  await instruct(page, 'End SNOW');
  await go(page, 'Overview');
  await expect(row(page, 'Business', 'USD').locator('td').last(), 'the pools').toHaveText('10.00');
  await page.getByRole('listitem').filter({ hasText: 'SNOW awaits settlement' }).getByRole('link').click();
  await page.getByRole('link', { name: 'SNOW' }).click();
  await expect(row(page, 'Positions')).toHaveText([/ada10 Yes0.909.00 USD/, /bob10 No0.101.00 USD/]);

  const effects = ['Snow in May?', 'ResultNo', 'Last price of Yes0.90', '10 Yes in 1 accountget 0.00 USD', 'bob10 No10.00 USD', 'The last price suggested another result.'];
  await fill(page, 'Settle SNOW', { price: 'No', reason: 'none fell' });
  await proceed(dialog);
  for (const text of effects) await expect(dialog).toContainText(text);
  await checkLook(page, 'settlement');
  await submitRepeatedly(dialog.locator('form'), INSTRUCTIONS);
  expect((await admin('approvals')).approvals).toHaveLength(1);
  await expect(row(page, 'SNOW')).toContainText('result awaits approval');
  await expect(page.getByRole('button', { name: 'Settle SNOW' })).toHaveCount(0);
  await checkLook(page, 'contract');
  await approve(/SNOW/, effects);
  await expect(row(page, 'Positions')).toHaveCount(0);
  expect((await call(`${api}/v1/position/closed`, bob)).positions.map(({ payment }: { payment: string }) => Number(payment))).toEqual([10]);

  await go(page, 'Contracts');
  await fill(page, 'List an event', { event: 'VOTE', title: 'Who wins?', symbol: 'VOTE-B', description: 'Bo', expiryTime: '2100-01-01T12:00', reason: 'vote' });
  await dialog.locator('[name=symbol]').first().fill('VOTE-A');
  await dialog.locator('[name=description]').first().fill('Al');
  await dialog.locator('[type=submit]').click();
  await page.getByRole('link', { name: 'Who wins?' }).first().click();
  await trade('VOTE-B', '0.7', '3');
  await instruct(page, 'End the event VOTE');
  await instruct(page, 'Settle the event VOTE', { winner: 'VOTE-B' });
  await expect(row(page, 'Event VOTE', 'result awaits approval')).toHaveCount(2);
  await approve(/VOTE/, [/Who wins\? – BoResultYes.*ada3 Yes3.00 USD.*Who wins\? – AlResultNo/]);

  await trade('BTC-USD', '50000', '0.5');
  await go(page, 'Trades');
  for (const [text, count] of [['nobody', 0], ['BOB', 3], ['snow', 1]] as const) {
    await page.getByLabel('Search').fill(text);
    if (count === 0) await expect(page.getByText('No trade matches.')).toBeVisible();
    await expect(row(page, 'Trades of the day')).toHaveCount(count);
  }
  await expect(row(page, 'Trades of the day').getByRole('button'), "a contract's trade cannot be busted").toHaveCount(0);
  // The page has shown this trade by now, so its web node has it.
  const [{ id }] = (await call(`${address}/admin/v1/trades?symbol=BTC-USD`, keys[0])).trades;
  await page.getByLabel('Search').fill(id);
  await expect(row(page, 'Trades of the day')).toHaveText([/BTC-USD/]);
  await instruct(page, `Bust trade ${id}`);
  await signIn(page, `${address}/?again#approvals`, exchange.marketKey);
  await expect(row(page, 'Approvals', /bust/)).toBeVisible();
  await expect(row(page, 'Approvals').getByRole('button'), 'a bust also needs the permission `money`').toHaveCount(0);
  await approve(/bust/, ['0.5 BTC-USD at 50,000.00', 'Buyerada', 'Sellerbob']);
});
