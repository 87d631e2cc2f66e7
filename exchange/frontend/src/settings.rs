//! Derives the session settings from the cluster's configuration.

use crate::{ClientConfig, PendingLogonLimits, SessionsConfig};
use exchange_config::ExchangeConfiguration as _;
use node::{Configuration, NodeEntry};
use std::sync::Arc;
use wire::Nanos;

impl SessionsConfig {
    /// Builds the session settings for the gateway `node`.
    #[must_use]
    pub fn of(configuration: &Configuration, node: &NodeEntry) -> Self {
        let fix = &configuration.fix;
        let seconds = |nanos: Nanos| nanos.0 / Nanos::SECOND.0;
        let sessions = configuration.venue().sessions.iter();
        Self {
            gateway: node.id,
            comp_id: fix.comp_id.clone(),
            venue: Some(Arc::new(configuration.venue().clone())),
            clients: sessions
                .map(|session| ClientConfig {
                    session: session.id,
                    comp_id: session.comp_id.clone(),
                    version: session.version,
                    limits: session.limits,
                    cancel_on_disconnect: session.cancel,
                    schedule: session.schedule.clone(),
                })
                .collect(),
            heartbeat_limits_secs: (seconds(fix.heartbeat_min), seconds(fix.heartbeat_max)),
            pending_logons: PendingLogonLimits::of(fix),
            resend_messages: fix.resend_messages,
            resend_bytes: fix.resend_bytes,
            max_report: wire::ReportSeq::LIMIT,
            compact_events: configuration.compact_events,
            in_flight_limit: configuration.rings.commands as u64,
        }
    }
}
