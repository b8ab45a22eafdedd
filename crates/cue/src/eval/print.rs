//! Values in CUE syntax, on one line.

use super::constraint::Test;
use super::fault::Summary;
use super::{Check, Evaluator, Node, Operand, Outcome, Shape};
use crate::{Kinds, Presence};

impl<'a> Evaluator<'a> {
    /// Prints a value. The rest is elided once the text exceeds `limit` bytes.
    pub fn print(&self, node: &'a Node<'a>, limit: usize) -> String {
        let mut printer = Printer { evaluator: self, out: String::new(), limit };
        if printer.value(node).is_err() {
            printer.out.push_str("...");
        }
        printer.out
    }

    /// Summarizes an operand for an error message, without evaluating anything.
    pub fn describe(&self, operand: Operand<'a>) -> String {
        match operand {
            Operand::Atom(atom) => Summary::Atom(atom),
            Operand::Node(node) => node.atom.get().map_or(Summary::Kinds(operand.kinds()), Summary::Atom),
        }
        .to_string()
    }

    pub(super) fn describe_check(&self, check: &Check<'a>) -> String {
        let arguments: Vec<_> = check.arguments.iter().map(|&argument| self.describe(argument)).collect();
        match check.test {
            Test::Bound(_) => format!("{}{}", check.name(), arguments.concat()),
            Test::Validator(_) => format!("{}({})", check.name(), arguments.join(", ")),
        }
    }

    /// Returns the constraint on further items of an open list.
    pub fn element(&self, list: &'a Node<'a>) -> Option<&'a Node<'a>> {
        (list.shape.get() == Shape::OpenList).then(|| self.temporary(Some(list), list.each(|details| &details.rest)))
    }
}

struct Printer<'a, 'e> {
    evaluator: &'e Evaluator<'a>,
    out: String,
    limit: usize,
}

impl<'a> Printer<'a, '_> {
    fn write(&mut self, text: &str) -> Outcome<'a, ()> {
        self.evaluator.charge_memory(text.len())?;
        self.out.push_str(text);
        Ok(())
    }

    fn value(&mut self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        let evaluator = self.evaluator;
        let Ok(node) = evaluator.valid(node) else { return self.write("_|_") };
        if !node.disjuncts().is_empty() {
            let marked = |is_default| if is_default { "*" } else { "" }.to_owned();
            self.sequence(["", " | ", ""], node.disjuncts().iter().map(|one| (marked(one.is_default), one.node)))
        } else if let Some(atom) = node.atom.get() {
            self.write(&atom.to_string())
        } else if node.is_list() {
            let rest = evaluator.element(node).map(|element| ("...".to_owned(), element));
            self.sequence(["[", ", ", "]"], node.items().map(|item| (String::new(), item)).chain(rest))
        } else if node.is_struct() {
            self.structure(node)
        } else {
            let implied = node.checks().fold(Kinds::ANY, |kinds, check| kinds & check.kinds());
            let mut parts: Vec<_> = node.checks().map(|check| evaluator.describe_check(check)).collect();
            parts.dedup();
            if parts.is_empty() || implied != node.kinds.get() {
                parts.insert(0, node.kinds.get().to_string());
            }
            self.write(&parts.join(" & "))
        }
    }

    fn structure(&mut self, node: &'a Node<'a>) -> Outcome<'a, ()> {
        let evaluator = self.evaluator;
        let fields = node.fields.iter().filter_map(|field| {
            let mark = match field.presence.get()? {
                Presence::Regular => "",
                Presence::Required => "!",
                Presence::Optional => "?",
            };
            Some((format!("{}{mark}: ", field.label?), field))
        });
        let limit = self.limit;
        let patterns = node.each(|details| &details.patterns).map(|pattern| {
            let value = evaluator.temporary(Some(node), []);
            value.conjuncts.push(evaluator.bump, evaluator.pattern_conjunct(pattern, value));
            let filter = pattern.filter.map_or_else(|| "string".to_owned(), |filter| evaluator.print(filter, limit));
            (format!("[{filter}]: "), value)
        });
        evaluator.nested(|| self.sequence(["{", ", ", "}"], fields.chain(patterns)))
    }

    fn sequence(
        &mut self,
        [open, separator, close]: [&str; 3],
        parts: impl Iterator<Item = (String, &'a Node<'a>)>,
    ) -> Outcome<'a, ()> {
        self.write(open)?;
        for (index, (prefix, node)) in parts.enumerate() {
            self.write(if index == 0 { "" } else { separator })?;
            if self.out.len() > self.limit {
                self.write("...")?;
                break;
            }
            self.write(&prefix)?;
            self.evaluator.nested(|| self.value(node))?;
        }
        self.write(close)
    }
}
