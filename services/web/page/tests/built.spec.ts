import { expect, test } from '@playwright/test';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const page = fileURLToPath(new URL('..', import.meta.url));
const contents = (directory: string) => Object.fromEntries(readdirSync(directory).map((name) => [name, readFileSync(join(directory, name), 'utf8')]));

test('the committed page is the one that its sources build', () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-page-'));
  try {
    execFileSync('npx', ['vite', 'build', '--outDir', directory, '--emptyOutDir', '--logLevel', 'error'], { cwd: page });
    const [built, committed] = [contents(directory), contents(join(page, '../assets'))];
    expect(Object.keys(built)).toEqual(Object.keys(committed));
    for (const name of Object.keys(built)) expect(built[name] === committed[name], `${name}: run \`npm run build\` and commit services/web/assets`).toBe(true);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
