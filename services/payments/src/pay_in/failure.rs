//! Why a checkout fails.

/// The machine-readable cause of a checkout's failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureCode {
    /// The buyer did not pay in time.
    Expired,
    /// The shop has cancelled the checkout.
    Cancelled,
    /// The checkout stayed unpaid, and was cancelled so that a newer one fits under the limit on what its
    /// seller may receive before full verification.
    Abandoned,
    /// The provider rejected the request for a checkout session.
    ProviderRefused,
    /// The wallet cannot credit a seller.
    WalletRefused,
    /// An operator gave up on the payment.
    GivenUp,
}

impl FailureCode {
    /// All codes with their names in the database and the API.
    pub const NAMES: [(Self, &'static str); 6] = [
        (Self::Expired, "expired"),
        (Self::Cancelled, "cancelled"),
        (Self::Abandoned, "abandoned"),
        (Self::ProviderRefused, "providerRefused"),
        (Self::WalletRefused, "walletRefused"),
        (Self::GivenUp, "givenUp"),
    ];

    /// Creates a [`Failure`] with this code and an explanation.
    #[must_use]
    pub fn because(self, reason: impl Into<String>) -> Failure {
        Failure { code: self, reason: reason.into() }
    }
}

/// Why orders have failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The machine-readable cause.
    pub code: FailureCode,
    /// An explanation for the shop's staff. Buyers do not see it.
    pub reason: String,
}
