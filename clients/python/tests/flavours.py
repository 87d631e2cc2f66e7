"""Lets one test run with both the synchronous and the asynchronous client."""

import asyncio
import inspect
from unittest import TestCase

import lockstep_client
from servers import PATIENT


class Synchronous(TestCase):
    def client(self, *arguments, **options):
        return lockstep_client.Client(*arguments, **PATIENT | options)


class Asynchronous(TestCase):
    def client(self, *arguments, **options):
        client = Blocking(lockstep_client.AsyncClient(*arguments, **PATIENT | options), self.enterContext(asyncio.Runner()).get_loop())
        self.addCleanup(client.close)
        return client


class Blocking:
    """Runs each method of an asynchronous object to completion."""

    def __init__(self, inner, loop):
        self.inner, self.loop = inner, loop

    def __getattr__(self, name):
        def call(*arguments, **options):
            value = getattr(self.inner, name)(*arguments, **options)
            value = self.loop.run_until_complete(value) if inspect.isawaitable(value) else value
            return Blocking(value, self.loop) if hasattr(value, "__anext__") else value

        return call

    def __iter__(self):
        return self

    def __next__(self):
        try:
            return self.__anext__()
        except StopAsyncIteration:
            raise StopIteration from None
