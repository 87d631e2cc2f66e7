// A demo for the tests with a browser: a whole cluster with order flow, whose nodes start again when they were killed.

import { test as base, expect, type Page } from '@playwright/test';
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

export const LOCKSTEP = process.env.LOCKSTEP ?? fileURLToPath(new URL('../../../../target/debug/lockstep', import.meta.url));

/** The address of the page, with the token, as the demo or `lockstep up` prints it. */
export async function addressOf(demo: ChildProcess): Promise<string> {
  for await (const line of createInterface({ input: demo.stdout! })) {
    const address = /http:\/\/\S+#token=\S+/.exec(line)?.[0];
    if (address) return address;
  }
  throw new Error('the demo has ended before it printed its address');
}

export const test = base.extend<{ operate: (...command: string[]) => void }, { directory: string; address: string }>({
  directory: [
    async ({}, use) => {
      const directory = mkdtempSync(join(tmpdir(), 'lockstep-page-'));
      await use(directory);
      rmSync(directory, { recursive: true });
    },
    { scope: 'worker' },
  ],
  /** Runs a command of the operators' console. */
  operate: async ({ directory }, use) => {
    const rest = ['--by', 'test', '--why', 'test', '--yes', '--patience', '60', '--config', join(directory, 'cluster.toml')];
    await use((...command) => void execFileSync(LOCKSTEP, [...command, ...rest]));
  },
  address: [
    async ({ directory }, use) => {
      const demo = spawn(LOCKSTEP, ['demo', '--keep', '--rate', '50', '--directory', directory], { stdio: ['ignore', 'pipe', 'inherit'] });
      const ended = new Promise((resolve) => demo.once('exit', resolve));
      const address = await addressOf(demo);
      demo.stdout!.resume();
      await use(address);
      demo.kill('SIGINT');
      await ended;
    },
    { scope: 'worker', timeout: 180_000 },
  ],
});

/** Opens the page and waits until it shows the present state of the exchange. */
export async function open(page: Page, address: string) {
  await page.goto(address);
  await expect(page.locator('#connection')).toHaveText('live');
  await expect(page.locator('#ladder .bid:enabled').first()).toBeVisible();
}

/** The numbers of the nodes' processes, from the status that the page receives. */
export function processes(page: Page): Promise<Record<string, number>> {
  return page.evaluate(
    () =>
      new Promise((resolve) => {
        const socket = new WebSocket(`${location.origin.replace(/^http/, 'ws')}/v1/stream`);
        socket.onopen = () => socket.send('{"subscribe":"cluster"}');
        socket.onmessage = ({ data }) => {
          const { nodes } = JSON.parse(data).cluster;
          socket.close();
          resolve(Object.fromEntries(nodes.map(({ name, process }: { name: string; process: number }) => [name, process])));
        };
      }),
  );
}

export { expect };
