//! A shell command with all its descendants, and whether any of them wants a CPU.

use super::isolation::isolate;
use regex::Regex;
use rustix::process::{Pid, Signal, WaitOptions, kill_process, kill_process_group, waitpid};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

/// The unit of the times in `/proc`.
const JIFFY: Duration = Duration::from_millis(10);

/// Reads lists of processes. When its input ends, it kills those of the last list, and its own group.
const GUARD: &str = "trap '' HUP INT TERM; pids=; while read line; do pids=$line; done; kill -9 $pids 0";

/// A running command. Dropping it kills its process group and its descendants.
pub(crate) struct Process {
    /// Leads the group, and kills it when its input closes. That happens even if this process is killed.
    guard: Child,
    shell: Child,
    /// Whether each process of the machine belongs to the command.
    known: BTreeMap<i32, bool>,
    /// The newest process ID when `known` was updated.
    newest: Option<String>,
    /// The members that the guard knows.
    guarded: Vec<i32>,
    jiffies: u32,
}

/// A command's demand for a CPU. Without `/proc`, it always appears idle.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Load {
    /// Whether a thread is running, or waits for a CPU or a disk.
    pub is_busy: bool,
    /// The CPU time since the previous sample.
    pub used: Duration,
}

impl Process {
    /// Starts a command whose output is appended to `log`.
    pub fn start(
        command: &str,
        variables: &[(String, OsString)],
        kubeconfig: &Path,
        log: &Path,
    ) -> io::Result<Process> {
        // The first process of a container may never reap the orphans of a killed shell.
        #[cfg(target_os = "linux")]
        rustix::process::set_child_subreaper(Some(rustix::process::getpid()))?;
        let log = File::options().create(true).append(true).open(log)?;
        let shell = |script: &str, group: i32| {
            let mut shell = Command::new("/bin/sh");
            shell.args(["-c", script]).process_group(group).stdout(log.try_clone()?).stderr(log.try_clone()?);
            io::Result::Ok(shell)
        };
        let guard = shell(GUARD, 0)?.stdin(Stdio::piped()).spawn()?;
        let mut shell = shell(command, guard.id().cast_signed())?;
        shell.stdin(Stdio::null()).envs(variables.iter().cloned()).env("PYTHONUNBUFFERED", "1");
        isolate(&mut shell, kubeconfig)?;
        let shell = shell.spawn()?;
        Ok(Process { guard, shell, known: BTreeMap::new(), newest: None, guarded: Vec::new(), jiffies: 0 })
    }

    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.shell.try_wait().ok().flatten()
    }

    pub fn load(&mut self) -> Load {
        let members = self.members();
        if let Some(guard) = self.guard.stdin.as_mut().filter(|_| members != self.guarded) {
            let _ = writeln!(guard, "{}", members.iter().map(i32::to_string).collect::<Vec<_>>().join(" "));
        }
        self.guarded = members;
        let threads: Vec<Stat> = self.guarded.iter().copied().flat_map(threads).collect();
        let jiffies = threads.iter().map(|thread| thread.jiffies).sum();
        let previous = std::mem::replace(&mut self.jiffies, jiffies);
        let is_busy = threads.iter().any(|thread| matches!(thread.state, 'R' | 'D'));
        Load { is_busy, used: JIFFY * jiffies.saturating_sub(previous) }
    }

    /// Returns the processes of the group, and their descendants that have left it, as `timeout` does.
    fn members(&mut self) -> Vec<i32> {
        let newest = fs::read_to_string("/proc/loadavg").ok().and_then(|it| Some(it.rsplit_once(' ')?.1.to_owned()));
        let group = self.guard.id().cast_signed();
        if newest != self.newest {
            self.newest = newest;
            let previous = std::mem::take(&mut self.known);
            for pid in numbers("/proc") {
                let is_member = |pid| self.known.get(&pid).or(previous.get(&pid)) == Some(&true);
                let belongs = previous.get(&pid).copied().unwrap_or_else(|| {
                    Stat::read(pid, pid).is_some_and(|stat| stat.group == group || is_member(stat.parent))
                });
                self.known.insert(pid, belongs);
            }
        }
        self.known.iter().filter(|(pid, belongs)| **belongs && **pid != group).map(|(pid, _)| *pid).collect()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.members();
        let _ = kill_process_group(Pid::from_child(&self.guard), Signal::KILL);
        // A successor needs the ports and locks, which are free only after the last thread has exited.
        loop {
            let alive = self.members().into_iter().filter(|pid| threads(*pid).any(|it| !matches!(it.state, 'Z' | 'X')));
            if alive.filter_map(Pid::from_raw).filter(|pid| kill_process(*pid, Signal::KILL).is_ok()).count() == 0 {
                break;
            }
            std::thread::sleep(JIFFY);
        }
        let _ = (self.shell.kill(), self.shell.wait(), self.guard.wait());
        for orphan in self.members().into_iter().filter_map(Pid::from_raw) {
            let _ = waitpid(Some(orphan), WaitOptions::NOHANG);
        }
    }
}

