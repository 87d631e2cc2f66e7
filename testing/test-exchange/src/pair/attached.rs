//! Commands of rules 6, most of them with an attachment.

use super::generator::act;
use super::{Draw, Generator, OwnedCommand};
use crate::naive::Model;
use crate::support::cl_ord_id;
use exchange_messages::attachment::{
    Amount, CancelAfter, ConfirmedReport, FirstAttempt, IdempotentCancel, KeepPhases, KillSwitch, NamedOrder,
    OwnSwitch, ShortSale,
};
use exchange_messages::auction::{Corridor, PriceControls};
use exchange_messages::command::{MassCancel, MassQuote, NewOrder, SetReference};
use exchange_messages::event::OrderView;
use exchange_messages::quotes::{
    EntryName, Protection, PullAtHalt, PullOnDisconnect, QuantityProtection, QuoteAction, QuoteEntry,
    QuoteSide,
};
use exchange_messages::stops::{StopLoss, Trail};
use exchange_messages::terms::{MassScope, OrderType, Side, Terms};
use exchange_messages::{AttachmentKind, InstrumentId, Money, OrderId, Price, Qty};
use wire::command::ResetTime;
use wire::{Nanos, ReportSeq, Rules, SessionId};
use zerocopy::IntoBytes;

/// Narrow corridors and short calls, rarely invalid ones.
fn controls(d: &mut Draw) -> PriceControls {
    PriceControls {
        static_corridor: Corridor(d.weighed(&[(20, 0), (20, 300), (10, 150), (1, 10_001)])),
        dynamic_corridor: Corridor(d.of(&[0, 0, 100, 200])),
        auction_corridor: Corridor(d.of(&[0, 50])),
        extensions: d.of(&[0, 1, 2]),
        reserved: 0,
        interruption_ms: d.weighed(&[(30, 1), (1, 0)]),
        extension_ms: 1,
        random_end_ms: d.of(&[0, 1]),
    }
}

/// Quotes around the price of this order, or at the prices of the session's quotes. `pick` is below 20, and `bits` has 16.
fn mass_quote(model: &Model, order: &NewOrder, (pick, bits): (u64, u64), rules: Rules) -> OwnedCommand {
    let NewOrder { session, client_seq, mut terms, cl_ord_id: id, account } = *order;
    // With many sessions and instruments, a session would rarely meet its own quote by chance.
    let own = model.open().find(|(owner, open)| *owner == session && { open.order }.is_quote());
    if let Some((_, open)) = own.filter(|_| pick.is_multiple_of(2)) {
        terms.instrument = open.terms.instrument;
    }
    let side = |side, distance: i64, lots: u64| {
        let is_own = |open: &OrderView| {
            { open.order }.is_quote() && (open.terms.instrument, open.terms.side) == (terms.instrument, side)
        };
        let old = model
            .open()
            .find(|(owner, open)| *owner == session && is_own(open))
            .filter(|_| pick.is_multiple_of(2));
        let price = old.map_or(Price({ terms.price }.0.saturating_add(distance)), |(_, old)| old.terms.price);
        QuoteSide { price, qty: Qty(10 * (lots % 4)) }
    };
    let name = EntryName { set: id, id, instrument: terms.instrument };
    let entry = QuoteEntry {
        name,
        bid: side(Side::Buy, -5, bits),
        offer: side(Side::Sell, 5, bits >> 2),
        refusal: 0,
    };
    let command = MassQuote {
        session,
        client_seq,
        id,
        account,
        protection: Protection { fills: (bits >> 4) as u32 % 3, window_ms: (bits >> 8) as u32 % 2 },
        action: [QuoteAction::Cancel, QuoteAction::CancelAll]
            .get(pick as usize)
            .copied()
            .unwrap_or(QuoteAction::Quote),
        self_trade: terms.self_trade,
        post_only: terms.post_only,
        resets_protection: bits >> 10 & 1 == 0,
        is_quiet: false,
        reserved: [0; 3],
    };
    if rules < Rules(7) {
        return OwnedCommand::extra(&command).with_bytes(AttachmentKind::QuoteEntries, entry.as_bytes());
    }
    let action = if pick == 2 { QuoteAction::Protect } else { command.action };
    let mut entries = vec![entry];
    // Further entries that bid ever higher, in this instrument or in the first one.
    for step in 1..=(bits >> 11) as i64 % 8 - 4 {
        let instrument = if pick % 3 == 0 { InstrumentId(1) } else { terms.instrument };
        let bid = QuoteSide { price: Price({ entry.bid.price }.0.saturating_add(10 * step)), qty: Qty(10) };
        entries.push(QuoteEntry { name: EntryName { instrument, ..name }, bid, ..QuoteEntry::default() });
    }
    let command = OwnedCommand::extra(&MassQuote { action, ..command })
        .with_bytes(AttachmentKind::QuoteEntries, entries.as_bytes());
    let (small, bit) = (|shift: u32| (bits >> shift) % 3, u8::from(!bits.is_multiple_of(3)));
    match bits >> 14 {
        0 => command.with(&QuantityProtection {
            group: small(1) as u16,
            window_ms: 1,
            decimals: 1,
            qty: Qty(100 * small(3)),
            net_qty: Qty(100 * small(5)),
        }),
        1 => command.with(&PullAtHalt(bit)).with(&PullOnDisconnect(bit)),
        _ => command,
    }
}

