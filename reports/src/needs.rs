//! Checks that the host has the packages which scenarios name.
#![expect(clippy::disallowed_methods, reason = "packages are the host's")]

use anyhow::{Result, bail};
use scenarios::scenario::Scenario;
use std::collections::BTreeSet;

/// Debian's list of packages.
const STATUS: &str = "/var/lib/dpkg/status";

/// Fails with the command that installs what `scenarios` lack. A host without Debian's packages only gets a note.
pub(crate) fn require<'a>(scenarios: impl IntoIterator<Item = &'a Scenario>) -> Result<()> {
    let incidents = scenarios.into_iter().filter_map(|scenario| scenario.incident.as_ref());
    let mut missing: BTreeSet<&str> =
        incidents.flat_map(|incident| &incident.packages).map(String::as_str).collect();
    // A program that was installed in another way will do.
    let path = std::env::var_os("PATH").unwrap_or_default();
    missing.retain(|package| !std::env::split_paths(&path).any(|folder| folder.join(package).is_file()));
    if missing.is_empty() {
        return Ok(());
    }
    let listed = |packages: BTreeSet<&str>| Vec::from_iter(packages).join(" ");
    let Ok(status) = std::fs::read(STATUS) else {
        eprintln!("note: this needs what Debian has in these packages: {}", listed(missing));
        return Ok(());
    };
    for package in installed(&String::from_utf8_lossy(&status)) {
        missing.remove(package);
    }
    if !missing.is_empty() {
        bail!("this host lacks packages: `apt-get install --no-install-recommends {}`", listed(missing));
    }
    Ok(())
}

/// The installed packages in dpkg's `status`, which also lists removed ones.
fn installed(status: &str) -> impl Iterator<Item = &str> {
    status.split("\n\n").filter_map(|entry| {
        let field = |name: &str| entry.lines().find_map(|line| line.strip_prefix(name));
        field("Package: ").filter(|_| field("Status: ").is_some_and(|status| status.ends_with(" installed")))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removed_package_is_not_installed() {
        let status = "Package: a\nStatus: install ok installed\n\nPackage: b\nStatus: deinstall ok config-files\n\n\
            Package: c\nStatus: purge ok not-installed\n\nPackage: d\nStatus: hold ok installed\n";
        assert_eq!(Vec::from_iter(installed(status)), ["a", "d"]);
    }
}
