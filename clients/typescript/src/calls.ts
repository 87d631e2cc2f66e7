// The calls of the HTTP API. Written by clients/generate.py. Do not edit.

import { type CallOptions, Transport } from './transport.js';
import type * as api from './types.js';

/** One method for each endpoint. */
export class Calls extends Transport {
  /** Shows balances and positions. */
  getAccount(options?: CallOptions): Promise<api.Holdings> {
    return this.call({ name: 'getAccount', method: 'GET', path: `/v1/account` }, options);
  }
  /** Lists executions, of any day. */
  listExecutions(parameters: { symbol?: string; orderId?: string; startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}, options?: CallOptions): Promise<api.Executions> {
    return this.call({ name: 'listExecutions', method: 'GET', path: `/v1/execution`, query: { symbol: parameters.symbol, orderId: parameters.orderId, startTime: parameters.startTime, endTime: parameters.endTime, limit: parameters.limit, before: parameters.before, after: parameters.after } }, options);
  }
  /** Shows whether the key's owner can deposit and withdraw. */
  getFunding(options?: CallOptions): Promise<api.Funding> {
    return this.call({ name: 'getFunding', method: 'GET', path: `/v1/funding` }, options);
  }
  /** Begins a deposit by card. It needs the scope `transfer`. */
  createDeposit(body: api.NewDeposit, options?: CallOptions): Promise<api.Payment> {
    return this.call({ name: 'createDeposit', method: 'POST', path: `/v1/funding/deposits`, body }, options);
  }
  /** Shows a deposit. */
  getDeposit(id: string, options?: CallOptions): Promise<api.Payment> {
    return this.call({ name: 'getDeposit', method: 'GET', path: `/v1/funding/deposits/${encodeURIComponent(id)}` }, options);
  }
  /** Opens the provider's form for the bank details. It needs the scope `withdraw`. */
  createOnboarding(body: api.NewOnboarding, options?: CallOptions): Promise<api.Onboarding> {
    return this.call({ name: 'createOnboarding', method: 'POST', path: `/v1/funding/onboarding`, body }, options);
  }
  /** Pays money out to the customer's bank. It needs the scope `withdraw`. */
  createWithdrawal(body: api.NewWithdrawal, options?: CallOptions): Promise<api.Payment> {
    return this.call({ name: 'createWithdrawal', method: 'POST', path: `/v1/funding/withdrawals`, body }, options);
  }
  /** Shows a withdrawal. */
  getWithdrawal(id: string, options?: CallOptions): Promise<api.Payment> {
    return this.call({ name: 'getWithdrawal', method: 'GET', path: `/v1/funding/withdrawals/${encodeURIComponent(id)}` }, options);
  }
  /** Lists the API keys of the key's participant. */
  listKeys(options?: CallOptions): Promise<api.Keys> {
    return this.call({ name: 'listKeys', method: 'GET', path: `/v1/keys` }, options);
  }
  /** Creates an API key. It needs the scope `keys`. */
  createKey(body: api.NewKey, options?: CallOptions): Promise<api.Key> {
    return this.call({ name: 'createKey', method: 'POST', path: `/v1/keys`, body }, options);
  }
  /** Revokes an API key for good. It needs the scope `keys`. The key's open orders stay. */
  revokeKey(id: string, options?: CallOptions): Promise<api.Key> {
    return this.call({ name: 'revokeKey', method: 'DELETE', path: `/v1/keys/${encodeURIComponent(id)}` }, options);
  }
  /** Lists candles, of any day. */
  listCandles(symbol: string, resolution: api.Stretch, parameters: { startTime?: api.Time; endTime?: api.Time; after?: api.Time; limit?: number } = {}, options?: CallOptions): Promise<api.Candles> {
    return this.call({ name: 'listCandles', method: 'GET', path: `/v1/marketdata/candles`, query: { symbol, resolution, startTime: parameters.startTime, endTime: parameters.endTime, after: parameters.after, limit: parameters.limit } }, options);
  }
  /** Lists the instruments. */
  listInstruments(parameters: CallOptions & { symbol?: string; includeDelisted?: boolean; includeRemoved?: boolean; kind?: "spot" | "contract"; state?: "trading" | "ended" | "announced" | "settling" | "settled" | "removed"; event?: string; category?: string; search?: string; sort?: "volume" | "expiry"; limit?: number; after?: string } = {}): Promise<api.Listings> {
    return this.call({ name: 'listInstruments', method: 'GET', path: `/v1/marketdata/instruments`, query: { symbol: parameters.symbol, includeDelisted: parameters.includeDelisted, includeRemoved: parameters.includeRemoved, kind: parameters.kind, state: parameters.state, event: parameters.event, category: parameters.category, search: parameters.search, sort: parameters.sort, limit: parameters.limit, after: parameters.after } }, parameters);
  }
  /** Shows an order book, aggregated by price level. */
  getBook(symbol: string, parameters: { depth?: number } = {}, options?: CallOptions): Promise<api.Book> {
    return this.call({ name: 'getBook', method: 'GET', path: `/v1/marketdata/orderBook/L2`, query: { symbol, depth: parameters.depth } }, options);
  }
  /** Gives the last price, the best bid and ask, and the statistics of 24 hours. */
  listTickers(parameters: { symbol?: string; includeDelisted?: boolean; includeRemoved?: boolean; kind?: "spot" | "contract"; state?: "trading" | "ended" | "announced" | "settling" | "settled" | "removed"; event?: string; category?: string; search?: string; sort?: "volume" | "expiry"; limit?: number; after?: string } = {}, options?: CallOptions): Promise<api.Tickers> {
    return this.call({ name: 'listTickers', method: 'GET', path: `/v1/marketdata/ticker`, query: { symbol: parameters.symbol, includeDelisted: parameters.includeDelisted, includeRemoved: parameters.includeRemoved, kind: parameters.kind, state: parameters.state, event: parameters.event, category: parameters.category, search: parameters.search, sort: parameters.sort, limit: parameters.limit, after: parameters.after } }, options);
  }
  /** Lists trades, of any day. */
  listTrades(symbol: string, parameters: { startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}, options?: CallOptions): Promise<api.Trades> {
    return this.call({ name: 'listTrades', method: 'GET', path: `/v1/marketdata/trades`, query: { symbol, startTime: parameters.startTime, endTime: parameters.endTime, limit: parameters.limit, before: parameters.before, after: parameters.after } }, options);
  }
  /** Lists deposits, withdrawals, transfers, trades, fees and settlements, of any day. */
  listMovements(parameters: { type?: api.MovementType; include?: string; startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}, options?: CallOptions): Promise<api.Movements> {
    return this.call({ name: 'listMovements', method: 'GET', path: `/v1/movement`, query: { type: parameters.type, include: parameters.include, startTime: parameters.startTime, endTime: parameters.endTime, limit: parameters.limit, before: parameters.before, after: parameters.after } }, options);
  }
  /** Cancels all open orders. */
  cancelAllOrders(parameters: { symbol?: string; idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.CancelledAll> {
    return this.call({ name: 'cancelAllOrders', method: 'DELETE', path: `/v1/order`, query: { symbol: parameters.symbol }, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Lists orders. */
  listOrders(parameters: { status?: api.OrderFilter; symbol?: string; startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}, options?: CallOptions): Promise<api.Orders> {
    return this.call({ name: 'listOrders', method: 'GET', path: `/v1/order`, query: { status: parameters.status, symbol: parameters.symbol, startTime: parameters.startTime, endTime: parameters.endTime, limit: parameters.limit, before: parameters.before, after: parameters.after } }, options);
  }
  /** Enters an order. */
  placeOrder(body: api.NewOrder, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Order> {
    return this.call({ name: 'placeOrder', method: 'POST', path: `/v1/order`, body, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Carries out several requests. */
  batchOrders(body: api.Batch, options?: CallOptions): Promise<api.BatchResults> {
    return this.call({ name: 'batchOrders', method: 'POST', path: `/v1/order/batch`, body }, options);
  }
  /** Cancels an order by its client order id. */
  cancelOrderByClientOrderId(clientOrderId: string, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Order> {
    return this.call({ name: 'cancelOrderByClientOrderId', method: 'DELETE', path: `/v1/order/byClientOrderId/${encodeURIComponent(clientOrderId)}`, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Shows an order by its client order id. */
  getOrderByClientOrderId(clientOrderId: string, options?: CallOptions): Promise<api.Order> {
    return this.call({ name: 'getOrderByClientOrderId', method: 'GET', path: `/v1/order/byClientOrderId/${encodeURIComponent(clientOrderId)}` }, options);
  }
  /** Changes an order by its client order id. */
  changeOrderByClientOrderId(clientOrderId: string, body: api.Change, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Order> {
    return this.call({ name: 'changeOrderByClientOrderId', method: 'PUT', path: `/v1/order/byClientOrderId/${encodeURIComponent(clientOrderId)}`, body, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Sets a dead man's switch, which cancels all open orders unless renewed within the timeout. */
  cancelAllOrdersAfter(body: api.CancelAllAfter, options?: CallOptions): Promise<api.Countdown> {
    return this.call({ name: 'cancelAllOrdersAfter', method: 'POST', path: `/v1/order/cancelAllAfter`, body }, options);
  }
  /** Cancels an order. */
  cancelOrder(id: string, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Order> {
    return this.call({ name: 'cancelOrder', method: 'DELETE', path: `/v1/order/${encodeURIComponent(id)}`, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Shows an order. */
  getOrder(id: string, options?: CallOptions): Promise<api.Order> {
    return this.call({ name: 'getOrder', method: 'GET', path: `/v1/order/${encodeURIComponent(id)}` }, options);
  }
  /** Changes an order. It keeps its place in the book if only its quantity falls. */
  changeOrder(id: string, body: api.Change, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Order> {
    return this.call({ name: 'changeOrder', method: 'PUT', path: `/v1/order/${encodeURIComponent(id)}`, body, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Lists the executions of all keys and sessions of the key's participant, of any day. */
  listParticipantExecutions(parameters: { symbol?: string; orderId?: string; startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}, options?: CallOptions): Promise<api.Executions> {
    return this.call({ name: 'listParticipantExecutions', method: 'GET', path: `/v1/participant/execution`, query: { symbol: parameters.symbol, orderId: parameters.orderId, startTime: parameters.startTime, endTime: parameters.endTime, limit: parameters.limit, before: parameters.before, after: parameters.after } }, options);
  }
  /** Turns the participant's own kill switch on or off. */
  turnKillSwitch(body: api.KillSwitch, parameters: CallOptions & { idempotencyKey?: string } = {}): Promise<api.CancelledAll> {
    return this.call({ name: 'turnKillSwitch', method: 'POST', path: `/v1/participant/killSwitch`, body, takesKey: true, key: parameters.idempotencyKey }, parameters);
  }
  /** Cancels the open orders of all keys and sessions of the key's participant. */
  cancelParticipantOrders(parameters: CallOptions & { idempotencyKey?: string } = {}): Promise<api.CancelledAll> {
    return this.call({ name: 'cancelParticipantOrders', method: 'DELETE', path: `/v1/participant/order`, takesKey: true, key: parameters.idempotencyKey }, parameters);
  }
  /** Lists the orders of all keys and sessions of the key's participant. */
  listParticipantOrders(parameters: { status?: api.OrderFilter; symbol?: string; startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; after?: string } = {}, options?: CallOptions): Promise<api.Orders> {
    return this.call({ name: 'listParticipantOrders', method: 'GET', path: `/v1/participant/order`, query: { status: parameters.status, symbol: parameters.symbol, startTime: parameters.startTime, endTime: parameters.endTime, limit: parameters.limit, before: parameters.before, after: parameters.after } }, options);
  }
  /** Cancels an order of any key or session of the key's participant. */
  cancelParticipantOrder(id: string, parameters: CallOptions & { idempotencyKey?: string } = {}): Promise<api.CancelledAll> {
    return this.call({ name: 'cancelParticipantOrder', method: 'DELETE', path: `/v1/participant/order/${encodeURIComponent(id)}`, takesKey: true, key: parameters.idempotencyKey }, parameters);
  }
  /** Lists the open positions in contracts. */
  listPositions(parameters: { symbol?: string; account?: string; limit?: number; after?: string } = {}, options?: CallOptions): Promise<api.ContractPositions> {
    return this.call({ name: 'listPositions', method: 'GET', path: `/v1/position`, query: { symbol: parameters.symbol, account: parameters.account, limit: parameters.limit, after: parameters.after } }, options);
  }
  /** Lists what settlements and fills have closed of positions in contracts, with its cost, payment and result. */
  listClosedPositions(parameters: { symbol?: string; limit?: number; before?: string } = {}, options?: CallOptions): Promise<api.ClosedPositions> {
    return this.call({ name: 'listClosedPositions', method: 'GET', path: `/v1/position/closed`, query: { symbol: parameters.symbol, limit: parameters.limit, before: parameters.before } }, options);
  }
  /** Gives the server's time. */
  getTime(options?: CallOptions): Promise<api.ServerTime> {
    return this.call({ name: 'getTime', method: 'GET', path: `/v1/time` }, options);
  }
  /** Lists the accounts of this key's owner. */
  listWalletAccounts(parameters: { prefix?: string; metadata_key?: string; metadata_value?: string; limit?: number; before?: string; at?: api.Time; seq?: number | string; basis?: string; min_seq?: number | string; consistent?: boolean } = {}, options?: CallOptions): Promise<api.WalletAccounts> {
    return this.call({ name: 'listWalletAccounts', method: 'GET', path: `/v1/wallet/accounts`, query: { prefix: parameters.prefix, metadata_key: parameters.metadata_key, metadata_value: parameters.metadata_value, limit: parameters.limit, before: parameters.before, at: parameters.at, seq: parameters.seq, basis: parameters.basis, min_seq: parameters.min_seq, consistent: parameters.consistent } }, options);
  }
  /** Opens an account. */
  openWalletAccount(body: api.NewAccount, options?: CallOptions): Promise<api.OpenedAccount> {
    return this.call({ name: 'openWalletAccount', method: 'POST', path: `/v1/wallet/accounts`, body }, options);
  }
  /** Shows an account, at present or at a past moment. */
  getWalletAccount(account: string, parameters: { at?: api.Time; seq?: number | string; basis?: string; min_seq?: number | string; consistent?: boolean } = {}, options?: CallOptions): Promise<api.WalletAccount> {
    return this.call({ name: 'getWalletAccount', method: 'GET', path: `/v1/wallet/accounts/${encodeURIComponent(account)}`, query: { at: parameters.at, seq: parameters.seq, basis: parameters.basis, min_seq: parameters.min_seq, consistent: parameters.consistent } }, options);
  }
  /** Lists the changes of an account's balances. */
  listWalletHistory(account: string, parameters: { startTime?: api.Time; endTime?: api.Time; limit?: number; before?: string; seq?: number | string; basis?: string; min_seq?: number | string; consistent?: boolean } = {}, options?: CallOptions): Promise<api.Postings> {
    return this.call({ name: 'listWalletHistory', method: 'GET', path: `/v1/wallet/accounts/${encodeURIComponent(account)}/history`, query: { startTime: parameters.startTime, endTime: parameters.endTime, limit: parameters.limit, before: parameters.before, seq: parameters.seq, basis: parameters.basis, min_seq: parameters.min_seq, consistent: parameters.consistent } }, options);
  }
  /** Replaces the limits of a balance. The key needs `manage_accounts`. */
  setWalletAccountLimits(account: string, body: api.NewLimits, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Executed> {
    return this.call({ name: 'setWalletAccountLimits', method: 'POST', path: `/v1/wallet/accounts/${encodeURIComponent(account)}/limits`, body, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Replaces the metadata of an account. */
  setWalletAccountMetadata(account: string, body: api.NewMetadata, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Executed> {
    return this.call({ name: 'setWalletAccountMetadata', method: 'POST', path: `/v1/wallet/accounts/${encodeURIComponent(account)}/metadata`, body, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Freezes, reopens or closes an account. The key needs `manage_accounts`. */
  setWalletAccountStatus(account: string, body: api.NewStatus, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Executed> {
    return this.call({ name: 'setWalletAccountStatus', method: 'POST', path: `/v1/wallet/accounts/${encodeURIComponent(account)}/status`, body, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Transfers money from one account to another, here or in another cluster. */
  transferBalance(body: api.BalanceTransfer, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Executed> {
    return this.call({ name: 'transferBalance', method: 'POST', path: `/v1/wallet/balance_transfer`, body, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Executes many requests to the ledger. */
  bulkTransfers(body: api.Bulk, options?: CallOptions): Promise<api.BulkResults> {
    return this.call({ name: 'bulkTransfers', method: 'POST', path: `/v1/wallet/bulk`, body }, options);
  }
  /** Executes operations atomically. */
  executeGroup(body: api.Group, options?: CallOptions): Promise<api.ExecutedGroup> {
    return this.call({ name: 'executeGroup', method: 'POST', path: `/v1/wallet/groups`, body }, options);
  }
  /** Lists the open holds that this key's owner has placed, or those towards one of its accounts. */
  listHolds(parameters: { account?: string; to_account?: string; limit?: number; before?: string; min_seq?: number | string; consistent?: boolean } = {}, options?: CallOptions): Promise<api.Holds> {
    return this.call({ name: 'listHolds', method: 'GET', path: `/v1/wallet/holds`, query: { account: parameters.account, to_account: parameters.to_account, limit: parameters.limit, before: parameters.before, min_seq: parameters.min_seq, consistent: parameters.consistent } }, options);
  }
  /** Reserves money for a transfer. */
  holdBalance(body: api.NewHold, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Executed> {
    return this.call({ name: 'holdBalance', method: 'POST', path: `/v1/wallet/holds`, body, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Transfers reserved money, or a part of it. */
  postHold(transaction_id: string, body?: api.PostHold | null, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Executed> {
    return this.call({ name: 'postHold', method: 'POST', path: `/v1/wallet/holds/${encodeURIComponent(transaction_id)}/post`, body, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Releases reserved money. */
  voidHold(transaction_id: string, body?: api.VoidHold | null, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Executed> {
    return this.call({ name: 'voidHold', method: 'POST', path: `/v1/wallet/holds/${encodeURIComponent(transaction_id)}/void`, body, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Looks up many ids and accounts before an import. It changes nothing, but needs the scope `transfer`. */
  checkImport(body: api.ImportCheckRequest, parameters: { min_seq?: number | string; consistent?: boolean } = {}, options?: CallOptions): Promise<api.ImportCheck> {
    return this.call({ name: 'checkImport', method: 'POST', path: `/v1/wallet/import_check`, query: { min_seq: parameters.min_seq, consistent: parameters.consistent }, body }, options);
  }
  /** Lists or searches the changes of all accounts of this key's owner, in the order of the log. */
  listWalletPostings(parameters: { after?: string; startTime?: api.Time; endTime?: api.Time; account?: string; accounts?: string; code?: number; reference?: string; metadata_key?: string; metadata_value?: string; include?: string; limit?: number; min_seq?: number | string; consistent?: boolean; history?: string } = {}, options?: CallOptions): Promise<api.Postings> {
    return this.call({ name: 'listWalletPostings', method: 'GET', path: `/v1/wallet/postings`, query: { after: parameters.after, startTime: parameters.startTime, endTime: parameters.endTime, account: parameters.account, accounts: parameters.accounts, code: parameters.code, reference: parameters.reference, metadata_key: parameters.metadata_key, metadata_value: parameters.metadata_value, include: parameters.include, limit: parameters.limit, min_seq: parameters.min_seq, consistent: parameters.consistent, history: parameters.history } }, options);
  }
  /** Sums the balances of named accounts at one position of the log: the owner's, or for a custodian everybody's. */
  getWalletSums(parameters: { prefix?: string; at?: api.Time; seq?: number | string; basis?: string; min_seq?: number | string; consistent?: boolean } = {}, options?: CallOptions): Promise<api.WalletSums> {
    return this.call({ name: 'getWalletSums', method: 'GET', path: `/v1/wallet/sums`, query: { prefix: parameters.prefix, at: parameters.at, seq: parameters.seq, basis: parameters.basis, min_seq: parameters.min_seq, consistent: parameters.consistent } }, options);
  }
  /** Transfers money between several accounts at once. */
  transferLegs(body: api.LegsTransfer, parameters: { idempotencyKey?: string } = {}, options?: CallOptions): Promise<api.Executed> {
    return this.call({ name: 'transferLegs', method: 'POST', path: `/v1/wallet/transfers`, body, takesKey: true, key: parameters.idempotencyKey }, options);
  }
  /** Blocks future requests with this id, and shows the outcome if one was already executed. */
  cancelTransfer(transaction_id: string, options?: CallOptions): Promise<api.TransferView> {
    return this.call({ name: 'cancelTransfer', method: 'DELETE', path: `/v1/wallet/transfers/${encodeURIComponent(transaction_id)}` }, options);
  }
  /** Shows a request's outcome. */
  getTransfer(transaction_id: string, parameters: { min_seq?: number | string; consistent?: boolean } = {}, options?: CallOptions): Promise<api.TransferView> {
    return this.call({ name: 'getTransfer', method: 'GET', path: `/v1/wallet/transfers/${encodeURIComponent(transaction_id)}`, query: { min_seq: parameters.min_seq, consistent: parameters.consistent } }, options);
  }
  /** Reverses a transfer or a posted hold, at most once. */
  reverseTransfer(transaction_id: string, body?: api.NewReversal | null, options?: CallOptions): Promise<api.Executed> {
    return this.call({ name: 'reverseTransfer', method: 'POST', path: `/v1/wallet/transfers/${encodeURIComponent(transaction_id)}/reverse`, body }, options);
  }
}
