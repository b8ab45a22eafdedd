//! Package `path`. The optional last argument names an operating system.

use super::{Package, Returned};
use crate::eval::{Call, Function, Outcome};

pub(super) const PACKAGE: Package = Package {
    path: "path",
    functions: &[
        Function::with_optional("path.Base", 2, |c| c.ok(system(c, 1)?.base(c.string(0)?))),
        Function::with_optional("path.Clean", 2, |c| c.ok(system(c, 1)?.clean(c.string(0)?))),
        Function::with_optional("path.Dir", 2, |c| {
            let system = system(c, 1)?;
            c.ok(system.clean(system.split(c.string(0)?)[0]))
        }),
        Function::with_optional("path.Ext", 2, |c| {
            let [_, file] = system(c, 1)?.split(c.string(0)?);
            c.ok(file.rfind('.').map_or("", |dot| &file[dot..]))
        }),
        Function::new("path.FromSlash", 2, |c| c.ok(c.string(0)?.replace('/', system(c, 1)?.separator()))),
        Function::new("path.ToSlash", 2, |c| c.ok(c.string(0)?.replace(system(c, 1)?.separator(), "/"))),
        Function::with_optional("path.IsAbs", 2, |c| c.ok(system(c, 1)?.is_absolute(c.string(0)?))),
        Function::with_optional("path.Join", 2, |c| c.ok(system(c, 1)?.join(&c.strings(0)?))),
        Function::with_optional("path.Match", 3, matches),
        Function::with_optional("path.Rel", 3, |c| {
            let (base, target) = (c.string(0)?, c.string(1)?);
            c.result(
                system(c, 2)?.relative(base, target).ok_or_else(|| format!("cannot make {target} relative to {base}")),
            )
        }),
        Function::with_optional("path.Resolve", 3, |c| {
            let (system, directory, path) = (system(c, 2)?, c.string(0)?, c.string(1)?);
            c.ok(if system.is_absolute(path) {
                system.clean(path)
            } else {
                system.join(&[&system.clean(directory), path])
            })
        }),
        Function::with_optional("path.Split", 2, |c| c.list(system(c, 1)?.split(c.string(0)?))),
        Function::new("path.SplitList", 2, split_list),
        Function::with_optional("path.VolumeName", 2, |c| {
            let system = if c.arguments.len() == 1 { System::Windows } else { system(c, 1)? };
            c.ok(system.volume(c.string(0)?).0)
        }),
    ],
    constants: &[("Unix", r#""unix""#), ("Windows", r#""windows""#), ("Plan9", r#""plan9""#)],
};

#[derive(Clone, Copy, PartialEq)]
enum System {
    Unix,
    Windows,
    Plan9,
}

fn system<'a>(c: &Call<'a, '_>, index: usize) -> Outcome<'a, System> {
    const UNIX: &str =
        "unix aix android darwin dragonfly freebsd hurd illumos ios js linux nacl netbsd openbsd solaris zos";
    match if index < c.arguments.len() { c.string(index)? } else { "unix" } {
        "windows" => Ok(System::Windows),
        "plan9" => Ok(System::Plan9),
        name if UNIX.split(' ').any(|unix| unix == name) => Ok(System::Unix),
        name => Err(c.error(format_args!("unknown operating system {name:?}"))),
    }
}

impl System {
    fn separator(self) -> &'static str {
        if self == System::Windows { "\\" } else { "/" }
    }

    fn separators(self) -> &'static [char] {
        if self == System::Windows { &['/', '\\'] } else { &['/'] }
    }

    /// Splits off a leading `C:` or `\\host\share`.
    fn volume(self, path: &str) -> (&str, &str) {
        let is_name = |part: &str| !part.is_empty() && !part.starts_with('.');
        let parts: Vec<_> = path.split(self.separators()).take(4).collect();
        path.split_at(match (path.as_bytes(), &parts[..]) {
            _ if self != System::Windows => 0,
            ([drive, b':', ..], _) if drive.is_ascii_alphabetic() => 2,
            (_, ["", "", host, share]) if is_name(host) && is_name(share) => host.len() + share.len() + 3,
            _ => 0,
        })
    }

    fn is_absolute(self, path: &str) -> bool {
        let (volume, rest) = self.volume(path);
        match self {
            System::Unix => path.starts_with('/'),
            System::Plan9 => path.starts_with(['/', '#']),
            System::Windows => !volume.is_empty() && rest.starts_with(self.separators()),
        }
    }

    fn split(self, path: &str) -> [&str; 2] {
        let (volume, rest) = self.volume(path);
        path.split_at(volume.len() + rest.rfind(self.separators()).map_or(0, |at| at + 1)).into()
    }

    fn base(self, path: &str) -> &str {
        match self.split(path.trim_end_matches(self.separators()))[1] {
            _ if path.is_empty() => ".",
            "" => self.separator(),
            name => name,
        }
    }

    /// Returns the volume with the root, and the names of the shortest equivalent path.
    fn components(self, path: &str) -> (String, Vec<&str>) {
        let (volume, rest) = self.volume(path);
        let is_rooted = rest.starts_with(self.separators());
        let mut names = Vec::new();
        for name in rest.split(self.separators()).filter(|name| !matches!(*name, "" | ".")) {
            if name != ".." || (names.pop_if(|last| *last != "..").is_none() && !is_rooted) {
                names.push(name);
            }
        }
        (volume.replace('/', self.separator()) + if is_rooted { self.separator() } else { "" }, names)
    }

    fn clean(self, path: &str) -> String {
        let (root, names) = self.components(path);
        if names.is_empty() && !root.contains(self.separator()) {
            root + "."
        } else {
            root + &names.join(self.separator())
        }
    }

    fn join(self, parts: &[&str]) -> String {
        let mut path = String::new();
        for part in parts.iter().filter(|part| !part.is_empty()) {
            if path.is_empty() || (path.len() == 2 && self.volume(&path).1.is_empty()) {
                path.push_str(part);
            } else {
                path.truncate(path.trim_end_matches(self.separators()).len());
                path.extend([self.separator(), part.trim_start_matches(self.separators())]);
            }
        }
        if path.is_empty() { path } else { self.clean(&path) }
    }

    fn relative(self, base: &str, target: &str) -> Option<String> {
        let same = |a: &str, b: &str| a == b || (self == System::Windows && a.eq_ignore_ascii_case(b));
        let ((base_root, base), (target_root, target)) = (self.components(base), self.components(target));
        let common = base.iter().zip(&target).take_while(|(a, b)| same(a, b)).count();
        let names = [&vec![".."; base.len() - common], &target[common..]].concat();
        (same(&base_root, &target_root) && base.get(common) != Some(&"..")).then(|| self.clean(&names.join("/")))
    }
}

