//! The fields of the data that a template refers to.

use crate::Template;
use crate::node::{Kind, List, Node, Pipe};

impl Template {
    /// Returns the paths, such as `["a", "b"]` for `.a.b` or `$.a.b`, that the template reads from the root of its data.
    /// Fields that it reaches through a variable, a function or a nested template are not included.
    #[doc(hidden)]
    pub fn root_fields(&self) -> Vec<&[String]> {
        let mut fields = Fields(Vec::new());
        if let Some(list) = self.set.get(&self.name) {
            fields.list(list, Dot::Root);
        }
        fields.0
    }
}

/// The value of `.`.
#[derive(Clone, Copy, PartialEq)]
enum Dot {
    Root,
    Other,
}

struct Fields<'t>(Vec<&'t [String]>);

impl<'t> Fields<'t> {
    fn list(&mut self, list: &'t List, dot: Dot) {
        list.nodes.iter().for_each(|node| self.node(node, dot));
    }

    fn pipe(&mut self, pipe: &'t Pipe, dot: Dot) {
        pipe.commands.iter().flat_map(|command| &command.args).for_each(|node| self.node(node, dot));
    }

    fn node(&mut self, node: &'t Node, dot: Dot) {
        match &node.kind {
            Kind::Action(pipe) | Kind::Template(_, Some(pipe)) => self.pipe(pipe, dot),
            Kind::Pipe(pipe) => self.pipe(pipe, dot),
            Kind::Chain(node, _) => self.node(node, dot),
            Kind::If(branch) | Kind::With(branch) | Kind::Range(branch) => {
                self.pipe(&branch.pipe, dot);
                self.list(&branch.list, if matches!(node.kind, Kind::If(_)) { dot } else { Dot::Other });
                branch.otherwise.iter().for_each(|list| self.list(list, dot));
            }
            Kind::Field(path) if dot == Dot::Root => self.0.push(path),
            Kind::Variable(names) => match names.split_first() {
                Some((variable, path)) if variable == "$" && !path.is_empty() => self.0.push(path),
                _ => {}
            },
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Functions, Template};

    #[test]
    fn only_fields_of_the_root_are_reported() {
        let text = "{{ .a.b | upper }}{{ if .c }}{{ (.d).x }}{{ end }}{{ range $i := .e }}{{ .x }}{{ $i.x }}{{ $.f }}{{ else }}{{ .g }}{{ end }}";
        let template = Template::parse("t", text, Functions::Sprig).unwrap();
        let paths: Vec<String> = template.root_fields().iter().map(|path| path.join(".")).collect();
        assert_eq!(paths, ["a.b", "c", "d", "e", "f", "g"]);
    }
}
