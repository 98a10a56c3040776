//! The final reads of logs and of stores with revisions: all that each replica has, once they agree or their time is over.

use super::patience::Patience;
use super::settings::{Retention, Settings};
use super::{About, Trouble, Why, messages, mix};
use sim::history::{Entry, Fact};
use sim::node::record;
use sim::time::{Instant, sleep, timeout};
use std::collections::BTreeMap;
use std::time::Duration;

/// The time for all that one replica has.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between two rounds doubles within these.
const PAUSE: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(4);
/// A copy may lag for this long, since it finds its origin again with a back-off of up to two minutes.
const COPY_LAGS_FOR: Duration = Duration::from_secs(150);

/// What one replica has. [`Trouble::Refused`] says that it can never be asked.
pub(super) struct Reading {
    pub(super) replica: String,
    pub(super) facts: Result<Vec<Fact>, Trouble>,
    pub(super) is_copy: bool,
}

impl Reading {
    /// Waits for the `facts` of `replica`.
    pub(super) async fn of(replica: &str, facts: impl Future<Output = Result<Vec<Fact>, Trouble>>) -> Self {
        Self { replica: replica.to_owned(), facts: in_time(facts).await, is_copy: false }
    }

    pub(super) fn failed(replica: &str, trouble: Trouble) -> Self {
        Self { replica: replica.to_owned(), facts: Err(trouble), is_copy: false }
    }

    fn is_late(&self) -> bool {
        matches!(self.facts, Err(Trouble::Unavailable(_) | Trouble::Unknown(_)))
    }
}

/// `work`, unless it takes longer than a replica may.
pub(super) async fn in_time<T>(work: impl Future<Output = Result<T, Trouble>>) -> Result<T, Trouble> {
    let late = |_| Trouble::Unknown(Why::timeout("it doesn't answer in time".to_owned()));
    timeout(TIMEOUT, work).await.map_err(late).flatten()
}

/// Records what all replicas have. It doesn't return while one is silent or lags, and says so after `workload.converge`.
pub(super) async fn all(settings: &Settings) {
    let About { read_replicas, read_copies, .. } = settings.protocol.about();
    let Some(read_replicas) = read_replicas else { return };
    mix::skip_failing();
    let (begun, mut pause) = (Instant::now(), PAUSE);
    let (mut noted, mut is_recorded) = (None, false);
    let (mut readings, mut is_settled) = (Vec::<Reading>::new(), false);
    let mut patience = Patience::new(settings);
    // Each replica drops those in its own time.
    let is_dropped =
        |entry: &Entry| settings.queue.retention != Retention::Limits && messages::is_handled(entry.id);
    loop {
        readings.retain(|reading| !reading.is_copy);
        // Reading may depose leaders, which would keep a copy from finding its origin.
        let was_settled = is_settled;
        if !was_settled {
            readings = read_replicas(settings).await;
        }
        let is_over = begun.elapsed() > settings.converge;
        if !was_settled && !readings.iter().any(Reading::is_late) {
            let do_agree = agree(&readings, |entry| is_over && is_dropped(entry));
            patience.record("the replicas agreed", patience.late_by().filter(|_| do_agree));
            is_settled = do_agree || is_over && patience.is_spent(begun.elapsed());
        }
        if let Some(read_copies) = read_copies {
            readings.extend(read_copies(settings, &readings).await);
        }
        let is_final = is_settled && !readings.iter().any(Reading::is_late);
        // The run may end before the last replica or copy answers.
        let is_news = is_over && !is_recorded
            || is_settled && !was_settled && (noted.is_some() || patience.late_by().is_some());
        if is_final || is_news && readings.iter().any(|reading| reading.facts.is_ok()) {
            (is_recorded, noted) = (true, None);
            readings.iter().for_each(record_reading);
        }
        if is_final {
            return;
        }
        let is_due = |reading: &&Reading| is_over && (!reading.is_copy || begun.elapsed() > COPY_LAGS_FOR);
        if let Some(Reading { replica, facts: Err(trouble), .. }) =
            readings.iter().filter(is_due).find(|reading| reading.is_late())
        {
            let text = format!("{replica} doesn't say what it holds: {}", trouble.why());
            if noted.replace(text.clone()).as_ref() != Some(&text) {
                record(Fact::Note { text });
            }
        }
        sleep(if is_settled { pause } else { patience.pause(pause) }).await;
        pause = (2 * pause).min(PAUSE_MAX);
    }
}

fn record_reading(reading: &Reading) {
    match &reading.facts {
        Ok(facts) => facts.iter().cloned().for_each(record),
        Err(trouble @ Trouble::Refused { .. }) => {
            mix::skip(&format!("what {} holds", reading.replica), trouble.why());
        }
        Err(_) => {}
    }
}

/// Whether the replicas of each log have equal entries, apart from the ignored ones. A removal or a late message may still be on
/// its way.
fn agree(readings: &[Reading], is_ignored: impl Fn(&Entry) -> bool) -> bool {
    let mut first = BTreeMap::new();
    readings.iter().flat_map(|reading| reading.facts.iter().flatten()).all(|fact| match fact {
        Fact::Contents { queue, entries, copy: false, .. } => {
            let kept = Vec::from_iter(entries.iter().filter(|entry| !is_ignored(entry)));
            *first.entry(queue).or_insert_with(|| kept.clone()) == kept
        }
        _ => true,
    })
}
