"""Writes the manual's programs into the current folder, for a type checker. The argument is the folder of the manual."""

import re
import sys
from pathlib import Path

BLOCKS = {"py": r"(?:```python|python3 - <<'END')\n(.*?)\n(?:```|END)\n", "mts": r"```ts\n(.*?)\n```\n"}

for page in Path(sys.argv[1]).rglob("*.md"):
    for extension, pattern in BLOCKS.items():
        for number, program in enumerate(re.findall(pattern, page.read_text(encoding="utf-8"), re.DOTALL)):
            if re.search("lockstep[_-]client", program):
                Path(f"manual_{page.stem}_{number}.{extension}").write_text(program, encoding="utf-8")
