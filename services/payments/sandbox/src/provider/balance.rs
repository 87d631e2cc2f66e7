//! The platform's balance: a single list of transactions that backs both the API and the settlement report.
//!
//! There is one balance per currency and source type. A payment's money is pending until its `available_on`.

use super::params::listed;
use super::terms::Rate;
use super::{ApiError, ApiResult, Change, Params, Provider, currencies};
use payments_values::time::Time;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The largest amount, in minor units, that one manual adjustment may add to or take from the balance. The
/// limit keeps totals far from overflow.
const MAX_ADJUSTMENT: u64 = 999_999_999_999;
const REPORT_COLUMNS: [&str; 12] = [
    "balance_transaction_id",
    "created_utc",
    "currency",
    "gross",
    "fee",
    "net",
    "reporting_category",
    "source_id",
    "payment_intent_id",
    "payment_metadata[checkout_id]",
    "customer_facing_amount",
    "customer_facing_currency",
];
/// The values of `source_type`. The first is the default.
pub(super) const SOURCE_TYPES: [&str; 3] = ["card", "bank_account", "fpx"];

/// Stripe's `reporting_category`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Category {
    Charge,
    Refund,
    RefundFailure,
    Dispute,
    DisputeReversal,
    Payout,
    PayoutReversal,
    Transfer,
    TransferReversal,
    Topup,
    OtherAdjustment,
}

