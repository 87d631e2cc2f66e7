// The payment service's pages: those of the staff, the sandbox's dashboard, and the buyer's.

/// <reference lib="es2024.promise" />
import { expect, type Locator, type Page } from '@playwright/test';
import { checkLayout } from './look';
import { fillLogin, test, type Payments } from './payments';

const DESKTOP = { width: 1440, height: 1000 };
const PHONE = { width: 390, height: 844 };

/**
 * Presses a button whose request arrives four times: twice at once with both answers lost, again when the user reloads
 * the browser's error page, and again after the answer. Each must get the same answer, or the same `compared` part of it.
 */
async function pressRepeatedly(button: Locator, compared = (answer: string) => answer, expected = /^303 /) {
  const page = button.page();
  const lost = Promise.withResolvers<{ repeat: () => Promise<string>; answers: string[] }>();
  await page.route('**', async (route) => {
    if (route.request().method() !== 'POST') return route.continue();
    const [url, data] = [route.request().url(), route.request().postData() ?? ''];
    const repeat = async () => {
      const response = await page.request.post(url, { data, headers: { 'content-type': 'application/x-www-form-urlencoded' }, maxRedirects: 0 });
      return `${response.status()} ${response.headers().location}`;
    };
    const answers = await Promise.all([repeat(), repeat()]);
    await route.abort('connectionreset');
    lost.resolve({ repeat, answers });
  });
  const errorPage = page.waitForEvent('load');
  await button.click();
  const { repeat, answers } = await lost.promise;
  await errorPage;
  await page.unroute('**');
  const resent = page.waitForRequest((request) => request.method() === 'POST');
  await page.reload();
  await resent;
  expect(answers[0]).toMatch(expected);
  const [first, ...others] = [...answers, await repeat()].map(compared);
  expect(others).toEqual([first, first]);
}

async function checkBothSizes(page: Page, state: string) {
  await checkLayout(page, `${state}-desktop`);
  await page.setViewportSize(PHONE);
  // On a phone, only screen readers get a table's head. This class exempts it from the check.
  await page.evaluate(() => document.querySelectorAll('thead').forEach((head) => head.classList.add('hidden')));
  await checkLayout(page, `${state}-phone`);
  await page.setViewportSize(DESKTOP);
}

/** Creates a checkout with the order `ID-SELLER` of 100.00 for each seller, and opens the provider's page. */
async function order(page: Page, { shop, wallet }: Payments, id: string, sellers: string[], hold = false) {
  for (const account of sellers) await wallet('accounts', { account });
  const orders = sellers.map((seller) => ({ payment_order_id: `${id}-${seller}`, seller_account: seller, amount: '100.00', currency: 'EUR', hold }));
  const { payment_url } = await shop('payments', { checkout_id: id, buyer_email: 'anna@example.com', payment_orders: orders });
  await expect(async () => {
    await page.goto(payment_url);
    expect(page.url()).toContain('/hosted/');
  }).toPass({ timeout: 60_000, intervals: [100] });
}

/** Pays for a new checkout, and returns the provider's id of the payment. */
async function buy(page: Page, payments: Payments, id: string, sellers: string[], hold = false): Promise<string> {
  await order(page, payments, id, sellers, hold);
  const payment = page.url().split('/').at(-1)!.replace('cs_', 'pi_');
  await page.request.post(page.url(), { form: { result: 'pay' } });
  await expect.poll(async () => (await payments.shop(`checkouts/${id}`)).is_payment_done).toBe(true);
  return payment;
}

test('a buyer who presses Pay twice is thanked, and pays once', async ({ page, payments }) => {
  await order(page, payments, 'c', ['alice']);
  const hosted = page.url();
  await checkBothSizes(page, 'hosted');
  await pressRepeatedly(page.getByRole('button', { name: 'Use a card that is declined' }), undefined, /^200 /);
  await expect(page.getByText('The card was declined.')).toBeVisible();
  await pressRepeatedly(page.getByRole('button', { name: 'Pay', exact: true }));
  await expect(page.getByRole('heading', { name: 'Thank you' })).toBeVisible();
  await page.goto(hosted);
  await expect(page.getByText('You have completed this page')).toBeVisible();
  await checkBothSizes(page, 'paid');
  expect((await (await page.request.get(`${payments.sandbox}/settlement.csv`)).text()).match(/,charge,/g)).toHaveLength(1);

  for (const [id, name] of [['transfer', 'Pay by bank transfer'], ['debit', 'Pay by bank debit']] as const) {
    await order(page, payments, id, [id]);
    await pressRepeatedly(page.getByRole('button', { name }));
    await expect(page.getByRole('heading', { name: 'Thank you' })).toBeVisible();
    await checkBothSizes(page, id);
    expect(payments.sql(`SELECT 1 FROM hosted_session WHERE checkout_id = '${id}'`)).toHaveLength(1);
  }
});

