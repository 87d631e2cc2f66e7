//! Adapts an OpenAPI document to client generators. The schemas that derive from Rust types are valid, but
//! openapi-generator turns some of their shapes into Java and Go that does not compile, or that sends the
//! wrong JSON. Adapting the finished document also covers every type that is added later.

use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

const SCHEMAS: &str = "#/components/schemas/";
const LICENCE: &str = "Apache-2.0 OR MIT";

/// Rewrites the shapes that generators get wrong. The document still describes the same requests.
#[must_use]
pub fn for_generators(mut document: Value) -> Value {
    // OpenAPI 3.1 does not require the identifier, but openapi-generator does.
    document["info"]["license"] = json!({ "name": LICENCE, "identifier": LICENCE });
    let schemas = document["components"]["schemas"].take();
    let adapted = schemas.as_object().into_iter().flatten().map(|(name, schema)| {
        (published_name(name), merge_alternatives(schema, &schemas).unwrap_or_else(|| schema.clone()))
    });
    document["components"]["schemas"] = adapted.collect::<Map<_, _>>().into();
    adapt_schemas("", &mut document);
    mark_internal_schemas(&mut document);
    open_response_schemas(&mut document);
    document
}

/// Renames `NewOrder` to `OrderInput`, because in Go `NewOrder` is the constructor of `Order`.
fn published_name(name: &str) -> String {
    let subject = name.strip_prefix("New").filter(|subject| subject.starts_with(char::is_uppercase));
    subject.map_or_else(|| name.to_owned(), |subject| format!("{subject}Input"))
}

fn referenced_name(schema: &Value) -> Option<&str> {
    schema.get("$ref")?.as_str()?.strip_prefix(SCHEMAS)
}

/// Turns a choice between named objects into one object with the fields of all. Generated clients tolerate
/// missing and unknown fields, so they would find that several alternatives match, and fail. The extension
/// `x-one-of` keeps the alternatives for the manual and for our own clients.
fn merge_alternatives(schema: &Value, schemas: &Value) -> Option<Value> {
    let alternatives = schema.get("oneOf")?.as_array()?;
    let objects: Vec<_> = alternatives
        .iter()
        .map(|alternative| schemas.get(referenced_name(alternative)?))
        .collect::<Option<_>>()?;
    let mut properties = Map::new();
    for object in objects.iter().rev() {
        properties.extend(object.get("properties")?.as_object()?.clone());
    }
    let requires = |object: &Value, name: &str| {
        object["required"].as_array().is_some_and(|all| all.contains(&name.into()))
    };
    let required: Vec<_> =
        properties.keys().filter(|name| objects.iter().all(|object| requires(object, name))).collect();
    let mut merged =
        json!({ "type": "object", "required": required, "properties": properties, "x-one-of": alternatives });
    if let Some(description) = schema.get("description") {
        merged["description"] = description.clone();
    }
    Some(merged)
}

/// Adapts every schema within `part`, which is the value of the field `name`.
fn adapt_schemas(name: &str, part: &mut Value) {
    if let Some(name) = referenced_name(part) {
        part["$ref"] = format!("{SCHEMAS}{}", published_name(name)).into();
    }
    let is_integer = part["type"] == "integer"
        || part["type"].as_array().is_some_and(|all| all.contains(&"integer".into()));
    // Generated integers are signed, and have 32 bits by default. That is too few for an unsigned 32-bit
    // value. An integer named `status` is an HTTP status.
    if is_integer && name != "status" && part["maximum"].as_f64().is_none_or(|most| most > i32::MAX.into()) {
        // The wider format must not promise values that the field cannot hold.
        if part["format"] == "int32" && part["minimum"].is_number() && part["maximum"].is_null() {
            part["maximum"] = u32::MAX.into();
        }
        part["format"] = "int64".into();
    }
    match part {
        Value::Object(fields) => {
            // Generators read this format as a JSON number, which Go would round.
            if fields.get("format").is_some_and(|format| format == "decimal") {
                fields.remove("format");
                fields.insert("x-decimal".to_owned(), true.into());
            }
            fields.iter_mut().for_each(|(name, inner)| adapt_schemas(name, inner));
        }
        Value::Array(items) => items.iter_mut().for_each(|inner| adapt_schemas("", inner)),
        _ => {}
    }
}

/// Removes `additionalProperties: false` from the schemas of responses. With it, a generated client would fail as soon as
/// a later release adds a field.
fn open_response_schemas(document: &mut Value) {
    let operations = document["paths"]
        .as_object()
        .into_iter()
        .flat_map(Map::values)
        .filter_map(Value::as_object)
        .flat_map(Map::values);
    let responses = operations
        .filter(|operation| operation["x-internal"] != true)
        .map(|operation| &operation["responses"]);
    for name in schemas_used_by(responses.collect(), &document["components"]["schemas"]) {
        if let Some(schema) = document["components"]["schemas"][name].as_object_mut() {
            schema.retain(|key, value| key != "additionalProperties" || *value != false);
        }
    }
}