impl Category {
    /// The value of a balance transaction's `type` field, an older and coarser classification than Stripe's
    /// `reporting_category`.
    fn kind(self) -> &'static str {
        match self {
            Self::Charge => "charge",
            Self::Refund => "refund",
            Self::RefundFailure => "refund_failure",
            Self::Dispute | Self::DisputeReversal | Self::OtherAdjustment => "adjustment",
            Self::Payout => "payout",
            Self::PayoutReversal => "payout_failure",
            Self::Transfer => "transfer",
            Self::TransferReversal => "transfer_refund",
            Self::Topup => "topup",
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Transaction {
    id: String,
    category: Category,
    source: String,
    amount: i64,
    fee: i64,
    currency: String,
    created: i64,
    payment: Option<String>,
    /// Stripe's `source_type`, which selects the part of the balance that the transaction affects. `None`
    /// means the default, `card`.
    source_type: Option<String>,
    available_on: Option<i64>,
    /// If the transaction was converted from another currency: the original amount and currency, and the
    /// exchange rate.
    original: Option<(i64, String, Rate)>,
}
listed!(Transaction);

impl Transaction {
    pub(super) fn new(category: Category, source: &str, amount: i64, currency: &str, created: i64) -> Self {
        // The id is derived from `source`. A transaction that undoes a refund, dispute or payout has the same
        // `source` as the original transaction, so it needs a suffix to keep its id unique.
        let is_second = matches!(
            category,
            Category::RefundFailure | Category::DisputeReversal | Category::PayoutReversal
        );
        let id = format!("txn_{source}{}", if is_second { "_reversal" } else { "" });
        let (source, currency) = (source.to_owned(), currency.to_owned());
        Self {
            id,
            category,
            source,
            amount,
            fee: 0,
            currency,
            created,
            payment: None,
            source_type: None,
            available_on: None,
            original: None,
        }
    }

    pub(super) fn with_fee(self, fee: i64) -> Self {
        Self { fee, ..self }
    }

    pub(super) fn of_payment(self, payment: &str) -> Self {
        Self { payment: Some(payment.to_owned()), ..self }
    }

    pub(super) fn of_source_type(self, source_type: Option<&str>) -> Self {
        Self { source_type: source_type.map(str::to_owned), ..self }
    }

    pub(super) fn pending_until(self, available_on: Option<i64>) -> Self {
        Self { available_on, ..self }
    }

    pub(super) fn converted(self, rate: Option<&Rate>) -> Self {
        let Some(rate) = rate else { return self };
        let original = Some((self.amount, self.currency.clone(), rate.clone()));
        Self { amount: rate.convert(self.amount), currency: rate.to.clone(), original, ..self }
    }

    /// The key of the balance that this transaction affects: its currency and source type.
    fn balance(&self) -> (String, String) {
        (self.currency.clone(), self.source_type.as_deref().unwrap_or(SOURCE_TYPES[0]).to_owned())
    }

    pub(super) fn json(&self, now: i64) -> Value {
        let available_on = self.available_on.unwrap_or(self.created);
        let fee = json!({"amount": self.fee, "currency": self.currency, "type": "stripe_fee"});
        json!({
            "id": self.id, "object": "balance_transaction", "type": self.category.kind(), "reporting_category": self.category,
            "source": self.source, "amount": self.amount, "fee": self.fee, "net": self.amount - self.fee,
            "fee_details": if self.fee == 0 { json!([]) } else { json!([fee]) }, "currency": self.currency,
            "created": self.created, "available_on": available_on, "status": if available_on > now { "pending" } else { "available" },
            "exchange_rate": self.original.as_ref().map(|(.., rate)| rate.as_number()),
        })
    }
}

#[derive(Debug, Default)]
pub(crate) struct Book {
    transactions: Vec<Transaction>,
    positions: BTreeMap<String, usize>,
    /// Indexes into `transactions`, by payment id.
    by_payment: BTreeMap<String, Vec<usize>>,
    /// The net total per currency and source type, including pending money.
    totals: BTreeMap<(String, String), i64>,
    /// Transactions that start out pending, as (`available_on`, index into `transactions`).
    delayed: BTreeSet<(i64, usize)>,
}

impl Book {
    /// Books a transaction, unless it is booked already.
    pub(super) fn add(&mut self, transaction: Transaction) {
        if self.positions.contains_key(&transaction.id) {
            return;
        }
        let position = self.transactions.len();
        self.positions.insert(transaction.id.clone(), position);
        if let Some(payment) = &transaction.payment {
            self.by_payment.entry(payment.clone()).or_default().push(position);
        }
        *self.totals.entry(transaction.balance()).or_default() += transaction.amount - transaction.fee;
        self.delayed.extend(transaction.available_on.map(|at| (at, position)));
        self.transactions.push(transaction);
    }

    pub(super) fn len(&self) -> usize {
        self.transactions.len()
    }

    pub(super) fn get(&self, id: &str) -> Option<&Transaction> {
        self.transactions.get(*self.positions.get(id)?)
    }

    pub(super) fn last_change(&self) -> Time {
        Time(self.transactions.last().map_or(0, |transaction| transaction.created * 1000))
    }

    /// The ids of a payment's refunds or disputes.
    pub(super) fn sources_of(
        &self,
        payment: &str,
        category: Category,
    ) -> impl Iterator<Item = &String> + use<'_> {
        let all =
            self.by_payment.get(payment).into_iter().flatten().map(|position| &self.transactions[*position]);
        all.filter(move |transaction| transaction.category == category).map(|transaction| &transaction.source)
    }

    /// What is available and what is pending, by currency and source type.
    pub(crate) fn balances(&self, now: i64) -> BTreeMap<(String, String), [i64; 2]> {
        let mut balances: BTreeMap<_, _> =
            self.totals.iter().map(|(balance, total)| (balance.clone(), [*total, 0])).collect();
        for (_, position) in self.delayed.range((now + 1, 0)..) {
            let transaction = &self.transactions[*position];
            let [available, pending] = balances.entry(transaction.balance()).or_default();
            *available -= transaction.amount - transaction.fee;
            *pending += transaction.amount - transaction.fee;
        }
        balances
    }

    /// Checks that `amount` is available for a transfer or payout. Only the balance of the `source_type`
    /// named in `params` counts.
    pub(super) fn check_available(
        &self,
        amount: i64,
        currency: &str,
        params: &Params,
        now: i64,
    ) -> ApiResult<()> {
        let source_type = params.one_of("source_type", &SOURCE_TYPES)?.unwrap_or(SOURCE_TYPES[0]);
        let balance = self.balances(now).remove(&(currency.to_owned(), source_type.to_owned()));
        if balance.is_some_and(|[available, _]| available >= amount) {
            Ok(())
        } else {
            Err(ApiError::balance_insufficient())
        }
    }

    pub(super) fn balance_json(&self, now: i64) -> Value {
        let balances = Vec::from_iter(self.balances(now));
        let [available, pending] = [0, 1].map(|state| {
            let funds = |parts: &[((String, String), [i64; 2])]| {
                let sources: BTreeMap<_, _> = parts.iter().map(|((_, source), amounts)| (source, amounts[state])).collect();
                json!({"amount": sources.values().sum::<i64>(), "currency": parts[0].0.0, "source_types": sources})
            };
            balances.chunk_by(|(one, _), (other, _)| one.0 == other.0).map(funds).collect::<Value>()
        });
        json!({"object": "balance", "livemode": false, "available": available, "pending": pending})
    }

    pub(super) fn list(&self, params: &Params, now: i64) -> ApiResult {
        let is_wanted = |transaction: &Transaction| {
            params.allows("currency", Some(&transaction.currency))
                && params.allows("source", Some(&transaction.source))
                && params.allows("type", Some(transaction.category.kind()))
        };
        params.page("currency source type", self.transactions.iter(), is_wanted, |transaction| {
            transaction.json(now)
        })
    }
}

impl Provider {
    /// Adds the parameter `amount` to the balance in `currency`. A positive amount is booked as a top-up from
    /// the platform's bank, and a negative one as an adjustment by the provider.
    pub(crate) fn adjust_balance(&mut self, params: &Params) -> ApiResult {
        let code = currencies::currency(params, "currency")?;
        let amount =
            params.integer("amount")?.filter(|amount| (1..=MAX_ADJUSTMENT).contains(&amount.unsigned_abs()));
        let amount = amount.ok_or_else(|| {
            ApiError::invalid("amount", "The amount must have 1 to 12 digits, and not be 0.")
        })?;
        currencies::check_step("amount", amount, currencies::step(&code))?;
        let (category, prefix) =
            if amount > 0 { (Category::Topup, "tu") } else { (Category::OtherAdjustment, "adj") };
        let source = self.new_id(prefix, self.book.len());
        let transaction = Transaction::new(category, &source, amount, &code, self.seconds());
        let object = transaction.json(self.seconds());
        self.record(Change::Adjustment(transaction));
        Ok(object)
    }

