//! Adapts Go source that expects a Pod of its own, so that several copies of it can run on this machine.
//!
//! The build gets the result as an overlay. Every line keeps its number, so logs and panics still match the project.

use super::container::Files;
use regex::{Captures, Regex};

/// A library function, and the Go source that takes its place.
struct Substitute {
    /// The import paths that have the function, each with its default package name and the function's name there.
    originals: &'static [(&'static str, &'static str, &'static str)],
    /// The packages that the source uses. Each is imported as `stanchion` followed by its last element.
    imports: &'static [&'static str],
    /// A function named `NAME`.
    source: &'static str,
}

/// The options have moved between the versions of controller-runtime, so they are set by reflection.
const NEW_MANAGER: Substitute = Substitute {
    originals: &[
        ("sigs.k8s.io/controller-runtime", "controllerruntime", "NewManager"),
        ("sigs.k8s.io/controller-runtime/pkg/manager", "manager", "New"),
    ],
    imports: &[
        "os",
        "reflect",
        "strconv",
        "k8s.io/client-go/rest",
        "sigs.k8s.io/controller-runtime/pkg/manager",
        "sigs.k8s.io/controller-runtime/pkg/webhook",
    ],
    source: r#"
func NAME(config *stanchionrest.Config, options stanchionmanager.Options) (stanchionmanager.Manager, error) {
	set := func(value interface{}, path ...string) {
		field := stanchionreflect.ValueOf(&options)
		for _, name := range path {
			for field.Kind() == stanchionreflect.Ptr || field.Kind() == stanchionreflect.Interface {
				field = field.Elem()
			}
			if field.Kind() != stanchionreflect.Struct {
				return
			}
			field = field.FieldByName(name)
		}
		if field.CanSet() && field.Type() == stanchionreflect.TypeOf(value) {
			field.Set(stanchionreflect.ValueOf(value))
		}
	}
	set(false, "LeaderElection")
	set("0", "MetricsBindAddress")
	set("0", "Metrics", "BindAddress")
	set("0", "HealthProbeBindAddress")
	set("0", "PprofBindAddress")
	port, _ := stanchionstrconv.Atoi(stanchionos.Getenv("STANCHION_WEBHOOK_PORT"))
	stanchionwebhook.DefaultPort = port
	for _, server := range [][]string{{}, {"WebhookServer"}, {"WebhookServer", "Options"}} {
		set("127.0.0.1", append(server, "Host")...)
		set(port, append(server, "Port")...)
		set(stanchionos.Getenv("STANCHION_WEBHOOK_CERT_DIR"), append(server, "CertDir")...)
		set("tls.crt", append(server, "CertName")...)
		set("tls.key", append(server, "KeyName")...)
	}
	return stanchionmanager.New(config, options)
}
"#,
};

const IN_CLUSTER_CONFIG: Substitute = Substitute {
    originals: &[("k8s.io/client-go/rest", "rest", "InClusterConfig")],
    imports: &["os", "k8s.io/client-go/rest", "k8s.io/client-go/tools/clientcmd"],
    source: r#"
func NAME() (*stanchionrest.Config, error) {
	return stanchionclientcmd.BuildConfigFromFlags("", stanchionos.Getenv("KUBECONFIG"))
}
"#,
};

/// Rewrites the files of one build.
pub(super) struct Overlay<'a> {
    files: &'a Files,
    package_clause: Regex,
    import: Regex,
    /// Matches the tokens that can contain a quote, and qualified names.
    token: Regex,
    /// The number of functions so far. The files of a package must not declare the same name.
    functions: usize,
}

