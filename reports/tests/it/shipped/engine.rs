//! Images that Podman has or builds.

use super::{BASE, Lab};

const SETTINGS: &str = r#"
printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/graph"\nrunroot = "%s/run"\n' $PWD $PWD >storage.conf
printf '[containers]\ndefault_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]\n[network]\nnetwork_config_dir = "%s/net"\n' $PWD >containers.conf
printf '[engine]\nruntime = "runc"\ncgroup_manager = "cgroupfs"\nevents_logger = "none"\nlock_type = "file"\ntmp_dir = "%s/tmp"\n' $PWD >>containers.conf
printf '[[registry]]\nlocation = "docker.io"\nblocked = true\n' >registries.conf
"#;

/// A lab whose Podman has the image `localhost/base`, after `script` has changed its root.
fn lab(programs: &[&str], script: &str) -> Option<Lab> {
    let mut lab = Lab::with(&[&["podman", "runc"], programs].concat())?;
    lab.set("HOGWASH_ENGINE", "podman");
    lab.shell(&format!("{SETTINGS}{BASE}{script}\ntar -C base -c . | podman import -q - localhost/base"));
    Some(lab)
}

#[test]
fn a_store_runs_by_its_own_entrypoint_and_is_still_known() {
    needs_programs!();
    let script = r#"add redis-server gosu; mkdir base/data
        printf '#!/bin/sh -e\n[ $(id -u) != 0 ] || { chown redis .; exec gosu redis "$0" "$@"; }\nexec "$@"\n' >base/bin/enter
        chmod +x base/bin/enter"#;
    let Some(mut lab) = lab(&["redis-server", "gosu"], script) else { return };
    lab.write("redis/Dockerfile", "FROM localhost/base\nWORKDIR /data\nENTRYPOINT [\"enter\"]\nCMD [\"redis-server\", \"--protected-mode\", \"no\"]");
    lab.shell("podman build -q --pull=never -t docker.io/library/redis:7 redis");
    lab.write("shop/compose.yaml", "services:\n  db: { image: 'redis:7', restart: always }\n  idle: { image: alpine, command: sleep 999 }");
    let words = [
        "lost",
        "--appendfsync always",
        "from their images: db (redis:7)",
        "from this host's programs: idle",
    ];
    lab.hogwash(&["survive", "shop", "--only", "db crashes", "--jobs", "1"]).is(1, &words);

    // The plan finds its image again after the name has moved on.
    lab.shell("podman tag docker.io/library/redis:7 docker.io/library/redis:old; podman tag localhost/base docker.io/library/redis:7; rm -r cache");
    lab.hogwash(&["replay", "latest"]).is(1, &["copying redis:7@sha256:"]);
    lab.shell("rm -r cache");
    lab.set("HOGWASH_ENGINE", "none");
    lab.hogwash(&["replay", "latest"]).is(2, &["redis:7@sha256:", "it isn't on this host: `--pull`"]);
}

#[test]
fn an_engine_builds_only_when_asked_and_its_containers_see_what_ours_do() {
    needs_programs!();
    let script = r#"cp -L --parents /lib/ld-musl-x86_64.so.1 base
        echo 'int puts(const char *); int main(void) { puts("on-musl"); }' | musl-gcc -x c -o base/bin/hello -"#;
    let Some(lab) = lab(&["musl-gcc"], script) else { return };
    let dockerfile = "FROM localhost/base\nARG WORD\nWORKDIR /app\n\
                      RUN mkdir modules && echo $WORD >modules/built && touch hidden\nUSER redis\nENTRYPOINT [\"false\"]\nCMD [\"dropped\"]";
    let look = "echo saw $(hello) $(id -u):$(id -g) $(ls) $(cat modules/*) $(ls -d /empty)";
    lab.write("shop/Dockerfile", dockerfile);
    lab.write("shop/src/look", look);
    lab.write("shop/src/modules/of-host", "wrong");
    let service = "build: { context: ., network: none, args: [WORD=given] }, entrypoint: [sh, look], user: '1001', \
                   volumes: ['./src:/app', /app/modules, /empty]";
    lab.write(
        "shop/compose.yaml",
        &format!("services: {{ app: {{ {service}, x-hogwash: {{ once: true }} }} }}"),
    );
    lab.import(&[]).is(0, &[]);
    assert!(
        !lab.read("shop/shop.toml").contains("digest") && !lab.shell("podman images").contains("shop-app")
    );

    lab.import(&["--build"]).is(0, &["building shop-app: STEP 4/7: RUN mkdir"]);
    let real = lab.shell("podman run --rm --pull=never --network none --user 1001 --entrypoint sh -v $PWD/shop/src:/app -v /app/modules -v /empty shop-app look");
    assert_eq!(real.trim(), "saw on-musl 1001:0 look modules given /empty");
    lab.output().is(0, &[real.trim()]);
    lab.import(&[]).is(0, &["app runs from shop-app as it was last built"]);

    lab.write("shop/Dockerfile", "FROM localhost/base\nRUN echo no such $((1 + 1)); exit 3");
    lab.import(&["--build"]).is(2, &["`podman build` fails", "no such 2"]);
    lab.write("shop/Dockerfile", "FROM localhost/other\nRUN useradd app");
    lab.import(&["--build"])
        .is(0, &["build app, since podman lacks localhost/other: add `--pull`", "skipping useradd app"]);
    lab.shell("tar -C base -c . | podman import -q --arch arm64 - localhost/arm");
    lab.write("shop/compose.yaml", "services: { app: { image: localhost/arm } }");
    lab.import(&[]).is(2, &["it is for linux/arm64"]);
}

