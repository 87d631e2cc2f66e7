//! The names in the schema, by the rules of the reference tool's generators (SbeTool) for Java, C++, C, C#, Go and Rust.

use std::collections::BTreeSet;

/// What the generators append to the name of a member, for further methods and constants.
const SUFFIXES: &str = "Id SinceVersion InActingVersion EncodingOffset EncodingLength MetaAttribute NullValue MinValue MaxValue Length \
    CharacterEncoding HeaderLength HeaderSize Raw Count DecoderId DecoderSinceVersion Deprecated Offset Size Encoder Decoder";

/// The methods and fields of each generated message and group.
const METHODS: &str = "actingBlockLength actingVersion blockLength buffer bufferLength computeLength count decodeLength encodedLength \
    forEach hasNext index iterator limit next offset parentMessage remove schemaId schemaVersion size skip templateId toString wrap";

const KEYWORDS: &str = "abstract alignas alignof and as asm assert async auto await base bitand bitor bool boolean box break byte case \
    catch chan char checked class compl concept const consteval constexpr constinit continue crate decimal decltype default defer delegate \
    delete do double dyn else enum event explicit export extends extern fallthrough false final finally fixed float fn for foreach friend \
    func go goto if impl implements implicit import in inline instanceof int interface internal is let lock long loop macro map match mod \
    move mut mutable namespace native new noexcept not null nullptr object operator or out override package params private protected pub \
    public range readonly ref register requires restrict return sbyte sealed select self short signed sizeof stackalloc static strictfp \
    string struct super switch synchronized template this throw throws trait transient true try type typedef typeid typename typeof uint \
    ulong unchecked union unsafe unsigned use ushort using var virtual void volatile where while xor yield";

/// Each message and group, with the names of its members.
fn blocks(schema: &str) -> Vec<(&str, Vec<&str>)> {
    let (mut open, mut closed): (Vec<(&str, Vec<&str>)>, _) = (Vec::new(), Vec::new());
    for line in schema.lines().map(str::trim) {
        let (element, name) =
            (line.split([' ', '>']).next().unwrap(), line.split('"').nth(1).unwrap_or_default());
        if matches!(element, "<field" | "<data" | "<group") {
            open.last_mut().unwrap().1.push(name);
        }
        match element {
            "<sbe:message" | "<group" => {
                // Neither Java nor C++ allows a nested class the name of one that encloses it.
                assert!(open.iter().all(|(outer, _)| !outer.eq_ignore_ascii_case(name)), "the group {name}");
                open.push((name, Vec::new()));
            }
            "</sbe:message" | "</group" => closed.extend(open.pop()),
            _ => {}
        }
    }
    closed
}

fn clashes(schema: &str) -> Vec<String> {
    let mut found = Vec::new();
    for (block, members) in blocks(schema) {
        let generated: BTreeSet<_> = members
            .iter()
            .flat_map(|name| SUFFIXES.split(' ').map(move |suffix| format!("{name}{suffix}")))
            .collect();
        for (at, name) in members.iter().enumerate() {
            let is_reserved = METHODS.split(' ').chain(KEYWORDS.split(' ')).any(|word| word == *name);
            if is_reserved || generated.contains(*name) || members[..at].contains(name) {
                found.push(format!("{block}.{name}"));
            }
        }
    }
    found
}

#[test]
fn no_member_has_a_keyword_or_a_generated_name() {
    let schema = sbe::schema();
    assert!(blocks(&schema).len() > 40);
    assert_eq!(clashes(&schema), [""; 0]);
    let released =
        clashes(&schema.replace("\"requestKind\"", "\"request\"").replace("\"eventNumber\"", "\"event\""));
    assert!(
        ["RequestRejected.requestId", "RequestRejected.event"]
            .iter()
            .all(|name| released.iter().any(|found| found == name))
    );
}

#[test]
fn no_type_or_value_has_a_keyword_or_the_name_of_another() {
    let schema = sbe::schema();
    let named = |elements: &[&str]| {
        let lines = schema
            .lines()
            .map(str::trim)
            .filter(|line| elements.iter().any(|element| line.starts_with(element)));
        lines.map(|line| line.split('"').nth(1).unwrap()).collect::<Vec<_>>()
    };
    let types = named(&["<sbe:message ", "<enum ", "<composite "]);
    assert_eq!(types.iter().map(|name| name.to_lowercase()).collect::<BTreeSet<_>>().len(), types.len());
    for name in types.into_iter().chain(named(&["<validValue "])) {
        assert!(!KEYWORDS.split(' ').chain(["Self", "NullVal"]).any(|word| word == name), "{name}");
    }
}