test('every form of the staff acts once', async ({ page, payments }) => {
  const { staff, sandbox, shop, wallet, sql } = payments;
  const decisions = () => Number(sql("SELECT (SELECT COUNT(*) FROM attempt WHERE kind = 'operator') + (SELECT COUNT(*) FROM booking) AS n")[0]!.n);
  const balance = async (account: string) => (await wallet(`accounts/${account}`)).balances[0]?.available;
  const waitFor = (path: string, text: string) =>
    expect(async () => {
      await page.goto(staff + path);
      expect(await page.locator('main').textContent()).toContain(text);
    }).toPass({ timeout: 60_000, intervals: [100] });
  /** Fills in the first form whose title or effect has the words `title`, and returns its button. */
  const fill = async (path: string, title: string, entries: Record<string, string> = {}) => {
    await waitFor(path, title);
    const form = page.locator('details.action', { hasText: new RegExp(title) }).first();
    await form.locator('summary').click();
    for (const [label, value] of Object.entries(entries)) await form.getByLabel(label).fill(value);
    return form.getByRole('button');
  };
  /** Sends a form repeatedly. It must leave `count` records of a decision, and a page whose forms are all closed. */
  const decide = async (path: string, title: string, entries: Record<string, string> = {}, count = 1) => {
    const [button, before] = [await fill(path, title, entries), decisions()];
    await pressRepeatedly(button);
    expect(decisions() - before, `${title} on ${path}`).toBe(count);
    await expect(page.locator('main form.act button:visible')).toHaveCount(0);
  };
  const stop = (table: string) => sql(`UPDATE ${table} SET stopped = 'the provider does not answer', due_at = NULL`);
  const why = { Reason: 'agreed with the seller' };

  await buy(page, payments, 'held', ['alice'], true);
  const disputed = await buy(page, payments, 'both', ['bob', 'dora']);
  await wallet('accounts', { account: 'carol' });
  await pressRepeatedly(await fillLogin(page, staff));
  await page.getByRole('button', { name: 'Log out' }).waitFor();

  // An order with held money.
  const held = '/payments/held';
  await decide(held, 'Release to the seller', { Amount: '20', ...why });
  await expect.poll(() => balance('alice')).toBe('20.00');
  await decide(held, 'Refund', { Amount: '5', ...why });
  await waitFor(held, 'Some of it went back');
  await decide(held, 'Resend');
  await wallet('accounts/alice/status', { status: 'frozen' });
  await shop('payments/held-alice/releases', { release_id: 'delivered', amount: '10.00' });
  await waitFor(held, 'Book elsewhere');
  await decide('/stopped', 'Resend');
  await (await fill(held, 'Book elsewhere', { 'To the account': 'carl', ...why })).click();
  await expect(page.getByText('the wallet shows no account "carl"')).toBeVisible();
  await expect(page.getByLabel('To the account')).toHaveValue('carl');
  await checkBothSizes(page, 'rejected-release');
  for (const path of ['held', 'stopped', 'webhooks']) {
    await page.goto(`${staff}/${path}`);
    await checkBothSizes(page, path);
  }
  await decide(held, 'Book elsewhere', { 'To the account': 'carol', ...why });
  await waitFor(held, 'from payments-held to carol');
  await fill(held, 'Refund');
  await checkBothSizes(page, 'refund');
  // The state of a held order has several parts, which must not become columns.
  await page.setViewportSize(PHONE);
  expect((await page.locator('td[data-label=State]').first().boundingBox())!.height).toBeLessThan(120);
  await page.setViewportSize(DESKTOP);
  sql("UPDATE payment_event SET stopped = 'the provider does not answer' WHERE checkout_id = 'held'");
  await decide(held, 'Give up', why);

  // Pay-outs: one is paid, and the other finds no money at the provider.
  const payOut = (id: string, account: string) => shop('pay-outs', { pay_out_id: id, account, amount: '100.00', currency: 'EUR', destination: 'ba_1' });
  await payOut('paid', 'bob');
  await waitFor('/pay-outs/paid', 'took the webhook pay_out.paid');
  stop('pay_out');
  await decide('/pay-outs/paid', 'Resend');
  await page.request.post(`${sandbox}/dashboard/pay-out`);
  await payOut('waiting', 'dora');
  await waitFor('/pay-outs/waiting', 'give it up');
  await fill('/pay-outs/waiting', 'Give up');
  await checkBothSizes(page, 'pay-out');
  await decide('/pay-outs/waiting', 'Give up', why);
  await expect.poll(() => balance('dora')).toBe('100.00');

  // A dispute, which leaves both sellers in debt.
  const openDispute = async (payment: string) => {
    const opened = await page.request.post(`${sandbox}/disputes/${payment}`, { form: { result: 'open' }, headers: { accept: 'application/json' }, failOnStatusCode: true });
    return `/disputes/${(await opened.json()).id}`;
  };
  const dispute = await openDispute(disputed);
  for (const seller of ['bob', 'dora']) await waitFor('/debts', seller);
  stop('dispute');
  await decide(dispute, 'Resend');
  stop('debtor');
  for (let debts = 2; debts > 0; debts--) await decide('/stopped', 'Resend');
  await fill('/debts', 'Write off');
  await checkBothSizes(page, 'debts');
  await decide('/debts', 'bob no longer owes', { Amount: '4.00', ...why });
  await waitFor(dispute, '4.00 EUR written off');
  await checkBothSizes(page, 'dispute');
  await decide(dispute, 'Assign to one order', why);

  // Staff enter what was returned if the provider's transactions mix currencies. Those of the sandbox never do.
  const mixed = await openDispute(await buy(page, payments, 'mixed', ['erik']));
  await expect.poll(() => balance('erik')).toBe('0.00');
  sql("INSERT INTO dispute_transaction (dispute_id, position, returned_fee) SELECT dispute_id, 1, '0.00' FROM dispute WHERE checkout_id = 'mixed'");
  await fill(mixed, 'Give back');
  await checkBothSizes(page, 'give-back');
  await decide(mixed, 'Give back', { 'Returned amount': '60', ...why });
  await expect.poll(() => balance('erik')).toBe('45.00');

  // A dispute of another program's payment. The service would search for that payment for a day.
  await page.request.post(`${sandbox}/dashboard/foreign-session`, { form: { amount: '5000' }, failOnStatusCode: true });
  const undisputed = /action="\/disputes\/(pi_\w+)/.exec(await (await page.request.get(`${sandbox}/disputes`)).text())![1]!;
  const foreign = await openDispute(undisputed);
  await expect.poll(() => sql('SELECT 1 FROM dispute WHERE checkout_id IS NULL AND searches > 0')).toHaveLength(1);
  sql("UPDATE dispute SET stopped = 'the payment is not known here', searches = 24, next_poll = NULL, due_at = NULL WHERE checkout_id IS NULL");
  await decide(foreign, 'Give up', why);
  expect(sql('SELECT 1 FROM dispute WHERE is_foreign')).toHaveLength(1);

  // Mismatches.
  const line = (number: number) => `txn_${number},2026-12-13 10:15:00,eur,7.00,0.00,7.00,charge,ch_foreign_${number}\n`;
  payments.reconcile(`balance_transaction_id,created_utc,currency,gross,fee,net,reporting_category,source_id\n${line(1)}${line(2)}`);
  await decide('/mismatches', 'Book by hand', { 'From account': 'clearing-sandbox', 'To account': 'carol', Amount: '7', ...why });
  await expect.poll(() => balance('carol')).toBe('17.00');
  await decide('/mismatches', 'Close without a booking', why, 0);
  await decide('/bookings', 'Reverse', why);
  await checkBothSizes(page, 'bookings');
  await fill('/mismatches', 'Book by hand');
  await checkBothSizes(page, 'mismatches');
  await pressRepeatedly(page.getByRole('button', { name: 'Compare now' }));

  const kinds = "entry_id LIKE 'hold-release/%' OR entry_id LIKE 'refunded-held/%' OR entry_id LIKE 'write-off/%' OR entry_id LIKE 'booking/%'";
  const ledger = sql(`SELECT debit_account || ' ' || credit_account || ' ' || amount AS entry FROM ledger_entry WHERE ${kinds} ORDER BY 1`);
  expect(ledger.map(({ entry }) => entry)).toEqual([
    'carol clearing-sandbox 7.00',
    'clearing-sandbox carol 7.00',
    'payments-fees payments-debts 4.00',
    'payments-held alice 20.00',
    'payments-held carol 10.00',
    'payments-held clearing-sandbox 5.00',
  ]);
  expect(await Promise.all(['alice', 'carol', 'payments-held'].map(balance))).toEqual(['20.00', '10.00', '65.00']);

  // A copy of the session's cookie is worthless after the logout.
  await page.goto(staff);
  await checkBothSizes(page, 'payments');
  const cookies = await page.context().cookies();
  // A repetition has no session any more, so its redirection to the login has a query.
  await pressRepeatedly(page.getByRole('button', { name: 'Log out' }), (answer) => answer.split('?')[0]!);
  await page.getByRole('button', { name: 'Log in' }).waitFor();
  await page.context().addCookies(cookies);
  await page.goto(`${staff}/debts`);
  await expect(page.getByRole('button', { name: 'Log in' })).toBeVisible();
});

