//! What `payments.toml` says about money beyond the payment itself: pay-outs, commissions, identity checks.

use crate::money::{Amount, Currency};
use crate::pay_in::Commission;
use crate::verification::Limits;
use anyhow::Context;
use serde::Deserialize;
use std::time::Duration;

/// The longest time that money from cards can be kept: chargebacks are possible for about as long.
const LONGEST: Duration = Duration::from_secs(180 * 24 * 3600);

/// `[pay_out]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PayOutEntry {
    after: String,
    /// Callers who may ask for pay-outs. Without it: all.
    callers: Option<Vec<String>>,
    /// What sellers may have at once of the money that buyers have paid within `after`. Without it: all.
    held_above: Option<String>,
}

/// `[commission]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CommissionEntry {
    account: String,
    share: String,
    #[serde(default)]
    kept_after_dispute: bool,
}

/// `[verification]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VerificationEntry {
    unverified: String,
    basic: String,
}

/// A share of an amount, in millionths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share(i64);

/// Why a text is no share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it must be a share from 0% to 100% with up to 4 digits after the decimal point, such as \"2.5%\"")]
pub struct ShareError;

impl Share {
    /// Reads a text such as `2.5%`.
    ///
    /// # Errors
    /// It has another form.
    pub fn parse(text: &str) -> Result<Self, ShareError> {
        let digits = text.trim().strip_suffix('%').ok_or(ShareError)?.trim_end();
        let is_plain = digits.bytes().next().is_some_and(|b| b.is_ascii_digit());
        let amount = Amount::parse(digits).map_err(|_| ShareError)?;
        let share = amount.to_units(4).filter(|share| is_plain && (0..=1_000_000).contains(share));
        share.map(Self).ok_or(ShareError)
    }

    /// This share of an amount, rounded to the currency's smallest unit.
    #[must_use]
    pub fn of(self, amount: Amount, currency: Currency) -> Amount {
        let units = |share| Amount::from_minor(share, currency);
        amount.portion(units(self.0), units(1_000_000), currency)
    }
}

/// What a marketplace gets of each order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommissionPolicy {
    /// Its account.
    pub account: String,
    /// Its share, where an order names no other one.
    pub share: Share,
    /// In a dispute the sellers pay the marketplace's part too.
    pub is_kept_after_dispute: bool,
}

impl CommissionPolicy {
    /// The part of an order.
    #[must_use]
    pub fn of(&self, share: Option<Share>, amount: Amount, currency: Currency) -> Option<Commission> {
        let amount = share.unwrap_or(self.share).of(amount, currency);
        (!amount.is_zero()).then(|| Commission { account: self.account.clone(), amount })
    }
}

/// Who is paid out, and when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PayOutPolicy {
    /// How long money from buyers stays in the wallet.
    pub after: Duration,
    /// Callers who may ask for pay-outs. `None`: all.
    pub callers: Option<Vec<String>>,
    /// What is held back. `None`: nothing.
    pub hold_back: Option<HoldBack>,
}

/// What sellers get later of the money from buyers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HoldBack {
    /// What a seller may have at once, in each currency.
    pub above: Amount,
    /// How long the rest is held back.
    pub after: Duration,
}

/// All of it. What is `None` is not configured.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policies {
    /// Without it no money leaves.
    pub pay_out: Option<PayOutPolicy>,
    /// Without it sellers get all of their orders.
    pub commission: Option<CommissionPolicy>,
    /// Without it every account may do everything.
    pub verification: Option<Limits>,
}

/// Reads a time such as `7d`, `12h` or `30m`.
fn duration(text: &str) -> anyhow::Result<Duration> {
    let text = text.trim();
    let (digits, unit) = text.split_at(text.len() - text.chars().next_back().map_or(0, char::len_utf8));
    let seconds = match unit {
        "d" => 24 * 3600,
        "h" => 3600,
        "m" => 60,
        "s" => 1,
        _ => 0,
    };
    let time =
        digits.trim_end().parse::<u32>().ok().map(|count| Duration::from_secs(u64::from(count) * seconds));
    let time = time.filter(|time| seconds > 0 && *time <= LONGEST);
    time.with_context(|| format!("{text:?} must be a time up to 180 days, such as \"7d\", \"12h\" or \"0d\""))
}

