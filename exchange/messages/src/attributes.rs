//! The table of an order's optional attributes, such as its stop-loss.
//!
//! [`Terms`] is a released layout that cannot grow, so further instructions travel as attachments. Each attribute is
//! declared once here. FIX and its dictionaries, the binary protocol, JSON, OpenAPI, CSV, Parquet and `log dump` all
//! iterate over [`ALL`], so a new attribute needs a row, an attachment, and its behaviour in the engine.

use crate::contracts::ReduceOnly;
use crate::stops::{StopLoss, Trail, Unnamed};
use crate::terms::{OrderType, Terms};
use crate::{ExchangeRules, Price};
use std::mem::offset_of;
use wire::Rules;
use wire::attachment::{Attachment, AttachmentBuffer, Attachments};

/// The type of an attribute's value. Every value is held as an `i64`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueType {
    /// A price in the units of the instrument.
    Price,
    /// A whole number up to this maximum.
    Count(u32),
    /// 0 or 1.
    Flag,
}

/// What a replace does with an attribute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnReplace {
    /// An omitted attribute stays. This mark in the request's terms tells the engine that it was omitted.
    Kept(Unnamed),
    /// An omitted attribute stays, unless the request has another one of the same attachment, which replaces it.
    KeptOrSuperseded,
    /// Only the engine sets the attribute. Requests cannot have it.
    SetByEngine,
}

/// An optional attribute of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Attribute {
    /// Its number in the binary protocol.
    pub id: u16,
    /// Its name in JSON and CSV.
    pub name: &'static str,
    /// What it means, for the reference documentation.
    pub description: &'static str,
    /// The type of its value.
    pub value_type: ValueType,
    /// The rules version that introduced it.
    pub since: Rules,
    /// Its FIX tag and field name, if it has a field.
    pub fix: Option<(u32, &'static str)>,
    /// The only type of order that can have it, if there is such a restriction.
    pub order_type: Option<OrderType>,
    /// What a replace does with it.
    pub on_replace: OnReplace,
    storage: Storage,
}

/// Where an attachment holds an attribute, as a little-endian number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Storage {
    kind: u8,
    attachment_len: usize,
    offset: usize,
}

