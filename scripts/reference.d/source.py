"""Pages from declarations in the source: configuration keys, permissions, metrics, alerts and error codes."""

import re

from pages import ROOT, capture, comment, read, table

DOCS = r"(?:^ *///.*\n)*"
ATTRIBUTES = r"(?:^ *#\[.*\n)*"
STRING = r'"((?:[^"\\]|\\.|\\\n)*)"'
# The order in which a reader meets the tables. Others follow.
FIRST_TABLES = ["cluster", "streams", "node", "process", "network", "network.aeron", "log"]
COMMON_KEYS = """
    cluster.name cluster.data log.durability network.transport network.key node.role node.address node.fix node.api node.metrics
    fix.comp_id fix.credentials backup.to archive.directory operators.two currency.decimals session.comp_id instrument.symbol
    instrument.tick instrument.lot
""".split()


def configuration_keys():
    market = read("exchange/config/src/raw.rs")
    raw, tables, described = read("shared/node/src/configuration/raw.rs"), {}, {}
    # Where both crates read a table, the cluster's names all of its keys, and the exchange's describes its own.
    shared = re.compile(r"^section! \{\n    /// (`.+`)\n(?s:.*?)^\}\n", re.M)
    for theirs in shared.finditer(market):
        before, title, after = raw.partition(f"    /// {theirs[1]}")
        ours, end, after = after.partition("\n}\n")
        for described_key, key in re.findall(rf"({DOCS}^ *(\w+): .*\n)", theirs[0], re.M):
            ours = ours.replace(f"        {key}: OfExchange,\n", described_key)
        raw = before + title + ours + end + after
    raw += shared.sub("", market)
    start = rf"(^ */// `\[+([a-z.]+)\]+`.*\n{DOCS}){ATTRIBUTES}( *)(pub\(crate\) struct )?\w+ \{{\n"
    for head, name, _, is_struct, body in re.findall(rf"{start}((?s:.*?))^\3\}}", raw, re.M):
        rows = []
        for docs, attributes, key, kind, default in re.findall(
            rf"({DOCS})({ATTRIBUTES})^ *(?:pub\(crate\) )?(\w+): ([^=\n]+?)(?: = (.+))?,$", body, re.M
        ):
            if not docs:
                raise SystemExit(f"raw.rs: the key {name}.{key} needs a comment for the manual")
            is_required = is_struct and not kind.startswith("Option") and "default" not in attributes
            default = default.replace("_", "") if default[:1].isdigit() else default
            rows.append([f"`{key}`", f"`{default}`" if default else "required" if is_required else "", comment(docs)])
            described[f"{name}.{key}"] = rows[-1][1:]
        title, _, about = comment(head).partition(": ")
        tables[name] = f"## {title}\n\n{about[:1].upper()}{about[1:]}\n\n".replace("\n\n\n\n", "\n\n") + table(["key", "default", "meaning"], rows)
    common = table(["key", "default", "meaning"], [[f"`{key}`", *described[key]] for key in COMMON_KEYS])
    ordered = [f"## The keys that most users need\n\n{common}"] + [tables.pop(name) for name in FIRST_TABLES] + list(tables.values())
    return "# Configuration keys\n\nThe keys of `cluster.toml`. [Configuration](../configuration.md) says how to write and change them.\n\n" + "".join(ordered)


def permissions():
    source = read("exchange/schema/src/permissions.rs")
    found = re.findall(r"// (`.+?`): (.+)\n *\(\w+::(\w+) as u8, (\w+), (\w+)\)", source)
    if len(found) != int(capture(r"COMMANDS: \[Row; (\d+)\]", source)):
        raise SystemExit("permissions.rs: each row of COMMANDS needs a comment of the form `command`: effect")
    rows = [[given, kind, effect, f"`{may.lower()}`", "yes" * (reaches == "true")] for given, effect, kind, may, reaches in found]
    rows.append(["`DELETE /approvals/{id}`", "WithdrawProposal", "withdraws a proposal. One operator is enough.", "that of its command", ""])
    rows.append(["`promote`, `drain`, `return`, `remove-host`", "", "changes which nodes work and vote.", "`nodes`", ""])
    rows.append(["`open`", "", "opens a closed cluster.", "`recovery`", ""])
    rows.append(["`recover --accept-loss`, `quarantine`", "", "gives up frames, or a command.", "`recovery`", ""])
    about = (
        "Every instruction of an [operator](../../guides/security.md#operators). One that reaches money also needs `money`,"
        " and a second such operator if `operators.two` has `money`."
    )
    return f"# Permissions\n\n{about}\n\n" + table(["given by", "in the log", "effect", "permission", "reaches money"], rows)


def unescape(literal):
    return re.sub(r"\\\n\s*", "", literal).replace('\\"', '"')


