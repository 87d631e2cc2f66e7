"""Freqtrade buys and sells once, in the current directory. The argument is the Python that has it. OTHER_TOKEN makes the market."""

import json
import os
import sqlite3
import subprocess
import sys
import time
from pathlib import Path

from lockstep_client import Client

API = os.environ["API"].split()[0]
STRATEGY = """
from freqtrade.strategy import IStrategy

class AtOnce(IStrategy):
    timeframe, stoploss, minimal_roi = "1m", -0.5, {"0": -0.4}
    def populate_indicators(self, dataframe, metadata): return dataframe
    def populate_entry_trend(self, dataframe, metadata): return dataframe.assign(enter_long=1)
    def populate_exit_trend(self, dataframe, metadata): return dataframe
"""
pricing = {"price_side": "other", "use_order_book": True, "order_book_top": 1}
# Without `fiat_display_currency`, Telegram or its API server, it talks to the exchange only.
settings = {
    "dry_run": False, "max_open_trades": 1, "stake_currency": "USD", "stake_amount": 100, "initial_state": "running",
    "entry_pricing": pricing, "exit_pricing": pricing, "pairlists": [{"method": "StaticPairList"}],
    "internals": {"process_throttle_secs": 1}, "db_url": "sqlite:///trades.sqlite", "strategy": "AtOnce",
    "exchange": {"name": "lockstep", "key": os.environ["TOKEN"], "ccxt_config": {"urls": {"api": API}}, "pair_whitelist": ["BTC/USD"]},
}
Path("user_data/strategies").mkdir(parents=True)
Path("user_data/strategies/at_once.py").write_text(STRATEGY)
Path("config.json").write_text(json.dumps(settings))

maker = Client(API, os.environ["OTHER_TOKEN"], patience=120)
for side, price in [("buy", "99"), ("sell", "100")]:
    maker.place_order({"symbol": "XBT", "side": side, "price": price, "quantity": "1000"})


def closed_trade():
    try:
        return sqlite3.connect("file:trades.sqlite?mode=ro", uri=True).execute("select open_rate, close_rate from trades where not is_open").fetchone()
    except sqlite3.OperationalError:
        return None


with subprocess.Popen([sys.argv[1], "-m", "lockstep_client.ccxt", "freqtrade", "trade", "--config", "config.json"]) as bot:
    try:
        # It acts on complete candles, so the market trades until a minute is over.
        for _ in range(300):
            maker.place_order({"symbol": "XBT", "side": "buy", "price": "100", "quantity": "0.01"})
            if closed_trade() or bot.poll() is not None:
                break
            time.sleep(1)
    finally:
        bot.kill()
assert closed_trade() == (100, 99), closed_trade()
