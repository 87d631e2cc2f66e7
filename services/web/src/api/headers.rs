//! Describes in the OpenAPI document the headers and parameters that middleware handles, and that no handler
//! therefore declares.

use serde_json::{Value, json};

/// Adds the headers of the trading day, the bookmark and the request id to an operation.
pub(super) fn describe(path: &str, operation: &mut Value) {
    describe_consistency(operation);
    let has_parameter = |names: &[&str]| {
        let mut parameters = operation["parameters"].as_array().into_iter().flatten();
        parameters.any(|parameter| names.iter().any(|name| parameter["name"] == *name))
    };
    // Only the ids of orders expire with the trading day.
    let has_order_id = has_parameter(&["Idempotency-Key", "clientOrderId"]) || path == "/v1/order/batch";
    let (takes_day, has_pages) =
        (path.starts_with("/v1/order") && has_order_id, has_parameter(&["before", "after"]));
    if takes_day {
        let about = "the `Trading-Day` of a response from before the first attempt. It keeps a retry from being executed again on a later day";
        add_parameter(
            operation,
            "First-Attempt-Day",
            "^[0-9]{1,19}$",
            about,
            "the day of the first attempt has ended",
        );
    }
    if has_pages {
        let about = "that header of the previous page. It reveals a restore that has invalidated the cursor";
        let pattern = "^[0-9a-f]{16}-[0-9]{1,19}-[0-9]{1,19}$";
        add_parameter(operation, "Lockstep-Bookmark", pattern, about, "the cursor was lost in a restore");
    }
    let header = |description: &str| json!({ "description": description, "schema": { "type": "string" } });
    let responses = operation["responses"].as_object_mut().into_iter().flatten();
    for (_, response) in responses.filter(|(status, _)| status.starts_with('2')) {
        response["headers"]["Trading-Day"] = header("identifies the current trading day");
        response["headers"]["X-Request-Id"] = header("that header of the request, or else a new id");
        if has_pages {
            response["headers"]["Lockstep-Bookmark"] = header("send it with the request for the next page");
        }
    }
}

/// Adds the parameter with which a read of the wallet opts out of consistency. Other private reads accept it too, but
/// declaring it there would change the signatures of generated clients.
fn describe_consistency(operation: &mut Value) {
    let Some(parameters) = operation.get_mut("parameters").and_then(Value::as_array_mut) else { return };
    let Some(at) = parameters.iter().position(|parameter| parameter["name"] == "min_seq") else { return };
    let about = "`false` allows a read that lacks the latest writes at other nodes. It saves a round trip to the loggers";
    let (name, schema) = (super::consistency::PARAMETER, json!({ "type": "boolean" }));
    parameters.insert(
        at + 1,
        json!({ "name": name, "in": "query", "description": about, "required": false, "schema": schema }),
    );
}

/// Adds an optional request header, and the 409 response that it can cause.
fn add_parameter(operation: &mut Value, name: &str, pattern: &str, description: &str, conflict: &str) {
    let schema = json!({ "type": "string", "pattern": pattern });
    push_parameter(
        operation,
        json!({ "name": name, "in": "header", "description": description, "schema": schema }),
    );
    add_response(operation, "400", "malformed");
    add_response(operation, "409", conflict);
}

fn push_parameter(operation: &mut Value, parameter: Value) {
    operation["parameters"] =
        operation["parameters"].as_array().into_iter().flatten().cloned().chain([parameter]).collect();
}

fn add_response(operation: &mut Value, status: &str, description: &str) {
    if operation["responses"].get(status).is_none() {
        let content =
            json!({ "application/problem+json": { "schema": { "$ref": "#/components/schemas/Problem" } } });
        operation["responses"][status] = json!({ "description": description, "content": content });
    }
}
