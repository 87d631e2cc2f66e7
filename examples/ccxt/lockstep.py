"""Lockstep for ccxt (https://github.com/ccxt/ccxt): trade by the same calls as on any other exchange.

    from lockstep import lockstep
    exchange = lockstep({"urls": {"api": "http://127.0.0.1:8080"}, "apiKey": TOKEN})
    exchange.create_order("AMZN/USD", "limit", "buy", 10, 200)

An order without `timeInForce` lasts for the trading day. Histories take `since`, `limit`, and the params `until` and `paginate`.
This file is frozen: it keeps working for the programs that import it, but gains no new features. New programs should use
`lockstep_client.ccxt` (docs/reference/clients.md).
"""

import os
from decimal import Decimal
from itertools import islice
from urllib.parse import quote

from ccxt.base.decimal_to_precision import TICK_SIZE
from ccxt.base.errors import (
    AuthenticationError,
    BadRequest,
    BadSymbol,
    BaseError,
    ExchangeError,
    ExchangeNotAvailable,
    InsufficientFunds,
    InvalidOrder,
    OrderImmediatelyFillable,
    OrderNotFound,
    PermissionDenied,
    RateLimitExceeded,
    RequestTimeout,
)
from ccxt.base.exchange import Exchange

PAGE = 1000
BATCH = 20
TIMES_IN_FORCE = {
    "DAY": "day", "GTC": "goodTillCancel", "GTD": "goodTillDate", "IOC": "immediateOrCancel", "FOK": "fillOrKill",
    "OPG": "atTheOpen", "CLS": "atTheClose",
}
SELF_TRADE = {"NONE": "allow", "EXPIRE_TAKER": "cancelNewest", "EXPIRE_MAKER": "cancelOldest", "EXPIRE_BOTH": "cancelBoth"}


def is_unknown(problem):
    """Whether the request may have been executed despite this problem. A web node sends 503 only before it executes anything."""
    return (problem["status"] >= 500 and problem["status"] != 503) or problem["code"] in ("requestInProgress", "tradingDayEnded")


def stands(trade):
    """Programs add up trades, and ccxt has no way to mark one that the exchange has undone."""
    return trade["state"] != "busted"


