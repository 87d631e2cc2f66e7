"""Runs a program whose ccxt knows Lockstep: python -m lockstep_client.ccxt MODULE [ARGUMENTS], as in `freqtrade trade`."""

import runpy
import sys

from . import register

if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
    sys.exit(__doc__)
register()
del sys.argv[0]
runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
