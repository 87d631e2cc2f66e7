// An exchange without assets, instruments or customers: two web nodes, four operators with keys, and the payment service with its sandbox.

import { test as base, expect, type Locator, type Page } from '@playwright/test';
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { addressOf, LOCKSTEP } from './demo';
import { checkContrast, checkLayout } from './look';
import { staffTable } from './payments';

export interface Exchange {
  /** The second has a process of its own. */
  nodes: [WebNode, WebNode];
  /** The keys of `operator-1` and `operator-2`. The permissions in the option `needsTwo` need both. */
  keys: [string, string];
  /** The key of `operator-3`, who may only sign customers up. */
  signupKey: string;
  /** The key of `operator-4`, who has only the permission `market`. */
  marketKey: string;
  /** Sends a request of the first operator: a POST if it has a body. The second operator approves it if that is needed. */
  admin: (path: string, body?: object) => Promise<any>;
  /** Starts the payment service with its wallet at this node, by default the first, and the sandbox. Returns the sandbox's address. */
  startPayments: (node?: 0 | 1) => Promise<string>;
  /** The URL of the payment service's staff pages, once it is started. */
  staff: string;
}

interface WebNode {
  api: string;
  admin: string;
}

/** Sends a request that must succeed. */
export async function call(url: string, token: string, body?: object): Promise<any> {
  const headers = { authorization: `Bearer ${token}`, ...(body && url.endsWith('/v1/order') && { 'idempotency-key': crypto.randomUUID() }) };
  const response = await fetch(url, { method: body ? 'POST' : 'GET', headers, body: body && JSON.stringify(body) });
  const text = await response.text();
  if (!response.ok) throw new Error(`${url}: ${response.status} ${text}`);
  return JSON.parse(text);
}

/** All are open at once, so that they differ. */
async function freeAddresses(count: number): Promise<string[]> {
  const servers = Array.from({ length: count }, () => createServer());
  await Promise.all(servers.map((server) => new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))));
  const addresses = servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return addresses;
}

const ALL_PERMISSIONS = ['market', 'money', 'members', 'nodes'];

const newToken = () => randomBytes(16).toString('hex');

