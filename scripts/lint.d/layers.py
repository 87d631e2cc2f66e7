#!/usr/bin/env python3
"""Checks the dependencies between this workspace's crates. Those of tests and benchmarks are exempt.

- The table of crates in ARCHITECTURE.md lists every crate, and each depends only on its own row and on earlier rows.
- No library of the cluster depends on the exchange, directly or through other crates.
"""

import json
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CLUSTER = {"shared", "sequencer", "engine", "logger", "gateway", "supervisor", "tools"}

# The crates that each crate depends on. A crate is identified by its folder, relative to the root.
Graph = dict[Path, set[Path]]


def read_workspace() -> tuple[Graph, set[Path]]:
    """Returns the dependencies, and the crates that have a library."""
    command = ["cargo", "metadata", "--format-version=1", "--no-deps", "--locked"]
    graph: Graph = {}
    libraries = set()
    for package in json.loads(subprocess.check_output(command, cwd=ROOT))["packages"]:
        crate = Path(package["manifest_path"]).parent.relative_to(ROOT)
        graph[crate] = {Path(used["path"]).relative_to(ROOT) for used in package["dependencies"] if "path" in used and used["kind"] != "dev"}
        if any("lib" in target["kind"] for target in package["targets"]):
            libraries.add(crate)
    return graph, libraries


def read_rows(problems: list[str]) -> dict[Path, int]:
    """Returns each crate's row. In "`a/b`, `c`", the second folder is `a/c`. A row's text can name a crate inside another, such as `a/b/d`, as `d`."""
    table = (ROOT / "ARCHITECTURE.md").read_text(encoding="utf-8").partition("\n## Crates\n")[2].partition("\n## ")[0]
    rows = {}
    for row, (folders, text) in enumerate(re.findall(r"^\| (`.*?) \|(.*)", table, re.M)):
        crate = Path()
        # Parentheses hold the name of a package, not a folder.
        for name in re.findall(r"`(.*?)`", re.sub(r"\(.*?\)", "", folders)):
            crate = crate.parent / name if (ROOT / crate.parent / name).is_dir() else Path(name)
            if not (ROOT / crate).is_dir():
                problems.append(f"ARCHITECTURE.md lists {name}, which is not a folder")
            rows[crate] = row
            for inner in re.findall(r"`(.*?)`", text):
                rows.setdefault(crate / inner, row)
    return rows


def reachable(graph: Graph, crate: Path) -> set[Path]:
    found: set[Path] = set()
    pending = [crate]
    while pending:
        new = graph[pending.pop()] - found
        found |= new
        pending += new
    return found


def main() -> None:
    graph, libraries = read_workspace()
    problems: list[str] = []
    rows = read_rows(problems)
    for crate, dependencies in sorted(graph.items()):
        if crate not in rows:
            problems.append(f"add {crate} to the table of crates in ARCHITECTURE.md")
        elif later := [str(used) for used in sorted(dependencies) if rows.get(used, 0) > rows[crate]]:
            problems.append(f"{crate} depends on later rows of the table in ARCHITECTURE.md: {', '.join(later)}")
        # A node's package `bin` is the place where it is joined to the exchange.
        if crate in libraries and crate.parts[0] in CLUSTER and crate.name != "bin":
            if of_exchange := [str(used) for used in sorted(reachable(graph, crate)) if used.parts[0] == "exchange"]:
                problems.append(f"{crate} is part of the cluster, and must not depend on {', '.join(of_exchange)}")
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main()
