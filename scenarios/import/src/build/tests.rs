#![expect(clippy::disallowed_methods, reason = "builds are the machine's")]

use super::{Places, check_within, is_expression};
use crate::tests::folder;
use crate::{Project, Selection, files};
use std::cell::RefCell;
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

const COMPOSE: &str = "services: { app: { build: . } }";

struct Outcome {
    project: Project,
    unbuilt: Vec<String>,
    said: Vec<String>,
}

impl Outcome {
    fn text(&self, path: &str) -> Option<String> {
        fs::read_to_string(self.project.services[0].find(path)?).ok()
    }
}

fn build(folder: &Path, is_asked: bool) -> anyhow::Result<Outcome> {
    let places = Places { store: folder.join("store"), cache: folder.join("cache") };
    let (mut project, said) = (Project::read(folder, &Selection::default())?, RefCell::new(Vec::new()));
    let say = |line: &str| said.borrow_mut().push(line.trim_start_matches("building app: ").to_owned());
    let unbuilt = project.build_in(Some(&places), is_asked, &say)?;
    Ok(Outcome { project, unbuilt, said: said.into_inner() })
}

#[test]
fn a_build_changes_only_its_own_folder_and_repeats_only_what_has_changed() {
    let dockerfile = "FROM gcc AS first\nWORKDIR /src\nCOPY *.c .\nRUN useradd app && mkdir ../../out && cc -o /out/app app.c\n\
                      FROM debian\nCOPY --from=first /out/app /usr/local/bin\nCOPY *.html /srv/\nCMD [\"app\"]";
    let main = "int main(void) { return 0; }";
    let folder = folder(
        COMPOSE,
        &[("Dockerfile", dockerfile), ("app.c", main), ("page.html", "one"), ("old.html", "")],
    );
    assert_eq!(build(folder.path(), false).unwrap().unbuilt, ["app"]);
    assert_eq!(build(folder.path(), true).unwrap().said, ["cc -o /out/app app.c", "skipping useradd app"]);
    fs::write(folder.path().join("page.html"), "second").unwrap();
    fs::remove_file(folder.path().join("old.html")).unwrap();
    let again = build(folder.path(), false).unwrap();
    assert!(again.unbuilt.is_empty() && again.said.is_empty(), "{:?}", again.said);
    assert!(again.project.services[0].find("/usr/local/bin/app").unwrap().is_file());
    assert_eq!(
        [again.text("/srv/page.html"), again.text("/srv/old.html")],
        [Some("second".to_owned()), None]
    );
    assert_eq!(again.project.services[0].skipped_steps(), ["useradd app"]);
    assert!(!folder.path().join("store").exists());
}

#[test]
fn no_command_of_a_build_runs_without_the_flag() {
    let files =
        [("Dockerfile", "FROM gcc\nCOPY Makefile .\nRUN make\nCMD app"), ("Makefile", "all:\n\ttrue")];
    let folder = folder(COMPOSE, &files);
    let (folder, marker) = (folder.path(), folder.path().join("marker"));
    build(folder, true).unwrap();
    fs::write(folder.join("Makefile"), format!("all:\n\ttouch {}", marker.display())).unwrap();
    assert!(
        format!("{:#}", build(folder, false).err().unwrap()).contains("only `--build` runs its commands")
    );
    // A restored cache can bring the folder.
    files::matching(folder, "cache/builds/*/*.steps")
        .iter()
        .for_each(|record| fs::remove_file(record).unwrap());
    assert_eq!(build(folder, false).unwrap().unbuilt, ["app"]);
    assert!(!marker.exists());
    build(folder, true).unwrap();
    assert!(marker.exists());
}

#[test]
fn a_build_mounts_other_stages_ignores_files_and_names_what_it_skips() {
    let dockerfile = "FROM gcc AS first\nRUN mkdir /home/app && cp -r /home/app /made && touch /made/a\nFROM debian\nWORKDIR /app\nCOPY . .\n\
                      RUN --mount=from=first,source=/made,target=/m cp /m/a b && chmod +x start && fetch x && unpack\n\
                      COPY --from=acme/tool /tool /bin\nCOPY <<END /c\nc\nEND\nCMD ./start";
    let ignored = "*.db\n**/secret\nlogs\n!logs/keep";
    let files = ["start", "local.db", "a/secret", "a/b.db", "logs/keep", "logs/old"].map(|name| (name, ""));
    let folder =
        folder(COMPOSE, &[&files[..], &[("Dockerfile", dockerfile), (".dockerignore", ignored)]].concat());
    let project = build(folder.path(), false).unwrap().project;
    assert_eq!(project.skipped_steps()["app"][0], ".dockerignore (local.db, a/secret, logs/old)");
    let project = build(folder.path(), true).unwrap().project;
    assert_eq!(
        project.skipped_steps()["app"],
        ["COPY <<… /c", "COPY --from=acme/tool /tool /bin", "unpack", "fetch x"]
    );
    let find = |name| project.services[0].find(name);
    assert_eq!(files.map(|(name, _)| find(name).is_some()), [true, false, false, true, true, false]);
    let mode = std::os::unix::fs::MetadataExt::mode(&find("start").unwrap().metadata().unwrap());
    assert!(find("b").is_some() && mode & 0o100 != 0);
}

