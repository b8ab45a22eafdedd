//! The parameters that a template refers to.

use super::template::{PermitTemplate, RESERVED};
use std::cell::RefCell;
use std::collections::BTreeSet;
use template::{Tree, fast};

/// Returns the names of the top-level parameters that a template's objects and context use.
pub(crate) fn used_parameters(template: &PermitTemplate) -> BTreeSet<String> {
    let mut names = context_parameters(template);
    for block in &template.blocks {
        let flat = block.targets.iter().flat_map(Tree::root_fields).filter_map(|path| path.first());
        let structured = block.template.iter().flat_map(|text| text.root_fields()).filter_map(|path| match path {
            [root, name, ..] if root == "params" => Some(name),
            _ => None,
        });
        names.extend(flat.chain(structured).cloned());
    }
    names.retain(|name| name != RESERVED && template.context.iter().all(|(index, _)| index != name));
    names
}

fn context_parameters(template: &PermitTemplate) -> BTreeSet<String> {
    let names = RefCell::new(BTreeSet::new());
    let note = |path: &str| -> Option<String> {
        names.borrow_mut().extend(path.split('.').find(|part| !part.is_empty()).map(str::to_owned));
        None
    };
    for (_, it) in &template.context {
        fast::tree(
            &object::Value::Array(vec![
                it.name.clone().into(),
                it.namespace.clone().into(),
                it.selector.clone().unwrap_or_default(),
            ]),
            &note,
        );
    }
    names.into_inner()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_found_in_targets_templates_and_the_context() {
        let object = object::yaml::parse(
            b"spec:
  context: {resources: [{apiVersion: v1, kind: ConfigMap, name: '{{ a.x }}', index: maps}]}
  resources:
  - targets: [{kind: '{{ .b.x }}{{ .maps }}', data: {'{{ .c }}': '{{ .request.username }}'}}]
    template: '{{ .params.d }}{{ .context.resources }}'",
        )
        .unwrap();
        let names = used_parameters(&PermitTemplate::read(&object).unwrap());
        assert_eq!(Vec::from_iter(names), ["a", "b", "c", "d"]);
    }
}
