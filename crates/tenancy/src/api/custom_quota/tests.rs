use super::*;
use object::yaml;

const POD: &str = "
metadata: {labels: {tier: web}, annotations: {credit: '-5', word: abc, empty: ''}}
spec:
  restartPolicy: Always
  priority: 0
  containers: [{name: a, cpu: 100m, gpus: 2}, {name: b=c, cpu: 0.25}, {name: d}]
status: {phase: Running}";

fn read(spec: &str) -> Result<Spec, String> {
    Spec::read(&yaml::parse(format!("spec: {{{spec}}}").as_bytes()).unwrap())
}

/// Returns the amount of a Pod, `none`, or the problem.
fn evaluate(source: &str, pod: &str) -> String {
    let spec = read(&format!("limit: 1, sources: [{{kind: Pod, {source}}}]")).unwrap();
    let Evaluation { amount, problem } = spec.evaluate("", "Pod", &yaml::parse(pod.as_bytes()).unwrap());
    problem.or(amount.map(|amount| amount.to_string())).unwrap_or("none".to_owned())
}

#[test]
fn amounts_are_summed() {
    for (source, expected) in [
        ("op: count", "1"),
        ("path: '.spec.containers[*].cpu'", "350m"),
        ("op: sub, path: '.spec.containers[*].gpus'", "-2"),
        ("op: count}, {kind: Pod, op: sub, path: '.spec.containers[*].cpu'", "650m"),
        ("op: count}, {kind: Secret, op: count", "1"),
        (r#"cel: 'quantity("1Gi").add(quantity("1Gi"))'"#, "2Gi"),
        (r#"cel: 'object.spec.containers.map(c, quantity("2"))'"#, "6"),
    ] {
        assert_eq!(evaluate(source, POD), expected, "{source}");
    }
}

#[test]
fn unusable_values_are_problems_that_do_not_quote_them() {
    for (source, expected) in [
        ("path: .spec.missing", "did not resolve to any value"),
        ("path: .metadata.annotations.empty", "did not resolve to any value"),
        ("path: .metadata.annotations.credit", "negative or not a quantity"),
        ("path: .metadata.annotations.word", "negative or not a quantity"),
        (r#"cel: '[quantity("1")].filter(q, false)'"#, "did not resolve to any value"),
        (r#"cel: 'quantity("-1")'"#, "negative or not a quantity"),
        ("cel: 'quantity(object.spec.missing)'", "no such key"),
        (r#"path: '.spec.restartPolicy[?(@=="Always")]'"#, "is not array or slice and cannot be filtered"),
    ] {
        let problem = evaluate(source, POD);
        assert!(problem.contains(expected) && !problem.contains("abc"), "{source}: {problem}");
    }
}

#[test]
fn selectors_are_alternatives_whose_tests_must_all_hold() {
    for (selectors, expected) in [
        ("{matchLabels: {tier: web}}", "1"),
        ("{matchLabels: {tier: db}}", "none"),
        ("{matchLabels: {tier: db}}, {fieldSelectors: [.spec.restartPolicy=Always]}", "1"),
        ("{matchLabels: {tier: db}, fieldSelectors: [.spec.restartPolicy=Always]}", "none"),
        (r#"{fieldSelectors: ['.spec.restartPolicy == "Always"', .spec.missing!=x]}"#, "1"),
        ("{fieldSelectors: [.spec.restartPolicy!=Always]}", "none"),
        (r#"{fieldSelectors: ['.spec.containers[?(@.name=="b=c")]']}"#, "1"),
        (r#"{fieldSelectors: ['.spec.containers[?(@.name!="a")].name=b=c d']}"#, "1"),
        ("{fieldSelectors: [.spec.priority]}", "none"),
        ("{fieldSelectors: [.spec.missing]}", "none"),
        ("{celExpressions: ['size(object.spec.containers) == 3', 'has(object.spec.missing)']}", "none"),
    ] {
        assert_eq!(evaluate(&format!("op: count, selectors: [{selectors}]"), POD), expected, "{selectors}");
    }
}

#[test]
fn field_selectors_with_unsupported_syntax_are_rejected() {
    let comparisons = [".a>3", ".a>=3", ".a < 3", ".a in (x)", ".a notin (x,y)", "!.a", ".a=~x", ".a===x", ".a=>3"];
    let combinations = [".a,.b", ".a=x,.b=y", ".a=x or .b=y", ".a='x' && .b='y'", ".a||.b"];
    let filters = [".a[?(@.b='x')]", ".a[?(@.b=='x' && @.c=='y')]", ".a[?(@.b in (x))]", ".a[0]>3", r#".a["b"]"#];
    for selector in [&comparisons[..], &combinations, &filters].concat() {
        assert!(Condition::field(selector).is_err_and(|why| why.contains("celExpressions")), "{selector}");
    }
    for selector in [
        r".metadata.labels.app\.kubernetes\.io/name = web",
        r".a\ é['b>c']",
        ".a='x,y'",
        ".a!=''",
        ".a..b.*[*][0, 1][-2:]",
        ".a[?(@.b[0].c >= 1.5)].d",
        ".a[?(@.b)]",
        r#".a[?(@.image=="nginx:1.27.0")]"#,
        r#".a[?(@=="x && y")]"#,
    ] {
        assert_eq!(Condition::field(selector).err(), None, "{selector}");
    }
}

#[test]
fn finished_pods_count_only_for_selectors_that_test_the_phase() {
    let finished = POD.replace("Running", "Succeeded");
    assert_eq!(evaluate("op: count", &finished), "none");
    assert_eq!(evaluate("op: count, selectors: [{fieldSelectors: [.status.phase=Succeeded]}]", &finished), "1");
}

#[test]
fn work_is_bounded() {
    let pod = format!("spec: {{list: [{}], tree: {}1{}}}", "1, ".repeat(400), "[".repeat(60), "]".repeat(60));
    let square = "object.spec.list.all(a, object.spec.list.all(b, a == b))";
    assert!(
        evaluate(&format!("op: count, selectors: [{{celExpressions: ['{square}']}}]"), &pod).contains("cost limit")
    );
    assert!(evaluate(&format!("path: '.spec.tree{}'", "..*".repeat(12)), &pod).contains("limit of work"));
    // Each of these is cheap, but they share one budget.
    let many = "'object.spec.list.all(a, a == 1)', ".repeat(200);
    assert!(evaluate(&format!("op: count, selectors: [{{celExpressions: [{many}]}}]"), &pod).contains("cost limit"));
}

#[test]
fn invalid_specs_name_their_field() {
    let many = "{kind: Pod, op: count}, ".repeat(MAX_SOURCES);
    for (source, expected) in [
        ("{kind: Pod}", "spec.sources[0]: exactly one"),
        ("{kind: Pod, path: .a, cel: a}", "spec.sources[0]: exactly one"),
        ("{kind: Pod, op: count, path: .a}", "spec.sources[0]: path and cel must be empty"),
        ("{kind: Pod, op: mul, path: .a}", "spec.sources[0].op:"),
        ("{kind: Pod, path: spec.a}", "spec.sources[0].path: must start with a dot"),
        ("{kind: Pod, path: '.a['}", "spec.sources[0].path:"),
        ("{kind: Pod, cel: '1'}", "spec.sources[0].cel: must evaluate to kubernetes.Quantity"),
        ("{kind: '*', op: count}", "spec.sources[0]: apiVersion and kind"),
        ("{apiVersion: ../v1, kind: Pod, op: count}", "spec.sources[0]: apiVersion and kind"),
        ("{kind: Pod, path: .a*2}", "spec.sources[0].path:"),
        ("{kind: Binding, op: count}", "spec.sources[0]: Binding cannot"),
        ("{kind: Event, op: count}", "spec.sources[0]: Events cannot"),
        (
            "{kind: Pod, op: count, selectors: [{fieldSelectors: [.a=]}]}",
            "spec.sources[0].selectors[0].fieldSelectors[0]:",
        ),
        (
            "{kind: Pod, op: count, selectors: [{celExpressions: ['1']}]}",
            "spec.sources[0].selectors[0].celExpressions[0]:",
        ),
        ("{kind: Pod, op: count, selectors: [{matchLabels: {'a b': c}}]}", "spec.sources[0].selectors[0]:"),
        (
            "{kind: Pod, op: count, selectors: [{matchExpressions: [{key: a, operator: In}]}]}",
            "spec.sources[0].selectors[0]:",
        ),
        ("", "spec.sources: must have 1 to"),
        (&format!("{many}{{kind: Pod, op: count}}"), "spec.sources: must have 1 to"),
    ] {
        let error = read(&format!("limit: 1, sources: [{source}]")).err().unwrap();
        assert!(error.starts_with(expected), "{source}: {error}");
    }
    assert!(read("limit: 0, sources: [{kind: Pod, op: count}]").err().unwrap().starts_with("spec.limit:"));
}

#[test]
fn a_stored_quota_keeps_its_valid_sources() {
    let quota = |sources: &str| yaml::parse(format!("spec: {{limit: 1, sources: [{sources}]}}").as_bytes()).unwrap();
    let mixed = quota("{kind: Event, op: count}, {kind: Secret, op: count}, {kind: Pod, path: spec}");
    let spec = Spec::read_stored(&mixed).unwrap();
    assert_eq!(spec.sources.iter().map(|source| source.kind.name.as_str()).collect::<Vec<_>>(), ["Secret"]);
    assert!(spec.problems[0].starts_with("spec.sources[0]: ") && spec.problems[1].starts_with("spec.sources[2].path"));
    assert_eq!(Spec::read(&mixed).err(), spec.problems.first().cloned());
    assert_eq!(named_kinds(&mixed).iter().map(|kind| kind.name.as_str()).collect::<Vec<_>>(), ["Secret", "Pod"]);
    assert!(Spec::read_stored(&quota("{kind: Event, op: count}")).is_err());
}
