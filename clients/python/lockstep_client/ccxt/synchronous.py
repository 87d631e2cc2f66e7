# Written by clients/generate.py. Do not edit. The source is ccxt/async_support.py.
"""Lockstep for ccxt (https://github.com/ccxt/ccxt): trade by the same calls as on any other exchange.

    exchange = lockstep({"urls": {"api": "http://127.0.0.1:8080"}, "apiKey": TOKEN})
    exchange.create_order("AMZN/USD", "limit", "buy", 10, 200)

An order without `timeInForce` lasts for the trading day, and a stop until it is cancelled.
With the option `contracts`, contracts are futures such as "RAIN/USD:USD", with `fetch_positions` and the param `reduceOnly`. Without
it, they are not among the markets, and their orders and trades are listed under the exchange's own symbols.
Histories take `since`, `limit`, and the params `until` and `paginate`.
`stopLossPrice` with `takeProfitPrice` makes one order with both: it rests at the latter, and its type and price apply once the
former is reached. `trailingPercent` or `trailingAmount` makes a market order a trailing stop.
An order's `fee` and a ticker's `quoteVolume` cost further requests. The options `fetchOrderFees` and `fetchQuoteVolume` turn them off.
Beyond loopback, the key needs an https:// address, unless the option `allowUnencrypted` is set. `cafile` names a private authority.
"""

import os
from contextlib import suppress
from dataclasses import dataclass
from decimal import Decimal
from urllib.parse import quote

from ccxt.base.exchange import Exchange
from ccxt.base.decimal_to_precision import ROUND, TICK_SIZE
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

from .. import cleartext
from ..attempts import NO_DAY

PAGE = 1000
BATCH = 20
DAY_ENDED = "tradingDayEnded"
# A ticker covers 24 hours in steps of five minutes, and the current step.
TICKER_CANDLES = 24 * 12 + 1
TIMES_IN_FORCE = {
    "DAY": "day", "GTC": "goodTillCancel", "GTD": "goodTillDate", "IOC": "immediateOrCancel", "FOK": "fillOrKill",
    "OPG": "atTheOpen", "CLS": "atTheClose",
}
SELF_TRADE = {"NONE": "allow", "EXPIRE_TAKER": "cancelNewest", "EXPIRE_MAKER": "cancelOldest", "EXPIRE_BOTH": "cancelBoth"}
STOP_PARAMS = ["triggerPrice", "stopPrice", "stopLossPrice", "takeProfitPrice", "trailingPercent", "trailingAmount"]


class DayEnded(BaseError):
    """Ends ccxt's retries, which would repeat the same day. `call_dated` decides what the program is told."""


@dataclass
class FirstAttempt:
    """Travels in a request's params, so that ccxt's own retries (`maxRetriesOnFailure`) name the same day and are counted."""

    day: str | None
    attempts: int = 0


def is_unknown(problem):
    """Whether the request may have been executed despite this problem. A web node sends 503 only before it executes anything."""
    return (problem["status"] >= 500 and problem["status"] != 503) or problem["code"] in ("requestInProgress", DAY_ENDED)


def with_day(result, day):
    """Adds the day of the first attempt to a batch's result whose outcome is unknown."""
    is_open = day and "error" in result and is_unknown(result["error"])
    return result | {"error": result["error"] | {"firstAttemptDay": day}} if is_open else result


def stands(trade):
    """Programs add up trades, and ccxt has no way to mark one that the exchange has undone."""
    return trade["state"] != "busted"


def value_of(volume, lots):
    """Returns the value of the first `volume` units of these prices and quantities, or `None` if they have fewer."""
    value = Decimal(0)
    for price, quantity in lots:
        taken = min(volume, Decimal(quantity))
        value, volume = value + Decimal(price) * taken, volume - taken
    return None if volume else format(value, "f")


def take(records, limit):
    """So many records, or with `None` all."""
    taken = []
    for record in records:
        taken.append(record)
        if limit is not None and len(taken) >= limit:
            break
    return taken[:limit]


def each(records):
    for record in records:
        yield record


