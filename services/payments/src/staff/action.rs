//! Renders the forms that change something. [`super::submission`] receives them.
//!
//! Each form is folded under its title. The page that follows a submission therefore has no button under the pointer,
//! which the second half of a slow double click could press.

use super::html::{alert, hidden};
use super::submission::{FORM_ID, PAGE, SEEN};
use super::{Visitor, field};
use maud::{Html, html};
use std::fmt::Display;

#[derive(Clone, Debug)]
enum Kind {
    Amount,
    Account,
    Reason,
    /// The value and the label of each option.
    Choice(Vec<(String, String)>),
}

/// A field that the member fills in.
#[derive(Clone, Debug)]
pub(super) struct Input {
    name: &'static str,
    label: String,
    kind: Kind,
    value: String,
    /// What an empty field means. Without it, the field is required.
    if_empty: Option<&'static str>,
}

impl Input {
    fn new(name: &'static str, label: impl Display, kind: Kind) -> Self {
        Self { name, label: label.to_string(), kind, value: String::new(), if_empty: None }
    }

    pub(super) fn amount(name: &'static str, label: impl Display) -> Self {
        Self::new(name, label, Kind::Amount)
    }

    /// An account's name. The browser suggests those in the page's `datalist` with the id `accounts`.
    pub(super) fn account(name: &'static str, label: impl Display) -> Self {
        Self::new(name, label, Kind::Account)
    }

    pub(super) fn reason(label: impl Display) -> Self {
        Self::new("reason", label, Kind::Reason)
    }

    /// A choice among (value, label) pairs. The first is preselected.
    pub(super) fn choice<'a>(
        name: &'static str,
        label: impl Display,
        options: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Self {
        let options = options.into_iter().map(|(value, label)| (value.to_owned(), label.to_owned()));
        Self::new(name, label, Kind::Choice(options.collect()))
    }

    pub(super) fn value(self, value: impl Display) -> Self {
        Self { value: value.to_string(), ..self }
    }

    pub(super) fn if_empty(self, meaning: &'static str) -> Self {
        Self { if_empty: Some(meaning), ..self }
    }

    fn render(&self, value: &str, has_focus: bool) -> Html {
        let is_reason = matches!(self.kind, Kind::Reason);
        html! {
            label class=[is_reason.then_some("wide")] {
                (self.label)
                @if let Kind::Choice(options) = &self.kind {
                    select name=(self.name) autofocus[has_focus] {
                        @for (option, label) in options { option value=(option) selected[option == value] { (label) } }
                    }
                } @else {
                    input name=(self.name) value=(value) placeholder=[self.if_empty] required[self.if_empty.is_none()]
                        inputmode=[matches!(self.kind, Kind::Amount).then_some("decimal")]
                        list=[matches!(self.kind, Kind::Account).then_some("accounts")]
                        maxlength=(if is_reason { "400" } else { "128" }) autocomplete="off" autofocus[has_focus];
                }
            }
        }
    }
}

/// A form that changes something.
#[derive(Clone, Debug)]
pub(super) struct Action {
    path: String,
    title: String,
    button: &'static str,
    effect: Option<String>,
    subject: Vec<(&'static str, String)>,
    seen: Option<String>,
    inputs: Vec<Input>,
}

impl Action {
    /// A form that is posted to `path`. `button` also serves as its title.
    pub(super) fn new(path: impl Display, button: &'static str) -> Self {
        let (path, title) = (path.to_string(), button.to_owned());
        Self { path, title, button, effect: None, subject: Vec::new(), seen: None, inputs: Vec::new() }
    }

    pub(super) fn title(self, title: impl Display) -> Self {
        Self { title: title.to_string(), ..self }
    }

    /// Says what the button will do.
    pub(super) fn effect(self, effect: impl Display) -> Self {
        Self { effect: Some(effect.to_string()), ..self }
    }

    /// Adds a hidden field that names the form's object.
    pub(super) fn about(mut self, name: &'static str, value: impl Display) -> Self {
        self.subject.push((name, value.to_string()));
        self
    }

    /// Records the state on which the member decides, for [`super::submission::Submission::require_unchanged`].
    pub(super) fn seen(self, state: String) -> Self {
        Self { seen: Some(state), ..self }
    }

    pub(super) fn input(mut self, input: Input) -> Self {
        self.inputs.push(input);
        self
    }

    /// Renders the form with a new id. If it was just rejected, it is open, with the reason and the member's entries.
    pub(super) fn render(&self, visitor: &Visitor) -> Html {
        let rejected = visitor.rejected.as_deref().filter(|rejected| {
            rejected.path == self.path
                && self.subject.iter().all(|(name, value)| field(&rejected.fields, name) == value)
                && self.inputs.iter().all(|input| rejected.fields.contains_key(input.name))
        });
        let reason = rejected.and_then(super::rejection::Rejected::take_reason);
        html! {
            details.action open[rejected.is_some()] {
                summary { (self.title) }
                @if let Some(reason) = reason { (alert(reason)) }
                @if let Some(effect) = &self.effect { p.muted { (effect) } }
                form.act method="post" action=(self.path) {
                    (visitor.token())
                    (hidden(FORM_ID, format!("{:032x}", rand::random::<u128>())))
                    (hidden(PAGE, &visitor.path))
                    @if let Some(state) = &self.seen { (hidden(SEEN, state)) }
                    @for (name, value) in &self.subject { (hidden(name, value)) }
                    @for (index, input) in self.inputs.iter().enumerate() {
                        @let value = rejected.map_or(input.value.as_str(), |rejected| field(&rejected.fields, input.name));
                        (input.render(value, rejected.is_some() && index == 0))
                    }
                    button.main { (self.button) }
                }
            }
        }
    }
}
