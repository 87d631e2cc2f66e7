//! The original response to a ledger request, stored with its id so that a retry can get the same outcome.

use exchange_messages::Money;
use exchange_messages::batch::FirstAnswer;

/// A `FirstAnswer` packed into three words. The first is the request's fingerprint. The other 128 bits hold
/// the operation kind, the reject reason, and either the amount (at most 106 bits) or a rejection's leg and
/// detail.
///
/// All words are zero for orders, for requests from before rules version 6, and in files written by release
/// 0.2.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StoredAnswer(pub(crate) [u64; 3]);

impl StoredAnswer {
    #[inline]
    pub(crate) fn new(FirstAnswer { fingerprint, amount, kind, reason, leg, detail }: FirstAnswer) -> Self {
        let rest =
            if reason == 0 { amount.0.cast_unsigned() } else { u16::from_le_bytes([leg, detail]).into() };
        let bits = rest << 16 | u128::from(u16::from_le_bytes([kind, reason]));
        Self([fingerprint, bits as u64, (bits >> 64) as u64])
    }

    pub(crate) fn get(self) -> Option<FirstAnswer> {
        let Self([fingerprint, low, high]) = self;
        let [kind, reason, leg, detail, ..] = low.to_le_bytes();
        let answer = FirstAnswer { fingerprint, kind, reason, ..FirstAnswer::default() };
        let amount = Money((u128::from(high) << 48 | u128::from(low >> 16)).cast_signed());
        (kind != 0).then_some(if reason == 0 {
            FirstAnswer { amount, ..answer }
        } else {
            FirstAnswer { leg, detail, ..answer }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_read_as_it_was_stored() {
        let executed = FirstAnswer { fingerprint: u64::MAX, kind: 0x31, ..FirstAnswer::default() };
        let amounts = [0, 1, 1 << 47, 1 << 48, (1 << 106) - 1]
            .map(|amount| FirstAnswer { amount: Money(amount), ..executed });
        for answer in amounts.into_iter().chain([FirstAnswer { reason: 33, leg: 32, detail: 10, ..executed }])
        {
            assert_eq!(StoredAnswer::new(answer).get(), Some(answer));
        }
        assert_eq!(StoredAnswer::default().get(), None);
    }
}
