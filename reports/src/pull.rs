//! Where the program gets container images, and how it shows a pull.

use crate::options::Common;
use images::{Name, Registry, Sources};
use programs::images::{Origin, origins};
use scenarios::ScenarioError;
use sim::stack::is_image_path;
use std::collections::BTreeMap;

/// The host's engines, and registries if `--pull` allows them.
pub(crate) fn sources(common: &Common) -> Sources {
    let quiet = common.quiet;
    Sources::new(common.pull.then(|| registry(quiet)), move |line| {
        if !quiet {
            eprintln!("{line}");
        }
    })
}

/// Fetches the images that `settings` name. Returns the digests of those that aren't pinned, by their names.
pub(crate) fn fetch_all(
    settings: &BTreeMap<String, String>,
    sources: &Sources,
) -> Result<BTreeMap<String, String>, ScenarioError> {
    let mut digests = BTreeMap::new();
    for (role, origin) in origins(settings) {
        let (Origin::Image(image) | Origin::HostFor(image)) = origin else { continue };
        if is_image_path(image) {
            continue;
        }
        let pinned = settings.get(&format!("{role}.digest")).filter(|digest| !digest.is_empty());
        let fetched = image.parse().and_then(|name: Name| match pinned {
            Some(digest) => sources.get(&name.at(&digest.parse()?)),
            None => sources.get(&name),
        });
        let digest = fetched.map_err(|error| ScenarioError::File {
            what: "pull",
            path: image.to_owned(),
            reason: error.to_string(),
        })?;
        if pinned.is_none() {
            digests.insert(image.to_owned(), digest.to_string());
        }
    }
    Ok(digests)
}

/// A client that shows a bar on a terminal, and a line for each tenth without one.
#[cfg(feature = "pull")]
fn registry(quiet: bool) -> Box<dyn Registry> {
    use indicatif::{ProgressBar, ProgressStyle};
    use registry::Progress;
    let current = std::sync::Mutex::new(None::<ProgressBar>);
    Box::new(registry::Client(move |name: &Name, progress: Progress<'_>| {
        let Some(mut current) = current.lock().ok().filter(|_| !quiet) else { return };
        let bar = current.get_or_insert_with(|| {
            eprintln!("pulling {name} …");
            let style = ProgressStyle::with_template("{bar:30} {bytes}/{total_bytes} {bytes_per_sec} {msg}");
            ProgressBar::no_length().with_style(style.expect("a template that indicatif reads"))
        });
        match progress {
            Progress::Fetching(had, all) => {
                let tenths = |bytes: u64| bytes / all.div_ceil(10).max(1);
                if bar.is_hidden() && tenths(had) > tenths(bar.position()) {
                    eprintln!(
                        "pulling {name}: {} of {}",
                        indicatif::HumanBytes(had),
                        indicatif::HumanBytes(all)
                    );
                }
                bar.set_length(all);
                bar.set_position(had);
            }
            Progress::Waiting(error) => bar.suspend(|| eprintln!("trying again, since {error}")),
            Progress::Turning(error) => bar.suspend(|| eprintln!("leaving a mirror, since {error}")),
            Progress::Unpacking => bar.set_message("unpacking"),
            Progress::Ended => current.take().iter().for_each(ProgressBar::finish_and_clear),
        }
    }))
}

#[cfg(not(feature = "pull"))]
fn registry(_: bool) -> Box<dyn Registry> {
    struct Missing;
    impl Registry for Missing {
        fn pull(&self, _: &Name, _: &images::Cache) -> Result<images::Digest, images::Error> {
            Err(images::Error::Setting("this program can't pull: build it with `--features pull`".to_owned()))
        }
    }
    Box::new(Missing)
}