/// A mass cancel of the whole participant that turns its kill switch or names an order, rarely both.
fn for_participant(model: &Model, request: MassCancel, d: &mut Draw) -> OwnedCommand {
    let mut command = OwnedCommand::from(MassCancel { scope: MassScope::Participant, ..request });
    let (turns_switch, names_order) = d.weighed(&[(4, (true, false)), (8, (false, true)), (1, (true, true))]);
    if turns_switch {
        command = command.with(&KillSwitch(d.of(&[0, 1])));
    }
    let order = model.open().nth(d.below(model.open_orders() as u64) as usize);
    if names_order {
        command.with(&NamedOrder(order.map_or(OrderId(1), |(_, order)| order.order)))
    } else {
        command
    }
}

/// A stop-loss a few ticks from the order's limit, rarely an invalid one.
fn stop_loss(terms: &Terms, d: &mut Draw) -> StopLoss {
    let step = if terms.side == Side::Buy { 5 } else { -5 };
    let stop = { terms.price }.0.saturating_add(step * d.weighed(&[(1, 0), (10, 2), (10, 4), (10, 6)]));
    let limit = d.weighed(&[(20, 0), (10, stop), (10, stop.saturating_add(2 * step)), (1, 1_003), (1, -5)]);
    StopLoss { stop_price: Price(stop), limit: Price(limit), is_triggered: d.one_in(100).into() }
}

/// A distance of a few ticks, rarely an invalid one.
fn trail(d: &mut Draw) -> Trail {
    let (ticks, basis_points) = d.weighed(&[
        (10, (1, 0)),
        (10, (4, 0)),
        (10, (0, 70)),
        (10, (0, 230)),
        (1, (300, 0)),
        (1, (1, 1)),
        (1, (0, 10_000)),
    ]);
    Trail { ticks, basis_points, tick: Price(d.of(&[0, 7])) }
}

/// Gives some commands the attachments of rules 9.
pub(super) fn with_rules_9(command: OwnedCommand, model: &Model, d: &mut Draw) -> OwnedCommand {
    match command {
        OwnedCommand::NewOrder(NewOrder { terms, .. }) => match terms.order_type {
            _ if d.one_in(200) => command.with(&stop_loss(&terms, d)).with(&trail(d)),
            OrderType::Limit if d.one_in(8) => command.with(&stop_loss(&terms, d)),
            OrderType::Stop if d.one_in(2) => command.with(&trail(d)),
            _ => command,
        },
        OwnedCommand::ReplaceOrder(mut replace) => {
            let conditions = model.conditions_of(replace.session, replace.orig_cl_ord_id);
            if conditions != (false, false) {
                // Leave some terms unnamed, and mostly the stop price of a trailing stop too.
                replace.terms.reserved[0] = d.below(32) as u8;
                if !d.one_in(4) {
                    replace.terms.stop_price = Price(0);
                }
            }
            let command = OwnedCommand::from(replace);
            match conditions {
                _ if d.one_in(2) => command,
                (true, _) => command.with(&stop_loss(&{ replace.terms }, d)),
                (_, true) => command.with(&trail(d)),
                _ if d.one_in(30) => command.with(&trail(d)),
                _ => command,
            }
        }
        OwnedCommand::EndDay(_) if d.one_in(3) => command.with(&KeepPhases(1)),
        OwnedCommand::SessionMark(_) if !d.one_in(4) => {
            command.with(&ConfirmedReport(ReportSeq(d.below(200) as u32)))
        }
        OwnedCommand::MassCancel(request) if d.one_in(2) => {
            let request = MassCancel { cl_ord_id: cl_ord_id(d.of(&["key-1", "key-2", "key-3"])), ..request };
            OwnedCommand::from(request).with(&IdempotentCancel(request.instrument))
        }
        other => other,
    }
}

