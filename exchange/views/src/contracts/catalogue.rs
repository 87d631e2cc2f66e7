//! The texts of questions and events, and their search.

use exchange_messages::contracts::Text;
use persist::{Bytes, Malformed, Persist, Reader};
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;
use wire::{Attachments, Nanos};

/// The texts of a question, or those that the outcomes of an event share. One that was not given is empty.
#[derive(Clone, Debug, Default)]
pub struct Texts {
    /// The title of an event.
    pub title: String,
    /// What decides the result.
    pub rules: String,
    /// Where the result is published.
    pub source: String,
    /// The category in the catalogue.
    pub category: String,
    /// The additions to the rules with their times, the oldest first.
    pub clarifications: Vec<(Nanos, String)>,
}

impl Texts {
    /// Takes the texts that an event of the log carries.
    pub(super) fn add(&mut self, at: Nanos, attached: Attachments<'_>) {
        let Self { title, rules, source, category, clarifications } = self;
        for (kind, text) in [
            (Text::EventTitle, title),
            (Text::Rules, rules),
            (Text::Source, source),
            (Text::Category, category),
        ] {
            text.push_str(kind.of(attached));
        }
        let clarification = Text::Clarification.of(attached);
        clarifications.extend((!clarification.is_empty()).then(|| (at, clarification.to_owned())));
    }
}

/// The form in which texts are compared: in lower case, and without accents.
#[must_use]
pub fn folded(text: &str) -> String {
    text.nfkd().filter(|letter| !is_combining_mark(*letter)).flat_map(char::to_lowercase).collect()
}

impl Persist for Texts {
    fn save(&self, to: &mut Vec<u8>) {
        let bytes = |text: &String| Bytes(text.as_bytes().into());
        for text in [&self.title, &self.rules, &self.source, &self.category] {
            bytes(text).save(to);
        }
        self.clarifications.iter().map(|(at, text)| (*at, bytes(text))).collect::<Vec<_>>().save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        fn text(from: &mut Reader<'_>) -> Result<String, Malformed> {
            String::from_utf8(from.read::<Bytes>()?.0).map_err(|_| from.malformed())
        }
        let (title, rules, source, category) = (text(from)?, text(from)?, text(from)?, text(from)?);
        let clarifications =
            (0..from.read::<usize>()?).map(|_| Ok((from.read()?, text(from)?))).collect::<Result<_, _>>()?;
        Ok(Self { title, rules, source, category, clarifications })
    }
}
