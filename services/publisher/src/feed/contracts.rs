//! Assigns locate codes, and publishes the final price and the removal of a contract.

use super::{FIRST_FEED_REFERENCE, Feed};
use crate::itch::{CrossTrade, Head, TradingAction};
use crate::listing::Listing;
use exchange_messages::contracts::ContractState;
use exchange_messages::event::ContractChanged;
use exchange_messages::{ExchangeRules, InstrumentId, Price};
use orders::Instrument;

/// The reason in the Trading Action of a contract whose final price is known.
const SETTLED: [u8; 4] = *b"SETL";
/// The reason in the Trading Action of a removed contract, whose locate code is free again.
const REMOVED: [u8; 4] = *b"RMVD";

impl Feed {
    /// Chooses the locate code of a new instrument: the lowest free one, since consumers use it as an array index.
    ///
    /// Before rules 11, it is a contract's slot, or else the next one in the order of definition. Slots are taken from the
    /// top, so the two ranges meet only when codes run out. The highest free code is used then.
    pub(super) fn next_locate(&mut self, id: InstrumentId) -> usize {
        if self.books().rules().has_low_locate_codes() {
            return (1..=u16::MAX).find(|code| !self.locates.contains(code)).map_or(usize::MAX, usize::from);
        }
        let preferred = if id.is_contract() {
            id.slot().into()
        } else {
            self.defined_count += 1;
            self.defined_count
        };
        let codes = std::iter::once(preferred).chain((1..=u16::MAX.into()).rev());
        let is_free = |code: &usize| u16::try_from(*code).is_ok_and(|code| !self.locates.contains(&code));
        codes.filter(|code| *code != 0).find(is_free).unwrap_or(usize::MAX)
    }

    /// The instruments that exist. The books also keep removed contracts, which no snapshot may show.
    pub(crate) fn instruments(&self) -> impl Iterator<Item = &Instrument> {
        let exists = |id: InstrumentId| !id.is_contract() || self.listings.contains_key(&id);
        self.books().instruments().filter(move |instrument| exists(instrument.terms.instrument))
    }

    pub(super) fn contract_changed(&mut self, changed: &ContractChanged) {
        let ContractChanged { instrument: id, contract, .. } = *changed;
        if contract.state == ContractState::Removed {
            self.final_prices.remove(&id);
            if let Some(listing) = self.listings.remove(&id) {
                self.locates.remove(&listing.locate);
                self.emit(listing.locate, |head| stopped(head, &listing, REMOVED));
            }
        } else if contract.state >= ContractState::Settling
            && self.final_prices.insert(id, contract.final_price).is_none()
            && let Some(listing) = self.listings.get_mut(&id)
        {
            // Called only for its side effect: it warns the operator if the price does not fit.
            listing.price(contract.final_price, &mut self.limitations);
            let (listing, number) = (listing.clone(), FIRST_FEED_REFERENCE | (self.last + 1));
            let head = Head::new(listing.locate, self.time);
            let (cross, action) = settlement(head, &listing, contract.final_price, number);
            if let Some(cross) = cross {
                self.emit(listing.locate, |_| cross);
            }
            self.emit(listing.locate, |_| action);
        }
    }
}

/// The messages that announce a final price. ITCH has no settlement price, so it is sent as a closing cross without volume,
/// with the match number `trade`. The cross is missing if the price does not fit its field.
pub(super) fn settlement(
    head: Head,
    listing: &Listing,
    price: Price,
    trade: u64,
) -> (Option<CrossTrade>, TradingAction) {
    let cross = |price| CrossTrade { head, shares: 0, stock: listing.stock, price, trade, cross: b'C' };
    (listing.scaled(price).map(cross), stopped(head, listing, SETTLED))
}

fn stopped(head: Head, listing: &Listing, reason: [u8; 4]) -> TradingAction {
    TradingAction { head, stock: listing.stock, state: b'H', reserved: b' ', reason }
}
