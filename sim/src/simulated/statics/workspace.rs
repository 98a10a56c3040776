//! The crates of the service's own workspace. A symbol doesn't say where its crate is from, but `Cargo.lock` does.

use std::env;
use std::path::PathBuf;
use std::sync::LazyLock;

/// Their names, as symbols have them. Empty if no lock file is above the package, the program or the current folder.
pub(super) fn crates() -> impl Iterator<Item = &'static str> {
    static ALL: LazyLock<Vec<String>> = LazyLock::new(|| {
        let starts = [
            env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from),
            env::current_exe().ok(),
            env::current_dir().ok(),
        ];
        let mut folders = starts.iter().flatten().flat_map(|start| start.ancestors());
        local(
            &folders
                .find_map(|folder| std::fs::read_to_string(folder.join("Cargo.lock")).ok())
                .unwrap_or_default(),
        )
    });
    ALL.iter().map(String::as_str)
}

/// The packages of a `lock` file that come from no registry or repository.
fn local(lock: &str) -> Vec<String> {
    let packages =
        lock.split("[[").filter(|entry| entry.starts_with("package]]") && !entry.contains("\nsource = "));
    packages
        .filter_map(|entry| Some(entry.split_once("\nname = \"")?.1.split_once('"')?.0.replace('-', "_")))
        .collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_packages_without_a_source_are_local() {
        let lock = "version = 4\n\n[[package]]\nname = \"log\"\nsource = \"registry\"\n\n\
                    [[package]]\r\nname = \"shop-store\"\r\n\n[[patch.unused]]\nname = \"other\"\nsource = \"git\"\n";
        assert_eq!(super::local(lock), ["shop_store"]);
    }
}
