//! The table of the endpoints. Each row yields both a route and its OpenAPI description, so neither can exist
//! without the other.

use super::errors;
use super::schemas::{date, named, of, string};
use crate::api::checkouts::LONGEST_LIST;
use crate::api::once::RULES;
use crate::api::requests::{NewCheckout, NewOnboardingLink, NewPayOut, NewRefund, NewRelease, NewReversal};
use crate::api::responses::{
    Account, Checkout, CheckoutPage, CheckoutStatus, Dispute, OnboardingLink, PayOut, PaymentOrder, Refund,
    Reversal, Statement,
};
use crate::api::values::{AccountName, Currency, Id};
use crate::api::{self, Api, accounts, buyers, checkouts, pay_outs, refunds, releases};
use crate::database::account_statements::{DEFAULT_PAGE_ENTRIES, MAX_PAGE_ENTRIES};
use crate::links::SECRET;
use axum::Router;
use axum::handler::Handler;
use axum::routing::{self, MethodRouter};
use serde_json::{Value, json};
use utoipa::ToSchema;

const IN_LINKS: &str =
    "The secret in the payment link. Required if the checkout has `buyer_email` or `return_url`.";
const REPEATED: &str = "An identical request already created the resource. This is its current state.";

/// An endpoint, and a builder for its description.
struct Operation {
    method: &'static str,
    path: &'static str,
    handler: MethodRouter<Api>,
    json: Value,
    parameters: Vec<Value>,
    errors: Vec<&'static str>,
}

impl Operation {
    fn get<H: Handler<T, Api>, T: 'static>(path: &'static str, handler: H, id: &str, summary: &str) -> Self {
        Self::new("get", path, routing::get(handler), id, summary)
    }

    fn post<H: Handler<T, Api>, T: 'static>(path: &'static str, handler: H, id: &str, summary: &str) -> Self {
        Self::new("post", path, routing::post(handler), id, summary)
    }

    /// An operation that needs a token and the database.
    fn new(
        method: &'static str,
        path: &'static str,
        handler: MethodRouter<Api>,
        id: &str,
        summary: &str,
    ) -> Self {
        let json = json!({"operationId": id, "summary": summary, "responses": {}});
        let errors = vec!["unauthorized", "unavailable", "outcomeUnknown"];
        Self { method, path, handler, json, parameters: Vec::new(), errors }
    }

    fn describe(mut self, description: &str) -> Self {
        self.json["description"] = description.into();
        self
    }

    fn without_token(mut self) -> Self {
        self.json["security"] = json!([]);
        self.errors.retain(|code| *code != "unauthorized");
        self
    }

    fn errors(mut self, codes: &[&'static str]) -> Self {
        self.errors.extend(codes);
        self
    }

    fn path_parameter(mut self, name: &str, schema: &Value, example: &str) -> Self {
        self.parameters.push(
            json!({"name": name, "in": "path", "required": true, "schema": schema, "example": example}),
        );
        self.errors(&["malformedRequest", "notFound"])
    }

    fn id(self, example: &str) -> Self {
        self.path_parameter("id", &of::<Id>(), example)
    }

    fn query(mut self, name: &str, schema: &Value, description: &str) -> Self {
        self.parameters
            .push(json!({"name": name, "in": "query", "schema": schema, "description": description}));
        self.errors(&["invalidField"])
    }

    /// Marks the query parameters added so far as accepting an empty value, which forms send and which
    /// selects the default.
    fn allow_empty_query(mut self) -> Self {
        for parameter in self.parameters.iter_mut().filter(|parameter| parameter["in"] == "query") {
            parameter["allowEmptyValue"] = true.into();
        }
        self
    }

    fn header(mut self, header: Value) -> Self {
        self.parameters.push(header);
        self
    }

    fn idempotent(self) -> Self {
        self.header(json!({
            "name": idempotency_key::HEADER,
            "in": "header",
            "description": "A request that repeats a key of this caller and URL within 48 hours gets the first successful response again. \
                Without a key, the ids in the request still prevent a second execution.",
            "schema": {"type": "string", "pattern": "^[!-~]+$", "minLength": 1, "maxLength": RULES.longest},
        }))
        .errors(&["invalidField", "cardNumber", "idempotencyKeyReused", "requestInProgress"])
    }

    fn body<T: ToSchema>(mut self, example: &Value) -> Self {
        self.json["requestBody"] = json!({"required": true, "content": {"application/json": {"schema": of::<T>(), "example": example}}});
        self.errors(&["malformedRequest", "invalidField", "bodyTooLarge", "cardNumber"])
    }

    fn response(mut self, status: u16, response: Value) -> Self {
        self.json["responses"][status.to_string()] = response;
        self
    }

    fn returns<T: ToSchema>(self, status: u16, description: &str) -> Self {
        self.response(
            status,
            json!({"description": description, "content": {"application/json": {"schema": of::<T>()}}}),
        )
    }

    /// Adds an example to the 201 response.
    fn example(mut self, example: Value) -> Self {
        self.json["responses"]["201"]["content"]["application/json"]["example"] = example;
        self
    }
}

