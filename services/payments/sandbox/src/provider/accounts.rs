//! Connect: the sellers' accounts, and the links that lead them through onboarding.

use super::params::listed;
use super::{ApiError, ApiResult, Change, Params, Provider};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const PARAMETERS: &str = "business_profile business_type capabilities company controller country default_currency \
    email individual metadata settings tos_acceptance type";
const LINK_PARAMETERS: &str = "account collect collection_options refresh_url return_url type";
const LINK_SECONDS: i64 = 300;
const PLATFORM_COUNTRY: &str = "DE";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Account {
    pub(crate) id: String,
    form: Params,
    created: i64,
    has_submitted_details: bool,
    /// Whether the seller's account can receive transfers. The provider can restrict an account again after
    /// onboarding.
    pub(crate) is_active: bool,
    #[serde(default)]
    pub(super) is_deleted: bool,
}
listed!(Account);

impl Account {
    pub(super) fn json(&self) -> Value {
        let due: &[&str] = match (self.is_active, self.has_submitted_details) {
            (true, _) => &[],
            (false, true) => &["individual.verification.document"],
            (false, false) => {
                &["business_type", "external_account", "tos_acceptance.date", "tos_acceptance.ip"]
            }
        };
        json!({
            "id": self.id, "object": "account", "type": self.form.get("type").unwrap_or("none"), "created": self.created,
            "country": self.form.get("country").unwrap_or(PLATFORM_COUNTRY).to_ascii_uppercase(),
            "email": self.form.get("email"), "metadata": self.form.object("metadata"),
            "capabilities": {"transfers": if self.is_active { "active" } else { "inactive" }},
            "details_submitted": self.has_submitted_details, "payouts_enabled": self.is_active, "charges_enabled": false,
            "requirements": {
                "currently_due": due, "eventually_due": due, "past_due": due, "pending_verification": [], "errors": [],
                "current_deadline": null, "disabled_reason": (!self.is_active).then_some("requirements.past_due"),
            },
        })
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct AccountLink {
    pub(super) id: String,
    account: String,
    refresh_url: String,
    return_url: String,
    expires_at: i64,
    is_opened: bool,
    is_submitted: bool,
}

/// The result of opening an onboarding link.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Onboarding {
    Form { account: String },
    Redirect(String),
}

impl Provider {
    pub(super) fn platform_json(&self) -> Value {
        json!({
            "id": "acct_platform", "object": "account", "type": "standard", "country": PLATFORM_COUNTRY,
            "default_currency": "eur", "charges_enabled": true, "payouts_enabled": true, "details_submitted": true,
            "settings": {"payouts": {"schedule": {"interval": self.schedule, "delay_days": 0}}},
        })
    }

    pub(super) fn create_account(&mut self, params: &Params) -> ApiResult {
        params.check(PARAMETERS)?;
        params.one_of("type", &["custom", "express", "standard"])?;
        params.check_email("email")?;
        if let Some(country) = params.get("country")
            && (country.len() != 2 || !country.bytes().all(|byte| byte.is_ascii_alphabetic()))
        {
            let message =
                format!("Country '{country}' is unknown. Try using a 2-character country code instead.");
            return Err(ApiError::invalid("country", message));
        }
        let account = Account {
            id: self.new_id("acct", self.accounts.len()),
            form: params.clone(),
            created: self.seconds(),
            has_submitted_details: false,
            is_active: false,
            is_deleted: false,
        };
        let object = account.json();
        self.record(Change::ConnectedAccount(account));
        Ok(object)
    }

    pub(super) fn list_accounts(&self, params: &Params) -> ApiResult {
        params.page("", self.accounts.values(), |_| true, Account::json)
    }

    pub(super) fn create_account_link(&mut self, params: &Params) -> ApiResult {
        params.check(LINK_PARAMETERS)?;
        params.required("type")?;
        // Express accounts do not support links of type `account_update`.
        params.one_of("type", &["account_onboarding"])?;
        params.check_url("refresh_url")?;
        params.check_url("return_url")?;
        let link = AccountLink {
            id: self.new_id("link", self.links.len()),
            account: params.required("account")?.to_owned(),
            refresh_url: params.required("refresh_url")?.to_owned(),
            return_url: params.required("return_url")?.to_owned(),
            expires_at: self.seconds() + LINK_SECONDS,
            is_opened: false,
            is_submitted: false,
        };
        if !self.accounts.contains_key(&link.account) {
            return Err(ApiError::no_such("account", "account", &link.account));
        }
        let url = format!("{}/onboarding/{}", self.url, link.id);
        let object = json!({"object": "account_link", "created": self.seconds(), "expires_at": link.expires_at, "url": url});
        self.record(Change::AccountLink(link));
        Ok(object)
    }

    fn link(&self, id: &str) -> ApiResult<AccountLink> {
        self.links.get(id).cloned().ok_or_else(|| ApiError::not_found("account link", id))
    }

    /// Opens a single-use onboarding link. A used or expired link redirects to its `refresh_url`.
    pub(crate) fn open_link(&mut self, id: &str) -> ApiResult<Onboarding> {
        let link = self.link(id)?;
        if link.is_opened || link.expires_at <= self.seconds() {
            return Ok(Onboarding::Redirect(link.refresh_url));
        }
        let account = link.account.clone();
        self.record(Change::AccountLink(AccountLink { is_opened: true, ..link }));
        Ok(Onboarding::Form { account })
    }

    /// Completes a seller's onboarding, and returns the URL to redirect the seller to. If the seller opened
    /// the link before it expired, the form can still be submitted after the expiry.
    pub(crate) fn submit_link(&mut self, id: &str) -> ApiResult<String> {
        let link = self.link(id)?;
        // The second half of a double click leads where the first one did.
        if link.is_submitted {
            return Ok(link.return_url);
        }
        if !link.is_opened && link.expires_at <= self.seconds() {
            return Ok(link.refresh_url);
        }
        self.set_account_active(&link.account, true)?;
        let return_url = link.return_url.clone();
        self.record(Change::AccountLink(AccountLink { is_opened: true, is_submitted: true, ..link }));
        Ok(return_url)
    }

    pub(crate) fn delete_account(&mut self, id: &str) -> ApiResult {
        let account = self.accounts.get(id).ok_or_else(|| ApiError::not_found("account", id))?.clone();
        self.record(Change::ConnectedAccount(Account { is_deleted: true, ..account }));
        Ok(json!({"id": id, "object": "account", "deleted": true}))
    }

    pub(crate) fn set_account_active(&mut self, id: &str, is_active: bool) -> ApiResult {
        let mut account = self.accounts.get(id).ok_or_else(|| ApiError::not_found("account", id))?.clone();
        account.is_active = is_active;
        account.has_submitted_details |= is_active;
        let object = account.json();
        self.record(Change::ConnectedAccount(account));
        self.emit_for(Some(id), "account.updated", object.clone());
        Ok(object)
    }
}
