//! Values as the host sees them.

use crate::eval::{Atom, Binding, Env, Evaluator, Node, Operand, Outcome, Term};
use crate::syntax::ast;
use crate::{Context, Error, Kinds, Presence, Selector, output, resolve};
use object::Value as Json;
use std::fmt;

/// An immutable CUE value, which is evaluated only as far as it is inspected.
///
/// Navigation and results choose defaults. The methods that describe a schema, such as [`Value::kinds`] and
/// [`Value::disjuncts`], do not. `Display` prints CUE syntax on one line.
#[derive(Clone, Copy)]
pub struct Value<'a> {
    pub(crate) evaluator: &'a Evaluator<'a>,
    pub(crate) node: &'a Node<'a>,
}

/// A field of any kind.
#[derive(Clone, Copy, Debug)]
pub struct Field<'a> {
    /// The label.
    pub selector: Selector<'a>,
    /// Whether the field is regular, required or optional.
    pub presence: Presence,
    /// The value, or the constraint on a future value.
    pub value: Value<'a>,
}

/// A bound or a validator.
#[derive(Clone, Debug)]
pub struct Constraint<'a> {
    /// An operator such as `>=`, or a function such as `strings.MinRunes`.
    pub operator: &'a str,
    /// The operands, without the value that is checked.
    pub arguments: Vec<Value<'a>>,
}

/// Combining values.
impl<'a> Value<'a> {
    /// Returns the evaluation that the value belongs to.
    pub fn context(self) -> Context<'a> {
        Context(self.evaluator)
    }

    /// Returns `self & other`.
    #[must_use]
    pub fn unify(self, other: Value<'a>) -> Value<'a> {
        self.extended(Term::Node(other.node))
    }

    /// Returns `self` with `value` unified at `path`. References inside `self` see the new value. Closed structs allow
    /// the fields of `path`, but still restrict the fields of `value`.
    #[must_use]
    pub fn fill(self, path: &[Selector<'_>], value: Value<'a>) -> Value<'a> {
        let path: Vec<_> = path.iter().map(|&label| self.stored(label)).collect();
        self.extended(Term::Fill(self.evaluator.alloc((self.evaluator.slice(&path), value.node))))
    }

    /// Fills the regular field `name` with JSON.
    #[must_use]
    pub fn fill_json(self, name: &str, json: &Json) -> Value<'a> {
        self.fill(&[Selector::Field(name)], self.context().json(json))
    }

    /// Returns the value of an expression in which the fields of this struct and the standard packages are in scope.
    ///
    /// # Errors
    ///
    /// Fails if the expression does not compile.
    pub fn expression(self, source: &str) -> Result<Value<'a>, Error> {
        const NAME: &str = "expression";
        let (evaluator, node) = (self.evaluator, self.preferred().unwrap_or(self.node));
        if let Some(fault) = node.fatal_fault() {
            return Ok(self.with(evaluator.temporary(None, [Term::Fault(fault).into()])));
        }
        let has_field = |name: &ast::Name| evaluator.child(node, self.stored(name.selector())).is_some();
        let unit = resolve::compile_expression(NAME, source, &has_field).map_err(|error| error.locate(NAME, source))?;
        let unit = evaluator.retain(unit);
        let env = evaluator.alloc(Env { outer: None, node, binding: Binding::Unit(unit) });
        Ok(self.with(evaluator.node_for(&unit.body, env)))
    }

    fn extended(self, term: Term<'a>) -> Value<'a> {
        let Value { evaluator, node } = self;
        if node.label.is_none() && node.choice.is_none() {
            return self.with(evaluator.temporary(node.parent, node.conjuncts.iter().chain([term.into()])));
        }
        self.with(evaluator.temporary(Some(node), [Term::Node(node).into(), term.into()]))
    }

    fn with(self, node: &'a Node<'a>) -> Value<'a> {
        self.evaluator.count(1);
        Value { node, ..self }
    }

    fn stored(self, label: Selector<'_>) -> Selector<'a> {
        match label {
            Selector::Field(name) => Selector::Field(self.evaluator.text(name)),
            Selector::Definition(name) => Selector::Definition(self.evaluator.text(name)),
            Selector::Hidden(name) => Selector::Hidden(self.evaluator.text(name)),
            Selector::Index(index) => Selector::Index(index),
        }
    }

    fn resolved(self) -> &'a Node<'a> {
        self.evaluator.resolved(self.node)
    }

    fn preferred(self) -> Option<&'a Node<'a>> {
        self.evaluator.preferred(self.node).ok()
    }
}

