//! YAML output of templates.

pub use object::yaml::to_string_unfolded as to_string;
