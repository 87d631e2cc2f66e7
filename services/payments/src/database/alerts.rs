//! Discrepancies that need manual attention and are found outside a reconciliation. They are stored in the
//! `mismatch` table, so that monitoring reports them like the mismatches of a reconciliation.

use super::{Connection, DatabaseError};
use crate::ids::uuid_of;
use crate::money::{Amount, Currency};
use crate::time::Time;

/// What is wrong with a checkout.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Alert {
    /// A buyer has paid for a checkout that the database lacks.
    UnknownCheckout,
    /// A refund failed, and its money cannot be returned to any seller.
    Unclaimed,
    /// The provider reports a dispute's fee in a form that cannot be read. This alert names the dispute in
    /// place of a checkout.
    UnreadableFee,
}

impl Alert {
    fn class(self) -> &'static str {
        match self {
            Self::UnknownCheckout => "missing_in_ledger",
            Self::Unclaimed => "missing_in_file",
            Self::UnreadableFee => "fee",
        }
    }

    fn explanation(self, checkout: &str) -> String {
        match self {
            Self::UnknownCheckout => format!(
                "a buyer has paid for the checkout {checkout}, which the database lacks, probably after a restore: have the shop send its request again, or refund the payment at the provider"
            ),
            Self::Unclaimed => format!(
                "a refund of the checkout {checkout} has failed, and its money is in payments-held: pay the buyer in another way and book that, or book it to payments-fees if a dispute has returned it"
            ),
            Self::UnreadableFee => format!(
                "the fee of the dispute {checkout} cannot be read, so no seller has paid it: look it up at the provider, and book it from the seller to payments-fees"
            ),
        }
    }

    /// Records the alert as an open mismatch, once per checkout and `cause`.
    pub(crate) fn raise(
        self,
        connection: &mut Connection,
        checkout: &str,
        cause: &str,
        amount: Amount,
        currency: Currency,
        now: Time,
    ) -> Result<(), DatabaseError> {
        let amount = Some(amount.to_text(currency));
        let (in_ledger, in_file) = match self {
            Self::UnknownCheckout => (None, amount),
            Self::Unclaimed | Self::UnreadableFee => (amount, None),
        };
        connection.execute(
            "INSERT INTO mismatch (mismatch_id, class, disposition, found_at, happened_on, reference, currency, in_ledger, in_file,
             statement_name, explanation) VALUES ($1, $2, 'finance', $3, $4, $5, $6, $7, $8, 'payments', $9) ON CONFLICT DO NOTHING",
            &[
                uuid_of(&["alert", self.class(), checkout, cause]).into(),
                self.class().into(),
                now.into(),
                now.date().to_string().into(),
                checkout.into(),
                currency.code().into(),
                in_ledger.into(),
                in_file.into(),
                self.explanation(checkout).into(),
            ],
        )?;
        Ok(())
    }

    /// Closes a checkout's open alerts of this kind.
    pub(crate) fn close(
        self,
        connection: &mut Connection,
        checkout: &str,
        because: &str,
        now: Time,
    ) -> Result<(), DatabaseError> {
        connection.execute(
            "UPDATE mismatch SET closed_at = $3, closed_because = $4
             WHERE reference = $1 AND class = $2 AND statement_name = 'payments' AND closed_at IS NULL",
            &[checkout.into(), self.class().into(), now.into(), because.into()],
        )?;
        Ok(())
    }
}
