//! Simulated Checkout Sessions, each with its payment intent and charge. The three ids share a suffix:
//! `cs_X`, `pi_X`, `ch_X`.

use super::balance::{Category, Transaction};
use super::params::listed;
use super::terms::Rate;
use super::{ApiError, ApiResult, Change, DAY_SECONDS, Params, Provider, currencies};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const PARAMETERS: &str = "adaptive_pricing after_expiration allow_promotion_codes automatic_tax \
    billing_address_collection cancel_url client_reference_id consent_collection currency custom_fields custom_text \
    customer customer_creation customer_email expires_at invoice_creation line_items locale metadata mode \
    payment_intent_data payment_method_configuration payment_method_options payment_method_types \
    phone_number_collection setup_intent_data submit_type success_url ui_mode";
const MIN_LIFETIME_SECONDS: i64 = 30 * 60;
const MAX_LINE_ITEMS: usize = 100;
const MAX_REFERENCE_CHARS: usize = 200;
/// How long the buyer's bank needs for a transfer.
pub(super) const BANK_SECONDS: i64 = 2;
/// The fee of a charge: thousandths of its amount, plus a fixed number of the smallest unit.
const FEE_THOUSANDTHS: i64 = 15;
const FIXED_FEE: i64 = 25;

/// What the buyer chooses on the hosted page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PaymentMethod {
    Card,
    DeclinedCard,
    BankTransfer,
    /// A direct debit such as ACH. Its money goes to the separate `bank_account` source balance.
    BankDebit,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Session {
    pub(crate) id: String,
    /// The idempotency key of the creating request. Present only in old journals.
    #[serde(default, skip_serializing)]
    pub(super) key: String,
    pub(crate) form: Params,
    pub(crate) amount: i64,
    pub(super) created: i64,
    expires_at: i64,
    status: String,
    payment_status: String,
    /// When the buyer's bank sends the money, if they pay by transfer.
    pub(super) bank_pays_at: Option<i64>,
    paid_at: Option<i64>,
    #[serde(default)]
    is_debit: bool,
    /// How long the payment stays pending in the platform's balance.
    #[serde(default)]
    pending_seconds: i64,
    pub(super) rate: Option<Rate>,
}
listed!(Session);

/// The name and the total of each line item.
fn line_items(params: &Params) -> ApiResult<Vec<(&str, i64)>> {
    let code = currencies::currency(params, "line_items[0][price_data][currency]")?;
    let mut items = Vec::new();
    while params.has_members(&format!("line_items[{}]", items.len())) {
        if items.len() == MAX_LINE_ITEMS {
            return Err(ApiError::invalid("line_items", "A session can have at most 100 line items."));
        }
        let field = |name: &str| format!("line_items[{}]{name}", items.len());
        if currencies::currency(params, &field("[price_data][currency]"))? != code {
            return Err(ApiError::invalid("line_items", "All line items must have the same currency."));
        }
        let name = params.required(&field("[price_data][product_data][name]"))?;
        let price = field("[price_data][unit_amount]");
        let unit_amount =
            if params.get(&price) == Some("0") { 0 } else { params.required_positive(&price)? };
        currencies::check_step(&price, unit_amount, currencies::step(&code))?;
        let total = unit_amount.saturating_mul(params.required_positive(&field("[quantity]"))?);
        items.push((name, total));
    }
    Ok(items)
}

impl Session {
    pub(crate) fn is_open(&self) -> bool {
        self.status == "open"
    }

    /// Whether the buyer has finished, although a bank may not have sent the money yet.
    pub(crate) fn is_complete(&self) -> bool {
        self.status == "complete"
    }

    pub(crate) fn is_paid(&self) -> bool {
        self.payment_status == "paid"
    }

    /// Whether the session is in `setup` mode, which saves a card without charging it.
    pub(crate) fn is_setup(&self) -> bool {
        self.form.get("mode") == Some("setup")
    }

    fn has_payment(&self) -> bool {
        self.is_complete() && !self.is_setup()
    }

    pub(crate) fn currency(&self) -> String {
        self.form.get("line_items[0][price_data][currency]").unwrap_or_default().to_ascii_lowercase()
    }

    pub(crate) fn items(&self) -> Vec<(&str, i64)> {
        line_items(&self.form).unwrap_or_default()
    }

    pub(crate) fn payment_id(&self) -> String {
        self.id.replace("cs_", "pi_")
    }

    pub(super) fn charge_id(&self) -> String {
        self.id.replace("cs_", "ch_")
    }

    /// The metadata of the payment intent and charge. They do not inherit the session's own metadata.
    fn payment_metadata(&self) -> Value {
        self.form.object("payment_intent_data[metadata]")
    }

