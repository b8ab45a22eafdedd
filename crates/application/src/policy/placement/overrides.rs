//! The `override` and `replication` policies, which change the components that a `deploy` step applies.

use object::{Map, Value};
use regexp::Regexp;

use super::{Error, Policy};
use crate::api::semantics::Semantics;
use crate::api::spec::{Attached, Component, list, text, texts};

/// Returns the components after the override policies, in their order, and then the replication policies.
///
/// # Errors
///
/// If an override has no properties, an unknown field, or a name that is not a regular expression.
pub fn overridden(all: Vec<Component>, policies: &[Policy]) -> Result<Vec<Component>, String> {
    Ok(overridden_under(Semantics::V0_3, all, policies)?)
}

/// Like [`overridden`], with the meaning of a release.
pub(crate) fn overridden_under(
    semantics: Semantics,
    all: Vec<Component>,
    policies: &[Policy],
) -> Result<Vec<Component>, Error> {
    apply(all, policies, semantics, &mut Vec::new())
}

/// Like [`overridden`]. `warnings` receives the parts of the policies whose effect is probably unintended.
pub(crate) fn apply(
    mut all: Vec<Component>,
    policies: &[Policy],
    semantics: Semantics,
    warnings: &mut Vec<String>,
) -> Result<Vec<Component>, Error> {
    for Policy { name, properties, .. } in policies.iter().filter(|policy| policy.kind == "override") {
        let fields = properties.as_object();
        let fields = fields.ok_or_else(|| Error::NoProperties { kind: "override", policy: name.clone() })?;
        if let Some(unknown) = fields.keys().find(|key| !["components", "selector"].contains(key)) {
            return Err(Error::UnknownOverride { policy: name.clone(), key: unknown.to_owned() });
        }
        let within = |message| format!("override policy {name}: {message}");
        for patch in list(properties, &["components"]) {
            let invalid = |source| Error::Pattern { policy: name.clone(), pattern: text(patch, "name"), source };
            warnings.extend(patch_components(&mut all, patch, semantics).map_err(invalid)?.map(within));
        }
        let selector = properties.get("selector").and_then(Value::as_array);
        if selector.is_some_and(|names| !names.is_empty() || semantics == Semantics::V0_3) {
            let selector = texts(properties, "selector");
            warnings.extend(unknown_names(&selector, &all).map(within));
            all.retain(|component| selector.contains(&component.name));
        }
    }
    Ok(replicate(all, policies, semantics, warnings))
}

/// Replaces each selected component with one copy per key. The copies of several policies add up.
fn replicate(
    mut all: Vec<Component>,
    policies: &[Policy],
    semantics: Semantics,
    warnings: &mut Vec<String>,
) -> Vec<Component> {
    let (mut replaced, mut copies) = (Vec::new(), Vec::new());
    for Policy { name, properties, .. } in policies.iter().filter(|policy| policy.kind == "replication") {
        let within = |message| format!("replication policy {name}: {message}");
        let (keys, selector) = (texts(properties, "keys"), texts(properties, "selector"));
        if selector.is_empty() && properties.get("keys").is_none_or(Value::is_null)
            || keys.is_empty() && semantics == Semantics::V0_2
        {
            warnings.push(within("has no keys and no effect".to_owned()));
            continue;
        }
        warnings.extend(unknown_names(&selector, &all).map(within));
        for component in all.iter().filter(|it| selector.is_empty() || selector.contains(&it.name)) {
            if keys.is_empty() {
                warnings.push(within(format!("has no keys, so component {} is not deployed", component.name)));
            }
            replaced.push(component.name.clone());
            copies.extend(keys.iter().map(|key| Component { replica_key: key.clone(), ..component.clone() }));
        }
    }
    all.retain(|component| !replaced.contains(&component.name));
    all.append(&mut copies);
    all
}

fn unknown_names<'a>(selector: &'a [String], all: &'a [Component]) -> impl Iterator<Item = String> + 'a {
    let unknown = selector.iter().filter(|name| all.iter().all(|component| component.name != **name));
    unknown.map(|name| format!("selector: component {name} not found"))
}

