//! Programs that were built with a sanitizer.

use crate::skip::skip;
use crate::static_programs::compile;
use crate::worlds::World;

/// A pipe orders its two threads. With an argument, it reads beyond a buffer, and has a race.
const SOURCE: &str = r#"
    #include <pthread.h>
    #include <stdio.h>
    #include <stdlib.h>
    #include <unistd.h>
    static int ends[2], count;
    static void *work(void *unused) { count++; write(ends[1], "12345678", 8); return 0; }
    int main(int has_bug, char **arguments) {
        pthread_t thread;
        char *buffer = malloc(--has_bug ? 4 : 8);
        pipe(ends);
        pthread_create(&thread, 0, work, 0);
        if (has_bug) count++;
        read(ends[0], buffer, 8);
        count++;
        pthread_join(thread, 0);
        free(buffer);
        printf("%d %d\n", count, getenv("LD_PRELOAD") || getenv("LSAN_OPTIONS"));
    }"#;

#[test]
#[ignore = "slow: it compiles programs"]
fn a_sanitizer_reports_a_bug_and_blames_no_correct_program() {
    needs_programs!();
    for (flag, report) in [("-fsanitize=address", "heap-buffer-overflow"), ("-fsanitize=thread", "data race")]
    {
        let folder = tempfile::tempdir().unwrap();
        let Some(program) = compile(folder.path(), SOURCE, &[flag, "-pthread", "-w"]) else {
            return skip(format!("there is no C compiler with {flag}"));
        };
        for world in
            [World::new(4).node("a", &program), World::new(4).script("a", &format!("exec {program}"))]
        {
            assert_eq!(world.run(1).output("a"), ["2 0", "= exited 0"], "{flag}");
        }
        let output = World::new(4).node("a", &format!("{program} bug")).run(1).output("a").join("\n");
        assert!(output.contains(report) && !output.ends_with("= exited 0"), "{output}");
    }
}