    pub(super) fn json(&self, url: &str) -> Value {
        let (form, takes_money) = (&self.form, !self.is_setup());
        json!({
            "id": self.id, "object": "checkout.session", "livemode": false, "mode": form.get("mode"),
            "status": self.status, "payment_status": self.payment_status,
            "amount_subtotal": takes_money.then_some(self.amount), "amount_total": takes_money.then_some(self.amount),
            "currency": takes_money.then(|| self.currency()), "created": self.created, "expires_at": self.expires_at,
            "client_reference_id": form.get("client_reference_id"), "metadata": form.object("metadata"),
            "customer_email": form.get("customer_email"),
            "success_url": form.get("success_url"), "cancel_url": form.get("cancel_url"),
            "adaptive_pricing": {"enabled": form.get("adaptive_pricing[enabled]") == Some("true")},
            "payment_intent": self.has_payment().then(|| self.payment_id()),
            "setup_intent": self.is_setup().then(|| self.id.replace("cs_", "seti_")),
            "url": self.is_open().then(|| format!("{url}/hosted/{}", self.id)),
        })
    }

    pub(super) fn payment_intent_json(&self) -> Value {
        json!({
            "id": self.payment_id(), "object": "payment_intent", "amount": self.amount, "currency": self.currency(),
            "status": if self.is_paid() { "succeeded" } else { "processing" }, "created": self.created,
            "amount_received": if self.is_paid() { self.amount } else { 0 },
            "latest_charge": self.is_paid().then(|| self.charge_id()), "metadata": self.payment_metadata(),
            "transfer_group": self.form.get("payment_intent_data[transfer_group]"),
        })
    }

    /// Stripe's `source_type`: the part of the platform's balance that this session's payment, refunds and
    /// disputes affect. `None` means the default, `card`.
    pub(super) fn source_type(&self) -> Option<&'static str> {
        self.is_debit.then_some("bank_account")
    }

    fn transaction(&self) -> Transaction {
        let (code, at, rate) = (self.currency(), self.paid_at.unwrap_or(self.created), self.rate.as_ref());
        let fee =
            rate.map_or(self.amount, |rate| rate.convert(self.amount)) * FEE_THOUSANDTHS / 1000 + FIXED_FEE;
        Transaction::new(Category::Charge, &self.charge_id(), self.amount, &code, at)
            .converted(rate)
            .with_fee(fee - fee % currencies::step(rate.map_or(&code, |rate| &rate.to)))
            .of_payment(&self.payment_id())
            .of_source_type(self.source_type())
            .pending_until((self.pending_seconds > 0).then_some(at + self.pending_seconds))
    }
}

impl Provider {
    pub(super) fn apply_session(&mut self, session: Session) {
        if session.is_paid() {
            self.book.add(session.transaction());
        } else if let Some(due) = session.bank_pays_at.or(session.is_open().then_some(session.expires_at)) {
            self.timers.insert((due, session.id.clone()));
        }
        self.sessions.insert(session.id.clone(), session);
    }

    /// The session of a payment intent or charge.
    pub(super) fn payment(&self, id: &str) -> Option<&Session> {
        let number = id.strip_prefix("pi_").or_else(|| id.strip_prefix("ch_"))?;
        self.sessions.get(&format!("cs_{number}")).filter(|session| session.has_payment())
    }

    pub(super) fn charge_json(&self, session: &Session) -> Value {
        let (payment, charge) = (session.payment_id(), session.charge_id());
        let refunded = self.refunded(&payment);
        let method = match session.bank_pays_at {
            Some(_) if session.is_debit => "us_bank_account",
            Some(_) => "customer_balance",
            None => "card",
        };
        json!({
            "id": charge, "object": "charge", "status": "succeeded", "paid": true, "amount": session.amount,
            "currency": session.currency(), "created": session.paid_at.unwrap_or(session.created),
            "amount_refunded": refunded, "refunded": refunded == session.amount,
            "disputed": self.dispute_of(&payment).is_some(), "balance_transaction": format!("txn_{charge}"),
            "failure_code": null, "outcome": {"reason": null}, "payment_intent": payment,
            "payment_method_details": {"type": method}, "metadata": session.payment_metadata(),
        })
    }