/// Applies one entry of an override's `components`. Returns a warning if it matches more or less than it seems to.
fn patch_components(
    all: &mut Vec<Component>,
    patch: &Value,
    semantics: Semantics,
) -> Result<Option<String>, regexp::Error> {
    let (name, kind) = (text(patch, "name"), text(patch, "type"));
    if name.is_empty() {
        all.iter_mut().filter(|it| kind.is_empty() || it.kind == kind).for_each(|it| merge_component(it, patch));
        return Ok(None);
    }
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let is_literal = name.chars().all(is_plain);
    // Any other character matched nothing in release 0.2, so such a name is always a regular expression.
    let is_glob = semantics == Semantics::V0_2 && name.chars().all(|c| is_plain(c) || c == '*');
    let expression = match is_glob {
        true => format!("^{}$", name.replace('.', r"\.")),
        // As in KubeVela, the expression is not anchored.
        false => name.clone(),
    };
    let pattern = Regexp::new(&expression.replace('*', ".*"))?;
    let mut matched = Vec::new();
    for component in all.iter_mut().filter(|component| pattern.is_match(&component.name)) {
        if kind.is_empty() || component.kind == kind {
            merge_component(component, patch);
        } else if is_glob {
            // The component keeps its traits and its dependencies.
            (component.kind, component.properties) = (kind.clone(), Value::Null);
            merge_component(component, patch);
        } else if !is_literal || component.name == name {
            *component = Component { name: component.name.clone(), ..new_component(patch) };
        } else {
            // KubeVela would replace `web-admin` with a second `web`, and so delete it.
            continue;
        }
        matched.push(component.name.clone());
    }
    if matched.is_empty() {
        if !is_literal || kind.is_empty() {
            return Ok(Some(format!("name {name:?} matches no component")));
        }
        all.push(new_component(patch));
    }
    matched.retain(|other| is_literal && *other != name);
    Ok((!matched.is_empty())
        .then(|| format!("name {name:?} also matches {}; use \"^{name}$\" to match it exactly", matched.join(", "))))
}

fn is_disabled(attached: &Value) -> bool {
    attached.get("disable") == Some(&Value::Bool(true))
}

fn new_component(patch: &Value) -> Component {
    let traits = list(patch, &["traits"]).iter().filter(|attached| !is_disabled(attached)).map(Attached::read);
    Component { traits: traits.collect(), ..Component::read(patch) }
}

fn merge_component(component: &mut Component, patch: &Value) {
    merge_properties(&mut component.properties, patch);
    for patch in list(patch, &["traits"]) {
        let kind = text(patch, "type");
        if is_disabled(patch) {
            component.traits.retain(|attached| attached.kind != kind);
        } else if let Some(attached) = component.traits.iter_mut().find(|attached| attached.kind == kind) {
            merge_properties(&mut attached.properties, patch);
        } else {
            component.traits.push(Attached::read(patch));
        }
    }
}

/// Merges the `properties` of a patch. Null unsets an existing property. Any other null is passed to the template,
/// because it has a meaning in types such as `labels` and `json-merge-patch`.
fn merge_properties(properties: &mut Value, patch: &Value) {
    if properties.is_null() {
        *properties = Map::new().into();
    }
    let (Some(fields), Some(changes)) =
        (properties.as_object_mut(), patch.get("properties").and_then(Value::as_object))
    else {
        return;
    };
    for (key, change) in changes.iter() {
        if !change.is_null() || fields.remove(key).is_none() {
            merge(fields.get_or_insert(key, Value::default), change);
        }
    }
}

