// The view "Account": what the user holds, its deposits and withdrawals, and its API keys.

import Big from 'big.js';
import type { Account } from './account';
import { errorText, request, type Holdings, type Instrument } from './api';
import type { Values } from './fields';
import { ask, secret } from './form';
import { decimal, decimalsOf, money } from './format';
import { funding } from './funding';
import { keyFields, keyTable, REVOKING, type Key } from './keys';
import { button, note, panel, table } from './parts';
import type { Positions } from './positions';

function holdingRows({ id, balances, positions }: Holdings, instruments: Instrument[]) {
  /** At the last price, in the first market that has one. */
  const value = (amount: Big, isMarket: (instrument: Instrument) => boolean) => {
    const market = instruments.find((instrument) => instrument.lastPrice && isMarket(instrument));
    return market?.lastPrice && !amount.eq(0) ? `≈ ${money(amount.times(market.lastPrice), market.currency)}` : undefined;
  };
  const assets = balances.map(({ currency, available, withheld }) => {
    return [currency, id, decimal(available), decimal(withheld), value(Big(available).plus(withheld), ({ base }) => base === currency)];
  });
  const shares = positions.map(({ symbol, quantity, withheld }) => {
    const available = Big(quantity).minus(withheld).toFixed(decimalsOf(quantity));
    return [symbol, id, decimal(available), decimal(withheld), value(Big(quantity), (instrument) => instrument.symbol === symbol)];
  });
  return [...assets, ...shares];
}

async function keys(redraw: () => void): Promise<HTMLElement> {
  const { keys: all, own } = await request<{ keys: Key[]; own: string }>('GET', '/v1/keys');
  const scopes = all.find(({ id }) => id === own)?.scopes ?? [];
  if (!scopes.includes('keys')) return panel('API keys', [], keyTable(all, undefined, own), note('The key that you signed in with cannot create or revoke keys.'));
  // It is not repeated after a failure, since each request creates a key.
  const create = async (values: Values) => secret('token', (await request<{ token: string }>('POST', '/v1/keys', values).finally(redraw)).token);
  const revoke = ({ id }: Key) => {
    const about = id === own ? `${REVOKING} You are signed in with this key, and will be signed out.` : REVOKING;
    ask({ title: `Revoke key ${id}`, submit: 'Revoke', about, isDangerous: true, send: () => request('DELETE', `/v1/keys/${id}`).then(redraw) });
  };
  const newKey = button('New key', () => ask({ title: 'New key', submit: 'Create', fields: keyFields(scopes, ['read']), send: create }));
  return panel('API keys', [newKey], keyTable(all, revoke, own));
}

export async function portfolio(account: Account, positions: Positions, instruments: Instrument[], redraw: () => void): Promise<Node[]> {
  if (!account.isSignedIn) {
    const send = async ({ token }: Values) => {
      await account.signIn(String(token));
      redraw();
    };
    const signIn = () => ask({ title: 'Sign in', about: 'The token stays in this tab.', fields: [{ name: 'token', label: 'API token', kind: 'password' }], send });
    return [panel('Portfolio', [button('Sign in', signIn)], note(`${account.rejection} Sign in to see what you hold.`.trim()))];
  }
  await account.load();
  const signOut = () => {
    account.signOut();
    redraw();
  };
  const rows = account.accounts.flatMap((holdings) => holdingRows(holdings, instruments));
  const held = panel('Portfolio', [button('Sign out', signOut)], table(['Asset', 'Account', '>Available', '>Reserved', '>Value'], rows, 'You hold nothing yet.'));
  const currencies = instruments.flatMap(({ currency }) => currency ?? []);
  const others = await Promise.all([
    funding(account, currencies, redraw).catch(failed('Deposits and withdrawals')),
    keys(redraw).catch(failed('API keys')),
  ]);
  return [held, ...positions.panel(), ...positions.historyPanels(), ...others.filter((part) => part !== undefined)];
}

const failed = (title: string) => (error: unknown) => panel(title, [], note(errorText(error)));
