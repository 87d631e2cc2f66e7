//! All endpoints in one table, from which both the routes and the OpenAPI description are made.

use super::access::Access::{self, AnyOperator, Public, Staff};
use super::actions::{Action, perform};
use super::submit::Outcome;
use super::{
    Admin, approvals, audit, contracts, customer_terms, customers, debts, documents, effects, finances,
    holds, market, money, operator, reads, trades,
};
use crate::api::account::MovementsQuery;
use crate::api::fields::Time;
use crate::api::instrument_list::InstrumentQuery;
use crate::api::order_list::OrderFilter;
use crate::api::orders::OrdersQuery;
use crate::api::{Format, Problem};
use axum::routing::{MethodRouter, delete, get, post};
use serde_json::{Map, Value, json};
use std::sync::Arc;
use utoipa::{IntoParams, ToSchema};

pub(super) struct Endpoint {
    pub(super) path: &'static str,
    pub(super) access: Access,
    pub(super) handler: MethodRouter<Arc<Admin>>,
    method: &'static str,
    operation: Value,
    /// The schemas that the operation refers to.
    schemas: Map<String, Value>,
}

pub(super) fn endpoints() -> Vec<Endpoint> {
    const APPROVAL: &str = "/admin/v1/approvals/{id}";
    let mut forward = endpoint::<Outcome>(
        Public,
        "post",
        "/admin/v1/instructions",
        post(approvals::forward),
        "sendInstruction",
    );
    forward.operation["requestBody"] = body(&reference::<approvals::Signed>(&mut forward.schemas));
    vec![
        endpoint::<operator::SignIn>(Public, "get", super::SIGN_IN, get(operator::sign_in), "signIn")
            .with_query::<operator::SignInQuery>(),
        endpoint::<operator::SignOut>(
            AnyOperator,
            "delete",
            super::SIGN_IN,
            delete(operator::sign_out),
            "signOut",
        ),
        endpoint::<reads::Overview>(AnyOperator, "get", reads::OVERVIEW, get(reads::overview), "getOverview"),
        endpoint::<reads::Assets>(Staff, "get", "/admin/v1/assets", get(reads::assets), "listAssets")
            .with_query::<reads::AssetsQuery>(),
        endpoint::<finances::Business>(
            Staff,
            "get",
            "/admin/v1/business",
            get(finances::business),
            "getBusiness",
        ),
        endpoint::<finances::TrialBalanceReport>(
            Staff,
            "get",
            "/admin/v1/trialBalance",
            get(finances::trial_balance),
            "getTrialBalance",
        )
        .with_query::<finances::TrialBalanceQuery>(),
        endpoint::<reads::Instruments>(
            AnyOperator,
            "get",
            "/admin/v1/instruments",
            get(reads::instruments),
            "listInstruments",
        )
        .with_query::<InstrumentQuery>(),
        endpoint::<reads::Participants>(
            Staff,
            "get",
            "/admin/v1/participants",
            get(reads::participants),
            "listParticipants",
        )
        .with_query::<reads::ParticipantsQuery>(),
        endpoint::<reads::ParticipantDetails>(
            Staff,
            "get",
            "/admin/v1/participants/{id}",
            get(reads::participant),
            "getParticipant",
        ),
        endpoint::<crate::api::orders::Orders>(
            Staff,
            "get",
            "/admin/v1/participants/{id}/orders",
            get(reads::orders),
            "listOrdersOfParticipant",
        )
        .with_query::<OrdersQuery>(),
        endpoint::<crate::api::account::Movements>(
            Staff,
            "get",
            "/admin/v1/participants/{id}/movements",
            get(reads::movements),
            "listMovementsOfParticipant",
        )
        .with_query::<MovementsQuery>(),
        endpoint::<trades::Trades>(Staff, "get", "/admin/v1/trades", get(trades::list), "listTrades")
            .with_query::<trades::TradesQuery>(),
        endpoint::<audit::Audit>(Staff, "get", "/admin/v1/audit", get(audit::list), "listAuditTrail")
            .with_query::<audit::AuditQuery>(),
        endpoint::<approvals::ApprovalList>(
            Staff,
            "get",
            "/admin/v1/approvals",
            get(approvals::list),
            "listApprovals",
        ),
        endpoint::<effects::Effects>(
            Staff,
            "get",
            "/admin/v1/approvals/{id}/effects",
            get(approvals::effects),
            "getEffects",
        ),
        endpoint::<effects::Effects>(
            Staff,
            "get",
            effects::PREVIEW,
            get(effects::preview),
            "previewSettlement",
        )
        .with_query::<effects::PreviewQuery>(),
        endpoint::<Outcome>(AnyOperator, "post", APPROVAL, post(approvals::approve), "approve"),
        endpoint::<approvals::Approval>(
            AnyOperator,
            "delete",
            APPROVAL,
            delete(approvals::discard),
            "discard",
        ),
        forward,
        endpoint::<debts::Debts>(Staff, "get", "/admin/v1/debts", get(debts::list), "listDebts"),
        endpoint::<customer_terms::CustomerDefaults>(
            Staff,
            "get",
            "/admin/v1/customers/terms",
            get(customer_terms::defaults),
            "getCustomerDefaults",
        ),
        endpoint::<crate::api::wallet::answers::Holds>(
            Staff,
            "get",
            "/admin/v1/holds",
            get(holds::list),
            "listHoldsTowardsAccount",
        )
        .with_query::<holds::HoldsQuery>(),
        endpoint::<documents::Document>(
            Staff,
            "get",
            "/admin/v1/documents/balance",
            get(documents::balance),
            "showBalance",
        )
        .with_query::<documents::BalanceQuery>(),
        endpoint::<documents::Document>(
            Staff,
            "get",
            "/admin/v1/documents/contracts",
            get(documents::contracts),
            "showContracts",
        )
        .with_query::<documents::ContractsQuery>(),
        action::<customer_terms::ChangeTerms>(Staff),
        action::<customer_terms::ChangeCustomerLimits>(Staff),
        action::<market::AddAsset>(Staff),
        action::<market::ListInstrument>(Staff),
        action::<market::ChangeInstrument>(Staff),
        action::<market::ChangePhase>(Staff),
        action::<market::SetPriceBands>(Staff),
        action::<market::SetReferencePrice>(Staff),
        action::<contracts::ListContract>(Staff),
        action::<contracts::ListContracts>(Staff).with_items("contracts", "ContractListing"),
        action::<contracts::ListEvent>(Staff),
        action::<super::contract_results::HaltContract>(Staff),
        action::<super::contract_results::ResumeContract>(Staff),
        action::<super::contract_results::ClarifyContract>(Staff),
        action::<super::contract_results::EndContract>(Staff),
        action::<super::contract_results::SettleContract>(Staff),
        action::<super::contract_results::SettleContracts>(Staff).with_items("results", "ContractVerdict"),
        action::<super::contract_results::StopResult>(Staff),
        endpoint::<crate::api::positions::ContractPositions>(
            Staff,
            "get",
            super::positions::PATH,
            get(super::positions::list),
            "listPositions",
        )
        .with_query::<super::positions::PositionsQuery>(),
        action::<market::Bust>(Staff),
        action::<market::Correct>(Staff),
        action::<market::CancelOrders>(Staff),
        action::<market::RaiseEngineLimit>(Staff),
        action::<customers::NewCustomer>(AnyOperator),
        action::<customers::Verify>(Staff),
        action::<customers::ChangeTrading>(Staff),
        action::<customers::ChangeFeeTier>(Staff),
        action::<customers::NewAccount>(Staff),
        action::<customers::ChangeStatus>(Staff),
        action::<customers::ChangeLimits>(Staff),
        action::<customers::ChangePermission>(Staff),
        action::<customers::AddKey>(Staff),
        action::<customers::RemoveKey>(Staff),
        action::<customers::ChangeSession>(Staff),
        action::<customers::TrustNode>(Staff),
        endpoint::<super::books::BooksSettings>(
            Staff,
            "get",
            "/admin/v1/books",
            get(super::books::show),
            "getBooks",
        ),
        action::<super::books::CloseBooks>(Staff),
        action::<super::books::ReopenBooks>(Staff),
        action::<super::books::SetBooksZone>(Staff),
        action::<money::NewMovement>(Staff),
        action::<holds::VoidCustomerHold>(Staff),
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
    access: Access,
    method: &'static str,
    path: &'static str,
    handler: MethodRouter<Arc<Admin>>,
    name: &str,
) -> Endpoint {
    let mut schemas = Map::new();
    let answer = json!({ "application/json": { "schema": reference::<T>(&mut schemas) } });
    let problem = json!({ "application/problem+json": { "schema": reference::<Problem>(&mut schemas) } });
    let in_path = path
        .contains("{id}")
        .then(|| json!({ "name": "id", "in": "path", "required": true, "schema": { "type": "string" } }));
    let mut operation = json!({
        "operationId": name,
        "x-access": access,
        "parameters": Vec::from_iter(in_path),
        "responses": {
            "200": { "description": schemas[&*T::name()]["description"], "content": answer },
            "default": { "description": "the error; after a 504 the outcome is unknown", "content": problem },
        },
    });
    if method == "post" {
        operation["responses"]["202"] = json!({ "description": "execution is pending", "content": answer });
    }
    if access == Public {
        operation["security"] = json!([]);
    }
    Endpoint { path, access, handler, method, operation, schemas }
}

fn action<A: Action>(access: Access) -> Endpoint {
    let name = A::name();
    let mut endpoint = endpoint::<Outcome>(
        access,
        "post",
        A::PATH,
        post(perform::<A>),
        &(name[..1].to_lowercase() + &name[1..]),
    );
    endpoint.operation["requestBody"] = body(&reference::<A>(&mut endpoint.schemas));
    let schema = &mut endpoint.schemas[&*name];
    schema["properties"]["reason"] = json!({ "type": "string", "minLength": 1, "maxLength": 32, "description": "The reason for the audit trail, in ASCII." });
    schema["required"] =
        schema["required"].as_array().into_iter().flatten().cloned().chain([json!("reason")]).collect();
    endpoint.operation["description"] = schema["description"].clone();
    endpoint
}

impl Endpoint {
    /// Adds the parameters of the query that the handler extracts.
    fn with_query<Q: IntoParams>(mut self) -> Self {
        let in_query = Q::into_params(|| None).into_iter().map(|parameter| json!(parameter));
        let in_path = self.operation["parameters"].as_array().into_iter().flatten().cloned();
        self.operation["parameters"] = in_query.chain(in_path).collect();
        self
    }

    /// Renames the schema of a list's items. They are also a request of their own, whose schema has a `reason`.
    fn with_items(mut self, field: &str, name: &str) -> Self {
        let list = self.schemas.values_mut().find_map(|schema| schema.get_mut("properties")?.get_mut(field));
        let reference = &mut list.expect("the request has this field")["items"]["$ref"];
        let (folder, old) =
            reference.as_str().and_then(|path| path.rsplit_once('/')).expect("its items have a schema");
        let (old, new) = (old.to_owned(), format!("{folder}/{name}"));
        *reference = new.into();
        let item = self.schemas.remove(&old);
        self.schemas.extend(item.map(|item| (name.to_owned(), item)));
        self
    }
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
    // Only parameters refer to these.
    reference::<Time>(&mut all);
    reference::<Format>(&mut all);
    reference::<OrderFilter>(&mut all);
    for Endpoint { path, method, operation, schemas, .. } in endpoints() {
        document["paths"][path][method] = operation;
        for (name, schema) in &schemas {
            debug_assert!(all.get(name).is_none_or(|known| known == schema), "two schemas are named {name}");
        }
        all.extend(schemas);
    }
    document["components"]["schemas"] = all.into();
    document
}
