//! The checks that a kubelet makes before it creates a container.

use super::input::Input;
use super::{image, sub_paths};
use kinds::read::Read;
use object::{Value, go};

/// Why a container cannot be created.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    InvalidImage(String),
    InvalidConfig(String),
}

impl Obstacle {
    /// Returns the reason in the container's status.
    pub fn reason(&self) -> &'static str {
        match self {
            Obstacle::InvalidImage(_) => "InvalidImageName",
            Obstacle::InvalidConfig(_) => "CreateContainerConfigError",
        }
    }

    pub fn message(&self) -> &str {
        match self {
            Obstacle::InvalidImage(message) | Obstacle::InvalidConfig(message) => message,
        }
    }
}

/// Returns the first obstacle, in the kubelet's order: the image, the environment, the user, the mounts.
pub(super) fn check<'p>(input: &Input<'p>, container: &'p Value, image_user: Option<&str>) -> Option<Obstacle> {
    let Input { pod, sources, checks_sub_paths, .. } = input;
    if let Err(cause) = image::validate(container.text("image")) {
        let image = go::quote(container.text("image"));
        let message = format!("Failed to apply default image tag {image}: couldn't parse image name {image}: {cause}");
        return Some(Obstacle::InvalidImage(message));
    }
    let error = sources.environment_error(pod.namespace(), container);
    let error = error.or_else(|| non_root_error(pod, container, image_user));
    error.or_else(|| sub_paths::error(pod, container).filter(|_| *checks_sub_paths)).map(Obstacle::InvalidConfig)
}

/// Returns the name by which the kubelet's messages identify a Pod.
pub(super) fn describe(pod: &Value) -> String {
    format!("{}_{}({})", pod.name(), pod.namespace(), pod.meta_str("uid"))
}

/// Checks `runAsNonRoot`. An image whose user is unknown passes.
fn non_root_error(pod: &Value, container: &Value, image_user: Option<&str>) -> Option<String> {
    let contexts = [container.sub("securityContext"), pod.sub("spec").sub("securityContext")];
    let effective = |field: &str| contexts.iter().find(|context| context.has(field)).map(|context| context.sub(field));
    if effective("runAsNonRoot")?.as_bool() != Some(true) {
        return None;
    }
    let problem = match effective("runAsUser").and_then(Value::as_int) {
        Some(0) => "container's runAsUser breaks non-root policy".to_owned(),
        Some(_) => return None,
        None => {
            let user = image_user?.split(':').next()?;
            match user.parse::<i64>() {
                Ok(0) => "container has runAsNonRoot and image will run as root".to_owned(),
                Ok(_) => return None,
                Err(_) => format!(
                    "container has runAsNonRoot and image has non-numeric user ({user}), cannot verify user is non-root"
                ),
            }
        }
    };
    Some(format!("{problem} (pod: {}, container: {})", go::quote(&describe(pod)), container.text("name")))
}