/// Merges objects by key, and replaces every other value.
fn merge(value: &mut Value, patch: &Value) {
    match (value, patch) {
        (Value::Object(fields), Value::Object(changes)) => {
            changes.iter().for_each(|(key, change)| merge(fields.get_or_insert(key, Value::default), change));
        }
        (value, patch) => value.clone_from(patch),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{json, yaml};

    /// Returns the components as `NAME[/KEY]:TYPE{PROPERTIES}+TRAIT{PROPERTIES}`, and the warnings.
    fn result(policies: &str) -> Result<(String, String), String> {
        result_under(Semantics::V0_3, policies)
    }

    fn result_under(semantics: Semantics, policies: &str) -> Result<(String, String), String> {
        let parse = |text: &str| yaml::parse(text.as_bytes()).unwrap().as_array().unwrap().to_vec();
        let components =
            "[{name: web, type: t, properties: {a: 1, b: {c: 1}}, traits: [{type: x, properties: {k: 1}}]},
            {name: web-admin, type: t}, {name: db, type: u}]";
        let components = parse(components).iter().map(Component::read).collect();
        let policies: Vec<Policy> = parse(policies).iter().map(|policy| Policy::read(policy, 0)).collect();
        let mut warnings = Vec::new();
        let compact = |value: &Value| json::to_string(value).replace('"', "").replace("{}", "");
        let properties = |value: &Value| if value.is_null() { String::new() } else { compact(value) };
        let describe = |it: &Component| {
            let traits = it.traits.iter().map(|it| format!("+{}{}", it.kind, properties(&it.properties)));
            let name = format!("{}/{}", it.name, it.replica_key);
            let traits = traits.collect::<Vec<_>>().concat();
            format!("{}:{}{}{traits}", name.trim_end_matches('/'), it.kind, properties(&it.properties))
        };
        let all: Vec<String> = apply(components, &policies, semantics, &mut warnings)?.iter().map(describe).collect();
        Ok((all.join(" ").replace("web:t{a:1,b:{c:1}}+x{k:1}", "WEB"), warnings.join("; ")))
    }

    #[test]
    fn overrides_merge_replace_and_add_components() {
        let unchanged = "WEB web-admin:t db:u";
        for (patch, expected, warning) in [
            ("{name: ^web$, properties: {b: {d: 2}}}", "web:t{a:1,b:{c:1,d:2}}+x{k:1} web-admin:t db:u", ""),
            ("{name: ^web$, properties: {a: null, b: {c: null}}}", "web:t{b:{c:null}}+x{k:1} web-admin:t db:u", ""),
            ("{name: ^web$, properties: null, traits: [{type: x, disable: false}]}", unchanged, ""),
            (
                "{name: ^web$, traits: [{type: x, disable: true}, {type: z}]}",
                "web:t{a:1,b:{c:1}}+z web-admin:t db:u",
                "",
            ),
            ("{name: '^(db|web-admin)$', properties: {z: 1}}", "WEB web-admin:t{z:1} db:u{z:1}", ""),
            ("{name: '*admin', properties: {z: 1}}", "WEB web-admin:t{z:1} db:u", ""),
            ("{type: u, properties: {z: 1}}", "WEB web-admin:t db:u{z:1}", ""),
            ("{name: web, traits: [{type: z}]}", "WEB+z web-admin:t+z db:u", "\"web\" also matches web-admin"),
            ("{name: web, type: v, properties: {z: 1}}", "web:v{z:1} web-admin:t db:u", ""),
            ("{name: 'w*', type: v}", "web:v web-admin:v db:u", ""),
            ("{name: new, type: v, traits: [{type: x, disable: true}]}", "WEB web-admin:t db:u new:v", ""),
            ("{name: typo, properties: {z: 1}}", unchanged, "\"typo\" matches no component"),
        ] {
            let (all, warnings) =
                result(&format!("[{{type: override, properties: {{components: [{patch}]}}}}]")).unwrap();
            assert_eq!(all, expected, "{patch}");
            assert!(warnings.contains(warning) && warnings.is_empty() == warning.is_empty(), "{patch}: {warnings}");
        }
    }

    #[test]
    fn selectors_and_keys_determine_what_is_deployed() {
        let copy = |keys| format!("{{type: replication, properties: {{keys: {keys}, selector: [db]}}}}");
        let select = |selector| format!("{{type: override, properties: {{selector: {selector}}}}}");
        for (policies, expected, is_warned) in [
            ("{type: override, properties: {}}".to_owned(), "WEB web-admin:t db:u", false),
            (select("null"), "WEB web-admin:t db:u", false),
            (select("[]"), "", false),
            (select("[db, typo]"), "db:u", true),
            (copy("[a, b]"), "WEB web-admin:t db/a:u db/b:u", false),
            (copy("[]"), "WEB web-admin:t", true),
            (format!("{}, {}", copy("[a]"), copy("[b]")), "WEB web-admin:t db/a:u db/b:u", false),
            (format!("{}, {}", copy("[a]"), select("[db]")), "db/a:u", false),
            ("{type: replication}".to_owned(), "WEB web-admin:t db:u", true),
        ] {
            let (all, warnings) = result(&format!("[{policies}]")).unwrap();
            assert_eq!((all.as_str(), !warnings.is_empty()), (expected, is_warned), "{policies}");
        }
    }

    #[test]
    fn the_semantics_of_0_2_match_whole_names_and_drop_nothing() {
        for (kind, properties, expected) in [
            ("override", "{components: [{name: web, traits: [{type: z}]}]}", "WEB+z web-admin:t db:u"),
            ("override", "{components: [{name: ^web$, traits: [{type: z}]}]}", "WEB+z web-admin:t db:u"),
            ("override", "{components: [{name: 'w*b', traits: [{type: z}]}]}", "WEB+z web-admin:t db:u"),
            ("override", "{components: [{name: 'web*', traits: [{type: z}]}]}", "WEB+z web-admin:t+z db:u"),
            ("override", "{components: [{name: w.b, traits: [{type: z}]}]}", "WEB web-admin:t db:u"),
            ("override", "{components: [{name: admin, type: t}]}", "WEB web-admin:t db:u admin:t"),
            (
                "override",
                "{components: [{name: web, type: v, properties: {z: 1}}]}",
                "web:v{z:1}+x{k:1} web-admin:t db:u",
            ),
            ("override", "{selector: []}", "WEB web-admin:t db:u"),
            ("override", "{selector: [db]}", "db:u"),
            ("replication", "{keys: [], selector: [db]}", "WEB web-admin:t db:u"),
        ] {
            let (all, _) =
                result_under(Semantics::V0_2, &format!("[{{type: {kind}, properties: {properties}}}]")).unwrap();
            assert_eq!(all, expected, "{properties}");
        }
    }

    #[test]
    fn invalid_overrides_are_rejected() {
        for (properties, expected) in [
            ("null", "override policy o must not have empty properties"),
            ("{x: 1}", "override policy o: unknown field \"x\""),
            ("{components: [{name: '(web'}]}", "override policy o: name \"(web\": "),
        ] {
            let error = result(&format!("[{{name: o, type: override, properties: {properties}}}]")).unwrap_err();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
