"""Calls the ccxt adapter for a test in Rust. Each line of input is a method with its arguments, and gets one line of JSON."""

import json
import os
import sys

from lockstep_client.ccxt import lockstep

exchange = lockstep({"urls": {"api": os.environ["API"]}, "apiKey": os.environ["TOKEN"], "timeout": 120_000, "enableRateLimit": False})
for line in sys.stdin:
    method, *arguments = json.loads(line)
    print(json.dumps(getattr(exchange, method)(*arguments)), flush=True)
