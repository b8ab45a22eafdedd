//! The order of fields in marshalled text, as in CUE 0.14, which KubeVela uses. Such text ends up in Pod templates,
//! where a different order would cause a rollout.
//!
//! Each struct that was unified into a node contributes a *run* of labels. Runs follow each other by their position in
//! the source. Operands of `&`, and runs that arrived through the same reference, are *parallel* instead: neither
//! precedes the other. Names decide whatever remains open or is contradictory.

use super::{Env, Evaluator, Node, Operand, Origin, Outcome, Term, precedence};
use crate::Selector;
use crate::syntax::ast::{Declaration, Expr, ExprKind, Field, Label, Struct};
use std::collections::{HashMap, HashSet, VecDeque};
use std::hash::{DefaultHasher, Hasher};
use std::ptr;

/// A struct that was unified into a node.
pub struct Part<'a> {
    /// A struct literal or a [`Term::Struct`].
    term: Term<'a>,
    entry: Option<&'a Expr>,
    previous: Option<&'a Part<'a>>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Position {
    Source(usize),
    /// Data from the host. KubeVela appends it to the source.
    Appended,
    /// The result of a function such as `json.Unmarshal`, which is unrelated to the source.
    Decoded,
}

struct Run<'a> {
    labels: Vec<Selector<'a>>,
    position: Position,
    is_dynamic: bool,
    is_operand: bool,
}

/// The contributions of the declarations to the fields of a node. Conjuncts are ranked in the order of those fields.
#[derive(Default)]
struct Usage<'a> {
    /// The labels that each dynamic field has produced.
    labels: HashMap<*const Field, VecDeque<Selector<'a>>>,
    /// The rank and the entry of the last conjunct from each declaration.
    fields: HashMap<*const Field, (usize, Option<&'a Expr>)>,
    /// The rank of the last conjunct that arrived through each reference.
    references: HashMap<*const Expr, usize>,
}

impl<'a> Evaluator<'a> {
    #[inline]
    pub(super) fn record_part(&self, node: &'a Node<'a>, term: Term<'a>, origin: Origin<'a>) {
        node.parts.set(Some(self.alloc(Part { term, entry: origin.entry, previous: node.parts.get() })));
    }

    /// Returns the same as [`Self::data`], with fields in the order for marshalling.
    pub fn ordered_data(&self, operand: Operand<'a>) -> Outcome<'a, Term<'a>> {
        let data = self.data(operand)?;
        if let Operand::Node(node) = operand { self.arrange(data, node) } else { Ok(data) }
    }

