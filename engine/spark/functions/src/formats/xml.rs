//! An XML document as a tree. As for Spark, a namespace's prefix is part of a name, and its declaration an attribute.

use quick_xml::Reader;
use quick_xml::escape::{resolve_xml_entity, unescape};
use quick_xml::events::{BytesStart, Event};

/// Deeper documents are refused: each level takes stack.
const DEPTH_MAX: usize = 500;

#[derive(Default)]
pub(crate) struct Element {
    pub name: String,
    pub attributes: Vec<(String, String)>,
    pub children: Vec<Node>,
}

pub(crate) enum Node {
    Text(String),
    Element(Element),
}

/// A name without its prefix.
pub(crate) fn local_name(name: &str) -> &str {
    name.split_once(':').map_or(name, |(_, local)| local)
}

impl Element {
    /// The first element of a text, if it is well-formed. Only the predefined entities are known.
    pub fn parse(text: &str) -> Option<Self> {
        let mut reader = Reader::from_str(text);
        reader.config_mut().expand_empty_elements = true;
        let mut open: Vec<Self> = Vec::new();
        loop {
            let text = match reader.read_event().ok()? {
                Event::Start(start) if open.len() < DEPTH_MAX => {
                    open.push(Self::started(&start)?);
                    continue;
                }
                Event::End(_) => {
                    let closed = open.pop()?;
                    let Some(parent) = open.last_mut() else { return Some(closed) };
                    parent.children.push(Node::Element(closed));
                    continue;
                }
                Event::Start(_) | Event::Eof => return None,
                Event::Text(text) => text.xml10_content(),
                Event::CData(text) => text.xml10_content(),
                Event::GeneralRef(name) => match name.resolve_char_ref().ok()? {
                    Some(letter) => letter.to_string().into(),
                    None => resolve_xml_entity(&name)?.into(),
                },
                _ => continue,
            };
            match open.last_mut().map(|parent| &mut parent.children) {
                Some(children) => match children.last_mut() {
                    Some(Node::Text(before)) => before.push_str(&text),
                    _ => children.push(Node::Text(text.into_owned())),
                },
                None => text.trim().is_empty().then_some(())?,
            }
        }
    }

    fn started(start: &BytesStart<'_>) -> Option<Self> {
        let mut element = Self { name: start.name().as_ref().to_owned(), ..Self::default() };
        for attribute in start.attributes() {
            let attribute = attribute.ok()?;
            let value = attribute.value.replace("\r\n", " ").replace(['\r', '\n', '\t'], " ");
            element.attributes.push((attribute.key.as_ref().to_owned(), unescape(&value).ok()?.into_owned()));
        }
        Some(element)
    }
}