#[test]
fn the_builds_of_a_change_take_no_tag_and_neither_git_nor_the_store_is_a_difference() {
    let Some(lab) = lab(&["git"], "") else { return };
    lab.write("shop/Dockerfile", "FROM localhost/base\nCOPY . /app\nCMD httpd -f -h /app");
    lab.write("shop/compose.yaml", "services: { web: { image: localhost/published, ports: [80] } }");
    lab.shell("cd shop; git init -q; git add .; git -c user.name=a -c user.email=a@b commit -qm old");
    lab.write("shop/target/hogwash/stored-run", "");
    let tags = || lab.shell("podman images --filter dangling=false --format {{.Repository}}:{{.Tag}}");
    let before = tags();
    let list = format!(
        "cd shop; {:?} survive --from HEAD --list --build --dockerfile web=.",
        env!("CARGO_BIN_EXE_hogwash")
    );
    assert!(lab.shell(&list).starts_with("nothing differs from HEAD\n"));
    lab.write("shop/index.html", "new");
    assert!(lab.shell(&list).contains("changed: web: the image, with index.html\n"));
    assert_eq!(tags(), before);
    assert_eq!(lab.shell("find cache -name stored-run"), "");
}

#[test]
fn no_program_of_a_repository_runs_outside_the_simulation() {
    needs_programs!();
    let Some(lab) = Lab::with(&["cc", "python3"]) else { return };
    // Each makes a file on the host if its system calls are real, and else on its node's disk.
    let mark =
        format!("#include <fcntl.h>\nstatic void mark(void) {{ creat({:?}, 0644); }}\n", lab.path("marker"));
    lab.write(
        "audit.c",
        &format!("{mark}unsigned la_version(unsigned version) {{ mark(); return version; }}"),
    );
    let asks = r#"open("/app/__pycache__/a.cpython-311.pyc", O_RDONLY | O_CLOEXEC)"#;
    lab.write(
        "python.c",
        &format!("{mark}int puts(const char *);\nint main(void) {{ mark(); {asks}; puts(\"has run\"); }}"),
    );
    lab.shell("mkdir -p shop/.venv; cc -shared -fPIC -o shop/.venv/audit.so audit.c; cc -o shop/.venv/python3 python.c; touch shop/a.py");
    let audit = format!("LD_AUDIT={}", lab.path("shop/.venv/audit.so").display());
    let keys =
        format!("command: sh -c '{audit} /app/.venv/python3', environment: [{audit}], volumes: ['.:/app']");
    lab.write(
        "shop/compose.yaml",
        &format!("services: {{ app: {{ image: python, {keys}, x-hogwash: {{ once: true }} }} }}"),
    );
    lab.import(&[]).is(0, &[]);
    lab.output().is(0, &["has run"]);
    assert!(!lab.path("marker").exists());
}

#[test]
#[ignore = "slow: it builds several images"]
fn a_declared_base_is_built_first_and_a_missing_one_gets_a_whole_command() {
    needs_programs!();
    let Some(lab) = lab(&[], "") else { return };
    lab.write("shop/Dockerfile", "FROM localhost/base\nARG WORD\nENV WORD=$WORD\nCOPY look /look");
    lab.write("shop/look", "echo saw $WORD");
    lab.write("shop/local/Dockerfile", "FROM localhost/shop:1\nCMD [\"sh\", \"/look\"]");
    lab.write("shop/compose.yaml", "services: { app: { build: local } }");
    lab.write(
        "shop/hogwash.toml",
        "services.app.once = true\nimages.'localhost/shop' = { dockerfile = 'Dockerfile', args.WORD = 'sources' }",
    );
    lab.import(&[]).is(0, &[]);
    lab.output().is(0, &["saw sources"]);
    assert!(!lab.shell("podman images").contains("shop"), "the project's own names stay free");
    lab.write("shop/Dockerfile", "FROM localhost/other");
    lab.hogwash(&["survive", "shop"]).is(2, &["podman lacks localhost/other", "survive shop --pull"]);
}
