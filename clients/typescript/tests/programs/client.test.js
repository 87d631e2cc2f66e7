// The installed client in Jest, against servers that give scripted responses.

const { execFile } = require('node:child_process');
const { once } = require('node:events');
const { readFileSync } = require('node:fs');
const http = require('node:http');
const https = require('node:https');
const { text } = require('node:stream/consumers');
const { promisify } = require('node:util');
const { Client } = require('lockstep-client');
const { WebSocketServer } = require('ws');

const PATIENT = { patience: 100_000, timeout: 100_000 };
const TLS = { key: readFileSync('key.pem'), cert: readFileSync('cert.pem') };
const ORDER = { symbol: 'A', side: 'buy', price: '1', quantity: '1' };
const TRANSFER = { transaction_id: 't', from_account: 'a', to_account: 'b', currency: 'USD', amount: '1' };
const REQUOTE = { requests: [{ cancelAll: {} }, { place: ORDER }] };
const failure = (status, code) => ({ status, error: { status, code, detail: code } });
const [OK, DROP] = [{ status: 200 }, (response) => response.destroy()];
const [LATE, BUSY, UNKNOWN] = [failure(409, 'tradingDayEnded'), failure(429, 'exchangeBusy'), failure(504, 'outcomeUnknown')];
const statuses = ({ results }) => results.map(({ status }) => status);