class lockstep(Exchange):
    session_pid = os.getpid()
    #: The latest `Trading-Day` header. It is `None` before the first response.
    trading_day: str | None = None

    def __init__(self, config={}):
        super().__init__(config)
        if self.synchronous and config.get("cafile"):
            # Only ccxt's asynchronous classes read `cafile`. The others pass one of these, depending on the version, to `requests`.
            self.verify = self.validateServerSsl = os.fspath(config["cafile"])

    def describe(self):
        calls = [
            "cancelAllOrders", "cancelAllOrdersAfter", "cancelOrder", "createMarketBuyOrderWithCost", "createMarketOrderWithCost",
            "createMarketSellOrderWithCost", "createOrder", "createOrders", "createPostOnlyOrder", "createStopLimitOrder",
            "createStopLossOrder", "createStopMarketOrder", "createStopOrder", "createTrailingAmountOrder", "createTrailingPercentOrder",
            "createTriggerOrder", "editOrder", "fetchBalance",
            "fetchClosedOrders", "fetchLedger", "fetchMarkets", "fetchMyTrades", "fetchOHLCV", "fetchOpenOrders", "fetchOrder",
            "fetchOrderBook", "fetchOrders", "fetchPositions", "createReduceOnlyOrder",
            "fetchTicker", "fetchTickers", "fetchTime", "fetchTrades", "fetchTradingFee", "fetchTradingFees",
        ]
        return self.deep_extend(super().describe(), {
            "id": "lockstep",
            "name": "Lockstep",
            "version": "v1",
            "rateLimit": 5,
            "has": {"spot": True, "future": True, **dict.fromkeys(calls, True)},
            "urls": {"api": "http://127.0.0.1:8080"},
            "requiredCredentials": {"apiKey": True, "secret": False},
            "timeframes": {name: name for name in ["1s", "1m", "5m", "15m", "1h", "4h", "1d", "1w", "1M"]},
            "features": {"spot": {"fetchOHLCV": {"limit": PAGE}}},
            "options": {"fetchOrderFees": True, "fetchQuoteVolume": True, "allowUnencrypted": False, "contracts": False},
            "precisionMode": TICK_SIZE,
            "exceptions": {"exact": {
                "unauthorized": AuthenticationError,
                "notPermitted": PermissionDenied, "notVerified": PermissionDenied, "tradingStopped": PermissionDenied,
                "insufficientFunds": InsufficientFunds, "insufficientShares": InsufficientFunds,
                "unknownSymbol": BadSymbol, "wouldMatch": OrderImmediatelyFillable, "stopPriceReached": OrderImmediatelyFillable,
                "unknownOrder": OrderNotFound, "orderFinished": OrderNotFound,
                "tooManyRequests": RateLimitExceeded, "exchangeBusy": RateLimitExceeded, "orderTooOld": RateLimitExceeded,
                "notCurrent": ExchangeNotAvailable, "exchangeUnreachable": ExchangeNotAvailable,
                "outcomeUnknown": RequestTimeout,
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

    def call_dated(self, method, path, params, may_restart=True):
        """Ids of orders expire with the trading day, so every attempt names the day of the first one, and so does an error."""
        day = params.get("firstAttemptDay")
        if not day and method != "GET":
            if self.trading_day is None:
                self.call("GET", "time")
            if not (day := self.trading_day):
                raise ExchangeNotAvailable(NO_DAY)
        # If the caller supplies the day, an earlier call has made an attempt.
        first = FirstAttempt(day or None, 1 if params.get("firstAttemptDay") else 0)
        try:
            return self.call(method, path, {**params, "firstAttemptDay": first}), first
        except DayEnded as ended:
            if may_restart and first.attempts == 1:
                # The only attempt did nothing, and its response has named the new day.
                return self.call_dated(method, path, params, may_restart=False)
            failure = RequestTimeout(str(ended))
        except BaseError as error:
            failure = error
        failure.first_attempt_day = first.day
        raise failure

    def on_rest_response(self, code, reason, url, method, response_headers, *rest):
        self.trading_day = next((value for name, value in response_headers.items() if name.lower() == "trading-day"), self.trading_day)
        return super().on_rest_response(code, reason, url, method, response_headers, *rest)

    def check_encryption(self):
        # ccxt puts `proxyUrl` in front of the address, so the request goes there first.
        addresses = filter(None, [self.urls["api"], self.proxyUrl, self.proxy_url])
        proxy = self.httpProxy or self.http_proxy or self.httpsProxy or self.https_proxy or self.socksProxy or self.socks_proxy
        if not self.options["allowUnencrypted"] and (refusal := cleartext.refusal(addresses, proxy, "the option allowUnencrypted")):
            raise AuthenticationError(f"{self.id} {refusal}")

    def sign(self, path, api="public", method="GET", params={}, headers=None, body=None):
        url = f"{self.urls['api']}/{self.version}/{self.implode_params(path, params)}"
        day = params.get("firstAttemptDay")
        if isinstance(day, FirstAttempt):
            day.attempts += 1
            day = day.day
        headers = {"First-Attempt-Day": day} if day else {}
        params = self.omit(params, [*self.extract_params(path), "firstAttemptDay"])
        if api not in ("public", ["public"]):
            self.check_required_credentials()
            self.check_encryption()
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
        if is_problem and response["code"] == DAY_ENDED:
            raise DayEnded(f"{self.id} {response['detail']} ({DAY_ENDED})")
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
            for record in page[name]:
                yield record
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
        found = (record for record in self.records(path, name, request, limit + 1 if limit else PAGE) if keep(record))
        return (take(found, limit))[::-1] if since is None else self.first(found, limit, "time")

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
        return (self.call("GET", "time", params))["time"]

    def all_pages(self, path: str, name: str, params: dict) -> list[dict]:
        return [record for record in self.records(path, name, {"after": "0", **params})]

    def of_markets(self, path: str, name: str, params: dict) -> list[dict]:
        """Leaves contracts out unless they are asked for, since a program may take them for assets that it owns after buying."""
        return self.all_pages(path, name, {**({} if self.options["contracts"] else {"kind": "spot"}), **params})

    def fetch_markets(self, params={}):
        listings = self.of_markets("marketdata/instruments", "instruments", params)
        tier = self.fee_tier() if any(len(listing.get("feeTiers", [])) > 1 for listing in listings) else 0
        markets, assets = {}, {listing.get("base") for listing in listings}
        for listing in sorted(listings, key=lambda listing: listing.get("delisted", False)):
            market = self.parse_market(listing, tier)
            # Shares are not the asset that their symbol begins with.
            if not listing.get("base") and market["base"] in assets:
                market = self.parse_market(listing | {"base": listing["symbol"]}, tier)
            # Several instruments can trade the same pair.
            if market["symbol"] in markets:
                market["symbol"] = f"{market['id']}/{market['quote']}"
            markets[market["symbol"]] = market
        return list(markets.values())

    def fee_tier(self):
        """That of the key's owner. Markets are public, so they load with any key or none."""
        try:
            return (self.call("GET", "account"))["feeTier"]
        except AuthenticationError:
            return 0

    def fetch_trading_fees(self, params={}):
        fields = ["symbol", "maker", "taker", "percentage", "tierBased", "info"]
        return {market["symbol"]: {field: market[field] for field in fields} for market in self.fetch_markets(params)}

    def fetch_trading_fee(self, symbol, params={}):
        self.load_markets()
        return (self.fetch_trading_fees(params))[self.market(symbol)["symbol"]]

    def price_to_precision(self, symbol, price):
        """Rounds to the tick at this price. `precision.price` has only that of the lowest prices."""
        bands = self.market(symbol)["info"].get("ticks", [])
        ticks = [band["tick"] for band in bands if price is not None and Decimal(band["from"]) <= Decimal(str(price))]
        if len(ticks) < 2:
            return super().price_to_precision(symbol, price)
        return self.decimal_to_precision(price, ROUND, float(ticks[-1]), TICK_SIZE, self.paddingMode)

    def parse_market(self, listing, tier=0):
        tiers = listing.get("feeTiers") or [listing]
        fees = tiers[min(tier, len(tiers) - 1)]
        quote = listing["currency"] or "USD"
        base = listing.get("base") or listing["symbol"].removesuffix("-" + quote)
        market = self.safe_market_structure({
            "id": listing["symbol"], "symbol": f"{base}/{quote}", "base": base, "quote": quote, "baseId": base, "quoteId": quote,
            "type": "spot", "spot": True, "margin": False, "swap": False, "future": False, "option": False, "contract": False,
            "active": listing["phase"] == "continuous",
            "maker": self.parse_number(fees["makerFee"]), "taker": self.parse_number(fees["takerFee"]),
            "percentage": True, "tierBased": len(tiers) > 1, "feeSide": "quote",
            "precision": {"amount": self.parse_number(listing["lot"]), "price": self.parse_number(listing["tick"])},
            "limits": {
                "amount": {"min": self.parse_number(listing["lot"]), "max": None},
                "price": {"min": self.parse_number(listing["tick"]), "max": None},
                "cost": {"min": self.safe_number(listing, "minimumValue"), "max": None},
            },
            "info": listing,
        })
        if contract := listing.get("contract"):
            market["limits"]["price"]["max"] = self.parse_number(contract["cap"])
            market |= {
                "symbol": f"{base}/{quote}:{quote}", "settle": quote, "settleId": quote, "type": "future", "spot": False, "future": True,
                "contract": True, "linear": True, "inverse": False, "contractSize": 1,
                "expiry": contract["expiryTime"], "expiryDatetime": self.iso8601(contract["expiryTime"]),
            }
        return market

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
            page = (self.call("GET", "marketdata/candles", {**request, "limit": size}))["candles"]
            candles = page + candles if since is None else candles + page
            if len(page) < size:
                break
        return self.parse_ohlcvs(candles, self.market(symbol), timeframe, since, limit)

    def parse_ohlcv(self, candle, market=None):
        return [candle["time"], *(float(candle[name]) for name in ["open", "high", "low", "close", "volume"])]

    def fetch_ticker(self, symbol, params={}):
        self.load_markets()
        tickers = (self.call("GET", "marketdata/ticker", {"symbol": self.market_id(symbol), **params}))["tickers"]
        return self.parse_ticker(tickers[0], self.market(symbol), self.quote_volume(tickers[0]))

    def fetch_tickers(self, symbols=None, params={}):
        self.load_markets()
        tickers = self.of_markets("marketdata/ticker", "tickers", params)
        wanted = [ticker for ticker in tickers if not symbols or ticker["symbol"] in self.market_ids(symbols)]
        parsed = [self.parse_ticker(ticker, self.safe_market(ticker["symbol"]), self.quote_volume(ticker)) for ticker in wanted]
        return self.filter_by_array_tickers(parsed, "symbol", self.market_symbols(symbols))

    def quote_volume(self, ticker):
        """The API reports only the base volume. Its value is exact if one page has all its trades, and otherwise estimated from candles."""
        if not (volume := Decimal(ticker["volume"])):
            return "0"
        if not self.options["fetchQuoteVolume"]:
            return None
        request = {"symbol": ticker["symbol"], "endTime": ticker["time"] + 1}
        # The ticker's prices remain useful when the history cannot be read.
        with suppress(BaseError):
            trades = (self.call("GET", "marketdata/trades", {**request, "limit": PAGE}))["trades"]
            if value := value_of(volume, [(trade["price"], trade["quantity"]) for trade in trades if stands(trade)]):
                return value
            bars = (self.call("GET", "marketdata/candles", {**request, "resolution": "5m", "limit": TICKER_CANDLES}))["candles"]
            return value_of(volume, [(sum(Decimal(bar[name]) for name in ("open", "high", "low", "close")) / 4, bar["volume"]) for bar in bars[::-1]])
        return None

    def parse_ticker(self, ticker, market=None, quote_volume=None):
        bid, ask = ticker["bid"] or [None, None], ticker["ask"] or [None, None]
        return self.safe_ticker({
            "symbol": market["symbol"], "timestamp": ticker["time"], "datetime": self.iso8601(ticker["time"]),
            "bid": bid[0], "bidVolume": bid[1], "ask": ask[0], "askVolume": ask[1],
            "open": ticker["open"], "high": ticker["high"], "low": ticker["low"], "close": ticker["last"], "last": ticker["last"],
            "change": ticker["change"], "percentage": ticker["changePercent"], "baseVolume": ticker["volume"],
            "quoteVolume": quote_volume, "info": ticker,
        }, market)

    # -- orders ------------------------------------------------------------------------------------------------

    def trigger(self, params: dict) -> float | str | None:
        """The price that triggers a stop order. An order has only one, so any further price for a stop is an error."""
        triggers = {params[name] for name in ("triggerPrice", "stopPrice") if params.get(name)}
        if len(triggers) > 1:
            raise InvalidOrder(f"{self.id} triggerPrice and stopPrice are the same param: give one of them")
        if triggers and (params.get("stopLossPrice") or params.get("takeProfitPrice")):
            raise InvalidOrder(f"{self.id} an order with a triggerPrice can have no stopLossPrice or takeProfitPrice: place those once it is filled")
        return next(iter(triggers), None)

    def prices(self, symbol: str, limit: float | None, params: dict) -> dict[str, str | int]:
        """Translates an order's limit and ccxt's unified params for stops into the API's fields."""
        stop = self.trigger(params) or params.get("stopLossPrice")
        if (target := params.get("takeProfitPrice")) is None:
            named = {"price": limit, "stopPrice": stop}
        elif params.get("stopLossPrice") is None:
            raise InvalidOrder(f"{self.id} takeProfitPrice needs a stopLossPrice; without one, place a limit order")
        else:
            named = {"price": target, "stopLossPrice": params["stopLossPrice"], "stopLossLimit": limit}
        return self.rounded(symbol, named) | self.distance(symbol, params)

    def changed_prices(self, symbol: str, order: dict, limit: float | None, params: dict) -> dict[str, str | int]:
        """Like `prices`, for an order whose stop-loss waits. A limit of 0 makes the stop-loss execute at the market."""
        target = params.get("takeProfitPrice")
        named = {"price": limit if target is None else target, "stopLossPrice": params.get("stopLossPrice"), "stopPrice": self.trigger(params)}
        # The order's `price` is its take-profit. A program that repeats it does not mean the stop-loss's limit.
        if target is None or limit in (None, target, float(order["price"])):
            return self.rounded(symbol, named)
        return self.rounded(symbol, named) | (self.rounded(symbol, {"stopLossLimit": limit}) if limit else {"stopLossLimit": "0"})

    def rounded(self, symbol: str, prices: dict) -> dict[str, str | int]:
        return {name: self.price_to_precision(symbol, price) for name, price in prices.items() if price is not None}

    def distance(self, symbol: str, params: dict) -> dict[str, str | int]:
        """The API's field for the distance of a trailing stop, if the params have one."""
        fields: dict[str, str | int] = {}
        market = self.market(symbol)
        if params.get("trailingAmount") is not None and len(market["info"].get("ticks", [])) > 1:
            raise InvalidOrder(f"{self.id} {symbol} has a tick that depends on the price: use trailingPercent instead of trailingAmount")
        for param, field, unit in ("trailingPercent", "trailingBasisPoints", "0.01"), ("trailingAmount", "trailingTicks", market["info"]["tick"]):
            if params.get(param) is not None:
                distance, rest = divmod(Decimal(str(params[param])), Decimal(unit))
                if rest or distance < 1:
                    raise InvalidOrder(f"{self.id} {param} must be a positive multiple of {unit}")
                fields[field] = int(distance)
        return fields

    def order_request(self, symbol, type, side, amount, price=None, params={}):
        market, type, side = self.market(symbol), str(type).lower(), str(side).lower()
        if type not in ("limit", "market"):
            raise InvalidOrder(f"{self.id} type must be limit or market; add triggerPrice for a stop order")
        request = {"symbol": market["id"], "side": side, "clientOrderId": params.get("clientOrderId") or self.uuid()}
        if params.get("cost") is not None:
            request["amount"] = self.cost_to_precision(symbol, params["cost"])
        else:
            request["quantity"] = self.amount_to_precision(symbol, amount)
        if type == "limit" and price is None:
            raise InvalidOrder(f"{self.id} a limit order needs a price")
        request |= self.prices(symbol, price if type == "limit" else None, params)
        is_stop = not request.keys().isdisjoint(["stopPrice", "trailingTicks", "trailingBasisPoints"])
        request["orderType"] = {(True, False): "limit", (False, False): "market", (True, True): "stopLimit",
                                (False, True): "stop"}["price" in request, is_stop]
        # A server of 0.6.0 would let a stop last only for the day.
        time_in_force = params.get("timeInForce") or ("GTC" if is_stop else None)
        if params.get("postOnly") or params.get("post_only") or str(time_in_force).upper() == "PO":
            request["postOnly"] = True
        if time_in_force is not None and str(time_in_force).upper() != "PO":
            request["timeInForce"] = TIMES_IN_FORCE.get(str(time_in_force).upper(), time_in_force)
            if request["timeInForce"] not in TIMES_IN_FORCE.values():
                raise InvalidOrder(f"{self.id} timeInForce must be PO or one of {', '.join(TIMES_IN_FORCE)}")
        if prevention := params.get("selfTradePrevention"):
            request["selfTradePrevention"] = SELF_TRADE.get(prevention, prevention)
        own = ["clientOrderId", "cost", *STOP_PARAMS, "postOnly", "post_only", "timeInForce", "selfTradePrevention"]
        return {**request, **self.omit(params, own)}

    def create_order(self, symbol, type, side, amount, price=None, params={}):
        self.load_markets()
        order, _ = self.call_dated("POST", "order", self.order_request(symbol, type, side, amount, price, params))
        return self.order_with_fee(order, self.market(symbol))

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
            results += self.place_batch(places[at:at + BATCH], params, may_raise=not results)
        return self.with_fees([self.parse_placement(place["place"], result) for place, result in zip(places, results, strict=True)])

    def place_batch(self, batch, params, may_raise, may_restart=True):
        """Returns a result for each request. Raising would hide the orders that earlier batches have placed, so only the first may."""
        try:
            answer, first = self.call_dated("POST", "order/batch", {"requests": batch, **params})
        except BaseError as error:
            if may_raise:
                raise
            is_rejected = isinstance(error, (AuthenticationError, BadRequest, InvalidOrder, RateLimitExceeded))
            problem = {"status": 400 if is_rejected else 504, "code": type(error).__name__, "detail": str(error)}
            return [with_day({"error": problem}, getattr(error, "first_attempt_day", None))] * len(batch)
        results = [with_day(result, first.day) for result in answer["results"]]
        late = [at for at, result in enumerate(results) if result.get("error", {}).get("code") == DAY_ENDED]
        if late and may_restart and first.attempts == 1:
            # The only attempt of these requests did nothing, so they can begin again on the new day.
            again = self.place_batch([batch[at] for at in late], params, may_raise=False, may_restart=False)
            for at, result in zip(late, again, strict=True):
                results[at] = result
        return results

    def parse_placement(self, request, result):
        """An order whose outcome is unknown has no status. Its `clientOrderId` lets the program look it up."""
        if "order" in result:
            return self.parse_order(result["order"])
        status = None if is_unknown(result["error"]) else "rejected"
        return self.safe_order({"status": status, "clientOrderId": request["clientOrderId"], "info": result["error"]})

    def call_order(self, method, id, params):
        """Names an order by its id or, without one, by the param `clientOrderId`."""
        path, name = ("order/{id}", id) if id or not params.get("clientOrderId") else ("order/byClientOrderId/{id}", params["clientOrderId"])
        order, _ = self.call_dated(method, path, {"id": quote(str(name), safe=""), **self.omit(params, "clientOrderId")})
        return order

    def edit_order(self, id, symbol, type, side, amount=None, price=None, params={}):
        self.load_markets()
        # These two params mean different fields for a plain stop and for an order with a stop-loss.
        is_ambiguous = params.get("stopLossPrice") is not None or params.get("takeProfitPrice") is not None
        order = self.call_order("GET", id, {"clientOrderId": params.get("clientOrderId")}) if is_ambiguous else {}
        has_stop_loss = order.get("stopLossPrice") is not None
        prices = self.changed_prices(symbol, order, price, params) if has_stop_loss else self.prices(symbol, price, params)
        request = self.omit(params, STOP_PARAMS) | prices
        if amount is not None:
            request["quantity"] = self.amount_to_precision(symbol, amount)
        return self.order_with_fee(self.call_order("PUT", id, request), self.market(symbol))

    def cancel_order(self, id, symbol=None, params={}):
        self.load_markets()
        return self.order_with_fee(self.call_order("DELETE", id, params))

    def cancel_all_orders(self, symbol=None, params={}):
        self.load_markets()
        request = {"symbol": self.market_id(symbol)} if symbol else {}
        cancelled, _ = self.call_dated("DELETE", "order", {**request, **params})
        return [self.safe_order({"info": cancelled})]

    def cancel_all_orders_after(self, timeout, params={}):
        return self.call("POST", "order/cancelAllAfter", {"timeout": timeout, **params})

    def fetch_order(self, id, symbol=None, params={}):
        self.load_markets()
        return self.order_with_fee(self.call_order("GET", id, params))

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
        orders = {order["id"]: order for order in take(orders, limit if since is None else None)}
        orders = sorted(orders.values(), key=lambda order: int(order["id"]))
        return self.with_fees([self.parse_order(order) for order in self.first(each(orders), limit, "creationTime")])

    def fetch_open_orders(self, symbol=None, since=None, limit=None, params={}):
        return self.fetch_orders(symbol, since, limit, {"status": "open", **params})

    def fetch_closed_orders(self, symbol=None, since=None, limit=None, params={}):
        return self.fetch_orders(symbol, since, limit, {"status": "closed", **params})

    def order_with_fee(self, order, market=None):
        return (self.with_fees([self.parse_order(order, market)]))[0]

    def with_fees(self, orders):
        """Adds the fees, which only executions carry. A failed read leaves them unset, since an error would suggest that the order failed."""
        with suppress(BaseError):
            for order in orders:
                if order["filled"] and self.options["fetchOrderFees"] and (fee := self.fee_of(order["info"])):
                    order.update(fee=fee, fees=[fee])
        return orders

    def fee_of(self, order):
        """Counts only the executions that this state of the order includes, because it may have traded again since."""
        cost, missing = Decimal(0), Decimal(order["filledQuantity"])
        for fill in self.records("participant/execution", "executions", {"orderId": order["id"], "after": 0, "startTime": order["creationTime"]}):
            if stands(fill) and missing > 0:
                cost, missing = cost + Decimal(fill.get("fee") or 0), missing - Decimal(fill["quantity"])
        return None if missing else {"cost": self.parse_number(str(cost)), "currency": self.safe_market(order["symbol"])["quote"]}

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
            "stopLossPrice": order.get("stopLossPrice"), "takeProfitPrice": order["price"] if order.get("stopLossTriggered") is False else None,
            "amount": order["quantity"], "filled": order["filledQuantity"], "remaining": order["remainingQuantity"],
            "reduceOnly": bool(order.get("reduceOnly")), "status": statuses[order["status"]], "info": order,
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

    def fetch_positions(self, symbols=None, params={}):
        self.load_markets()
        positions = [self.parse_position(position) for position in self.all_pages("position", "positions", params)]
        return [position for position in positions if not symbols or position["symbol"] in self.market_symbols(symbols)]

    def parse_position(self, position, market=None):
        """A position is paid in full, so its cost is its collateral, and it cannot be liquidated."""
        quantity = Decimal(position["quantity"])
        fields = {"entryPrice": "entryPrice", "markPrice": "markPrice", "notional": "value", "collateral": "cost", "initialMargin": "cost",
                  "unrealizedPnl": "unrealized", "realizedPnl": "realized"}
        return self.safe_position({
            "symbol": self.safe_market(position["symbol"], market)["symbol"], "side": "long" if quantity > 0 else "short",
            "contracts": float(abs(quantity)), "contractSize": 1, "leverage": 1, "marginMode": "isolated", "hedged": False,
            **{unified: self.safe_number(position, own) for unified, own in fields.items()}, "info": position,
        })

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
