//! Adding one term to a node. Whatever needs the value of another node becomes a task.

use super::closedness::Role;
use super::disjunction::Alternatives;
use super::fault::{Message, Site, Summary};
use super::node::Pattern;
use super::schedule::Work;
use super::seq::Seq;
use super::term::{Frame, Locals};
use super::{Atom, Binding, Class, Conjunct, Env, Evaluator, Fault, Node, Origin, Outcome, Place, Shape, Term};
use crate::syntax::ast::{Declaration, Expr, ExprKind, Field, Item, Label, List, Struct};
use crate::{Kinds, Presence, Selector};

impl<'a> Evaluator<'a> {
    pub(super) fn add(&self, place: Place<'a>, term: Term<'a>, origin: Origin<'a>) -> Outcome<'a, ()> {
        let node = place.node;
        match term {
            Term::Expr(expr, env) => self.add_expr(&Frame { node, env, origin }, expr),
            Term::Atom(atom) => self.add_atom(place, atom),
            Term::Node(target) => self.nested(|| self.add_reference(place, target, origin, false)),
            Term::Struct(fields) => {
                self.record_part(node, term, origin);
                self.add_shape(place, Shape::Struct, origin)?;
                fields.iter().try_for_each(|&(name, value)| {
                    self.add_field(place, Selector::Field(name), Presence::Regular, origin.conjunct(value))
                })
            }
            Term::List(items) | Term::OpenList(items) => {
                let rest = matches!(term, Term::OpenList(_)).then_some(Term::TOP);
                self.add_items(place, items, rest, origin)
            }
            Term::Conjunction(terms) => terms.iter().try_for_each(|&term| self.add(place, term, origin)),
            Term::Disjunction(terms) => self.add_disjunction(place, Alternatives::Computed(terms), origin),
            Term::Check(check) => self.add_check(place, check),
            Term::Fault(fault) => Err(fault),
            Term::Fill(&([], value)) => self.add(place, Term::Node(value), origin),
            Term::Fill(&([label, path @ ..], value)) => {
                let inner = Term::Fill(self.alloc((path, value)));
                let Selector::Index(index) = *label else {
                    return self.add_field(place, *label, Presence::Regular, origin.conjunct(inner));
                };
                self.reserve(index.saturating_mul(size_of::<Node<'_>>()))?;
                let items: Vec<_> = std::iter::repeat_n(Term::TOP, index).chain([inner]).collect();
                self.add_items(place, &items, Some(Term::TOP), origin)
            }
        }
    }

    fn add_expr(&self, frame: &Frame<'a>, expr: &'a Expr) -> Outcome<'a, ()> {
        let (node, place) = (frame.node, frame.place(expr));
        match &expr.kind {
            ExprKind::Literal(literal) => self.add_atom(place, literal.into()),
            ExprKind::Type(kinds) => self.narrow(place, Summary::Kinds(*kinds)),
            ExprKind::Struct(literal) => {
                self.record_part(node, Term::Expr(expr, frame.env), frame.origin);
                self.nested(|| self.add_struct(frame, place, literal))
            }
            ExprKind::List(list) if list.items.iter().all(|item| matches!(item, Item::Value(_))) => {
                self.add_list(frame, place, list)
            }
            ExprKind::List(_) => {
                self.narrow(place, Summary::Kinds(Kinds::LIST))?;
                self.defer(node, frame.origin, Work::Expr(expr, frame.env))
            }
            ExprKind::Conjunction(parts) => {
                self.nested(|| parts.iter().try_for_each(|part| self.add_expr(frame, part)))
            }
            ExprKind::Disjunction(alternatives) => {
                self.add_disjunction(place, Alternatives::Written(alternatives, frame.env), frame.origin)
            }
            ExprKind::Alias(_, value) => self.add_expr(&Frame { env: self.bind(frame.env, node), ..*frame }, value),
            ExprKind::Close(value) => {
                self.narrow(place, Summary::Kinds(Kinds::STRUCT))?;
                let origin = self.enter(frame.origin, Role::Close, node);
                self.nested(|| self.add_expr(&Frame { origin, ..*frame }, value))
            }
            _ => self.defer(node, frame.origin, Work::Expr(expr, frame.env)),
        }
    }

    /// Opens a scope whose names refer to `node`.
    pub fn bind(&self, outer: &'a Env<'a>, node: &'a Node<'a>) -> &'a Env<'a> {
        self.alloc(Env { outer: Some(outer), node, binding: Binding::Node })
    }

    /// Returns the conflict between what is known about a node and `value`, if there is one.
    pub(super) fn mismatch(&self, place: Place<'a>, value: Summary<'a>) -> Option<&'a Fault<'a>> {
        let node = place.node;
        let known = node.atom.get().map_or(Summary::Kinds(node.kinds.get()), Summary::Atom);
        let mut is_compatible = node.kinds.get().intersects(value.kinds());
        if let (Summary::Atom(a), Summary::Atom(b)) = (known, value) {
            self.count(a.cost());
            is_compatible &= a.equals(b);
        }
        (!is_compatible).then(|| {
            let (message, sites) = (Message::Mismatch(known, value), [node.site.get(), place.site]);
            self.alloc(Fault { class: Class::Conflict, node: Some(node), message, sites })
        })
    }

    pub(super) fn narrow(&self, place: Place<'a>, value: Summary<'a>) -> Outcome<'a, ()> {
        self.count(1);
        if let Some(fault) = self.mismatch(place, value) {
            return Err(fault);
        }
        let kinds = place.node.kinds.get() & value.kinds();
        if place.node.kinds.replace(kinds) != kinds {
            place.node.site.set(place.site);
        }
        Ok(())
    }

    pub(super) fn add_atom(&self, place: Place<'a>, atom: Atom<'a>) -> Outcome<'a, ()> {
        self.narrow(place, Summary::Atom(atom))?;
        if place.node.atom.get().is_none() {
            place.node.atom.set(Some(atom));
            place.node.site.set(place.site);
            place.node.is_grounded.set(true);
        }
        Ok(())
    }