    /// All transactions so far, as Stripe's itemized report.
    pub(crate) fn report(&self) -> csv::Result<Vec<u8>> {
        let mut writer = csv::Writer::from_writer(Vec::new());
        writer.write_record(REPORT_COLUMNS)?;
        for Transaction { id, category, source, amount, fee, currency, created, payment, original, .. } in
            &self.book.transactions
        {
            let [gross, fee, net] =
                [*amount, *fee, amount - fee].map(|units| currencies::decimal_text(units, currency));
            let created = Time(created * 1000).to_string().replace('T', " ");
            let payment = payment.as_deref().unwrap_or_default();
            let session = self.payment(payment).filter(|_| *category == Category::Charge);
            let checkout =
                session.and_then(|session| session.form.get("payment_intent_data[metadata][checkout_id]"));
            let category = json!(category);
            let (category, checkout) = (category.as_str().unwrap_or_default(), checkout.unwrap_or_default());
            let (paid, paid_in) =
                original.as_ref().map_or((amount, currency), |(amount, currency, _)| (amount, currency));
            writer.write_record([
                id,
                &created[..19],
                currency,
                &gross,
                &fee,
                &net,
                category,
                source,
                payment,
                checkout,
                &currencies::decimal_text(*paid, paid_in),
                paid_in,
            ])?;
        }
        writer.into_inner().map_err(|error| error.into_error().into())
    }
}
