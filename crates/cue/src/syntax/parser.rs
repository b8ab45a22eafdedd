//! A recursive-descent parser.

use super::ast::*;
use super::lexer::{Token, TokenKind, tokenize};
use super::text::Text;
use super::{MAX_NESTING, Parsed, reject};
use crate::number::Number;
use crate::{Kinds, Presence};

/// Parses a file into its imports and a struct literal.
pub fn parse_file(source: &str) -> Parsed<(Vec<Import>, Expr)> {
    let tokens = tokenize(source)?;
    let mut parser = Parser::new(&tokens, 0);
    Ok((parser.preamble()?, Expr { at: 0, kind: ExprKind::Struct(parser.declarations("")?) }))
}

/// Parses a single expression.
pub fn parse_expression(source: &str) -> Parsed<Expr> {
    Parser::new(&tokenize(source)?, 0).whole_expression()
}

struct Parser<'t> {
    tokens: &'t [Token<'t>],
    /// For each opening bracket, the distance to its closing bracket; 0 for other tokens.
    spans: Vec<usize>,
    next: usize,
    nesting: usize,
    /// The deepest level reached by the current chain of operators. Each operator pushes its left operand down.
    deepest: usize,
}

impl<'t> Parser<'t> {
    fn new(tokens: &'t [Token<'t>], nesting: usize) -> Self {
        let (mut spans, mut open) = (vec![0; tokens.len()], Vec::new());
        for (index, token) in tokens.iter().enumerate() {
            match token.text {
                "(" | "[" => open.push(index),
                ")" | "]" => open.pop().into_iter().for_each(|start| spans[start] = index - start),
                _ => {}
            }
        }
        Parser { tokens, spans, next: 0, nesting, deepest: nesting }
    }

    fn peek(&self, ahead: usize) -> &'t Token<'t> {
        &self.tokens[(self.next + ahead).min(self.tokens.len() - 1)]
    }

    #[inline]
    fn take(&mut self, text: &str) -> bool {
        let is_next = self.peek(0).text == text;
        self.next += usize::from(is_next);
        is_next
    }

    fn expect(&mut self, text: &str) -> Parsed<()> {
        if self.take(text) { Ok(()) } else { self.expected(&format!("{text:?}")) }
    }

    fn expected<T>(&self, what: &str) -> Parsed<T> {
        let token = self.peek(0);
        let found = match token.kind {
            TokenKind::End => "the end of the input".to_owned(),
            TokenKind::LineEnd => "the end of the line".to_owned(),
            TokenKind::Text(_) => "a string".to_owned(),
            _ => format!("{:?}", token.text),
        };
        reject(token.at, format!("expected {what}, found {found}"))
    }

    /// Returns the offset after the last token that was consumed.
    fn end(&self) -> usize {
        self.tokens.get(self.next.wrapping_sub(1)).map_or(0, |token| token.at + token.text.len())
    }

    fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Parsed<T>) -> Parsed<T> {
        let outer = std::mem::replace(&mut self.deepest, self.nesting);
        self.deepen()?;
        self.nesting += 1;
        let result = crate::with_stack(|| parse(self));
        self.nesting -= 1;
        self.deepest = self.deepest.max(outer);
        result
    }

    fn deepen(&mut self) -> Parsed<()> {
        self.deepest += 1;
        if self.deepest > MAX_NESTING { reject(self.peek(0).at, "expression is nested too deeply") } else { Ok(()) }
    }

    /// Parses comma-separated items and the closing token.
    fn separated(&mut self, closing: &str, mut item: impl FnMut(&mut Self) -> Parsed<()>) -> Parsed<()> {
        while !self.take(closing) {
            if matches!(self.peek(0).kind, TokenKind::End) {
                return self.expect(closing);
            }
            item(self)?;
            if ![closing, ""].contains(&self.peek(0).text) {
                self.expect(",")?;
            }
        }
        Ok(())
    }

    fn close(&mut self, bracket: &str) -> Parsed<()> {
        self.take(",");
        self.expect(bracket)
    }

    fn preamble(&mut self) -> Parsed<Vec<Import>> {
        let mut imports = Vec::new();
        while !self.is_at_field() {
            let (start, first) = (self.peek(0).at, imports.len());
            if matches!(self.peek(0).kind, TokenKind::Attribute) {
                self.attribute()?;
            } else if self.take("package") {
                self.identifier()?;
            } else if !self.take("import") {
                break;
            } else if self.take("(") {
                self.separated(")", |parser| parser.import().map(|import| imports.push(import)))?;
            } else {
                imports.push(self.import()?);
            }
            imports[first..].iter_mut().for_each(|import| import.declaration = start..self.end());
            self.take(",");
        }
        Ok(imports)
    }

    fn attribute(&mut self) -> Parsed<Box<str>> {
        let token = self.peek(0);
        if token.text.starts_with("@experiment(") || token.text.starts_with("@extern(") {
            return reject(token.at, format!("{} is not supported", token.text));
        }
        self.next += 1;
        Ok(token.text.into())
    }

    fn import(&mut self) -> Parsed<Import> {
        let (at, alias) = (self.peek(0).at, self.identifier().ok());
        let Some(path) = self.quoted_name() else { return self.expected("an import path") };
        let last = path.text.rsplit('/').next().unwrap_or_default();
        let (path, name) = path.text.split_once(':').unwrap_or((&path.text, last));
        let name = alias.as_ref().map_or(name, |alias| &alias.text).to_owned();
        Ok(Import { name, path: path.to_owned(), at, declaration: 0..0 })
    }

    fn identifier(&mut self) -> Parsed<Name> {
        let token = self.peek(0);
        if !matches!(token.kind, TokenKind::Identifier) {
            return self.expected("an identifier");
        }
        self.next += 1;
        Ok(Name::identifier(token.text))
    }

    fn quoted_name(&mut self) -> Option<Name> {
        let TokenKind::Text(text) = &self.peek(0).kind else { return None };
        let ([fragment], false) = (&text.fragments[..], text.is_bytes) else { return None };
        self.next += 1;
        Some(Name { text: String::from_utf8_lossy(fragment).into(), is_quoted: true })
    }

    fn name(&mut self) -> Parsed<Name> {
        self.quoted_name().map_or_else(|| self.identifier(), Ok)
    }

    fn alias(&mut self) -> Parsed<Option<Name>> {
        if self.peek(1).text != "=" {
            return Ok(None);
        }
        let name = self.identifier()?;
        self.next += 1;
        Ok(Some(name))
    }

    fn declarations(&mut self, closing: &str) -> Parsed<Struct> {
        let mut declarations = Vec::new();
        self.separated(closing, |parser| {
            if !matches!(parser.peek(0).kind, TokenKind::Attribute) {
                declarations.push(parser.declaration()?);
            }
            parser.attributes().map(drop)
        })?;
        Ok(Struct::new(declarations))
    }

    fn attributes(&mut self) -> Parsed<Vec<Box<str>>> {
        let mut attributes = Vec::new();
        while matches!(self.peek(0).kind, TokenKind::Attribute) {
            attributes.push(self.attribute()?);
        }
        Ok(attributes)
    }

    fn declaration(&mut self) -> Parsed<Declaration> {
        if self.is_at_field() {
            self.field("")
        } else if self.take("...") {
            self.take("_");
            Ok(Declaration::Ellipsis)
        } else if self.is_at_comprehension() {
            self.comprehension().map(Declaration::Comprehension)
        } else if self.peek(2).text == "=" && self.take("let") {
            self.binding().map(|(name, value)| Declaration::Let(name, value))
        } else {
            self.expression().map(Declaration::Embedding)
        }
    }

    fn binding(&mut self) -> Parsed<(Name, Expr)> {
        let name = self.identifier()?;
        self.expect("=")?;
        Ok((name, self.expression()?))
    }

    fn is_at_field(&self) -> bool {
        let label = if self.peek(1).text == "=" { 2 } else { 0 };
        let after = label + self.spans.get(self.next + label).copied().unwrap_or(0) + 1;
        self.peek(after + usize::from(matches!(self.peek(after).text, "?" | "!"))).text == ":"
    }

    fn is_at_comprehension(&self) -> bool {
        matches!(self.peek(0).text, "if" | "for") && !matches!(self.peek(1).text, "," | "]" | "}" | "." | "")
    }

    /// Parses a field. In `a: b: value`, the doc comment passes to the innermost field.
    fn field(&mut self, outer_doc: &'t str) -> Parsed<Declaration> {
        let start = self.peek(0);
        let mut doc = if start.doc.is_empty() { outer_doc } else { start.doc };
        let mut alias = self.alias()?;
        let (label, key_alias) = self.label()?;
        let is_pattern = matches!(label, Label::Pattern(_));
        let presence = match self.peek(0).text {
            "?" => Presence::Optional,
            "!" if !is_pattern => Presence::Required,
            _ => Presence::Regular,
        };
        self.next += usize::from(presence != Presence::Regular);
        self.expect(":")?;
        let at = self.peek(0).at;
        let mut value = if self.is_at_field() {
            let inner = self.nested(|parser| parser.field(std::mem::take(&mut doc)))?;
            Expr { at, kind: ExprKind::Struct(Struct::new(vec![inner])) }
        } else {
            self.aliased_expression()?
        };
        if let Some(name) = alias.take_if(|_| is_pattern) {
            value = Expr { at, kind: ExprKind::Alias(name, Box::new(value)) };
        }
        let value_span = at..self.end();
        let attributes = self.attributes()?;
        let (doc, span) = (doc.into(), start.at..self.end());
        let field = Field { label, alias, key_alias, presence, value, doc, attributes, span, value_span };
        Ok(Declaration::Field(Box::new(field)))
    }

    fn label(&mut self) -> Parsed<(Label, Option<Name>)> {
        let token = self.peek(0);
        if self.take("[") || self.take("(") {
            let (alias, value) = (self.alias()?, self.expression()?);
            let (label, closing) =
                if token.text == "[" { (Label::Pattern(value), "]") } else { (Label::Dynamic(value), ")") };
            self.close(closing)?;
            return Ok((label, alias));
        }
        match &token.kind {
            TokenKind::Text(text) if !text.interpolations.is_empty() => Ok((Label::Dynamic(self.operand()?), None)),
            _ if token.text == "_" => reject(token.at, "cannot use _ as a label"),
            _ => Ok((Label::Named(self.name()?), None)),
        }
    }

    fn comprehension(&mut self) -> Parsed<Comprehension> {
        let mut clauses = Vec::new();
        while self.peek(0).text != "{" {
            clauses.push(if self.take("if") {
                Clause::If(self.expression()?)
            } else if self.take("let") {
                self.binding().map(|(name, value)| Clause::Let(name, value))?
            } else if self.take("for") {
                let first = self.identifier()?;
                let (key, value) = if self.take(",") { (Some(first), self.identifier()?) } else { (None, first) };
                self.expect("in")?;
                Clause::For { key, value, source: self.expression()? }
            } else {
                return self.expected("\"{\" or another clause");
            });
            if clauses.len() > MAX_NESTING / 5 {
                return reject(self.end(), "comprehension has too many clauses");
            }
            self.take(",");
        }
        Ok(Comprehension { clauses, body: self.nested(Self::operand)? })
    }

    fn whole_expression(&mut self) -> Parsed<Expr> {
        let value = self.expression()?;
        if self.take("") { Ok(value) } else { self.expected("the end of the expression") }
    }

    fn aliased_expression(&mut self) -> Parsed<Expr> {
        Ok(match (self.alias()?, self.expression()?) {
            (Some(name), value) => Expr { at: value.at, kind: ExprKind::Alias(name, Box::new(value)) },
            (None, value) => value,
        })
    }

    fn expression(&mut self) -> Parsed<Expr> {
        let at = self.peek(0).at;
        let first = self.alternative()?;
        if self.peek(0).text != "|" {
            return if first.is_default { reject(at, "a default (*) requires a disjunction") } else { Ok(first.value) };
        }
        let mut alternatives = vec![first];
        while self.take("|") {
            alternatives.push(self.alternative()?);
        }
        Ok(Expr { at, kind: ExprKind::Disjunction(alternatives) })
    }

    fn alternative(&mut self) -> Parsed<Alternative> {
        let is_default = self.take("*");
        let value = self.binary(0)?;
        if self.peek(0).text != "&" {
            return Ok(Alternative { is_default, value });
        }
        let (at, mut values) = (value.at, vec![value]);
        while self.take("&") {
            values.push(self.binary(0)?);
        }
        Ok(Alternative { is_default, value: Expr { at, kind: ExprKind::Conjunction(values) } })
    }

    fn binary(&mut self, above: u8) -> Parsed<Expr> {
        self.nested(|parser| {
            let mut left = parser.unary()?;
            while let Some((operator, precedence)) = Operator::parse(parser.peek(0).text).filter(|op| op.1 > above) {
                parser.next += 1;
                parser.deepen()?;
                let right = parser.binary(precedence)?;
                left = Expr { at: left.at, kind: ExprKind::Binary(operator, Box::new(left), Box::new(right)) };
            }
            Ok(left)
        })
    }

    fn unary(&mut self) -> Parsed<Expr> {
        let token = self.peek(0);
        let (operator, kind): (_, fn(_, _) -> _) = match Operator::parse(token.text) {
            Some((operator, Operator::COMPARISON)) => (operator, ExprKind::Bound),
            Some((operator @ (Operator::Add | Operator::Subtract | Operator::Not), _)) => (operator, ExprKind::Unary),
            _ => return self.postfix(),
        };
        self.next += 1;
        Ok(Expr { at: token.at, kind: kind(operator, Box::new(self.nested(Self::unary)?)) })
    }

    fn postfix(&mut self) -> Parsed<Expr> {
        let mut value = self.operand()?;
        loop {
            let at = value.at;
            let kind = if self.take(".") {
                ExprKind::Select(Box::new(value), self.name()?)
            } else if self.take("[") {
                self.index(Box::new(value))?
            } else if self.take("(") {
                let mut arguments = Vec::new();
                self.separated(")", |parser| parser.expression().map(|argument| arguments.push(argument)))?;
                ExprKind::Call(Box::new(value), arguments)
            } else {
                return Ok(value);
            };
            self.deepen()?;
            value = Expr { at, kind };
        }
    }

    fn index(&mut self, base: Box<Expr>) -> Parsed<ExprKind> {
        let kind = match (self.optional_expression()?, self.take(":")) {
            (low, true) => ExprKind::Slice(base, low, self.optional_expression()?),
            (Some(index), false) => ExprKind::Index(base, index),
            (None, false) => return self.expected("an index"),
        };
        self.close("]")?;
        Ok(kind)
    }

    fn optional_expression(&mut self) -> Parsed<Option<Box<Expr>>> {
        if matches!(self.peek(0).text, ":" | "]" | ",") { Ok(None) } else { Ok(Some(Box::new(self.expression()?))) }
    }

    fn operand(&mut self) -> Parsed<Expr> {
        let token = self.peek(0);
        self.next += 1;
        let kind = match (&token.kind, token.text) {
            (TokenKind::Text(text), _) => self.text(text, token.at)?,
            (TokenKind::Number, text) => match Number::parse(text) {
                Some(number) => ExprKind::Literal(number.into()),
                None => return reject(token.at, format!("number {text:.40} is invalid or out of range")),
            },
            (_, "null") => ExprKind::Literal(Literal::Null),
            (_, "true" | "false") => ExprKind::Literal(Literal::Bool(token.text == "true")),
            (_, "_") => ExprKind::Type(Kinds::ANY),
            (_, "_|_") => ExprKind::Bottom(None),
            (TokenKind::Identifier, text) => ExprKind::Identifier(Name::identifier(text)),
            (_, "{") => ExprKind::Struct(self.declarations("}")?),
            (_, "[") => ExprKind::List(self.list()?),
            (_, "(") => {
                let inner = self.expression()?;
                self.close(")")?;
                return Ok(inner);
            }
            _ => {
                self.next -= 1;
                return self.expected("an expression");
            }
        };
        Ok(Expr { at: token.at, kind })
    }

    fn list(&mut self) -> Parsed<List> {
        let mut list = List { items: Vec::new(), rest: None };
        self.separated("]", |parser| {
            let at = parser.peek(0).at;
            if list.rest.is_some() {
                return parser.expected("\"]\"");
            } else if parser.take("...") {
                let top = || Box::new(Expr { at, kind: ExprKind::Type(Kinds::ANY) });
                list.rest = Some(parser.optional_expression()?.unwrap_or_else(top));
            } else if parser.is_at_comprehension() {
                list.items.push(Item::Comprehension(parser.comprehension()?));
            } else {
                list.items.push(Item::Value(parser.aliased_expression()?));
            }
            Ok(())
        })?;
        Ok(list)
    }

    fn text(&mut self, text: &'t Text<'t>, at: usize) -> Parsed<ExprKind> {
        let literal = |fragment: &[u8]| match text.is_bytes {
            true => ExprKind::Literal(Literal::Bytes(fragment.into())),
            false => ExprKind::Literal(Literal::String(String::from_utf8_lossy(fragment).into())),
        };
        if let [fragment] = &text.fragments[..] {
            return Ok(literal(fragment));
        }
        let mut parts = Vec::new();
        for (index, fragment) in text.fragments.iter().enumerate() {
            if !fragment.is_empty() {
                parts.push(Expr { at, kind: literal(fragment) });
            }
            if let Some(tokens) = text.interpolations.get(index) {
                let mut parser = Parser::new(tokens, self.nesting);
                parts.push(parser.whole_expression()?);
                self.deepest = self.deepest.max(parser.deepest);
            }
        }
        Ok(ExprKind::Interpolation { is_bytes: text.is_bytes, parts })
    }
}
