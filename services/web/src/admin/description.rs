//! All endpoints in one table, from which both the routes and the OpenAPI description are made.

use super::actions::{Action, perform};
use super::submit::Outcome;
use super::{Admin, approvals, customer_terms, customers, debts, market, money, operator, reads};
use crate::api::Problem;
use axum::routing::{MethodRouter, delete, get, post};
use serde_json::{Map, Value, json};
use std::sync::Arc;
use utoipa::ToSchema;

pub(super) struct Endpoint {
    pub(super) path: &'static str,
    pub(super) handler: MethodRouter<Arc<Admin>>,
    method: &'static str,
    operation: Value,
    /// The schemas that the operation refers to.
    schemas: Map<String, Value>,
}

const LIMIT: (&str, &str) = ("limit", "the maximum number of results, up to 1000");
const BEFORE: (&str, &str) = ("before", "the `next` of the page before");

pub(super) fn endpoints() -> Vec<Endpoint> {
    const APPROVAL: &str = "/admin/v1/approvals/{id}";
    let search =
        ("search", "a participant's number, a part of its name, or the whole name of one of its accounts");
    let totals = ("totals", "`true` adds up all accounts, which delays this node while it does");
    let trades = [("symbol", "only those of this instrument"), LIMIT, ("before", "the id of a trade")];
    let mut forward = endpoint::<Outcome>(
        "post",
        "/admin/v1/instructions",
        post(approvals::forward),
        "sendInstruction",
        &[],
    );
    forward.operation["requestBody"] = body(&reference::<approvals::Signed>(&mut forward.schemas));
    forward.operation["security"] = json!([]);
    let mut sign_in =
        endpoint::<operator::SignIn>("get", super::SIGN_IN, get(operator::sign_in), "signIn", &[]);
    sign_in.operation["security"] = json!([]);
    vec![
        sign_in,
        endpoint::<reads::Overview>("get", reads::OVERVIEW, get(reads::overview), "getOverview", &[]),
        endpoint::<reads::Assets>("get", "/admin/v1/assets", get(reads::assets), "listAssets", &[totals]),
        endpoint::<reads::Instruments>(
            "get",
            "/admin/v1/instruments",
            get(reads::instruments),
            "listInstruments",
            &[],
        ),
        endpoint::<reads::Participants>(
            "get",
            "/admin/v1/participants",
            get(reads::participants),
            "listParticipants",
            &[search, LIMIT, BEFORE],
        ),
        endpoint::<reads::ParticipantDetails>(
            "get",
            "/admin/v1/participants/{id}",
            get(reads::participant),
            "getParticipant",
            &[],
        ),
        endpoint::<crate::api::orders::Orders>(
            "get",
            "/admin/v1/participants/{id}/orders",
            get(reads::orders),
            "listOrdersOfParticipant",
            &[("status", "`open`, which is the default, `closed` or `all`"), LIMIT, BEFORE],
        ),
        endpoint::<crate::api::account::Movements>(
            "get",
            "/admin/v1/participants/{id}/movements",
            get(reads::movements),
            "listMovementsOfParticipant",
            &[LIMIT, BEFORE],
        ),
        endpoint::<reads::Trades>("get", "/admin/v1/trades", get(reads::trades), "listTrades", &trades),
        endpoint::<reads::Audit>(
            "get",
            "/admin/v1/audit",
            get(reads::audit),
            "listAuditTrail",
            &[LIMIT, BEFORE],
        ),
        endpoint::<approvals::ApprovalList>(
            "get",
            "/admin/v1/approvals",
            get(approvals::list),
            "listApprovals",
            &[],
        ),
        endpoint::<Outcome>("post", APPROVAL, post(approvals::approve), "approve", &[]),
        endpoint::<approvals::Approval>("delete", APPROVAL, delete(approvals::discard), "discard", &[]),
        forward,
        endpoint::<debts::Debts>("get", "/admin/v1/debts", get(debts::list), "listDebts", &[]),
        endpoint::<customer_terms::CustomerDefaults>(
            "get",
            "/admin/v1/customers/terms",
            get(customer_terms::defaults),
            "getCustomerDefaults",
            &[],
        ),
        action::<customer_terms::ChangeTerms>(),
        action::<customer_terms::ChangeCustomerLimits>(),
        action::<market::AddAsset>(),
        action::<market::ListInstrument>(),
        action::<market::ChangeInstrument>(),
        action::<market::ChangePhase>(),
        action::<market::SetReferencePrice>(),
        action::<market::Bust>(),
        action::<market::Correct>(),
        action::<market::CancelOrders>(),
        action::<market::RaiseEngineLimit>(),
        action::<customers::NewCustomer>(),
        action::<customers::Verify>(),
        action::<customers::ChangeTrading>(),
        action::<customers::ChangeFeeTier>(),
        action::<customers::NewAccount>(),
        action::<customers::ChangeStatus>(),
        action::<customers::ChangeLimits>(),
        action::<customers::ChangePermission>(),
        action::<customers::AddKey>(),
        action::<customers::RemoveKey>(),
        action::<customers::ChangeSession>(),
        action::<customers::TrustNode>(),
        action::<money::NewMovement>(),
    ]
}

