//! Lexical name resolution. Each scope opened here corresponds to one environment during evaluation.

use crate::Kinds;
use crate::number::Number;
use crate::stdlib::{self, Member};
use crate::syntax::ast::*;
use crate::syntax::parser::{parse_expression, parse_file};
use crate::syntax::{Parsed, reject};
use std::collections::HashMap;
use std::sync::Arc;

/// Compiles a file. `globals` name top-level fields that the file does not have to declare.
pub fn compile_file(
    name: &str,
    source: &str,
    packages: &HashMap<String, Arc<Unit>>,
    globals: &[String],
) -> Parsed<Arc<Unit>> {
    let (imports, mut body) = parse_file(source)?;
    let is_global = |name: &Name| globals.iter().any(|global| **global == *name.text);
    let mut resolver = Resolver { scopes: Vec::new(), imports: HashMap::new(), is_global: &is_global };
    for import in &imports {
        let package = match (packages.get(&import.path), stdlib::paths().position(|path| path == import.path)) {
            (Some(unit), _) => Package::Host(unit),
            (None, Some(index)) if index != stdlib::PREDECLARED => Package::Standard(index),
            _ => return reject(import.at, format!("package {:?} is not available", import.path)),
        };
        resolver.imports.insert(&import.name, package);
    }
    resolver.expression(&mut body)?;
    Ok(Arc::new(Unit { name: name.to_owned(), source: source.to_owned(), imports, body }))
}

/// Compiles an expression in the scope of a struct. Standard packages need no import.
pub fn compile_expression(name: &str, source: &str, has_field: &dyn Fn(&Name) -> bool) -> Parsed<Arc<Unit>> {
    let mut body = parse_expression(source)?;
    let names = stdlib::paths().map(|path| path.rsplit('/').next().unwrap_or(path));
    let imports = names.zip((0..).map(Package::Standard)).collect();
    Resolver { scopes: vec![Scope::new()], imports, is_global: has_field }.expression(&mut body)?;
    Ok(Arc::new(Unit { name: name.to_owned(), source: source.to_owned(), imports: Vec::new(), body }))
}

#[derive(Clone, Copy)]
enum Package<'r> {
    Standard(usize),
    Host(&'r Arc<Unit>),
}

type Scope = std::collections::BTreeMap<Arc<str>, Binding>;

struct Binding {
    target: Target,
    /// The position of an alias or `let` that nothing has referred to yet.
    unused_at: Option<usize>,
}

struct Resolver<'r> {
    scopes: Vec<Scope>,
    imports: HashMap<&'r str, Package<'r>>,
    is_global: &'r dyn Fn(&Name) -> bool,
}