    fn arrange(&self, data: Term<'a>, node: &'a Node<'a>) -> Outcome<'a, Term<'a>> {
        if matches!(data, Term::Atom(_)) {
            return Ok(data);
        }
        self.expand(node);
        let node = self.preferred(original(node)).or_else(|_| self.preferred(node))?;
        let child =
            |label, data| self.child(node, label).map_or(Ok(data), |child| self.nested(|| self.arrange(data, child)));
        Ok(match data {
            Term::List(items) => {
                let items = items.iter().enumerate().map(|(index, &item)| child(Selector::Index(index), item));
                Term::List(self.slice(&items.collect::<Outcome<'a, Vec<_>>>()?))
            }
            Term::Struct(fields) => {
                let fields = fields.iter().map(|&(name, value)| Ok((name, child(Selector::Field(name), value)?)));
                let mut fields = fields.collect::<Outcome<'a, Vec<_>>>()?;
                if fields.len() > 1 {
                    let ranks = self.ranks(node)?;
                    fields.sort_by_cached_key(|&(name, _)| ranks.get(&Selector::Field(name)));
                }
                Term::Struct(self.slice(&fields))
            }
            _ => data,
        })
    }

    /// Returns the place of each label in the output.
    fn ranks(&self, node: &'a Node<'a>) -> Outcome<'a, HashMap<Selector<'a>, usize>> {
        let mut labels: Vec<_> = node.fields.iter().filter_map(|field| field.label).collect();
        labels.sort_by_key(|label| match *label {
            Selector::Field(name) | Selector::Definition(name) | Selector::Hidden(name) => name,
            Selector::Index(_) => "",
        });
        let numbers: HashMap<_, _> = labels.iter().copied().zip(0..).collect();
        let mut runs = self.runs(node)?;
        runs.sort_by_key(|run| (run.position, run.is_dynamic));
        let mut pairs = Vec::new();
        for related in runs.chunk_by(|a, b| (a.position == Position::Decoded) == (b.position == Position::Decoded)) {
            self.constrain(related, &numbers, &mut pairs)?;
        }
        Ok(precedence::sort(labels.len(), &pairs).into_iter().map(|number| labels[number]).zip(0..).collect())
    }

    /// Adds the pairs of labels that sorted runs put in order.
    fn constrain(
        &self,
        runs: &[Run<'a>],
        numbers: &HashMap<Selector<'a>, usize>,
        pairs: &mut Vec<(usize, usize)>,
    ) -> Outcome<'a, ()> {
        let is_parallel = |tie: &[Run<'a>]| !matches!(tie, [Run { is_operand: false, .. }]);
        let ties: Vec<_> = runs.chunk_by(|a, b| a.position == b.position && !b.is_dynamic).collect();
        let (mut ends, mut placed_by) = (Vec::new(), vec![None; numbers.len()]);
        for stage in ties.chunk_by(|a, b| is_parallel(a) && is_parallel(b)) {
            let starts = std::mem::take(&mut ends);
            for run in stage.iter().copied().flatten() {
                self.charge(starts.len() + run.labels.len())?;
                self.reserve(4 * size_of_val(&pairs[..]) + size_of_val(&ends[..]))?;
                let mut last = starts.clone();
                for &label in run.labels.iter().filter_map(|label| numbers.get(label)) {
                    // Only a parallel run constrains a label for a second time.
                    if placed_by[label].is_none_or(|other| is_parallel(stage[0]) && !ptr::eq(other, run)) {
                        placed_by[label] = Some(ptr::from_ref(run));
                        pairs.extend(last.drain(..).map(|before| (before, label)));
                        last.push(label);
                    }
                }
                ends.extend(last);
            }
            ends.sort_unstable();
            ends.dedup();
        }
        Ok(())
    }

    fn runs(&self, node: &'a Node<'a>) -> Outcome<'a, Vec<Run<'a>>> {
        let parts: Vec<_> = std::iter::successors(node.parts.get(), |part| part.previous).collect();
        let operands = operands(node, &parts);
        let is_operand = |expr: &Expr| operands.contains(&ptr::from_ref(expr));
        let (mut usage, mut bodies, mut runs) = (Usage::of(node), HashSet::new(), Vec::new());
        let mut instances = HashSet::new();
        for part in parts.into_iter().rev() {
            if let Term::Struct(fields) = part.term {
                let reference = part.entry.filter(|entry| entry.is_reference());
                let own = if part.entry.is_some() { Position::Decoded } else { Position::Appended };
                runs.push(Run {
                    labels: fields.iter().map(|field| Selector::Field(field.0)).collect(),
                    position: reference.map_or(own, |reference| Position::Source(reference.at)),
                    is_dynamic: false,
                    is_operand: reference.is_some_and(is_operand),
                });
            }
            let Some((expr, literal, env)) = part.literal() else { continue };
            self.charge(1 + literal.declarations.len())?;
            if !instances.insert(instance(expr, env)) {
                continue;
            }
            // The named fields of a comprehension form one run for all iterations.
            let (named, others): (Vec<_>, Vec<_>) = literal.declarations.iter().partition(|declaration| {
                literal.comprehension.is_some()
                    && matches!(declaration, Declaration::Field(field) if matches!(field.label, Label::Named(_)))
            });
            let scope = env.up(literal.comprehension.unwrap_or(0));
            if !named.is_empty() && bodies.insert(instance(expr, scope)) {
                runs.push(usage.run(expr, &named, is_operand));
            }
            if named.is_empty() || others.iter().any(|other| usage.last(other).is_some()) {
                runs.push(usage.run(expr, &others, is_operand));
            }
        }
        Ok(runs)
    }
}

impl<'a> Part<'a> {
    fn literal(&self) -> Option<(&'a Expr, &'a Struct, &'a Env<'a>)> {
        let Term::Expr(expr, env) = self.term else { return None };
        Some((expr, expr.as_struct()?, env))
    }
}

impl<'a> Usage<'a> {
    fn of(node: &'a Node<'a>) -> Self {
        let (mut usage, mut instances) = (Usage::default(), HashSet::new());
        let conjuncts = node.fields.iter().flat_map(|field| field.conjuncts.iter().map(|own| (field.label, own)));
        for (rank, (label, conjunct)) in conjuncts.enumerate() {
            if matches!(conjunct.term, Term::Expr(expr, env) if !instances.insert((label, instance(expr, env)))) {
                continue;
            }
            let reference = conjunct.origin.entry.filter(|entry| entry.is_reference());
            usage.references.extend(reference.map(|reference| (ptr::from_ref(reference), rank)));
            if let Some(field) = conjunct.field {
                usage.fields.insert(field, (rank, reference));
                if matches!(field.label, Label::Dynamic(_)) {
                    usage.labels.entry(field).or_default().extend(label);
                }
            }
        }
        usage
    }

    /// Returns the rank, the source offset and the reference of the last contribution of a declaration.
    fn last(&self, declaration: &'a Declaration) -> Option<(usize, usize, Option<&'a Expr>)> {
        let reference = match declaration {
            Declaration::Field(field) => match *self.fields.get(&ptr::from_ref(&**field))? {
                (rank, None) => return Some((rank, field.span.start, None)),
                (_, Some(reference)) => reference,
            },
            Declaration::Embedding(expr) => expr,
            _ => return None,
        };
        Some((*self.references.get(&ptr::from_ref(reference))?, reference.at, Some(reference)))
    }

    /// Returns the run of some declarations of a literal. The one that contributed last gives it its position.
    fn run(&mut self, literal: &Expr, declarations: &[&'a Declaration], is_operand: impl Fn(&Expr) -> bool) -> Run<'a> {
        let last = declarations.iter().filter_map(|declaration| self.last(declaration)).max_by_key(|last| last.0);
        let (_, at, reference) = last.unwrap_or((0, literal.at, None));
        let is_operand = is_operand(literal) || reference.is_some_and(is_operand);
        let mut run = Run { labels: Vec::new(), position: Position::Source(at), is_dynamic: false, is_operand };
        for declaration in declarations {
            let Declaration::Field(field) = declaration else { continue };
            if let Label::Named(name) = &field.label {
                run.labels.push(name.selector());
            } else if let Some(labels) = self.labels.get_mut(&ptr::from_ref(&**field)) {
                run.labels.extend(labels.pop_front());
                run.is_dynamic = true;
            }
        }
        run
    }
}

/// Identifies an expression in its scopes. One that reaches a node by several references counts only once.
fn instance<'a>(expr: &Expr, env: &'a Env<'a>) -> (*const Expr, u64) {
    let mut hasher = DefaultHasher::new();
    std::iter::successors(Some(env), |env| env.outer).for_each(|env| ptr::hash(env.node, &mut hasher));
    (expr, hasher.finish())
}

/// Returns the operands of each `&` that is declared for a node or embedded in one of its parts.
fn operands<'a>(node: &'a Node<'a>, parts: &[&Part<'a>]) -> HashSet<*const Expr> {
    let declared = node.conjuncts.iter().filter_map(|conjunct| match conjunct.term {
        Term::Expr(expr, _) => Some(expr),
        _ => None,
    });
    let declarations = parts.iter().filter_map(|part| part.literal()).flat_map(|(_, literal, _)| &literal.declarations);
    let embedded = declarations.filter_map(|declaration| match declaration {
        Declaration::Embedding(expr) => Some(expr),
        _ => None,
    });
    let (mut pending, mut operands) = (Vec::from_iter(declared.chain(embedded)), HashSet::new());
    while let Some(expr) = pending.pop() {
        if let ExprKind::Conjunction(all) = &expr.kind {
            pending.extend(all.iter().filter(|&operand| operands.insert(ptr::from_ref(operand))));
        }
    }
    operands
}

/// Returns the field that a node merely refers to, and whose order it therefore has, or else the node itself.
pub fn original<'a>(node: &'a Node<'a>) -> &'a Node<'a> {
    let (mut original, mut current) = (node, node);
    for (target, _) in node.targets.iter() {
        let is_in_file = || target.containers().last().is_some_and(|root| root.parent.is_none());
        match current.conjuncts.last().filter(|_| current.conjuncts.len() == 1).map(|only| only.term) {
            Some(Term::Expr(expr, _)) if expr.is_reference() && !is_in_file() => {}
            Some(Term::Expr(expr, _)) if expr.is_reference() => original = target,
            Some(Term::Node(_)) => original = target,
            _ => break,
        }
        current = target;
    }
    original
}