export const test = base.extend<{ exchange: Exchange; needsTwo: string[]; shape: 'development' | 'three-hosts' }>({
  shape: ['development', { option: true }],
  needsTwo: [['nodes'], { option: true }],
  exchange: async ({ needsTwo, shape }, use, info) => {
    const cwd = mkdtempSync(join(tmpdir(), 'lockstep-exchange-'));
    const read = (name: string) => readFileSync(join(cwd, name), 'utf8');
    const write = (name: string, text: string) => writeFileSync(join(cwd, name), text, { mode: 0o600 });
    const run = (...command: string[]) => execFileSync(LOCKSTEP, command, { cwd, encoding: 'utf8' });
    const running: [ChildProcess, Promise<unknown>][] = [];
    const start = (name: string, ...command: string[]) => {
      const log = openSync(info.outputPath(`${name}.log`), 'w');
      const child = spawn(LOCKSTEP, command, { cwd, stdio: ['ignore', name === 'cluster' ? 'pipe' : log, log] });
      running.unshift([child, new Promise((resolve) => child.once('exit', resolve))]);
      return child;
    };

    run('init', '--wallet', '--shape', shape);
    const [address, api, admin, payments, sandbox, staff] = await freeAddresses(6);
    const operators = [ALL_PERMISSIONS, ALL_PERMISSIONS, ['signup'], ['market']].map((may, at) => {
      const name = `operator-${at + 1}`;
      const key = /^key = .*$/m.exec(run('operator', name, '--key', `${name}.key`))?.[0];
      return { entry: `[[operator]]\nname = "${name}"\n${key}\nmay = ${JSON.stringify(may)}`, key: read(`${name}.key`).trim().split('\n').at(-1)! };
    });
    const nodesOfInit = read('cluster.toml').split('[[currency]]')[0]!;
    const [callerToken, secondWalletToken] = [newToken(), newToken()];
    write('payments.token', callerToken);
    write('web-2.api-keys', `[node]\ncomp_id = "NODE2"\ntoken = "${newToken()}"\ntrusted = true\n[payments]\ncomp_id = "WEB2"\ntoken = "${secondWalletToken}"\n`);
    write(
      'cluster.toml',
      `participant = [{ id = 1, name = "Payments" }]
      account = [{ id = 1, participant = 1 }]
      session = [{ id = 1, comp_id = "WEB1", participant = 1 }, { id = 2, comp_id = "NODE1" }, { id = 3, comp_id = "NODE2" }, { id = 4, comp_id = "WEB2", participant = 1 }]
      ${nodesOfInit}
      [[node]]
      name = "web-2"
      id = 26
      role = "web"
      address = "${address}"
      api = "${api}"
      admin = "${admin}"
      keys = "web-2.api-keys"
      [calendar]
      by_hand = true
      [customers]
      self_trade = "allow"
      [web]
      payments = { url = "http://${payments}", token = "payments.token" }
      [operators]
      two = ${JSON.stringify(needsTwo)}
      ${operators.map(({ entry }) => entry).join('\n')}`,
    );
    const ofInit = (key: string) => `http://${new RegExp(`^${key} = "(.+?)"`, 'm').exec(nodesOfInit)?.[1]}`;
    const nodes: Exchange['nodes'] = [{ api: ofInit('api'), admin: ofInit('admin') }, { api: `http://${api}`, admin: `http://${admin}` }];
    const [first, second, signupKey, marketKey] = operators.map(({ key }) => key) as [string, string, string, string];
    const keys: Exchange['keys'] = [first, second];

    try {
      const cluster = start('cluster', 'up', '--patience', '120', '--on-exit', 'leave');
      const walletToken = (await addressOf(cluster)).split('#token=')[1]!;
      cluster.stdout!.resume();
      for (const node of nodes) await expect(() => call(`${node.admin}/admin/v1/assets`, keys[0])).toPass({ timeout: 60_000 });
      const admin: Exchange['admin'] = async (path, body) => {
        const answer = await call(`${nodes[0].admin}/admin/v1/${path}`, first, body && { ...body, reason: 'set-up' });
        if (answer.status === 'needsApproval') await call(`${nodes[0].admin}/admin/v1/approvals/${answer.approval}`, second, {});
        return answer;
      };
      const startPayments: Exchange['startPayments'] = async (node = 0) => {
        for (const account of ['clearing-sandbox', 'payments-fees', 'payments-bank', 'payments-debts']) {
          await admin('accounts', { participant: 1, account });
          await admin('accounts/status', { account, status: 'open', overdraft: true });
        }
        run('ledger-rights', '1', '--custody', '--by', 'operator-1', '--key', 'operator-1.key', '--why', 'it pays customers out', '--yes');
        write('secrets.toml', `provider_key = "sandbox-key"\nwebhook_secrets = ["sandbox-webhook-secret"]\nwallet_token = "${[walletToken, secondWalletToken][node]}"\ncallers = { web = "${callerToken}" }\n${staffTable()}`);
        write(
          'payments.toml',
          `listen = "${payments}"
          staff = "${staff}"
          url = "http://${payments}"
          database = "payments.db"
          secrets = "secrets.toml"
          provider = { name = "sandbox", url = "http://${sandbox}" }
          wallet = { url = "${nodes[node].api}" }
          pay_out = { after = "0d" }`,
        );
        start('sandbox', 'payments', 'sandbox', '--listen', sandbox!, '--webhook-url', `http://${payments}/v1/webhooks/sandbox`);
        start('payments', 'payments', 'serve');
        for (const server of [sandbox, payments, staff]) await expect(() => fetch(`http://${server}/`)).toPass({ timeout: 60_000 });
        return `http://${sandbox}`;
      };
      await use({ nodes, keys, signupKey, marketKey, admin, startPayments, staff: `http://${staff}` });
    } finally {
      for (const [child, ended] of running) {
        child.kill('SIGINT');
        await ended;
      }
      rmSync(cwd, { recursive: true });
    }
  },
});