#[test]
fn a_shell_runs_loops_conditions_pipes_and_scripts() {
    let dockerfile = r#"FROM gcc
ARG MODE=fast
WORKDIR /srv
COPY . .
RUN set -eux; for addon in /srv/addons/*; do \
      if [ -f "$addon/a.c" ]; then cc `echo -c` "$addon/a.c" -o $addon/$(echo b | tr b a).o; fi; done; \
    case $MODE in slow) make slow;; *) WORD=given make -s $(cat target) >/out/made;; esac
RUN make -s broken || bin/setup 'one word' && . ./more && while read -r line; do echo "$line$MORE"; done </srv/target >>/out/made
CMD app"#;
    let setup =
        "#!/bin/sh -e\ncd \"$(dirname \"$0\")/../addons\"\ncat <<END >list\n$1 > $(ls | wc -l)\nEND\n";
    let files = [
        ("Dockerfile", dockerfile),
        ("addons/one/a.c", "int a;"),
        ("addons/two/README", ""),
        ("target", "say\n"),
        ("Makefile", "say:\n\techo $(WORD)"),
        ("bin/setup", setup),
        ("more", "MORE=' more'"),
    ];
    let folder = folder(COMPOSE, &files);
    let built = build(folder.path(), true).unwrap();
    assert_eq!(
        built.said,
        ["cc -c /srv/addons/one/a.c -o /srv/addons/one/a.o", "make -s say", "make -s broken"]
    );
    assert!(built.project.services[0].find("addons/one/a.o").is_some());
    assert_eq!(built.text("/out/made").unwrap(), "given\nsay more\n");
    assert_eq!(built.text("addons/list").unwrap(), "one word > 2\n");
}

#[test]
fn a_build_fails_for_a_tool_only_if_its_script_does() {
    let error = |script: &str| {
        let folder = folder(COMPOSE, &[("Dockerfile", &format!("FROM gcc\nRUN {script}\nCMD app"))]);
        build(folder.path(), true).err().map(|why| format!("{why:#}"))
    };
    for script in
        ["sh -c 'make absent' && touch a", "make absent || { ls; exit 1; }", "set -e; make absent; ls"]
    {
        assert!(error(script).unwrap().contains("`make` fails"), "{script}");
    }
    assert!(error("fetch a && make a").unwrap().contains("after skipping `fetch a`: `make` fails"));
    for script in ["make absent || true; test -f /base && touch a", "make absent; grep -q a /base || exit 1"]
    {
        assert_eq!(error(script), None, "{script}");
    }
}

#[test]
fn a_script_for_a_container_leaves_the_host_alone() {
    let host = tempfile::tempdir().unwrap();
    let kept = host.path().join("kept");
    fs::write(&kept, "kept").unwrap();
    let forms = [
        "rm $F",
        "PATH=/usr/bin:/bin rm -f $F",
        "/bin/rm $F",
        "A=\"b c\" /bin/rm $F | /bin/rm $F",
        "R=/bin/rm; \"$R\" $F; a=$($R $F)",
        "command rm $F; (exec /bin/rm $F); eval /bin/rm $F",
        "$(echo /bin)/rm $F",
        "$SUDO /bin/rm $F; cat $F >/read; echo a >/conf; envsubst >/conf; envsubst >/new",
        "f() { \"$@\"; }; f /bin/rm $F; sh -c '/bin/rm $F; echo >$F'",
        "echo a >$F; { echo b; } >>\"$F\"; a=\"$(echo c >>$F)\"",
        "cd $(dirname $F) && echo d >>kept; echo e >/link/kept",
        "sed -i -e's/kept/gone/' $F; A=${A:-b c} /bin/rm $F; echo f >& /both",
        "test -f /absent && touch a",
    ];
    let runs: String = forms.iter().map(|form| format!("RUN touch a; {form}\n")).collect();
    let dockerfile = format!("FROM debian\nCOPY . /\nENV F={}\n{runs}CMD app", kept.display());
    let folder = folder(COMPOSE, &[("Dockerfile", &dockerfile)]);
    std::os::unix::fs::symlink(host.path(), folder.path().join("link")).unwrap();
    let built = build(folder.path(), true).unwrap();
    assert_eq!(fs::read_to_string(&kept).unwrap(), "kept");
    assert_eq!(
        ["/read", "/conf", "/new"].map(|path| built.text(path)),
        [Some(String::new()), Some("a\n".to_owned()), None]
    );
    assert_eq!(built.text("/both").unwrap(), "f\n");
    let kept = kept.display().to_string();
    assert_eq!(built.text(&kept).unwrap(), "a\nb\nc\nd\n");
    let skipped = ["rm $F", "rm -f $F", "/bin/rm $F"].map(|command| command.replace("$F", &kept));
    let others = [
        "$(echo /bin)/rm $F",
        "envsubst",
        "> /link/kept",
        "the end of RUN touch a; test -f /absent && touch a",
    ];
    assert_eq!(
        built.project.services[0].skipped_steps(),
        [&skipped[..], &others.map(str::to_owned)].concat()
    );
}

#[test]
fn each_file_of_sed_is_told_from_its_scripts() {
    let scripts = |line: &str| {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let found = (2..words.len()).filter(|number| is_expression(&words, *number));
        found.map(|number| words[number].clone()).collect::<Vec<_>>()
    };
    assert_eq!(scripts("sed -i /a/d /etc/one /etc/two"), ["/a/d"]);
    assert_eq!(scripts("sed -i -e /a/d /etc/one -e /b/d /etc/two"), ["/a/d", "/b/d"]);
}

#[test]
fn nothing_is_copied_through_a_link_out_of_the_stage() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("stage");
    fs::create_dir(&root).unwrap();
    std::os::unix::fs::symlink(folder.path(), root.join("config")).unwrap();
    assert!(check_within(&root, &root).is_ok() && check_within(&root, &root.join("new/file")).is_ok());
    assert!(check_within(&root, &root.join("config/new/file")).is_err());
}

#[test]
fn a_script_can_activate_the_environment_that_its_dockerfile_makes() {
    let dockerfile = "FROM python\nWORKDIR /app\nRUN python3 -m venv --copies .venv\nCMD app";
    let folder = folder(COMPOSE, &[("Dockerfile", dockerfile)]);
    assert_eq!(build(folder.path(), true).unwrap().text("/app/.venv/bin/activate").as_deref(), Some(""));
}

#[test]
fn an_instrumentor_that_the_build_has_installed_runs() {
    let dockerfile = "FROM golang\nCOPY tool /go/bin/antithesis-go-instrumentor\nRUN chmod +x /go/bin/*\n\
                      RUN `go env GOPATH`/bin/antithesis-go-instrumentor /out\nCMD app";
    let tool = "#!/bin/sh\necho one > $1; echo two > $ANTITHESIS_SYMBOLS_DIR";
    let folder = folder(COMPOSE, &[("Dockerfile", dockerfile), ("tool", tool)]);
    let built = build(folder.path(), true).unwrap();
    assert_eq!(["/out", "/symbols"].map(|path| built.text(path).unwrap()), ["one\n", "two\n"]);
}

#[test]
fn a_command_of_a_harness_may_be_a_link_to_a_file_that_its_copy_makes_executable() {
    let dockerfile = "FROM debian\nCOPY --chmod=0755 all /bin/\nWORKDIR /opt/antithesis/test/v1/a\n\
                      RUN ln -s /bin/all /opt/antithesis/test/v1/a/anytime_b\nCMD app";
    let folder = folder(COMPOSE, &[("Dockerfile", dockerfile), ("all", "")]);
    let command = build(folder.path(), true).unwrap().project.services[0].find("anytime_b").unwrap();
    assert_ne!(command.metadata().unwrap().mode() & 0o100, 0);
}

#[test]
fn the_mode_of_a_copy_needs_no_flag_and_leaves_the_other_files_of_its_folder_alone() {
    let dockerfile = "FROM debian\nRUN mkdir /app\nCOPY --chmod=755 start /app\nCOPY data /app/\nCMD app";
    let folder = folder(COMPOSE, &[("Dockerfile", dockerfile), ("data", ""), ("start", "")]);
    let built = build(folder.path(), false).unwrap();
    assert_eq!(built.project.services[0].skipped_steps(), ["mkdir /app"]);
    let mode = |path| built.project.services[0].find(path).unwrap().metadata().unwrap().mode();
    assert_eq!(["/app/data", "/app/start"].map(|path| mode(path) & 0o100 != 0), [false, true]);
    fs::set_permissions(folder.path().join("start"), PermissionsExt::from_mode(0o755)).unwrap();
    assert!(build(folder.path(), false).unwrap().project.services[0].to_build().is_none());
}
