// The dialog that closes a position: the user names her worst price, sees what it brings, and then sends that price as a limit.

import Big from 'big.js';
import { client, connect, request, type NewOrder } from './api';
import { flipped } from './contracts';
import { make } from './dom';
import { FieldError } from './entry';
import type { Values } from './fields';
import { ask, type Form } from './form';
import { decimal, exactMoney, parsed, quantity } from './format';
import { heldAnswer, heldText, type Position } from './holding';
import { facts, note } from './parts';
import { dryRun } from './preview';
import { Submission } from './unresolved';

const isLong = (position: Position) => Big(position.quantity).gt(0);

/** Converts between the exchange's price and that of the answer which is held. */
const ownPrice = (position: Position, price: string) => (heldAnswer(position) === 'No' ? flipped(price) : price);

/** The best price that the book offers for the position. Browsers keep a ticker for a second, so this one bypasses the cache. */
async function bestPrice(position: Position): Promise<string | undefined> {
  const uncached = connect(undefined, (url, options) => fetch(url, { ...options, cache: 'no-store' }));
  const found = await uncached.listTickers({ symbol: position.symbol }, { patience: 0 }).catch(() => undefined);
  const best = found?.tickers[0]?.[isLong(position) ? 'bid' : 'ask']?.[0];
  return best && ownPrice(position, best);
}

/**
 * The order is reduce-only, so it opens no opposite position even if the row was outdated. It stops at the user's own resting order,
 * since a trade with that would cost a fee and close nothing.
 */
function closingOrder(position: Position, { price, quantity: size }: Values): NewOrder {
  const { account, symbol } = position;
  return {
    account,
    symbol,
    side: isLong(position) ? 'sell' : 'buy',
    orderType: 'limit',
    price: ownPrice(position, String(price)),
    quantity: String(size ?? Big(position.quantity).abs().toFixed()),
    timeInForce: 'immediateOrCancel',
    reduceOnly: true,
    selfTradePrevention: 'cancelNewest',
  };
}

/** What the position is now. It is read again, because a fill alone does not prove that it is closed. */
async function remainder({ account, symbol }: Position): Promise<string> {
  const found = await request<{ positions: Position[] }>('GET', `/v1/position?${new URLSearchParams({ account, symbol })}`).catch(() => undefined);
  if (!found) return 'The table of positions will show what is left.';
  return found.positions[0] ? `You still hold ${heldText(found.positions[0])} in ${symbol}.` : `Your position in ${symbol} is closed.`;
}

export async function askToClose(position: Position) {
  const { account, symbol, currency } = position;
  const [answer, value] = [heldAnswer(position), await bestPrice(position)];
  // A second click may have come while the price was loaded.
  if (document.querySelector('dialog[open]')) return;
  const label = answer ? `Lowest price of ${answer}` : isLong(position) ? 'Lowest price' : 'Highest price';
  const worth = exactMoney(position.value, currency);

  const review: Form['review'] = async (values) => {
    const limit = parsed(String(values.price));
    if (!limit?.gt(0) || (answer && limit.gte(1))) throw new FieldError('price', `must be a number above 0${answer ? ' and below 1' : ''}`);
    const { filledQuantity: filled, fee, contract } = await dryRun(closingOrder(position, values));
    if (Big(filled).eq(0)) throw new FieldError('price', 'finds no order in the book: accept a worse price, or try again later');
    const shown = facts([
      ['Closes', `${quantity(filled)} of ${heldText(position)}`],
      [label, decimal(String(values.price))],
      ['You receive', make('span', { class: 'amount' }, exactMoney(contract.proceeds, currency))],
      ['Less a fee of', exactMoney(fee, currency)],
      ['All at the last price', worth],
    ]);
    return { content: [shown, note('This is what the book offers now. Nothing trades beyond your price.')], added: { quantity: filled } };
  };

  const send: Form['send'] = async (values, { id, firstAttemptDay }) => {
    const { filledQuantity: filled, cancelReason } = await client().placeOrder(closingOrder(position, values), { idempotencyKey: id }, { firstAttemptDay });
    const stopped = cancelReason === 'selfTrade' ? ' One of your own open orders is in the way: cancel it first.' : cancelReason ? ' The book had no more orders at your price.' : '';
    return [make('p', { role: 'status' }, `${Big(filled).eq(0) ? 'Nothing' : quantity(filled)} was traded.${stopped} ${await remainder(position)}`)];
  };

  ask({
    title: `Close ${symbol}`,
    submit: 'Close the position',
    about: `You hold ${heldText(position)} in ${account}, worth ${worth} at the last price.`,
    fields: [{ name: 'price', label, kind: 'decimal', value, hint: value ? 'This is the best price in the book now.' : 'The book has no order to trade with now.' }],
    isDangerous: true,
    review,
    // The id ends with this dialog. A later one shows the position as it is then, and must not repeat an order for an earlier position.
    once: new Submission(undefined),
    send,
  });
}
