//! Finds the facts about the cluster that can reach a failure or a choice in a chart's templates.
//!
//! A fact reaches an action through its arguments, the variables and helpers among them, and the conditions around it.

use super::actions::{self, Token};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::Range;

/// A fact about the cluster that a template can read, and that `helm template` has to assume.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum ClusterFact {
    Version,
    Apis,
    Objects,
    ReleaseName,
    ReleaseNamespace,
}

/// The functions that compare a text, or select by it, and so treat a stand-in unlike the real one.
const SELECTORS: [&str; 14] = [
    "contains",
    "dig",
    "eq",
    "get",
    "has",
    "hasKey",
    "hasPrefix",
    "hasSuffix",
    "index",
    "ne",
    "pick",
    "pluck",
    "regexMatch",
    "splitList",
];

/// The origin of a value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Input<'a> {
    Fact(ClusterFact),
    /// The output of a named template.
    Helper(&'a str),
}

type Inputs<'a> = BTreeSet<Input<'a>>;

/// An action of a template, with its inputs.
struct Step<'a> {
    file: &'a str,
    span: Range<usize>,
    /// The inputs of the conditions around it.
    guard: Inputs<'a>,
    arguments: Inputs<'a>,
    helpers: Vec<&'a str>,
    /// The start of the message of each `fail` and `required`. It is empty if the message is computed.
    messages: Vec<String>,
    /// Whether it compares its arguments, or selects by them.
    selects: bool,
}

impl<'a> Step<'a> {
    /// Returns the inputs that decide whether it runs, and with which arguments.
    fn entry(&self) -> Inputs<'a> {
        &self.guard | &self.arguments
    }

    /// Returns the inputs of its result.
    fn result(&self) -> Inputs<'a> {
        self.entry().into_iter().chain(self.helpers.iter().copied().map(Input::Helper)).collect()
    }
}

/// A file, a definition, or an action that `end` closes.
#[derive(Default)]
struct Block<'a> {
    /// The name by which it is included.
    name: Option<&'a str>,
    /// The inputs that decide whether the current branch runs.
    guard: Inputs<'a>,
    /// The inputs of its conditions so far.
    conditions: Inputs<'a>,
    variables: HashMap<&'a str, Inputs<'a>>,
}

/// The actions of a chart and of its dependencies.
#[derive(Default)]
struct Flow<'a> {
    steps: Vec<Step<'a>>,
    /// The positions of the steps of each named template and each file.
    bodies: HashMap<&'a str, Vec<usize>>,
}

/// Returns the facts on which a failure depends. `templates` has the path in the chart and the text of each template.
pub(super) fn facts_behind(templates: &[(String, String)], cause: &str) -> BTreeSet<ClusterFact> {
    let mut flow = Flow::default();
    templates.iter().for_each(|(file, text)| flow.add_file(file, text));
    let calls: Vec<Vec<&Step>> = positions(cause).map(|position| flow.steps_at(templates, position)).collect();
    let Some((innermost, callers)) = calls.split_last() else { return BTreeSet::new() };
    let mut inputs: Inputs = callers.iter().flatten().flat_map(|step| step.entry()).collect();
    for step in innermost {
        // For `fail` and `required`, Helm names only the outermost call.
        let raised = cause.starts_with("execution error").then(|| flow.inputs_of_message(step, cause)).flatten();
        inputs.extend(raised.unwrap_or_else(|| step.result()));
    }
    flow.facts(inputs)
}

/// Returns the facts that the templates compare with something, or by which they select a value or a file.
pub(super) fn deciding_facts(templates: &[(String, String)]) -> BTreeSet<ClusterFact> {
    let mut flow = Flow::default();
    templates.iter().for_each(|(file, text)| flow.add_file(file, text));
    let selections = flow.steps.iter().filter(|step| step.selects);
    let inputs = selections
        .flat_map(|step| step.arguments.iter().copied().chain(step.helpers.iter().map(|it| Input::Helper(it))));
    flow.facts(inputs.collect())
}

/// The path of a template in its chart, a line, and the byte in that line.
type Position<'c> = (&'c str, usize, usize);

/// Returns the positions in an error, from the outermost call to the innermost.
pub(super) fn positions(cause: &str) -> impl Iterator<Item = Position<'_>> {
    cause.split([' ', '(', ')']).filter(|word| word.contains("/templates/")).filter_map(|word| {
        let mut parts = word.split_once('/')?.1.split(':');
        let (file, line) = (parts.next()?, parts.next()?.parse().ok()?);
        Some((file, line, parts.next().and_then(|column| column.parse().ok()).unwrap_or_default()))
    })
}