test('every form of the sandbox acts once', async ({ page, payments: { sandbox } }) => {
  const transactions = async () => (await (await page.request.get(`${sandbox}/settlement.csv`)).text()).trim().split('\n').length;
  const fill = async (path: string, name: string, amount?: string, index = 0) => {
    await page.goto(sandbox + path);
    const button = page.getByRole('button', { name, exact: true }).nth(index);
    if (amount) await button.locator('..').getByLabel('amount').fill(amount);
    return button;
  };
  /** Sends a form repeatedly. It must add `count` transactions to the provider's report. */
  const send = async (path: string, name: string, count: number, amount?: string, index = 0) => {
    const [button, before] = [await fill(path, name, amount, index), await transactions()];
    await pressRepeatedly(button);
    expect((await transactions()) - before, name).toBe(count);
    await expect(page.getByRole('status')).toHaveText('Done.');
    await expect(page.getByRole('button')).toHaveCount(0);
  };
  const api = async (path: string, form: Record<string, string>) => (await page.request.post(`${sandbox}/v1/${path}`, { form, headers: { authorization: 'Bearer sandbox-key' }, failOnStatusCode: true })).json();

  await send('/dashboard', 'Take a payment', 1);
  await send('/dashboard', 'Refund', 1, '400');
  await (await fill('/dashboard', 'Refund', '4,00')).click();
  await expect(page.getByRole('alert')).toContainText('amount: Invalid integer');
  await expect(page.locator('form', { has: page.getByRole('alert') }).getByLabel('amount')).toHaveValue('4,00');
  await checkBothSizes(page, 'dashboard');
  await send('/dashboard', 'Fail', 1);
  await send('/dashboard', 'Add', 1);
  await send('/dashboard', 'Pay out', 1, '100');
  const account = await api('accounts', { type: 'express', 'capabilities[transfers][requested]': 'true' });
  await send('/dashboard', 'Activate', 0);
  await send('/dashboard', 'Restrict', 0);
  const link = await api('account_links', { account: account.id, type: 'account_onboarding', refresh_url: `${sandbox}/disputes`, return_url: `${sandbox}/dashboard` });
  await page.goto(link.url);
  await checkBothSizes(page, 'onboarding');
  await pressRepeatedly(page.getByRole('button', { name: 'Complete onboarding' }));
  await expect(page.getByRole('button', { name: 'Restrict' })).toHaveCount(1);
  await api('transfers', { amount: '1000', currency: 'eur', destination: account.id });
  await send('/dashboard', 'Reverse', 1, '100');
  await send('/disputes', 'Take the money back', 1);
  await send('/disputes', 'The seller wins', 1);
  await send('/dashboard', 'Take a payment', 1);
  await send('/dashboard', 'Keep it pending', 0);
  await send('/dashboard', 'Refund', 1, '100');
  await send('/dashboard', 'Succeed', 0);
  await send('/dashboard', 'Take a payment', 1);
  await send('/disputes', 'Take the money back', 1);
  await send('/disputes', 'The buyer wins', 0);
  for (const name of ['Save a card', 'Delete', 'Reject it', '500, not executed', '500, but executed', 'Set']) await send('/dashboard', name, 0);
  await send('/dashboard', 'Set', 0, undefined, 1);
});
