//! Where the program gets container images, and how it shows a pull.

use crate::options::Common;
use images::{Registry, Sources};

/// The host's engines, and registries if `--pull` allows them.
pub(crate) fn sources(common: &Common) -> Sources {
    let quiet = common.quiet;
    Sources::new(common.pull.then(|| registry(quiet)), move |line| {
        if !quiet {
            eprintln!("{line}");
        }
    })
}

/// A client that shows a bar on a terminal, and a line for each tenth without one.
#[cfg(feature = "pull")]
fn registry(quiet: bool) -> Box<dyn Registry> {
    use indicatif::{ProgressBar, ProgressStyle};
    use registry::Progress;
    let current = std::sync::Mutex::new(None::<ProgressBar>);
    Box::new(registry::Client(move |name: &images::Name, progress: Progress<'_>| {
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
        fn pull(&self, _: &images::Name, _: &images::Cache) -> Result<images::Digest, images::Error> {
            Err(images::Error::Setting("this program can't pull: build it with `--features pull`".to_owned()))
        }
    }
    Box::new(Missing)
}
