"""Message layouts, from the FIX dictionary and the SBE schema. Tests keep those two equal to the code."""

from xml.etree import ElementTree

from pages import read, table

SBE = "{http://fixprotocol.io/2016/sbe}"
PRIMITIVE_SIZES = {"char": 1} | {f"{sign}int{8 * size}": size for sign in ["", "u"] for size in [1, 2, 4, 8]}


def fix():
    root = ElementTree.fromstring(read("docs/broker-kit/FIX.4.4.xml"))
    fields = {field.get("name"): field for field in root.findall("fields/*")}

    def rows(parent, depth=0):
        for member in parent:
            field = fields[member.get("name")]
            values = ", ".join(f"`{value.get('enum')}` {value.attrib['description'].replace('_', ' ').lower()}" for value in field)
            name = "→ " * depth + member.get("name")
            yield [field.get("number"), name, "yes" if member.get("required") == "Y" else "", values or field.attrib["type"].lower()]
            yield from rows(member, depth + 1)

    parts = [("Header", root.find("header"))] + [(f"{each.get('name')} ({each.get('msgtype')})", each) for each in root.findall("messages/*")]
    about = "What gateways accept and send in FIX 4.4. [FIX](../fix.md) explains it. An arrow marks the fields of a repeating group."
    tables = (f"## {title}\n\n" + table(["tag", "field", "required", "values"], rows(part)) for title, part in parts)
    return f"# FIX messages\n\n{about}\n\n{''.join(tables)}"


def binary():
    root = ElementTree.fromstring(read("docs/binary-kit/lockstep.xml").encode())
    types = {each.get("name"): each for each in root.findall("types/*")}

    def size(name):
        if name in PRIMITIVE_SIZES:
            return PRIMITIVE_SIZES[name]
        parts = list(types[name]) if types[name].tag == "composite" else [types[name]]
        return sum(size(part.get("primitiveType") or part.get("encodingType")) * int(part.get("length", 1)) for part in parts)

    def layout(block):
        rows, offset = [], 0
        for member in block:
            kind = member.get("type", "repeating group")
            shown = f"[{kind}](#{kind.lower()})" if kind in types and types[kind].tag == "enum" else kind
            shown += ", optional" if member.get("presence") == "optional" else ""
            rows.append([offset if member.tag == "field" else "", f"`{member.get('name')}`", shown, member.get("description", "")])
            offset += size(kind) if member.tag == "field" else 0
        assert offset == int(block.get("blockLength", offset)), block.get("name")
        text = table(["offset", "field", "type", "meaning"], rows) if rows else ""
        return text + "".join(f"Each entry of `{group.get('name')}`:\n\n{layout(group)}" for group in block.findall("group"))

    text = (
        "# Binary messages\n\nThe messages of the [binary protocol](../binary-protocol.md). Offsets count from the end of the SBE header."
        " Groups and strings follow the fixed fields, in this order.\n\n"
    )
    for message in root.iter(f"{SBE}message"):
        text += f"## {message.get('name')}\n\nTemplate {message.get('id')}. {message.get('description')}\n\n{layout(message)}"
    text += "## Enums\n\n"
    for name, enum in types.items():
        if enum.tag == "enum":
            text += f"### {name}\n\n" + ", ".join(f"{value.text} `{value.get('name')}`" for value in enum) + "\n\n"
    return text