/// The fields of a thread's `stat` file; see proc_pid_stat(5).
struct Stat {
    state: char,
    parent: i32,
    group: i32,
    jiffies: u32,
}

impl Stat {
    fn read(pid: i32, thread: i32) -> Option<Stat> {
        let mut buffer = [0; 256];
        let length = File::open(format!("/proc/{pid}/task/{thread}/stat")).ok()?.read(&mut buffer).ok()?;
        let text = str::from_utf8(buffer.get(memchr::memrchr(b')', &buffer)? + 2..length)?).ok()?;
        let fields: Vec<&str> = text.split(' ').take(13).collect();
        let number = |index: usize| fields.get(index)?.parse::<i32>().ok();
        let jiffies = number(11)?.saturating_add(number(12)?).cast_unsigned();
        Some(Stat { state: text.chars().next()?, parent: number(1)?, group: number(2)?, jiffies })
    }
}

fn threads(pid: i32) -> impl Iterator<Item = Stat> {
    numbers(&format!("/proc/{pid}/task")).filter_map(move |thread| Stat::read(pid, thread))
}

fn numbers(directory: &str) -> impl Iterator<Item = i32> + use<> {
    fs::read_dir(directory).into_iter().flatten().filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
}

/// Returns whether the end of a log has the message of client-go for a leader that could not renew its lease in time.
pub(crate) fn has_lost_election(log: &Path) -> bool {
    let message = Regex::new(
        r"(?-u)failed to renew lease [\w.-]+/[\w.-]+: |Failed to renew lease[[:punct:][:space:]]+lock[[:punct:]]",
    );
    message.is_ok_and(|message| last_lines(log, usize::MAX).iter().any(|line| message.is_match(line)))
}

/// Returns the end of a log.
pub(crate) fn last_lines(log: &Path, count: usize) -> Vec<String> {
    let mut bytes = Vec::new();
    if let Ok(mut file) = File::open(log) {
        // Seeking fails in a shorter file, which is then read from its start.
        let _ = (file.seek(SeekFrom::End(-65536)), file.read_to_end(&mut bytes));
    }
    let text = String::from_utf8_lossy(&bytes);
    text.lines().skip(text.lines().count().saturating_sub(count)).map(str::to_owned).collect()
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn only_the_message_of_client_go_shows_a_lost_election() {
        for (line, expected) in [
            ("I0104 leaderelection.go:278] failed to renew lease default/db.example.com: timed out", true),
            (r#"I0104 leaderelection.go:299] "Failed to renew lease" lock="default/db" err="timed out""#, true),
            (r#"{"level":"info","msg":"Failed to renew lease","lock":"default/db"}"#, true),
            ("vault: failed to renew lease of the token", false),
        ] {
            let log = tempfile::NamedTempFile::new().unwrap();
            fs::write(&log, line).unwrap();
            assert_eq!(has_lost_election(log.path()), expected, "{line}");
        }
    }

    #[test]
    fn a_descendant_outside_the_group_is_measured_and_killed() {
        let directory = tempfile::tempdir().unwrap();
        let log = tempfile::NamedTempFile::new_in(&directory).unwrap();
        let command = "timeout 600 sh -c 'echo $$; while :; do :; done'; true";
        let mut process = Process::start(command, &[], log.path(), log.path()).unwrap();
        while last_lines(log.path(), 1).is_empty() {
            std::thread::sleep(JIFFY);
        }
        assert!(process.load().is_busy);
        drop(process);
        assert!(threads(last_lines(log.path(), 1)[0].parse().unwrap()).all(|it| matches!(it.state, 'Z' | 'X')));
    }
}
