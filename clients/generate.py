#!/usr/bin/env python3
"""Writes the types and calls of the Python and TypeScript clients and the routes of the Go and Java helpers from the OpenAPI documents,
and the synchronous Python modules from the asynchronous ones.

scripts/generate runs it. For a running web node:

    curl "$API/v1/openapi.json" | clients/generate.py -
"""

import argparse
import json
import keyword
import re
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
NOTICE = "Written by clients/generate.py. Do not edit."
# The rest of the administration API is left out, since not all of its requests are safe to repeat.
ADMIN_PREFIX = "/admin/v1/contracts"
# The hold's id is enough for these, and a new one would turn a program's own repetition into a conflict.
WITHOUT_KEY = {"postHold", "voidHold"}
ABOUT_ADMIN = "Lists, ends and settles contracts and events. It takes the `admin` addresses of web nodes, and an operator's key as the token."

PYTHON = {"string": "str", "integer": "int", "number": "float", "boolean": "bool", "null": "None", "object": "dict[str, Any]"}
PYTHON |= {"array": "list[{}]", "enum": "Literal[{}]", "between": ", "}
TYPESCRIPT = {"string": "string", "integer": "number", "number": "number", "boolean": "boolean", "null": "null"}
TYPESCRIPT |= {"object": "Record<string, unknown>", "array": "Array<{}>", "enum": "{}", "between": " | "}


def type_of(schema, words):
    if "$ref" in schema:
        return schema["$ref"].rsplit("/", 1)[1]
    if "enum" in schema:
        return words["enum"].format(words["between"].join(map(json.dumps, schema["enum"])))
    kind = schema.get("type", "object")
    options = [schema | {"type": one} for one in kind] if isinstance(kind, list) else schema.get("oneOf") or schema.get("anyOf")
    if options:
        return " | ".join(dict.fromkeys(type_of(option, words) for option in options))
    if kind == "array":
        return words[kind].format(type_of(schema.get("items") or schema["prefixItems"][0], words))
    return words[kind]


def is_decimal(schema):
    """Whether a field holds an exact decimal, or lists of them."""
    items = schema.get("items") or schema.get("prefixItems", [None])[0]
    return "x-decimal" in schema or bool(items and is_decimal(items))


class Document:
    """The part of an OpenAPI document that a client covers: the paths that start with `prefix`."""

    def __init__(self, document, prefix="/"):
        # The document is adapted to outside generators. Our clients keep their released names, and can express unions.
        document = json.loads(re.sub(r'(?<=["/])([A-Z]\w*)Input(?=")', r"New\1", json.dumps(document)))
        self.schemas = document["components"]["schemas"]
        for name, schema in self.schemas.items():
            if "x-one-of" in schema:
                self.schemas[name] = {"description": about(schema), "oneOf": schema["x-one-of"]}
        self.schemas["Time"]["type"] = ["integer", "string"]
        if "BatchResults" in self.schemas:
            added = {"type": "string", "description": "The client adds this if an outcome is unknown. Pass it to your own retry or lookup."}
            self.schemas["BatchResults"]["properties"]["firstAttemptDay"] = added
        paths = [(path, methods) for path, methods in document["paths"].items() if not any("x-internal" in it for it in methods.values())]
        paths = [(path, methods) for path, methods in paths if path.startswith(prefix)]
        self.calls = [Call(path, method, operation) for path, methods in paths for method, operation in methods.items()]
        self.inputs = self.reached([call.body for call in self.calls])
        self.names = sorted(self.reached([paths, document.get("webhooks")]))

    def reached(self, start):
        """The names of the schemas that this refers to, however indirectly."""
        found: set[str] = set()
        waiting = [start]
        while waiting:
            new = set(re.findall(r"#/components/schemas/(\w+)", json.dumps(waiting.pop()))) - found
            found |= new
            waiting += [self.schemas[name] for name in new]
        return found

    def fields(self, schema):
        """Name, schema, and whether it is required."""
        if "$ref" in schema:
            return self.fields(self.schemas[type_of(schema, {})])
        own = [(name, about, name in schema.get("required", [])) for name, about in schema.get("properties", {}).items()]
        return own + [field for part in schema.get("allOf", []) for field in self.fields(part)]


