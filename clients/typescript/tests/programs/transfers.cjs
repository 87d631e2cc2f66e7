// The program that runs in Node.js and in the browser. Each transfer has its own amount, so that a mixed-up response shows.

const [COUNT, WORKERS] = [1_000, 32];
const cents = (amount) => Math.round(Number(amount) * 100);

function check(actual, expected) {
  if (actual !== expected) throw new Error(`expected ${expected}, and got ${actual}`);
}

async function readCredits(subscription, account) {
  const credits = [];
  for await (const { postings } of subscription) {
    credits.push(...postings.filter((posting) => posting.account === account).map(({ amount }) => cents(amount)));
    if (credits.length >= COUNT) break;
  }
  return credits;
}

module.exports = async function transfers({ Client, Rejected }, address, token, name) {
  const client = new Client(address, token, { patience: 240_000 });
  const account = `me:${name}`;
  await client.openWalletAccount({ account });
  const subscription = await client.subscribe('postings').ready();
  const pay = (id, amount) => client.transferBalance({ transaction_id: id, from_account: 'me', to_account: account, currency: 'USD', amount });
  const numbers = Array.from({ length: COUNT }, (_, at) => at + 1);
  const queue = numbers.values();
  const work = async () => {
    for (const number of queue) {
      const result = await pay(`${name}-${number}`, (number / 100).toFixed(2));
      check(`${result.Transaction_id} ${cents(result.amount)}`, `${name}-${number} ${number}`);
      if (number % 10 !== 0) continue;
      const error = await pay(`${name}-over-${number}`, '5000000').catch((thrown) => thrown);
      check(error instanceof Rejected && `${error.name} ${error.code}`, 'Rejected insufficientFunds');
    }
  };
  await Promise.all(Array.from({ length: WORKERS }, work));
  check((await readCredits(subscription, account)).sort((one, other) => one - other).join(), numbers.join());
  const { balances } = await client.getWalletAccount(account, { consistent: true });
  check(cents(balances[0].available), (COUNT * (COUNT + 1)) / 2);
};