    pub(crate) fn create_session(&mut self, params: &Params) -> ApiResult {
        params.check(PARAMETERS)?;
        params.required("mode")?;
        let is_setup = params.one_of("mode", &["payment", "setup"])? == Some("setup");
        params.one_of("adaptive_pricing[enabled]", &["true", "false"])?;
        params.check_url("success_url")?;
        params.check_url("cancel_url")?;
        params.check_email("customer_email")?;
        params.check_length("client_reference_id", MAX_REFERENCE_CHARS)?;
        let items = if is_setup { Vec::new() } else { line_items(params)? };
        let now = self.seconds();
        let expires_at = params.integer("expires_at")?.unwrap_or(now + DAY_SECONDS);
        if !(now + MIN_LIFETIME_SECONDS..=now + DAY_SECONDS).contains(&expires_at) {
            let message = "The `expires_at` timestamp must be between 30 minutes and 24 hours from Checkout Session creation.";
            return Err(ApiError::rejected(message).with_param("expires_at"));
        }
        let session = Session {
            id: self.new_id("cs", self.sessions.len()),
            key: String::new(),
            form: params.clone(),
            amount: items.iter().fold(0, |sum, (_, total)| total.saturating_add(sum)),
            created: now,
            expires_at,
            status: "open".to_owned(),
            payment_status: if is_setup { "no_payment_required" } else { "unpaid" }.to_owned(),
            bank_pays_at: None,
            paid_at: None,
            is_debit: false,
            pending_seconds: 0,
            rate: None,
        };
        if !is_setup {
            currencies::check_charge(session.amount, &session.currency())?;
        }
        let object = session.json(&self.url);
        self.record(Change::Session(session));
        Ok(object)
    }

    pub(super) fn list_sessions(&self, params: &Params) -> ApiResult {
        let is_wanted = |session: &Session| {
            params.allows("status", Some(&session.status))
                && params
                    .get("payment_intent")
                    .is_none_or(|id| session.has_payment() && session.payment_id() == id)
        };
        params.page("payment_intent status", self.sessions.values(), is_wanted, |session| {
            session.json(&self.url)
        })
    }

    fn change_session(&mut self, session: Session, event: &str) -> Value {
        let object = session.json(&self.url);
        let charge = session.is_paid().then(|| self.charge_json(&session));
        self.record(Change::Session(session));
        if let Some(charge) = charge {
            self.emit("charge.succeeded", charge);
        }
        self.emit(event, object.clone());
        object
    }

    fn open_session(&self, id: &str) -> ApiResult<Session> {
        let session = self.sessions.get(id).ok_or_else(|| ApiError::not_found("checkout.session", id))?;
        if !session.is_open() {
            let message =
                format!("This Checkout Session has a status of {}, and is no longer open.", session.status);
            return Err(ApiError::rejected(message));
        }
        Ok(session.clone())
    }

    pub(super) fn expire_session(&mut self, id: &str) -> ApiResult {
        let session = Session { status: "expired".to_owned(), ..self.open_session(id)? };
        Ok(self.change_session(session, "checkout.session.expired"))
    }

    /// Simulates the buyer submitting the checkout page with `method`.
    pub(crate) fn pay(&mut self, id: &str, method: PaymentMethod) -> ApiResult {
        let mut session = self.open_session(id)?;
        session.is_debit = method == PaymentMethod::BankDebit;
        session.pending_seconds = self.terms.pending_seconds;
        session.rate = self.terms.rates.get(&session.currency()).cloned();
        match method {
            _ if session.is_setup() => {}
            PaymentMethod::Card => {
                (session.payment_status, session.paid_at) = ("paid".to_owned(), Some(self.seconds()));
            }
            PaymentMethod::BankTransfer | PaymentMethod::BankDebit => {
                session.bank_pays_at = Some(self.seconds() + BANK_SECONDS);
            }
            PaymentMethod::DeclinedCard => {
                self.decline(&session);
                return Ok(session.json(&self.url));
            }
        }
        session.status = "complete".to_owned();
        Ok(self.change_session(session, "checkout.session.completed"))
    }

    /// Emits `charge.failed`. Each declined attempt is a separate charge with its own id.
    fn decline(&mut self, session: &Session) {
        let mut charge = self.charge_json(session);
        charge["id"] = format!("{}_{}", session.charge_id(), self.now.0).into();
        charge["created"] = self.seconds().into();
        charge["status"] = "failed".into();
        charge["paid"] = false.into();
        charge["balance_transaction"] = Value::Null;
        charge["failure_code"] = "card_declined".into();
        charge["outcome"]["reason"] = "insufficient_funds".into();
        self.emit("charge.failed", charge);
    }

    pub(super) fn advance_session(&mut self, id: &str) {
        let now = self.seconds();
        let Some(mut session) = self.sessions.get(id).cloned() else { return };
        if session.is_open() && session.expires_at <= now {
            session.status = "expired".to_owned();
            self.change_session(session, "checkout.session.expired");
        } else if !session.is_paid() && session.bank_pays_at.is_some_and(|at| at <= now) {
            (session.payment_status, session.paid_at) = ("paid".to_owned(), Some(now));
            self.change_session(session, "checkout.session.async_payment_succeeded");
        }
    }
}
