// The calls of the HTTP API. Written by clients/generate.py. Do not edit.

import { Transport } from './transport.js';
import type * as api from './types.js';

/** One method for each endpoint. */
export class Calls extends Transport {
  /** Gives money and positions. */
  getAccount(): Promise<api.Holdings> {
    return this.call({ name: 'getAccount', method: 'GET', path: `/v1/account` });
  }
  /** Lists executions, of any day. */
  listExecutions(options: { symbol?: string; orderId?: string; startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}): Promise<api.Executions> {
    return this.call({ name: 'listExecutions', method: 'GET', path: `/v1/execution`, query: { symbol: options.symbol, orderId: options.orderId, startTime: options.startTime, endTime: options.endTime, limit: options.limit, before: options.before, after: options.after } });
  }
  /** Shows whether the key's owner can deposit and withdraw. */
  getFunding(): Promise<api.Funding> {
    return this.call({ name: 'getFunding', method: 'GET', path: `/v1/funding` });
  }
  /** Begins a deposit by card. It needs the scope `transfer`. */
  createDeposit(body: api.NewDeposit): Promise<api.Payment> {
    return this.call({ name: 'createDeposit', method: 'POST', path: `/v1/funding/deposits`, body });
  }
  /** Shows a deposit. */
  getDeposit(id: string): Promise<api.Payment> {
    return this.call({ name: 'getDeposit', method: 'GET', path: `/v1/funding/deposits/${encodeURIComponent(id)}` });
  }
  /** Opens the provider's form for the bank details. It needs the scope `withdraw`. */
  createOnboarding(body: api.NewOnboarding): Promise<api.Onboarding> {
    return this.call({ name: 'createOnboarding', method: 'POST', path: `/v1/funding/onboarding`, body });
  }
  /** Pays money out to the customer's bank. It needs the scope `withdraw`. */
  createWithdrawal(body: api.NewWithdrawal): Promise<api.Payment> {
    return this.call({ name: 'createWithdrawal', method: 'POST', path: `/v1/funding/withdrawals`, body });
  }
  /** Shows a withdrawal. */
  getWithdrawal(id: string): Promise<api.Payment> {
    return this.call({ name: 'getWithdrawal', method: 'GET', path: `/v1/funding/withdrawals/${encodeURIComponent(id)}` });
  }
  /** Lists the API keys of the key's participant. */
  listKeys(): Promise<api.Keys> {
    return this.call({ name: 'listKeys', method: 'GET', path: `/v1/keys` });
  }
  /** Creates an API key. It needs the scope `keys`. */
  createKey(body: api.NewKey): Promise<api.Key> {
    return this.call({ name: 'createKey', method: 'POST', path: `/v1/keys`, body });
  }
  /** Revokes an API key for good. It needs the scope `keys`. The key's open orders stay. */
  revokeKey(id: string): Promise<api.Key> {
    return this.call({ name: 'revokeKey', method: 'DELETE', path: `/v1/keys/${encodeURIComponent(id)}` });
  }
  /** Lists candles, of any day. */
  listCandles(symbol: string, resolution: api.Stretch, options: { startTime?: api.Time; endTime?: api.Time; after?: api.Time; limit?: number } = {}): Promise<api.Candles> {
    return this.call({ name: 'listCandles', method: 'GET', path: `/v1/marketdata/candles`, query: { symbol, resolution, startTime: options.startTime, endTime: options.endTime, after: options.after, limit: options.limit } });
  }
  /** Lists what can be traded. */
  listInstruments(): Promise<api.Listings> {
    return this.call({ name: 'listInstruments', method: 'GET', path: `/v1/marketdata/instruments` });
  }
  /** Gives a book by price. */
  getBook(symbol: string, options: { depth?: number } = {}): Promise<api.Book> {
    return this.call({ name: 'getBook', method: 'GET', path: `/v1/marketdata/orderBook/L2`, query: { symbol, depth: options.depth } });
  }
  /** Gives the last price, the best bid and ask, and the statistics of 24 hours. */
  listTickers(options: { symbol?: string } = {}): Promise<api.Tickers> {
    return this.call({ name: 'listTickers', method: 'GET', path: `/v1/marketdata/ticker`, query: { symbol: options.symbol } });
  }
  /** Lists trades, of any day. */
  listTrades(symbol: string, options: { startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}): Promise<api.Trades> {
    return this.call({ name: 'listTrades', method: 'GET', path: `/v1/marketdata/trades`, query: { symbol, startTime: options.startTime, endTime: options.endTime, limit: options.limit, before: options.before, after: options.after } });
  }
  /** Lists deposits, withdrawals, transfers, trades and fees, of any day. */
  listMovements(options: { type?: api.MovementType; include?: string; startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}): Promise<api.Movements> {
    return this.call({ name: 'listMovements', method: 'GET', path: `/v1/movement`, query: { type: options.type, include: options.include, startTime: options.startTime, endTime: options.endTime, limit: options.limit, before: options.before, after: options.after } });
  }
  /** Lists orders. */
  listOrders(options: { status?: api.OrderFilter; symbol?: string; startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}): Promise<api.Orders> {
    return this.call({ name: 'listOrders', method: 'GET', path: `/v1/order`, query: { status: options.status, symbol: options.symbol, startTime: options.startTime, endTime: options.endTime, limit: options.limit, before: options.before, after: options.after } });
  }
  /** Enters an order. */
  placeOrder(body: api.NewOrder, options: { idempotencyKey?: string } = {}): Promise<api.Order> {
    return this.call({ name: 'placeOrder', method: 'POST', path: `/v1/order`, body, takesKey: true, key: options.idempotencyKey });
  }
  /** Cancels all open orders. */
  cancelAllOrders(options: { symbol?: string; idempotencyKey?: string } = {}): Promise<api.CancelledAll> {
    return this.call({ name: 'cancelAllOrders', method: 'DELETE', path: `/v1/order`, query: { symbol: options.symbol }, takesKey: true, key: options.idempotencyKey });
  }
  /** Carries out several requests. */
  batchOrders(body: api.Batch): Promise<api.BatchResults> {
    return this.call({ name: 'batchOrders', method: 'POST', path: `/v1/order/batch`, body });
  }
  /** Gives an order by the client's name for it. */
  getOrderByClientOrderId(clientOrderId: string): Promise<api.Order> {
    return this.call({ name: 'getOrderByClientOrderId', method: 'GET', path: `/v1/order/byClientOrderId/${encodeURIComponent(clientOrderId)}` });
  }
  /** Changes an order by the client's name for it. */
  changeOrderByClientOrderId(clientOrderId: string, body: api.Change, options: { idempotencyKey?: string } = {}): Promise<api.Order> {
    return this.call({ name: 'changeOrderByClientOrderId', method: 'PUT', path: `/v1/order/byClientOrderId/${encodeURIComponent(clientOrderId)}`, body, takesKey: true, key: options.idempotencyKey });
  }
  /** Cancels an order by the client's name for it. */
  cancelOrderByClientOrderId(clientOrderId: string, options: { idempotencyKey?: string } = {}): Promise<api.Order> {
    return this.call({ name: 'cancelOrderByClientOrderId', method: 'DELETE', path: `/v1/order/byClientOrderId/${encodeURIComponent(clientOrderId)}`, takesKey: true, key: options.idempotencyKey });
  }
  /** Cancels all open orders after a timeout, unless it is called again before: a dead man's switch. */
  cancelAllOrdersAfter(body: api.CancelAllAfter): Promise<api.Countdown> {
    return this.call({ name: 'cancelAllOrdersAfter', method: 'POST', path: `/v1/order/cancelAllAfter`, body });
  }
  /** Gives an order. */
  getOrder(id: string): Promise<api.Order> {
    return this.call({ name: 'getOrder', method: 'GET', path: `/v1/order/${encodeURIComponent(id)}` });
  }
  /** Changes an order. It keeps its place in the book if only its quantity falls. */
  changeOrder(id: string, body: api.Change, options: { idempotencyKey?: string } = {}): Promise<api.Order> {
    return this.call({ name: 'changeOrder', method: 'PUT', path: `/v1/order/${encodeURIComponent(id)}`, body, takesKey: true, key: options.idempotencyKey });
  }
  /** Cancels an order. */
  cancelOrder(id: string, options: { idempotencyKey?: string } = {}): Promise<api.Order> {
    return this.call({ name: 'cancelOrder', method: 'DELETE', path: `/v1/order/${encodeURIComponent(id)}`, takesKey: true, key: options.idempotencyKey });
  }
  /** Lists the executions of all keys and sessions of the key's participant, of any day. */
  listParticipantExecutions(options: { symbol?: string; orderId?: string; startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}): Promise<api.Executions> {
    return this.call({ name: 'listParticipantExecutions', method: 'GET', path: `/v1/participant/execution`, query: { symbol: options.symbol, orderId: options.orderId, startTime: options.startTime, endTime: options.endTime, limit: options.limit, before: options.before, after: options.after } });
  }
  /** Turns the participant's own kill switch on or off. */
  turnKillSwitch(body: api.KillSwitch): Promise<api.CancelledAll> {
    return this.call({ name: 'turnKillSwitch', method: 'POST', path: `/v1/participant/killSwitch`, body });
  }
  /** Lists the orders of all keys and sessions of the key's participant. */
  listParticipantOrders(options: { status?: api.OrderFilter; symbol?: string; startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}): Promise<api.Orders> {
    return this.call({ name: 'listParticipantOrders', method: 'GET', path: `/v1/participant/order`, query: { status: options.status, symbol: options.symbol, startTime: options.startTime, endTime: options.endTime, limit: options.limit, before: options.before, after: options.after } });
  }
  /** Cancels the open orders of all keys and sessions of the key's participant. */
  cancelParticipantOrders(): Promise<api.CancelledAll> {
    return this.call({ name: 'cancelParticipantOrders', method: 'DELETE', path: `/v1/participant/order` });
  }
  /** Cancels an order of any key or session of the key's participant. */
  cancelParticipantOrder(id: string): Promise<api.CancelledAll> {
    return this.call({ name: 'cancelParticipantOrder', method: 'DELETE', path: `/v1/participant/order/${encodeURIComponent(id)}` });
  }
  /** Gives the server's time. */
  getTime(): Promise<api.ServerTime> {
    return this.call({ name: 'getTime', method: 'GET', path: `/v1/time` });
  }
  /** Lists the accounts of this key's owner. */
  listWalletAccounts(options: { prefix?: string; limit?: number; before?: string; at?: api.Time; seq?: string; min_seq?: string; consistent?: boolean } = {}): Promise<api.WalletAccounts> {
    return this.call({ name: 'listWalletAccounts', method: 'GET', path: `/v1/wallet/accounts`, query: { prefix: options.prefix, limit: options.limit, before: options.before, at: options.at, seq: options.seq, min_seq: options.min_seq, consistent: options.consistent } });
  }
  /** Opens an account. */
  openWalletAccount(body: api.NewAccount): Promise<api.OpenedAccount> {
    return this.call({ name: 'openWalletAccount', method: 'POST', path: `/v1/wallet/accounts`, body });
  }
  /** Shows an account, at present or at a past moment. */
  getWalletAccount(account: string, options: { at?: api.Time; seq?: string; min_seq?: string; consistent?: boolean } = {}): Promise<api.WalletAccount> {
    return this.call({ name: 'getWalletAccount', method: 'GET', path: `/v1/wallet/accounts/${encodeURIComponent(account)}`, query: { at: options.at, seq: options.seq, min_seq: options.min_seq, consistent: options.consistent } });
  }
  /** Lists the changes of an account's balances. */
  listWalletHistory(account: string, options: { startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; min_seq?: string; consistent?: boolean } = {}): Promise<api.Postings> {
    return this.call({ name: 'listWalletHistory', method: 'GET', path: `/v1/wallet/accounts/${encodeURIComponent(account)}/history`, query: { startTime: options.startTime, endTime: options.endTime, limit: options.limit, before: options.before, min_seq: options.min_seq, consistent: options.consistent } });
  }
  /** Replaces the limits of a balance. The key needs `manage_accounts`. */
  setWalletAccountLimits(account: string, body: api.NewLimits, options: { idempotencyKey?: string } = {}): Promise<api.Executed> {
    return this.call({ name: 'setWalletAccountLimits', method: 'POST', path: `/v1/wallet/accounts/${encodeURIComponent(account)}/limits`, body, takesKey: true, key: options.idempotencyKey });
  }
  /** Replaces the metadata of an account. */
  setWalletAccountMetadata(account: string, body: api.NewMetadata, options: { idempotencyKey?: string } = {}): Promise<api.Executed> {
    return this.call({ name: 'setWalletAccountMetadata', method: 'POST', path: `/v1/wallet/accounts/${encodeURIComponent(account)}/metadata`, body, takesKey: true, key: options.idempotencyKey });
  }
  /** Freezes, reopens or closes an account. The key needs `manage_accounts`. */
  setWalletAccountStatus(account: string, body: api.NewStatus, options: { idempotencyKey?: string } = {}): Promise<api.Executed> {
    return this.call({ name: 'setWalletAccountStatus', method: 'POST', path: `/v1/wallet/accounts/${encodeURIComponent(account)}/status`, body, takesKey: true, key: options.idempotencyKey });
  }
  /** Transfers money from one account to another, here or in another cluster. */
  transferBalance(body: api.BalanceTransfer, options: { idempotencyKey?: string } = {}): Promise<api.Executed> {
    return this.call({ name: 'transferBalance', method: 'POST', path: `/v1/wallet/balance_transfer`, body, takesKey: true, key: options.idempotencyKey });
  }
  /** Executes many requests to the ledger. */
  bulkTransfers(body: api.Bulk): Promise<api.BulkResults> {
    return this.call({ name: 'bulkTransfers', method: 'POST', path: `/v1/wallet/bulk`, body });
  }
  /** Executes operations all or not at all. */
  executeGroup(body: api.Group): Promise<api.ExecutedGroup> {
    return this.call({ name: 'executeGroup', method: 'POST', path: `/v1/wallet/groups`, body });
  }
  /** Lists the open holds of this key's owner. */
  listHolds(options: { account?: string; limit?: number; before?: string; min_seq?: string; consistent?: boolean } = {}): Promise<api.Holds> {
    return this.call({ name: 'listHolds', method: 'GET', path: `/v1/wallet/holds`, query: { account: options.account, limit: options.limit, before: options.before, min_seq: options.min_seq, consistent: options.consistent } });
  }
  /** Reserves money for a transfer. */
  holdBalance(body: api.NewHold, options: { idempotencyKey?: string } = {}): Promise<api.Executed> {
    return this.call({ name: 'holdBalance', method: 'POST', path: `/v1/wallet/holds`, body, takesKey: true, key: options.idempotencyKey });
  }
  /** Transfers reserved money, or a part of it. */
  postHold(transaction_id: string, body?: api.PostHold | null, options: { idempotencyKey?: string } = {}): Promise<api.Executed> {
    return this.call({ name: 'postHold', method: 'POST', path: `/v1/wallet/holds/${encodeURIComponent(transaction_id)}/post`, body, takesKey: true, key: options.idempotencyKey });
  }
  /** Releases reserved money. */
  voidHold(transaction_id: string, body?: api.VoidHold | null, options: { idempotencyKey?: string } = {}): Promise<api.Executed> {
    return this.call({ name: 'voidHold', method: 'POST', path: `/v1/wallet/holds/${encodeURIComponent(transaction_id)}/void`, body, takesKey: true, key: options.idempotencyKey });
  }
  /** Lists or searches the changes of all accounts of this key's owner, in the order of the log. */
  listWalletPostings(options: { after?: string; startTime?: api.Time; endTime?: api.Time; account?: string; code?: number; reference?: string; include?: string; limit?: number; min_seq?: string; consistent?: boolean } = {}): Promise<api.Postings> {
    return this.call({ name: 'listWalletPostings', method: 'GET', path: `/v1/wallet/postings`, query: { after: options.after, startTime: options.startTime, endTime: options.endTime, account: options.account, code: options.code, reference: options.reference, include: options.include, limit: options.limit, min_seq: options.min_seq, consistent: options.consistent } });
  }
  /** Transfers money between several accounts at once. */
  transferLegs(body: api.LegsTransfer, options: { idempotencyKey?: string } = {}): Promise<api.Executed> {
    return this.call({ name: 'transferLegs', method: 'POST', path: `/v1/wallet/transfers`, body, takesKey: true, key: options.idempotencyKey });
  }
  /** Shows what became of a request. */
  getTransfer(transaction_id: string, options: { min_seq?: string; consistent?: boolean } = {}): Promise<api.TransferView> {
    return this.call({ name: 'getTransfer', method: 'GET', path: `/v1/wallet/transfers/${encodeURIComponent(transaction_id)}`, query: { min_seq: options.min_seq, consistent: options.consistent } });
  }
  /** Makes sure that no request with this id is executed from now on, and shows what became of the one that was. */
  cancelTransfer(transaction_id: string): Promise<api.TransferView> {
    return this.call({ name: 'cancelTransfer', method: 'DELETE', path: `/v1/wallet/transfers/${encodeURIComponent(transaction_id)}` });
  }
  /** Moves back what a transfer or a posted hold has moved. This happens once. */
  reverseTransfer(transaction_id: string, body?: api.NewReversal | null): Promise<api.Executed> {
    return this.call({ name: 'reverseTransfer', method: 'POST', path: `/v1/wallet/transfers/${encodeURIComponent(transaction_id)}/reverse`, body });
  }
}
