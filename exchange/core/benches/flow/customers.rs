//! The realistic mix as a web node sends it for customers: with API keys, from accounts that were opened by name.

use crate::flow::{BenchExchange, CLIENTS, CommandReceiver, FlowCommand, MIDDLE, instrument_terms};
use exchange::Limits;
use exchange_messages::batch::NamedAccount;
use exchange_messages::command::{
    CreateCustomer, DefineCurrency, DefineInstrument, ListContract, MoveMoney, TrustSession,
};
use exchange_messages::event::{AccountOpened, Rejected, SessionAssigned};
use exchange_messages::keys::{Agent, LogonToken, Scopes, TokenHash};
use exchange_messages::market::BaseAsset;
use exchange_messages::terms::{Checks, Transfer, Verification};
use exchange_messages::{
    AccountId, AccountName, AttachmentKind, Command, CurrencyCode, CurrencyId, InstrumentId, Money, Price,
    Qty, Symbol,
};
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Attachments, Event, EventBody, Nanos, SessionId};
use zerocopy::{KnownLayout, TryFromBytes};

/// The names of the flows, each with whether customers send it, and whether it trades a contract.
pub(crate) const FLOWS: [(&str, bool, bool); 4] = [
    ("members, in an asset", false, false),
    ("customers, in an asset", true, false),
    ("members, in a contract", false, true),
    ("customers, in a contract", true, true),
];

/// The session of the web node.
const WEB: SessionId = SessionId(CLIENTS + 1);
const USD: CurrencyId = CurrencyId(1);
const BTC: CurrencyId = CurrencyId(2);

/// An exchange with one instrument, in which both the usual members and as many customers can trade.
pub(crate) struct Retail {
    venue: BenchExchange,
    instrument: InstrumentId,
    /// Each customer's key and account. It is empty if the members trade.
    customers: Vec<(SessionId, AccountId)>,
    attached: AttachmentBuffer,
}

impl Retail {
    pub(crate) fn new(limits: Limits, has_customers: bool, has_contract: bool) -> Self {
        let venue = BenchExchange::new(
            0,
            Checks::Funds,
            Limits { accounts: 1_024, participants: 1_024, holdings: 1_024, ..limits },
        );
        let mut retail = Self {
            venue,
            instrument: InstrumentId(0),
            customers: Vec::new(),
            attached: AttachmentBuffer::default(),
        };
        let code = CurrencyCode::new(b"BTC").expect("short and printable");
        retail.venue.receive(&DefineCurrency { currency: BTC, decimals: 8, reserved: [0; 5], code });
        if has_contract {
            retail.list_contract();
        } else {
            let definition = DefineInstrument { terms: instrument_terms(0, Checks::Funds) };
            retail
                .execute(Command::DefineInstrument(&definition), AttachmentBuffer::of(&BaseAsset(BTC)).get());
        }
        for number in 1..=CLIENTS {
            retail.deposit(AccountId(number), BTC, Attachments::NONE);
        }
        if has_customers {
            retail.admit_web_node();
            retail.customers = (1..=CLIENTS).map(|number| retail.sign_up(number)).collect();
            retail.attached.add(&Agent(WEB));
        }
        retail
    }

    fn execute(&mut self, command: Command<'_>, attached: Attachments<'_>) {
        let (input, _) = self.venue.next_input(command);
        self.venue.exchange.execute(&input, None, attached, &mut self.venue.sink);
    }

    /// The last command's first event of this kind.
    fn event<B: EventBody + TryFromBytes + KnownLayout>(&self) -> Option<&B> {
        self.venue.sink.iter().find_map(|bytes| Event::read_verified(bytes).ok()?.body())
    }

    fn list_contract(&mut self) {
        let listing = ListContract {
            symbol: Symbol::new(b"RAIN").expect("short and printable"),
            currency: USD,
            price_decimals: 2,
            quantity_decimals: 0,
            tick: Price(5),
            lot: Qty(1),
            cap: Price(2 * MIDDLE),
            expiry: Nanos(u64::MAX / 2),
            act: OperatorAction::default(),
        };
        let mut attached = AttachmentBuffer::default();
        attached.add_bytes(AttachmentKind::Description, b"Will it rain?");
        self.execute(Command::ListContract(&listing), attached.get());
        let defined =
            self.event::<exchange_messages::event::InstrumentDefined>().expect("the contract is listed");
        self.instrument = defined.terms.instrument;
    }

    fn admit_web_node(&mut self) {
        let (token, act) = (TokenHash::of_token(b"web"), OperatorAction::default());
        self.execute(
            Command::TrustSession(&TrustSession { session: WEB, reserved: [0; 4], token, act }),
            Attachments::NONE,
        );
        let logon = crate::flow::logon(WEB);
        self.execute(Command::SessionLogon(&logon), AttachmentBuffer::of(&LogonToken(token)).get());
    }

    fn deposit(&mut self, account: AccountId, currency: CurrencyId, attached: Attachments<'_>) {
        let (direction, amount, act) = (Transfer::Deposit, Money(1 << 70), OperatorAction::default());
        self.execute(
            Command::MoveMoney(&MoveMoney { account, currency, direction, reserved: 0, amount, act }),
            attached,
        );
    }

    fn sign_up(&mut self, number: u32) -> (SessionId, AccountId) {
        let name = AccountName::key_of(format!("users:{number}").as_bytes()).expect("short and printable");
        let customer = CreateCustomer {
            name: Default::default(),
            account: name,
            verification: Verification::Verified,
            scopes: Scopes::ALL,
            expires: Nanos(0),
            token: TokenHash::of_token(&number.to_le_bytes()),
            act: OperatorAction::default(),
        };
        self.execute(Command::CreateCustomer(&customer), Attachments::NONE);
        let key = self.event::<SessionAssigned>().expect("the customer has a key").session;
        let account = self.event::<AccountOpened>().expect("the customer has an account").account;
        for currency in [USD, BTC] {
            self.deposit(AccountId(0), currency, AttachmentBuffer::of(&NamedAccount { name }).get());
        }
        (key, account)
    }

    /// Rewrites the members' commands for this exchange's instrument and customers.
    pub(crate) fn adapt(&self, commands: &mut [FlowCommand]) {
        let sender = |session: SessionId| {
            self.customers.get(session.0 as usize - 1).copied().unwrap_or((session, AccountId(session.0)))
        };
        for command in commands {
            match command {
                FlowCommand::New(order) => {
                    (order.session, order.account) = sender(order.session);
                    order.terms.instrument = self.instrument;
                }
                FlowCommand::Cancel(cancel) => {
                    (cancel.session, cancel.instrument) = (sender(cancel.session).0, self.instrument);
                }
                FlowCommand::Replace(replace) => {
                    (replace.session, replace.terms.instrument) =
                        (sender(replace.session).0, self.instrument);
                }
            }
        }
    }

    /// Executes commands that [`Retail::adapt`] has rewritten. If `is_checked`, it panics when a new order is
    /// rejected, because the benchmark would then measure rejections.
    pub(crate) fn apply_all(&mut self, commands: &[FlowCommand], is_checked: bool) {
        for (at, command) in commands.iter().enumerate() {
            self.venue.announce(commands, at);
            let (input, extension) = self.venue.next_input(command.command());
            self.venue.exchange.execute(&input, Some(extension), self.attached.get(), &mut self.venue.sink);
            if is_checked && let Some(rejected) = self.event::<Rejected>() {
                panic!("order {at} is rejected: {:?}", rejected.reason);
            }
        }
    }
}