/// All operations, by their tags.
fn table() -> [(&'static str, Vec<Operation>); 4] {
    [
        ("Payments", payments()),
        ("Pay-outs", pay_outs()),
        ("Accounts", accounts()),
        ("Without a token", public()),
    ]
}

pub(in crate::api) fn routes() -> Router<Api> {
    let operations = table().into_iter().flat_map(|(_, operations)| operations);
    operations.fold(Router::new(), |router, operation| router.route(operation.path, operation.handler))
}

pub(super) fn paths() -> Value {
    let mut paths = json!({});
    for (tag, operations) in table() {
        for Operation { method, path, mut json, parameters, errors, .. } in operations {
            json["tags"] = json!([tag]);
            json["parameters"] = parameters.into();
            for (status, response) in errors::responses(&errors) {
                json["responses"][status] = response;
            }
            paths[path][method] = json;
        }
    }
    paths
}

#[rustfmt::skip]
fn payments() -> Vec<Operation> {
    vec![
        Operation::post("/v1/payments", checkouts::create, "createCheckout", "Create a checkout")
            .describe("Send the buyer to its `payment_url`. Deliver when an order is `SUCCESS`: wait for the webhook, or poll.")
            .idempotent()
            .body::<NewCheckout>(&json!({
                "checkout_id": "c-1", "buyer_email": "buyer@example.com", "return_url": "https://shop.example/thanks", "cancel_url": "https://shop.example/cart",
                "payment_orders": [{"payment_order_id": "o-1", "name": "Teapot", "seller_account": "alice", "amount": "100.00", "currency": "EUR"}],
            }))
            .returns::<Checkout>(201, "The checkout is stored.")
            .example(json!({
                "checkout_id": "c-1", "checkout_status": "OPEN", "created_at": "2026-12-24T09:30:00.000Z", "pay_until": "2026-12-25T09:30:00.000Z",
                "payment_url": "https://pay.shop.example/pay/c-1?secret=Wq3kX0vZ8bT1nR5yLm7cJd2H", "is_payment_done": false,
                "payment_orders": [{
                    "payment_order_id": "o-1", "checkout_id": "c-1", "name": "Teapot", "seller_account": "alice", "amount": "100.00", "currency": "EUR",
                    "commission": null, "held_amount": "0.00", "held_until": null, "payment_order_status": "NOT_STARTED",
                    "failure_code": null, "failure_reason": null, "ledger_updated": false, "wallet_updated": false, "refunds": [],
                }],
            }))
            .returns::<Checkout>(200, REPEATED)
            .errors(&["reservedAccount", "checkoutExists", "orderExists", "amountTooSmall", "notVerified"]),
        Operation::get("/v1/checkouts", checkouts::list, "listCheckouts", "List checkouts")
            .query("status", &of::<CheckoutStatus>(), "Only checkouts with this status.")
            .query("limit", &json!({"type": "integer", "minimum": 1, "maximum": LONGEST_LIST, "default": LONGEST_LIST}), "Checkouts per page.")
            .query("before", &of::<Id>(), "The `next` of the previous page.")
            .returns::<CheckoutPage>(200, "A page of the caller's checkouts."),
        Operation::get("/v1/checkouts/{id}", checkouts::show, "getCheckout", "Get a checkout")
            .id("c-1")
            .returns::<Checkout>(200, "The checkout.")
            .errors(&["unknownPayment"]),
        Operation::post("/v1/checkouts/{id}/cancel", checkouts::cancel, "cancelCheckout", "Cancel an unpaid checkout")
            .describe("Its orders fail with the code `cancelled`. A payment that still arrives is refunded.")
            .id("c-1")
            .idempotent()
            .returns::<Checkout>(200, "The checkout is cancelled, or had failed before.")
            .errors(&["unknownPayment", "alreadyPaid"]),
        Operation::get("/v1/payment-orders/{id}", checkouts::show_order, "getPaymentOrder", "Get a payment order and its refunds")
            .id("o-1")
            .returns::<PaymentOrder>(200, "The order.")
            .errors(&["unknownPayment"]),
        Operation::get("/v1/payments/{id}", checkouts::show_either, "findPayment", "Get a checkout or an order")
            .describe("The id is that of a checkout, of an order, or the provider's id of a checkout session or payment.")
            .path_parameter("id", &string(), "o-1")
            .response(200, json!({"description": "The order for an order's id, otherwise the checkout.",
                "content": {"application/json": {"schema": named("CheckoutOrOrder")}}}))
            .errors(&["unknownPayment", "ambiguousId"]),
        Operation::post("/v1/payments/{id}/refunds", refunds::create, "createRefund", "Refund a payment order")
            .describe("The id in the path is the order's. The seller is debited first, then the provider refunds the buyer.")
            .id("o-1")
            .idempotent()
            .body::<NewRefund>(&json!({"refund_id": "r-1", "amount": "2.50"}))
            .returns::<Refund>(201, "The refund is stored.")
            .example(json!({"refund_id": "r-1", "payment_order_id": "o-1", "amount": "2.50", "currency": "EUR", "refund_status": "REQUESTED", "failure_reason": null}))
            .returns::<Refund>(200, REPEATED)
            .errors(&["unknownPayment", "notPaid", "disputed", "refundExists", "refundTooLarge"]),
        Operation::post("/v1/payments/{id}/releases", releases::create, "createRelease", "Release the held money of a payment order")
            .describe("The id in the path is that of an order that was created with `hold`.")
            .id("o-1")
            .idempotent()
            .body::<NewRelease>(&json!({"release_id": "delivered"}))
            .returns::<PaymentOrder>(201, "The release is stored.")
            .returns::<PaymentOrder>(200, REPEATED)
            .errors(&["unknownPayment", "notHeld", "notPaid", "releaseExists", "releaseTooLarge"]),
        Operation::get("/v1/disputes/{id}", pay_outs::show_dispute, "getDispute", "Get a dispute")
            .describe("The `dispute.*` webhooks carry its id.")
            .path_parameter("id", &string(), "dp_1")
            .returns::<Dispute>(200, "The dispute.")
            .errors(&["unknownDispute"]),
    ]
}

#[rustfmt::skip]
fn pay_outs() -> Vec<Operation> {
    vec![
        Operation::post("/v1/pay-outs", pay_outs::create, "createPayOut", "Pay a seller")
            .describe("The balance is checked after the response: a pay-out that exceeds it becomes `REFUSED`.")
            .idempotent()
            .body::<NewPayOut>(&json!({"pay_out_id": "p-1", "account": "alice", "amount": "50.00", "currency": "EUR"}))
            .returns::<PayOut>(201, "The pay-out is stored.")
            .example(json!({
                "pay_out_id": "p-1", "account": "alice", "amount": "50.00", "currency": "EUR", "destination": "acct_1",
                "pay_out_status": "REQUESTED", "reason": null, "created_at": "2026-12-24T09:30:00.000Z", "reversals": [],
            }))
            .returns::<PayOut>(200, REPEATED)
            .errors(&["payOutsDisabled", "notPermitted", "reservedAccount", "notPayable", "notConnected", "wrongDestination", "payOutExists"]),
        Operation::get("/v1/pay-outs/{id}", pay_outs::show, "getPayOut", "Get a pay-out and its reversals")
            .id("p-1")
            .returns::<PayOut>(200, "The pay-out.")
            .errors(&["unknownPayOut"]),
        Operation::post("/v1/pay-outs/{id}/reversals", pay_outs::reverse, "createReversal", "Take money back from a connected account")
            .describe("The money returns to the seller's account in the wallet.")
            .id("p-1")
            .idempotent()
            .body::<NewReversal>(&json!({"reversal_id": "v-1", "amount": "10.00"}))
            .returns::<Reversal>(201, "The reversal is stored.")
            .example(json!({"reversal_id": "v-1", "pay_out_id": "p-1", "amount": "10.00", "currency": "EUR", "reversal_status": "REQUESTED", "failure_reason": null}))
            .returns::<Reversal>(200, REPEATED)
            .errors(&["payOutsDisabled", "notPermitted", "unknownPayOut", "notReversible", "reversalExists", "reversalTooLarge"]),
    ]
}

#[rustfmt::skip]
fn accounts() -> Vec<Operation> {
    let limit = json!({"type": "integer", "minimum": 1, "maximum": MAX_PAGE_ENTRIES, "default": DEFAULT_PAGE_ENTRIES});
    vec![
        Operation::get("/v1/accounts/{account}", accounts::show_account, "getAccount", "Get a seller's verification level, debts and connected account")
            .describe("A name that the service has never seen is an unverified account without debts.")
            .path_parameter("account", &string(), "alice")
            .returns::<Account>(200, "The account.")
            .errors(&["notPermitted"]),
        Operation::post("/v1/accounts/{account}/onboarding", accounts::onboard, "createOnboardingLink", "Create a link to the provider's form for a seller")
            .describe("The first request also creates the seller's connected account, and so does the first one after the provider has deleted it. Every request returns a new link.")
            .path_parameter("account", &of::<AccountName>(), "alice")
            .body::<NewOnboardingLink>(&json!({"return_url": "https://shop.example/seller", "refresh_url": "https://shop.example/seller/onboard", "country": "DE"}))
            .returns::<OnboardingLink>(201, "The link.")
            .example(json!({"url": "https://provider.example/setup/1", "expires_at": "2026-12-24T09:35:00.000Z", "connected_account": "acct_1"}))
            .errors(&["payOutsDisabled", "notPermitted", "unknownAccount", "reservedAccount", "wrongCountry", "providerRefused"]),
        Operation::get("/v1/accounts/{account}/statement", accounts::statement, "getStatement", "Get a seller's statement")
            .describe("It shows the payments of all callers, so with several callers only `admin_callers` may read it.")
            .path_parameter("account", &of::<AccountName>(), "alice")
            .query("currency", &of::<Currency>(), "Required unless the account has used exactly one currency.")
            .query("from", &date(), "The first day, in UTC. Default: the first of the month of `until`.")
            .query("until", &date(), "The last day, in UTC. Default: today.")
            .query("limit", &limit, "Ledger entries per page. An entry can have two lines.")
            .query("after", &string(), "The `next` of the previous page.")
            .allow_empty_query()
            .returns::<Statement>(200, "A page of the statement.")
            .errors(&["notPermitted", "reservedAccount"]),
    ]
}

#[rustfmt::skip]
fn public() -> Vec<Operation> {
    let page = json!({"description": "A page with the state of the payment. It reloads until the outcome is known.", "content": {"text/html": {"schema": string()}}});
    let redirect = |description: &str| json!({"description": description, "headers": {"Location": {"required": true, "schema": string()}}});
    let mut webhook = Operation::post("/v1/webhooks/{provider}", api::webhook, "receiveProviderEvent", "Receive an event of the provider")
        .describe("Only the provider calls this. The path ends with `provider.name` of the configuration.")
        .without_token()
        .path_parameter("provider", &string(), "sandbox")
        .header(json!({"name": "Stripe-Signature", "in": "header", "required": true, "schema": string()}))
        .response(200, json!({"description": "The event is ignored: its `livemode` is not that of the key."}))
        .response(204, json!({"description": "The event is stored."}))
        .errors(&["invalidWebhook", "unknownProvider", "bodyTooLarge"]);
    webhook.json["requestBody"] = json!({"required": true, "content": {"application/json": {"schema": {"type": "object"}}}});
    let mut document = Operation::get("/v1/openapi.json", super::show, "getOpenApi", "Get this document")
        .without_token()
        .response(200, json!({"description": "The document.", "content": {"application/json": {"schema": {"type": "object"}}}}));
    document.errors.clear();
    vec![
        Operation::get("/pay/{id}", buyers::pay, "pay", "Send a buyer's browser to the provider's page")
            .describe("This is a checkout's `payment_url`.")
            .without_token()
            .id("c-1")
            .query(SECRET, &string(), IN_LINKS)
            .response(303, redirect("To the provider's page."))
            .response(200, page.clone())
            .errors(&["unknownPayment"]),
        Operation::get("/return/{id}", buyers::returned, "returnFromProvider", "Receive a buyer's browser from the provider's page")
            .without_token()
            .id("c-1")
            .query(SECRET, &string(), IN_LINKS)
            .response(303, redirect("To the checkout's `return_url`."))
            .response(200, page)
            .errors(&["unknownPayment"]),
        webhook,
        document,
    ]
}
