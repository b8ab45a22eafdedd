//! The grammar of Flux's variable expressions.

use super::Error;

const MAX_NESTING: usize = 100;

pub(super) enum Node<'a> {
    Text(String),
    Expression(Expression<'a>),
}

/// `${NAME}`, or a function of a variable.
pub(super) struct Expression<'a> {
    pub written: &'a str,
    pub name: &'a str,
    /// Empty for the plain value. `#` without arguments is the length.
    pub operator: &'a str,
    pub arguments: Vec<Node<'a>>,
}

/// Parses a text. An error comes with the rest of the text, starting at the faulty expression.
pub(super) fn parse(text: &str) -> Result<Vec<Node<'_>>, (Error, &str)> {
    let (mut parser, mut nodes) = (Parser { rest: text, depth: 0 }, Vec::new());
    while !parser.rest.is_empty() {
        let start = parser.rest;
        nodes.push(parser.node(&[], &["$$"]).map_err(|error| (error, start))?);
    }
    Ok(nodes)
}

struct Parser<'a> {
    rest: &'a str,
    depth: usize,
}

impl<'a> Parser<'a> {
    /// Reads an expression, or text up to one of `ends`. Each of `escapes` stands for its second character.
    fn node(&mut self, ends: &[char], escapes: &[&'static str]) -> Result<Node<'a>, Error> {
        if self.rest.starts_with("${") {
            return self.expression().map(Node::Expression);
        }
        let mut text = String::new();
        loop {
            text += self.run(|c| c != '$' && c != '\\' && !ends.contains(&c));
            if self.rest.starts_with("${") {
                break;
            }
            match self.one_of(escapes).map(|escape| &escape[1..]).or_else(|| self.one_of(&["$", "\\"])) {
                Some(character) => text += character,
                None => break,
            }
        }
        if text.is_empty() { Err(Error::Argument) } else { Ok(Node::Text(text)) }
    }

    fn expression(&mut self) -> Result<Expression<'a>, Error> {
        const OPERATORS: [&str; 20] = [
            ":=", ":-", ":?", ":+", ":", "=", ",,", ",^", "^,", "^^", ",", "^", "//", "/#", "/%", "/", "##", "#", "%%",
            "%",
        ];
        if self.depth == MAX_NESTING {
            return Err(Error::Nesting);
        }
        let start = self.rest;
        let is_length = self.one_of(&["${#", "${"]) == Some("${#");
        let name = self.run(|c| c.is_alphanumeric() || c == '_');
        if name.is_empty() {
            return Err(if is_length { Error::Substitution } else { Error::Name });
        }
        let operator = if is_length { "#" } else { self.one_of(&OPERATORS).unwrap_or_default() };
        self.depth += 1;
        let arguments = if is_length { Vec::new() } else { self.arguments(operator)? };
        self.depth -= 1;
        self.one_of(&["}"]).ok_or(if operator.is_empty() { Error::Brace } else { Error::Substitution })?;
        Ok(Expression { written: &start[..start.len() - self.rest.len()], name, operator, arguments })
    }

    fn arguments(&mut self, operator: &str) -> Result<Vec<Node<'a>>, Error> {
        const ESCAPES: [&str; 3] = ["$$", "\\/", "\\\\"];
        let mut arguments = Vec::new();
        match operator.as_bytes() {
            [b':', _] | [b'='] => {
                while !self.rest.starts_with('}') {
                    arguments.push(self.node(&['}'], &[])?);
                }
            }
            // Flux loses its position unless the next character has one byte.
            [b':'] if !self.rest.starts_with(|c: char| c.is_ascii()) => return Err(Error::Substitution),
            [b':'] => {
                arguments.push(self.node(&[':', '}'], &[])?);
                if !self.run(|c| c == ':').is_empty() {
                    arguments.push(self.node(&['}'], &[])?);
                }
            }
            [b'/', ..] => {
                arguments.push(self.node(&['/'], &ESCAPES)?);
                if self.run(|c| c == '/').is_empty() {
                    return Err(Error::Substitution);
                }
                if !self.rest.starts_with('}') {
                    arguments.push(self.node(&['}'], &ESCAPES)?);
                }
            }
            [b'#' | b'%', ..] => arguments.push(self.node(&['}'], &[])?),
            _ => {}
        }
        Ok(arguments)
    }

    fn one_of(&mut self, tokens: &[&'static str]) -> Option<&'static str> {
        let token = tokens.iter().find(|token| self.rest.starts_with(**token))?;
        self.rest = &self.rest[token.len()..];
        Some(token)
    }

    fn run(&mut self, accepts: impl Fn(char) -> bool) -> &'a str {
        let (run, rest) = self.rest.split_at(self.rest.find(|c| !accepts(c)).unwrap_or(self.rest.len()));
        self.rest = rest;
        run
    }
}