/// Navigation. It also works on the fields that an incomplete struct already has.
impl<'a> Value<'a> {
    /// Returns a regular field.
    pub fn get(self, name: &str) -> Option<Value<'a>> {
        self.lookup(&[Selector::Field(name)])
    }

    /// Follows a path of regular fields.
    pub fn at(self, path: &[&str]) -> Option<Value<'a>> {
        path.iter().try_fold(self, |value, name| value.get(name))
    }

    /// Follows a path. Fields that are only optional or required are not found.
    pub fn lookup(self, path: &[Selector<'_>]) -> Option<Value<'a>> {
        path.iter().try_fold(self, |value, &label| {
            let child = self.evaluator.child(value.preferred()?, self.stored(label))?;
            child.exists().then(|| self.with(child))
        })
    }

    /// Returns the regular fields, in the order of their first declaration.
    pub fn fields(self) -> Vec<(&'a str, Value<'a>)> {
        self.preferred()
            .into_iter()
            .flat_map(Node::regular_fields)
            .map(|(name, node)| (name, self.with(node)))
            .collect()
    }

    /// Returns all fields, including optional, required and hidden fields and definitions.
    pub fn all_fields(self) -> Vec<Field<'a>> {
        let field = |node: &'a Node<'a>| {
            Some(Field { selector: node.label?, presence: node.presence.get()?, value: self.with(node) })
        };
        self.preferred().into_iter().flat_map(Node::declared_fields).filter_map(field).collect()
    }

    /// Returns the items of a list.
    pub fn items(self) -> Option<Vec<Value<'a>>> {
        self.preferred().filter(|node| node.is_list()).map(|node| node.items().map(|item| self.with(item)).collect())
    }

    /// Returns the lines of the doc comments of all declarations of this field, trimmed and without `//`.
    pub fn docs(self) -> Vec<&'a str> {
        let lines = self.declarations().into_iter().flat_map(|field| field.doc.lines());
        lines.filter_map(|line| Some(line.trim().strip_prefix("//")?.trim())).collect()
    }

    /// Returns the name and the content of each attribute of this field.
    pub fn attributes(self) -> Vec<(&'a str, &'a str)> {
        let attributes = self.declarations().into_iter().flat_map(|field| &field.attributes);
        attributes.filter_map(|text| text.strip_prefix('@')?.strip_suffix(')')?.split_once('(')).collect()
    }

    /// Returns the path from the root, such as `output.spec.containers.0`.
    pub fn path(self) -> String {
        self.node.path()
    }

    fn declarations(self) -> Vec<&'a ast::Field> {
        let mut fields: Vec<&'a ast::Field> = Vec::new();
        let mut pending = vec![self.node.conjuncts.iter()];
        while let Some(conjuncts) = pending.last_mut().filter(|_| self.evaluator.charge(1 + fields.len() / 8).is_ok()) {
            let Some(conjunct) = conjuncts.next() else {
                pending.pop();
                continue;
            };
            fields.extend(conjunct.field.filter(|&new| !fields.iter().any(|&known| std::ptr::eq(known, new))));
            if let Term::Node(node) | Term::Fill(&([], node)) = conjunct.term {
                pending.push(node.conjuncts.iter());
            }
        }
        fields
    }
}

/// Results.
impl<'a> Value<'a> {
    /// Converts the value to JSON. Bytes become base64, and integers beyond 64 bits become floats.
    ///
    /// # Errors
    ///
    /// Fails if the value contains a conflict or is not concrete.
    pub fn export(self) -> Result<Json, Error> {
        self.encode(|data| output::object(self.evaluator, data, self.node.place()))
    }

    /// Returns compact JSON, with fields in declaration order and exact numbers.
    ///
    /// # Errors
    ///
    /// The same as for [`Value::export`].
    pub fn to_json(self) -> Result<String, Error> {
        self.encode(|data| output::json::encode(self.evaluator, data))
    }

    /// Returns the same as [`Value::to_json`], indented by four spaces.
    ///
    /// # Errors
    ///
    /// The same as for [`Value::export`].
    pub fn to_indented_json(self) -> Result<String, Error> {
        self.encode(|data| {
            output::json::reformat(self.evaluator, &output::json::encode(self.evaluator, data)?, Some(("", "    ")))
        })
    }

    /// Returns a YAML document.
    ///
    /// # Errors
    ///
    /// The same as for [`Value::export`].
    pub fn to_yaml(self) -> Result<String, Error> {
        self.encode(|data| output::yaml::encode(self.evaluator, data))
    }

