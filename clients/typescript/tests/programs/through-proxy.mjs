// Runs transfers.cjs in both module systems of Node.js and in Chromium, behind a proxy that drops, cuts and replaces responses.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, request as forward } from 'node:http';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';

const api = new URL(process.env.API.split(' ')[0]);
const pageTools = createRequire(`${process.env.ROOT}/services/web/page/`);
const FAULTS = [
  (response) => response.destroy(),
  (response, { statusCode, headers }, body) => response.writeHead(statusCode, headers).write(body.subarray(0, 9), () => response.destroy()),
  (response) => response.writeHead(502).end('<h1>Bad Gateway</h1>'),
  (response) => response.writeHead(200).end('<h1>Maintenance</h1>'),
];
let [responses, faults] = [0, 0];

async function relay(request, response) {
  if (!request.url.startsWith('/v1/')) return response.writeHead(200, { 'Content-Type': 'text/html' }).end();
  const { method, headers, url: path } = request;
  const [answer] = await once(request.pipe(forward(api, { method, headers, path })), 'response');
  const body = await buffer(answer);
  if (++responses % 10 === 0) FAULTS[faults++ % FAULTS.length](response, answer, body);
  else response.writeHead(answer.statusCode, answer.headers).end(body);
}

function tunnel({ url, headers }, near) {
  const far = connect(api.port, api.hostname);
  far.write([`GET ${url} HTTP/1.1`, ...Object.entries(headers).map((header) => header.join(': ')), '', ''].join('\r\n'));
  pipeline(near, far, near, () => {});
}

const proxy = createServer((request, response) => relay(request, response).catch(() => response.destroy())).on('upgrade', tunnel);
await once(proxy.listen(0, '127.0.0.1'), 'listening');
const address = `http://127.0.0.1:${proxy.address().port}`;

const IMPORTS = `import { Client, Rejected } from 'lockstep-client'; import transfers from './transfers.cjs';`;
const REQUIRES = `const { Client, Rejected } = require('lockstep-client'), transfers = require('./transfers.cjs');`;

async function inNode(file) {
  const { stdout } = await promisify(execFile)(process.execPath, [file]);
  // Node.js also exits with 0 when nothing keeps an unfinished program running.
  assert.equal(stdout, 'finished\n');
}

async function inChromium(entry) {
  const { build } = await import(pageTools.resolve('vite'));
  const [{ output }] = await build({ logLevel: 'warn', build: { write: false, lib: { entry, name: 'program', formats: ['iife'] } } });
  const args = ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync'];
  const browser = await pageTools('@playwright/test').chromium.launch({ executablePath: process.env.CHROMIUM, args });
  try {
    const page = await browser.newPage();
    await page.goto(address, { timeout: 0 });
    await page.addScriptTag({ content: output[0].code });
    assert.equal(await page.evaluate(() => globalThis.finished.then(() => true)), true);
  } finally {
    await browser.close();
  }
}

for (const [file, head, run] of [['node.cjs', REQUIRES, inNode], ['node.mjs', IMPORTS, inNode], ['page.mjs', IMPORTS, inChromium]]) {
  const call = `transfers({ Client, Rejected }, ...${JSON.stringify([address, process.env.TOKEN, file])})`;
  writeFileSync(file, `${head} globalThis.finished = ${call}.then(() => console.log('finished'));`);
  faults = 0;
  await run(file);
  console.log(`${file}: 1,000 transfers through ${faults} faults`);
}
proxy.close();