def metrics():
    """A metric is declared by its name, followed by its help or by `help`."""
    found = {}
    folders = ["gateway", "exchange/frontend", "shared/frontend", "logger", "engine", "sequencer", "supervisor", "services", "shared/node", "shared/backup", "shared/secrets"]
    for path in sorted(path for folder in folders for path in (ROOT / folder).glob("**/src/**/*.rs")):
        text = re.split(r"#\[cfg\(test\)\]\nmod tests \{", path.read_text(encoding="utf-8"))[0]
        for constant, value in re.findall(r'const (\w+): &str = ("lockstep_\w+");', text):
            text = re.sub(rf"\b{constant},", f"{value},", text)
        # A list of metrics can share a prefix.
        for prefix in re.findall(r'format!\("(lockstep_\w+_)\{name\}"\)', text):
            text = re.sub(rf'\(\s*"(\w+)",(?=\s*{STRING},\s*&)', rf'("{prefix}\1",', text)
        is_payments = path.match("payments/src/health.rs")
        name = r'(?:gauge|counter|register)\(\s*"(?:payments_)?(\w+)"' if is_payments else r'"((?:lockstep|process)_\w+)"'
        for match in re.finditer(rf"{name},\s*(?:{STRING}|help)", text):
            described = match[2] or re.findall(rf"let help =\s*{STRING}", text[: match.start()])[-1]
            found[("payments_" if is_payments else "") + match[1]] = unescape(described).rstrip(".") + "."
    used = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "deploy").glob("*/*") if path.name.endswith((".json", ".rules.yml")))
    unknown = {name for name in re.findall(r"\b(?:lockstep|payments)_\w+", used) if not {name, name.rsplit("_", 1)[0]} & set(found)}
    if unknown:
        raise SystemExit(f"the alerts or the dashboard use metrics that are not declared: {sorted(unknown)}")
    about = (
        "Each node serves these at its `metrics` address, with the labels `cluster`, `node` and `role`. Prometheus adds `_total` to"
        " the name of a counter, `_info` to `lockstep_build`, and `_bucket`, `_sum` and `_count` to a histogram."
    )
    return f"# Metrics\n\n{about}\n\n" + table(["metric", "meaning"], [[f"`{name}`", found[name]] for name in sorted(found)])


def alerts():
    rows: dict[str, list[list[str]]] = {"page": [], "ticket": []}
    for file in ["lockstep", "payments"]:
        for rule in read(f"deploy/prometheus/{file}.rules.yml").split("- alert: ")[1:]:

            def value(key, rule=rule):
                return re.sub(r"\{\{ *\$(?:labels\.)?(\w+)[^}]*\}\}", lambda m: m[1].upper(), capture(rf'{key}: "(.*)"', rule))

            link = f"[{rule.split()[0]}](../../{value('runbook').removeprefix('docs/')})"
            rows[capture(r"severity: (\w+)", rule)].append([link, value("summary"), value("description")])
    titles = ["alert", "summary", "first step"]
    return (
        "# Alerts\n\nThe rules are in [`deploy/prometheus`](../../../deploy/prometheus). Test changes with `promtool test rules *.test.yml`.\n\n"
        f"## Page\n\nThe service has stopped, or the next failure would stop it.\n\n{table(titles, rows['page'])}"
        f"## Ticket\n\nIt can wait until the morning.\n\n{table(titles, rows['ticket'])}"
    )


def variants(path, name):
    body = capture(rf"enum {name} \{{\n(.*?)^\}}", read(path), re.M | re.S)
    return re.findall(rf"({DOCS}){ATTRIBUTES}^    (\w+)(?: = (\d+))?,$", body, re.M)


def errors():
    web = [[f"`{name[0].lower()}{name[1:]}`", comment(docs)] for docs, name, _ in variants("services/web/src/api/problem.rs", "Code")]
    listed = re.findall(rf'^    \((\d+), "(\w+)", {STRING}\),$', read("services/payments/src/api/openapi/errors.rs"), re.M)
    payments = [[f"`{code}`", status, unescape(meaning)] for status, code, meaning in listed]
    engine = [[number, f"`{name}`", comment(docs)] for docs, name, number in variants("exchange/messages/src/event/table.rs", "RejectReason")]
    return (
        "# Error codes\n\nA code keeps its meaning. Later releases can add codes.\n\n"
        f"## Web nodes\n\nThe `code` of an [HTTP error](../http.md#errors).\n\n{table(['code', 'meaning'], web)}"
        f"## The payment service\n\n{table(['code', 'status', 'meaning'], payments)}"
        f"## The engine\n\nThe reason of a rejection in the binary protocol, and in tag 5024 of FIX.\n\n{table(['number', 'name', 'meaning'], engine)}"
    )
