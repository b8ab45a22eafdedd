//! The grammar of a YAML document: turns tokens into a flat sequence of nodes, without recursion.

use super::scalar::ScalarStyle;
use super::tokens::{Token, Tokens};

pub(super) enum Event<'t> {
    Scalar { text: String, style: ScalarStyle, anchor: Option<&'t str>, tag: Option<&'t str> },
    Alias(&'t str),
    SequenceStart(Option<&'t str>),
    MappingStart(Option<&'t str>),
    CollectionEnd,
}

const EMPTY: Event<'static> = Event::Scalar { text: String::new(), style: ScalarStyle::Plain, anchor: None, tag: None };

/// The next element that the parser expects.
#[derive(Clone, Copy)]
enum Expect {
    Document,
    BlockItem,
    /// An item of a sequence whose dashes are not indented below their key.
    UnindentedItem,
    BlockKey,
    BlockValue,
    FlowEntry {
        close: char,
        first: bool,
    },
    FlowKey {
        close: char,
    },
    FlowValue {
        close: char,
    },
    Empty,
    /// The end of a single pair within a flow sequence, as in `[a: b]`.
    PairEnd,
}

pub(super) struct Events<'t> {
    tokens: Tokens<'t>,
    expected: Vec<Expect>,
    /// The line on which the latest event starts, counted from 0.
    pub line: usize,
}

impl<'t> Events<'t> {
    pub fn new(text: &'t str, line: usize) -> Self {
        Events { tokens: Tokens::new(text, line), expected: vec![Expect::Document], line }
    }

    /// Returns the next event of the first document, or `None` after its end.
    pub fn next(&mut self) -> Result<Option<Event<'t>>, String> {
        use Token::{BlockEnd, Sign};
        self.line = self.tokens.peek()?.1;
        let Some(expected) = self.expected.pop() else { return Ok(None) };
        let event = match expected {
            Expect::Document => self.document()?,
            Expect::BlockItem | Expect::UnindentedItem if self.eat(&Sign('-'))? => {
                self.expected.push(expected);
                let ends = [Sign('-'), BlockEnd, Sign('?'), Sign(':')];
                self.node(if matches!(expected, Expect::BlockItem) { &ends[..2] } else { &ends }, false)?
            }
            Expect::BlockKey if self.eat(&Sign('?'))? => {
                self.expected.extend([expected, Expect::BlockValue]);
                self.node(&[Sign('?'), Sign(':'), BlockEnd], true)?
            }
            Expect::BlockValue if self.eat(&Sign(':'))? => self.node(&[Sign('?'), Sign(':'), BlockEnd], true)?,
            Expect::BlockItem | Expect::BlockKey if self.eat(&BlockEnd)? => Event::CollectionEnd,
            Expect::BlockItem => return self.missing("'-' indicator"),
            Expect::BlockKey => return self.missing("key"),
            Expect::FlowEntry { close, first } => self.flow_entry(close, first)?,
            Expect::FlowKey { close } => self.flow_key(close)?,
            Expect::FlowValue { close } if self.eat(&Sign(':'))? => self.node(&[Sign(','), Sign(close)], false)?,
            Expect::BlockValue | Expect::FlowValue { .. } | Expect::Empty => EMPTY,
            Expect::UnindentedItem | Expect::PairEnd => Event::CollectionEnd,
        };
        Ok(Some(event))
    }

    /// Fails unless only end markers follow the document.
    pub fn expect_end(&mut self) -> Result<(), String> {
        while matches!(self.tokens.peek()?.0, Token::DocumentEnd | Token::Directive(_)) {
            self.tokens.advance();
        }
        if self.eat(&Token::End)? { Ok(()) } else { self.missing("<document start>") }
    }

    fn document(&mut self) -> Result<Event<'t>, String> {
        let mut has_directives = false;
        while let Token::Directive(directive) = *self.tokens.peek()?.0 {
            match directive.split_whitespace().take(2).collect::<Vec<_>>()[..] {
                ["%YAML", "1.1"] | ["%TAG", _] => has_directives = true,
                ["%YAML", _] => return Err("yaml: found incompatible YAML document".to_owned()),
                _ => return Err("yaml: found unknown directive name".to_owned()),
            }
            self.tokens.advance();
        }
        if self.eat(&Token::DocumentStart)? {
            self.node(&[Token::DocumentStart, Token::DocumentEnd, Token::End], false)
        } else if has_directives {
            self.missing("<document start>")
        } else {
            self.node(&[Token::End], false)
        }
    }

    fn flow_entry(&mut self, close: char, first: bool) -> Result<Event<'t>, String> {
        let separated = first || self.eat(&Token::Sign(','))?;
        if self.eat(&Token::Sign(close))? {
            return Ok(Event::CollectionEnd);
        }
        if !separated {
            return self.missing(&format!("',' or '{close}'"));
        }
        self.expected.push(Expect::FlowEntry { close, first: false });
        match (self.eat(&Token::Sign('?'))?, close) {
            (true, '}') => self.flow_key(close),
            (true, _) => {
                self.expected.extend([Expect::PairEnd, Expect::FlowKey { close }]);
                Ok(Event::MappingStart(None))
            }
            (false, _) => {
                self.expected.extend((close == '}').then_some(Expect::Empty));
                self.node(&[], false)
            }
        }
    }

    fn flow_key(&mut self, close: char) -> Result<Event<'t>, String> {
        self.expected.push(Expect::FlowValue { close });
        self.node(&[':', ',', close].map(Token::Sign), false)
    }

    /// Parses the start of a node, which is empty if one of `ends` comes first.
    fn node(&mut self, ends: &[Token<'t>], in_block_mapping: bool) -> Result<Event<'t>, String> {
        let (first, line) = self.tokens.peek()?;
        if ends.contains(first) {
            return Ok(EMPTY);
        }
        self.line = line;
        let (mut anchor, mut tag) = (None, None);
        loop {
            match *self.tokens.peek()?.0 {
                Token::Anchor(name) if anchor.is_none() => anchor = Some(name),
                Token::Tag(name) if tag.is_none() => tag = Some(name),
                _ => break,
            }
            self.tokens.advance();
        }
        let bare = anchor.is_none() && tag.is_none();
        let (event, next) = match *self.tokens.peek()?.0 {
            Token::Sign('-') if in_block_mapping => {
                self.expected.push(Expect::UnindentedItem);
                return Ok(Event::SequenceStart(anchor));
            }
            Token::Sign('[') => (Event::SequenceStart(anchor), Some(Expect::FlowEntry { close: ']', first: true })),
            Token::Sign('{') => (Event::MappingStart(anchor), Some(Expect::FlowEntry { close: '}', first: true })),
            Token::BlockSequence => (Event::SequenceStart(anchor), Some(Expect::BlockItem)),
            Token::BlockMapping => (Event::MappingStart(anchor), Some(Expect::BlockKey)),
            Token::Alias(name) if bare => (Event::Alias(name), None),
            Token::Scalar(..) => (EMPTY, None),
            _ if bare => return self.missing("node content"),
            _ => return Ok(Event::Scalar { text: String::new(), style: ScalarStyle::Plain, anchor, tag }),
        };
        self.expected.extend(next);
        Ok(match self.tokens.advance() {
            Token::Scalar(text, style) => Event::Scalar { text, style, anchor, tag },
            _ => event,
        })
    }

    fn eat(&mut self, token: &Token<'t>) -> Result<bool, String> {
        let found = self.tokens.peek()?.0 == token;
        if found {
            self.tokens.advance();
        }
        Ok(found)
    }

    /// Fails at the next token. Go counts the lines of parser errors from 0.
    fn missing<T>(&mut self, what: &str) -> Result<T, String> {
        Err(match self.tokens.peek()?.1 {
            0 => format!("yaml: did not find expected {what}"),
            line => format!("yaml: line {line}: did not find expected {what}"),
        })
    }
}
