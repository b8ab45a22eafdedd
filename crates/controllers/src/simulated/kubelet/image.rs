//! The syntax of image references, with the verdicts and errors of the parser that the kubelet uses
//! (`github.com/distribution/reference` 0.6).

const MAX_PATH: usize = 255;
const MAX_TAG: usize = 128;

/// Returns the parser's error if an image reference is invalid.
pub(super) fn validate(image: &str) -> Result<(), String> {
    if image.len() == 64 && is_lower_hex(image) {
        return Err(format!("invalid repository name ({image}), cannot specify 64-byte hexadecimal strings"));
    }
    let (registry, rest) = split_registry(image);
    let repository = rest.split(':').next().unwrap_or_default();
    if has_upper_case(repository) {
        return Err(format!("invalid reference format: repository name ({repository}) must be lowercase"));
    }
    let qualified = format!("{registry}/{rest}");
    match parse(&qualified) {
        None if parse(&qualified.to_lowercase()).is_some() => Err("repository name must be lowercase".to_owned()),
        None => Err("invalid reference format".to_owned()),
        Some((path, _)) if path.len() > MAX_PATH => {
            Err(format!("repository name must not be more than {MAX_PATH} characters"))
        }
        Some((_, digest)) => digest.map_or(Ok(()), validate_digest).map_err(str::to_owned),
    }
}

/// Splits off the registry, and applies the defaults of Docker Hub.
fn split_registry(image: &str) -> (&str, String) {
    let is_registry = |first: &str| first == "localhost" || first.contains(['.', ':']) || has_upper_case(first);
    let (registry, rest) =
        image.split_once('/').filter(|(first, _)| is_registry(first)).unwrap_or(("docker.io", image));
    let is_official = matches!(registry, "docker.io" | "index.docker.io") && !rest.contains('/');
    (registry, if is_official { format!("library/{rest}") } else { rest.to_owned() })
}

/// Returns the path and the digest of a well-formed `REGISTRY/PATH[:TAG][@DIGEST]`.
fn parse(reference: &str) -> Option<(&str, Option<&str>)> {
    let (tagged, digest) = split_optional(reference, '@');
    let (registry, rest) = tagged.split_once('/')?;
    let (path, tag) = split_optional(rest, ':');
    // A first part such as `a_b.c` is no host name, but it can be a part of the path.
    let path = if is_host_and_port(registry) { path } else { tagged.get(..registry.len() + 1 + path.len())? };
    let is_valid = path.split('/').all(is_path_part) && tag.is_none_or(is_tag) && digest.is_none_or(is_digest);
    is_valid.then_some((path, digest))
}

fn split_optional(text: &str, separator: char) -> (&str, Option<&str>) {
    text.split_once(separator).map_or((text, None), |(first, second)| (first, Some(second)))
}

fn is_host_and_port(text: &str) -> bool {
    let has_port = |(_, port): &(&str, &str)| consists_of(port, |c| c.is_ascii_digit());
    let host = text.rsplit_once(':').filter(has_port).map_or(text, |(host, _)| host);
    if let Some(address) = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        return consists_of(address, |c| c.is_ascii_hexdigit() || c == ':');
    }
    host.split('.')
        .all(|label| consists_of(label, |c| c.is_ascii_alphanumeric() || c == '-') && label.trim_matches('-') == label)
}

fn is_path_part(part: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_separator = |run: &str| matches!(run, "." | "_" | "__") || run.chars().all(|c| c == '-');
    part.starts_with(is_plain) && part.ends_with(is_plain) && part.split(is_plain).all(is_separator)
}

fn is_tag(tag: &str) -> bool {
    tag.len() <= MAX_TAG
        && !tag.starts_with(['.', '-'])
        && consists_of(tag, |c| c.is_ascii_alphanumeric() || "_.-".contains(c))
}

fn is_digest(digest: &str) -> bool {
    let is_word = |word: &str| {
        word.starts_with(|c: char| c.is_ascii_alphabetic()) && consists_of(word, |c| c.is_ascii_alphanumeric())
    };
    digest.split_once(':').is_some_and(|(algorithm, hex)| {
        algorithm.split(['-', '_', '+', '.']).all(is_word)
            && hex.len() >= 32
            && consists_of(hex, |c| c.is_ascii_hexdigit())
    })
}

fn validate_digest(digest: &str) -> Result<(), &'static str> {
    const FORMAT: &str = "invalid checksum digest format";
    let (algorithm, hex) = digest.split_once(':').ok_or(FORMAT)?;
    let length = match algorithm {
        "sha256" => 64,
        "sha384" => 96,
        "sha512" => 128,
        _ if has_upper_case(algorithm) => return Err(FORMAT),
        _ => return Err("unsupported digest algorithm"),
    };
    if hex.len() != length {
        return Err("invalid checksum digest length");
    }
    if is_lower_hex(hex) { Ok(()) } else { Err(FORMAT) }
}

fn consists_of(text: &str, is_allowed: impl Fn(char) -> bool) -> bool {
    !text.is_empty() && text.chars().all(is_allowed)
}

fn is_lower_hex(text: &str) -> bool {
    consists_of(text, |c| matches!(c, '0'..='9' | 'a'..='f'))
}

fn has_upper_case(text: &str) -> bool {
    text.to_lowercase() != text
}

#[cfg(test)]
mod tests {
    /// Each line has an image and, after a tab, the error that upstream's parser returned for it.
    #[test]
    fn verdicts_match_the_recorded_ones() {
        for line in include_str!("images.tsv").lines() {
            let (image, expected) = line.split_once('\t').unwrap_or((line, ""));
            assert_eq!(super::validate(image).err().unwrap_or_default(), expected, "{image}");
        }
    }
}
