//! The parameters of a request, their validation, and the paging of lists.

use super::{ApiError, ApiResult};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const MAX_METADATA_KEYS: usize = 50;
const MAX_METADATA_KEY_CHARS: usize = 40;
const MAX_METADATA_VALUE_CHARS: usize = 500;
const MAX_STRING_CHARS: usize = 5000;
const MAX_PAGE_SIZE: usize = 100;

/// Form fields by their full names, such as `metadata[order]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Params(BTreeMap<String, String>);

impl<'a> FromIterator<(&'a str, &'a str)> for Params {
    fn from_iter<I: IntoIterator<Item = (&'a str, &'a str)>>(fields: I) -> Self {
        Self(fields.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }
}

impl Params {
    /// Parses a form. Repeated `name[]` fields are given indexes, so that they do not overwrite each other.
    pub(crate) fn parse(form: &str) -> Self {
        let numbered = |(index, (name, value)): (usize, (String, String))| match name.strip_suffix("[]") {
            Some(array) => (format!("{array}[{index}]"), value),
            None => (name, value),
        };
        Self(form_urlencoded::parse(form.as_bytes()).into_owned().enumerate().map(numbered).collect())
    }

    /// The value of a parameter. An empty value counts as absent.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    pub(crate) fn required(&self, name: &str) -> ApiResult<&str> {
        self.get(name).ok_or_else(|| missing(name))
    }

    pub(crate) fn integer(&self, name: &str) -> ApiResult<Option<i64>> {
        let invalid = |value| {
            ApiError::invalid(name, format!("Invalid integer: {value}"))
                .with_code("parameter_invalid_integer")
        };
        self.get(name).map(|value| value.parse().map_err(|_| invalid(value))).transpose()
    }

    pub(crate) fn positive(&self, name: &str) -> ApiResult<Option<i64>> {
        match self.integer(name)? {
            Some(..=0) => Err(ApiError::invalid(name, "This value must be greater than or equal to 1.")
                .with_code("parameter_invalid_integer")),
            value => Ok(value),
        }
    }

    pub(super) fn required_positive(&self, name: &str) -> ApiResult<i64> {
        self.positive(name)?.ok_or_else(|| missing(name))
    }

    pub(crate) fn one_of(&self, name: &str, choices: &[&str]) -> ApiResult<Option<&str>> {
        match self.get(name) {
            Some(value) if !choices.contains(&value) => {
                Err(ApiError::invalid(name, format!("Invalid {name}: must be one of {}", choices.join(", "))))
            }
            value => Ok(value),
        }
    }

    pub(super) fn check_url(&self, name: &str) -> ApiResult<()> {
        let is_valid = |url: &str| {
            let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
            rest.is_some_and(|rest| !rest.is_empty()) && url.bytes().all(|byte| byte.is_ascii_graphic())
        };
        if self.get(name).is_none_or(is_valid) {
            return Ok(());
        }
        Err(ApiError::invalid(name, "Not a valid URL").with_code("url_invalid"))
    }

    pub(super) fn check_email(&self, name: &str) -> ApiResult<()> {
        let is_valid = |email: &str| {
            let parts = email.split_once('@').filter(|_| !email.contains(char::is_whitespace));
            parts.is_some_and(|(user, host)| !user.is_empty() && host.contains('.') && !host.contains('@'))
        };
        match self.get(name) {
            Some(email) if !is_valid(email) => {
                Err(ApiError::invalid(name, format!("Invalid email address: {email}"))
                    .with_code("email_invalid"))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn check_length(&self, name: &str, max_chars: usize) -> ApiResult<()> {
        if self.get(name).is_none_or(|value| value.chars().count() <= max_chars) {
            return Ok(());
        }
        Err(ApiError::invalid(name, format!("Invalid string: must be at most {max_chars} characters")))
    }

    /// Rejects unknown parameters, and strings or metadata that exceed Stripe's size limits. `known` lists
    /// the endpoint's parameter names, separated by spaces.
    pub(super) fn check(&self, known: &str) -> ApiResult<()> {
        for name in self.0.keys() {
            let root = name.split('[').next().unwrap_or_default();
            if root != "expand" && !known.split_whitespace().any(|known| known == root) {
                let message = format!("Received unknown parameter: {root}");
                return Err(ApiError::invalid(root, message).with_code("parameter_unknown"));
            }
            self.check_length(name, MAX_STRING_CHARS)?;
        }
        ["metadata", "payment_intent_data[metadata]"]
            .into_iter()
            .try_for_each(|name| self.check_metadata(name))
    }

    fn check_metadata(&self, name: &str) -> ApiResult<()> {
        let fits = |(key, value): (&str, &str)| {
            key.chars().count() <= MAX_METADATA_KEY_CHARS && value.chars().count() <= MAX_METADATA_VALUE_CHARS
        };
        if self.members(name).count() <= MAX_METADATA_KEYS && self.members(name).all(fits) {
            return Ok(());
        }
        let message =
            "Metadata can have up to 50 keys of up to 40 characters, with values of up to 500 characters.";
        Err(ApiError::invalid(name, message))
    }

    /// Returns the key and value of every parameter of the form `name[key]=value`.
    fn members<'a>(&'a self, name: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.0.iter().filter(|(_, value)| !value.is_empty()).filter_map(move |(field, value)| {
            Some((field.strip_prefix(name)?.strip_prefix('[')?.strip_suffix(']')?, value.as_str()))
        })
    }

    pub(super) fn array<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.members(name).map(|(_, value)| value)
    }

    pub(super) fn object(&self, name: &str) -> Value {
        self.members(name).collect()
    }

    pub(super) fn has_members(&self, name: &str) -> bool {
        self.members(name).next().is_some()
    }

    /// Whether `value` passes the list filter `filter`. An absent filter matches everything.
    pub(super) fn allows(&self, filter: &str, value: Option<&str>) -> bool {
        self.get(filter).is_none_or(|wanted| Some(wanted) == value)
    }

    /// Returns one page of a list. `items` must be ordered oldest first. `filters` names the endpoint's own
    /// parameters, which `is_wanted` applies.
    pub(super) fn page<'a, T: Listed + 'a>(
        &self,
        filters: &str,
        items: impl DoubleEndedIterator<Item = &'a T>,
        is_wanted: impl Fn(&T) -> bool,
        json_of: impl Fn(&T) -> Value,
    ) -> ApiResult {
        self.check(&format!("created limit starting_after ending_before {filters}"))?;
        let limit = self.positive("limit")?.map_or(10, |limit| usize::try_from(limit).unwrap_or(usize::MAX));
        let limit = limit.min(MAX_PAGE_SIZE);
        let bound = |name: &str, step: i64| Ok(self.integer(name)?.map(|at| at.saturating_add(step)));
        let from = [bound("created", 0)?, bound("created[gte]", 0)?, bound("created[gt]", 1)?];
        let to = [bound("created", 0)?, bound("created[lte]", 0)?, bound("created[lt]", -1)?];
        let period = from.into_iter().flatten().max().unwrap_or(i64::MIN)
            ..=to.into_iter().flatten().min().unwrap_or(i64::MAX);

        let is_backwards = self.get("ending_before").is_some();
        let cursor = if is_backwards { "ending_before" } else { "starting_after" };
        let mut items: Box<dyn Iterator<Item = &T>> =
            if is_backwards { Box::new(items) } else { Box::new(items.rev()) };
        if let Some(id) = self.get(cursor) {
            items.find(|item| item.id() == id).ok_or_else(|| ApiError::no_such(cursor, "object", id))?;
        }
        let mut found = items.filter(|item| period.contains(&item.created()) && is_wanted(item));
        let mut data: Vec<Value> = found.by_ref().take(limit).map(json_of).collect();
        if is_backwards {
            data.reverse();
        }
        Ok(json!({"object": "list", "data": data, "has_more": found.next().is_some()}))
    }
}

fn missing(name: &str) -> ApiError {
    ApiError::invalid(name, format!("Missing required param: {name}.")).with_code("parameter_missing")
}

/// An object that a paginated list endpoint can return.
pub(super) trait Listed {
    fn id(&self) -> &str;
    fn created(&self) -> i64;
}

/// Implements [`Listed`] for a type with the fields `id` and `created`.
macro_rules! listed {
    ($type:ty) => {
        impl super::params::Listed for $type {
            fn id(&self) -> &str {
                &self.id
            }

            fn created(&self) -> i64 {
                self.created
            }
        }
    };
}
pub(super) use listed;
