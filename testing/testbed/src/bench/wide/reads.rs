//! The rows that read over HTTP. In a path, `{n}` is the number of the repetition, and `{recently}` a past time.

use super::table::Table;
use super::{Filled, MEMBER};
use crate::bench::venue::insist_on_text;
use crate::clients::web::HttpConnection;
use launcher::token_of;

const MARKET_DATA: &str =
    "instruments instruments?limit=20 instruments?symbol=Q{n} instruments?search=zebra{n}&limit=20
    ticker ticker?limit=20 ticker?symbol=Q{n} orderBook/L2?symbol=Q0 trades?symbol=Q0 trades?symbol=Q7
    candles?symbol=Q0&resolution=1s candles?symbol=Q0&resolution=1d";

const OF_CUSTOMER: &str = "account position position?symbol=Q7 order order?status=open&limit=10
    order?status=open&symbol=Q27 order?status=closed order?status=closed&symbol=AMZN execution execution?symbol=Q27
    execution?format=csv participant/order?status=open&limit=10 participant/execution movement movement?type=deposit keys";

const OF_MEMBER: &str = "account order?status=open&symbol=S1 movement?include=all";

const WALLET: &str = "accounts accounts?prefix=shop:77 accounts?at={recently} accounts?{dated} accounts/shop:{n}
    accounts/treasury?at={recently} accounts/treasury?{dated} accounts/shop:{n}?{dated} accounts/treasury/history
    accounts/treasury/history?basis=value_date accounts/shop:{n}/history holds holds?to_account=shop:{n} postings
    postings?code=9 postings?reference=invoice-{n} postings?account=shop:{n} sums?prefix=shop:
    sums?prefix=shop:&at={recently} sums?prefix=shop:&{dated} transfers/dated-{n}";

const OF_OPERATOR: &str =
    "overview business assets?totals=true audit audit?operator=nobody debts instruments participants
    participants?search=zebra participants/{member} trades trialBalance trialBalance?at={recently}
    trialBalance?startTime={recently}";

pub(super) fn all(filled: &Filled, table: &mut Table<'_>) -> anyhow::Result<()> {
    let (api, admin, member) = (filled.venue.api, filled.venue.admin, token_of(1));
    for (who, address, token, prefix, paths) in [
        ("anyone", api, &filled.customers[1][..], "/v1/marketdata/", MARKET_DATA),
        ("busy customer", api, &filled.customers[0], "/v1/", OF_CUSTOMER),
        ("market maker", api, &member, "/v1/", OF_MEMBER),
        ("ledger", api, &member, "/v1/wallet/", WALLET),
        ("operator", admin, "bench", "/admin/v1/", OF_OPERATOR),
    ] {
        for path in paths.split_whitespace() {
            let mut connection = HttpConnection::open(address, Some(token))?;
            let known = format!("{prefix}{path}")
                .replace("{recently}", &filled.recently.to_string())
                .replace("{dated}", "at=2026-07-01T00:00:00Z&basis=value_date")
                .replace("{member}", MEMBER);
            table.repeat(&format!("{who}: GET {prefix}{path}"), |repetition| {
                insist_on_text(&mut connection, "GET", &known.replace("{n}", &repetition.to_string()), "")
                    .map(drop)
            })?;
        }
    }
    table.note_memory()
}
