// The payment service with its staff pages, and the sandbox as its provider and wallet. It needs no cluster.

import { test as base, expect, type Locator, type Page } from '@playwright/test';
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { LOCKSTEP } from './demo';

const PASSWORD = 'correct horse battery';

/** The table `[staff]` of the secrets file, with the member `olga`, who has the role `operator`. */
export const staffTable = () =>
  `[staff]\n${execFileSync(LOCKSTEP, ['payments', 'credential', 'olga', '--role', 'operator', '--password'], { input: PASSWORD, encoding: 'utf8', stdio: 'pipe' })}`;

/** Opens the staff's login, fills it in for `olga`, and returns its button. */
export async function fillLogin(page: Page, staff: string): Promise<Locator> {
  await page.goto(staff);
  await page.getByLabel('Name').fill('olga');
  await page.getByLabel('Password').fill(PASSWORD);
  return page.getByRole('button', { name: 'Log in' });
}

export interface Payments {
  /** The URLs of the staff pages and of the sandbox. The member `olga` has the role `operator`. */
  staff: string;
  sandbox: string;
  /** Sends a request of the shop, which must succeed: a POST if it has a body. */
  shop: (path: string, body?: object) => Promise<any>;
  /** Sends a request to the sandbox's wallet, which must succeed: a POST if it has a body. */
  wallet: (path: string, body?: object) => Promise<any>;
  /** Runs a statement on the service's database, and returns its rows. */
  sql: (statement: string) => Record<string, unknown>[];
  /** Reconciles with a file that has this content. */
  reconcile: (content: string) => void;
}

async function listen(server: Server): Promise<string> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const close = (server: Server) => new Promise((resolve) => server.close(resolve));

export const test = base.extend<{ payments: Payments }>({
  payments: async ({}, use, info) => {
    const cwd = mkdtempSync(join(tmpdir(), 'lockstep-payments-'));
    const write = (name: string, text: string) => writeFileSync(join(cwd, name), text, { mode: 0o600 });
    const running: [ChildProcess, Promise<unknown>][] = [];
    const start = (...command: string[]) => {
      const log = openSync(info.outputPath(`${command[0]}.log`), 'w');
      const child = spawn(LOCKSTEP, ['payments', ...command], { cwd, stdio: ['ignore', log, log] });
      running.push([child, new Promise((resolve) => child.once('exit', resolve))]);
    };
    const shopServer = createServer((request, response) => request.resume().once('end', () => response.writeHead(204).end()));
    try {
      const hook = await listen(shopServer);
      // All are open at once, so that their ports differ.
      const placeholders = [createServer(), createServer(), createServer()];
      const [service, staff, sandbox] = await Promise.all(placeholders.map(listen));
      await Promise.all(placeholders.map(close));
      const token = randomBytes(16).toString('hex');
      write(
        'secrets.toml',
        `provider_key = "sandbox-key"
        webhook_secrets = ["sandbox-webhook-secret"]
        wallet_token = "wallet"
        callers = { shop = "${token}" }
        shop_webhook_secrets = { shop = ["whsec_${randomBytes(32).toString('base64')}"] }
        ${staffTable()}`,
      );
      write(
        'payments.toml',
        `listen = "${service}"
        staff = "${staff}"
        url = "http://${service}"
        database = "payments.db"
        secrets = "secrets.toml"
        reconcile_at = "off"
        compare_at = "off"
        provider = { name = "sandbox", url = "http://${sandbox}" }
        wallet = { url = "http://${sandbox}" }
        pay_out = { after = "0d" }
        webhooks = [{ caller = "shop", url = "http://${hook}/", loopback = true }]`,
      );
      start('sandbox', '--listen', sandbox!, '--webhook-url', `http://${service}/v1/webhooks/sandbox`);
      start('serve');
      for (const server of [sandbox, service, staff]) await expect(() => fetch(`http://${server}/`)).toPass({ timeout: 60_000 });
      const call = async (url: string, body?: object) => {
        const response = await fetch(url, { method: body ? 'POST' : 'GET', headers: { authorization: `Bearer ${token}` }, body: body && JSON.stringify(body) });
        const text = await response.text();
        if (!response.ok) throw new Error(`${url}: ${response.status} ${text}`);
        return JSON.parse(text);
      };
      await use({
        staff: `http://${staff}`,
        sandbox: `http://${sandbox}`,
        shop: (path, body) => call(`http://${service}/v1/${path}`, body),
        wallet: (path, body) => call(`http://${sandbox}/v1/wallet/${path}`, body),
        sql: (statement) => {
          const database = new DatabaseSync(join(cwd, 'payments.db'), { timeout: 60_000 });
          try {
            return database.prepare(statement).all();
          } finally {
            database.close();
          }
        },
        reconcile: (content) => {
          write('file', content);
          // The status is 1 if the file has mismatches.
          const { status, stderr } = spawnSync(LOCKSTEP, ['payments', 'reconcile', '--config', 'payments.toml', 'file'], { cwd, encoding: 'utf8' });
          expect([0, 1], stderr).toContain(status);
        },
      });
    } finally {
      for (const [child, ended] of running) {
        child.kill('SIGKILL');
        await ended;
      }
      await close(shopServer);
      rmSync(cwd, { recursive: true });
    }
  },
});
