//! A store whose values survive a power loss in a `static`, and that finds a real run's log. This test program also serves as its command line.
#![cfg_attr(
    all(target_os = "linux", target_env = "gnu", not(live)),
    expect(clippy::disallowed_methods, clippy::unwrap_used, reason = "a test that starts itself")
)]

#[cfg(not(all(target_os = "linux", target_env = "gnu", not(live))))]
fn main() {}

#[cfg(all(target_os = "linux", target_env = "gnu", not(live)))]
fn main() -> std::process::ExitCode {
    store::main()
}

#[cfg(all(target_os = "linux", target_env = "gnu", not(live)))]
mod store {
    use sim::net::{TcpListener, TcpStream};
    use sim::stack::{Client, Process, Role, Setting, Stack, Task};
    use std::collections::BTreeMap;
    use std::process::{Command, ExitCode};
    use std::sync::Mutex;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

    /// If it is set, this program is the command line, and allows that static.
    const ALLOWED: &str = "STORE_ALLOWS";
    const STEADY: &str = "name = 'store'\nduration = '4s'\n\
        workload = { client = 'memcached', target = 'store', clients = 1, rate = '10/s' }\n";
    const LOSS: &str = "[[fault]]\nat = '2s'\nfor = '1s'\ninject.power-loss.role = 'store'\n";

    static VALUES: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

    /// memcached's `get` and `set`.
    async fn answer(stream: TcpStream) -> std::io::Result<()> {
        let mut lines = BufReader::new(stream).lines();
        while let Some(request) = lines.next_line().await? {
            let key = request.split(' ').nth(1).unwrap();
            let answer = if request.starts_with("set") {
                let value = lines.next_line().await?.unwrap();
                let found = format!("VALUE {key} 0 {}\r\n{value}\r\n", value.len());
                VALUES.lock().unwrap().insert(key.to_owned(), found);
                "STORED\r\n".to_owned()
            } else {
                VALUES.lock().unwrap().get(key).cloned().unwrap_or_default() + "END\r\n"
            };
            lines.get_mut().write_all(answer.as_bytes()).await?;
        }
        Ok(())
    }

    struct Store;

    impl Stack for Store {
        fn name(&self) -> &'static str {
            "store"
        }

        fn roles(&self) -> &'static [Role] {
            &[Role { name: "store", why: "keeps values", count: 1, cores: 1 }]
        }

        fn settings(&self) -> &'static [Setting] {
            &[]
        }

        fn boot(&self, _: Process) -> Task {
            Box::pin(async {
                // As a store does that continues its log in a new file.
                if std::fs::read("old/1.log").is_ok() {
                    std::fs::write("old/2.log", "new").unwrap();
                }
                let listener = TcpListener::bind(11211).await.unwrap();
                loop {
                    sim::task::spawn(answer(listener.accept().await.unwrap().0));
                }
            })
        }

        fn client(&self, _: Client) -> Task {
            Box::pin(async {})
        }
    }

    pub(crate) fn main() -> ExitCode {
        if let Ok(path) = std::env::var(ALLOWED) {
            sim::world::allow_static(&path);
            return hogwash::main(Store);
        }
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("steady.toml"), STEADY).unwrap();
        std::fs::write(folder.path().join("loss.toml"), [STEADY, LOSS].concat()).unwrap();
        std::fs::create_dir(folder.path().join("old")).unwrap();
        std::fs::write(folder.path().join("old/1.log"), "of a real run").unwrap();
        for (allowed, arguments, code, words) in [
            ("", "run steady.toml", 0, "old/1.log`, and changes its own copy of that folder"),
            ("", "run steady.toml --strict", 0, "HELD"),
            (
                "",
                "run loss.toml --strict",
                4,
                "store: data may have outlived a crash in `statics::store::VALUES`",
            ),
            ("", "report latest --check", 0, "undecided"),
            ("", "fuzz loss.toml --seeds 1", 4, "1 not judged"),
            ("", "run loss.toml --check-determinism", 3, "these have changed: `statics::store::VALUES`"),
            ("statics::store::VAL", "run loss.toml", 4, "NOT JUDGED"),
            ("statics::store::VALUES", "run loss.toml --strict", 0, "HELD"),
            ("statics::store", "run loss.toml --strict", 0, "HELD"),
        ] {
            let mut command = Command::new(std::env::current_exe().unwrap());
            let output = command
                .env(ALLOWED, allowed)
                .current_dir(&folder)
                .args(arguments.split(' '))
                .output()
                .unwrap();
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            assert!(
                output.status.code() == Some(code) && text.contains(words),
                "{arguments}: {}\n{text}",
                output.status
            );
            assert!(!text.contains("the laws were changed"), "{text}");
        }
        ExitCode::SUCCESS
    }
}
