//! Who may call the API or log in as staff, kept in step with the secrets file.
//!
//! Every request is authenticated against the current version, so removing a token or a member ends that
//! access, including open connections and sessions. A version of the file takes effect completely or not at
//! all: while it is faulty, the previous one stays in effect, and `payments_reload_failing` raises an alert.

use crate::configuration::{Configuration, Secrets};
use crate::exposure;
use crate::staff::access::Staff;
use anyhow::Context;
use ring::digest::{SHA256, digest};
use secrets::{CHECK_INTERVAL, WatchedFiles};
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

/// A program that may call the service.
#[derive(Clone, Debug)]
pub(crate) struct Caller {
    pub(crate) name: String,
    /// Whether this caller may read and change other callers' payments.
    pub(crate) is_admin: bool,
    /// Whether `pay_out.callers` names this caller, or `None` without that key.
    is_named_for_pay_outs: Option<bool>,
}

impl Caller {
    /// Whether this caller may read and change an object of `owner`. Old rows without a stored owner are open
    /// to all callers.
    pub(crate) fn may_use(&self, owner: Option<&str>) -> bool {
        self.is_admin || owner.is_none_or(|owner| owner == self.name)
    }
}

/// The callers and staff of one version of the secrets file.
#[derive(Debug)]
pub(crate) struct Logins {
    /// The callers, keyed by the hash of their token, so that lookup timing reveals nothing about the tokens.
    callers: BTreeMap<Vec<u8>, Caller>,
    /// Whether there have been several callers since the start. A sole caller may read statements, which show
    /// everyone's payments, and must not gain that right from a file that is cut off after its entry.
    pub(crate) is_shared: bool,
    pub(crate) staff: Staff,
}

fn hash(token: &str) -> Vec<u8> {
    digest(&SHA256, token.as_bytes()).as_ref().to_vec()
}

impl Logins {
    /// Fails if the pages for staff are enabled and a member's entry is invalid.
    pub(crate) fn new(settings: &Configuration, secrets: &Secrets) -> anyhow::Result<Self> {
        let caller = |name: &String| Caller {
            name: name.clone(),
            is_admin: settings.admin_callers.contains(name),
            is_named_for_pay_outs: settings.pay_out_callers().map(|names| names.contains(name)),
        };
        let callers = secrets.callers.iter().map(|(name, token)| (hash(token), caller(name))).collect();
        let staff = if settings.staff.is_some() { Staff::new(&secrets.staff) } else { Ok(Staff::default()) };
        let staff = staff.map_err(|reason| anyhow::anyhow!("{}: {reason}", settings.secrets.display()))?;
        Ok(Self { callers, is_shared: secrets.callers.len() > 1, staff })
    }

    pub(crate) fn caller(&self, token: &str) -> Option<&Caller> {
        self.callers.get(&hash(token))
    }

    /// Whether this caller may link a seller to the provider, read a seller's account, and pay a seller out.
    /// Sellers belong to no caller, so this covers all of them.
    pub(crate) fn may_act_for_sellers(&self, caller: &Caller) -> bool {
        caller.is_admin || caller.is_named_for_pay_outs.unwrap_or(!self.is_shared)
    }
}

/// The logins that are in effect. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct LiveLogins(Arc<RwLock<Arc<Logins>>>);

impl LiveLogins {
    /// Starts with `first`, and starts a thread that follows the secrets file until the last clone is dropped.
    pub(crate) fn watch(settings: &Configuration, first: Logins) -> anyhow::Result<Self> {
        let mut changes = WatchedFiles::new(vec![settings.secrets.clone()]).reload_on_sighup()?;
        let mut reloader = Reloader { settings: settings.clone(), known_staff: first.staff.clone() };
        let logins = Self(Arc::new(RwLock::new(Arc::new(first))));
        let shared = Arc::downgrade(&logins.0);
        let follow = move || {
            // `first` was read before the watch began, so the file may have changed already.
            let mut is_stale = true;
            loop {
                std::thread::park_timeout(CHECK_INTERVAL);
                let Some(logins) = shared.upgrade().map(Self) else { return };
                // Part of a file can be valid TOML. Use only a version that was left alone for a whole
                // interval, and until it has been read.
                let secrets = is_stale.then(|| Secrets::read(&reloader.settings.secrets));
                is_stale = changes.have_changed();
                if let Some(secrets) = secrets.filter(|_| !is_stale) {
                    reloader.reload(secrets, &logins);
                }
            }
        };
        std::thread::Builder::new()
            .name("logins".to_owned())
            .spawn(follow)
            .context("cannot start the thread that reloads the secrets file")?;
        Ok(logins)
    }

    pub(crate) fn current(&self) -> Arc<Logins> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Judges each new version of the secrets file.
struct Reloader {
    settings: Configuration,
    /// The last entry of each member since the start, including members that were removed.
    known_staff: Staff,
}

impl Reloader {
    fn reload(&mut self, secrets: anyhow::Result<Secrets>, live: &LiveLogins) {
        let applied = secrets.and_then(|secrets| self.apply(&secrets, live).map(|()| secrets));
        let outcome = match applied {
            // A removal must take effect even while `payments.toml` still names the caller.
            Ok(secrets) => self
                .settings
                .check_references(&secrets)
                .context("the changed callers and staff are in force, but a restart would fail"),
            Err(error) => Err(error.context("the callers and staff that were read before stay in force")),
        };
        node::health::this_process().set_reload_failing("logins", outcome.is_err());
        if let Err(error) = outcome {
            tracing::error!("{error:#}");
        }
    }

    fn apply(&mut self, secrets: &Secrets, live: &LiveLogins) -> anyhow::Result<()> {
        exposure::reject(&exposure::example_secrets(&self.settings, secrets))?;
        let (mut logins, file) = (Logins::new(&self.settings, secrets)?, self.settings.secrets.display());
        logins.is_shared |= live.current().is_shared;
        // A member without `sellers` sees all sellers, so a file that is cut off just before that key must
        // not count as a promotion.
        if let Some(name) = logins.staff.unrestricted_since(&self.known_staff) {
            anyhow::bail!(
                "{file}: {name} in [staff] has lost `sellers`, as in a truncated file. To let {name} see all sellers, make a new line with `lockstep payments credential {name}`"
            );
        }
        self.known_staff.update(&logins.staff);
        let (callers, staff) = (logins.callers.len(), secrets.staff.len());
        *live.0.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(logins);
        tracing::info!(%file, callers, staff, "callers and staff were read");
        Ok(())
    }
}
