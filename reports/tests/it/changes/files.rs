//! Changes of an application that keeps its data in plain files.

use super::Project;

const PAGES: &str = r#"rm -r ./*; cp "$CONTACTS"/../../changes/pages/* ."#;
const WORSE: &str = "hogwash survive --from HEAD --no-lines --jobs 1 --only power-losses";

#[test]
fn a_file_must_stay_synced() {
    needs_programs!();
    let Some(project) = Project::new(PAGES) else { return };
    let words = ["Can it roll out? no. PUT /pages/{id} no longer syncs its files in files:/data/"];
    let text = project.run(&format!("sed -i '/os.fsync(file/d' app.py; {WORSE}"), 1, &words);
    assert!(!text.contains("Warning"), "{text}");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_content_that_is_no_longer_synced_warns_also_if_its_name_never_was() {
    needs_programs!();
    let Some(project) = Project::new(&format!("{PAGES}; sed -i '/os.fsync(folder/d; /store(ATTIC/d' app.py"))
    else {
        return;
    };
    let words = ["Warning: PUT /pages/{id} no longer syncs its files in files:/data/"];
    project.run(&format!("sed -i '/os.fsync(file/d' app.py; {WORSE}"), 0, &words);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn an_unsynced_name_beside_synced_data_warns_and_any_way_to_sync_all_passes() {
    needs_programs!();
    let Some(project) = Project::new(PAGES) else { return };
    project.run(
        &format!("sed -i '/os.fsync(folder/d' app.py; {WORSE}"),
        0,
        &["its files in files:/data/pages"],
    );
    let at_once = "git checkout -q .; sed -i '/os.fsync(file/d; s/os.fsync(folder)/os.sync()/' app.py";
    let text = project.run(&format!("{at_once}; {WORSE}"), 0, &[]);
    assert!(!text.contains("no longer syncs"), "{text}");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn another_format_of_files_that_no_request_reads_warns() {
    needs_programs!();
    let Some(project) = Project::new(PAGES) else { return };
    let edit = r#"sed -i 's/.gz", gzip.compress(text)/.txt", text/' app.py"#;
    let words = ["it now stores `*.txt` in files:/data/attic, and stored `*.gz`"];
    project.run(&format!("{edit}; hogwash survive --from HEAD --jobs 1"), 0, &words);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_text_that_no_file_has_any_more_warns_even_if_no_request_reads_it() {
    needs_programs!();
    let Some(project) = Project::new(&format!("{PAGES}; sed -i '/^GET/,$d' requests.hurl")) else { return };
    let edit = r#"sed -i 's/name, text)/name, b"")/' app.py"#;
    project.run(
        &format!("{edit}; hogwash survive --from HEAD --jobs 1"),
        0,
        &["no store has `Green tea needs two minutes`"],
    );
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn poison_reaches_a_read_that_is_served_from_memory() {
    needs_programs!();
    let Some(project) = Project::new(PAGES) else { return };
    let edit =
        r#"sed -i 's/^    def do_GET.*/&\n        if "%" in self.path:\n            os._exit(1)/' app.py"#;
    let script = format!("{edit}; hogwash survive --from HEAD --no-lines --jobs 1 --only poison");
    project.run(&script, 1, &["Can it roll out? no. After one GET /pages/"]);
}

#[test]
fn a_folder_that_gets_no_file_any_more_is_a_missing_write() {
    needs_programs!();
    let Some(project) = Project::new(PAGES) else { return };
    let script = "sed -i '/store(ATTIC/d' app.py; hogwash survive --from HEAD --no-lines --jobs 1 --only change:rollout";
    project.run(script, 1, &["no. PUT /pages/tea leaves out a write"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_further_unsynced_file_and_finer_times_in_names_lose_no_sync_and_double_nothing() {
    needs_programs!();
    let timed = r"sed -i 's/^import os/&\nimport time/; s/{name}.gz/{name}.{int(time.time())}.gz/' app.py";
    let Some(project) = Project::new(&format!("{PAGES}; {timed}")) else { return };
    let edit = r#"sed -i 's/int(time.time())/time.time_ns()/; s/^        TEXTS.name. = text/&\n        (ATTIC \/ "size").write_text("1")/' app.py"#;
    let text = project.run(&format!("{edit}; {WORSE}"), 0, &["anything worse? not in"]);
    assert!(!text.contains("no longer syncs") && !text.contains("sent twice"), "{text}");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_journal_that_stays_open_must_stay_synced_even_if_its_write_cant_be_repeated() {
    needs_programs!();
    let Some(project) = Project::new(&PAGES.replace("pages", "journal")) else { return };
    let words = ["Can it roll out? no. POST /owner no longer syncs its files in files:/data/owners.log"];
    project.run(&format!("sed -i '/os.fsync/d' app.py; {WORSE}"), 1, &words);
}
