"""The command reference: the `--help` of every command."""

import re
import subprocess


def page(lockstep):
    def sections(words):
        # The help shows the values of variables.
        text = subprocess.run([lockstep, *words[1:], "--help"], env={}, capture_output=True, encoding="utf-8", check=True).stdout
        lines = "\n".join(line.rstrip() for line in text.strip().splitlines())
        yield f"{'#' * min(len(words), 3)} {' '.join(words)}\n\n```help\n{lines}\n```\n\n"
        listed = text.split("Usage:")[1].split("\nOptions:")[0].split("\nArguments:")[0]
        for name in re.findall(r"^  ([a-z][a-z-]*)  ", listed, re.M):
            if name != "help":
                yield from sections([*words, name])

    return "".join(sections(["lockstep"]))