/// Adds the schema of a type and those that it needs, and returns the reference to it.
fn reference<T: ToSchema>(to: &mut Map<String, Value>) -> Value {
    let mut schemas = vec![(T::name().into_owned(), T::schema())];
    T::schemas(&mut schemas);
    to.extend(schemas.into_iter().map(|(name, schema)| (name, json!(schema))));
    json!({ "$ref": format!("#/components/schemas/{}", T::name()) })
}

fn body(schema: &Value) -> Value {
    json!({ "required": true, "content": { "application/json": { "schema": schema } } })
}

/// Describes an endpoint whose response body is a `T`.
fn endpoint<T: ToSchema>(
    method: &'static str,
    path: &'static str,
    handler: MethodRouter<Arc<Admin>>,
    name: &str,
    query: &[(&str, &str)],
) -> Endpoint {
    let mut schemas = Map::new();
    let answer = json!({ "application/json": { "schema": reference::<T>(&mut schemas) } });
    let problem = json!({ "application/problem+json": { "schema": reference::<Problem>(&mut schemas) } });
    let in_query = query.iter().map(|(name, about)| json!({ "name": name, "in": "query", "description": about, "schema": { "type": "string" } }));
    let in_path = path
        .contains("{id}")
        .then(|| json!({ "name": "id", "in": "path", "required": true, "schema": { "type": "string" } }));
    let mut operation = json!({
        "operationId": name,
        "parameters": in_query.chain(in_path).collect::<Vec<_>>(),
        "responses": {
            "200": { "description": schemas[&*T::name()]["description"], "content": answer },
            "default": { "description": "why it was not done; after 504 that is not known", "content": problem },
        },
    });
    if method == "post" {
        operation["responses"]["202"] = json!({ "description": "it is not executed yet", "content": answer });
    }
    Endpoint { path, handler, method, operation, schemas }
}

fn action<A: Action>() -> Endpoint {
    let name = A::name();
    let mut endpoint = endpoint::<Outcome>(
        "post",
        A::PATH,
        post(perform::<A>),
        &(name[..1].to_lowercase() + &name[1..]),
        &[],
    );
    endpoint.operation["requestBody"] = body(&reference::<A>(&mut endpoint.schemas));
    let schema = &mut endpoint.schemas[&*name];
    schema["properties"]["reason"] = json!({ "type": "string", "minLength": 1, "maxLength": 32, "description": "Why, in ASCII. The log keeps it." });
    schema["required"] =
        schema["required"].as_array().into_iter().flatten().cloned().chain([json!("reason")]).collect();
    endpoint.operation["description"] = schema["description"].clone();
    endpoint
}

/// The OpenAPI 3.1 document of the administration API.
#[must_use]
pub fn admin_openapi() -> Value {
    let about = "The last line of an operator's key file, or a challenge of `signIn` that it has signed; or the operator's name, if the cluster lists no operators.";
    let mut document = json!({
        "openapi": "3.1.0",
        "info": { "title": "Lockstep administration", "version": "1", "license": { "name": "Apache-2.0 OR MIT" } },
        "security": [{ "operator": [] }],
        "components": { "securitySchemes": { "operator": { "type": "http", "scheme": "bearer", "description": about } } },
    });
    let mut all = Map::new();
    for Endpoint { path, method, operation, schemas, .. } in endpoints() {
        document["paths"][path][method] = operation;
        all.extend(schemas);
    }
    document["components"]["schemas"] = all.into();
    document
}