macro_rules! attributes {
    ($(
        $(#[doc = $doc:literal])+
        $constant:ident = $id:literal, $name:literal, $value_type:expr, since $since:literal, FIX $fix:expr,
        for $order_type:expr, $on_replace:expr, in $attachment:ident.$field:tt;
    )+) => {
        $(
            $(#[doc = $doc])+
            pub const $constant: &Attribute = &Attribute {
                id: $id,
                name: $name,
                description: concat!($($doc),+).trim_ascii(),
                value_type: $value_type,
                since: Rules($since),
                fix: $fix,
                order_type: $order_type,
                on_replace: $on_replace,
                storage: Storage {
                    kind: $attachment::KIND,
                    attachment_len: size_of::<$attachment>(),
                    offset: offset_of!($attachment, $field),
                },
            };
        )+

        /// All attributes. Their ids count from 1 in this order.
        pub const ALL: &[&Attribute] = &[$($constant),+];
    };
}

attributes! {
    /// The stop-loss of a limit order: when a trade reaches this price, the rest of the order leaves the book and
    /// executes as a stop.
    STOP_LOSS_PRICE = 1, "stopLossPrice", ValueType::Price, since 9, FIX Some((5054, "StopLossPx")),
    for Some(OrderType::Limit), OnReplace::Kept(Unnamed::STOP_LOSS_PRICE), in StopLoss.stop_price;

    /// The order's limit once its stop-loss has triggered. Without it, or with 0, the order executes at the market.
    STOP_LOSS_LIMIT = 2, "stopLossLimit", ValueType::Price, since 9, FIX Some((5055, "StopLossLimitPx")),
    for Some(OrderType::Limit), OnReplace::Kept(Unnamed::STOP_LOSS_LIMIT), in StopLoss.limit;

    /// Whether the stop-loss has triggered. The order's price is then the limit at which it executes.
    STOP_LOSS_TRIGGERED = 3, "stopLossTriggered", ValueType::Flag, since 9, FIX None,
    for Some(OrderType::Limit), OnReplace::SetByEngine, in StopLoss.is_triggered;

    /// For a stop order, instead of a stop price: the stop follows the best price at a distance of this many ticks.
    TRAILING_TICKS = 4, "trailingTicks", ValueType::Count(u32::MAX), since 9, FIX Some((5056, "TrailTicks")),
    for Some(OrderType::Stop), OnReplace::KeptOrSuperseded, in Trail.ticks;

    /// For a stop order, instead of a stop price: the stop follows the best price at a distance of this many
    /// hundredths of a percent.
    TRAILING_BASIS_POINTS = 5, "trailingBasisPoints", ValueType::Count(Trail::WHOLE - 1), since 9,
    FIX Some((5057, "TrailBasisPoints")), for Some(OrderType::Stop), OnReplace::KeptOrSuperseded, in Trail.basis_points;

    /// For an order in a contract: the order may only reduce the account's position, and reserves no money. A replace
    /// cannot change this.
    REDUCE_ONLY = 6, "reduceOnly", ValueType::Flag, since 10, FIX Some((5058, "ReduceOnly")),
    for None, OnReplace::KeptOrSuperseded, in ReduceOnly.0;
}

impl Attribute {
    /// The attributes that a request can have.
    pub fn of_requests() -> impl Iterator<Item = &'static Self> {
        ALL.iter().copied().filter(|attribute| attribute.on_replace != OnReplace::SetByEngine)
    }

    /// The attribute that this FIX tag carries.
    #[must_use]
    pub fn of_tag(tag: u32) -> Option<&'static Self> {
        ALL.iter().copied().find(|attribute| attribute.fix.is_some_and(|(own, _)| own == tag))
    }

    const fn index(&self) -> usize {
        self.id as usize - 1
    }

    /// The bytes of its attachment that hold it.
    const fn bytes(&self) -> std::ops::Range<usize> {
        let len = match self.value_type {
            ValueType::Price => size_of::<Price>(),
            ValueType::Count(_) => size_of::<u32>(),
            ValueType::Flag => 1,
        };
        self.storage.offset..self.storage.offset + len
    }
}

/// The attributes that an order has, or that a request names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OrderAttributes {
    values: [i64; ALL.len()],
    /// A bit for each attribute that has a value.
    present: u32,
}

/// Whether a request places an order or changes one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// A new order.
    New,
    /// A replace.
    Replace,
}

/// Why a request cannot have its attributes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttributeError {
    /// The attribute at fault.
    pub attribute: &'static Attribute,
    /// What is wrong with it.
    pub cause: Cause,
    /// The explanation, with the names of the caller's protocol.
    pub text: String,
}

/// The kind of an [`AttributeError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The active rules do not have the attribute.
    TooNew,
    /// This type of order cannot have it.
    Unsupported,
    /// Its value is out of range, or conflicts with another attribute.
    Invalid,
    /// Another attribute needs it.
    Missing,
}

impl OrderAttributes {
    /// The attributes of an order with these attachments. A number that is 0 counts as absent.
    #[must_use]
    #[inline]
    pub fn of(attachments: Attachments<'_>) -> Self {
        let mut found = Self::default();
        for attribute in ALL.iter().filter(|_| !attachments.is_empty()) {
            let stored = attachments.get(attribute.storage.kind);
            if let Some(stored) = stored.filter(|stored| stored.len() == attribute.storage.attachment_len) {
                let mut bytes = [0; 8];
                bytes[..attribute.bytes().len()].copy_from_slice(&stored[attribute.bytes()]);
                found.set(attribute, i64::from_le_bytes(bytes));
            }
        }
        found.without_zeros()
    }

    /// Whether there are no attributes.
    #[must_use]
    #[inline]
    pub const fn is_empty(&self) -> bool {
        self.present == 0
    }

    /// An attribute's value.
    #[must_use]
    pub fn get(&self, attribute: &Attribute) -> Option<i64> {
        (self.present & 1 << attribute.index() != 0).then(|| self.values[attribute.index()])
    }

