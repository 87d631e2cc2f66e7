//! `lockstep market` and `fee-tier`: the terms of instruments that can change while orders rest.

use super::commands::{ToCommands, instrument};
use crate::commands::configuration::definitions;
use cluster::AdminCommand;
use exchange_config::{ExchangeConfiguration as _, ItchRange};
use exchange_control::commands;
use exchange_messages::market::{Delisted, Lot, MAX_FEE_TIERS};
use exchange_messages::{AttachmentKind, ParticipantId};
use node::Configuration;
use wire::AttachmentBuffer;
use wire::operators::OperatorAction;
use zerocopy::IntoBytes;

/// The arguments of `lockstep market`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct MarketArgs {
    /// The instrument's symbol.
    symbol: String,
    /// Delist the instrument: cancel its orders and close it.
    #[arg(long)]
    delist: bool,
    /// List a delisted instrument again. It stays closed until its next phase.
    #[arg(long, conflicts_with = "delist")]
    relist: bool,
    /// Set only the minimum order value; 0 removes the minimum.
    #[arg(long, value_name = "AMOUNT", conflicts_with_all = ["delist", "relist"])]
    minimum_value: Option<String>,
}

impl ToCommands for MarketArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let terms = instrument(configuration, &self.symbol)?;
        let mut attached = AttachmentBuffer::default();
        if self.delist || self.relist {
            attached.add(&Delisted(self.delist.into()));
        } else if let Some(text) = &self.minimum_value {
            let currency =
                configuration.venue().currencies.iter().find(|entry| entry.id == { terms.currency });
            let decimals = currency.map_or(terms.value_decimals(), |entry| entry.decimals);
            attached.add(&commands::minimum_value("--minimum-value", text, decimals)?);
        } else {
            let market = configuration.venue().market_over(terms, &definitions(configuration)?.0)?;
            if let Some(range) = ItchRange::of(configuration, terms) {
                range.check_ticks(market.ticks()).map_err(anyhow::Error::msg)?;
            }
            attached.add_bytes(AttachmentKind::TickTable, market.ticks().as_bytes());
            attached.add_bytes(AttachmentKind::FeeSchedule, market.fee_tiers().as_bytes());
            attached.add(&Lot(market.lot));
        }
        Ok(vec![commands::set_market(terms.instrument, &attached, act)])
    }
}

/// The arguments of `lockstep fee-tier`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct FeeTierArgs {
    /// The number of the participant.
    participant: u32,
    /// 0 for the usual fees, 1 for the first of an instrument's `fee_tiers`, and so on.
    #[arg(value_parser = clap::value_parser!(u8).range(0..MAX_FEE_TIERS as i64))]
    tier: u8,
}

impl ToCommands for FeeTierArgs {
    fn commands(&self, _: &Configuration, act: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        Ok(vec![commands::set_fee_tier(ParticipantId(self.participant), self.tier, act)?])
    }
}
