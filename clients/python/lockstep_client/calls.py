"""The calls of the HTTP API. Written by clients/generate.py. Do not edit."""

from __future__ import annotations

from collections.abc import Iterator
from typing import cast
from urllib.parse import quote

from .transport import Transport
from .types import *


class Calls(Transport):
    """One method for each endpoint."""

    def get_account(self) -> Holdings:
        """Shows balances and positions."""
        return cast("Holdings", self._call("getAccount", "GET", "/v1/account"))

    def list_executions(self, *, symbol: str | None = None, order_id: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Executions:
        """Lists executions, of any day."""
        return cast("Executions", self._call("listExecutions", "GET", "/v1/execution", {"symbol": symbol, "orderId": order_id, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}))

    def iter_executions(self, *, symbol: str | None = None, order_id: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Iterator[Fill]:
        """Yields the records of all pages of `list_executions`. `limit` is the size of a page."""
        return self._records("listExecutions", "GET", "/v1/execution", {"symbol": symbol, "orderId": order_id, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}, "executions")

    def get_funding(self) -> Funding:
        """Shows whether the key's owner can deposit and withdraw."""
        return cast("Funding", self._call("getFunding", "GET", "/v1/funding"))

    def create_deposit(self, body: NewDeposit) -> Payment:
        """Begins a deposit by card. It needs the scope `transfer`."""
        return cast("Payment", self._call("createDeposit", "POST", "/v1/funding/deposits", body=body))

    def get_deposit(self, id: str) -> Payment:
        """Shows a deposit."""
        return cast("Payment", self._call("getDeposit", "GET", f"/v1/funding/deposits/{quote(id, safe='')}"))

    def create_onboarding(self, body: NewOnboarding) -> Onboarding:
        """Opens the provider's form for the bank details. It needs the scope `withdraw`."""
        return cast("Onboarding", self._call("createOnboarding", "POST", "/v1/funding/onboarding", body=body))

    def create_withdrawal(self, body: NewWithdrawal) -> Payment:
        """Pays money out to the customer's bank. It needs the scope `withdraw`."""
        return cast("Payment", self._call("createWithdrawal", "POST", "/v1/funding/withdrawals", body=body))

    def get_withdrawal(self, id: str) -> Payment:
        """Shows a withdrawal."""
        return cast("Payment", self._call("getWithdrawal", "GET", f"/v1/funding/withdrawals/{quote(id, safe='')}"))

    def list_keys(self) -> Keys:
        """Lists the API keys of the key's participant."""
        return cast("Keys", self._call("listKeys", "GET", "/v1/keys"))

    def create_key(self, body: NewKey) -> Key:
        """Creates an API key. It needs the scope `keys`."""
        return cast("Key", self._call("createKey", "POST", "/v1/keys", body=body))

    def revoke_key(self, id: str) -> Key:
        """Revokes an API key for good. It needs the scope `keys`. The key's open orders stay."""
        return cast("Key", self._call("revokeKey", "DELETE", f"/v1/keys/{quote(id, safe='')}"))

    def list_candles(self, symbol: str, resolution: Stretch, *, start_time: Time | None = None, end_time: Time | None = None, after: Time | None = None, limit: int | None = None) -> Candles:
        """Lists candles, of any day."""
        return cast("Candles", self._call("listCandles", "GET", "/v1/marketdata/candles", {"symbol": symbol, "resolution": resolution, "startTime": start_time, "endTime": end_time, "after": after, "limit": limit}))

    def list_instruments(self, *, symbol: str | None = None, include_delisted: bool | None = None, include_removed: bool | None = None, kind: Literal["spot", "contract"] | None = None, state: Literal["trading", "ended", "announced", "settling", "settled", "removed"] | None = None, event: str | None = None, category: str | None = None, search: str | None = None, sort: Literal["volume", "expiry"] | None = None, limit: int | None = None, after: str | None = None) -> Listings:
        """Lists the instruments."""
        return cast("Listings", self._call("listInstruments", "GET", "/v1/marketdata/instruments", {"symbol": symbol, "includeDelisted": include_delisted, "includeRemoved": include_removed, "kind": kind, "state": state, "event": event, "category": category, "search": search, "sort": sort, "limit": limit, "after": after}))

    def iter_instruments(self, *, symbol: str | None = None, include_delisted: bool | None = None, include_removed: bool | None = None, kind: Literal["spot", "contract"] | None = None, state: Literal["trading", "ended", "announced", "settling", "settled", "removed"] | None = None, event: str | None = None, category: str | None = None, search: str | None = None, sort: Literal["volume", "expiry"] | None = None, limit: int | None = None, after: str | None = None) -> Iterator[Listing]:
        """Yields the records of all pages of `list_instruments`. `limit` is the size of a page."""
        return self._records("listInstruments", "GET", "/v1/marketdata/instruments", {"symbol": symbol, "includeDelisted": include_delisted, "includeRemoved": include_removed, "kind": kind, "state": state, "event": event, "category": category, "search": search, "sort": sort, "limit": limit, "after": after}, "instruments")

    def get_book(self, symbol: str, *, depth: int | None = None) -> Book:
        """Shows an order book, aggregated by price level."""
        return cast("Book", self._call("getBook", "GET", "/v1/marketdata/orderBook/L2", {"symbol": symbol, "depth": depth}))

    def list_tickers(self, *, symbol: str | None = None, include_delisted: bool | None = None, include_removed: bool | None = None, kind: Literal["spot", "contract"] | None = None, state: Literal["trading", "ended", "announced", "settling", "settled", "removed"] | None = None, event: str | None = None, category: str | None = None, search: str | None = None, sort: Literal["volume", "expiry"] | None = None, limit: int | None = None, after: str | None = None) -> Tickers:
        """Gives the last price, the best bid and ask, and the statistics of 24 hours."""
        return cast("Tickers", self._call("listTickers", "GET", "/v1/marketdata/ticker", {"symbol": symbol, "includeDelisted": include_delisted, "includeRemoved": include_removed, "kind": kind, "state": state, "event": event, "category": category, "search": search, "sort": sort, "limit": limit, "after": after}))

    def iter_tickers(self, *, symbol: str | None = None, include_delisted: bool | None = None, include_removed: bool | None = None, kind: Literal["spot", "contract"] | None = None, state: Literal["trading", "ended", "announced", "settling", "settled", "removed"] | None = None, event: str | None = None, category: str | None = None, search: str | None = None, sort: Literal["volume", "expiry"] | None = None, limit: int | None = None, after: str | None = None) -> Iterator[Ticker]:
        """Yields the records of all pages of `list_tickers`. `limit` is the size of a page."""
        return self._records("listTickers", "GET", "/v1/marketdata/ticker", {"symbol": symbol, "includeDelisted": include_delisted, "includeRemoved": include_removed, "kind": kind, "state": state, "event": event, "category": category, "search": search, "sort": sort, "limit": limit, "after": after}, "tickers")

    def list_trades(self, symbol: str, *, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Trades:
        """Lists trades, of any day."""
        return cast("Trades", self._call("listTrades", "GET", "/v1/marketdata/trades", {"symbol": symbol, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}))

    def iter_trades(self, symbol: str, *, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Iterator[Trade]:
        """Yields the records of all pages of `list_trades`. `limit` is the size of a page."""
        return self._records("listTrades", "GET", "/v1/marketdata/trades", {"symbol": symbol, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}, "trades")

    def list_movements(self, *, type: MovementType | None = None, include: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Movements:
        """Lists deposits, withdrawals, transfers, trades, fees and settlements, of any day."""
        return cast("Movements", self._call("listMovements", "GET", "/v1/movement", {"type": type, "include": include, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}))

    def iter_movements(self, *, type: MovementType | None = None, include: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Iterator[Movement]:
        """Yields the records of all pages of `list_movements`. `limit` is the size of a page."""
        return self._records("listMovements", "GET", "/v1/movement", {"type": type, "include": include, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}, "movements")

    def cancel_all_orders(self, *, symbol: str | None = None, idempotency_key: str | None = None, first_attempt_day: str | None = None) -> CancelledAll:
        """Cancels all open orders."""
        return cast("CancelledAll", self._call("cancelAllOrders", "DELETE", "/v1/order", {"symbol": symbol}, takes_key=True, key=idempotency_key, takes_day=True, day=first_attempt_day))

    def list_orders(self, *, status: OrderFilter | None = None, symbol: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Orders:
        """Lists orders."""
        return cast("Orders", self._call("listOrders", "GET", "/v1/order", {"status": status, "symbol": symbol, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}))

    def iter_orders(self, *, status: OrderFilter | None = None, symbol: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Iterator[Order]:
        """Yields the records of all pages of `list_orders`. `limit` is the size of a page."""
        return self._records("listOrders", "GET", "/v1/order", {"status": status, "symbol": symbol, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}, "orders")

    def place_order(self, body: NewOrder, *, idempotency_key: str | None = None, first_attempt_day: str | None = None) -> Order:
        """Enters an order."""
        return cast("Order", self._call("placeOrder", "POST", "/v1/order", body=body, takes_key=True, key=idempotency_key, takes_day=True, day=first_attempt_day))

    def batch_orders(self, body: Batch, *, first_attempt_day: str | None = None) -> BatchResults:
        """Carries out several requests."""
        return cast("BatchResults", self._call("batchOrders", "POST", "/v1/order/batch", body=body, takes_day=True, day=first_attempt_day))

    def cancel_order_by_client_order_id(self, client_order_id: str, *, idempotency_key: str | None = None, first_attempt_day: str | None = None) -> Order:
        """Cancels an order by its client order id."""
        return cast("Order", self._call("cancelOrderByClientOrderId", "DELETE", f"/v1/order/byClientOrderId/{quote(client_order_id, safe='')}", takes_key=True, key=idempotency_key, takes_day=True, day=first_attempt_day))

    def get_order_by_client_order_id(self, client_order_id: str, *, first_attempt_day: str | None = None) -> Order:
        """Shows an order by its client order id."""
        return cast("Order", self._call("getOrderByClientOrderId", "GET", f"/v1/order/byClientOrderId/{quote(client_order_id, safe='')}", takes_day=True, day=first_attempt_day))

    def change_order_by_client_order_id(self, client_order_id: str, body: Change, *, idempotency_key: str | None = None, first_attempt_day: str | None = None) -> Order:
        """Changes an order by its client order id."""
        return cast("Order", self._call("changeOrderByClientOrderId", "PUT", f"/v1/order/byClientOrderId/{quote(client_order_id, safe='')}", body=body, takes_key=True, key=idempotency_key, takes_day=True, day=first_attempt_day))

    def cancel_all_orders_after(self, body: CancelAllAfter) -> Countdown:
        """Sets a dead man's switch, which cancels all open orders unless renewed within the timeout."""
        return cast("Countdown", self._call("cancelAllOrdersAfter", "POST", "/v1/order/cancelAllAfter", body=body))

    def cancel_order(self, id: str, *, idempotency_key: str | None = None, first_attempt_day: str | None = None) -> Order:
        """Cancels an order."""
        return cast("Order", self._call("cancelOrder", "DELETE", f"/v1/order/{quote(id, safe='')}", takes_key=True, key=idempotency_key, takes_day=True, day=first_attempt_day))

    def get_order(self, id: str) -> Order:
        """Shows an order."""
        return cast("Order", self._call("getOrder", "GET", f"/v1/order/{quote(id, safe='')}"))

    def change_order(self, id: str, body: Change, *, idempotency_key: str | None = None, first_attempt_day: str | None = None) -> Order:
        """Changes an order. It keeps its place in the book if only its quantity falls."""
        return cast("Order", self._call("changeOrder", "PUT", f"/v1/order/{quote(id, safe='')}", body=body, takes_key=True, key=idempotency_key, takes_day=True, day=first_attempt_day))

    def list_participant_executions(self, *, symbol: str | None = None, order_id: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Executions:
        """Lists the executions of all keys and sessions of the key's participant, of any day."""
        return cast("Executions", self._call("listParticipantExecutions", "GET", "/v1/participant/execution", {"symbol": symbol, "orderId": order_id, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}))

    def iter_participant_executions(self, *, symbol: str | None = None, order_id: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Iterator[Fill]:
        """Yields the records of all pages of `list_participant_executions`. `limit` is the size of a page."""
        return self._records("listParticipantExecutions", "GET", "/v1/participant/execution", {"symbol": symbol, "orderId": order_id, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}, "executions")

    def turn_kill_switch(self, body: KillSwitch, *, idempotency_key: str | None = None) -> CancelledAll:
        """Turns the participant's own kill switch on or off."""
        return cast("CancelledAll", self._call("turnKillSwitch", "POST", "/v1/participant/killSwitch", body=body, takes_key=True, key=idempotency_key))

    def cancel_participant_orders(self, *, idempotency_key: str | None = None) -> CancelledAll:
        """Cancels the open orders of all keys and sessions of the key's participant."""
        return cast("CancelledAll", self._call("cancelParticipantOrders", "DELETE", "/v1/participant/order", takes_key=True, key=idempotency_key))

    def list_participant_orders(self, *, status: OrderFilter | None = None, symbol: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Orders:
        """Lists the orders of all keys and sessions of the key's participant."""
        return cast("Orders", self._call("listParticipantOrders", "GET", "/v1/participant/order", {"status": status, "symbol": symbol, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}))

    def iter_participant_orders(self, *, status: OrderFilter | None = None, symbol: str | None = None, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, after: str | None = None) -> Iterator[Order]:
        """Yields the records of all pages of `list_participant_orders`. `limit` is the size of a page."""
        return self._records("listParticipantOrders", "GET", "/v1/participant/order", {"status": status, "symbol": symbol, "startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "after": after}, "orders")

    def cancel_participant_order(self, id: str, *, idempotency_key: str | None = None) -> CancelledAll:
        """Cancels an order of any key or session of the key's participant."""
        return cast("CancelledAll", self._call("cancelParticipantOrder", "DELETE", f"/v1/participant/order/{quote(id, safe='')}", takes_key=True, key=idempotency_key))

    def list_positions(self, *, symbol: str | None = None, account: str | None = None, limit: int | None = None, after: str | None = None) -> ContractPositions:
        """Lists the open positions in contracts."""
        return cast("ContractPositions", self._call("listPositions", "GET", "/v1/position", {"symbol": symbol, "account": account, "limit": limit, "after": after}))

    def iter_positions(self, *, symbol: str | None = None, account: str | None = None, limit: int | None = None, after: str | None = None) -> Iterator[ContractPosition]:
        """Yields the records of all pages of `list_positions`. `limit` is the size of a page."""
        return self._records("listPositions", "GET", "/v1/position", {"symbol": symbol, "account": account, "limit": limit, "after": after}, "positions")

    def list_closed_positions(self, *, symbol: str | None = None, limit: int | None = None, before: str | None = None) -> ClosedPositions:
        """Lists what settlements and fills have closed of positions in contracts, with its cost, payment and result."""
        return cast("ClosedPositions", self._call("listClosedPositions", "GET", "/v1/position/closed", {"symbol": symbol, "limit": limit, "before": before}))

    def iter_closed_positions(self, *, symbol: str | None = None, limit: int | None = None, before: str | None = None) -> Iterator[ClosedPosition]:
        """Yields the records of all pages of `list_closed_positions`. `limit` is the size of a page."""
        return self._records("listClosedPositions", "GET", "/v1/position/closed", {"symbol": symbol, "limit": limit, "before": before}, "positions")

    def get_time(self) -> ServerTime:
        """Gives the server's time."""
        return cast("ServerTime", self._call("getTime", "GET", "/v1/time"))

    def list_wallet_accounts(self, *, prefix: str | None = None, metadata_key: str | None = None, metadata_value: str | None = None, limit: int | None = None, before: str | None = None, at: Time | None = None, seq: int | str | None = None, basis: str | None = None, min_seq: int | str | None = None, consistent: bool | None = None) -> WalletAccounts:
        """Lists the accounts of this key's owner."""
        return cast("WalletAccounts", self._call("listWalletAccounts", "GET", "/v1/wallet/accounts", {"prefix": prefix, "metadata_key": metadata_key, "metadata_value": metadata_value, "limit": limit, "before": before, "at": at, "seq": seq, "basis": basis, "min_seq": min_seq, "consistent": consistent}))

    def iter_wallet_accounts(self, *, prefix: str | None = None, metadata_key: str | None = None, metadata_value: str | None = None, limit: int | None = None, before: str | None = None, at: Time | None = None, seq: int | str | None = None, basis: str | None = None, min_seq: int | str | None = None, consistent: bool | None = None) -> Iterator[WalletAccount]:
        """Yields the records of all pages of `list_wallet_accounts`. `limit` is the size of a page."""
        return self._records("listWalletAccounts", "GET", "/v1/wallet/accounts", {"prefix": prefix, "metadata_key": metadata_key, "metadata_value": metadata_value, "limit": limit, "before": before, "at": at, "seq": seq, "basis": basis, "min_seq": min_seq, "consistent": consistent}, "accounts")

    def open_wallet_account(self, body: NewAccount) -> OpenedAccount:
        """Opens an account."""
        return cast("OpenedAccount", self._call("openWalletAccount", "POST", "/v1/wallet/accounts", body=body))

    def get_wallet_account(self, account: str, *, at: Time | None = None, seq: int | str | None = None, basis: str | None = None, min_seq: int | str | None = None, consistent: bool | None = None) -> WalletAccount:
        """Shows an account, at present or at a past moment."""
        return cast("WalletAccount", self._call("getWalletAccount", "GET", f"/v1/wallet/accounts/{quote(account, safe='')}", {"at": at, "seq": seq, "basis": basis, "min_seq": min_seq, "consistent": consistent}))

    def list_wallet_history(self, account: str, *, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, seq: int | str | None = None, basis: str | None = None, min_seq: int | str | None = None, consistent: bool | None = None) -> Postings:
        """Lists the changes of an account's balances."""
        return cast("Postings", self._call("listWalletHistory", "GET", f"/v1/wallet/accounts/{quote(account, safe='')}/history", {"startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "seq": seq, "basis": basis, "min_seq": min_seq, "consistent": consistent}))

    def iter_wallet_history(self, account: str, *, start_time: Time | None = None, end_time: Time | None = None, limit: int | None = None, before: str | None = None, seq: int | str | None = None, basis: str | None = None, min_seq: int | str | None = None, consistent: bool | None = None) -> Iterator[PostingView]:
        """Yields the records of all pages of `list_wallet_history`. `limit` is the size of a page."""
        return self._records("listWalletHistory", "GET", f"/v1/wallet/accounts/{quote(account, safe='')}/history", {"startTime": start_time, "endTime": end_time, "limit": limit, "before": before, "seq": seq, "basis": basis, "min_seq": min_seq, "consistent": consistent}, "postings")

    def set_wallet_account_limits(self, account: str, body: NewLimits, *, idempotency_key: str | None = None) -> Executed:
        """Replaces the limits of a balance. The key needs `manage_accounts`."""
        return cast("Executed", self._call("setWalletAccountLimits", "POST", f"/v1/wallet/accounts/{quote(account, safe='')}/limits", body=body, takes_key=True, key=idempotency_key))

    def set_wallet_account_metadata(self, account: str, body: NewMetadata, *, idempotency_key: str | None = None) -> Executed:
        """Replaces the metadata of an account."""
        return cast("Executed", self._call("setWalletAccountMetadata", "POST", f"/v1/wallet/accounts/{quote(account, safe='')}/metadata", body=body, takes_key=True, key=idempotency_key))

    def set_wallet_account_status(self, account: str, body: NewStatus, *, idempotency_key: str | None = None) -> Executed:
        """Freezes, reopens or closes an account. The key needs `manage_accounts`."""
        return cast("Executed", self._call("setWalletAccountStatus", "POST", f"/v1/wallet/accounts/{quote(account, safe='')}/status", body=body, takes_key=True, key=idempotency_key))

    def transfer_balance(self, body: BalanceTransfer, *, idempotency_key: str | None = None) -> Executed:
        """Transfers money from one account to another, here or in another cluster."""
        return cast("Executed", self._call("transferBalance", "POST", "/v1/wallet/balance_transfer", body=body, takes_key=True, key=idempotency_key))

    def bulk_transfers(self, body: Bulk) -> BulkResults:
        """Executes many requests to the ledger."""
        return cast("BulkResults", self._call("bulkTransfers", "POST", "/v1/wallet/bulk", body=body))

    def execute_group(self, body: Group) -> ExecutedGroup:
        """Executes operations atomically."""
        return cast("ExecutedGroup", self._call("executeGroup", "POST", "/v1/wallet/groups", body=body))

    def list_holds(self, *, account: str | None = None, to_account: str | None = None, limit: int | None = None, before: str | None = None, min_seq: int | str | None = None, consistent: bool | None = None) -> Holds:
        """Lists the open holds that this key's owner has placed, or those towards one of its accounts."""
        return cast("Holds", self._call("listHolds", "GET", "/v1/wallet/holds", {"account": account, "to_account": to_account, "limit": limit, "before": before, "min_seq": min_seq, "consistent": consistent}))

    def iter_holds(self, *, account: str | None = None, to_account: str | None = None, limit: int | None = None, before: str | None = None, min_seq: int | str | None = None, consistent: bool | None = None) -> Iterator[TransferView]:
        """Yields the records of all pages of `list_holds`. `limit` is the size of a page."""
        return self._records("listHolds", "GET", "/v1/wallet/holds", {"account": account, "to_account": to_account, "limit": limit, "before": before, "min_seq": min_seq, "consistent": consistent}, "holds")

    def hold_balance(self, body: NewHold, *, idempotency_key: str | None = None) -> Executed:
        """Reserves money for a transfer."""
        return cast("Executed", self._call("holdBalance", "POST", "/v1/wallet/holds", body=body, takes_key=True, key=idempotency_key))

    def post_hold(self, transaction_id: str, body: PostHold | None = None, *, idempotency_key: str | None = None) -> Executed:
        """Transfers reserved money, or a part of it."""
        return cast("Executed", self._call("postHold", "POST", f"/v1/wallet/holds/{quote(transaction_id, safe='')}/post", body=body, takes_key=True, key=idempotency_key))

    def void_hold(self, transaction_id: str, body: VoidHold | None = None, *, idempotency_key: str | None = None) -> Executed:
        """Releases reserved money."""
        return cast("Executed", self._call("voidHold", "POST", f"/v1/wallet/holds/{quote(transaction_id, safe='')}/void", body=body, takes_key=True, key=idempotency_key))

    def check_import(self, body: ImportCheckRequest, *, min_seq: int | str | None = None, consistent: bool | None = None) -> ImportCheck:
        """Looks up many ids and accounts before an import. It changes nothing, but needs the scope `transfer`."""
        return cast("ImportCheck", self._call("checkImport", "POST", "/v1/wallet/import_check", {"min_seq": min_seq, "consistent": consistent}, body=body))

    def list_wallet_postings(self, *, after: str | None = None, start_time: Time | None = None, end_time: Time | None = None, account: str | None = None, accounts: str | None = None, code: int | None = None, reference: str | None = None, metadata_key: str | None = None, metadata_value: str | None = None, include: str | None = None, limit: int | None = None, min_seq: int | str | None = None, consistent: bool | None = None, history: str | None = None) -> Postings:
        """Lists or searches the changes of all accounts of this key's owner, in the order of the log."""
        return cast("Postings", self._call("listWalletPostings", "GET", "/v1/wallet/postings", {"after": after, "startTime": start_time, "endTime": end_time, "account": account, "accounts": accounts, "code": code, "reference": reference, "metadata_key": metadata_key, "metadata_value": metadata_value, "include": include, "limit": limit, "min_seq": min_seq, "consistent": consistent, "history": history}))

    def iter_wallet_postings(self, *, after: str | None = None, start_time: Time | None = None, end_time: Time | None = None, account: str | None = None, accounts: str | None = None, code: int | None = None, reference: str | None = None, metadata_key: str | None = None, metadata_value: str | None = None, include: str | None = None, limit: int | None = None, min_seq: int | str | None = None, consistent: bool | None = None, history: str | None = None) -> Iterator[PostingView]:
        """Yields the records of all pages of `list_wallet_postings`. `limit` is the size of a page."""
        return self._records("listWalletPostings", "GET", "/v1/wallet/postings", {"after": after, "startTime": start_time, "endTime": end_time, "account": account, "accounts": accounts, "code": code, "reference": reference, "metadata_key": metadata_key, "metadata_value": metadata_value, "include": include, "limit": limit, "min_seq": min_seq, "consistent": consistent, "history": history}, "postings")

    def get_wallet_sums(self, *, prefix: str | None = None, at: Time | None = None, seq: int | str | None = None, basis: str | None = None, min_seq: int | str | None = None, consistent: bool | None = None) -> WalletSums:
        """Sums the balances of named accounts at one position of the log: the owner's, or for a custodian everybody's."""
        return cast("WalletSums", self._call("getWalletSums", "GET", "/v1/wallet/sums", {"prefix": prefix, "at": at, "seq": seq, "basis": basis, "min_seq": min_seq, "consistent": consistent}))

    def transfer_legs(self, body: LegsTransfer, *, idempotency_key: str | None = None) -> Executed:
        """Transfers money between several accounts at once."""
        return cast("Executed", self._call("transferLegs", "POST", "/v1/wallet/transfers", body=body, takes_key=True, key=idempotency_key))

    def cancel_transfer(self, transaction_id: str) -> TransferView:
        """Blocks future requests with this id, and shows the outcome if one was already executed."""
        return cast("TransferView", self._call("cancelTransfer", "DELETE", f"/v1/wallet/transfers/{quote(transaction_id, safe='')}"))

    def get_transfer(self, transaction_id: str, *, min_seq: int | str | None = None, consistent: bool | None = None) -> TransferView:
        """Shows a request's outcome."""
        return cast("TransferView", self._call("getTransfer", "GET", f"/v1/wallet/transfers/{quote(transaction_id, safe='')}", {"min_seq": min_seq, "consistent": consistent}))

    def reverse_transfer(self, transaction_id: str, body: NewReversal | None = None) -> Executed:
        """Reverses a transfer or a posted hold, at most once."""
        return cast("Executed", self._call("reverseTransfer", "POST", f"/v1/wallet/transfers/{quote(transaction_id, safe='')}/reverse", body=body))
