// What the client makes of each sequence of answers in outcomes.json, whose last one repeats. Its path is the argument.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { AdminClient, type Batch, Client, type NewOrder, Unavailable } from 'lockstep-client';

const order: NewOrder = { symbol: 'A', side: 'buy', price: '1', quantity: '1' };
const calls: Record<string, (client: Client) => Promise<unknown>> = {
  order: (client) => client.placeOrder(order),
  transfer: (client) => client.transferBalance({ transaction_id: 't', from_account: 'a', to_account: 'b', currency: 'USD', amount: '1' }),
  key: (client) => client.createKey({ scopes: [] }),
  read: (client) => client.getAccount(),
  batch: async (client) => (await client.batchOrders({ requests: [{ place: order }, { place: order }] })).results.map((each) => each.status),
};

function result(answer: string) {
  const [number, code] = answer.split(' ');
  const status = Number(number);
  return { status, error: code ? { status, code, detail: code } : undefined };
}

let answers: (string | string[])[] = [];
const ids = new Set();
const server = createServer(async (request, response) => {
  response.setHeader('Connection', 'close');
  response.setHeader('Trading-Day', '7');
  // The client asks for the trading day before its first order.
  if (request.url === '/v1/time') return void response.end('{}');
  const body: Partial<Batch> = JSON.parse((await text(request)) || '{}');
  for (const id of body.requests?.map((each) => each.place?.clientOrderId) ?? [request.headers['idempotency-key']]) ids.add(id);
  const answer = answers.length > 1 ? answers.shift()! : answers[0];
  if (Array.isArray(answer)) response.end(JSON.stringify({ results: answer.map(result) }));
  else if (answer === 'drop') response.destroy();
  else if (answer === 'proxy') response.writeHead(503).end('<html>');
  else response.writeHead(result(answer).status).end(JSON.stringify(result(answer).error ?? {}));
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

for (const each of JSON.parse(readFileSync(process.argv[2], 'utf8'))) {
  answers = [...each.answers];
  ids.clear();
  const outcome = await calls[each.call](new Client(address, undefined, { patience: (each.patience ?? 120) * 1_000, timeout: 120_000 })).then(
    (returned) => (Array.isArray(returned) ? returned.join(' ') : 'ok'),
    (error) => error.name,
  );
  assert.deepEqual([outcome, ids.size], [each.outcome, each.call === 'batch' ? 2 : 1], `${JSON.stringify(each)}: ${outcome}`);
}

// 0.0.0.0 is no loopback address, but leads to this test's own server.
const remote = address.replace('127.0.0.1', '0.0.0.0');
answers = ['200'];
await new Client(remote, undefined, { timeout: 120_000 }).getAccount();
await new Client(remote, 'secret', { timeout: 120_000, allowUnencrypted: true }).getAccount();
// Creating a client opens no connection.
for (const kind of [Client, AdminClient]) {
  for (const exposed of [remote, 'http://localhost.example', 'http://127.0.0.1.example', 'http://127.0.0.1:1@web.example']) {
    assert.throws(() => new kind([address, exposed], 'secret'), /https:.*allowUnencrypted/);
  }
  assert.doesNotThrow(() => new kind(['https://web.example', 'http://LOCALHOST:1', 'http://[::1]:1', 'http://127.8.9.10'], 'secret'));
}

await once(server.close(), 'close');
// @ts-expect-error A number is no exact price.
await assert.rejects(new Client(address, undefined, { patience: 0 }).placeOrder({ ...order, price: 0.1 }), Unavailable);
