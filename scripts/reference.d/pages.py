"""What all generated pages are made of."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def read(path):
    return (ROOT / path).read_text(encoding="utf-8")


def capture(pattern, text, flags=0):
    """Returns the first group of the first match. Exits if the pattern does not match."""
    match = re.search(pattern, text, flags)
    if not match:
        raise SystemExit(f"nothing matches {pattern!r} in the text that starts with {text[:60]!r}")
    return match[1]


def table(titles, rows):
    def line(cells):
        return "| " + " | ".join(" ".join(str(cell).split()).replace("|", "\\|") for cell in cells) + " |\n"

    return line(titles) + "|---" * len(titles) + "|\n" + "".join(map(line, rows)) + "\n"


def comment(lines):
    """The text of Rust's doc comments, without the brackets of links to items."""
    text = " ".join(re.findall(r"^\s*/// ?(.*)$", lines, re.M))
    return re.sub(r"\[(`[^`]*`)\](?!\()", r"\1", text)