    fn add_shape(&self, place: Place<'a>, shape: Shape, origin: Origin<'a>) -> Outcome<'a, ()> {
        let node = place.node;
        match shape {
            Shape::Unknown | Shape::Braces => {}
            Shape::Struct => self.narrow(place, Summary::Kinds(Kinds::STRUCT))?,
            Shape::OpenList | Shape::ClosedList => self.narrow(place, Summary::Kinds(Kinds::LIST))?,
        }
        node.shape.set(node.shape.get().max(shape));
        if shape >= Shape::Struct && !origin.is_recursive {
            node.is_grounded.set(true);
        }
        if let Some(group) = origin.group.filter(|_| matches!(shape, Shape::Braces | Shape::Struct))
            && node.groups.last().is_none_or(|last| !std::ptr::eq(last, group))
        {
            node.groups.push(self.bump, group);
        }
        Ok(())
    }

    fn add_struct(&self, frame: &Frame<'a>, place: Place<'a>, literal: &'a Struct) -> Outcome<'a, ()> {
        if let [Declaration::Embedding(value)] = &literal.declarations[..] {
            return self.add_expr(&Frame { env: self.bind(frame.env, frame.node), ..*frame }, value);
        }
        if !literal.embeds {
            self.add_shape(place, Shape::Struct, frame.origin)?;
            return self.add_declarations(frame, literal);
        }
        let origin = self.enter(frame.origin, Role::Host, frame.node);
        self.add_shape(place, Shape::Braces, origin)?;
        self.add_declarations(&Frame { origin, ..*frame }, literal)
    }

    /// Adds the content of a struct literal, or of one iteration of a comprehension.
    pub(super) fn add_declarations(&self, frame: &Frame<'a>, literal: &'a Struct) -> Outcome<'a, ()> {
        let Frame { node, origin, .. } = *frame;
        let has_locals = literal.declarations.iter().any(|declaration| match declaration {
            Declaration::Field(field) => field.alias.is_some(),
            other => matches!(other, Declaration::Let(..)),
        });
        let locals = || Binding::Struct(self.alloc(Locals { literal, origin, lets: Seq::default() }));
        let binding = if has_locals { locals() } else { Binding::Node };
        let env = self.alloc(Env { outer: Some(frame.env), node, binding });
        let frame = &Frame { env, ..*frame };
        self.charge(literal.declarations.len())?;
        for declaration in &literal.declarations {
            match declaration {
                Declaration::Field(field) => match &field.label {
                    Label::Named(name) => self.add_declared_field(frame, field, name.selector())?,
                    Label::Dynamic(label) => self.defer(node, origin, Work::DynamicField(field, label, env))?,
                    Label::Pattern(filter) => self.defer(node, origin, Work::Pattern(field, filter, env))?,
                },
                Declaration::Ellipsis | Declaration::Embedding(Expr { kind: ExprKind::Type(Kinds::ANY), .. }) => {
                    self.details(node).ellipses.push(self.bump, origin.group);
                }
                Declaration::Embedding(value) => {
                    self.add_expr(&Frame { origin: self.enter(origin, Role::Embedding, node), ..*frame }, value)?;
                }
                Declaration::Comprehension(comprehension) => {
                    self.reserve_fields(node, &comprehension.body);
                    self.defer(node, origin, Work::Comprehension(comprehension, env))?;
                }
                Declaration::Let(..) => {}
            }
        }
        Ok(())
    }

    /// Gives the fields in the body of a comprehension their place in source order.
    fn reserve_fields(&self, node: &'a Node<'a>, body: &'a Expr) {
        for declaration in body.as_struct().into_iter().flat_map(|body| &body.declarations) {
            self.count(1);
            match declaration {
                Declaration::Field(field) => {
                    if let Label::Named(name) = &field.label {
                        self.reserve_field(node, name.selector());
                    }
                }
                Declaration::Comprehension(inner) => self.reserve_fields(node, &inner.body),
                _ => {}
            }
        }
    }

    pub(super) fn add_declared_field(
        &self,
        frame: &Frame<'a>,
        field: &'a Field,
        label: Selector<'a>,
    ) -> Outcome<'a, ()> {
        let env = match field.key_alias {
            Some(_) => self.bind(frame.env, self.reserve_field(frame.node, label)),
            None => frame.env,
        };
        let conjunct = Conjunct { field: Some(field), ..frame.origin.conjunct(Term::Expr(&field.value, env)) };
        let place = Place { node: frame.node, site: Some(Site { env, at: field.span.start }) };
        self.add_field(place, label, field.presence, conjunct)
    }

    fn add_field(
        &self,
        place: Place<'a>,
        label: Selector<'a>,
        presence: Presence,
        conjunct: Conjunct<'a>,
    ) -> Outcome<'a, ()> {
        self.charge(1)?;
        let node = place.node;
        let field = self.reserve_field(node, label);
        if presence == Presence::Regular {
            if field.name().is_some() && node.shape.get() != Shape::Struct {
                self.add_shape(place, Shape::Struct, conjunct.origin)?;
            }
            if field.is_assumed_absent.get() {
                let message = Message::Field("cycle: a condition depends on the absence of the field it adds", label);
                return Err(self.fault(Class::Conflict, place, message));
            }
        }
        let before = field.presence.get();
        field.presence.set(Some(before.map_or(presence, |before| before.min(presence))));
        if before.is_none() {
            node.each(|details| &details.patterns).try_for_each(|pattern| self.apply_pattern(pattern, field))?;
        }
        self.add_conjunct(field, conjunct)
    }

    pub(super) fn add_pattern(&self, frame: &Frame<'a>, field: &'a Field, filter: &'a Expr) -> Outcome<'a, ()> {
        let filter = match filter.kind {
            ExprKind::Type(Kinds::STRING | Kinds::ANY) => None,
            _ => Some(self.valid(self.inline(frame, Term::Expr(filter, frame.env)))?),
        };
        let pattern = self.alloc(Pattern { filter, field, frame: *frame });
        self.details(frame.node).patterns.push(self.bump, pattern);
        frame.node.declared_fields().try_for_each(|field| self.apply_pattern(pattern, field))
    }

    pub(super) fn pattern_matches(&self, pattern: &Pattern<'a>, name: &'a str) -> bool {
        pattern.filter.is_none_or(|filter| self.admits(filter, Atom::String(name)))
    }

    /// Returns the conjunct that a pattern contributes to `field`.
    pub fn pattern_conjunct(&self, pattern: &Pattern<'a>, field: &'a Node<'a>) -> Conjunct<'a> {
        let Frame { env, origin, .. } = pattern.frame;
        let env = if pattern.field.key_alias.is_some() { self.bind(env, field) } else { env };
        Conjunct { field: Some(pattern.field), ..origin.conjunct(Term::Expr(&pattern.field.value, env)) }
    }

    fn apply_pattern(&self, pattern: &Pattern<'a>, field: &'a Node<'a>) -> Outcome<'a, ()> {
        self.charge(1)?;
        if field.name().is_some_and(|name| self.pattern_matches(pattern, name)) {
            self.add_conjunct(field, self.pattern_conjunct(pattern, field))?;
        }
        Ok(())
    }

    pub(super) fn add_list(&self, frame: &Frame<'a>, place: Place<'a>, list: &'a List) -> Outcome<'a, ()> {
        let (mut items, mut origin) = (Vec::with_capacity(list.items.len()), frame.origin);
        for item in &list.items {
            match item {
                Item::Value(value) => items.push(Term::Expr(value, frame.env)),
                Item::Comprehension(comprehension) => {
                    self.iterate(frame, &comprehension.clauses, &mut |iteration| {
                        origin.is_recursive &= iteration.origin.is_recursive;
                        items.push(Term::Expr(&comprehension.body, iteration.env));
                    })?;
                }
            }
        }
        self.add_items(place, &items, list.rest.as_deref().map(|rest| Term::Expr(rest, frame.env)), origin)
    }

    fn add_items(
        &self,
        place: Place<'a>,
        terms: &[Term<'a>],
        rest: Option<Term<'a>>,
        origin: Origin<'a>,
    ) -> Outcome<'a, ()> {
        let node = place.node;
        let (known, given) = (node.item_count(), terms.len());
        if (given > known && node.shape.get() == Shape::ClosedList) || (given < known && rest.is_none()) {
            let fault = self.conflict(place, format_args!("incompatible list lengths ({known} and {given})"));
            return Err(self.alloc(Fault { sites: [node.site.get(), place.site], ..*fault }));
        }
        self.add_shape(place, if rest.is_some() { Shape::OpenList } else { Shape::ClosedList }, origin)?;
        let details = self.details(node);
        for (item, &term) in details.items.iter().zip(terms.iter().chain(rest.iter().cycle())) {
            self.charge(1)?;
            self.add_conjunct(item, origin.conjunct(term))?;
        }
        for (index, &term) in terms.iter().enumerate().skip(known) {
            self.charge(1 + details.rest.len())?;
            let item = self.alloc(Node::new(Some(node), Some(Selector::Index(index)), None));
            item.conjuncts.push(self.bump, origin.conjunct(term));
            details.rest.iter().for_each(|conjunct| item.conjuncts.push(self.bump, conjunct));
            details.items.push(self.bump, item);
        }
        if let Some(rest) = rest {
            details.rest.push(self.bump, origin.conjunct(rest));
        }
        Ok(())
    }
}