class Call:
    def __init__(self, path, method, operation):
        self.path, self.method, self.name = path, method.upper(), operation["operationId"]
        self.summary = operation.get("summary") or about(operation)
        # A table is no JSON.
        parameters = [it for it in operation.get("parameters", []) if it["name"] != "format"]
        # Results have `seq` as a number, which a program must be able to pass on as it is.
        parameters = [it | {"schema": {"type": ["integer", "string"]}} if it["name"] in ("seq", "min_seq") else it for it in parameters]
        self.in_path, self.query = ([it for it in parameters if it["in"] == place] for place in ("path", "query"))
        self.has_key = [it for it in parameters if it["name"] == "Idempotency-Key"]
        self.takes_day = any(it["name"] == "First-Attempt-Day" for it in parameters)
        body = operation.get("requestBody")
        self.body = body and body["content"]["application/json"]["schema"]
        self.needs_body = body and body.get("required")
        self.result = (operation["responses"].get("201") or operation["responses"]["200"])["content"]["application/json"]["schema"]


def about(schema):
    return " ".join(schema.get("description", "").split())


def snake(name):
    return re.sub(r"(?<=[a-z0-9])([A-Z])", r"_\1", name).lower()


def python_types(document):
    yield f'"""The types of the HTTP API. {NOTICE}"""\n\nfrom __future__ import annotations\n\nfrom decimal import Decimal'
    yield "from typing import Any, Literal, NotRequired, TypeAlias, TypedDict\n"
    decimals = {field for schema in document.schemas.values() for field, its, _ in document.fields(schema) if is_decimal(its)}
    yield f"DECIMAL_FIELDS = frozenset({json.dumps(sorted(decimals))})"
    yield from python_definitions(document)


def python_definitions(document):
    for name in document.names:
        schema = document.schemas[name]
        decimal = PYTHON | {"string": "Decimal | str" if name in document.inputs else "Decimal"}
        fields = {}
        for field, its, is_required in document.fields(schema):
            kind = type_of(its, decimal if is_decimal(its) else PYTHON)
            fields[field] = (kind if is_required else f"NotRequired[{kind}]", about(its))
        if not fields:
            yield f"\n\n{name}: TypeAlias = {type_of(schema, PYTHON)!r}"
        elif any(map(keyword.iskeyword, fields)):
            yield f'\n\n{name} = TypedDict("{name}", {json.dumps({field: kind for field, (kind, _) in fields.items()})})'
        else:
            yield f'\n\nclass {name}(TypedDict):\n    """{about(schema)}"""\n'
            yield from (f"    {field}: {kind}" + (f"  #: {text}" if text else "") for field, (kind, text) in fields.items())


def python_parameters(call):
    def typed(it):
        return f"{snake(it['name'])}: {type_of(it['schema'], PYTHON).removesuffix(' | None')}"

    required = [typed(it) for it in call.in_path + call.query if it.get("required")]
    required += [f"body: {type_of(call.body, PYTHON)}" + ("" if call.needs_body else " = None")] if call.body else []
    optional = [typed(it) for it in call.query if not it.get("required")]
    optional += ["idempotency_key: str"] * len(call.has_key) + ["first_attempt_day: str"] * call.takes_day
    return ", ".join(["self", *required, *["*"] * bool(optional), *(f"{it} | None = None" for it in optional)])


def python_arguments(call):
    path = re.sub(r"\{(\w+)\}", lambda found: f"{{quote({snake(found[1])}, safe='')}}", call.path)
    given = [f'"{call.name}"', f'"{call.method}"', f'f"{path}"' if call.in_path else f'"{path}"']
    given += ["{" + ", ".join(f'"{it["name"]}": {snake(it["name"])}' for it in call.query) + "}"] if call.query else []
    given += ["body=body"] * bool(call.body) + ["takes_key=True, key=idempotency_key"] * len(call.has_key)
    return ", ".join(given + ["takes_day=True, day=first_attempt_day"] * call.takes_day)