fn limit(name: &str, text: &str) -> anyhow::Result<Amount> {
    let amount = Amount::parse(text).ok().filter(|amount| !amount.is_negative());
    amount.with_context(|| format!("{name} = {text:?} must be an amount such as \"1000\""))
}

impl Policies {
    /// Whether the sellers pay the marketplace's part of a dispute too.
    #[must_use]
    pub fn keeps_commission(&self) -> bool {
        self.commission.as_ref().is_some_and(|policy| policy.is_kept_after_dispute)
    }

    /// Reads the sections that are there.
    ///
    /// # Errors
    /// A value has another form. The message names it.
    pub fn new(
        pay_out: Option<&PayOutEntry>,
        commission: Option<&CommissionEntry>,
        verification: Option<&VerificationEntry>,
    ) -> anyhow::Result<Self> {
        let pay_out = pay_out.map(|entry| {
            let after = duration(&entry.after).context("pay_out.after")?;
            let above =
                entry.held_above.as_deref().map(|text| limit("pay_out.held_above", text)).transpose()?;
            anyhow::ensure!(
                above.is_none() || !after.is_zero(),
                "pay_out.held_above needs a time in pay_out.after: until then the money is held back"
            );
            let hold_back = above.map(|above| HoldBack { above, after });
            Ok::<_, anyhow::Error>(PayOutPolicy { after, callers: entry.callers.clone(), hold_back })
        });
        let commission = commission.map(|entry| {
            let share = Share::parse(&entry.share).context("commission.share")?;
            let is_account = (1..=45).contains(&entry.account.trim().len()) && entry.account.is_ascii();
            anyhow::ensure!(is_account, "commission.account has 1 to 45 ASCII characters");
            anyhow::ensure!(
                !crate::executor::is_own_account(&entry.account),
                "commission.account is an account of the service itself: open another one for the marketplace"
            );
            Ok(CommissionPolicy {
                account: entry.account.clone(),
                share,
                is_kept_after_dispute: entry.kept_after_dispute,
            })
        });
        let verification = verification.map(|entry| {
            let unverified = limit("verification.unverified", &entry.unverified)?;
            let basic = limit("verification.basic", &entry.basic)?;
            anyhow::ensure!(unverified <= basic, "verification.unverified is above verification.basic");
            Ok(Limits { unverified, basic })
        });
        Ok(Self {
            pay_out: pay_out.transpose()?,
            commission: commission.transpose()?,
            verification: verification.transpose()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_is_exact_and_rounded_once() {
        let usd = Currency::from_code("USD").expect("a currency");
        let cents = |cents| Amount::from_minor(cents, usd);
        for (share, whole, part) in
            [("2.5%", 100, 3), ("2.5%", 99, 2), ("0%", 99, 0), ("100%", 99, 99), ("33.3333%", 300, 100)]
        {
            assert_eq!(
                Share::parse(share).map(|share| share.of(cents(whole), usd)),
                Ok(cents(part)),
                "{share}"
            );
        }
        for text in ["", "%", "2.5", "-1%", "101%", "1.00001%", "a%"] {
            assert_eq!(Share::parse(text), Err(ShareError), "{text}");
        }
    }

    #[test]
    fn a_time_has_a_unit() {
        assert_eq!(duration("7d").ok(), Some(Duration::from_secs(7 * 86_400)));
        assert_eq!(duration("12 h").ok(), Some(Duration::from_secs(12 * 3600)));
        for text in ["", "7", "d", "-1d", "7é", "181d", "1w"] {
            assert!(duration(text).is_err(), "{text}");
        }
    }
}