/// Returns whether a template belongs to a dependency, and its path below `templates`, with a leading slash. The
/// dependency's directory is left out, because Helm names it by its alias.
fn split_path(file: &str) -> (bool, &str) {
    let start = file.rfind("templates/").map_or(0, |position| position + "templates".len());
    (file.starts_with("charts/"), &file[start..])
}

impl<'a> Flow<'a> {
    fn add_file(&mut self, file: &'a str, text: &'a str) {
        let mut blocks = vec![Block { name: Some(split_path(file).1), ..Block::default() }];
        for (span, tokens) in actions::scan(text) {
            match tokens[..] {
                [Token::Word("end")] => blocks.truncate(blocks.len().saturating_sub(1).max(1)),
                [Token::Word("define" | "block"), Token::Text(name), ..] => {
                    blocks.push(Block { name: Some(name), ..Block::default() });
                }
                _ => {
                    // A definition sees nothing of the file around it.
                    let start = blocks.iter().rposition(|block| block.name.is_some()).unwrap_or_default();
                    let name = blocks.get(start).and_then(|block| block.name).unwrap_or_default();
                    let step = read_step(file, span, &tokens, &blocks[start..]);
                    enter_branch(&mut blocks, &tokens, &step, start);
                    assign(&mut blocks[start..], &tokens, &step);
                    self.bodies.entry(name).or_default().push(self.steps.len());
                    self.steps.push(step);
                }
            }
        }
    }

    fn steps_at(&self, templates: &[(String, String)], (file, line, column): Position) -> Vec<&Step<'a>> {
        let mut found = Vec::new();
        for (name, text) in templates.iter().filter(|(name, _)| split_path(name) == split_path(file)) {
            let line_start: usize = text.split_inclusive('\n').take(line.saturating_sub(1)).map(str::len).sum();
            let offset = line_start.saturating_add(column);
            found.extend(self.steps.iter().filter(|step| step.file == name && step.span.contains(&offset)));
        }
        found
    }

    fn body(&self, helper: &str) -> impl Iterator<Item = &Step<'a>> {
        self.bodies.get(helper).into_iter().flatten().map(|position| &self.steps[*position])
    }

    /// Returns the inputs of each `fail` and `required` that a step can reach and that can have produced `cause`.
    fn inputs_of_message(&self, start: &Step<'a>, cause: &str) -> Option<Inputs<'a>> {
        let mut found: Option<Inputs> = None;
        let mut visited = HashSet::new();
        let mut pending = vec![(start, BTreeSet::new())];
        while let Some((step, of_callers)) = pending.pop() {
            let inherited = || of_callers.iter().copied().map(Input::Fact);
            if step.messages.iter().any(|message| cause.contains(message)) {
                found.get_or_insert_default().extend(inherited().chain(step.result()));
            }
            for helper in &step.helpers {
                let facts = self.facts(inherited().chain(step.entry()).collect());
                if visited.insert((*helper, facts.clone())) {
                    pending.extend(self.body(helper).map(|callee| (callee, facts.clone())));
                }
            }
        }
        found
    }

    /// Replaces each helper with the facts that it reads.
    fn facts(&self, mut inputs: Inputs<'a>) -> BTreeSet<ClusterFact> {
        let mut facts = BTreeSet::new();
        let mut visited = HashSet::new();
        while let Some(input) = inputs.pop_first() {
            match input {
                Input::Fact(fact) => facts.extend([fact]),
                Input::Helper(name) if visited.insert(name) => inputs.extend(self.body(name).flat_map(Step::result)),
                Input::Helper(_) => {}
            }
        }
        facts
    }
}

fn read_step<'a>(file: &'a str, span: Range<usize>, tokens: &[Token<'a>], blocks: &[Block<'a>]) -> Step<'a> {
    let mut arguments = Inputs::new();
    for word in split_assignment(tokens).1.iter().filter_map(Token::word) {
        arguments.extend(fact_in(word).map(Input::Fact));
        arguments
            .extend(blocks.iter().rev().find_map(|block| block.variables.get(variable(word))).into_iter().flatten());
    }
    // The name of a helper can be computed, as in `include (print $.Template.BasePath "/secret.yaml") .`.
    let includes = has_word(tokens, &["include", "template"]);
    let names = tokens.iter().filter_map(Token::text).filter(|_| includes);
    let helpers = names.map(|name| name.trim_start_matches("%s")).collect();
    let raises = tokens.iter().enumerate().filter(|(_, token)| matches!(token, Token::Word("fail" | "required")));
    let messages = raises.map(|(position, _)| start_of_message(tokens.get(position + 1))).collect();
    let guard = blocks.iter().flat_map(|block| &block.guard).copied().collect();
    Step { file, span, guard, arguments, helpers, messages, selects: selects(tokens) }
}

