//! The effective values of the server's flags, which `/flagz` shows.

use clap::{ArgMatches, Args, Command, FromArgMatches};
use runtime::internal::Semantics;
use std::collections::BTreeMap;

/// The parsed command line. It must be the first field of the arguments, because each later one removes its values.
#[derive(Debug)]
pub struct Effective(ArgMatches);

impl Effective {
    /// Returns the value of `--semantics`, which the server shares with the manager.
    pub fn semantics(&self) -> Semantics {
        self.0.try_get_one("semantics").ok().flatten().copied().unwrap_or_default()
    }

    /// Returns whether a flag has a value other than by default.
    pub fn is_given(&self, id: &str) -> bool {
        self.0.value_source(id).is_some_and(|source| source != clap::parser::ValueSource::DefaultValue)
    }

    /// Returns whether any flag of `A` is given.
    pub fn has_any<A: Args>(&self) -> bool {
        A::augment_args(Command::new("")).get_arguments().any(|flag| self.is_given(flag.get_id().as_str()))
    }

    /// Returns the value of each flag of `A`, whether it is a default or comes from a flag, a variable or a file.
    pub fn values<A: Args>(&self) -> BTreeMap<String, String> {
        let value = |id: &str| {
            let values = self.0.try_get_raw(id).ok().flatten().into_iter().flatten();
            Vec::from_iter(values.map(|value| without_credentials(&value.to_string_lossy()))).join(",")
        };
        let command = A::augment_args(Command::new(""));
        let flags = command.get_arguments();
        flags.filter_map(|flag| Some((flag.get_long()?.to_owned(), value(flag.get_id().as_str())))).collect()
    }
}

/// Removes the parts of a URL that can hold credentials: the user information and the query.
fn without_credentials(value: &str) -> String {
    let Some((scheme, rest)) = value.split_once("://") else { return value.to_owned() };
    let rest = rest.rsplit('@').next().unwrap_or_default();
    format!("{scheme}://{}", rest.split('?').next().unwrap_or_default())
}

impl FromArgMatches for Effective {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Effective(matches.clone()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0 = matches.clone();
        Ok(())
    }
}

impl Args for Effective {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
