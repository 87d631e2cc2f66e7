//! Generates the XML schema from the message tables. A test checks that `docs/binary-kit/lockstep.xml`
//! matches the output.

use crate::framing::{SCHEMA_ID, SCHEMA_VERSION};
use crate::record::Record;
use crate::{ClientMessage, GatewayMessage, Message};
use std::collections::BTreeMap;

/// A member's Rust name and its description.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemberName {
    pub(crate) name: &'static str,
    pub(crate) description: &'static str,
}

const BASIC_TYPES: &str = r#"    <composite name="messageHeader">
      <type name="blockLength" primitiveType="uint16"/>
      <type name="templateId" primitiveType="uint16"/>
      <type name="schemaId" primitiveType="uint16"/>
      <type name="version" primitiveType="uint16"/>
    </composite>
    <composite name="groupSizeEncoding">
      <type name="blockLength" primitiveType="uint16"/>
      <type name="numInGroup" primitiveType="uint16"/>
    </composite>
    <composite name="VarString">
      <type name="length" primitiveType="uint16"/>
      <type name="varData" primitiveType="uint8" length="0" characterEncoding="UTF-8"/>
    </composite>
    <composite name="VarData">
      <type name="length" primitiveType="uint16"/>
      <type name="varData" primitiveType="uint8" length="0"/>
    </composite>
    <composite name="Int128" description="high * 2^64 + low">
      <type name="low" primitiveType="uint64"/>
      <type name="high" primitiveType="int64"/>
    </composite>
    <composite name="Uint128" description="high * 2^64 + low">
      <type name="low" primitiveType="uint64"/>
      <type name="high" primitiveType="uint64"/>
    </composite>
    <type name="Bytes16" primitiveType="uint8" length="16"/>
    <type name="Bytes32" primitiveType="uint8" length="32"/>
"#;

/// Returns the XML schema of all messages, as input for SBE code generators.
#[must_use]
pub fn schema() -> String {
    let mut schema = Schema::default();
    ClientMessage::describe(&mut schema);
    GatewayMessage::describe(&mut schema);
    let enums: String = schema.enums.into_values().collect();
    let messages: String = schema.messages.into_values().collect();
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
         <!-- Generated from exchange/sbe. docs/reference/binary-protocol.md describes the framing and the session. -->\n\
         <sbe:messageSchema xmlns:sbe=\"http://fixprotocol.io/2016/sbe\" package=\"lockstep\" id=\"{SCHEMA_ID}\" \
         version=\"{SCHEMA_VERSION}\" byteOrder=\"littleEndian\">\n  <types>\n{BASIC_TYPES}{enums}  </types>\n{messages}</sbe:messageSchema>\n"
    )
}

/// Accumulates the XML while the messages describe themselves.
#[derive(Default)]
pub(crate) struct Schema {
    enums: BTreeMap<&'static str, String>,
    messages: BTreeMap<u16, String>,
    /// The XML of the current message so far. `depth` is the next line's nesting level, and `last_id` is the
    /// last member id assigned.
    lines: String,
    depth: usize,
    last_id: u16,
}

impl Schema {
    pub(crate) fn message<M: Message + Record>(&mut self, MemberName { name, description }: MemberName) {
        let (id, block_len, description) = (M::TEMPLATE, M::BLOCK_LEN, escaped(description));
        (self.depth, self.last_id) = (1, 0);
        self.line(&format!(
            r#"<sbe:message name="{name}" id="{id}" blockLength="{block_len}" description="{description}">"#
        ));
        self.members::<M>();
        self.line("</sbe:message>");
        self.messages.insert(id, std::mem::take(&mut self.lines));
    }

    pub(crate) fn field(&mut self, name: MemberName, of_type: &str, is_optional: bool) {
        let presence = if is_optional { r#" presence="optional""# } else { "" };
        self.member("field", name, &format!(r#"type="{of_type}"{presence}"#), "/>");
    }

    pub(crate) fn data(&mut self, name: MemberName, encoding: &str) {
        self.member("data", name, &format!(r#"type="{encoding}""#), "/>");
    }

    pub(crate) fn group<R: Record>(&mut self, name: MemberName) {
        self.member(
            "group",
            name,
            &format!(r#"blockLength="{}" dimensionType="groupSizeEncoding""#, R::BLOCK_LEN),
            ">",
        );
        self.members::<R>();
        self.line("</group>");
    }

    pub(crate) fn choice(&mut self, name: &'static str, values: impl Iterator<Item = (String, u8)>) {
        let mut xml = format!("    <enum name=\"{name}\" encodingType=\"uint8\">\n");
        for (mut value_name, value) in values {
            // Capitalize the name, because `true` and `false` are keywords in most target languages.
            value_name[..1].make_ascii_uppercase();
            xml += &format!("      <validValue name=\"{value_name}\">{value}</validValue>\n");
        }
        self.enums.insert(name, xml + "    </enum>\n");
    }

    fn members<R: Record>(&mut self) {
        self.depth += 1;
        R::describe_members(self);
        self.depth -= 1;
    }

    fn member(
        &mut self,
        element: &str,
        MemberName { name, description }: MemberName,
        attributes: &str,
        end: &str,
    ) {
        self.last_id += 1;
        let (name, id, description) = (member_name(name), self.last_id, escaped(description));
        self.line(&format!(
            r#"<{element} name="{name}" id="{id}" {attributes} description="{description}"{end}"#
        ));
    }

    fn line(&mut self, line: &str) {
        self.lines += &format!("{}{line}\n", "  ".repeat(self.depth));
    }
}

/// Escapes a doc comment for use as an XML attribute, and converts backticked names to their schema spelling.
fn escaped(description: &str) -> String {
    let parts = description.trim().split('`').enumerate();
    let text: String =
        parts.map(|(at, part)| if at % 2 == 1 { member_name(part) } else { part.to_owned() }).collect();
    text.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;")
}

/// Converts a member's Rust name to its camelCase schema name, avoiding names that break code generators.
pub(crate) fn member_name(name: &str) -> String {
    let name = match name {
        // `event` is a keyword in C#.
        "event" => "event_number",
        // For a field named `request`, SBE code generators emit a method `requestId`. That would clash with
        // the accessor for the same message's `requestId` field.
        "request" => "request_kind",
        // Generators nest a group's class inside its message's class, so this group cannot share the name of
        // the `Markets` message.
        "markets" => "market_list",
        other => other,
    };
    let mut words = name.split('_');
    let mut result = words.next().unwrap_or_default().to_owned();
    for word in words {
        let mut letters = word.chars();
        result.extend(letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters));
    }
    result
}
