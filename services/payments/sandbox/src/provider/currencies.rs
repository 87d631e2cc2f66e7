//! Stripe's currency rules, following <https://docs.stripe.com/currencies>. They differ from ISO 4217 in
//! places.

use super::{ApiError, ApiResult, Params};
use payments_values::money::{Amount, Currency};

const ZERO_DECIMAL: [&str; 15] =
    ["bif", "clp", "djf", "gnf", "jpy", "kmf", "krw", "mga", "pyg", "rwf", "vnd", "vuv", "xaf", "xof", "xpf"];
/// Currencies with three decimal places, of which the last must be 0.
const THREE_DECIMAL: [&str; 5] = ["bhd", "jod", "kwd", "omr", "tnd"];
/// Currencies that have no fractional units but are represented with two decimal places.
const WHOLE_UNITS: [&str; 2] = ["isk", "ugx"];
/// Currencies that are paid out in whole units only.
const WHOLE_UNIT_PAY_OUTS: [&str; 2] = ["huf", "twd"];
/// ISO 4217 currencies that Stripe does not support.
const UNSUPPORTED: [&str; 9] = ["clf", "cup", "iqd", "irr", "kpw", "lyd", "sdg", "syp", "uyw"];

/// Validates the currency parameter `name`, and returns it in lower case.
pub(super) fn currency(params: &Params, name: &str) -> ApiResult<String> {
    let code = params.required(name)?.to_ascii_lowercase();
    if code.len() != 3 || Currency::from_code(&code).is_none() || UNSUPPORTED.contains(&code.as_str()) {
        return Err(ApiError::invalid(name, format!("Invalid currency: {code}.")));
    }
    Ok(code)
}

fn decimals(code: &str) -> usize {
    match code {
        _ if ZERO_DECIMAL.contains(&code) => 0,
        _ if THREE_DECIMAL.contains(&code) => 3,
        _ => 2,
    }
}

/// The currency's granularity in minor units. Every amount must be a multiple of it.
pub(super) fn step(code: &str) -> i64 {
    match code {
        _ if THREE_DECIMAL.contains(&code) => 10,
        _ if WHOLE_UNITS.contains(&code) => 100,
        _ => 1,
    }
}

pub(super) fn pay_out_step(code: &str) -> i64 {
    if WHOLE_UNIT_PAY_OUTS.contains(&code) { 100 } else { step(code) }
}

pub(super) fn check_step(param: &str, amount: i64, step: i64) -> ApiResult<()> {
    if amount % step == 0 {
        return Ok(());
    }
    Err(ApiError::invalid(param, format!("Amounts in this currency must be evenly divisible by {step}.")))
}

fn minimum_charge(code: &str) -> i64 {
    match code {
        "gbp" => 30,
        "aud" | "brl" | "cad" | "chf" | "eur" | "inr" | "jpy" | "nzd" | "sgd" | "usd" => 50,
        "bgn" => 100,
        "aed" | "myr" | "pln" | "ron" => 200,
        "dkk" => 250,
        "nok" | "sek" => 300,
        "hkd" => 400,
        "mxn" | "thb" => 1000,
        "czk" => 1500,
        "huf" => 17_500,
        // For other currencies Stripe derives the minimum from the day's exchange rate, which the sandbox
        // does not have.
        _ => 1,
    }
}

fn maximum_charge(code: &str) -> i64 {
    match code {
        "idr" => 999_999_999_999,
        "cop" => 9_999_999_999,
        "inr" => 999_999_999,
        _ => 99_999_999,
    }
}

pub(super) fn check_charge(amount: i64, code: &str) -> ApiResult<()> {
    let (error, words, limit) = match (minimum_charge(code), maximum_charge(code)) {
        (minimum, _) if amount < minimum => ("amount_too_small", "add up to at least", minimum),
        (_, maximum) if amount > maximum => ("amount_too_large", "be no more than", maximum),
        _ => return Ok(()),
    };
    let message =
        format!("The Checkout Session's total amount due must {words} {}", amount_text(limit, code));
    Err(ApiError::rejected(message).with_code(error))
}

/// Formats minor units as a decimal string in major units, as in Stripe's reports.
pub(super) fn decimal_text(units: i64, code: &str) -> String {
    let amount = Amount::from_units(units, decimals(code));
    Currency::from_code(code).map_or_else(|| amount.to_plain_text(), |currency| amount.to_text(currency))
}

/// Formats an amount with its currency code, for display.
pub(crate) fn amount_text(units: i64, code: &str) -> String {
    format!("{} {}", decimal_text(units, code), code.to_ascii_uppercase())
}
