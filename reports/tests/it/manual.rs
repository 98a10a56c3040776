//! Tests the manual: `docs/` and the READMEs. Links and paths lead somewhere, tables stay short, the generated
//! pages are current, and [`sessions`] print what they show.
#![expect(clippy::unwrap_used, reason = "a test fails by its panic")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

mod sessions;

use clap::ValueEnum as _;
use hogwash::cli::ReferencePage;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

const README_LINES_MAX: usize = 150;
const CRATE_README_LINES_MAX: usize = 16;
const CELL_WORDS_MAX: usize = 15;
/// Begins the line after which the program writes a page.
const GENERATED: &str = "<!-- The rest is written by ";

/// Pages for users whose first example isn't a session, by the script that runs it.
const WITHOUT_SESSION: [(&str, &[&str]); 4] = [
    (".ci/tutorial", &["from-a-repository", "record-a-visit"]),
    (".ci/madsim example", &["test-a-rust-service", "madsim"]),
    ("cargo test --test std_fs", &["in-process"]),
    (".ci/live", &["run-the-image-service", "image-service-api"]),
];

struct Page {
    /// Its path in the repository.
    name: String,
    text: String,
}

/// A fenced block of code.
struct Block<'a> {
    language: &'a str,
    text: &'a str,
}

impl Page {
    fn read(name: &str) -> Self {
        let text =
            std::fs::read_to_string(root().join(name)).unwrap_or_else(|error| panic!("{name}: {error}"));
        Self { name: name.to_owned(), text }
    }

