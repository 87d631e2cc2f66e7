// Makes 1,000 transfers and 1,000 orders in five rounds. It waits for a line before each, and prints one when a process is to be killed.

import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { Client } from 'lockstep-client';

const [COUNT, ROUND, WORKERS] = [1_000, 200, 8];
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const client = new Client(process.env.API!.split(' '), process.env.TOKEN, { patience: 120_000 });
await client.openWalletAccount({ account: 'me:savings' });

/** Takes the snapshot, and returns a function that reads so many records. */
async function reader<M, R>(subscription: AsyncIterable<M>, count: number, recordsOf: (message: M) => R[]) {
  const messages = subscription[Symbol.asyncIterator]();
  await messages.next();
  return async () => {
    const records = [];
    while (records.length < count) records.push(...recordsOf((await messages.next()).value));
    await messages.return?.();
    return records;
  };
}

const credits = (await reader(client.subscribe('postings'), COUNT, ({ postings }) => postings.filter((it) => it.account === 'me:savings')))();
const fills = (await reader(client.subscribe('orders'), COUNT, ({ executions }) => executions))();
const readTrades = await reader(client.subscribe('trades', { symbol: 'XBT' }), COUNT / 2, ({ trades }) => trades);

const placed = new Set<string>();
for (let next = 0, end = ROUND; next < COUNT; end += ROUND) {
  await lines.next();
  const work = async () => {
    while (next < end) {
      const number = next++;
      if (number % ROUND === 20) console.log('kill');
      await client.transferBalance({ transaction_id: `t${number}`, from_account: 'me', to_account: 'me:savings', currency: 'USD', amount: '0.01' });
      placed.add((await client.placeOrder({ symbol: 'XBT', side: number % 2 ? 'sell' : 'buy', price: '100', quantity: '0.01' })).id);
    }
  };
  await Promise.all(Array.from({ length: WORKERS }, work));
  console.log('done');
}

const cents = (await credits).map((posting) => Math.round(Number(posting.available) * 100));
assert.deepEqual(cents, Array.from({ length: COUNT }, (_, before) => before + 1));
assert.deepEqual((await fills).map((fill) => fill.orderId).sort(), [...placed].sort());
// This one is read only now, when both web nodes have restarted.
const tradeIds = [...new Set((await fills).map((fill) => fill.id))];
assert.deepEqual((await readTrades()).map((trade) => trade.id).sort(), [...tradeIds].sort());
assert.equal(Number((await client.getWalletAccount('me:savings', { consistent: true })).balances[0].available), 10);
assert.deepEqual([(await client.listOrders()).orders, (await client.listExecutions({ after: tradeIds.at(-1) })).executions], [[], []]);
await assert.rejects(client.placeOrder({ symbol: 'XBT', side: 'buy', price: '1000.01', quantity: '1' }), { name: 'Rejected', code: 'offTick' });
