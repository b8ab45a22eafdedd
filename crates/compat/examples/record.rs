//! Records cases of a file in place. `compat/parity record` starts a kube-apiserver and runs this against it.

use compat::case::{body_text, read};
use compat::client::{Client, Target};
use compat::hooks::Hooks;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use std::error::Error;
use std::net::Ipv4Addr;
use std::sync::Arc;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [port, ca_file, file, pattern] = &arguments[..] else {
        return Err("usage: record PORT CA_FILE CASE_FILE ID_REGEX".into());
    };
    let selected = regex::Regex::new(pattern)?;
    let mut cases = read(file.as_ref())?.cases;
    cases.retain(|case| selected.is_match(&case.id));
    if cases.is_empty() {
        return Err(format!("no case in {file} matches {pattern}").into());
    }

    let mut roots = rustls::RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(ca_file)? {
        roots.add(certificate?)?;
    }
    let tls = rustls::ClientConfig::builder_with_provider(tls_trust::ring_provider().into())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    let mut client = Client::new(Target { address: (Ipv4Addr::LOCALHOST, port.parse()?).into(), tls: Arc::new(tls) });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let hooks = runtime.block_on(Hooks::start())?;

    // Only the lines of the selected cases change.
    let text = std::fs::read_to_string(file)?;
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let parsed: Vec<_> =
        lines.iter().map(|line| object::json::parse(line.trim_end_matches(',').as_bytes()).ok()).collect();
    for case in cases {
        let line = parsed.iter().position(|value| value.as_ref() == Some(&case.value));
        let line = &mut lines[line.ok_or_else(|| format!("case {} must be on a line of its own", case.id))?];
        let recorded = runtime.block_on(compat::record::record(&mut client, &hooks, &case))?;
        *line = body_text(&recorded) + if line.ends_with(',') { "," } else { "" };
        println!("recorded {}", case.id);
    }
    Ok(std::fs::write(file, lines.join("\n") + "\n")?)
}
