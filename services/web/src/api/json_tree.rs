//! A JSON tree for request bodies that minimizes allocations. A batch has thousands of objects and strings,
//! so each object is a single vector and short strings are stored inline.

use serde::de::{Deserialize, DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Number, Value};
use smol_str::SmolStr;
use std::collections::BTreeSet;
use std::fmt;

/// The capacity reserved when an object gets its second field. Most objects have no more fields than this.
const USUAL_FIELDS: usize = 8;
/// Below this many fields, duplicate names are found by a linear search. Larger objects use a set.
const FEW_FIELDS: usize = 32;

/// A JSON value whose objects have no duplicate fields.
#[derive(Clone, Debug, Default)]
pub(super) enum Node {
    #[default]
    Null,
    Bool(bool),
    Number(Number),
    Text(SmolStr),
    List(Vec<Node>),
    Object(Object),
}

/// The fields of a JSON object, in no particular order.
#[derive(Clone, Debug, Default)]
pub(super) struct Object(Vec<(SmolStr, Node)>);

impl Object {
    pub(super) fn get(&self, name: &str) -> Option<&Node> {
        self.0.iter().find(|(found, _)| found == name).map(|(_, value)| value)
    }

    pub(super) fn remove(&mut self, name: &str) -> Option<Node> {
        let at = self.0.iter().position(|(found, _)| found == name)?;
        Some(self.0.swap_remove(at).1)
    }

    /// The alphabetically first field name.
    pub(super) fn first_name(&self) -> Option<&str> {
        self.0.iter().map(|(name, _)| name.as_str()).min()
    }
}

/// Collects the fields of an object.
#[derive(Default)]
pub(super) struct ObjectBuilder {
    pub(super) object: Object,
    /// The field names, indexed for duplicate detection once the object reaches `FEW_FIELDS`.
    names: BTreeSet<SmolStr>,
}

impl ObjectBuilder {
    /// Creates a builder that adds to an existing object.
    pub(super) fn of(object: Object) -> Self {
        Self { object, names: BTreeSet::new() }
    }

    /// Adds a field, or returns an error message if the name is a duplicate.
    pub(super) fn add(&mut self, name: SmolStr, value: Node) -> Result<(), String> {
        let fields = &self.object.0;
        let is_repeated = if fields.len() < FEW_FIELDS {
            self.object.get(&name).is_some()
        } else {
            self.names.extend(fields[self.names.len()..].iter().map(|(name, _)| name.clone()));
            self.names.contains(&name)
        };
        if is_repeated {
            return Err(format!("{:?} is given twice", shorten(&name)));
        }
        match fields.len() {
            0 => self.object.0.reserve_exact(1),
            1 => self.object.0.reserve_exact(USUAL_FIELDS - 1),
            _ => {}
        }
        self.object.0.push((name, value));
        Ok(())
    }
}

/// Truncates a client's string for use in an error message.
pub(super) fn shorten(text: &str) -> String {
    text.chars().take(64).collect()
}

impl Node {
    pub(super) fn as_str(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }
}

impl From<Node> for Value {
    fn from(node: Node) -> Self {
        match node {
            Node::Null => Self::Null,
            Node::Bool(flag) => flag.into(),
            Node::Number(number) => number.into(),
            Node::Text(text) => text.as_str().into(),
            Node::List(items) => items.into(),
            Node::Object(Object(fields)) => fields.into_iter().collect(),
        }
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor)
    }
}

struct NodeVisitor;

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Node;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(Node::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Node, E> {
        Ok(Node::Bool(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Node, E> {
        Ok(Node::Number(value.into()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Node, E> {
        Ok(Node::Number(value.into()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Node, E> {
        Ok(Number::from_f64(value).map_or(Node::Null, Node::Number))
    }

    fn visit_str<E>(self, value: &str) -> Result<Node, E> {
        Ok(Node::Text(value.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Node, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items.next_element()? {
            list.push(item);
        }
        Ok(Node::List(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Node, A::Error> {
        let mut fields = ObjectBuilder::default();
        while let Some((name, value)) = entries.next_entry()? {
            fields.add(name, value).map_err(A::Error::custom)?;
        }
        Ok(Node::Object(fields.object))
    }
}

/// Parses a body whose only field is `name`, a list of objects, and passes each object to `take` as soon as it is
/// read. No tree of the whole body is built, so the few allocations stay in the CPU cache. Returns `None` if the
/// body has any other form, or if `take` does.
pub(super) fn for_each_item(body: &[u8], name: &str, take: impl FnMut(Object) -> Option<()>) -> Option<()> {
    let mut deserializer = serde_json::Deserializer::from_str(std::str::from_utf8(body).ok()?);
    deserializer.deserialize_map(ItemsVisitor { name, take }).and_then(|()| deserializer.end()).ok()
}

/// Visits the body of a batch, and then its list.
struct ItemsVisitor<'a, F> {
    name: &'a str,
    take: F,
}

impl<'de, F: FnMut(Object) -> Option<()>> DeserializeSeed<'de> for ItemsVisitor<'_, F> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_seq(self)
    }
}

impl<'de, F: FnMut(Object) -> Option<()>> Visitor<'de> for ItemsVisitor<'_, F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a batch")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        if entries.next_key::<SmolStr>()?.is_none_or(|name| name != self.name) {
            return Err(A::Error::custom("another field"));
        }
        // The deserializer rejects any further field.
        entries.next_value_seed(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<(), A::Error> {
        while let Some(item) = items.next_element()? {
            let taken = if let Node::Object(object) = item { (self.take)(object) } else { None };
            taken.ok_or_else(|| A::Error::custom("another item"))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_has_the_values_that_serde_json_reads() {
        let long = "x".repeat(100);
        let text = format!(
            r#"{{"z": [1, -2, 1.5e3, null, true, {{}}], "\u00e4": "a\nb", "{long}": {{"a": "{long}"}}}}"#
        );
        let node: Node = serde_json::from_str(&text).expect("JSON");
        assert_eq!(Value::from(node), serde_json::from_str::<Value>(&text).expect("JSON"));
    }

    #[test]
    fn a_repeated_name_is_found_in_an_object_of_any_size() {
        for count in [1, FEW_FIELDS - 1, FEW_FIELDS, FEW_FIELDS + 1, 5_000] {
            let fields: String = (0..count).map(|at| format!(r#""f{at}": 0,"#)).collect();
            let with = |last: usize| serde_json::from_str::<Node>(&format!(r#"{{{fields} "f{last}": 1}}"#));
            assert!(with(count).is_ok() && with(0).is_err() && with(count - 1).is_err(), "{count} fields");
        }
    }
}
