//! `lockstep account`, `move-account` and `ledger-rights`, which set a ledger account's status, move it to
//! another cluster, and set a participant's ledger rights.

use super::commands::ToCommands;
use anyhow::{anyhow, bail, ensure};
use clap::ValueEnum;
use cluster::AdminCommand;
use exchange_control::commands;
use exchange_messages::batch::{LedgerRights, NamedAccount};
use exchange_messages::command::{MoveAccount, SetLedgerRights};
use exchange_messages::operators::Unchanged;
use exchange_messages::terms::{AccountStatus, Overdraft};
use exchange_messages::{AccountId, AccountName, ParticipantId};
use node::Configuration;
use std::str::FromStr;
use wire::AttachmentBuffer;
use wire::operators::OperatorAction;

/// An account argument on the command line. An all-digit value is an account number, which is unambiguous
/// because names cannot be all digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Account {
    Number(AccountId),
    Name(AccountName),
}

impl FromStr for Account {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
            return text
                .parse()
                .map(|number| Self::Number(AccountId(number)))
                .map_err(|_| "no account has such a large number".to_owned());
        }
        AccountName::key_of(text.as_bytes()).map(Self::Name).map_err(|error| format!("the name {error}"))
    }
}

impl Account {
    /// Returns the account id and attachments for a command. A named account is sent as id 0 with the name
    /// attached.
    pub(super) fn in_command(self) -> (AccountId, AttachmentBuffer) {
        match self {
            Self::Number(number) => (number, AttachmentBuffer::default()),
            Self::Name(name) => (AccountId(0), AttachmentBuffer::of(&NamedAccount { name })),
        }
    }
}

/// The status of an account on the command line.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum StatusName {
    /// It sends and receives.
    Open,
    /// It only receives.
    ReceiveOnly,
    /// It neither sends nor receives.
    Frozen,
    /// The account is closed permanently. It must have no money, holds or orders.
    Closed,
}

impl From<StatusName> for AccountStatus {
    fn from(name: StatusName) -> Self {
        match name {
            StatusName::Open => Self::Open,
            StatusName::ReceiveOnly => Self::ReceiveOnly,
            StatusName::Frozen => Self::Frozen,
            StatusName::Closed => Self::Closed,
        }
    }
}

/// The arguments of `lockstep account`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct AccountArgs {
    /// The account's name, or its number (`number` in `GET /v1/wallet/accounts/NAME`).
    account: Account,
    /// Its status from then on.
    #[arg(value_enum)]
    status: StatusName,
    /// Allow transfers to overdraw the account.
    #[arg(long)]
    overdraft: bool,
    /// Forbid overdrafts. Without either option, that setting stays as it is, which needs rules version 11.
    #[arg(long, conflicts_with = "overdraft")]
    no_overdraft: bool,
}

impl ToCommands for AccountArgs {
    fn commands(&self, _: &Configuration, act: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        let overdraft = if self.overdraft { Overdraft::Allowed } else { Overdraft::Refused };
        let ((account, mut named), status) = (self.account.in_command(), self.status.into());
        if !self.overdraft && !self.no_overdraft {
            named.add(&Unchanged(1));
        }
        Ok(vec![commands::set_account_status(account, status, overdraft, act).with(named.get())])
    }
}

/// The arguments of `lockstep move-account`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct MoveAccountArgs {
    /// The account's name.
    account: Account,
    /// The destination cluster, where the account's owner must have opened an account of the same name.
    cluster: String,
    /// What `lockstep confirm-account` prints in the destination cluster, once it has checked who owns the name there.
    #[arg(long, value_name = "CODE")]
    confirmation: Option<String>,
}

impl ToCommands for MoveAccountArgs {
    fn commands(
        &self,
        configuration: &Configuration,
        act: OperatorAction,
    ) -> anyhow::Result<Vec<AdminCommand>> {
        let Self { account, cluster, confirmation } = self;
        ensure!(*cluster != configuration.name, "the account is in the cluster {cluster} already");
        let via =
            AccountName::of_cluster(cluster).map_err(|error| anyhow!("the name of the cluster {error}"))?;
        let Account::Name(name) = *account else {
            bail!("ACCOUNT: give its name, since the money goes to that name")
        };
        ensure!(
            confirmation.as_deref().map(str::trim) == Some(&lockstep::at::confirmation::code(cluster, name)),
            "--confirmation: a stranger may own this name in {cluster}. Run `lockstep confirm-account NAME --owner PARTICIPANT` \
             there, and give the code that it prints"
        );
        let (account, named) = account.in_command();
        Ok(vec![AdminCommand::of(&MoveAccount { account, via, act }).with(named.get())])
    }
}

/// The arguments of `lockstep ledger-rights`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct LedgerRightsArgs {
    /// The number of the participant.
    participant: u32,
    /// Allow the participant to give its accounts credit limits, and so pay out money that was never
    /// deposited.
    #[arg(long)]
    credit: bool,
    /// Allow the participant to open transit accounts, whose names begin with `to-`. Coordinators need this.
    #[arg(long)]
    coordinate: bool,
    /// Allow the participant to read and debit all other participants' accounts. The payment service needs
    /// this.
    #[arg(long)]
    custody: bool,
    /// Let the value dates of the participant's future transfers count, so that it can book into past periods.
    /// `lockstep import` needs this, and the payment service's repairs count at their original time with it.
    #[arg(long)]
    value_dates: bool,
    /// The rights to take away, separated by commas. Those that are neither given nor taken stay as they are, which
    /// needs rules version 11.
    #[arg(long, value_name = "RIGHTS", value_enum, value_delimiter = ',')]
    revoke: Vec<RightName>,
}

/// A ledger right on the command line.
#[derive(Clone, Copy, Debug, ValueEnum)]
#[repr(u8)]
enum RightName {
    Credit = LedgerRights::CREDIT,
    Coordinate = LedgerRights::COORDINATE,
    Custody = LedgerRights::CUSTODY,
    ValueDates = LedgerRights::VALUE_DATES,
}

impl ToCommands for LedgerRightsArgs {
    fn commands(&self, _: &Configuration, act: OperatorAction) -> anyhow::Result<Vec<AdminCommand>> {
        let bit = |is_granted, bit| if is_granted { bit } else { 0 };
        let bits = bit(self.credit, LedgerRights::CREDIT)
            | bit(self.coordinate, LedgerRights::COORDINATE)
            | bit(self.custody, LedgerRights::CUSTODY)
            | bit(self.value_dates, LedgerRights::VALUE_DATES);
        let revoked = self.revoke.iter().fold(0, |all, right| all | *right as u8);
        ensure!(bits | revoked != 0, "name a right to give, such as --credit, or to take away with --revoke");
        ensure!(bits & revoked == 0, "--revoke names a right that is also given");
        let (participant, rights) = (ParticipantId(self.participant), LedgerRights { bits });
        let command = AdminCommand::of(&SetLedgerRights { participant, rights, reserved: [0; 3], act });
        Ok(vec![match LedgerRights::ALL & !bits & !revoked {
            0 => command,
            kept => command.with_value(&exchange_schema::ExchangeSchema, &Unchanged(kept)),
        }])
    }
}
