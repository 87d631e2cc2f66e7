//! A streaming XML reader that builds small trees. The caller discards each element once it has processed it,
//! so memory use depends on the largest retained element instead of the document's size.

use super::StatementError;
use super::text::{TextReader, count_line_breaks};
use quick_xml::events::{BytesRef, BytesStart, Event};
use std::fmt::Display;

/// The nesting limit, more than twice the depth of any real bank statement.
const MAX_DEPTH: usize = 64;

/// An element, without its namespace.
pub(super) struct Element {
    pub(super) name: String,
    /// The line in which it begins.
    pub(super) line: usize,
    /// The text before its first child.
    pub(super) text: String,
    /// The `Ccy` attribute, the only attribute that ISO 20022 uses.
    pub(super) currency: String,
    pub(super) children: Vec<Element>,
}

impl Element {
    /// The children with this name.
    pub(super) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Self> {
        self.children.iter().filter(move |child| child.name == name)
    }

    /// The element at this path. Where an element is repeated, the first one counts.
    pub(super) fn at(&self, path: &[&str]) -> Option<&Self> {
        let Some((name, rest)) = path.split_first() else { return Some(self) };
        self.children.iter().find(|child| child.name == *name)?.at(rest)
    }

    /// The text at this path, unless it is blank.
    pub(super) fn text_at(&self, path: &[&str]) -> Option<&str> {
        Some(self.at(path)?.text.trim()).filter(|text| !text.is_empty())
    }

    pub(super) fn error(&self, cause: impl Into<String>) -> StatementError {
        StatementError::at(self.line, cause)
    }
}

/// Calls `visit` with each element and its ancestors when the element closes. The element is kept as a child
/// of its parent only if `visit` returns `true`. The text may contain several documents.
pub(super) fn read(
    text: TextReader<'_>,
    mut visit: impl FnMut(&Element, &[Element]) -> Result<bool, StatementError>,
) -> Result<(), StatementError> {
    let mut reader = quick_xml::Reader::from_reader(text);
    reader.config_mut().expand_empty_elements = true;
    let (mut open, mut buffer, mut line) = (Vec::<Element>::new(), Vec::new(), 1);
    loop {
        match reader.read_event_into(&mut buffer) {
            Ok(Event::Start(start)) if open.len() < MAX_DEPTH => open.push(begin(&start, line)?),
            Ok(Event::Start(_)) => return Err(damaged(line, "elements are nested too deeply")),
            Ok(Event::End(_)) => {
                let element = open.pop().ok_or_else(|| damaged(line, "an end tag without its start"))?;
                if visit(&element, &open)?
                    && let Some(parent) = open.last_mut()
                {
                    parent.children.push(element);
                }
            }
            Ok(Event::Text(text)) => add_text(&mut open, &text, line)?,
            Ok(Event::CData(text)) => add_text(&mut open, &text, line)?,
            Ok(Event::GeneralRef(name)) => add_text(&mut open, &resolve(&name, line)?, line)?,
            Ok(Event::DocType(_)) => return Err(StatementError::at(line, "a statement has no DOCTYPE")),
            Ok(Event::Eof) => {
                let unclosed = open.last().map(|element| format!("{} is not closed", element.name));
                return unclosed.map_or(Ok(()), |cause| Err(damaged(line, cause)));
            }
            Ok(_) => {}
            Err(quick_xml::Error::Io(error)) => return Err(StatementError::from(&*error)),
            Err(error) => return Err(damaged(line, error)),
        }
        line += count_line_breaks(&buffer);
        buffer.clear();
    }
}

fn damaged(line: usize, cause: impl Display) -> StatementError {
    StatementError::at(line, format!("the file was cut off or changed, get it again ({cause})"))
}

fn begin(start: &BytesStart<'_>, line: usize) -> Result<Element, StatementError> {
    let mut currency = String::new();
    if !start.attributes_raw().is_empty()
        && let Some(code) = start.try_get_attribute("Ccy").map_err(|error| damaged(line, error))?
    {
        currency.push_str(&code.value);
    }
    let name = start.local_name().into_inner().to_owned();
    Ok(Element { name, line, text: String::new(), currency, children: Vec::new() })
}

fn add_text(open: &mut [Element], text: &str, line: usize) -> Result<(), StatementError> {
    match open.last_mut() {
        Some(element) if element.children.is_empty() => element.text.push_str(text),
        // Allow byte order marks between documents, since concatenated files keep theirs.
        None if !text.chars().all(|c| c.is_whitespace() || c == '\u{feff}') => {
            return Err(damaged(line, "text outside of the document"));
        }
        _ => {}
    }
    Ok(())
}

/// The character of a reference such as `&amp;` or `&#228;`.
fn resolve(reference: &BytesRef<'_>, line: usize) -> Result<String, StatementError> {
    if let Some(character) = reference.resolve_char_ref().map_err(|error| damaged(line, error))? {
        return Ok(character.to_string());
    }
    let name: &str = reference;
    let text = quick_xml::escape::resolve_xml_entity(name);
    text.map(str::to_owned).ok_or_else(|| damaged(line, format!("&{name}; is unknown")))
}
