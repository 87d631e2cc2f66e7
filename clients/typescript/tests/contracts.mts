// Takes a contract from its listing to the payment.

import assert from 'node:assert/strict';
import { AdminClient, Client, type admin } from 'lockstep-client';

const [symbol, options] = ['SNOW', { patience: 120_000 }];
const named = { symbol, reason: 'test' };
const operator = new AdminClient(process.env.ADMIN!, 'test', options);
const [me, other] = [process.env.TOKEN, process.env.OTHER_TOKEN].map((token) => new Client(process.env.API!.split(' ')[0], token, options));

const terms: admin.ListContract = { ...named, description: 'Centimetres of snow', currency: 'USD', cap: '50', tick: '1', waitSeconds: 0, expiryTime: '2100-01-01T00:00:00Z' };
assert.equal((await operator.listContract(terms)).status, 'done');
const { instruments } = await me.listInstruments({ kind: 'contract', search: 'centimetres' });
assert.deepEqual(instruments.map(({ contract }) => [contract?.description, contract?.state]), [[terms.description, 'trading']]);

const updates = me.subscribe('positions')[Symbol.asyncIterator]();
const changed = async () => (await updates.next()).value!.positions;
assert.deepEqual(await changed(), []);

await other.placeOrder({ symbol, side: 'buy', price: '20', quantity: '5' });
await me.placeOrder({ symbol, side: 'sell', price: '20', quantity: '5' });
const [short] = await changed();
assert.deepEqual([short.quantity, short.entryPrice, short.cost, short.maxPayout].map(Number), [-5, 20, 150, 250]);
assert.deepEqual((await me.listPositions({ symbol })).positions, [short]);

await assert.rejects(me.placeOrder({ symbol, side: 'buy', price: '10', quantity: '6', reduceOnly: true }), { name: 'Rejected', message: /reduce-only/ });
assert.equal((await me.placeOrder({ symbol, side: 'buy', price: '10', quantity: '5', reduceOnly: true })).reduceOnly, true);

await operator.endContract(named);
await operator.settleContract({ ...named, price: '12' });
const [settled] = await changed();
assert.deepEqual([settled.quantity, settled.settlement?.paid].map(Number), [0, 190]);
await updates.return();
