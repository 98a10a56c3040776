//! Programs into which nothing can be loaded.

use crate::worlds::World;
use std::path::Path;
use std::process::Command;

/// Compiles a C program.
pub(crate) fn compile(folder: &Path, source: &str, flags: &[&str]) -> Option<String> {
    let (file, program) = (folder.join("program.c"), folder.join("program"));
    std::fs::write(&file, source).unwrap();
    let compiled = Command::new("cc").args(flags).arg("-o").args([&program, &file]).output().ok()?;
    compiled.status.success().then(|| program.display().to_string())
}

#[test]
fn a_static_program_runs_as_any_other() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let source = r#"
        #include <pthread.h>
        #include <stdio.h>
        #include <time.h>
        #include <unistd.h>
        static void *work(void *number) { sleep((long)number); printf("%ld\n", (long)number); return 0; }
        int main(int count, char **arguments) {
            pthread_t threads[2];
            for (long i = 0; i < 2; i++) pthread_create(&threads[i], 0, work, (void *)(2 - i));
            for (int i = 0; i < 2; i++) pthread_join(threads[i], 0);
            printf("%s %d %ld\n", arguments[1], getpid(), time(0));
            return count;
        }"#;
    let Some(program) = compile(folder.path(), source, &["-static", "-pthread"]) else {
        crate::skip::skip("there is no C compiler with a static libc");
        return;
    };
    let run = World::new(4).node("a", &format!("{program} hello")).run(1);
    assert_eq!(run.output("a"), ["1", "2", "hello 100 1767225602", "= exited 2"]);
    // Started by another program, between ordinary ones.
    let run = World::new(4)
        .script("a", &format!("{program} one; {program} two | cat; exec {program} three"))
        .run(1);
    let output: Vec<_> = run.output("a").into_iter().filter(|line| line.len() > 1).collect();
    assert!(output[0].starts_with("one 101 ") && output[1].starts_with("two 10"), "{output:?}");
}

#[test]
fn any_thread_can_replace_a_static_program() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let source = r#"
        #include <pthread.h>
        #include <stdio.h>
        #include <unistd.h>
        static void *replace(void *path) { execl("/etc/passwd", "", NULL); execl(path, path, "again", NULL); return 0; }
        int main(int count, char **arguments) {
            if (count > 1) return puts(arguments[1]) < 0;
            pthread_t thread;
            pthread_create(&thread, 0, replace, arguments[0]);
            pause();
        }"#;
    let Some(program) = compile(folder.path(), source, &["-static", "-pthread"]) else {
        crate::skip::skip("there is no C compiler with a static libc");
        return;
    };
    assert_eq!(World::new(1).node("a", &program).run(1).output("a"), ["again", "= exited 0"]);
}