impl Resolver<'_> {
    fn expression(&mut self, expr: &mut Expr) -> Parsed<()> {
        if let Some(kind) = crate::with_stack(|| self.replacement(expr))? {
            expr.kind = kind;
        }
        Ok(())
    }

    /// Resolves the operands of `expr`, and returns the replacement for the expression itself.
    fn replacement(&mut self, expr: &mut Expr) -> Parsed<Option<ExprKind>> {
        match &mut expr.kind {
            ExprKind::Identifier(name) => return self.identifier(name, expr.at).map(Some),
            ExprKind::Select(base, name) => match self.standard_package(base) {
                Some(package) => return member(package, &name.text).map(Some),
                None => self.expression(base)?,
            },
            ExprKind::Call(function, arguments) => {
                arguments.iter_mut().try_for_each(|argument| self.expression(argument))?;
                self.expression(function)?;
                let is_close = matches!(function.kind, ExprKind::Function(id) if stdlib::function(id).name == "close");
                if is_close && arguments.len() == 1 {
                    return Ok(arguments.pop().map(|argument| ExprKind::Close(Box::new(argument))));
                }
            }
            ExprKind::Struct(literal) => self.structure(literal)?,
            ExprKind::List(list) => {
                for item in &mut list.items {
                    match item {
                        Item::Value(value) => self.expression(value)?,
                        Item::Comprehension(comprehension) => self.comprehension(comprehension)?,
                    }
                }
                list.rest.iter_mut().try_for_each(|rest| self.expression(rest))?;
            }
            ExprKind::Interpolation { parts, .. } | ExprKind::Conjunction(parts) => {
                parts.iter_mut().try_for_each(|part| self.expression(part))?;
            }
            ExprKind::Disjunction(alternatives) => {
                alternatives.iter_mut().try_for_each(|alternative| self.expression(&mut alternative.value))?;
            }
            ExprKind::Index(base, index) => [base, index].into_iter().try_for_each(|part| self.expression(part))?,
            ExprKind::Slice(base, low, high) => {
                [base].into_iter().chain(low).chain(high).try_for_each(|part| self.expression(part))?;
            }
            ExprKind::Binary(operator, left, right) => {
                [left, right].into_iter().try_for_each(|operand| self.operand(*operator, operand))?;
            }
            ExprKind::Unary(_, operand) | ExprKind::Bound(_, operand) => self.expression(operand)?,
            ExprKind::Alias(name, value) => self.within(name, Target::Value, value)?,
            _ => {}
        }
        Ok(None)
    }

    fn operand(&mut self, operator: Operator, operand: &mut Expr) -> Parsed<()> {
        self.expression(operand)?;
        if matches!(operand.kind, ExprKind::Type(_) | ExprKind::Bound(..)) {
            return reject(operand.at, format!("operator {} requires a concrete value", operator.symbol()));
        }
        Ok(())
    }

    fn open<'n>(&mut self, names: impl IntoIterator<Item = (&'n Name, Target)>) {
        let bindings = names.into_iter().map(|(name, target)| (name.text.clone(), Binding { target, unused_at: None }));
        self.scopes.push(bindings.collect());
    }

    fn within(&mut self, name: &Name, target: Target, value: &mut Expr) -> Parsed<()> {
        self.open([(name, target)]);
        self.expression(value)?;
        self.scopes.pop();
        Ok(())
    }

    fn structure(&mut self, literal: &mut Struct) -> Parsed<()> {
        self.scopes.push(scope_of(literal)?);
        for declaration in &mut literal.declarations {
            match declaration {
                Declaration::Field(field) => {
                    if let Label::Dynamic(label) | Label::Pattern(label) = &mut field.label {
                        self.expression(label)?;
                    }
                    if let (Label::Named(_), ExprKind::Struct(inner)) = (&field.label, &mut field.value.kind) {
                        inner.comprehension = literal.comprehension.map(|scopes| scopes + 1);
                    }
                    match &field.key_alias {
                        Some(name) => self.within(name, Target::Key, &mut field.value)?,
                        None => self.expression(&mut field.value)?,
                    }
                }
                Declaration::Let(_, value) | Declaration::Embedding(value) => self.expression(value)?,
                Declaration::Comprehension(comprehension) => {
                    if let ExprKind::Struct(body) = &mut comprehension.body.kind {
                        let scopes = comprehension.clauses.iter().filter(|clause| !matches!(clause, Clause::If(_)));
                        body.comprehension = Some(scopes.count());
                    }
                    self.comprehension(comprehension)?;
                }
                Declaration::Ellipsis => {}
            }
        }
        match self.scopes.pop().iter().flatten().find_map(|(name, binding)| Some((name, binding.unused_at?))) {
            Some((name, at)) => reject(at, format!("unreferenced alias or let clause {name}")),
            None => Ok(()),
        }
    }

    fn comprehension(&mut self, comprehension: &mut Comprehension) -> Parsed<()> {
        let outer = self.scopes.len();
        for clause in &mut comprehension.clauses {
            match clause {
                Clause::If(condition) => self.expression(condition)?,
                Clause::Let(name, value) => {
                    self.expression(value)?;
                    self.open([(&*name, Target::Value)]);
                }
                Clause::For { key, value, source } => {
                    self.expression(source)?;
                    self.open(key.iter().map(|key| (key, Target::Key)).chain([(&*value, Target::Value)]));
                }
            }
        }
        self.expression(&mut comprehension.body)?;
        self.scopes.truncate(outer);
        Ok(())
    }

    fn declared(&mut self, name: &Name) -> Option<ExprKind> {
        for (up, scope) in self.scopes.iter_mut().rev().enumerate() {
            if let Some(binding) = scope.get_mut(&name.text) {
                binding.unused_at = None;
                return Some(ExprKind::Reference(up, binding.target.clone()));
            }
        }
        (self.is_global)(name).then(|| ExprKind::Reference(self.scopes.len() - 1, Target::Field(name.clone())))
    }

    fn standard_package(&mut self, expr: &Expr) -> Option<usize> {
        let ExprKind::Identifier(name) = &expr.kind else { return None };
        let Package::Standard(package) = *self.imports.get(&*name.text)? else { return None };
        self.declared(name).is_none().then_some(package)
    }

    fn identifier(&mut self, name: &Name, at: usize) -> Parsed<ExprKind> {
        if let Some(reference) = self.declared(name) {
            return Ok(reference);
        }
        let name = &*name.text;
        match self.imports.get(name) {
            Some(Package::Host(unit)) => Ok(ExprKind::Package(Arc::clone(unit))),
            Some(Package::Standard(_)) => Ok(ExprKind::Bottom(Some(format!("cannot use package {name} as a value")))),
            // CUE predeclares this hint for its own evaluator. It has no effect on values.
            None if name == "__no_sharing" => Ok(ExprKind::Conjunction(Vec::new())),
            None => match predeclared(name.strip_prefix("__").unwrap_or(name), at) {
                Some(kind) => Ok(kind),
                None => reject(at, format!("reference {name:?} not found")),
            },
        }
    }
}

