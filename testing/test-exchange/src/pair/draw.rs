//! The raw numbers from which a command is generated. Fewer and smaller numbers give simpler commands, so that a failing sequence
//! can be shrunk.

/// The numbers of one command.
pub const NUMBERS: usize = 28;

/// Raw numbers, used one after the other; zeros when they run out.
#[derive(Clone, Copy, Debug)]
pub struct Draw {
    numbers: [u16; NUMBERS],
    at: usize,
}

impl Draw {
    pub fn new(numbers: [u16; NUMBERS]) -> Self {
        Self { numbers, at: 0 }
    }

    fn next(&mut self) -> u16 {
        let number = self.numbers.get(self.at).copied().unwrap_or(0);
        self.at += 1;
        number
    }

    /// Numbers of their own for a part of a large command. They follow from all of these, and are zeros if the next one is.
    pub fn fork(&mut self) -> Self {
        let mix = |state: u64, number: u16| {
            (state ^ u64::from(number)).wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(29)
        };
        let mut state = self.numbers.into_iter().fold(self.at as u64, mix);
        let is_zero = self.next() == 0 && self.at <= NUMBERS || self.numbers == [0; NUMBERS];
        Self::new(std::array::from_fn(|at| {
            state = mix(state, at as u16);
            if is_zero { 0 } else { state as u16 }
        }))
    }

    /// From 0 to `end`, which is excluded.
    pub fn below(&mut self, end: u64) -> u64 {
        (u64::from(self.next()) * end) >> 16
    }

    /// True once in `n` times; never after the numbers have run out.
    pub fn one_in(&mut self, n: u64) -> bool {
        self.below(n) + 1 == n && n > 1
    }

    /// One of these.
    pub fn of<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.below(from.len() as u64) as usize]
    }

    /// One of these, chosen by weight.
    pub fn weighed<T: Copy>(&mut self, from: &[(u64, T)]) -> T {
        let mut at = self.below(from.iter().map(|(weight, _)| weight).sum());
        for (weight, what) in from {
            if at < *weight {
                return *what;
            }
            at -= weight;
        }
        from[0].1
    }
}