    /// Sets an attribute's value.
    pub const fn set(&mut self, attribute: &Attribute, value: i64) {
        self.values[attribute.index()] = value;
        self.present |= 1 << attribute.index();
    }

    /// The attributes with their values, by ascending id.
    pub fn iter(self) -> impl Iterator<Item = (&'static Attribute, i64)> {
        ALL.iter().filter_map(move |attribute| Some((*attribute, self.get(attribute)?)))
    }

    fn without_zeros(self) -> Self {
        self.iter()
            .filter(|(attribute, value)| *value != 0 || attribute.value_type == ValueType::Flag)
            .collect()
    }

    fn has_attachment(&self, kind: u8) -> bool {
        self.iter().any(|(attribute, _)| attribute.storage.kind == kind)
    }

    /// The stop-loss, if there is one.
    #[must_use]
    pub fn stop_loss(&self) -> Option<StopLoss> {
        let price = |attribute| Price(self.get(attribute).unwrap_or(0));
        self.has_attachment(StopLoss::KIND).then(|| StopLoss {
            is_triggered: (self.get(STOP_LOSS_TRIGGERED) == Some(1)).into(),
            ..StopLoss::new(price(STOP_LOSS_PRICE), price(STOP_LOSS_LIMIT))
        })
    }

    /// The distance of a trailing stop, without the size of its ticks.
    #[must_use]
    pub fn trail(&self) -> Option<Trail> {
        let count = |attribute| u32::try_from(self.get(attribute).unwrap_or(0)).unwrap_or(u32::MAX);
        self.has_attachment(Trail::KIND).then(|| Trail {
            ticks: count(TRAILING_TICKS),
            basis_points: count(TRAILING_BASIS_POINTS),
            tick: Price(0),
        })
    }

    /// Applies a replace's `changes` to these attributes. For a new order, call it on the empty set.
    #[must_use]
    pub fn changed_by(self, changes: Self) -> Self {
        let stays = |(attribute, _): &(&Attribute, i64)| {
            attribute.on_replace != OnReplace::KeptOrSuperseded
                || !changes.has_attachment(attribute.storage.kind)
        };
        if changes.is_empty() {
            return self;
        }
        let mut attached = AttachmentBuffer::default();
        self.iter().filter(stays).chain(changes.iter()).collect::<Self>().attach(&mut attached);
        Self::of(attached.get())
    }

    /// What a replace names to give an order exactly these attributes. It has the zero that removes a stop-loss's limit,
    /// and lacks a stop-loss that has triggered and so can no longer change.
    #[must_use]
    pub fn restated(self) -> Self {
        let is_spent = self.get(STOP_LOSS_TRIGGERED) == Some(1);
        let no_limit = self.stop_loss().map(|_| (STOP_LOSS_LIMIT, 0));
        let all = no_limit.into_iter().chain(self.iter());
        all.filter(|(it, _)| {
            it.on_replace != OnReplace::SetByEngine && !(is_spent && it.storage.kind == StopLoss::KIND)
        })
        .collect()
    }

    /// Adds the attachments that hold these attributes. `to` must not have them yet.
    pub fn attach(&self, to: &mut AttachmentBuffer) {
        for (attribute, value) in self.iter() {
            let Storage { kind, attachment_len, .. } = attribute.storage;
            if to.get().get(kind).is_none() {
                to.add_with(kind, |bytes| bytes.resize(bytes.len() + attachment_len, 0));
            }
            if let Some(stored) = to.get_mut(kind) {
                stored[attribute.bytes()].copy_from_slice(&value.to_le_bytes()[..attribute.bytes().len()]);
            }
        }
    }

    /// Marks the attributes that a replace omits in its terms, so that the engine keeps them.
    #[inline]
    pub fn mark_unnamed(&self, terms: &mut Terms) {
        for attribute in ALL {
            if let (OnReplace::Kept(mark), None) = (attribute.on_replace, self.get(attribute)) {
                mark.add_to(terms);
            }
        }
    }

