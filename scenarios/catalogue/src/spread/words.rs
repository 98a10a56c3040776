//! A row in words, which `test` and `review` share.

use super::{Back, Carrier, Reach, Remedy, Row, SharedCause, Standing, Trial};
use sim::text::counted;
use std::collections::BTreeSet;

/// The most further runs, or settings, that are named.
const NAMED_MOST: usize = 4;

/// `web`, `blue and green`, or `etcd1 to etcd3`.
pub fn roles(roles: &[String]) -> String {
    let stem = |role: &String| role.replace(|sign: char| sign.is_ascii_digit(), "");
    match roles {
        [first, _, .., last] if roles.iter().all(|role| stem(role) == stem(first)) => {
            format!("{first} to {last}")
        }
        _ => listed(roles.to_vec()),
    }
}

fn listed(mut names: Vec<String>) -> String {
    let more = names.split_off(names.len().min(NAMED_MOST));
    names.extend((!more.is_empty()).then(|| format!("{} more", more.len())));
    match names.split_last() {
        Some((last, [_, ..])) => format!("{} and {last}", names[..names.len() - 1].join(", ")),
        _ => names.concat(),
    }
}

/// `3 of 3 replicas of web fell`.
pub fn fallen(trial: &Trial) -> String {
    let some = |fallen: usize, replicas: usize, of: &[String]| match replicas {
        1 => format!("the one replica of {}", roles(of)),
        _ => format!("{fallen} of {replicas} replicas of {}", roles(of)),
    };
    let verb = if (trial.replicas, trial.fallen()) == (1, 0) { "stayed up" } else { "fell" };
    let own = format!("{} {verb}", some(trial.fallen(), trial.replicas, &trial.roles));
    let dragged =
        listed(trial.dragged.iter().map(|set| some(set.fallen, set.replicas, &set.roles)).collect());
    if dragged.is_empty() { own } else { format!("{own}, and then {dragged} fell") }
}

/// `12 of 240 requests failed`; `None` if none did.
pub fn failed(Trial { losses, .. }: &Trial) -> Option<String> {
    let (noun, verb) =
        if losses.are_messages { ("message", "were still not done") } else { ("request", "failed") };
    (losses.failed > 0).then(|| format!("{} of {} {verb}", losses.failed, counted(losses.sent, noun)))
}

/// What other users lost: `4 confirmed writes were lost, and 12 of 240 requests failed`.
pub fn lost(trial: &Trial) -> String {
    let losses = trial.losses;
    let noun = if losses.are_messages { "confirmed message" } else { "confirmed write" };
    let gone = match losses.are_half_done {
        true => "some confirmed requests stayed half done".to_owned(),
        false => format!(
            "{} {} lost",
            counted(losses.writes, noun),
            if losses.writes == 1 { "was" } else { "were" }
        ),
    };
    match (losses.writes, failed(trial)) {
        (0, None) if losses.down_seconds >= 1.0 => format!("work waited for {:.0} s", losses.down_seconds),
        (0, None) => "nothing was lost".to_owned(),
        (0, Some(failed)) => failed,
        (_, None) => gone,
        (_, Some(failed)) => format!("{gone}, and {failed}"),
    }
}

/// `it came back unaided after 4 s`.
pub fn back(trial: &Trial) -> String {
    let (watched, loops) = (trial.losses.watched_seconds, trial.falls.iter().any(|fall| fall.times > 2));
    match trial.back {
        Back::NeverDown => "it was never down".to_owned(),
        Back::Unaided(after_ns) => {
            format!("it came back unaided after {} s", after_ns.div_ceil(1_000_000_000).max(1))
        }
        Back::Partly | Back::No if loops => {
            format!("it still fell after each restart {watched:.0} s later")
        }
        Back::Partly => format!("it came back only in part within {watched:.0} s"),
        Back::No => format!("it didn't come back within {watched:.0} s"),
    }
}

fn carrier(carrier: &Carrier) -> String {
    match carrier {
        Carrier::Client(node) => format!("{node} sent it"),
        Carrier::Retry(node) => format!("{node} retried it"),
        Carrier::Proxy(node) => format!("{node} passed it on"),
        Carrier::Delivery(node) => format!("{node} delivered it"),
        Carrier::Redelivery(node) => format!("{node} redelivered it"),
        Carrier::Store(node) => format!("{node} returned it"),
        Carrier::Replication(node) => format!("{node} replicated it"),
        Carrier::File(path) => format!("the file {path} gave it"),
    }
}

/// Who carried a deadly request to whom: `proxy-1 passed it on to web-1 and web-2`.
pub fn carried(trial: &Trial) -> Option<String> {
    let first = trial.falls.iter().filter_map(|fall| {
        let when = if fall.again == fall.carrier { ", also after each restart" } else { "" };
        Some((carrier(fall.carrier.as_ref()?), when, fall))
    });
    let later = trial.falls.iter().filter(|fall| fall.again != fall.carrier);
    let later = later.filter_map(|fall| Some((carrier(fall.again.as_ref()?), " after each restart", fall)));
    let mut all: Vec<(String, &str, Vec<String>)> = Vec::new();
    for (how, when, fall) in first.chain(later) {
        match all.iter_mut().find(|known| (&known.0, known.1) == (&how, when)) {
            Some((.., nodes)) => nodes.push(fall.node.clone()),
            None => all.push((how, when, vec![fall.node.clone()])),
        }
    }
    let clauses =
        Vec::from_iter(all.into_iter().map(|(how, when, nodes)| format!("{how} to {}{when}", listed(nodes))));
    (!clauses.is_empty()).then(|| clauses.join("; "))
}

