"""Writes a typed client from the exchange's description of its interface:

    curl "$API/v1/openapi.json" | python3 generate.py - > lockstep_client.py
"""

import json
import keyword
import re
import sys
import textwrap

HEAD = '''"""A typed client for Lockstep, which needs nothing but Python 3.11. Written by generate.py; do not edit it."""

from __future__ import annotations

import json
from typing import Any, Literal, NotRequired, TypeAlias, TypedDict
from urllib.error import HTTPError
from urllib.parse import quote, urlencode
from urllib.request import Request, urlopen


class ApiError(Exception):
    """The exchange refused a request. `code` keeps its meaning; `detail` is for people."""

    def __init__(self, problem: dict[str, Any], retry_after: int | None) -> None:
        super().__init__(f"{problem.get('detail')} ({problem.get('code')})")
        self.status: int = problem.get("status", 0)
        self.code: str = problem.get("code", "")
        self.field: str | None = problem.get("field")
        self.retry_after = retry_after
'''

CLIENT = '''

class Client:
    """Calls the exchange at an address such as http://127.0.0.1:8080. Orders and accounts need a token."""

    def __init__(self, address: str, token: str | None = None, timeout: float = 10) -> None:
        self.address, self.token, self.timeout = address.rstrip("/"), token, timeout

    def _call(self, method: str, path: str, query: dict[str, Any] | None = None, key: str | None = None, body: Any = None) -> Any:
        query = {name: value for name, value in (query or {}).items() if value is not None}
        headers = {"Content-Type": "application/json"}
        if self.token is not None:
            headers["Authorization"] = f"Bearer {self.token}"
        if key is not None:
            headers["Idempotency-Key"] = key
        url = self.address + path + ("?" + urlencode(query) if query else "")
        data = None if body is None else json.dumps(body).encode()
        try:
            with urlopen(Request(url, data, headers, method=method), timeout=self.timeout) as response:
                return json.load(response)
        except HTTPError as error:
            retry_after = error.headers.get("Retry-After")
            raise ApiError(json.load(error), int(retry_after) if retry_after else None) from None
'''


def type_of(schema):
    """The Python type of a JSON schema."""
    if "$ref" in schema:
        return schema["$ref"].rsplit("/", 1)[1]
    if "enum" in schema:
        return f"Literal[{', '.join(json.dumps(value) for value in schema['enum'])}]"
    for union in ("oneOf", "anyOf"):
        if union in schema:
            return " | ".join(dict.fromkeys(type_of(option) for option in schema[union]))
    types = schema.get("type", "object")
    if isinstance(types, list):
        return " | ".join(type_of({**schema, "type": name}) for name in types)
    if types == "array":
        items = schema.get("items") or (schema.get("prefixItems") or [{}])[0]
        return f"list[{type_of(items)}]"
    return {"string": "str", "integer": "int", "number": "float", "boolean": "bool", "null": "None", "object": "dict[str, Any]"}[types]


def comment(text, indent):
    return textwrap.indent("\n".join(textwrap.wrap(text, 110 - indent)), " " * indent + "# ")


def write_type(name, schema):
    if "properties" not in schema:
        return f"\n{name}: TypeAlias = {type_of(schema)!r}"
    required = schema.get("required", [])
    kinds = {field: type_of(about) if field in required else f"NotRequired[{type_of(about)}]" for field, about in schema["properties"].items()}
    if any(map(keyword.iskeyword, kinds)):
        return f"\n\n\n{name} = TypedDict({name!r}, {kinds!r})"
    lines = [f"\n\n\nclass {name}(TypedDict):", f'    """{schema.get("description", name)}"""', ""]
    for field, about in schema["properties"].items():
        if "description" in about:
            lines.append(comment(about["description"], 4))
        lines.append(f"    {field}: {kinds[field]}")
    return "\n".join(lines)


def snake(name):
    return re.sub(r"(?<=[a-z0-9])([A-Z])", r"_\1", name).lower()


def write_method(path, method, operation):
    parameters = operation.get("parameters", [])
    of = {place: [it for it in parameters if it["in"] == place] for place in ("path", "query", "header")}
    # A table is no JSON.
    of["query"] = [it for it in of["query"] if it["name"] != "format"]
    arguments = [f"{snake(it['name'])}: str" for it in of["path"]]
    body = operation.get("requestBody")
    if body:
        kind = type_of(body["content"]["application/json"]["schema"])
        arguments.append(f"body: {kind}" + ("" if body.get("required") else " = None"))
    arguments += [f"{snake(it['name'])}: {type_of(it['schema'])}" for it in of["query"] if it.get("required")]
    optional = [f"{snake(it['name'])}: {type_of(it['schema'])}" for it in of["query"] if not it.get("required")]
    optional = [it if it.endswith("None") else it + " | None" for it in optional]
    optional += ["idempotency_key: str | None"] if of["header"] else []
    arguments += (["*"] if optional else []) + [it + " = None" for it in optional]
    ok = next(operation["responses"][status] for status in ("201", "200") if status in operation["responses"])
    result = type_of(ok["content"]["application/json"]["schema"])
    for it in of["path"]:
        path = path.replace("{%s}" % it["name"], "{quote(%s, safe='')}" % snake(it["name"]))
    call = [json.dumps(method.upper()), ("f" if of["path"] else "") + json.dumps(path)]
    if of["query"]:
        call.append("{" + ", ".join(f"{json.dumps(it['name'])}: {snake(it['name'])}" for it in of["query"]) + "}")
    call += ["key=idempotency_key"] if of["header"] else []
    call += ["body=body"] if body else []
    return f'''
    def {snake(operation["operationId"])}(self{"".join(", " + it for it in arguments)}) -> {result}:
        """{operation["summary"]}"""
        return self._call({", ".join(call)})
'''


def main(source):
    with sys.stdin if source == "-" else open(source) as file:
        description = json.load(file)
    out = HEAD + "\n"
    schemas = description["components"]["schemas"]
    plain = [name for name, schema in schemas.items() if "properties" not in schema]
    for name in plain + [name for name in schemas if name not in plain]:
        out += write_type(name, schemas[name])
    out += "\n" + CLIENT
    for path, methods in description["paths"].items():
        for method, operation in methods.items():
            out += write_method(path, method, operation)
    sys.stdout.write(out)


if __name__ == "__main__":
    main(*sys.argv[1:])
