"""A web service makes 1,000 transfers through a proxy that spoils responses. The argument is `gunicorn` or `fastapi`.

Each transfer has its own amount and further ones overdraw, so a caller notices if it receives the outcome of another.
"""

import itertools
import json
import os
import socket
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, contextmanager
from decimal import Decimal
from pathlib import Path

import lockstep_client
import urllib3
from lockstep_client import Client, Rejected
from servers import PATIENT, proxy_to

API, TOKEN = os.environ["API"].split()[0], os.environ["TOKEN"]
NUMBERS = range(1, 1112)
COMMANDS = {
    "gunicorn": "gunicorn --preload --workers 4 --threads 2 --timeout 0 --log-level warning --bind fd://{} services:wsgi_service()",
    "fastapi": "uvicorn --factory --log-level warning --fd {} services:fastapi_service",
}


def amount(number):
    return Decimal(number) / 100 if number % 10 else Decimal(10_000_000)


def transfer(service, number):
    return {"transaction_id": f"{service}-{number}", "from_account": "me", "to_account": f"me:{service}", "currency": "USD", "amount": amount(number)}


def wsgi_service():
    client = Client(API, TOKEN, **PATIENT)
    # This call leaves an open connection, which the workers inherit.
    client.get_time()

    def pay(request, respond):
        respond("200 OK", [])
        try:
            outcome = client.transfer_balance(transfer("gunicorn", int(request["PATH_INFO"][1:])))["Transaction_id"]
        except Rejected as rejection:
            outcome = rejection.code
        return [json.dumps(outcome).encode()]

    return pay


def fastapi_service():
    from fastapi import FastAPI

    client = lockstep_client.AsyncClient(API, TOKEN, **PATIENT)

    @asynccontextmanager
    async def lifespan(_):
        async with client:
            yield

    service = FastAPI(lifespan=lifespan)

    @service.post("/{number}")
    async def pay(number: int):
        try:
            return (await client.transfer_balance(transfer("fastapi", number)))["Transaction_id"]
        except Rejected as rejection:
            return rejection.code

    return service


@contextmanager
def running(service, api):
    """Yields the service's address. Its socket listens from the start, so requests simply wait until the service is up."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [sys.executable, "-B", "-m", *COMMANDS[service].format(listener.fileno()).split()]
        process = subprocess.Popen(command, cwd=Path(__file__).parent, env=os.environ | {"API": api}, pass_fds=[listener.fileno()])
        port = listener.getsockname()[1]
    try:
        yield f"http://127.0.0.1:{port}"
    finally:
        process.terminate()
        process.wait()


def main(service):
    client, faults = Client(API, TOKEN, **PATIENT), []
    client.open_wallet_account({"account": f"me:{service}"})
    schedule = itertools.cycle([None, None, "drop", None, None, "cut", None, None, None, "replace"])

    def spoil(_):
        faults.append(fault := next(schedule))
        return fault

    def call(number):
        return urllib3.request("POST", f"{address}/{number}", headers={"Connection": "close"}, retries=False, timeout=300).json()

    with proxy_to(API, spoil) as proxy, running(service, proxy.address) as address, ThreadPoolExecutor(16) as callers:
        for number, outcome in zip(NUMBERS, callers.map(call, NUMBERS), strict=True):
            assert outcome == (f"{service}-{number}" if number % 10 else "insufficientFunds"), (number, outcome)
    credits = sorted(posting["amount"] for posting in client.iter_wallet_history(f"me:{service}", consistent=True))
    assert credits == [amount(number) for number in NUMBERS if number % 10], credits
    print(f"{service}: {len(credits)} executed once, {len(NUMBERS) - len(credits)} rejected, faults: {dict(Counter(filter(None, faults)))}")


if __name__ == "__main__":
    main(sys.argv[1])