const servers = [];
afterEach(() => {
  jest.restoreAllMocks();
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

async function listen(server) {
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `${server instanceof https.Server ? 'https' : 'http'}://127.0.0.1:${server.address().port}`;
}

/** The time route reports the trading day 1, and the scripted responses report day 2. */
async function exchange(script, { reportsDay = true } = {}) {
  const seen = { probes: 0, days: [], bodies: [] };
  const server = http.createServer(async (request, response) => {
    const isProbe = request.url === '/v1/time';
    response.setHeader('Connection', 'close');
    if (reportsDay) response.setHeader('Trading-Day', isProbe ? '1' : '2');
    if (isProbe) return response.end(JSON.stringify({ time: ++seen.probes }));
    seen.days.push(request.headers['first-attempt-day']);
    seen.bodies.push(await text(request));
    const step = script.shift() ?? failure(400, 'unexpectedRequest');
    if (typeof step === 'function') step(response);
    else response.writeHead(step.status ?? 200).end(JSON.stringify(step.error ?? { results: step }));
  });
  const address = await listen(server);
  return { address, client: new Client(address, undefined, PATIENT), seen };
}

describe('the end of the trading day', () => {
  test('a first attempt moves to the new day, even without patience', async () => {
    const { client, seen } = await exchange([LATE, OK]);
    await client.placeOrder(ORDER, {}, { patience: 0 });
    expect(seen.days).toEqual(['1', '2']);
  });

  test('a browser, which resends unseen, asks for the day each time and never changes it', async () => {
    const { client, seen } = await exchange([OK, LATE]);
    const added = ['location', 'navigator'].filter((name) => !(name in globalThis));
    for (const name of added) globalThis[name] = {};
    try {
      await client.placeOrder(ORDER);
      await expect(client.placeOrder(ORDER)).rejects.toMatchObject({ name: 'OutcomeUnknown' });
    } finally {
      for (const name of added) delete globalThis[name];
    }
    expect(seen).toMatchObject({ probes: 2, days: ['1', '1'] });
  });

  test('no order is sent without the day', async () => {
    const { client, seen } = await exchange([OK], { reportsDay: false });
    await expect(client.placeOrder(ORDER)).rejects.toMatchObject({ name: 'Unavailable', message: expect.stringContaining('Trading-Day') });
    expect(seen.bodies).toEqual([]);
  });

  test('an order in doubt keeps its day', async () => {
    const { client, seen } = await exchange([UNKNOWN, LATE]);
    await expect(client.placeOrder(ORDER)).rejects.toMatchObject({ name: 'OutcomeUnknown', firstAttemptDay: '1' });
    expect(seen.days).toEqual(['1', '1']);
  });

  test("the caller's day is never replaced, and lookups and transfers send no other", async () => {
    const { client, seen } = await exchange([LATE, LATE, [LATE, LATE], OK, OK]);
    const options = { firstAttemptDay: '0' };
    await expect(client.placeOrder(ORDER, {}, options)).rejects.toMatchObject(options);
    await expect(client.getOrderByClientOrderId('a', options)).rejects.toMatchObject(options);
    expect(statuses(await client.batchOrders(REQUOTE, options))).toEqual([504, 504]);
    await client.getOrderByClientOrderId('a');
    await client.transferBalance(TRANSFER);
    expect(seen.days).toEqual(['0', '0', '0', undefined, undefined]);
  });

  test('concurrent orders ask for the day once, and again after ten idle minutes', async () => {
    const { client, seen } = await exchange([OK, OK, OK]);
    await Promise.all([client.placeOrder(ORDER), client.cancelAllOrders()]);
    expect(seen.probes).toBe(1);
    const later = Date.now() + 601_000;
    jest.spyOn(Date, 'now').mockReturnValue(later);
    await client.placeOrder(ORDER);
    expect(seen.probes).toBe(2);
  });

  test('a batch changes its day only while none of its requests is in doubt', async () => {
    const { client, seen } = await exchange([[LATE, LATE], [UNKNOWN, LATE], [LATE]]);
    const result = await client.batchOrders({ requests: [{ place: ORDER }, { place: ORDER }] });
    expect([statuses(result), result.firstAttemptDay, seen.days]).toEqual([[504, 409], '2', ['1', '2', '2']]);
  });
});

describe('cancelAll in a batch', () => {
  test('is repeated under one key', async () => {
    const { client, seen } = await exchange([DROP, [OK, OK]]);
    expect(statuses(await client.batchOrders(REQUOTE))).toEqual([200, 200]);
    expect(seen.bodies).toEqual([expect.stringContaining('"cancelAll":{"idempotencyKey"'), seen.bodies[0]]);
  });

  test('never changes places with an order', async () => {
    const { client } = await exchange([[BUSY, OK], [BUSY, OK]]);
    expect(statuses(await client.batchOrders(REQUOTE))).toEqual([429, 200]);
    expect(statuses(await client.batchOrders({ requests: REQUOTE.requests.toReversed() }))).toEqual([429, 200]);
  });
});

describe('a call', () => {
  test('is not executed if the certificate is untrusted', async () => {
    const client = new Client(await listen(https.createServer(TLS)), undefined, { ...PATIENT, patience: 0 });
    await expect(client.transferBalance(TRANSFER)).rejects.toMatchObject({ name: 'Unavailable', message: expect.stringContaining('certificate') });
  });

  test('stays in doubt after a failed handshake', async () => {
    const { address } = await exchange([DROP, failure(401, 'unauthorized')]);
    const client = new Client([address, await listen(https.createServer(TLS))], undefined, PATIENT);
    await expect(client.transferBalance(TRANSFER)).rejects.toMatchObject({ name: 'OutcomeUnknown' });
  });

  test('that is aborted is in doubt only if it was sent', async () => {
    const controller = new AbortController();
    const { client, seen } = await exchange([() => controller.abort('enough')]);
    const pay = () => client.transferBalance(TRANSFER, {}, { signal: controller.signal });
    await expect(pay()).rejects.toMatchObject({ name: 'OutcomeUnknown', id: 't' });
    await expect(pay()).rejects.toBe('enough');
    expect(seen.bodies).toHaveLength(1);
  });

  test('uses the given fetch', async () => {
    const { address } = await exchange([]);
    expect(await new Client(address, undefined, { fetch: async () => Response.json({ time: 7 }) }).getTime()).toEqual({ time: 7 });
  });
});

describe('a subscription', () => {
  /** Responds to each subscription with the given number of messages. */
  async function feed(server = http.createServer(), count = 1) {
    const sockets = new WebSocketServer({ server }).on('connection', (socket) => {
      socket.on('message', (request) => {
        const { after = 0 } = JSON.parse(request);
        for (let seq = after + 1; seq <= after + count; seq += 1) socket.send(JSON.stringify({ seq }));
      });
    });
    return { sockets, address: await listen(server) };
  }

  test('connects before it is read, trusts a private authority, and ends at its signal', async () => {
    const { sockets, address } = await feed(https.createServer(TLS));
    const controller = new AbortController();
    const subscription = new Client(address, undefined, { ...PATIENT, webSocket: { ca: TLS.cert } }).subscribe('phases', { signal: controller.signal });
    await once(sockets, 'connection');
    expect((await subscription.ready()).seq).toBeUndefined();
    for await (const _ of subscription) setImmediate(() => controller.abort());
    expect(subscription.seq).toBe(1);
  });

  test('of trades fails when the exchange was restored', async () => {
    const server = http.createServer();
    new WebSocketServer({ server }).on('connection', (socket) => {
      socket.on('message', () => {
        socket.send(JSON.stringify({ seq: 9, history: 'before', trades: [{ id: '7' }] }));
        socket.send(JSON.stringify({ seq: 10, after: 9, history: 'after', trades: [{ id: '5' }] }));
      });
    });
    const subscription = new Client(await listen(server), undefined, PATIENT).subscribe('trades', { symbol: 'A' });
    const read = async () => {
      for await (const _ of subscription);
    };
    await expect(read()).rejects.toMatchObject({ name: 'StreamGap' });
  });

  test('delivers a backlog in order, and continues in a second loop', async () => {
    const subscription = new Client((await feed(undefined, 3_000)).address, undefined, PATIENT).subscribe('phases');
    const read = [];
    for await (const { seq } of subscription) if (read.push(seq) === 2_500) break;
    for await (const { seq } of subscription) if (read.push(seq) === 5_000) break;
    expect(read).toEqual(Array.from({ length: 5_000 }, (_, at) => at + 1));
  });

  test('that is left or never read lets the program exit', async () => {
    const program = `import { Client } from 'lockstep-client';
      const client = new Client('${(await feed()).address}');
      client.subscribe('phases');
      for await (const _ of client.subscribe('phases')) break;`;
    await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], { timeout: 100_000 });
  });
});