fn scope_of(literal: &Struct) -> Parsed<Scope> {
    let mut scope = Scope::new();
    let mut declare = |name: &Name, target, unused_at: Option<usize>| {
        let previous = scope.insert(name.text.clone(), Binding { target, unused_at });
        match previous.and_then(|previous| unused_at.or(previous.unused_at)) {
            Some(at) => reject(at, format!("{} is already declared in this scope", name.text)),
            None => Ok(()),
        }
    };
    for (index, declaration) in literal.declarations.iter().enumerate() {
        match declaration {
            Declaration::Let(name, value) => declare(name, Target::Declaration(index), Some(value.at))?,
            Declaration::Field(field) => {
                let mut target = Target::Declaration(index);
                if let Label::Named(name) = &field.label {
                    target = Target::Field(name.clone());
                    if !name.is_quoted {
                        declare(name, target.clone(), None)?;
                    }
                }
                if let Some(alias) = &field.alias {
                    declare(alias, target, Some(field.span.start))?;
                }
            }
            _ => {}
        }
    }
    Ok(scope)
}

fn member(package: usize, name: &str) -> Parsed<ExprKind> {
    let path = stdlib::paths().nth(package).unwrap_or_default();
    Ok(match stdlib::member(package, name) {
        Some(Member::Function(id)) => ExprKind::Function(id),
        Some(Member::Constant(source)) => ExprKind::Package(compile_file(path, source, &HashMap::new(), &[])?),
        None => ExprKind::Bottom(Some(format!("package {path:?} has no member {name}"))),
    })
}

fn predeclared(name: &str, at: usize) -> Option<ExprKind> {
    let range = |kinds, low: Number, high: Option<Number>| {
        let bound = |operator, limit: Number| {
            ExprKind::Bound(operator, Box::new(Expr { at, kind: ExprKind::Literal(limit.into()) }))
        };
        let parts = [ExprKind::Type(kinds), bound(Operator::GreaterEqual, low)];
        let parts = parts.into_iter().chain(high.map(|high| bound(Operator::LessEqual, high)));
        ExprKind::Conjunction(parts.map(|kind| Expr { at, kind }).collect())
    };
    let signed = |max: i128| range(Kinds::INT, Number::int(-max - 1), Some(Number::int(max)));
    let unsigned = |max: u128| range(Kinds::INT, Number::int(0), Some(Number::int(max)));
    let float = |min: &str| Some(range(Kinds::NUMBER, Number::parse(min)?, Number::parse(&min[1..])));
    Some(match name {
        "bool" => ExprKind::Type(Kinds::BOOL),
        "int" => ExprKind::Type(Kinds::INT),
        "float" => ExprKind::Type(Kinds::FLOAT),
        "number" => ExprKind::Type(Kinds::NUMBER),
        "string" => ExprKind::Type(Kinds::STRING),
        "bytes" => ExprKind::Type(Kinds::BYTES),
        "uint" => range(Kinds::INT, Number::int(0), None),
        "rune" => unsigned(char::MAX.into()),
        "int8" | "int16" | "int32" | "int64" | "int128" => signed(i128::MAX >> (128 - name[3..].parse::<u8>().ok()?)),
        "uint8" | "uint16" | "uint32" | "uint64" | "uint128" => {
            unsigned(u128::MAX >> (128 - name[4..].parse::<u8>().ok()?))
        }
        "float32" => float("-3.40282346638528859811704183484516925440e+38")?,
        "float64" => float("-1.797693134862315708145274237317043567981e+308")?,
        _ => match stdlib::member(stdlib::PREDECLARED, name)? {
            Member::Function(id) => ExprKind::Function(id),
            Member::Constant(_) => return None,
        },
    })
}