fn split_list<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let (list, mut is_quoted) = (c.string(0)?, false);
    let (separator, quotes): (_, &[char]) = match system(c, 1)? {
        System::Unix => (':', &[]),
        System::Plan9 => ('\0', &[]),
        System::Windows => (';', &['"']),
    };
    let parts = list.split(|character| {
        is_quoted ^= quotes.contains(&character);
        character == separator && !is_quoted
    });
    c.list(parts.filter(|_| !list.is_empty()).map(|part| part.replace(quotes, "")))
}

/// Matches a shell pattern by translating it to a regular expression.
fn matches<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let (system, pattern, name) = (system(c, 2)?, c.string(0)?, c.string(1)?);
    c.evaluator.charge(10 * pattern.len())?;
    let malformed = || c.error("syntax error in pattern");
    let literal = |character: char| format!("\\x{{{:x}}}", u32::from(character));
    let any = if system == System::Windows { r"[^\\]" } else { "[^/]" };
    let (mut regexp, mut in_class, mut characters) = (String::from("^"), false, pattern.chars());
    while let Some(character) = characters.next() {
        match (character, in_class) {
            ('\\', _) if system != System::Windows => regexp += &literal(characters.next().ok_or_else(malformed)?),
            ('*', false) if regexp.ends_with('*') => return Err(c.error("\"**\" is not supported in patterns")),
            ('*', false) => regexp.extend([any, "*"]),
            ('?', false) => regexp += any,
            (']' | '-', true) if !regexp.ends_with('}') => return Err(malformed()),
            ('[', false) | (']', true) => {
                in_class = !in_class;
                regexp.push(character);
            }
            ('^', true) if regexp.ends_with('[') => regexp.push('^'),
            ('-', true) => regexp.push('-'),
            _ => regexp += &literal(character),
        }
    }
    let regexp = c.evaluator.regexp(c.place, c.evaluator.text(&(regexp + "$")), name.len()).map_err(|_| malformed())?;
    c.ok(regexp.find_iter(name).next().is_some())
}
