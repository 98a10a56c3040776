//! The certificates among a system's files, and when they are valid.
#![expect(clippy::disallowed_methods, reason = "the files are the machine's")]

use programs::certificates::validity;
use sim::plan::Plan;
use std::path::{Path, PathBuf};

/// The date of a node's clock at the start of a run, without its offset: 1 January 2026.
pub(crate) const START_S: i64 = 1_767_225_600;
const DAY_S: i64 = 86_400;
/// Clocks that are all off by more were set on purpose.
const SKEW_NS: u64 = 60 * crate::SECOND_NS;
const DEPTH_MOST: usize = 5;
/// Folders with certificates that the system doesn't use.
const SKIPPED: [&str; 7] = ["node_modules", "venv", "vendor", "target", "test", "tests", "site-packages"];

struct Certificate {
    name: String,
    /// In seconds since 1970.
    from_s: i64,
    until_s: i64,
}

/// Sets all clocks ahead if the system's certificates aren't valid yet, unless the scenario has a `start-date`.
pub(crate) fn make_valid(plan: &mut Plan) {
    // A plan has that date as the offset of all clocks.
    if plan.nodes.iter().all(|node| node.clock_offset_ns.unsigned_abs() > SKEW_NS) {
        return;
    }
    let Some(from_s) =
        all(plan).iter().map(|certificate| certificate.from_s).max().filter(|from_s| *from_s > START_S)
    else {
        return;
    };
    let by_ns = (from_s - START_S + 60).saturating_mul(1_000_000_000);
    plan.nodes.iter_mut().for_each(|node| node.clock_offset_ns = node.clock_offset_ns.saturating_add(by_ns));
}

/// The name of the valid certificate that expires first, and the nanoseconds until a day after that.
pub(super) fn first_to_expire(plan: &Plan) -> Option<(String, i64)> {
    let now_s = START_S + plan.nodes.first()?.clock_offset_ns / 1_000_000_000;
    let first = all(plan)
        .into_iter()
        .filter(|certificate| certificate.until_s > now_s)
        .min_by_key(|certificate| certificate.until_s)?;
    // Clocks count to the year 2262.
    let by_s = Some(first.until_s - now_s + DAY_S).filter(|by_s| *by_s < 200 * 365 * DAY_S)?;
    Some((first.name, by_s * 1_000_000_000))
}

fn all(plan: &Plan) -> Vec<Certificate> {
    let mut files = Vec::new();
    for (name, value) in &plan.settings {
        if name.ends_with(".files") {
            search(Path::new(value), 0, &mut files);
        } else if name.ends_with(".volumes") {
            let volumes = programs::words(value).unwrap_or_default();
            volumes
                .iter()
                .filter_map(|volume| volume.rsplit_once(':'))
                .for_each(|(source, _)| search(Path::new(source), 0, &mut files));
        }
    }
    files.sort();
    let read = |file: &PathBuf| {
        let (from_s, until_s) = validity(&String::from_utf8(std::fs::read(file).ok()?).ok()?)?;
        Some(Certificate { name: file.file_name()?.to_string_lossy().into_owned(), from_s, until_s })
    };
    files.iter().filter_map(read).collect()
}

fn search(path: &Path, depth: usize, files: &mut Vec<PathBuf>) {
    if path.extension().is_some_and(|end| ["crt", "pem", "cert", "cer"].iter().any(|known| end == *known)) {
        files.push(path.to_owned());
    }
    for entry in std::fs::read_dir(path).into_iter().flatten().flatten().filter(|_| depth < DEPTH_MOST) {
        let name = entry.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') && !SKIPPED.contains(&name.as_str()) {
            search(&entry.path(), depth + 1, files);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Self-signed. It ends after 2049, so its two times have different encodings.
    const CERTIFICATE: &str = "\
-----BEGIN CERTIFICATE-----
MIIBLjCB4aADAgECAhRMNcn1Eneu0zOTAbrfGph5JvrvHTAFBgMrZXAwDDEKMAgG
A1UEAwwBYTAgFw0yNjEyMjYxNDA0MTBaGA8yMDU0MDUxMzE0MDQxMFowDDEKMAgG
A1UEAwwBYTAqMAUGAytlcAMhAFkrTvW4WmpXr+U3PsrjkB5Ro5CwGK7outo9/Cox
5X1vo1MwUTAdBgNVHQ4EFgQU42Ggd+Jbi1j3mZRFUee0oZrJdFQwHwYDVR0jBBgw
FoAU42Ggd+Jbi1j3mZRFUee0oZrJdFQwDwYDVR0TAQH/BAUwAwEB/zAFBgMrZXAD
QQAcnSwobwJCacoNIbJQ+NiJrF9mmnwTRCUcQI4VGsvKFHAc+cc4SpuFRUlcr20a
GAvTZ17qUsSH97jCokRJ4AAI
-----END CERTIFICATE-----
";

    #[test]
    fn clocks_move_to_a_valid_date_unless_the_scenario_has_one() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("ca.crt"), CERTIFICATE).unwrap();
        let days = |date: &str| {
            let mut plan = crate::plan_of(&format!("{date}\nnodes.db.run = 'true'"));
            plan.settings.insert("db.files".to_owned(), folder.path().display().to_string());
            make_valid(&mut plan);
            plan.nodes[0].clock_offset_ns / 1_000_000_000 / DAY_S
        };
        assert_eq!(["", "start-date = 2027-01-01T12:00:00"].map(days), [359, 365]);
    }

    #[test]
    fn the_validity_is_read_from_a_chain_beside_its_key() {
        let key = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n";
        let chain = format!("{key}{CERTIFICATE}{CERTIFICATE}");
        assert_eq!(validity(&chain), Some((1_798_293_850, 2_662_293_850)));
        assert_eq!(validity(&chain.replace('\n', "\r\n")), validity(&chain));
        assert_eq!(validity(key), None);
    }
}
