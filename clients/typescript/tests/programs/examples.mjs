// Writes each TypeScript example of the manual to a file for the type checker.

import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';

const docs = `${process.env.ROOT}/docs`;
const pages = readdirSync(docs, { recursive: true }).filter((name) => name.endsWith('.md'));
const examples = pages.flatMap((name) => [...readFileSync(`${docs}/${name}`, 'utf8').matchAll(/^```(?:ts|typescript)\n(.*?)^```/gms)]);
assert.notEqual(examples.length, 0);
examples.forEach(([, code], at) => writeFileSync(`example-${at}.mts`, code));
writeFileSync('example-globals.d.ts', 'declare const token: string;');
writeFileSync(
  'example-commonjs.cts',
  `import { Client, type Executed } from 'lockstep-client';
  const client = new Client('http://web-1', token, { fetch });
  export const readOwnWrite = ({ seq }: Executed, signal: AbortSignal) => client.getWalletAccount('a', { min_seq: seq }, { signal });`,
);