class lockstep(Exchange):
    session_pid = os.getpid()

    def describe(self):
        calls = [
            "cancelAllOrders", "cancelAllOrdersAfter", "cancelOrder", "createMarketBuyOrderWithCost", "createMarketOrderWithCost",
            "createMarketSellOrderWithCost", "createOrder", "createOrders", "createPostOnlyOrder", "editOrder", "fetchBalance",
            "fetchClosedOrders", "fetchLedger", "fetchMarkets", "fetchMyTrades", "fetchOHLCV", "fetchOpenOrders", "fetchOrder",
            "fetchOrderBook", "fetchOrders", "fetchTicker", "fetchTickers", "fetchTime", "fetchTrades",
        ]
        return self.deep_extend(super().describe(), {
            "id": "lockstep",
            "name": "Lockstep",
            "version": "v1",
            "rateLimit": 5,
            "has": {"spot": True, **dict.fromkeys(calls, True)},
            "urls": {"api": "http://127.0.0.1:8080"},
            "requiredCredentials": {"apiKey": True, "secret": False},
            "timeframes": {name: name for name in ["1s", "1m", "5m", "15m", "1h", "4h", "1d", "1w", "1M"]},
            "precisionMode": TICK_SIZE,
            "exceptions": {"exact": {
                "unauthorized": AuthenticationError,
                "notPermitted": PermissionDenied, "notVerified": PermissionDenied, "tradingStopped": PermissionDenied,
                "insufficientFunds": InsufficientFunds, "insufficientShares": InsufficientFunds,
                "unknownSymbol": BadSymbol, "wouldMatch": OrderImmediatelyFillable,
                "unknownOrder": OrderNotFound, "orderFinished": OrderNotFound,
                "tooManyRequests": RateLimitExceeded, "exchangeBusy": RateLimitExceeded,
                "notCurrent": ExchangeNotAvailable, "exchangeUnreachable": ExchangeNotAvailable,
                "outcomeUnknown": RequestTimeout, "tradingDayEnded": RequestTimeout,
            }},
        })

    # -- requests ----------------------------------------------------------------------------------------------

    def call(self, method, path, params=None):
        if self.synchronous and self.session and self.session_pid != os.getpid():
            # Forked workers that shared their parent's sockets would read each other's responses. The session reconnects.
            self.session.close()
            self.session_pid = os.getpid()
        public = path == "time" or path.startswith("marketdata/")
        return self.request(path, "public" if public else "private", method, params or {})

    def sign(self, path, api="public", method="GET", params={}, headers=None, body=None):
        url = f"{self.urls['api']}/{self.version}/{self.implode_params(path, params)}"
        headers = {"First-Attempt-Day": params["firstAttemptDay"]} if params.get("firstAttemptDay") else {}
        params = self.omit(params, [*self.extract_params(path), "firstAttemptDay"])
        if api not in ("public", ["public"]):
            self.check_required_credentials()
            headers["Authorization"] = f"Bearer {self.apiKey}"
        if method in ("POST", "PUT"):
            body = self.json(params)
            headers["Content-Type"] = "application/json"
        elif params:
            url += "?" + self.urlencode(params)
        return {"url": url, "method": method, "body": body, "headers": headers}

    def handle_errors(self, code, reason, url, method, headers, body, response, request_headers, request_body):
        is_problem = isinstance(response, dict) and {"status", "code", "detail"} <= response.keys()
        is_result = isinstance(response, dict) and code < 300
        # A proxy may have passed the request on, whatever its own status says.
        if method != "GET" and not is_result and (not is_problem or is_unknown(response)):
            raise RequestTimeout(f"{self.id} {method} {url} may have been executed: {code} {body}")
        if code < 400 or not isinstance(response, dict):
            return None
        text = f"{self.id} {response.get('detail')} ({response.get('code')})"
        self.throw_exactly_matched_exception(self.exceptions["exact"], response.get("code"), text)
        raise (InvalidOrder if code == 422 else BadRequest if code < 500 else ExchangeError)(text)

    def records(self, path, name, request, size=PAGE):
        """Yields the records of a list: the newest first, or the oldest if the request has `after`."""
        cursor = "after" if "after" in request else "before"
        while True:
            page = self.call("GET", path, {**request, "limit": min(size, PAGE)})
            yield from page[name]
            if not page.get("next"):
                return
            request = {**request, cursor: page["next"]}

    def period(self, since, params):
        """The request for ccxt's `since` and `until`, which both belong to the period."""
        request = self.omit(params, ["until", "paginate"])
        if since is not None:
            request["startTime"] = since
        if params.get("until") is not None:
            request["endTime"] = params["until"] + 1
        return request

    def history(self, path, name, since, limit, params, keep=lambda record: True):
        """The first records from `since` on, or without it the last ones; the oldest first."""
        if limit is None and not params.get("paginate"):
            limit = 100 if since is None else PAGE
        request = {**self.period(since, params), **({} if since is None else {"after": 0})}
        found = filter(keep, self.records(path, name, request, limit + 1 if limit else PAGE))
        return list(islice(found, limit))[::-1] if since is None else self.first(found, limit, "time")

    @staticmethod
    def first(records, limit, time):
        """The first `limit` records. Programs continue at the last timestamp plus one, so a page never ends within a millisecond:
        it is shorter instead, or longer if one millisecond has more than `limit` records."""
        page: list[dict] = []
        for record in records:
            if limit and len(page) >= limit:
                if record[time] != page[-1][time]:
                    break
                if record[time] != page[0][time]:
                    return [earlier for earlier in page if earlier[time] != record[time]]
            page.append(record)
        return page

    # -- the market --------------------------------------------------------------------------------------------

    def fetch_time(self, params={}):
        return self.call("GET", "time", params)["time"]

    def fetch_markets(self, params={}):
        return [self.parse_market(listing) for listing in self.call("GET", "marketdata/instruments", params)["instruments"]]

    def parse_market(self, listing):
        quote = listing["currency"] or "USD"
        base = listing["symbol"].removesuffix("-" + quote)
        return self.safe_market_structure({
            "id": listing["symbol"], "symbol": f"{base}/{quote}", "base": base, "quote": quote, "baseId": base, "quoteId": quote,
            "type": "spot", "spot": True, "margin": False, "swap": False, "future": False, "option": False, "contract": False,
            "active": listing["phase"] == "continuous",
            "maker": self.parse_number(listing["makerFee"]), "taker": self.parse_number(listing["takerFee"]),
            "precision": {"amount": self.parse_number(listing["lot"]), "price": self.parse_number(listing["tick"])},
            "limits": {
                "amount": {"min": self.parse_number(listing["lot"]), "max": None},
                "price": {"min": self.parse_number(listing["tick"]), "max": None},
                "cost": {"min": None, "max": None},
            },
            "info": listing,
        })

    def fetch_order_book(self, symbol, limit=None, params={}):
        self.load_markets()
        request = {"symbol": self.market_id(symbol), **({"depth": min(limit, 500)} if limit else {}), **params}
        book = self.call("GET", "marketdata/orderBook/L2", request)
        return {**self.parse_order_book(book, symbol), "nonce": book["seq"]}

    def fetch_trades(self, symbol, since=None, limit=None, params={}):
        self.load_markets()
        trades = self.history("marketdata/trades", "trades", since, limit, {"symbol": self.market_id(symbol), **params}, stands)
        return [self.parse_trade(trade, self.market(symbol)) for trade in trades]

    def fetch_ohlcv(self, symbol, timeframe="1m", since=None, limit=None, params={}):
        self.load_markets()
        request = {"symbol": self.market_id(symbol), "resolution": self.timeframes[timeframe], **self.period(since, params)}
        wanted = limit or (float("inf") if params.get("paginate") else 500)
        candles: list[dict] = []
        while (size := min(wanted - len(candles), PAGE)) > 0:
            if since is not None:
                request["after"] = candles[-1]["time"] if candles else 0
            elif candles:
                request["endTime"] = candles[0]["time"]
            page = self.call("GET", "marketdata/candles", {**request, "limit": size})["candles"]
            candles = page + candles if since is None else candles + page
            if len(page) < size:
                break
        return self.parse_ohlcvs(candles, self.market(symbol), timeframe, since, limit)

    def parse_ohlcv(self, candle, market=None):
        return [candle["time"], *(float(candle[name]) for name in ["open", "high", "low", "close", "volume"])]

    def fetch_ticker(self, symbol, params={}):
        self.load_markets()
        tickers = self.call("GET", "marketdata/ticker", {"symbol": self.market_id(symbol), **params})["tickers"]
        return self.parse_ticker(tickers[0], self.market(symbol))

    def fetch_tickers(self, symbols=None, params={}):
        self.load_markets()
        tickers = self.call("GET", "marketdata/ticker", params)["tickers"]
        parsed = [self.parse_ticker(ticker, self.safe_market(ticker["symbol"])) for ticker in tickers]
        return self.filter_by_array_tickers(parsed, "symbol", self.market_symbols(symbols))

    def parse_ticker(self, ticker, market=None):
        bid, ask = ticker["bid"] or [None, None], ticker["ask"] or [None, None]
        return self.safe_ticker({
            "symbol": market["symbol"], "timestamp": ticker["time"], "datetime": self.iso8601(ticker["time"]),
            "bid": bid[0], "bidVolume": bid[1], "ask": ask[0], "askVolume": ask[1],
            "open": ticker["open"], "high": ticker["high"], "low": ticker["low"], "close": ticker["last"], "last": ticker["last"],
            "change": ticker["change"], "percentage": ticker["changePercent"], "baseVolume": ticker["volume"], "info": ticker,
        }, market)

    # -- orders ------------------------------------------------------------------------------------------------

    def order_request(self, symbol, type, side, amount, price=None, params={}):
        market = self.market(symbol)
        request = {"symbol": market["id"], "side": side, "clientOrderId": params.get("clientOrderId") or self.uuid()}
        if params.get("cost") is not None:
            request["amount"] = self.cost_to_precision(symbol, params["cost"])
        else:
            request["quantity"] = self.amount_to_precision(symbol, amount)
        stop = params.get("triggerPrice") or params.get("stopPrice")
        request["orderType"] = {("limit", False): "limit", ("market", False): "market", ("limit", True): "stopLimit",
                                ("market", True): "stop"}[type, stop is not None]
        if type == "limit":
            request["price"] = self.price_to_precision(symbol, price)
        if stop is not None:
            request["stopPrice"] = self.price_to_precision(symbol, stop)
        time_in_force = params.get("timeInForce")
        if params.get("postOnly") or params.get("post_only") or str(time_in_force).upper() == "PO":
            request["postOnly"] = True
        if time_in_force is not None and str(time_in_force).upper() != "PO":
            request["timeInForce"] = TIMES_IN_FORCE.get(str(time_in_force).upper(), time_in_force)
            if request["timeInForce"] not in TIMES_IN_FORCE.values():
                raise InvalidOrder(f"{self.id} timeInForce must be PO or one of {', '.join(TIMES_IN_FORCE)}")
        if prevention := params.get("selfTradePrevention"):
            request["selfTradePrevention"] = SELF_TRADE.get(prevention, prevention)
        own = ["clientOrderId", "cost", "triggerPrice", "stopPrice", "postOnly", "post_only", "timeInForce", "selfTradePrevention"]
        return {**request, **self.omit(params, own)}

    def create_order(self, symbol, type, side, amount, price=None, params={}):
        self.load_markets()
        order = self.call("POST", "order", self.order_request(symbol, type, side, amount, price, params))
        return self.parse_order(order, self.market(symbol))

    def create_market_order_with_cost(self, symbol, side, cost, params={}):
        return self.create_order(symbol, "market", side, None, None, {**params, "cost": cost})

    def create_market_buy_order_with_cost(self, symbol, cost, params={}):
        return self.create_market_order_with_cost(symbol, "buy", cost, params)

    def create_market_sell_order_with_cost(self, symbol, cost, params={}):
        return self.create_market_order_with_cost(symbol, "sell", cost, params)

    def create_orders(self, orders, params={}):
        self.load_markets()
        places = [{"place": self.order_request(order.get("symbol"), order.get("type"), order.get("side"), order.get("amount"),
                                               order.get("price"), order.get("params", {}))} for order in orders]
        results: list[dict] = []
        for at in range(0, len(places), BATCH):
            batch = places[at:at + BATCH]
            try:
                results += (self.call("POST", "order/batch", {"requests": batch, **params}))["results"]
            except BaseError as error:
                if not results:
                    raise
                # Raising would hide the orders that earlier batches have placed.
                is_rejected = isinstance(error, (AuthenticationError, BadRequest, InvalidOrder, RateLimitExceeded))
                results += [{"error": {"status": 400 if is_rejected else 504, "code": type(error).__name__, "detail": str(error)}}] * len(batch)
        return [self.parse_placement(place["place"], result) for place, result in zip(places, results, strict=True)]

    def parse_placement(self, request, result):
        """An order whose outcome is unknown has no status. Its `clientOrderId` lets the program look it up."""
        if "order" in result:
            return self.parse_order(result["order"])
        status = None if is_unknown(result["error"]) else "rejected"
        return self.safe_order({"status": status, "clientOrderId": request["clientOrderId"], "info": result["error"]})

    def call_order(self, method, id, params):
        """Names an order by its id or, without one, by the param `clientOrderId`."""
        path, name = ("order/{id}", id) if id or not params.get("clientOrderId") else ("order/byClientOrderId/{id}", params["clientOrderId"])
        return self.call(method, path, {"id": quote(str(name), safe=""), **self.omit(params, "clientOrderId")})

    def edit_order(self, id, symbol, type, side, amount=None, price=None, params={}):
        self.load_markets()
        request = dict(params)
        if amount is not None:
            request["quantity"] = self.amount_to_precision(symbol, amount)
        if price is not None:
            request["price"] = self.price_to_precision(symbol, price)
        return self.parse_order(self.call_order("PUT", id, request), self.market(symbol))

    def cancel_order(self, id, symbol=None, params={}):
        self.load_markets()
        return self.parse_order(self.call_order("DELETE", id, params))

    def cancel_all_orders(self, symbol=None, params={}):
        self.load_markets()
        request = {"symbol": self.market_id(symbol)} if symbol else {}
        return [self.safe_order({"info": self.call("DELETE", "order", {**request, **params})})]

    def cancel_all_orders_after(self, timeout, params={}):
        return self.call("POST", "order/cancelAllAfter", {"timeout": timeout, **params})

    def fetch_order(self, id, symbol=None, params={}):
        self.load_markets()
        return self.parse_order(self.call_order("GET", id, params))

    def fetch_orders(self, symbol=None, since=None, limit=None, params={}):
        self.load_markets()
        request = {"status": "all", **({"symbol": self.market_id(symbol)} if symbol else {}), **self.period(since, params)}
        # Programs take an open order that is missing here for finished.
        if limit is None and since is None and request["status"] != "open" and not params.get("paginate"):
            limit = 100
        # Closed orders are listed by the time when they ended, so the first ones to be placed can be anywhere.
        # History belongs to the participant. Programs cancel what `fetch_open_orders` lists, so that has only the key's own.
        path = "order" if request["status"] == "open" else "participant/order"
        orders = self.records(path, "orders", request, limit if limit and since is None else PAGE)
        orders = {order["id"]: order for order in islice(orders, limit if since is None else None)}
        orders = sorted(orders.values(), key=lambda order: int(order["id"]))
        return [self.parse_order(order) for order in self.first(orders, limit, "creationTime")]

    def fetch_open_orders(self, symbol=None, since=None, limit=None, params={}):
        return self.fetch_orders(symbol, since, limit, {"status": "open", **params})

    def fetch_closed_orders(self, symbol=None, since=None, limit=None, params={}):
        return self.fetch_orders(symbol, since, limit, {"status": "closed", **params})

    def parse_order(self, order, market=None):
        statuses = {"new": "open", "partiallyFilled": "open", "filled": "closed", "cancelled": "canceled",
                    "expired": "expired", "rejected": "rejected"}
        lasting = {name: unified for unified, name in TIMES_IN_FORCE.items()}
        market = self.safe_market(order["symbol"], market)
        return self.safe_order({
            "id": order["id"], "clientOrderId": order["clientOrderId"], "symbol": market["symbol"],
            "timestamp": order["creationTime"], "datetime": self.iso8601(order["creationTime"]),
            "type": "market" if order["orderType"] in ("market", "stop") else "limit", "side": order["side"],
            "timeInForce": "PO" if order["postOnly"] else lasting[order["timeInForce"]], "postOnly": order["postOnly"],
            "price": order["price"], "triggerPrice": order["stopPrice"], "average": order["averagePrice"],
            "amount": order["quantity"], "filled": order["filledQuantity"], "remaining": order["remainingQuantity"],
            "status": statuses[order["status"]], "info": order,
        }, market)

    # -- the account -------------------------------------------------------------------------------------------

    def fetch_balance(self, params={}):
        self.load_markets()
        result = {}
        for account in (response := self.call("GET", "account", params))["accounts"][:1]:
            for money in account["balances"]:
                result[money["currency"]] = {"free": money["available"], "used": money["withheld"]}
            for shares in account["positions"]:
                base = self.safe_market(shares["symbol"])["base"]
                result[base] = {"total": shares["quantity"], "used": shares["withheld"]}
        return self.safe_balance({"info": response, **result})

    def fetch_my_trades(self, symbol=None, since=None, limit=None, params={}):
        self.load_markets()
        request = {**({"symbol": self.market_id(symbol)} if symbol else {}), **params}
        return [self.parse_trade(trade) for trade in self.history("participant/execution", "executions", since, limit, request, stands)]

    def parse_trade(self, trade, market=None):
        market = self.safe_market(trade.get("symbol"), market)
        own = "orderId" in trade
        maker = {True: "maker", False: "taker"}.get(trade.get("maker"))
        return self.safe_trade({
            "id": trade["id"], "order": trade.get("orderId"), "symbol": market["symbol"],
            "timestamp": trade["time"], "datetime": self.iso8601(trade["time"]),
            "side": trade["side"] if own else trade["taker"], "takerOrMaker": maker,
            "price": trade["price"], "amount": trade["quantity"],
            "fee": {"cost": trade["fee"], "currency": market["quote"]} if trade.get("fee") else None, "info": trade,
        }, market)

    def fetch_ledger(self, code=None, since=None, limit=None, params={}):
        self.load_markets()
        entries = self.history("movement", "movements", since, limit, params, lambda entry: code in (None, entry["asset"]))
        return [self.safe_ledger_entry(self.ledger_entry(entry), {"code": entry["asset"]}) for entry in entries]

    def ledger_entry(self, entry):
        amount = entry["amount"]
        return {
            "id": entry["id"], "account": entry["account"], "referenceId": entry["tradeId"], "type": entry["type"],
            "direction": "out" if amount.startswith("-") else "in", "amount": self.parse_number(amount.removeprefix("-")),
            "before": self.parse_number(str(Decimal(entry["balance"]) - Decimal(amount))),
            "after": self.parse_number(entry["balance"]), "currency": entry["asset"], "status": "ok",
            "timestamp": entry["time"], "datetime": self.iso8601(entry["time"]), "info": entry,
        }