impl<'a> Overlay<'a> {
    pub fn new(files: &'a Files) -> Result<Overlay<'a>, regex::Error> {
        const COMMENT: &str = r"//[^\n]*|/\*(?s:.*?)\*/";
        Ok(Overlay {
            files,
            package_clause: Regex::new(&format!(r"\A(?:\s|{COMMENT})*package\s+\w+"))?,
            import: Regex::new(r#"(?m)^\s*(?:import\s+)?(?:(\w+)[ \t]+)??"([\w./-]+)""#)?,
            token: Regex::new(&format!(r#"{COMMENT}|`[^`]*`|'(?:\\.|[^\\'])*'|"((?:\\.|[^\\"])*)"|\w+(?:\.\w+)+"#))?,
            functions: 0,
        })
    }

    /// Returns the adapted source of a file, or `None` if it needs no change.
    pub fn adapt(&mut self, source: &str) -> Option<String> {
        let mut adapted = self.replace_tokens(source, |token| {
            let local = self.files.local(token.get(1)?.as_str())?;
            Some(serde_json::Value::from(local).to_string())
        });
        let mut imports = Vec::new();
        for substitute in [NEW_MANAGER, IN_CLUSTER_CONFIG] {
            for original in self.qualified_names(source, &substitute) {
                let name = format!("stanchionFunction{}", self.functions);
                let replaced = self.replace_tokens(&adapted, |token| (token[0] == original).then(|| name.clone()));
                if replaced != adapted {
                    // Go rejects an import that is no longer used.
                    adapted = format!("{replaced}\nvar _ = {original}\n{}", substitute.source.replace("NAME", &name));
                    imports.extend(substitute.imports);
                    self.functions += 1;
                }
            }
        }
        imports.sort_unstable();
        imports.dedup();
        let end = self.package_clause.find(&adapted)?.end();
        for path in imports {
            let name = str::rsplit(path, '/').next().unwrap_or_default();
            adapted.insert_str(end, &format!("; import stanchion{name} \"{path}\""));
        }
        (adapted != source).then_some(adapted)
    }

    /// Returns the names by which a file can call the original of a substitute.
    fn qualified_names(&self, source: &str, substitute: &Substitute) -> Vec<String> {
        let names = self.import.captures_iter(source).filter_map(|import| {
            let (_, package, function) = substitute.originals.iter().find(|(path, ..)| **path == import[2])?;
            Some(format!("{}.{function}", import.get(1).map_or(*package, |alias| alias.as_str())))
        });
        names.collect()
    }

    fn replace_tokens(&self, source: &str, replace: impl Fn(&Captures<'_>) -> Option<String>) -> String {
        let replacer = |token: &Captures<'_>| replace(token).unwrap_or_else(|| token[0].to_owned());
        self.token.replace_all(source, replacer).into_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    const IMPORTS: &str = "import (\n\tctrl \"sigs.k8s.io/controller-runtime\"\n\t\"k8s.io/client-go/rest\"\n)";

    #[test]
    fn only_calls_and_mounted_paths_are_replaced() {
        let path = "/var/run/secrets/kubernetes.io/serviceaccount/namespace";
        let files = Files::new(Path::new("/root"), "system");
        for (line, expected) in [
            ("m, _ := ctrl.NewManager(c, o)".to_owned(), Some("m, _ := stanchionFunction0(c, o)".to_owned())),
            ("q := '\"'; rest.InClusterConfig()".to_owned(), Some("q := '\"'; stanchionFunction0()".to_owned())),
            (format!("const f = \"{path}\""), Some(format!("const f = \"/root{path}\""))),
            (format!("// ctrl.NewManager(c, o) reads \"{path}\""), None),
            ("log(\"ctrl.NewManager\", \"/var/run\", manager.New(), s.rest.InClusterConfig)".to_owned(), None),
        ] {
            let adapted = Overlay::new(&files).unwrap().adapt(&format!("package main\n{IMPORTS}\n{line}\n"));
            assert_eq!(adapted.map(|source| source.lines().nth(5).unwrap().to_owned()), expected, "{line}");
        }
    }

    #[test]
    fn each_file_gets_its_imports_once_and_its_own_functions() {
        let files = Files::new(Path::new("/root"), "system");
        let mut overlay = Overlay::new(&files).unwrap();
        let source = format!("/*\npackage old\n*/\npackage main\n{IMPORTS}\nctrl.NewManager(rest.InClusterConfig())");
        let first = overlay.adapt(&source).unwrap();
        assert_eq!(first.lines().nth(3).unwrap().matches("; import stanchionos \"os\"").count(), 1, "{first}");
        assert!(
            first.contains("stanchionFunction0(stanchionFunction1())") && first.contains("var _ = ctrl.NewManager")
        );
        assert!(overlay.adapt(&source).unwrap().contains("func stanchionFunction2("));
    }
}
