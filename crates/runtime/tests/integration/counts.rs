//! Counts of patterns that the rules for controllers replace. They may only fall.

use std::path::Path;

/// The methods that read a member of a dynamic object by its name.
const ACCESSORS: [&str; 12] =
    ["flag", "get", "has", "int", "list", "members", "meta_list", "meta_str", "opt_int", "strings", "sub", "text"];

/// Returns the source below a directory without its tests, and without the directory `skipped`.
fn source(directory: &Path, skipped: &str) -> String {
    let read = |path: &Path| match path.file_stem().unwrap().to_str().unwrap() {
        name if name == "tests" || name == skipped => String::new(),
        _ if path.is_dir() => source(path, skipped),
        _ if path.extension().is_some_and(|extension| extension == "rs") => {
            let text = std::fs::read_to_string(path).unwrap();
            text.split("#[cfg(test)]\nmod tests {").next().unwrap().to_owned()
        }
        _ => String::new(),
    };
    std::fs::read_dir(directory).unwrap().map(|entry| read(&entry.unwrap().path())).collect()
}

fn count(crates: &[&str], skipped: &str, matches: fn(&str) -> usize) -> usize {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    crates.iter().map(|name| matches(&source(&root.join(name).join("src"), skipped))).sum()
}

fn conflict_tests(text: &str) -> usize {
    text.matches(".is_conflict()").count() + text.matches("::is_conflict").count()
}

fn sleeps(text: &str) -> usize {
    text.matches("sleep(").count()
}

fn accesses_by_key(text: &str) -> usize {
    let count = |pattern: &str| text.matches(pattern).count();
    let named = ACCESSORS.iter().map(|name| count(&format!(".{name}(\"")) - count(&format!(".{name}(\"\"")));
    named.sum::<usize>() + count(".at(&[") + count(".str_at(&[")
}

fn async_string_errors(text: &str) -> usize {
    let signatures = text.split("async fn ").skip(1).filter_map(|rest| rest.split(['{', ';']).next());
    let results = signatures.filter_map(|signature| Some(signature.rsplit_once("->")?.1.trim()));
    results.filter(|result| result.starts_with("Result<") && result.ends_with(", String>")).count()
}

fn string_errors(text: &str) -> usize {
    let has_string_error = |(start, _): &(usize, &str)| {
        let (rest, mut depth) = (&text[*start..], 0);
        let end = rest.find(|c| {
            depth += i32::from(c == '<') - i32::from(c == '>');
            c == '>' && depth == 0
        });
        end.is_some_and(|end| rest[..end].ends_with(", String"))
    };
    text.match_indices("Result<").filter(has_string_error).count()
}

#[test]
fn the_counts_only_fall() {
    let controllers = ["application", "controllers", "keeper", "manager", "tenancy"];
    let found = [
        ("tests of is_conflict; use Handle", count(&controllers, "", conflict_tests), 7),
        ("sleeps; none may stand in for a cache", count(&controllers, "", sleeps), 21),
        ("accesses by string key in tenancy; use api's types", count(&["tenancy"], "api", accesses_by_key), 290),
        (
            "accesses by string key in application; use api's types",
            count(&["application"], "api", accesses_by_key),
            469,
        ),
        // Most of these are released.
        ("results in application whose error is a String", count(&["application"], "", string_errors), 81),
        // These are all released, and keep their signatures.
        ("async functions whose error is a String", count(&["application", "tenancy"], "", async_string_errors), 22),
    ];
    let changed: Vec<_> = found.into_iter().filter(|(_, found, recorded)| found != recorded).collect();
    assert!(changed.is_empty(), "record a count that fell, and never raise one (what, found, recorded): {changed:#?}");
}
