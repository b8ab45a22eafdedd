//! The annotations that script a Pod's behavior. `docs/workloads.md` lists them.

use super::container::{Container, Kind};
use crate::simulated::Simulated;
use apiserver::internal::simulated::{DOMAIN, LOG, PREVIOUS_LOG, USAGE, Usage};
use kinds::read::Read;
use object::Value;
use object::internal::spelling::nearest;
use std::collections::HashMap;
use std::time::Duration;

const NAMES: [&str; 11] = [
    "exit-code",
    "image-user",
    LOG,
    "oom-killed",
    PREVIOUS_LOG,
    "run-for",
    "start-after",
    "stop-after",
    "unready",
    USAGE,
    "waiting",
];

/// The usual values of `waiting`. Any other reason is accepted, because container runtimes add their own.
const WAITING_REASONS: [&str; 11] = [
    "ContainerCreating",
    "CrashLoopBackOff",
    "CreateContainerConfigError",
    "CreateContainerError",
    "ErrImageNeverPull",
    "ErrImagePull",
    "ImageInspectError",
    "ImagePullBackOff",
    "InvalidImageName",
    "PodInitializing",
    "RunContainerError",
];

/// The parsed annotations of a Pod.
#[derive(Debug, Default)]
pub(super) struct Script {
    /// The time from scheduling until the first container starts.
    pub start_after: Duration,
    /// The time from deletion until the containers exit.
    pub stop_after: Duration,
    /// One message for each annotation that is misspelled or has an invalid value.
    pub warnings: Vec<String>,
    default_run: Duration,
    restarts_always: bool,
    /// The annotations without a container name, which apply to the regular containers.
    shared: Overrides,
    by_container: HashMap<String, Overrides>,
}

#[derive(Debug, Default)]
struct Overrides {
    exit_code: Option<i32>,
    oom_killed: Option<bool>,
    run_for: Option<Duration>,
    unready: Option<bool>,
    waiting: Option<String>,
    image_user: Option<String>,
}

/// The behavior of one container.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Behavior<'s> {
    /// The time until it exits, if it does.
    pub run_for: Option<Duration>,
    pub ending: Ending,
    pub ready: bool,
    /// The reason why it never starts.
    pub waiting: Option<&'s str>,
    /// The `USER` of its image, if that is known.
    pub image_user: Option<&'s str>,
}

/// How a container exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Code(i32),
    OutOfMemory,
}

impl Script {
    /// Parses the annotations. An invalid one has no effect, and adds a warning.
    pub fn of(pod: &Value, settings: &Simulated) -> Script {
        let mut script = Script {
            start_after: settings.pod_start,
            default_run: settings.pod_run,
            restarts_always: !matches!(pod.sub("spec").text("restartPolicy"), "Never" | "OnFailure"),
            ..Script::default()
        };
        for (key, value) in pod.sub("metadata").members("annotations").iter() {
            if let Err(problem) = script.read(pod, key, value.as_str().unwrap_or_default()) {
                script.warnings.push(format!("Annotation {key}: {problem}"));
            }
        }
        if script.shared.waiting.is_some() {
            script.start_after = Duration::ZERO;
        }
        script
    }

    /// Keeps the Pod pending for a month, unless it runs to completion.
    pub fn hold(&mut self) {
        if self.restarts_always {
            self.start_after = Duration::from_secs(30 * 24 * 3600);
        }
    }

