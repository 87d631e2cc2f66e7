//! Connect: transfers from the platform's balance to sellers, and their reversals.

use super::balance::{Category, Transaction};
use super::params::listed;
use super::{ApiError, ApiResult, Change, Params, Provider, currencies};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const PARAMETERS: &str = "amount currency description destination metadata source_type transfer_group";
const REVERSAL_PARAMETERS: &str = "amount description metadata refund_application_fee";
/// How many of its newest reversals a transfer object embeds.
const EMBEDDED_REVERSALS: usize = 10;

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Reversal {
    id: String,
    form: Params,
    amount: i64,
    created: i64,
}
listed!(Reversal);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Transfer {
    pub(crate) id: String,
    form: Params,
    amount: i64,
    pub(crate) currency: String,
    created: i64,
    reversals: Vec<Reversal>,
}
listed!(Transfer);

impl Transfer {
    /// The amount that has not been reversed.
    pub(crate) fn remainder(&self) -> i64 {
        self.amount - self.reversals.iter().map(|reversal| reversal.amount).sum::<i64>()
    }

    fn json_of(&self, reversal: &Reversal) -> Value {
        json!({
            "id": reversal.id, "object": "transfer_reversal", "amount": reversal.amount, "currency": self.currency,
            "created": reversal.created, "transfer": self.id, "metadata": reversal.form.object("metadata"),
            "balance_transaction": format!("txn_{}", reversal.id),
        })
    }

    pub(super) fn reversal_json(&self, id: &str) -> Option<Value> {
        self.reversals.iter().find(|reversal| reversal.id == id).map(|reversal| self.json_of(reversal))
    }

    pub(super) fn json(&self) -> Value {
        let newest = self.reversals.iter().rev().take(EMBEDDED_REVERSALS);
        json!({
            "id": self.id, "object": "transfer", "amount": self.amount, "currency": self.currency, "created": self.created,
            "destination": self.form.get("destination"), "transfer_group": self.form.get("transfer_group"),
            "description": self.form.get("description"), "metadata": self.form.object("metadata"),
            "balance_transaction": format!("txn_{}", self.id),
            "amount_reversed": self.amount - self.remainder(), "reversed": self.remainder() == 0,
            "reversals": {
                "object": "list", "data": newest.map(|reversal| self.json_of(reversal)).collect::<Value>(),
                "has_more": self.reversals.len() > EMBEDDED_REVERSALS, "total_count": self.reversals.len(),
            },
        })
    }
}

impl Provider {
    pub(super) fn apply_transfer(&mut self, transfer: Transfer) {
        let Transfer { id, amount, currency, created, .. } = &transfer;
        let source_type = transfer.form.get("source_type");
        self.book.add(
            Transaction::new(Category::Transfer, id, -amount, currency, *created).of_source_type(source_type),
        );
        for Reversal { id, amount, created, .. } in &transfer.reversals {
            self.book.add(
                Transaction::new(Category::TransferReversal, id, *amount, currency, *created)
                    .of_source_type(source_type),
            );
        }
        self.transfers.insert(id.clone(), transfer);
    }

    pub(super) fn create_transfer(&mut self, params: &Params) -> ApiResult {
        params.check(PARAMETERS)?;
        let (amount, currency) =
            (params.required_positive("amount")?, currencies::currency(params, "currency")?);
        currencies::check_step("amount", amount, currencies::step(&currency))?;
        let destination = params.required("destination")?;
        let account = self.accounts.get(destination);
        if !account.ok_or_else(|| ApiError::no_such("destination", "destination", destination))?.is_active {
            let message = "Your destination account needs to have the transfers capability enabled.";
            return Err(ApiError::rejected(message).with_code("insufficient_capabilities_for_transfer"));
        }
        self.book.check_available(amount, &currency, params, self.seconds())?;
        let (id, created) = (self.new_id("tr", self.transfers.len()), self.seconds());
        let transfer =
            Transfer { id, form: params.clone(), amount, currency, created, reversals: Vec::new() };
        let object = transfer.json();
        self.record(Change::ConnectTransfer(transfer));
        self.emit("transfer.created", object.clone());
        Ok(object)
    }

    pub(super) fn list_transfers(&self, params: &Params) -> ApiResult {
        let is_wanted = |transfer: &Transfer| {
            ["destination", "transfer_group"].iter().all(|name| params.allows(name, transfer.form.get(name)))
        };
        params.page("destination transfer_group", self.transfers.values(), is_wanted, Transfer::json)
    }

    fn transfer(&self, id: &str) -> ApiResult<&Transfer> {
        self.transfers.get(id).ok_or_else(|| ApiError::not_found("transfer", id))
    }

    pub(crate) fn reverse_transfer(&mut self, id: &str, params: &Params) -> ApiResult {
        params.check(REVERSAL_PARAMETERS)?;
        let mut transfer = self.transfer(id)?.clone();
        let left = transfer.remainder();
        let amount = params.positive("amount")?.unwrap_or(left);
        currencies::check_step("amount", amount, currencies::step(&transfer.currency))?;
        if left == 0 {
            return Err(ApiError::rejected(format!("The transfer {id} is already fully reversed.")));
        }
        if amount > left {
            let left = currencies::amount_text(left, &transfer.currency);
            let message = format!("The amount is greater than what can still be reversed of {id} ({left}).");
            return Err(ApiError::rejected(message).with_param("amount"));
        }
        let id = self.new_id("trr", self.book.len());
        let reversal = Reversal { id, form: params.clone(), amount, created: self.seconds() };
        let object = transfer.json_of(&reversal);
        transfer.reversals.push(reversal);
        self.emit("transfer.reversed", transfer.json());
        self.record(Change::ConnectTransfer(transfer));
        Ok(object)
    }

    pub(super) fn list_reversals(&self, id: &str, params: &Params) -> ApiResult {
        let transfer = self.transfer(id)?;
        params.page("", transfer.reversals.iter(), |_| true, |reversal| transfer.json_of(reversal))
    }
}