def python_iterator(document, call):
    """Yields the method `iter_x` if the call is a `list_x` with pages."""
    fields = {name: schema for name, schema, _ in document.fields(call.result)}
    if "next" in fields:
        [field] = [name for name, schema in fields.items() if schema.get("type") == "array"]
        name, record = snake(call.name), type_of(fields[field]["items"], PYTHON)
        yield f"\n    def iter_{name.removeprefix('list_')}({python_parameters(call)}) -> AsyncIterator[{record}]:"
        yield f'        """Yields the records of all pages of `{name}`. `limit` is the size of a page."""'
        yield f'        return self._records({python_arguments(call)}, "{field}")'


def python_calls(document):
    yield f'"""The calls of the HTTP API. {NOTICE}"""\n\nfrom __future__ import annotations\n'
    yield "from collections.abc import AsyncIterator\nfrom typing import cast\nfrom urllib.parse import quote\n"
    yield "from .async_transport import AsyncTransport\nfrom .types import *\n\n"
    yield 'class AsyncCalls(AsyncTransport):\n    """One method for each endpoint."""'
    yield from python_methods(document)


def python_admin(document):
    yield f'"""The calls of the administration API for contracts, and their types. {NOTICE}"""\n\nfrom __future__ import annotations\n'
    yield "from collections.abc import AsyncIterator\nfrom decimal import Decimal\nfrom typing import Literal, NotRequired, TypeAlias, TypedDict, cast\n"
    yield "from .async_transport import AsyncTransport"
    yield from python_definitions(document)
    yield f'\n\nclass AsyncAdminClient(AsyncTransport):\n    """{ABOUT_ADMIN}"""'
    yield from python_methods(document)


def python_methods(document):
    for call in document.calls:
        result = type_of(call.result, PYTHON)
        yield f'\n    async def {snake(call.name)}({python_parameters(call)}) -> {result}:\n        """{call.summary}"""'
        yield f'        return cast("{result}", await self._call({python_arguments(call)}))'
        yield from python_iterator(document, call)


def typescript_types(document, api="HTTP API"):
    yield f'// The types of the {api}. {NOTICE}\n\n/** An exact decimal, as in "223.50". A `number` would round it. */\nexport type Decimal = string;'
    for name in document.names:
        schema = document.schemas[name]
        yield f"\n/** {about(schema)} */" if about(schema) else ""
        if not (fields := document.fields(schema)):
            yield f"export type {name} = {type_of(schema, TYPESCRIPT)};"
            continue
        yield f"export interface {name} {{"
        for field, its, is_required in fields:
            yield from [f"  /** {about(its)} */"] * bool(about(its))
            yield f"  {field}{'' if is_required else '?'}: {type_of(its, TYPESCRIPT | {'string': 'Decimal'} if is_decimal(its) else TYPESCRIPT)};"
        yield "}"


# Released TypeScript programs pass their options as the first argument of these calls, so later parameters share that argument.
RELEASED_WITHOUT_PARAMETERS = {"turnKillSwitch", "cancelParticipantOrders", "cancelParticipantOrder", "listInstruments"}


def typescript_calls(document, api="HTTP API", types="types", name="Calls", summary="One method for each endpoint."):
    def named(schema):
        return re.sub(rf'(?<!")\b({"|".join(document.names)})\b', r"api.\1", type_of(schema, TYPESCRIPT))

    yield f"// The calls of the {api}. {NOTICE}\n\nimport {{ type CallOptions, Transport }} from './transport.js';\nimport type * as api from './{types}.js';\n"
    yield f"/** {summary} */\nexport class {name} extends Transport {{"
    for call in document.calls:
        arguments = [f"{it['name']}: {named(it['schema'])}" for it in call.in_path + call.query if it.get("required")]
        arguments += [f"body{'' if call.needs_body else '?'}: {named(call.body)}"] if call.body else []
        optional = [f"{it['name']}?: {named(it['schema'])}" for it in call.query if not it.get("required")]
        optional += ["idempotencyKey?: string"] * len(call.has_key)
        is_merged = call.name in RELEASED_WITHOUT_PARAMETERS
        arguments += [f"parameters: {'CallOptions & ' * is_merged}{{ {'; '.join(optional)} }} = {{}}"] if optional else []
        arguments += ["options?: CallOptions"] * (not is_merged)
        path = re.sub(r"\{(\w+)\}", r"${encodeURIComponent(\1)}", call.path)
        query = [it["name"] if it.get("required") else f"{it['name']}: parameters.{it['name']}" for it in call.query]
        given = [f"name: '{call.name}', method: '{call.method}', path: `{path}`"] + [f"query: {{ {', '.join(query)} }}"] * bool(query)
        given += ["body"] * bool(call.body) + ["takesKey: true, key: parameters.idempotencyKey"] * len(call.has_key)
        yield f"  /** {call.summary} */\n  {call.name}({', '.join(arguments)}): Promise<{named(call.result)}> {{"
        yield f"    return this.call({{ {', '.join(given)} }}, {'parameters' if is_merged else 'options'});\n  }}"
    yield "}"


