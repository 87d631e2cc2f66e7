"""JSON whose prices and amounts are `Decimal`."""

import json
from decimal import Decimal
from typing import Any

from .types import DECIMAL_FIELDS


def dumps(value: Any) -> str:
    return json.dumps(_encode(value, "the body"))


def loads(text: str | bytes) -> Any:
    return _decode(json.loads(text), "")


def _encode(value: Any, field: str) -> Any:
    match value:
        case dict():
            return {name: _encode(inner, name) for name, inner in value.items()}
        case list() | tuple():
            return [_encode(inner, field) for inner in value]
        case Decimal():
            return format(value, "f")
        case float():
            raise TypeError(f"{field} is a float, which is not exact: pass a Decimal, a string or an int")
        case int() if field in DECIMAL_FIELDS:
            return str(value)
    return value


def _decode(value: Any, field: str) -> Any:
    match value:
        # The names in metadata are the user's.
        case dict() if field != "metadata":
            return {name: _decode(inner, name) for name, inner in value.items()}
        case list():
            return [_decode(inner, field) for inner in value]
        case str() if field in DECIMAL_FIELDS:
            return Decimal(value)
    return value
