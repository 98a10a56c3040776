//! A run replays for another user in another checkout, and starts are kept between calls.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests have files and processes of the machine")]

use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Prints all that could tell its host.
const SCRIPT: &str = r#"
echo "$PATH $HOME $LANG $(pwd) $(nproc) $(id -u) $(id -g) $(id -un) $(umask)"; env
touch own; mkdir folder; chown "$(id -u)" own; stat -c '%u %g %a' own folder db.sh /data/rows; cat /data/rows
echo; realpath /app/node_modules/lib; cat /app/node_modules/lib; ls /app/node_modules/
echo new >/app/node_modules/cache; cat /app/node_modules/cache; (cd /app/node_modules; pwd -P; cat lib)
echo "up $(realpath /app/node_modules/../main)"
for found in /.c*/node_modules/l*; do echo "found $found"; done
test -w /etc/passwd; echo $?; tool; stat -c %i /etc/shadow
echo '{"fact": "submit", "id": "1"}'; echo '{"fact": "receive", "id": "1", "output": "ok"}'; exec sleep 99
"#;
const SCENARIO: &str = "name = 'x'\nduration = '2s'\ndrain = '1s'\n\
    [nodes.job]\nrun = './job.sh'\nonce = true\n\
    [nodes.db]\nrun = 'sh db.sh'\nfiles = 'db.sh'\nvolumes = 'rows:/data/rows app:/app'\n";

/// A folder that all users may use, with hogwash. Programs see what is beside the current folder.
struct Place(tempfile::TempDir);

/// A user with a checkout and a `PATH`.
struct Host {
    hogwash: PathBuf,
    checkout: PathBuf,
    user: Option<u32>,
    path: String,
}

fn write(path: &Path, text: &str) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, text).unwrap();
    std::fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
}

impl Place {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::set_permissions(&folder, PermissionsExt::from_mode(0o755)).unwrap();
        write(&folder.path().join("tools/tool"), "#!/bin/sh\necho tool");
        Self(folder)
    }

    /// The folders `path` of this place come before the system's.
    fn host(&self, checkout: &str, user: Option<u32>, path: &[&str]) -> Host {
        let (checkout, mut hogwash) =
            (self.0.path().join(checkout), PathBuf::from(env!("CARGO_BIN_EXE_hogwash")));
        for (name, text) in [
            ("x.toml", SCENARIO),
            ("db.sh", SCRIPT),
            ("rows", "one"),
            ("app/node_modules/lib", "code"),
            ("app/main", "code"),
            ("job.sh", "#!/bin/sh\necho $0; cat $(dirname $0)/rows"),
        ] {
            write(&checkout.join(name), text);
        }
        if user.is_some() {
            // The build may be in a folder that only its owner can enter.
            let copy = checkout.join("hogwash");
            std::fs::hard_link(&hogwash, &copy)
                .or_else(|_| std::fs::copy(&hogwash, &copy).map(drop))
                .unwrap();
            std::os::unix::fs::chown(&checkout, user, user).unwrap();
            hogwash = copy;
        }
        let folders = path.iter().map(|folder| self.0.path().join(folder));
        let folders = folders.inspect(|folder| std::fs::create_dir_all(folder).unwrap());
        let path =
            folders.map(|folder| format!("{}:", folder.display())).collect::<String>() + "/usr/bin:/bin";
        Host { hogwash, checkout, user, path }
    }
}

impl Host {
    #[track_caller]
    fn expect(&self, arguments: &[&str], code: i32, words: &[&str]) -> String {
        let mut command = Command::new(&self.hogwash);
        command.args(arguments).current_dir(&self.checkout).env_clear().env("PATH", &self.path);
        command.env("HOME", &self.checkout).env("LANG", &self.checkout).env("TOKEN", "Zq81-secret-77");
        self.user.inspect(|user| _ = command.uid(*user).gid(*user));
        let output = command.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        words.iter().for_each(|words| assert!(text.contains(words), "no `{words}` in: {text}"));
        text
    }

    /// Runs `scenario`, and returns the folder of the stored run.
    fn record(&self, scenario: &str) -> String {
        self.expect(&["run", scenario, "--store", "runs", "--costs", "none"], 0, &[]);
        let mut all = self.checkout.join("runs").read_dir().unwrap().map(|run| run.unwrap().path());
        all.find(|run| run.is_dir()).unwrap().display().to_string()
    }
}

#[test]
fn a_run_replays_in_another_checkout_with_another_path_and_names_a_file_that_differs() {
    needs_programs!();
    let place = Place::new();
    let (ci, laptop) = (place.host("ci", None, &["cache", "tools"]), place.host("home/ann/src", None, &[]));
    let run = ci.record(ci.checkout.join("x.toml").to_str().unwrap());
    let notes = ci.expect(
        &["events", &run, "--kind", "note"],
        0,
        &[
            "/.checkout-1/job.sh",
            "=/app/node_modules/lib",
            "up /app/main",
            "found /.checkout-1/node_modules/lib",
        ],
    );
    assert!(!notes.contains("No such file"), "{notes}");
    ["db.sh", "job.sh", "rows"].iter().for_each(|name| std::fs::remove_file(ci.checkout.join(name)).unwrap());
    std::fs::remove_dir_all(ci.checkout.join("app")).unwrap();
    std::fs::remove_dir(place.0.path().join("cache")).unwrap();
    let text = laptop.expect(&["replay", &run], 0, &["same history"]);
    assert!(!text.contains("note:"), "{text}");
    for (file, name) in [
        (laptop.checkout.join("app/node_modules/lib"), "/lib is "),
        (laptop.checkout.join("rows"), "/rows is "),
        (place.0.path().join("tools/tool"), "/tool is "),
    ] {
        write(&file, "#!/bin/sh\necho other");
        let text = laptop.expect(&["replay", &run], 3, &[name, "the files named above differ"]);
        assert!(!text.contains("deterministic"), "{text}");
    }
}

