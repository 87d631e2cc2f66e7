// A cluster without instruments: the page is a wallet.

import { expect, test as base } from '@playwright/test';
import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { addressOf, LOCKSTEP } from './demo';
import { fill, proceed, row } from './exchange';
import { checkContrast, checkLayout } from './look';
import { submitRepeatedly } from './repeating';

const test = base.extend<{ addresses: { address: string; admin: string } }>({
  addresses: async ({}, use) => {
    const cwd = mkdtempSync(join(tmpdir(), 'lockstep-wallet-'));
    execFileSync(LOCKSTEP, ['init', '--wallet'], { cwd });
    const config = join(cwd, 'cluster.toml');
    const text = readFileSync(config, 'utf8').replace('money = [', 'money = [{ currency = "ETH", amount = "2000000" }, ');
    writeFileSync(config, `${text}\n[[currency]]\nid = 3\ncode = "ETH"\ndecimals = 18\n`);
    const cluster = spawn(LOCKSTEP, ['up', '--patience', '120'], { cwd, stdio: ['ignore', 'pipe', 'inherit'] });
    const ended = new Promise((resolve) => cluster.once('exit', resolve));
    try {
      const address = await addressOf(cluster);
      cluster.stdout.resume();
      await use({ address, admin: `http://${/^admin = "(.+?)"/m.exec(text)?.[1]}` });
    } finally {
      cluster.kill('SIGINT');
      await ended;
      rmSync(cwd, { recursive: true });
    }
  },
});

test('without instruments the page is a wallet, which keeps every digit and every character', async ({ page, addresses: { address } }) => {
  const [origin, token] = address.split('#token=') as [string, string];
  await page.goto(origin);
  const wallet = page.getByRole('region', { name: 'Wallet' });
  await wallet.getByLabel('API token').fill(token);
  await wallet.getByRole('button', { name: 'Sign in' }).click();
  await expect(wallet.locator('#wallet-accounts')).toContainText('1,000,000.00 USD');
  await expect(page.locator('#connection')).toHaveText('live');
  await expect(page.locator('#market')).toBeHidden();

  const name = `o'brien "<b>\\`;
  await wallet.getByLabel('New account').fill(name);
  await wallet.getByRole('button', { name: 'Open' }).click();
  await expect(wallet.locator('#account-answer')).toHaveText(`${name} is open.`);
  await wallet.getByLabel('To', { exact: true }).fill(name);
  await wallet.getByLabel('Currency').selectOption('ETH');
  await wallet.getByLabel('Amount').fill('1000000.000000000000000001');
  await wallet.getByRole('button', { name: 'Transfer' }).click();
  const amount = '1,000,000.000000000000000001 ETH';
  await expect(wallet.locator('#transfer-answer')).toHaveText(`${amount} sent to ${name}.`);
  await expect(wallet.locator('#wallet-accounts dt').last()).toHaveText(name);
  await expect(wallet.locator('#wallet-accounts dd').last()).toHaveText(amount);
  await expect(wallet.locator('#wallet-accounts dd').first()).toContainText('999,999.999999999999999999 ETH');
  await expect(wallet.locator('#wallet-changes li').first()).toContainText(amount);

  for (const width of [1440, 768, 360]) {
    await page.setViewportSize({ width, height: 900 });
    await expect(page.locator('#cluster')).toBeVisible();
    await checkLayout(page, `${width}`);
  }
  await checkContrast(page, 'wallet');
});

test('a deposit acts once also in a cluster without operators, where nothing is signed', async ({ page, addresses: { admin } }) => {
  await page.goto(`${admin}/#assets`);
  await page.getByLabel('Operator key').fill('anna');
  await page.getByRole('button', { name: 'Sign in' }).click();
  const dialog = await fill(page, 'Deposit', { account: '1', asset: 'USD', amount: '10', reason: 'wire' });
  await proceed(dialog);
  await submitRepeatedly(dialog.locator('form'), /admin\/v1\/movements$/);
  await expect(page.locator('#outcome')).toContainText('Done before, and not repeated');
  await expect(row(page, 'Assets', 'USD')).toContainText('1,000,010.00');
});