/// Generators leave out what is marked `x-internal`. Extends that mark from operations to the schemas that
/// only such operations use.
fn mark_internal_schemas(document: &mut Value) {
    let items = ["paths", "webhooks"]
        .into_iter()
        .filter_map(|section| document[section].as_object())
        .flat_map(Map::values);
    let (internal, public): (Vec<_>, Vec<_>) = items
        .filter_map(Value::as_object)
        .flat_map(Map::values)
        .partition(|operation| operation["x-internal"] == true);
    let schemas = &document["components"]["schemas"];
    for name in &schemas_used_by(internal, schemas) - &schemas_used_by(public, schemas) {
        let schema = &mut document["components"]["schemas"][name];
        mark_nested_objects(schema);
        schema["x-internal"] = true.into();
    }
}

/// A generator makes a type of each nested object, which would refer to the types that it has left out.
fn mark_nested_objects(part: &mut Value) {
    match part {
        Value::Object(fields) => {
            fields.values_mut().for_each(mark_nested_objects);
            if fields.get("type").is_some_and(|kind| kind == "object") {
                fields.insert("x-internal".to_owned(), true.into());
            }
        }
        Value::Array(items) => items.iter_mut().for_each(mark_nested_objects),
        _ => {}
    }
}

/// The names of the schemas to which these parts of a document refer, however indirectly.
fn schemas_used_by<'a>(mut parts: Vec<&'a Value>, schemas: &'a Value) -> BTreeSet<String> {
    let mut used = BTreeSet::new();
    while let Some(part) = parts.pop() {
        if let Some(name) = referenced_name(part).filter(|name| used.insert((*name).to_owned())) {
            parts.push(&schemas[name]);
        }
        parts.extend(
            part.as_object().into_iter().flat_map(Map::values).chain(part.as_array().into_iter().flatten()),
        );
    }
    used
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shapes_that_break_generated_clients_are_rewritten() {
        let named = |name: &str| json!({ "$ref": format!("{SCHEMAS}{name}") });
        let (price, id) =
            (json!({ "type": "string", "format": "decimal" }), json!({ "type": ["integer", "null"] }));
        let document = for_generators(json!({
            "paths": { "/": {
                "post": { "body": named("NewOrder"), "response": named("Either") },
                "put": { "x-internal": true, "body": named("News"), "response": named("Order") },
            } },
            "components": { "schemas": {
                "NewOrder": { "properties": { "format": price, "code": { "type": "integer", "maximum": 9 } } },
                "Order": { "required": ["id", "price"], "properties": { "id": id, "price": price } },
                "Preview": { "required": ["price"], "properties": { "price": price } },
                "Either": { "oneOf": [named("Order"), named("Preview")] },
                "News": { "oneOf": [named("Order"), { "type": "null" }] },
            } },
        }));
        let (price, schemas) =
            (json!({ "type": "string", "x-decimal": true }), &document["components"]["schemas"]);
        assert_eq!(document["paths"]["/"]["post"]["body"], named("OrderInput"));
        assert_eq!(
            schemas["OrderInput"]["properties"],
            json!({ "format": price, "code": { "type": "integer", "maximum": 9 } })
        );
        assert_eq!(schemas["Either"]["required"], json!(["price"]));
        assert_eq!(schemas["Either"]["properties"]["id"]["format"], "int64");
        assert_eq!(
            schemas["News"],
            json!({ "oneOf": [named("Order"), { "type": "null" }], "x-internal": true })
        );
        assert_eq!(schemas["Order"].get("x-internal"), None);
    }

    #[test]
    fn only_requests_forbid_unknown_fields() {
        let (named, closed) = (
            |name: &str| json!({ "$ref": format!("{SCHEMAS}{name}") }),
            json!({ "additionalProperties": false }),
        );
        let document = for_generators(json!({
            "paths": { "/": { "post": { "requestBody": named("Request"), "responses": named("Tier") } } },
            "components": { "schemas": { "Request": closed, "Tier": closed } },
        }));
        assert_eq!(document["components"]["schemas"], json!({ "Request": closed, "Tier": {} }));
    }

    #[test]
    fn an_unsigned_integer_keeps_its_limit_in_the_wider_format() {
        let integer = |format: &str| json!({ "type": "integer", "format": format, "minimum": 0 });
        let schemas = json!({ "Seconds": integer("int32"), "Position": integer("int64") });
        let document = for_generators(json!({ "components": { "schemas": schemas } }));
        let schemas = &document["components"]["schemas"];
        assert_eq!(schemas["Seconds"]["format"], "int64");
        assert_eq!(schemas["Seconds"]["maximum"], u32::MAX);
        assert_eq!(schemas["Position"], integer("int64"));
    }
}