/** BTC-USD, and customers with 1 BTC and 100,000 USD each. Returns their tokens. */
export async function openMarket({ admin }: Exchange, accounts: string[], scopes = ['read', 'trade', 'keys']): Promise<string[]> {
  await admin('trust', {});
  for (const code of ['USD', 'BTC']) await admin('assets', { code, decimals: 8 });
  await admin('instruments', { symbol: 'BTC-USD', base: 'BTC', quote: 'USD', tick: '0.01', lot: '0.0001', corridor: '0', feeTiers: [{ makerFee: '0.001', takerFee: '0.002' }] });
  const tokens = [];
  for (const [at, account] of accounts.entries()) {
    tokens.push((await admin('participants', { account, verification: 'verified', scopes })).secret);
    for (const [asset, amount] of [['BTC', '1'], ['USD', '100000']]) await admin('movements', { type: 'deposit', account, asset, amount, id: `${asset}-${at}` });
  }
  return tokens;
}

/** Signs in on an operator's page. */
export async function signIn(page: Page, address: string, key: string) {
  await page.goto(address);
  await page.getByLabel('Operator key').fill(key);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await expect(page.locator('#operator')).toHaveText(/^operator-/);
}

export const go = (page: Page, view: string) => page.getByRole('navigation', { name: 'Views' }).getByRole('link', { name: view }).click();

/** The rows of a panel that have this text. */
export const row = (page: Page, panel: string, text: string | RegExp = '') => page.getByRole('region', { name: panel, exact: true }).locator('tbody tr', { hasText: text });

/** Presses a button, and fills the fields of its dialog by their names. */
export async function fill(page: Page, button: string, values: Record<string, string> = {}): Promise<Locator> {
  await page.getByRole('button', { name: button, exact: true }).click();
  const dialog = page.getByRole('dialog');
  for (const [name, value] of Object.entries(values)) {
    const field = dialog.locator(`[name=${name}]`).last();
    await ((await field.evaluate(({ tagName }) => tagName === 'SELECT')) ? field.selectOption(value) : field.fill(value));
  }
  return dialog;
}

/** Goes on to the dialog's review, if it has one. */
export async function proceed(dialog: Locator) {
  const button = dialog.locator('[type=submit]');
  if ((await button.textContent()) !== 'Review') return;
  await button.click();
  await expect(dialog.getByRole('button', { name: 'Back' })).toBeVisible();
}

/** Presses a button, fills its dialog, and submits it. */
export async function submit(page: Page, button: string, values: Record<string, string> = {}): Promise<Locator> {
  const dialog = await fill(page, button, values);
  await proceed(dialog);
  await dialog.locator('[type=submit]').click();
  return dialog;
}

/** Submits a dialog that must succeed. Returns the secret if it shows one. */
export async function complete(page: Page, button: string, values: Record<string, string> = {}): Promise<string> {
  const dialog = await submit(page, button, values);
  await expect(dialog.locator('[type=submit]:disabled')).toHaveCount(0);
  expect(await dialog.getByRole('alert').allTextContents(), button).toEqual([]);
  const [secret] = await dialog.locator('.secret').allTextContents();
  if (secret) await dialog.getByRole('button', { name: 'Close' }).click();
  await expect(dialog).toHaveCount(0);
  return secret ?? '';
}

/** The same with the reason that an operator gives. */
export const instruct = (page: Page, button: string, values: Record<string, string> = {}) => complete(page, button, { reason: 'test', ...values });

/** Checks the present view in light and dark, and on a tablet and a phone. */
export async function checkLook(page: Page, state: string) {
  for (const [width, colorScheme] of [[360, 'light'], [920, 'light'], [1440, 'dark'], [1440, 'light']] as const) {
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    await checkLayout(page, `${state}-${width}-${colorScheme}`);
    if (width !== 920) await checkContrast(page, `${state}-${width}-${colorScheme}`);
  }
}

export { expect };