impl Generator {
    /// Continues soon what rules 6 can stop.
    pub(super) fn go_on_under_rules_6(&mut self, model: &Model, d: &mut Draw) -> Option<OwnedCommand> {
        let stopped = model.self_stopped();
        let of_stopped = |session: &SessionId| stopped.contains(&model.participant_of(*session));
        let session = (1..=4).map(SessionId).chain(self.further_sessions.iter().copied()).find(of_stopped);
        if let Some(session) = session.filter(|_| d.one_in(20)) {
            let request = MassCancel { session, scope: MassScope::Participant, ..self.mass_cancel(d) };
            return Some(OwnedCommand::from(request).with(&KillSwitch(0)));
        }
        self.keep_markets_open(model, d).or_else(|| self.keep_keys_usable(model, d))
    }

    pub(super) fn of_rules_6(&mut self, model: &Model, d: &mut Draw) -> OwnedCommand {
        match d.weighed(&[(1_000, 0), (40, 1), (25, 2), (2, 3)]) {
            0 => self.with_attachment(model, d),
            1 => self.change_market(d),
            2 => self.customers_and_keys(model, d),
            _ => OwnedCommand::extra(&ResetTime { act: act() }),
        }
    }

    fn with_attachment(&mut self, model: &Model, d: &mut Draw) -> OwnedCommand {
        let kind = d.weighed(&[(3, 0), (1, 1), (12, 2), (12, 3), (8, 4), (2, 5), (20, 6)]);
        let (pick, size) = (d.below(20), d.below(1 << 16));
        let command = match kind {
            0 => self.bands(d),
            1 => {
                let price = Price(d.weighed(&[(8, 1_000), (4, 985), (1, 1_001), (1, 0)]));
                OwnedCommand::extra(&SetReference {
                    instrument: self.any_instrument(d),
                    reserved: [0; 4],
                    price,
                    act: act(),
                })
            }
            2 | 3 | 6 => self.new_order(model, d),
            4 => self.cancel(model, d),
            _ => self.mass_cancel(d).into(),
        };
        match command {
            OwnedCommand::NewOrder(_) | OwnedCommand::CancelOrder(_) | OwnedCommand::MassCancel(_)
                if self.latest >= Rules(8) && (3..=5).contains(&kind) && pick == 13 =>
            {
                command.with(&FirstAttempt(Nanos(model.day_began().saturating_sub(size % 2))))
            }
            OwnedCommand::SetBands(_) => command.with(&controls(d)),
            OwnedCommand::NewOrder(order) if kind == 2 => {
                // The first instrument's currency has two decimals more than its prices.
                let unit = if { order.terms.instrument }.0 == 1 { 200 } else { 2 };
                let terms = Terms { qty: Qty(if pick == 0 { 10 } else { 0 }), ..order.terms };
                let amount = if pick == 1 { 0 } else { i128::from(size) * unit };
                OwnedCommand::from(NewOrder { terms, ..order }).with(&Amount(Money(amount)))
            }
            OwnedCommand::NewOrder(order) if kind == 6 => {
                mass_quote(model, &order, (pick, size), self.latest)
            }
            OwnedCommand::NewOrder(_) => command.with(&ShortSale(b'5')),
            OwnedCommand::CancelOrder(mut cancel) => {
                let named = model.open().find(|(_, order)| order.cl_ord_id == cancel.orig_cl_ord_id);
                let number = named
                    .filter(|_| pick % 4 != 0)
                    .map_or(OrderId(model.last_command()), |(_, order)| order.order);
                if pick < 8 {
                    cancel.orig_cl_ord_id = cl_ord_id("NONE");
                }
                OwnedCommand::from(cancel).with(&NamedOrder(number))
            }
            OwnedCommand::MassCancel(request) if pick >= 14 => for_participant(model, request, d),
            OwnedCommand::MassCancel(request) => {
                let scope = if pick == 0 { request.scope } else { MassScope::Session };
                let switch =
                    OwnedCommand::from(MassCancel { scope, ..request }).with(&CancelAfter(size as u32 % 4));
                if pick % 2 == 1 { switch.with(&OwnSwitch(1)) } else { switch }
            }
            other => other,
        }
    }
}