def routes_with_key(document: Document) -> str:
    """A regular expression for the method and path of each request to which the Go and Java helpers add an Idempotency-Key."""
    calls = [call for call in document.calls if call.has_key and call.name not in WITHOUT_KEY]
    return "|".join(f"{call.method} {re.sub(r'{.+?}', '[^/]+', call.path)}" for call in calls)


def go_routes(document: Document) -> list[str]:
    pattern = f"var takesKey = regexp.MustCompile(`^({routes_with_key(document)})$`)"
    return [f"// {NOTICE}", "", "package lockstep", "", 'import "regexp"', "", "// The method and path of the requests that need an Idempotency-Key.", pattern]


def java_routes(document: Document) -> list[str]:
    return [
        f"// {NOTICE}",
        "package lockstep;",
        "",
        "import java.util.regex.Pattern;",
        "",
        "final class Routes {",
        "    /** The method and path of the requests that need an Idempotency-Key. */",
        f'    static final Pattern TAKES_KEY = Pattern.compile("{routes_with_key(document)}");',
        "",
        "    private Routes() {}",
        "}",
    ]


def synchronous(source):
    """Removes `async` and `await`, and the marks of asynchronous modules, classes and special methods."""
    return re.sub(r"\b(async|await) |\.async_support|\basync_|Async(?=[A-Z])|(?<=__)a(?=(enter|exit|iter|next)__)", "", source)


def synchronous_module(name):
    source = (HERE / "python/lockstep_client" / name).read_text(encoding="utf-8")
    return [f"# {NOTICE} The source is {name}.", synchronous(source).rstrip()]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("document", help="openapi.json, or - for standard input")
    parser.add_argument("--admin", type=Path, help="the openapi.json of the administration API; without it, the files of AdminClient are left out")
    parser.add_argument("--check", action="store_true", help="change nothing, and fail if a file is outdated")
    options = parser.parse_args()
    document = Document(json.loads(sys.stdin.buffer.read() if options.document == "-" else Path(options.document).read_bytes()))
    files = {
        "python/lockstep_client/types.py": python_types(document),
        "python/lockstep_client/async_calls.py": python_calls(document),
        "python/lockstep_client/calls.py": map(synchronous, python_calls(document)),
        **{f"python/lockstep_client/{name}.py": synchronous_module(f"async_{name}.py") for name in ("client", "stream", "transport")},
        "python/lockstep_client/ccxt/synchronous.py": synchronous_module("ccxt/async_support.py"),
        "typescript/src/types.ts": typescript_types(document),
        "typescript/src/calls.ts": typescript_calls(document),
        "go/routes.go": go_routes(document),
        "java/src/lockstep/Routes.java": java_routes(document),
    }
    if options.admin:
        admin, api = Document(json.loads(options.admin.read_bytes()), ADMIN_PREFIX), "administration API for contracts"
        files |= {
            "python/lockstep_client/async_admin.py": python_admin(admin),
            "python/lockstep_client/admin.py": map(synchronous, python_admin(admin)),
            "typescript/src/admin-types.ts": typescript_types(admin, api),
            "typescript/src/admin.ts": typescript_calls(admin, api, "admin-types", "AdminClient", ABOUT_ADMIN),
        }
    for name, lines in files.items():
        path, text = HERE / name, "\n".join(lines) + "\n"
        if not options.check:
            path.write_text(text, encoding="utf-8")
        elif path.read_text(encoding="utf-8") != text:
            sys.exit(f"{path} is outdated: run scripts/generate")


if __name__ == "__main__":
    main()