fn selects(tokens: &[Token]) -> bool {
    // The usual helper for a full name asks whether the release's name contains the chart's, only to avoid repeating it.
    let is_about_repetition = matches!(tokens, [Token::Word("if"), Token::Word("contains"), Token::Word("$name"), _]);
    let reads_file = tokens.iter().filter_map(Token::word).any(|word| word.contains(".Files."));
    reads_file || has_word(tokens, &SELECTORS) && !is_about_repetition
}

/// Returns the first words of a literal message, as they appear in the error.
fn start_of_message(argument: Option<&Token>) -> String {
    const WORDS: usize = 12;
    let literal = argument.and_then(Token::text).unwrap_or_default();
    let unescaped = literal.split('\\').next().unwrap_or_default();
    unescaped.split_whitespace().take(WORDS).collect::<Vec<_>>().join(" ")
}

fn fact_in(word: &str) -> Option<ClusterFact> {
    match word {
        "lookup" => Some(ClusterFact::Objects),
        _ if word.contains(".KubeVersion") => Some(ClusterFact::Version),
        _ if word.contains(".APIVersions") => Some(ClusterFact::Apis),
        _ if word.ends_with(".Release.Name") => Some(ClusterFact::ReleaseName),
        _ if word.ends_with(".Release.Namespace") => Some(ClusterFact::ReleaseNamespace),
        _ => None,
    }
}

/// Opens a block, or continues with its next branch. `start` is the position of the enclosing file or definition.
fn enter_branch<'a>(blocks: &mut Vec<Block<'a>>, tokens: &[Token<'a>], step: &Step<'a>, start: usize) {
    match tokens.first() {
        Some(Token::Word("if" | "with" | "range")) => blocks.push(Block::default()),
        Some(Token::Word("else")) if blocks.len() > start + 1 => {}
        _ => return,
    }
    let Some(block) = blocks.last_mut() else { return };
    let mut condition = step.arguments.clone();
    condition.extend(step.helpers.iter().copied().map(Input::Helper));
    block.guard = block.conditions.clone();
    block.conditions.extend(&condition);
    // The cluster has every API that Helm was given, so a branch that needs an API runs there too.
    let tests_api = tokens.iter().filter_map(Token::word).any(|word| word.ends_with(".APIVersions.Has"));
    if tests_api && !has_word(tokens, &["not", "eq", "ne", "empty", "ternary"]) {
        condition.remove(&Input::Fact(ClusterFact::Apis));
    }
    block.guard.extend(condition);
}

/// Records the variables that a step declares or assigns, and the dictionary that it modifies.
fn assign<'a>(blocks: &mut [Block<'a>], tokens: &[Token<'a>], step: &Step<'a>) {
    let targets = split_assignment(tokens).0.iter().filter_map(Token::word).filter(|word| word.starts_with('$'));
    let mut modified = Vec::new();
    match blocks.last_mut() {
        Some(block) if has_word(tokens, &[":="]) => {
            // The conditions around a declaration also surround each use of it.
            let helpers = step.helpers.iter().copied().map(Input::Helper);
            let inputs: Inputs = step.arguments.iter().copied().chain(helpers).collect();
            block.variables.extend(targets.map(|name| (name, inputs.clone())));
        }
        _ => modified.extend(targets),
    }
    for pair in tokens.windows(2) {
        if let [Token::Word("set" | "unset" | "merge" | "mergeOverwrite"), Token::Word(dictionary)] = pair {
            modified.push(variable(dictionary));
        }
    }
    for name in modified {
        let scope = blocks.iter().rposition(|block| block.variables.contains_key(name)).unwrap_or_default();
        if let Some(block) = blocks.get_mut(scope) {
            block.variables.entry(name).or_default().extend(step.result());
        }
    }
}

/// Splits an action at `:=` or `=`. The first part is empty if it assigns nothing.
fn split_assignment<'t, 'a>(tokens: &'t [Token<'a>]) -> (&'t [Token<'a>], &'t [Token<'a>]) {
    tokens.split_at(tokens.iter().position(|token| matches!(token, Token::Word(":=" | "="))).unwrap_or_default())
}

/// Returns the variable or the top-level field that a word starts with, such as `$a` for `$a.b`, and `.A` for `$.A.b`.
fn variable(word: &str) -> &str {
    let word = word.strip_prefix('$').filter(|rest| rest.starts_with('.')).unwrap_or(word);
    let end = word.match_indices('.').map(|(position, _)| position).find(|position| *position > 0);
    end.map_or(word, |end| &word[..end])
}

