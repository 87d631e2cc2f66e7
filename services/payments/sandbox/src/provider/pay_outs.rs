//! Simulated Stripe payouts, which go only to the platform's own bank accounts and cards.
//!
//! The destination selects the outcome: `ba_refused` is rejected, `ba_failed` fails, `ba_returned` is paid
//! and then returned, and any other is paid.

use super::balance::{Category, Transaction};
use super::params::listed;
use super::{ApiError, ApiResult, Change, DAY_SECONDS, Params, Provider, currencies};
use payments_values::time::Time;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const PARAMETERS: &str =
    "amount currency description destination metadata method source_type statement_descriptor";
const DEFAULT_BANK: &str = "ba_platform";
const PAID_AFTER_SECONDS: i64 = 1;
const RETURNED_AFTER_SECONDS: i64 = 3;

/// When the provider pays the whole balance to the platform's bank by itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum PayOutSchedule {
    /// Never.
    #[default]
    Manual,
    /// At midnight, UTC.
    Daily,
    /// On Mondays.
    Weekly,
    /// On the first of each month.
    Monthly,
}

impl PayOutSchedule {
    /// The index of the schedule's day, week or month that contains `time`.
    fn period(self, time: Time) -> i64 {
        let day = time.seconds() / DAY_SECONDS;
        match self {
            Self::Manual => 0,
            Self::Daily => day,
            // The Unix epoch was a Thursday, so add 3 to make weeks start on Monday.
            Self::Weekly => (day + 3) / 7,
            Self::Monthly => i64::from(time.date().year()) * 12 + i64::from(time.date().month()),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    #[default]
    InTransit,
    Paid,
    Failed,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PayOut {
    pub(super) id: String,
    /// The idempotency key of the creating request. Present only in old journals.
    #[serde(default, skip_serializing)]
    pub(super) key: String,
    pub(super) form: Params,
    pub(super) created: i64,
    #[serde(default)]
    status: Status,
    failed_at: Option<i64>,
    #[serde(default)]
    is_automatic: bool,
}
listed!(PayOut);

impl PayOut {
    fn amount(&self) -> i64 {
        self.form.required_positive("amount").unwrap_or_default()
    }

    fn currency(&self) -> String {
        self.form.get("currency").unwrap_or_default().to_ascii_lowercase()
    }

    fn destination(&self) -> &str {
        self.form.get("destination").unwrap_or(DEFAULT_BANK)
    }

    /// When the status changes next, and to what.
    fn next(&self) -> Option<(i64, Status)> {
        match (self.status, self.destination()) {
            (Status::InTransit, "ba_failed") => Some((self.created + PAID_AFTER_SECONDS, Status::Failed)),
            (Status::InTransit, _) => Some((self.created + PAID_AFTER_SECONDS, Status::Paid)),
            (Status::Paid, "ba_returned") => Some((self.created + RETURNED_AFTER_SECONDS, Status::Failed)),
            _ => None,
        }
    }

    pub(super) fn json(&self) -> Value {
        let has_failed = self.status == Status::Failed;
        json!({
            "id": self.id, "object": "payout", "status": self.status, "amount": self.amount(), "currency": self.currency(),
            "destination": self.destination(), "created": self.created, "arrival_date": self.created + PAID_AFTER_SECONDS,
            "automatic": self.is_automatic, "metadata": self.form.object("metadata"),
            "balance_transaction": format!("txn_{}", self.id),
            "failure_balance_transaction": has_failed.then(|| format!("txn_{}_reversal", self.id)),
            "failure_code": has_failed.then_some("account_closed"),
            "failure_message": has_failed.then_some("The bank account has been closed."),
        })
    }
}

impl Provider {
    pub(super) fn apply_pay_out(&mut self, pay_out: PayOut) {
        let transaction = |category, amount, at| {
            Transaction::new(category, &pay_out.id, amount, &pay_out.currency(), at)
                .of_source_type(pay_out.form.get("source_type"))
        };
        self.book.add(transaction(Category::Payout, -pay_out.amount(), pay_out.created));
        if let Some(at) = pay_out.failed_at {
            self.book.add(transaction(Category::PayoutReversal, pay_out.amount(), at));
        }
        if let Some((due, _)) = pay_out.next() {
            self.timers.insert((due, pay_out.id.clone()));
        }
        self.pay_outs.insert(pay_out.id.clone(), pay_out);
    }

    pub(crate) fn create_pay_out(&mut self, params: &Params) -> ApiResult {
        params.check(PARAMETERS)?;
        let (amount, code) = (params.required_positive("amount")?, currencies::currency(params, "currency")?);
        currencies::check_step("amount", amount, currencies::pay_out_step(&code))?;
        let destination = params.get("destination").unwrap_or(DEFAULT_BANK);
        if destination == "ba_refused" || !["ba_", "card_"].iter().any(|own| destination.starts_with(own)) {
            return Err(ApiError::no_such("destination", "external account", destination));
        }
        self.book.check_available(amount, &code, params, self.seconds())?;
        Ok(self.start_pay_out(params.clone(), false))
    }

    fn start_pay_out(&mut self, form: Params, is_automatic: bool) -> Value {
        let pay_out = PayOut {
            id: self.new_id("po", self.pay_outs.len()),
            key: String::new(),
            form,
            created: self.seconds(),
            status: Status::InTransit,
            failed_at: None,
            is_automatic,
        };
        let object = pay_out.json();
        self.record(Change::PayOut(pay_out));
        self.emit("payout.created", object.clone());
        object
    }

    /// Pays what is available in each balance to the platform's bank, and returns the payouts.
    pub(crate) fn pay_out_balance(&mut self, is_automatic: bool) -> Value {
        let mut pay_outs = Vec::new();
        for ((code, source_type), [balance, _]) in self.book.balances(self.seconds()) {
            let amount = balance - balance % currencies::pay_out_step(&code);
            if amount > 0 {
                let form = Params::from_iter([
                    ("amount", amount.to_string().as_str()),
                    ("currency", &code),
                    ("source_type", &source_type),
                ]);
                pay_outs.push(self.start_pay_out(form, is_automatic));
            }
        }
        json!({"object": "list", "data": pay_outs, "has_more": false})
    }

    /// Makes the automatic payout if a day, week or month of the payout schedule has ended since `before`,
    /// the previous clock reading. A restart loses that reading, so the time of the last balance transaction
    /// is used if it is later.
    pub(super) fn pay_out_on_schedule(&mut self, before: Time) {
        let before = before.max(self.book.last_change());
        if self.schedule.period(before) < self.schedule.period(self.now) {
            self.pay_out_balance(true);
        }
    }

    pub(super) fn list_pay_outs(&self, params: &Params) -> ApiResult {
        let is_wanted = |pay_out: &PayOut| {
            params.allows("destination", Some(pay_out.destination()))
                && params.allows("status", json!(pay_out.status).as_str())
        };
        params.page("destination status", self.pay_outs.values(), is_wanted, PayOut::json)
    }

    pub(super) fn advance_pay_out(&mut self, id: &str) {
        let now = self.seconds();
        let Some(pay_out) = self.pay_outs.get(id) else { return };
        let Some((_, status)) = pay_out.next().filter(|(due, _)| *due <= now) else { return };
        let has_failed = status == Status::Failed;
        let pay_out = PayOut { status, failed_at: has_failed.then_some(now), ..pay_out.clone() };
        self.emit(if has_failed { "payout.failed" } else { "payout.paid" }, pay_out.json());
        self.record(Change::PayOut(pay_out));
    }
}