/// How far the wrong values of `row` got, a sentence each.
pub fn pushed(row: &Row) -> Vec<String> {
    let with = |reach: Reach| {
        let pushes = row.trials.iter().filter_map(|trial| Some((trial, trial.push.as_ref()?)));
        Vec::from_iter(
            pushes
                .filter(|(_, push)| push.reach == reach)
                .map(|(trial, push)| format!("{} of {}", push.setting, roles(&trial.roles))),
        )
    };
    if row.cause != SharedCause::Config || row.trials.is_empty() {
        return Vec::new();
    }
    let [harmless, stopped] = [Reach::Harmless, Reach::Stopped].map(|reach| with(reach).len());
    let tried = counted(row.trials.len() as u64, "wrong value");
    let named = [
        (Reach::All, "reached all replicas"),
        (Reach::Latent, "struck only at the next restart"),
        (Reach::Some, "reached some replicas"),
    ];
    let named = named.into_iter().filter(|(reach, _)| !with(*reach).is_empty()).map(|(reach, what)| {
        let (mut settings, mut known) = (with(reach), BTreeSet::new());
        settings.retain(|setting| known.insert(setting.clone()));
        format!("{} {what}: {}", with(reach).len(), listed(settings))
    });
    [format!("of {tried}, {stopped} stopped at the first replica, and {harmless} did no harm")]
        .into_iter()
        .chain(named)
        .collect()
}

/// A change, and what happens with it.
pub fn remedy(Remedy { change, then }: &Remedy) -> String {
    format!("{change}; then {}; {}; {}", fallen(then), lost(then), back(then))
}

/// The change that helps most, or else what can be said in its place. `None` if nothing needs help.
pub fn advice(row: &Row) -> Option<String> {
    if let Some(best) = row.best_remedy() {
        return Some(format!("helps most: {}", remedy(best)));
    }
    let useless = (!row.remedies.is_empty()).then(|| {
        format!("tried, and no help: {}", listed(row.remedies.iter().map(|one| one.change.clone()).collect()))
    });
    untried(row).map(|change| format!("not tried: {change}")).or(useless)
}

/// A change against the worst run of `row`, which hogwash can't apply to the programs.
pub fn untried(row: &Row) -> Option<&'static str> {
    let worst = row.worst()?;
    match row.cause {
        SharedCause::Power if worst.losses.are_half_done => {
            return Some(
                "confirm a request only once all its calls have succeeded, or store it and repeat them",
            );
        }
        SharedCause::Power if worst.losses.writes > 0 => {
            return Some("turn on the store's setting that syncs each write before it is confirmed");
        }
        SharedCause::Config if worst.fallen() > 1 => {
            return Some(
                "add a health check that fails while a replica can't do its work, and change one replica at a time",
            );
        }
        _ => {}
    }
    let mut carriers = worst.falls.iter().flat_map(|fall| fall.again.iter().chain(&fall.carrier));
    carriers.find_map(|carrier| match carrier {
        Carrier::Redelivery(_) => Some("limit the deliveries of a message, and set it aside after those"),
        Carrier::Store(_) => {
            Some("let a replica start and serve without a stored entry that it can't process")
        }
        Carrier::Retry(_) => Some("limit the retries of a request whose connection breaks"),
        Carrier::Proxy(_) if worst.fallen() > 1 => {
            Some("let no request whose connection breaks go to a further replica")
        }
        Carrier::Replication(_) | Carrier::File(_) => {
            Some("keep a backup outside the replicas, since they all get the same writes")
        }
        _ => None,
    })
}

/// What stands in place of the runs of a row without any.
pub fn absence(row: &Row) -> String {
    match (row.standing, row.unjudged.first()) {
        (Standing::Assumed, _) => "assumed, since only stand-ins run".to_owned(),
        (Standing::NothingToPush, _) => "nothing to push: no program has a setting".to_owned(),
        (_, Some(first)) if first.role.is_empty() => format!("not judged: {}", first.why),
        _ => "not judged".to_owned(),
    }
}

/// All of a row, a line each. `call` is the program's name.
pub fn lines(row: &Row, call: &str) -> Vec<String> {
    let unjudged = row.unjudged.iter().filter(|one| !one.role.is_empty() || !row.trials.is_empty());
    let unjudged = unjudged.map(|one| {
        format!("not judged: {}", [one.role.as_str(), &one.why].join(": ").trim_start_matches(": "))
    });
    let Some(worst) = row.worst() else { return [absence(row)].into_iter().chain(unjudged).collect() };
    let mut lines = vec![format!("{}: {}", worst.event, fallen(worst))];
    lines.extend(carried(worst));
    lines.push(format!("{}; {}", lost(worst), back(worst)));
    lines.extend(advice(row));
    lines.push(format!(
        "seed {}{}",
        worst.seed,
        worst.run.as_ref().map(|run| format!(": {call} replay {run}")).unwrap_or_default()
    ));
    lines.extend(pushed(row));
    // Of runs that differ only by the replicas which they spare, the worst stands for all.
    let is_first = |(index, trial): &(usize, &Trial)| {
        row.trials[..*index].iter().all(|one| (&one.event, &one.roles) != (&trial.event, &trial.roles))
    };
    let others = row
        .trials
        .iter()
        .enumerate()
        .skip(1)
        .filter(is_first)
        .map(|(_, trial)| trial)
        .filter(|trial| trial.push.is_none());
    lines.extend(others.map(|one| format!("also, {}: {}, and {}", one.event, fallen(one), back(one))));
    lines.extend(
        (row.untried > 0).then(|| {
            format!("a longer `--time-limit` would make {}", counted(row.untried as u64, "more run"))
        }),
    );
    lines.into_iter().chain(unjudged).collect()
}