fn has_word(tokens: &[Token], words: &[&str]) -> bool {
    tokens.iter().filter_map(Token::word).any(|word| words.contains(&word))
}

#[cfg(test)]
mod tests {
    use super::ClusterFact::{self, Apis, Objects, Version};

    const HELPERS: &str = r#"
{{- define "old" }}{{ semverCompare "<1.19" .Capabilities.KubeVersion.Version }}{{ end }}
{{- define "checks" }}
  {{- if not (.Capabilities.APIVersions.Has "a.io/v1") }}{{ fail "install the CRD" }}{{ end }}
  {{- required "set a host" .Values.host }}
{{- end }}
{{- define "endless" }}{{ include "endless" . }}{{ end }}"#;

    /// Returns the facts behind a failure at the `@` in a template.
    fn facts(template: &str, message: &str) -> Vec<ClusterFact> {
        let before = template.split('@').next().unwrap();
        let (line, column) = (before.split('\n').count(), before.rsplit('\n').next().unwrap().len());
        let cause = match message {
            "" => format!("shop/templates/a.yaml:{line}:{column} executing \"shop/templates/a.yaml\": nil pointer"),
            _ => format!("execution error at (shop/templates/a.yaml:{line}:{column}): {message}"),
        };
        let templates = [
            ("templates/a.yaml", &*template.replace('@', "")),
            ("templates/secret.yaml", "{{ required `no secret` (lookup `v1` `Secret` `a` `b`).data }}"),
            ("charts/lib-1.0.0.tgz/templates/a.yaml", "{{ lookup `v1` `Secret` `of` `another` `template` `file` }}"),
            ("charts/lib-1.0.0.tgz/templates/_helpers.tpl", HELPERS),
        ];
        let templates = templates.map(|(name, text)| (name.to_owned(), text.to_owned()));
        super::facts_behind(&templates, &cause).into_iter().collect()
    }

    #[test]
    fn a_fact_that_does_not_reach_the_failure_is_no_cause() {
        for (template, message) in [
            ("{{ if .Capabilities.APIVersions.Has `a` }}{{ end }}\n{{ @required `no` .Values.a }}", "no"),
            ("{{ if .Capabilities.APIVersions.Has `a` }}{{ @required `no` .Values.a }}{{ end }}", "no"),
            ("{{ if .Capabilities.KubeVersion.Minor }}{{ else }}{{ end }}{{ @fail `no` }}", "no"),
            ("{{ $s := lookup `v1` `Secret` `a` `b` }}\né: {{ @.Values.db.host }}", ""),
            ("{{ $s := .Values.a }}{{ if 1 }}{{ $s := lookup `v1` }}{{ end }}{{ @$s.b }}", ""),
            ("{{/* if lookup */}} # lookup\n{{ @fail `lookup .KubeVersion }}` }}", "lookup .KubeVersion }}"),
            ("{{ @include `checks` . }}", "set a host"),
            ("{{ @include `endless` . }}", "no"),
            ("{{ end }}{{ else }}{{ @fail `no` }}{{ `", "no"),
        ] {
            assert_eq!(facts(template, message), [], "{template}");
        }
    }

    #[test]
    fn a_fact_reaches_a_failure_through_conditions_variables_and_helpers() {
        let far = format!("{{{{ if .Capabilities.KubeVersion.Minor }}}}{}{{{{ @fail `no` }}}}", "\n".repeat(20));
        for (template, message, fact) in [
            (&*far, "no", Version),
            ("{{ if not (.Capabilities.APIVersions.Has `a`) }}{{ @fail `no` }}{{ end }}", "no", Apis),
            ("{{ if $.Capabilities.APIVersions.Has `a` }}{{ else if 1 }}{{ @fail `no` }}{{ end }}", "no", Apis),
            ("{{- $s := lookup `v1` -}}{{ $data:=$s.data }}{{ @$data.key }}", "", Objects),
            ("{{ $a := 0 }}{{ with lookup `v1` }}{{ $a = 1 }}{{ end }}{{ @required `no` $a }}", "no", Objects),
            ("{{ $_ := set .Values `a` (lookup `v1`) }}{{ @$.Values.a.b }}", "", Objects),
            ("{{ if include `old` . }}{{ printf `no` | @fail }}{{ end }}", "no", Version),
            ("{{ @include `checks` . }}", "install the CRD", Apis),
            ("{{ @include (print $.Template.BasePath `/secret.yaml`) . }}", "no secret", Objects),
        ] {
            assert_eq!(facts(template, message), [fact], "{template}");
        }
    }
}
