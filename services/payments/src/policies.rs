//! The policies in `payments.toml` for pay-outs, commissions and identity checks.

use crate::money::{Amount, Currency};
use crate::pay_in::Commission;
use crate::verification::Limits;
use anyhow::Context;
use serde::Deserialize;
use std::time::Duration;

/// The upper bound for `pay_out.after`. Chargebacks are possible for about this long.
const LONGEST: Duration = Duration::from_secs(180 * 24 * 3600);

/// The `[pay_out]` section, before validation.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PayOutEntry {
    after: String,
    /// The callers that may act for sellers, beside `admin_callers`. A sole caller need not be named.
    pub(crate) callers: Option<Vec<String>>,
    /// How much a seller can use immediately of its sales in the most recent period of length `after`.
    /// Proceeds above this limit are held back for that period. The default is 0, because a seller could
    /// otherwise transfer card money to another account, and withdraw it from there at once.
    held_above: Option<String>,
}

/// The `[commission]` section, before validation.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CommissionEntry {
    account: String,
    share: String,
    #[serde(default)]
    kept_after_dispute: bool,
}

/// The `[verification]` section, before validation.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VerificationEntry {
    unverified: String,
    basic: String,
}

/// A share of an amount, in millionths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share(i64);

/// The string is not a valid percentage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it must be a share from 0% to 100% with up to 4 digits after the decimal point, such as \"2.5%\"")]
pub struct ShareError;

impl Share {
    /// Parses a percentage such as `2.5%`.
    ///
    /// # Errors
    /// The string is malformed or outside 0% to 100%.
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

/// The commission that the marketplace takes from each order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommissionPolicy {
    /// The marketplace's wallet account.
    pub account: String,
    /// The default commission rate, which an order can override.
    pub share: Share,
    /// Whether the marketplace keeps its commission in a dispute, so that the sellers bear that part too.
    pub is_kept_after_dispute: bool,
}

impl CommissionPolicy {
    /// The commission on an order of `amount`, at the rate `share` or else the default rate. `None` if it
    /// rounds to zero.
    #[must_use]
    pub fn of(&self, share: Option<Share>, amount: Amount, currency: Currency) -> Option<Commission> {
        let amount = share.unwrap_or(self.share).of(amount, currency);
        (!amount.is_zero()).then(|| Commission { account: self.account.clone(), amount })
    }
}

/// When money becomes payable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PayOutPolicy {
    /// How long money from buyers must stay in the wallet before it can be paid out.
    pub after: Duration,
    /// The hold-back policy. `None` if `after` is zero.
    pub hold_back: Option<HoldBack>,
}

/// The policy that holds back a seller's recent proceeds above a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HoldBack {
    /// How much a seller can use immediately, per currency.
    pub above: Amount,
    /// How long proceeds above the limit are held back.
    pub after: Duration,
}

/// The validated policies. A field is `None` if its section is not configured.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policies {
    /// The pay-out policy. `None` disables pay-outs.
    pub pay_out: Option<PayOutPolicy>,
    /// The marketplace's commission. With `None`, sellers receive their orders' full amounts.
    pub commission: Option<CommissionPolicy>,
    /// The limits for accounts that are not fully verified. `None` disables identity checks.
    pub verification: Option<Limits>,
}

/// Parses a duration such as `7d`, `12h` or `30m`.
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
    /// Whether the marketplace keeps its commission when a payment is disputed, so that the sellers pay that
    /// part of the dispute too.
    #[must_use]
    pub fn keeps_commission(&self) -> bool {
        self.commission.as_ref().is_some_and(|policy| policy.is_kept_after_dispute)
    }

    /// Validates the configured sections.
    ///
    /// # Errors
    /// A value is invalid. The message names its key.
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
            let hold_back =
                (!after.is_zero()).then(|| HoldBack { above: above.unwrap_or(Amount::ZERO), after });
            Ok::<_, anyhow::Error>(PayOutPolicy { after, hold_back })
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