    /// Checks a request's attributes, as far as that needs neither the order nor the market. `name` gives an
    /// attribute's name in the client's protocol.
    ///
    /// # Errors
    /// The first attribute that the request cannot have.
    pub fn check(
        &self,
        order_type: OrderType,
        purpose: Purpose,
        rules: Rules,
        name: impl Fn(&Attribute) -> String,
    ) -> Result<(), AttributeError> {
        let error = |attribute: &'static Attribute, cause, text: &str| {
            Err(AttributeError { attribute, cause, text: format!("{} {text}", name(attribute)) })
        };
        for (attribute, value) in self.iter() {
            let max = match attribute.value_type {
                ValueType::Price => i64::MAX,
                ValueType::Count(max) => max.into(),
                ValueType::Flag => 1,
            };
            if rules < attribute.since {
                let text =
                    format!("needs the exchange's rules {}, which are not active yet", attribute.since);
                return error(attribute, Cause::TooNew, &text);
            } else if attribute.on_replace == OnReplace::SetByEngine {
                return error(attribute, Cause::Invalid, "is set by the exchange: leave it out");
            } else if let Some(needed) = attribute.order_type.filter(|needed| *needed != order_type) {
                let text = format!("needs a {} order", format!("{needed:?}").to_lowercase());
                return error(attribute, Cause::Unsupported, &text);
            } else if value < 0 {
                return error(attribute, Cause::Invalid, "must not be negative");
            } else if value > max {
                return error(attribute, Cause::Invalid, &format!("must be at most {max}"));
            }
        }
        let keeps_price = purpose == Purpose::Replace && rules.keeps_unnamed_terms();
        if self.stop_loss().is_some() && self.get(STOP_LOSS_PRICE).is_none() && !keeps_price {
            let text = format!("is missing: {} needs it", name(STOP_LOSS_LIMIT));
            error(STOP_LOSS_PRICE, Cause::Missing, &text)
        } else if self.trail().is_some_and(|trail| !trail.is_valid()) {
            let text = format!("or {} must be above 0, but not both", name(TRAILING_BASIS_POINTS));
            error(TRAILING_TICKS, Cause::Invalid, &text)
        } else {
            Ok(())
        }
    }
}

impl FromIterator<(&'static Attribute, i64)> for OrderAttributes {
    /// A later value of an attribute replaces an earlier one.
    fn from_iter<I: IntoIterator<Item = (&'static Attribute, i64)>>(values: I) -> Self {
        let mut all = Self::default();
        values.into_iter().for_each(|(attribute, value)| all.set(attribute, value));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(values: &[(&'static Attribute, i64)]) -> OrderAttributes {
        values.iter().copied().collect()
    }

    #[test]
    fn ids_count_from_one_and_every_attribute_survives_its_attachment() {
        for (id, attribute) in (1..).zip(ALL) {
            assert_eq!(attribute.id, id);
            let mut attached = AttachmentBuffer::default();
            with(&[(attribute, 1)]).attach(&mut attached);
            assert_eq!(OrderAttributes::of(attached.get()).get(attribute), Some(1), "{}", attribute.name);
            assert_eq!(attached.get().returned(), attached.get(), "events must echo {}", attribute.name);
        }
    }

    #[test]
    fn a_change_alters_only_what_it_names() {
        let stop_loss = OrderAttributes::of(AttachmentBuffer::of(&StopLoss::new(Price(90), Price(85))).get());
        let moved = stop_loss.changed_by(with(&[(STOP_LOSS_PRICE, 95)]));
        assert_eq!(moved.stop_loss(), Some(StopLoss::new(Price(95), Price(85))));
        assert_eq!(moved.changed_by(with(&[(STOP_LOSS_LIMIT, 0)])).get(STOP_LOSS_LIMIT), None);
        assert_eq!(moved.changed_by(OrderAttributes::default()), moved);
        let in_basis_points = with(&[(TRAILING_BASIS_POINTS, 50)]);
        assert_eq!(with(&[(TRAILING_TICKS, 4)]).changed_by(in_basis_points), in_basis_points);
    }
}
