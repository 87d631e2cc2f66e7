//! The requests that clients make.

use super::{Client, POISON, PendingRequest, Resting, further_accounts, local_time};
use crate::contracts::CONTRACTS;
use wire::Nanos;

impl Client {
    /// Makes a request and keeps it as pending. Returns its ClOrdID.
    pub(super) fn new_request(&mut self, now: Nanos) -> String {
        self.requests += 1;
        let mut name = format!("{}-{}", self.session, self.requests);
        let field = |tag: u32, value: &dyn ToString| (tag, value.to_string());
        let known = !self.resting.is_empty();
        let (msg_type, mut fields) = match self.random.below(100) {
            0..20 if known => {
                let at = self.random.index(self.resting.len());
                let order = self.resting.swap_remove(at);
                ("F", vec![field(41, &order.name), field(55, &order.symbol), field(54, &order.side)])
            }
            20..35 if known => {
                let at = self.random.index(self.resting.len());
                let order = self.resting[at].clone();
                self.resting[at].name.clone_from(&name);
                let (symbol, price) = (order.symbol, self.price(order.symbol));
                let fields = vec![
                    field(41, &order.name),
                    field(55, &symbol),
                    field(54, &order.side),
                    field(38, &(order.qty * self.random.between(1, 3))),
                    field(40, &2),
                    field(44, &price),
                ];
                ("G", fields)
            }
            35..37 if known => ("q", vec![field(530, &7)]),
            50.. if self.trades_contracts => ("D", self.contract_order(&name)),
            _ => {
                let symbol = *self.random.pick(&["ABC", "ABC", "LOT"]);
                let side = self.random.between(1, 2) as u8; // 1 or 2
                let qty = self.random.between(1, 20) * if symbol == "LOT" { 10 } else { 1 };
                let price = self.price(symbol);
                if self.poison > 0 && self.requests_left < self.poison_below {
                    self.poison -= 1;
                    self.poison_below /= 2;
                    name = format!("{POISON}{name}");
                }
                self.resting.push(Resting { name: name.clone(), symbol, side, qty });
                let mut fields = vec![field(55, &symbol), field(54, &side), field(38, &qty)];
                self.add_terms(now, symbol, qty, &price, &mut fields);
                if self.requests.is_multiple_of(7) {
                    // Its frame and its events are longer than the shortest datagrams.
                    let party = format!("{name:->0$}", 20 + self.requests as usize * 53 % 900);
                    fields.extend([field(453, &1), field(448, &party), field(447, &"D"), field(452, &3)]);
                }
                ("D", fields)
            }
        };
        fields.insert(0, (11, name.clone()));
        let request =
            PendingRequest { msg_type, fields, times: 0, seq: 0, after_event: 0, at: now, again: None };
        self.pending.insert(name.clone(), request);
        name
    }

    /// The fields of an order in a contract, which may not be listed yet, or have ended. A third are reduce-only.
    fn contract_order(&mut self, name: &str) -> Vec<(u32, String)> {
        let (symbol, side, kind) =
            (self.random.pick(&CONTRACTS).0, self.random.between(1, 2) as u8, self.random.below(12));
        let qty = self.random.between(1, if kind < 4 { 4 } else { 20 });
        let account = *self.random.pick(&further_accounts(self.session.0));
        self.resting.push(Resting { name: name.to_owned(), symbol, side, qty });
        let mut fields = vec![
            (1, account.to_string()),
            (55, symbol.to_owned()),
            (54, side.to_string()),
            (38, qty.to_string()),
        ];
        match kind {
            0 | 4 => fields.push((40, "1".to_owned())),
            _ => fields.extend([(40, "2".to_owned()), (44, self.price(symbol))]),
        }
        fields.extend((kind < 4).then(|| (5058, "Y".to_owned())));
        fields
    }

    /// Chooses order type, time in force and further instructions. Most orders are plain limit orders.
    fn add_terms(
        &mut self,
        now: Nanos,
        symbol: &str,
        qty: u64,
        price: &str,
        fields: &mut Vec<(u32, String)>,
    ) {
        let mut add = |tag: u32, value: &dyn ToString| fields.push((tag, value.to_string()));
        let kind = self.random.below(40);
        match kind {
            0 => add(40, &1),
            1 => {
                add(40, &3);
                add(99, &price);
            }
            12 => {
                add(40, &3);
                add(if qty.is_multiple_of(2) { 5056 } else { 5057 }, &(1 + qty % 30));
            }
            _ => {
                add(40, &if kind == 2 { 4 } else { 2 });
                add(44, &price);
            }
        }
        let lot = if symbol == "LOT" { 10 } else { 1 };
        match kind {
            2 => add(99, &self.price(symbol)),
            3 => add(59, &3),
            4 => add(59, &4),
            5 => {
                let expire = local_time(now).saturating_add(Nanos::from_millis(self.random.between(1, 400)));
                add(59, &6);
                add(126, &String::from_utf8_lossy(&fix::timestamp::to_text(expire)));
            }
            6 => add(59, &7),
            7 => add(18, &6),
            8 | 9 => add(111, &lot),
            10 => add(110, &lot),
            11 => add(110, &qty),
            13..=16 => {
                let stop = self.price(symbol);
                add(5054, &stop);
                if kind > 14 {
                    add(5055, &stop);
                }
            }
            _ => {}
        }
        if self.random.below(4) == 0 {
            add(2964, &self.random.between(1, 4));
        }
    }

    /// A price around the middle of its market.
    fn price(&mut self, symbol: &str) -> String {
        match symbol {
            "ABC" => format!("{}.{:02}", self.random.between(99, 100), self.random.below(20) * 5),
            "LOT" => self.random.between(45, 55).to_string(),
            _ => format!("0.{}", self.random.between(57, 63)),
        }
    }
}