    /// Returns the value of a string.
    pub fn as_str(self) -> Option<&'a str> {
        if let Atom::String(text) = self.atom()? { Some(text) } else { None }
    }

    /// Returns the value of a Boolean.
    pub fn as_bool(self) -> Option<bool> {
        if let Atom::Bool(value) = self.atom()? { Some(value) } else { None }
    }

    /// Returns the value of an integer that fits 64 bits.
    pub fn as_int(self) -> Option<i64> {
        if let Atom::Int(value) = self.atom()? { Some(value) } else { None }
    }

    /// Returns the content of bytes or of a string.
    pub fn as_bytes(self) -> Option<&'a [u8]> {
        self.atom()?.bytes()
    }

    /// Evaluates the whole value, including hidden fields and definitions.
    ///
    /// # Errors
    ///
    /// Returns the first conflict. Incomplete values pass.
    pub fn validate(self) -> Result<(), Error> {
        self.checked(self.evaluator.validate(self.node))
    }

    /// Returns the conflict or the incomplete expression of this value, ignoring its children. A type such as `string`
    /// is not an error.
    pub fn error(self) -> Option<Error> {
        self.checked(self.evaluator.valid(self.node)).err()
    }

    fn atom(self) -> Option<Atom<'a>> {
        self.evaluator.valid(self.preferred()?).ok()?.atom.get()
    }

    fn encode<T>(self, encode: impl FnOnce(Term<'a>) -> Outcome<'a, T>) -> Result<T, Error> {
        self.checked(self.evaluator.data(Operand::Node(self.node)).and_then(encode))
    }

    fn checked<T>(self, outcome: Outcome<'a, T>) -> Result<T, Error> {
        self.evaluator.charge(0).and(outcome).map_err(|fault| self.evaluator.report(fault))
    }
}

/// Schemas.
impl<'a> Value<'a> {
    /// Returns the types that the value may take.
    pub fn kinds(self) -> Kinds {
        let node = self.resolved();
        match node.disjuncts() {
            _ if node.fatal_fault().is_some() => Kinds::NONE,
            [] => Operand::Node(node).kinds(),
            disjuncts => disjuncts.iter().fold(Kinds::NONE, |kinds, one| kinds | Operand::Node(one.node).kinds()),
        }
    }

    /// Returns whether the value is a single scalar, a struct or a list, without choosing a default.
    pub fn is_concrete(self) -> bool {
        self.resolved().disjuncts().is_empty() && self.evaluator.concrete(Operand::Node(self.node)).is_ok()
    }

    /// Returns the default of a disjunction that has exactly one.
    pub fn default(self) -> Option<Value<'a>> {
        let node = self.resolved();
        let has_default = node.disjuncts().iter().any(|disjunct| disjunct.is_default);
        self.evaluator.default_of(node).filter(|_| has_default).map(|default| self.with(default))
    }

    /// Returns the alternatives of a disjunction, including the default. Other values have none.
    pub fn disjuncts(self) -> Vec<Value<'a>> {
        self.resolved().disjuncts().iter().map(|disjunct| self.with(disjunct.node)).collect()
    }

    /// Returns the bounds and validators.
    pub fn constraints(self) -> Vec<Constraint<'a>> {
        let value = |&argument| self.with(self.evaluator.node_of(argument));
        let checks = self.resolved().checks();
        checks
            .map(|check| Constraint { operator: check.name(), arguments: check.arguments.iter().map(value).collect() })
            .collect()
    }

    /// Returns `T` for an open list `[...T]`.
    pub fn element(self) -> Option<Value<'a>> {
        self.evaluator.element(self.resolved()).map(|element| self.with(element))
    }

    /// Returns `T` for a struct with the pattern `[string]: T`.
    pub fn pattern_value(self) -> Option<Value<'a>> {
        let value = self.evaluator.temporary(Some(self.node), []);
        for pattern in self.resolved().each(|details| &details.patterns).filter(|pattern| pattern.filter.is_none()) {
            value.conjuncts.push(self.evaluator.bump, self.evaluator.pattern_conjunct(pattern, value));
        }
        (!value.conjuncts.is_empty()).then(|| self.with(value))
    }

    /// Returns whether the value is a struct that rejects undeclared fields.
    pub fn is_closed(self) -> bool {
        self.evaluator.is_closed(self.resolved())
    }

    /// Returns whether the value is a struct that is declared with `...`.
    pub fn has_ellipsis(self) -> bool {
        self.resolved().each(|details| &details.ellipses).next().is_some()
    }
}

impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.evaluator.print(self.node, usize::MAX))
    }
}

impl fmt::Debug for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