#[test]
fn a_program_that_is_installed_elsewhere_is_found_on_the_path_of_this_host() {
    needs_programs!();
    let place = Place::new();
    let run = place.host("ci", None, &["tools"]).record("x.toml");
    std::fs::rename(place.0.path().join("tools"), place.0.path().join("mine")).unwrap();
    place.host("laptop", None, &["mine"]).expect(&["replay", &run], 3, &["HELD", "note: PATH: "]);
}

#[test]
fn a_run_replays_for_another_user() {
    needs_programs!();
    if std::fs::metadata("/proc/self").unwrap().uid() != 0 {
        return crate::skip::skip("only root can be several users");
    }
    let place = Place::new();
    let hosts = [("root", None), ("nobody", Some(65_534)), ("nameless", Some(54_321))];
    let hosts = hosts.map(|(name, user)| place.host(name, user, &["tools"]));
    let events = hosts.each_ref().map(|recorder| {
        let run = recorder.record("x.toml");
        hosts.iter().for_each(|host| drop(host.expect(&["replay", &run], 0, &["same history"])));
        recorder.expect(&["events", &run], 0, &["0 0 root 0022"])
    });
    events.iter().for_each(|own| assert_eq!(own, &events[0]));
}

#[test]
fn a_run_replays_where_a_folder_of_its_path_is_closed() {
    needs_programs!();
    // Programs look at most folders by themselves, but not at `/tmp`.
    let (place, home) = (Place::new(), tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap());
    let closed = home.path().join("bin").display().to_string();
    let run = place.host("ci", None, &[&closed, "tools"]).record("x.toml");
    let other = place.host("laptop", (home.path().metadata().unwrap().uid() == 0).then_some(65_534), &[]);
    let set_mode = |mode| std::fs::set_permissions(&home, PermissionsExt::from_mode(mode)).unwrap();
    set_mode(0);
    other.expect(&["replay", &run], 0, &["same history"]);
    set_mode(0o700);
}

#[test]
fn a_plan_that_an_ordinary_user_has_stored_keeps_that_user() {
    needs_programs!();
    let place = Place::new();
    let host = place.host("ci", None, &["tools"]);
    host.expect(&["run", "x.toml", "--set", "workload.host-user=ann:x:4321:99::/home/ann:/bin/sh"], 0, &[]);
    host.expect(&["events", "latest", "--kind", "note"], 0, &["4321 99 ann 0022", "4321 99 644"]);
}

#[test]
fn a_host_with_too_few_open_files_is_refused_and_no_program_is_blamed() {
    needs_programs!();
    let place = Place::new();
    let mut host = place.host("ci", None, &[]);
    let hogwash = std::mem::replace(&mut host.hogwash, "sh".into()).display().to_string();
    for opened in ["os.pipe()", "os.open(str(n), os.O_CREAT)"] {
        let script = format!(
            "import os, resource; resource.setrlimit(7, (9999, 9999)); [{opened} for n in range(2000)]"
        );
        write(
            &host.checkout.join("x.toml"),
            &format!(
                "name = 'x'\nduration = '1s'\n[nodes.a]\nonce = true\nrun = ['python3', '-c', '{script}']"
            ),
        );
        for (most, code) in [("512", 2), ("1024", 4)] {
            host.expect(&["-c", r#"ulimit -n $1; "$0" run x.toml"#, &hogwash, most], code, &["ulimit -Hn"]);
        }
    }
}

#[test]
fn a_setup_is_kept_for_later_calls_without_its_secret() {
    needs_programs!();
    let place = Place::new();
    let host = place.host("ci", None, &["tools"]);
    let setup =
        "env = 'TOKEN={secret:TOKEN}'\nsetup = 'echo $TOKEN >token; cat /data/rows'\n[secrets]\nTOKEN = {}\n";
    write(&host.checkout.join("x.toml"), &format!("{SCENARIO}{setup}"));
    let entry = || {
        let all = Vec::from_iter(host.checkout.join(".cache/hogwash/starts").read_dir().unwrap());
        let [Ok(one)] = &all[..] else { panic!("{all:?}") };
        (one.path(), std::fs::read(one.path()).unwrap())
    };
    let (run, (path, first)) = (host.record("x.toml"), entry());
    assert!(!String::from_utf8_lossy(&first).contains("Zq81"));
    // An entry that is written again has other bytes.
    host.expect(&["replay", &run], 0, &["same history"]);
    assert!(entry().1 == first);
    std::fs::write(&path, &first[..first.len() / 2]).unwrap();
    std::thread::scope(|scope| {
        for store in ["one", "other"] {
            let (host, run) = (&host, &run);
            scope.spawn(move || host.expect(&["replay", run, "--store", store], 0, &["same history"]));
        }
    });
    let repaired = entry().1;
    assert!(repaired.len() == first.len() && repaired != first);
    write(&host.checkout.join("rows"), "two");
    host.expect(&["run", "x.toml", "--costs", "none"], 0, &[]);
    assert!(!host.expect(&["events", "latest", "--kind", "note"], 0, &["two"]).contains("=one"));
}