    fn blocks(&self) -> impl Iterator<Item = Block<'_>> {
        let fenced = self.text.split("\n```").skip(1).step_by(2);
        fenced.filter_map(|block| block.split_once('\n')).map(|(language, text)| Block { language, text })
    }

    /// The lines outside blocks of code.
    fn prose(&self) -> impl Iterator<Item = &str> {
        self.text.split("\n```").step_by(2).flat_map(str::lines)
    }

    /// The targets of its links within the repository, each with its anchor.
    fn links(&self) -> impl Iterator<Item = (PathBuf, &str)> {
        let targets = self.prose().flat_map(|line| line.split("](").skip(1));
        let targets = targets.map(|rest| rest.split(')').next().unwrap());
        targets.filter(|target| !target.starts_with("http")).map(|target| {
            let (path, anchor) = target.split_once('#').unwrap_or((target, ""));
            let here = root().join(&self.name);
            (if path.is_empty() { here } else { here.with_file_name(path) }, anchor)
        })
    }

    /// The anchors of its headings, as on GitHub.
    fn anchors(&self) -> BTreeSet<String> {
        let anchor = |heading: &str| {
            let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
            words.chars().filter(|letter| letter.is_alphanumeric() || "-_".contains(*letter)).collect()
        };
        self.prose().filter(|line| line.starts_with('#')).map(anchor).collect()
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

/// The pages in the folders of `docs/`, and those of the image service.
fn topics() -> Vec<Page> {
    let paths = |folder: PathBuf| std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let folders = paths(root().join("docs")).filter(|path| path.is_dir()).chain([root().join("system/docs")]);
    let files: BTreeSet<_> = folders.flat_map(paths).collect();
    let pages = files.iter().filter(|path| path.extension().is_some_and(|extension| extension == "md"));
    pages.map(|path| Page::read(path.strip_prefix(root()).unwrap().to_str().unwrap())).collect()
}

fn crate_readmes() -> Vec<Page> {
    let manifest: toml::Table = Page::read("Cargo.toml").text.parse().unwrap();
    let members = manifest["workspace"]["members"].as_array().unwrap();
    members.iter().map(|folder| Page::read(&format!("{}/README.md", folder.as_str().unwrap()))).collect()
}

fn pages() -> Vec<Page> {
    ["README.md", "docs/README.md"]
        .map(Page::read)
        .into_iter()
        .chain(topics())
        .chain(crate_readmes())
        .collect()
}

/// Fails with all `problems` at once.
#[track_caller]
fn assert_none(problems: &[String]) {
    assert!(problems.is_empty(), "\n{}", problems.join("\n"));
}

#[test]
fn links_lead_somewhere() {
    let mut problems = Vec::new();
    for page in pages() {
        for (file, anchor) in page.links() {
            if !file.exists() {
                problems.push(format!("{} links to {}, which isn't there", page.name, file.display()));
            } else if !anchor.is_empty() && !Page::read(file.to_str().unwrap()).anchors().contains(anchor) {
                problems.push(format!("{}: {} has no heading #{anchor}", page.name, file.display()));
            }
        }
    }
    assert_none(&problems);
}

#[test]
fn the_index_links_to_every_page() {
    let index = Page::read("docs/README.md");
    let linked: BTreeSet<_> = index.links().flat_map(|(file, _)| file.canonicalize()).collect();
    let is_linked = |page: &Page| linked.contains(&root().join(&page.name).canonicalize().unwrap());
    let missing = topics().into_iter().filter(|page| !is_linked(page));
    assert_none(&missing.map(|page| format!("docs/README.md lacks {}", page.name)).collect::<Vec<_>>());
}

#[test]
fn named_paths_exist() {
    let is_ours = |word: &str| {
        let in_repository = word.split_once('/').is_some_and(|(top, _)| {
            ["sim", "system", "invariants", "scenarios", "reports", "docs", ".ci"].contains(&top)
        });
        let is_pattern = word.contains("NAME") || word.contains(['*', '…', '{']);
        // That folder is in the reader's project.
        in_repository && !is_pattern && !word.starts_with("scenarios/regressions")
    };
    let mut problems = Vec::new();
    for page in pages() {
        let code = page.prose().flat_map(|line| line.split('`').skip(1).step_by(2));
        let commands = page.blocks().filter(|block| block.language == "sh").map(|block| block.text);
        let words = code.chain(commands).flat_map(str::split_whitespace);
        let missing = words.filter(|word| is_ours(word) && !root().join(word).exists());
        problems.extend(missing.map(|path| format!("{} names {path}, which isn't there", page.name)));
    }
    assert_none(&problems);
}

#[test]
fn table_cells_are_short() {
    let mut problems = Vec::new();
    for page in pages() {
        let cells =
            page.prose().filter(|line| line.trim_start().starts_with('|')).flat_map(|row| row.split('|'));
        let long = cells.filter(|cell| cell.split_whitespace().count() > CELL_WORDS_MAX);
        problems.extend(long.map(|cell| format!("{}: make a paragraph of{cell}", page.name)));
    }
    assert_none(&problems);
}

#[test]
fn pages_start_with_an_example_that_is_run() {
    let mut problems = Vec::new();
    for page in topics() {
        // An example may be the start of the first section.
        let start: String = page.text.split("\n## ").take(2).collect();
        if !start.contains("\n```") {
            problems.push(format!("{} doesn't start with an example", page.name));
        }
        let is_it = |name: &&str| page.name.ends_with(&format!("/{name}.md"));
        let is_exempt = page.name.starts_with("docs/project/")
            || WITHOUT_SESSION.iter().any(|(_, names)| names.iter().any(is_it));
        if !is_exempt && !start.contains("\n```console") {
            problems.push(format!("{} doesn't start with a `console` block, which is run", page.name));
        }
    }
    assert_none(&problems);
}

#[test]
fn readmes_are_short() {
    let crates = crate_readmes().into_iter().map(|page| (page, CRATE_README_LINES_MAX));
    for (page, most) in crates.chain([(Page::read("README.md"), README_LINES_MAX)]) {
        let lines = page.text.lines().count();
        assert!(lines <= most, "{} has {lines} lines: move the details into docs/", page.name);
    }
}

/// With `HOGWASH_WRITE_DOCS=1`, it rewrites them.
#[test]
fn generated_pages_are_current() {
    let mut problems = Vec::new();
    for topic in ReferencePage::value_variants() {
        let topic = topic.to_possible_value().unwrap().get_name().to_owned();
        let listed =
            Command::new(env!("CARGO_BIN_EXE_hogwash")).args(["list", "--markdown", &topic]).output();
        let listed = listed.unwrap();
        assert!(listed.status.success(), "{}", String::from_utf8_lossy(&listed.stderr));
        let page = Page::read(&format!("docs/reference/{topic}.md"));
        let (introduction, _) = page.text.split_once(GENERATED).expect("a generated page has the marker");
        let body = String::from_utf8(listed.stdout).unwrap();
        let current =
            format!("{introduction}{GENERATED}`hogwash list --markdown {topic}`. -->\n{}\n", body.trim_end());
        if std::env::var_os("HOGWASH_WRITE_DOCS").is_some() {
            std::fs::write(root().join(&page.name), current).unwrap();
        } else if current != page.text {
            problems.push(format!("{} is out of date: run this test with HOGWASH_WRITE_DOCS=1", page.name));
        }
    }
    assert_none(&problems);
}