    /// Returns the behavior of a container. Its own annotations take precedence over the shared ones.
    pub fn behavior(&self, container: &Container<'_>) -> Behavior<'_> {
        let own = self.by_container.get(container.name());
        let shared = (container.kind == Kind::Regular).then_some(&self.shared);
        let layers = || own.into_iter().chain(shared);
        let may_be_killed = own.is_none_or(|own| own.oom_killed != Some(false));
        let ending = layers().find_map(|layer| match layer.oom_killed {
            Some(true) if may_be_killed => Some(Ending::OutOfMemory),
            _ => layer.exit_code.map(Ending::Code),
        });
        let ending = ending.unwrap_or(Ending::Code(0));
        let default_run = match container.kind {
            _ if ending != Ending::Code(0) => Some(self.default_run),
            Kind::Init => Some(Duration::ZERO),
            Kind::Regular if !self.restarts_always => Some(self.default_run),
            _ => None,
        };
        Behavior {
            run_for: layers().find_map(|layer| layer.run_for).or(default_run),
            ending,
            ready: layers().find_map(|layer| layer.unready) != Some(true),
            waiting: layers().find_map(|layer| layer.waiting.as_deref()),
            image_user: own.and_then(|own| own.image_user.as_deref()).or(self.shared.image_user.as_deref()),
        }
    }

    fn read(&mut self, pod: &Value, key: &str, value: &str) -> Result<(), String> {
        let Some((domain, rest)) = key.split_once('/') else { return Ok(()) };
        let (name, container) = rest.split_once('.').map_or((rest, None), |(name, container)| (name, Some(container)));
        if domain != DOMAIN {
            let is_meant = NAMES.contains(&name) && (domain.contains("stanchion") || domain.starts_with("simulat"));
            return if is_meant { Err(format!("unknown prefix; did you mean \"{DOMAIN}/{rest}\"?")) } else { Ok(()) };
        }
        if !NAMES.contains(&name) {
            return Err(unknown("name", name, &NAMES));
        }
        match (name, container) {
            ("start-after", None) => self.start_after = duration(value)?,
            ("stop-after", None) => self.stop_after = duration(value)?,
            ("start-after" | "stop-after", Some(_)) => return Err(format!("{name} applies only to a whole Pod")),
            (_, None) => self.shared.set(name, value)?,
            (_, Some(container)) => {
                let names: Vec<&str> = Container::specs(pod).map(|spec| spec.text("name")).collect();
                if !names.contains(&container) {
                    return Err(unknown("container", container, &names));
                }
                self.by_container.entry(container.to_owned()).or_default().set(name, value)?;
            }
        }
        Ok(())
    }
}

impl Overrides {
    fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        let boolean = || value.parse::<bool>().map_err(|_| format!("{value:?} is not \"true\" or \"false\""));
        match name {
            "exit-code" => self.exit_code = Some(value.parse().map_err(|_| format!("{value:?} is not an exit code"))?),
            "oom-killed" => self.oom_killed = Some(boolean()?),
            "run-for" => self.run_for = Some(duration(value)?),
            "unready" => self.unready = Some(boolean()?),
            "image-user" | "waiting" if value.is_empty() => return Err("the value is empty".to_owned()),
            "image-user" => self.image_user = Some(value.to_owned()),
            "waiting" => {
                self.waiting = Some(value.to_owned());
                if let Some(usual) = nearest(value, WAITING_REASONS).filter(|_| !WAITING_REASONS.contains(&value)) {
                    return Err(format!("a kubelet never reports {value:?}; did you mean {usual:?}?"));
                }
            }
            USAGE => _ = value.parse::<Usage>().map_err(|error| error.to_string())?,
            // The API server reads the logs and the usage.
            _ => {}
        }
        Ok(())
    }
}

fn duration(value: &str) -> Result<Duration, String> {
    object::duration::go(value).map_err(|_| format!("{value:?} is not a duration, such as \"5s\""))
}

fn unknown(subject: &str, written: &str, known: &[&str]) -> String {
    match nearest(written, known.iter().copied()) {
        Some(meant) => format!("unknown {subject} {written:?}; did you mean {meant:?}?"),
        None => format!("unknown {subject} {written:?}; choose one of: {}", known.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    fn pod(annotations: &str) -> Value {
        let spec = "{initContainers: [{name: setup}], containers: [{name: main}, {name: proxy}]}";
        let text = format!("{{metadata: {{annotations: {{{annotations}}}}}, spec: {spec}}}");
        yaml::parse(text.replace('@', "simulated.stanchion.dev/").as_bytes()).unwrap()
    }

    #[test]
    fn mistakes_are_reported_with_the_nearest_name() {
        for (annotation, expected) in [
            ("@exitcode: '1'", r#"unknown name "exitcode"; did you mean "exit-code"?"#),
            ("@banana: '1'", "choose one of: exit-code, image-user, log,"),
            ("@exit-code.mian: '1'", r#"unknown container "mian"; did you mean "main"?"#),
            ("@log.database: x", "choose one of: setup, main, proxy"),
            ("@exit-code: '4294967296'", "is not an exit code"),
            ("@run-for: '5'", r#""5" is not a duration"#),
            ("@start-after: -1s", "is not a duration"),
            ("@unready: 'yes'", r#"is not "true" or "false""#),
            ("@waiting: ImagePullBackoff", r#"did you mean "ImagePullBackOff"?"#),
            ("@waiting: ''", "the value is empty"),
            ("@stop-after.main: 1s", "applies only to a whole Pod"),
            ("simulated.stanchion.io/unready: 'true'", r#"did you mean "simulated.stanchion.dev/unready"?"#),
        ] {
            let warnings = Script::of(&pod(annotation), &Simulated::default()).warnings;
            assert!(matches!(&warnings[..], [only] if only.contains(expected)), "{annotation}: {warnings:?}");
        }
        let valid = "@waiting: SignatureValidationFailed, @log.setup: x, @unready: 'false', example.com/log: x, a: b";
        assert_eq!(Script::of(&pod(valid), &Simulated::default()).warnings, [""; 0]);
    }

    #[test]
    fn the_annotations_of_a_container_take_precedence() {
        use Ending::{Code, OutOfMemory};
        for (annotations, expected) in [
            ("@exit-code: '3'", [Code(0), Code(3), Code(3)]),
            ("@exit-code: '3', @oom-killed.setup: 'true', @exit-code.proxy: '0'", [OutOfMemory, Code(3), Code(0)]),
            ("@oom-killed: 'true', @exit-code.main: '2'", [Code(0), Code(2), OutOfMemory]),
            ("@oom-killed: 'true', @oom-killed.main: 'false'", [Code(0), Code(0), OutOfMemory]),
        ] {
            let pod = pod(annotations);
            let script = Script::of(&pod, &Simulated::default());
            let endings: Vec<Ending> = Container::all(&pod).iter().map(|c| script.behavior(c).ending).collect();
            assert_eq!(endings, expected, "{annotations}");
        }
    }
}
