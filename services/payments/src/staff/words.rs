//! The steps of a payment in plain words.

use crate::database::stories::{Fact, Note};
use serde_json::Value;

/// Whether a step is styled as neutral, successful or failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tone {
    Plain,
    Good,
    Bad,
}

/// A step's description and tone.
pub(super) type Words = (String, Tone);

fn plain(text: impl Into<String>) -> Words {
    (text.into(), Tone::Plain)
}

/// Turns an error message into a sentence.
pub(super) fn sentence(message: &str) -> String {
    let mut characters = message.chars();
    characters.next().into_iter().flat_map(char::to_uppercase).chain(characters).chain(['.']).collect()
}

/// Describes an entry of a payment's history in plain language.
pub(super) fn note(Note { fact, text, .. }: &Note) -> Words {
    match fact {
        Fact::Request => plain(format!("The service: {text}")),
        Fact::ShopAsked => plain(format!("The shop {text}.")),
        Fact::AskedProvider => plain(format!("We asked the provider: {text}")),
        Fact::AskedWallet => plain(format!("We asked the wallet: {text}")),
        Fact::Answer => plain(format!("Answer: {text}.")),
        Fact::Done => (format!("Done: {text}."), Tone::Good),
        Fact::Rejected => (format!("Rejected for good: {text}."), Tone::Bad),
        Fact::Unanswered => (
            format!("There was {text}. It may have been executed anyway, so we ask before we repeat it."),
            Tone::Bad,
        ),
        Fact::Replied => reply(text),
        Fact::Webhook => webhook(text),
        Fact::Operator => plain(format!("Staff: {text}.")),
    }
}

fn reply(response: &str) -> Words {
    let (status, body) = response.split_once(' ').unwrap_or((response, ""));
    let json = serde_json::from_str::<Value>(body).unwrap_or_default();
    match json {
        _ if !status.starts_with('2') => {
            let message = json["error"]["message"].as_str().unwrap_or(body);
            (format!("The provider answers with an error ({status}): {message}"), Tone::Bad)
        }
        // Long responses are truncated when stored, so they no longer parse as JSON.
        Value::Null => plain("The provider has answered."),
        _ => object(&json, "The provider answers: "),
    }
}

/// Describes a provider object, such as a session, refund or list, in a sentence that starts with `begin`.
fn object(object: &Value, begin: &str) -> Words {
    let field = |name: &str| object.get(name).and_then(Value::as_str).unwrap_or_default();
    let (text, tone) = match (field("object"), field("status"), field("payment_status")) {
        ("checkout.session", _, "paid") => ("the buyer has paid".to_owned(), Tone::Good),
        ("checkout.session", "open", _) => {
            ("the payment page is open, and not paid yet".to_owned(), Tone::Plain)
        }
        ("checkout.session", "expired", _) => {
            ("the payment page was closed without a payment".to_owned(), Tone::Bad)
        }
        ("checkout.session", "complete", _) => {
            ("the buyer has finished, and their bank has not sent the money yet".to_owned(), Tone::Plain)
        }
        ("refund", "succeeded", _) => ("the money is on its way back to the buyer".to_owned(), Tone::Good),
        ("refund", status, _) => (format!("the refund is {status}"), Tone::Plain),
        ("payout" | "transfer", "paid", _) => ("the pay-out is paid".to_owned(), Tone::Good),
        ("payout", status @ ("failed" | "canceled"), _) => (format!("the pay-out is {status}"), Tone::Bad),
        ("payout", status, _) => (format!("the pay-out is {}", status.replace('_', " ")), Tone::Plain),
        ("transfer", ..) if object["amount_reversed"].as_i64().is_some_and(|amount| amount > 0) => {
            ("some or all of the transfer was reversed".to_owned(), Tone::Bad)
        }
        ("transfer", ..) => ("the seller's connected account has the money".to_owned(), Tone::Good),
        ("dispute", status, _) => {
            (format!("the state of the dispute is \"{}\"", status.replace('_', " ")), Tone::Plain)
        }
        ("balance", ..) => ("its balance".to_owned(), Tone::Plain),
        ("list", ..) => {
            let count = object.get("data").and_then(Value::as_array).map_or(0, Vec::len);
            let text = if count == 0 { "it knows none".to_owned() } else { format!("a list of {count}") };
            (text, Tone::Plain)
        }
        (kind, status, _) => (format!("{kind} {status}"), Tone::Plain),
    };
    (format!("{begin}{text}."), tone)
}

fn webhook(content: &str) -> Words {
    let event = serde_json::from_str::<Value>(content).unwrap_or_default();
    match event.get("data").and_then(|data| data.get("object")) {
        Some(reported) => object(reported, "The provider reports by itself: "),
        None => plain("The provider has reported something by itself."),
    }
}

/// What finance should do about a mismatch of this class.
pub(super) fn advice(class: &str) -> &'static str {
    match class {
        "missing_in_ledger" => {
            "The provider or bank has a movement that we do not know. Look the reference up there, and book it to the account whose money it is."
        }
        "missing_in_file" => {
            "We expect this money, and no file has it. Ask the provider whether it was paid out, and whether a file is missing. If it is lost, write it off from payments-fees."
        }
        "amount" => "Ask the provider which amount is right. Then refund or claim the difference.",
        "fee" => "Compare the fee with the contract. If it is right, close this; if not, claim it back.",
        "currency" => {
            "The payment was settled in another currency. Ask the provider for the rate, and book the difference."
        }
        "direction" => {
            "One side has a payment, the other one a refund. Look at the payment, and correct the wrong side."
        }
        "duplicate_line" => {
            "The file has this line twice. Ask the provider whether the money came twice too."
        }
        "unknown_refund" => {
            "This was refunded at the provider, outside this service. Book it from the seller, or from payments-fees to bear it yourself."
        }
        "unknown_chargeback" => {
            "A buyer has taken the money back through their bank. Answer the dispute at the provider before its deadline."
        }
        "pay_out_differs" => {
            "The bank has another amount than the provider has paid out. Ask the bank for the fee or the missing transfer."
        }
        "gap" => "Get the missing statement, and reconcile it. Other mismatches may disappear with it.",
        "wallet_differs" => {
            "The wallet and the payment database disagree. If either was restored from a backup, replay what it lacks; otherwise ask the operators before you pay anything."
        }
        _ => "Look at the reference at the provider, and correct the wrong side.",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_and_webhooks_say_what_they_mean() {
        for (kind, content, expected, tone) in [
            (
                Fact::Replied,
                "200 {\"object\": \"checkout.session\", \"status\": \"open\", \"payment_status\": \"unpaid\"}",
                "open",
                Tone::Plain,
            ),
            (Fact::Replied, "200 {\"object\": \"checkout.session\", \"status\"", "has answered", Tone::Plain),
            (Fact::Replied, "404 {\"error\": {\"message\": \"No such page\"}}", "No such page", Tone::Bad),
            (Fact::Unanswered, "no answer of the provider: timeout", "may have been executed", Tone::Bad),
            (
                Fact::Webhook,
                "{\"data\": {\"object\": {\"object\": \"checkout.session\", \"status\": \"complete\", \"payment_status\": \"paid\"}}}",
                "by itself: the buyer has paid.",
                Tone::Good,
            ),
            (Fact::Answer, "the money is withheld", "Answer: the money", Tone::Plain),
            (Fact::Webhook, "{", "by itself", Tone::Plain),
        ] {
            let (text, found) = note(&kind.note(content));
            assert!(text.contains(expected) && found == tone, "{text} {found:?}");
        }
    }
}
