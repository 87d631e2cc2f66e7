"""The HTTP APIs, rendered from the OpenAPI documents that the running services publish."""

import contextlib
import ipaddress
import itertools
import json
import os
import re
import subprocess
import tempfile
import time
import urllib.request
from pathlib import Path

from pages import capture, table

START_SECONDS = 120
SECRETS = 'provider_key = "none"\nwebhook_secrets = ["none"]\nwallet_token = "none"\ncallers = { shop = "0123456789abcdef0123456789abcdef" }\n'
# Below the ports that the kernel and the tests hand out.
PORTS = itertools.count(7100)
# The administration API has no tags, so its endpoints are grouped by the first part of their paths. Any other is a general one.
ADMIN_SUBJECTS = {
    "Assets and instruments": ["assets", "instruments"],
    "Contracts and their results": ["contracts", "settlementPreview"],
    "Customers and members": ["accounts", "customers", "keys", "limits", "participants", "sessions"],
    "Money and holds": ["books", "debts", "holds", "movements", "trialBalance"],
    "Orders and trades": ["orders", "trades"],
    "Approvals and the audit trail": ["approvals", "audit", "instructions"],
}


def free_address():
    """On a loopback address of this process's own, so that nothing takes it before it is used."""
    return f"{ipaddress.ip_address('127.128.0.0') + os.getpid()}:{next(PORTS)}"


def download(url, process):
    request = urllib.request.Request(url, headers={"Authorization": "Bearer reference"})
    deadline = time.monotonic() + START_SECONDS
    while process.poll() is None and time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            return json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=10))
        time.sleep(0.1)
    raise SystemExit(f"{url} does not answer")


def fetch(lockstep):
    """The documents of a web node, its administration and the payment service."""
    with tempfile.TemporaryDirectory() as name, contextlib.ExitStack() as running:
        folder = Path(name)

        def start(*arguments):
            process = running.enter_context(subprocess.Popen([lockstep, *arguments], cwd=folder, env={"LOCKSTEP_LOG": "error"}))
            running.callback(process.kill)
            return process

        subprocess.run([lockstep, "init"], cwd=folder, env={}, check=True, capture_output=True)
        # The usual ports are left to clusters that start at the same time.
        text = re.sub(r"127\.0\.0\.1:\d+", lambda _: free_address(), (folder / "cluster.toml").read_text())
        (folder / "cluster.toml").write_text(text)
        subprocess.run([lockstep, "found"], cwd=folder, env={}, check=True, capture_output=True)
        api, admin = (capture(rf'^{key} = "(.*?)"', text, re.M) for key in ["api", "admin"])
        shop, nowhere = free_address(), f"http://{free_address()}"
        (folder / "payments.toml").write_text(
            f'listen = "{shop}"\nurl = "http://{shop}"\ndatabase = "payments.db"\nsecrets = "secrets.toml"\n'
            f'provider = {{ name = "sandbox", url = "{nowhere}" }}\nwallet = {{ url = "{nowhere}" }}\n'
        )
        (folder / "secrets.toml").write_text(SECRETS)
        os.chmod(folder / "secrets.toml", 0o600)
        cluster, payments = start("node", "--node", "host-1"), start("payments", "serve")
        documents = [(f"{api}/v1", cluster), (f"{admin}/admin/v1", cluster), (f"{shop}/v1", payments)]
        return [download(f"http://{base}/openapi.json", process) for base, process in documents]


def alternatives(schema):
    return [each for key in ["oneOf", "x-one-of", "anyOf", "allOf"] for each in schema.get(key, []) if each.get("type") != "null"]


def kind(schema):
    if "$ref" in schema:
        name = schema["$ref"].rsplit("/", 1)[1]
        return f"[{name}](#{name.lower()})"
    if "enum" in schema or "const" in schema:
        return ", ".join(f"`{value}`" for value in schema.get("enum", [schema.get("const")]) if value is not None)
    if alternatives(schema):
        return (" and " if "allOf" in schema else " or ").join(map(kind, alternatives(schema)))
    if "items" in schema:
        return f"array of {kind(schema['items'])}"
    if "properties" in schema:
        return "{ " + ", ".join(f"`{name}`: {kind(field)}" for name, field in schema["properties"].items()) + " }"
    names = schema.get("type", "any")
    return names if isinstance(names, str) else " or ".join(name for name in names if name != "null")


def described(schema):
    return schema.get("description") or next((each["description"] for each in alternatives(schema) if "description" in each), "")


def fields(schema):
    required = schema.get("required", [])
    rows = [[f"`{name}`", kind(field), "yes" if name in required else "", described(field)] for name, field in schema["properties"].items()]
    return table(["field", "type", "required", "meaning"], rows)


def schema_section(name, schema):
    parts = schema.get("allOf", [schema])
    body = "".join(fields(part) if part.get("properties") and "x-one-of" not in part else f"{'All of ' if len(parts) > 1 else ''}{kind(part)}\n\n" for part in parts)
    return f"### {name}\n\n{schema.get('description', '')}\n\n{body}"


def operation_section(title, operation, resolve):
    def content(part):
        return ", ".join(dict.fromkeys(kind(media["schema"]) for media in part.get("content", {}).values() if "schema" in media))

    text = f"### {title}\n\n{operation.get('summary', '')}\n\n{operation.get('description', '')}\n\n"
    rows = [
        [f"`{each['name']}`", each["in"], kind(each.get("schema", {})), "yes" if each.get("required") else "", each.get("description", "")]
        for each in map(resolve, operation.get("parameters", []))
    ]
    text += table(["parameter", "in", "type", "required", "meaning"], rows) if rows else ""
    text += f"Body: {content(resolve(operation['requestBody']))}\n\n" if "requestBody" in operation else ""
    responses = {status: resolve(response) for status, response in operation.get("responses", {}).items()}
    rows = [[status, content(each), each.get("description", "")] for status, each in responses.items() if status[0] in "123"]
    errors = ", ".join(status for status in responses if status[0] in "45")
    return text + table(["status", "body", "meaning"], rows) + (f"[Errors](errors.md): {errors}\n\n" if errors else "")


def subject(path: str, operation: dict) -> str:
    if "tags" in operation:
        return operation["tags"][0].capitalize()
    first = path.removeprefix("/admin/v1/").partition("/")[0]
    return next((name for name, parts in ADMIN_SUBJECTS.items() if first in parts), "General")


def page(title, document, guides):
    def resolve(part):
        if "$ref" not in part:
            return part
        _, section, group, name = part["$ref"].split("/")
        return document[section][group][name]

    groups: dict[str, list] = {}
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            if method != "parameters":
                section = operation_section(f"{method.upper()} {path}", operation, resolve)
                groups.setdefault(subject(path, operation), []).append(section)
    for name, methods in document.get("webhooks", {}).items():
        groups.setdefault("Webhooks", []).append(operation_section(name, methods["post"], resolve))
    groups["Schemas"] = [schema_section(name, schema) for name, schema in sorted(document["components"]["schemas"].items())]
    contents = " · ".join(f"[{name}](#{name.lower().replace(' ', '-')})" for name in groups)
    text = f"# {title}\n\n{document['info'].get('description', '')}\n\nSee also {guides}.\n\n{contents}\n\n"
    return re.sub(r"\n{3,}", "\n\n", text + "".join(f"## {name}\n\n{''.join(sections)}" for name, sections in groups.items()))
