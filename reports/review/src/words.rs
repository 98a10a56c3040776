//! Formats a review's answer as text.

mod claims;
mod figure;
pub(super) mod grounds;
mod mitigations;
pub(super) mod opening;
pub(super) mod picture;
pub(super) mod rows;
mod screen;
pub(super) mod software;
mod summary;

pub use super::answer::COLUMNS;
pub use claims::{cell, definition, exact_frequencies, interrupted, notes, sentence, verdict};
pub use figure::{brief, figure};
pub use grounds::{needs, some_names};
pub use mitigations::{best_value, change};
pub use screen::{first_screen, screen};

pub(super) use claims::number;
pub(super) use figure::{TIME, say, say_in_full};
pub(super) use mitigations::effects;
pub(super) use summary::{SUMMARY, YEAR, difference, production, summary, time_a_year, way};

use super::answer::{Answer, CommonCause, Contributor, EventAnswer, Floor, FloorStep, HEADS, PastAnswer};
use super::figures::{Unit, percent, time, two_digits};
use super::file::{Measure, USUAL_CLAIM};
use super::models::HOURS_PER_YEAR;
use sim::text::{counted, harmless};

/// The whole answer, line by line.
pub fn lines(answer: &Answer) -> Vec<String> {
    let mut lines: Vec<String> = interrupted(answer).into_iter().collect();
    lines.extend(screen::verdicts(answer));
    lines.extend(beginning(answer));
    let details = answer.rows.iter().flat_map(|row| screen::rows(row.cause.word(), rows::details(row)));
    lines.extend(table(&Vec::from_iter(details)));
    let has_columns = answer.production.is_some() || answer.way.is_empty();
    for claim in answer.claims.iter().filter(|claim| claim.name != USUAL_CLAIM || has_columns) {
        lines.push(claim.name.clone());
        let row = |(name, column): (&str, _)| vec![format!("  {name}"), cell(claim, column)];
        lines.extend(table(&claim.columns().map(row)));
        lines.extend(notes(claim, answer).iter().map(|note| format!("    {note}")));
    }
    lines.push(definition(answer));
    lines.push(method(answer));
    lines.push(
        "events (frequencies and durations are inputs; a frequency counts all events that hit this topology)"
            .to_owned(),
    );
    answer.events.iter().for_each(|event| lines.extend(event_lines(event)));
    lines.extend(dependencies(answer).iter().map(|text| format!("  {text}")));
    lines.extend(causes(answer).into_iter().chain(software::lines(answer)));
    if !answer.mitigations.is_empty() {
        lines.push("mitigations, on the same seeds".to_owned());
    }
    for one in &answer.mitigations {
        let [losses, downtime] = effects(one);
        lines.push(format!("  {} ({})", one.names.join(" and "), counted(one.pairs, "pair")));
        lines.extend(one.losses_before.below().map(|_| format!("    losses: {losses}")));
        lines.push(format!("    downtime: {downtime}"));
        lines.extend(
            one.patch
                .iter()
                .flat_map(|patch| patch.lines())
                .map(|line| format!("        {}", harmless(line))),
        );
    }
    lines.extend(best_value(answer).map(|text| format!("  {text}")));
    answer.past_outages.iter().for_each(|past| lines.extend(past_lines(past)));
    answer.floors.iter().for_each(|floor| lines.extend(floor_lines(floor)));
    lines.extend(set_lines(answer));
    lines.push("not in these figures".to_owned());
    lines.extend(answer.not_modelled.iter().map(|what| format!("  {what}")));
    lines.extend(answer.failed.iter().map(|why| format!("warning: a run has no outcome: {why}")));
    lines
}

fn set_lines(answer: &Answer) -> Vec<String> {
    let mut lines = Vec::new();
    if !answer.minimal_sets.is_empty() {
        lines.push(
            "minimal cut sets: what fails if these lose power, and doesn't if only a part of them does"
                .to_owned(),
        );
    }
    for set in &answer.minimal_sets {
        let what = match (set.down, set.lost) {
            (true, true) => "takes the service down, loses requests",
            (true, false) => "takes the service down",
            _ => "loses requests",
        };
        lines.push(format!(
            "  {}: {what} (down in {} of {}, lost in {})",
            set.members.join(" and "),
            set.seen["down"],
            set.runs,
            set.seen["lost"]
        ));
    }
    lines
}

/// What the figures assume. For a deployed system also P^N beside the simulation, what they are about, and what they lack.
fn beginning(answer: &Answer) -> Vec<String> {
    let Some(claim) = answer.claims.first() else { return Vec::new() };
    if answer.way.is_empty() {
        let all = [
            screen::rows("it hangs on", grounds::deciding(answer)),
            screen::rows("assumed", answer.caveats.clone()),
            screen::rows("given, but not simulated", software::unsimulated(answer)),
        ];
        return table(&all.concat());
    }
    let mut rows = Vec::from_iter(
        SUMMARY.into_iter().zip(summary(claim, answer)).map(|(head, cell)| vec![head.to_owned(), cell]),
    );
    rows.extend(screen::rows(HEADS.production, production(claim, answer)));
    rows.extend(screen::rows("downtime", grounds::downtime(answer)));
    rows.extend(screen::rows(grounds::UNCOUNTED, grounds::uncounted(answer)));
    rows.extend(screen::rows("advice", grounds::advice(answer)));
    rows.extend(screen::rows("from the survey", answer.software.grounds.surveyed.clone()));
    rows.extend(
        software::unsimulated(answer)
            .into_iter()
            .map(|text| vec!["given, but not simulated".to_owned(), text]),
    );
    let mut lines = table(&rows);
    lines.extend(difference(claim, answer).map(|text| format!("  {text}")));
    lines.push("not counted, so the real downtime may be longer".to_owned());
    lines.extend(answer.caveats.iter().map(|text| format!("  {}", harmless(text))));
    lines.push("a request needs, with P^N of each".to_owned());
    [lines, table(&way(answer))].concat()
}

/// What limits all verdicts of `answer`, as their end.
pub(super) fn limit(answer: &Answer) -> &'static str {
    if answer.has_stand_ins { " with stand-ins" } else { "" }
}

/// How the figures were made.
pub(super) fn method(answer: &Answer) -> String {
    format!(
        "{}, on average {} per event and location, from seed {}. In brackets: {} intervals; \"at most\" and \"at least\" are \
         one-sided{}",
        counted(answer.made, "run"),
        counted(answer.seeds, "seed"),
        answer.first_seed,
        percent(answer.confidence),
        exact_frequencies(answer).map_or(String::new(), |text| format!("; {text}"))
    )
}

/// An input with its range, as far as that is given.
pub(super) fn input(unit: Unit, value: f64, [low, high]: [Option<f64>; 2]) -> String {
    match (low, high) {
        (None, None) => unit.with(value, 3),
        _ => unit.estimate(value, low.unwrap_or(value), high.unwrap_or(value)),
    }
}

/// Each service that isn't simulated.
pub(super) fn dependencies(answer: &Answer) -> Vec<String> {
    let each = answer.dependencies.iter().map(|one| {
        format!(
            "{} (not simulated): down {} times a year, for {} on average; {} of requests need it; source: {}",
            one.name,
            input(Unit::Plain, one.per_year, one.per_year_interval),
            time(one.hours),
            percent(one.share),
            one.source
        )
    });
    each.collect()
}

/// Whether a report and its simulation agree, in a word.
pub(super) fn agreement(agrees: bool) -> &'static str {
    if agrees { "agrees" } else { "differs" }
}

fn past_lines(past: &PastAnswer) -> Vec<String> {
    let mut lines = vec![format!(
        "a real outage beside its simulation on this system: {}; source: {}",
        past.name, past.source
    )];
    lines.extend(past.compared.iter().map(|one| {
        format!(
            "  {}: {}: reported {}, simulated {}",
            agreement(one.agrees),
            one.what,
            one.reported,
            one.simulated
        )
    }));
    lines.extend(past.replay.as_ref().map(|plan| format!("  worst run: hogwash replay {plan}")));
    lines
}

/// Formats hours as years, or as a shorter unit below half a year.
pub fn years(hours: f64) -> String {
    match two_digits(hours / HOURS_PER_YEAR).as_str() {
        "1" => "1 year".to_owned(),
        _ if hours < HOURS_PER_YEAR / 2.0 => TIME.with(hours, 2),
        other => format!("{other} years"),
    }
}

/// Aligns rows of cells.
fn table(rows: &[Vec<String>]) -> Vec<String> {
    let wide = |cell: &String| cell.chars().count();
    let width = |column: usize| rows.iter().filter_map(|row| row.get(column)).map(wide).max().unwrap_or(0);
    let line = |row: &Vec<String>| {
        let cells = row.iter().enumerate().map(|(column, cell)| format!("  {cell:<0$}", width(column)));
        cells.collect::<String>().trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

/// Median, p90 and p99 of the recovery after an event.
pub fn recoveries(event: &EventAnswer) -> [String; 3] {
    event.recovery_seconds.map(|seconds| match seconds {
        Some(seconds) => format!("{} s", two_digits(seconds)),
        None if event.runs == 0 => "unknown".to_owned(),
        None => "longer than simulated".to_owned(),
    })
}

/// The probability of a time without any answer, if it was asked for.
pub(super) fn stall(event: &EventAnswer) -> Option<String> {
    let (seconds, figure) = event.stall.as_ref()?;
    Some(format!(
        "probability of {} without any answer: {}, by splitting",
        time(seconds / 3_600.0),
        say(figure, Unit::Percent)
    ))
}

fn event_lines(event: &EventAnswer) -> Vec<String> {
    let [median, p90, p99] = recoveries(event);
    let recovery =
        if median == p99 { median } else { format!("{median} (median), {p90} (p90), {p99} (p99)") };
    let lost =
        if event.lost_most > 0 { format!("; up to {} in one run", event.lost_most) } else { String::new() };
    let failed = match event.down_share > 0.0 {
        true => format!("{} of requests fail during it", Unit::Percent.with(event.down_share, 2)),
        false => "no lasting failure of requests was seen".to_owned(),
    };
    let mut lines = vec![format!(
        "  {} ({}{}): {} a year, lasting {} on average; source: {}",
        event.name,
        if event.planned { "planned, " } else { "" },
        event.mechanism,
        input(Unit::Plain, event.per_year, event.per_year_interval),
        input(TIME, event.hours, event.hours_interval),
        event.source
    )];
    if event.loss.below().is_some() || event.runs == 0 {
        let loss = say_in_full(&event.loss, Unit::Percent);
        lines.push(format!("    probability of losing accepted requests: {loss}{lost}"));
    }
    let down = say_in_full(&event.down_hours, TIME);
    lines.push(format!("    downtime per event: {down}; {failed}; recovery after it: {recovery}"));
    lines.extend(stall(event).map(|text| format!("    {text}")));
    lines.extend(event.replay.as_ref().map(|plan| format!("    worst run: hogwash replay {plan}")));
    lines
}

fn causes(answer: &Answer) -> Vec<String> {
    let mut lines = Vec::new();
    for (measure, what) in [(Measure::Loss, "causes of loss"), (Measure::Downtime, "causes of downtime")] {
        let own: Vec<_> = answer.contributors.iter().filter(|one| one.measure == measure).collect();
        if own.is_empty() {
            continue;
        }
        lines.push(format!(
            "{what}: share of the total (Fussell–Vesely), and the total without it (risk reduction worth)"
        ));
        let row = |one: &Contributor| {
            vec![share_of(one), contributor(one), format!("{} a year", seen_and_interval(one)), worth(one)]
        };
        lines.extend(table(&own.iter().map(|one| row(one)).collect::<Vec<_>>()));
        lines.push(format!("  {}", ranks(&own)));
    }
    if !answer.phases.is_empty() {
        lines.push("unplanned downtime that would go if a phase took no time".to_owned());
        lines.extend(table(&phases(answer)));
    }
    lines.extend(after_trigger(answer));
    lines.extend(blast_radius(answer).map(|text| format!("largest blast radius of one event: {text}")));
    for cause in &answer.common_causes {
        lines.push(format!(
            "common causes of {} nodes, {}: failures that came with another (beta): {}; events by nodes taken (alphas): {}",
            cause.role,
            cause.mechanism,
            say_in_full(&cause.beta, Unit::Percent),
            alphas(cause),
        ));
    }
    lines
}

/// For each phase: its share, its name, and its downtime.
pub(super) fn phases(answer: &Answer) -> Vec<Vec<String>> {
    let rows = answer.phases.iter();
    rows.map(|one| {
        vec![rough_share(one.share), one.name.to_owned(), format!("{} a year", say(&one.hours, TIME))]
    })
    .collect()
}

/// The event that took most nodes.
pub(super) fn blast_radius(answer: &Answer) -> Option<String> {
    let blast = answer.blast_radius.as_ref()?;
    let failed = Unit::Percent.with(blast.unserved, 2);
    Some(format!(
        "{}, {} of {} nodes at once; {failed} of requests failed in its worst second",
        blast.event, blast.nodes, blast.of
    ))
}

fn rough_share(share: f64) -> String {
    match share {
        1.0.. => "100 %".to_owned(),
        0.995.. => "over 99 %".to_owned(),
        0.005.. => format!("{:.0} %", share * 100.0),
        _ => "below 1 %".to_owned(),
    }
}

/// A contributor's share of the total.
pub(super) fn share_of(one: &Contributor) -> String {
    rough_share(one.share)
}

/// The total without a contributor.
pub(super) fn worth(one: &Contributor) -> String {
    match one.reduction_worth {
        None => "nothing".to_owned(),
        Some(..1.05) => "about the same".to_owned(),
        Some(worth) => format!("{} times less", Unit::Plain.with(worth, if worth < 10.0 { 2 } else { 1 })),
    }
}

/// The share of downtime that outlived its cause.
pub fn after_trigger(answer: &Answer) -> Option<String> {
    let share = answer.after_trigger?;
    Some(if share > 0.0 {
        format!("{} of the downtime came after the event was over", rough_share(share))
    } else {
        "no downtime was seen after an event was over".to_owned()
    })
}

/// The shares of events that took 1, 2, … nodes.
pub fn alphas(cause: &CommonCause) -> String {
    let seen = (1..)
        .zip(&cause.alphas)
        .filter_map(|(nodes, alpha)| Some(format!("{nodes}: {}", rough_share((*alpha)?))));
    let alphas: Vec<String> = seen.collect();
    alphas.join(", ")
}

/// A contributor's name, with its main location.
pub fn contributor(one: &Contributor) -> String {
    match &one.mostly {
        Some(place) => format!("{} (mostly {place})", one.name),
        None => one.name.clone(),
    }
}

/// What was seen, with its interval or bound.
pub fn seen_and_interval(one: &Contributor) -> String {
    say(&one.figure, if one.measure == Measure::Loss { Unit::Plain } else { TIME })
}

/// Whether the ranks are certain.
pub fn ranks(own: &[&Contributor]) -> String {
    const SHARE_MIN: f64 = 0.01;
    let alike = own.iter().filter(|one| one.share >= SHARE_MIN && one.apart == Some(false));
    let alike: Vec<&str> = alike.map(|one| one.name.as_str()).collect();
    if alike.is_empty() {
        "the order of causes with at least 1 % is certain".to_owned()
    } else {
        format!("may rank lower, as its interval overlaps with another: {}", alike.join("; "))
    }
}

/// A column of the table of replicas: its head, and a step's cell with the plan behind it.
type FloorColumn = (&'static str, fn(&FloorStep, Unit) -> (String, Option<&String>));

/// The one list that text and page follow.
pub(super) const FLOOR: [FloorColumn; 6] = [
    ("N", |step, _| (step.replicas.to_string(), None)),
    ("must fail together", |step, _| (step.failures.to_string(), None)),
    (HEADS.formula, |step, unit| (say(&step.formula, unit), None)),
    (HEADS.twin, |step, unit| (say(&step.twin, unit), step.twin_replay.as_ref())),
    (HEADS.correlated, |step, unit| (say(&step.correlated, unit), step.replay.as_ref())),
    ("effective N", |step, _| {
        (step.effective_replicas.map_or_else(|| "unknown".to_owned(), two_digits), None)
    }),
];

/// What the table of replicas shows, and its unit.
pub(super) fn floor_measure(floor: &Floor) -> (String, Unit) {
    match floor.measure {
        Measure::Loss => (format!("{}: probability of a loss", floor.claim), Unit::Percent),
        Measure::Downtime => (format!("{}: downtime a year", floor.claim), YEAR),
    }
}

fn floor_lines(floor: &Floor) -> Vec<String> {
    let (what, unit) = floor_measure(floor);
    let mut lines = vec![format!("more replicas for {what}")];
    let mut rows = vec![FLOOR.map(|(head, _)| head.to_owned()).to_vec()];
    rows.extend(floor.steps.iter().map(|step| FLOOR.map(|(_, cell)| cell(step, unit).0).to_vec()));
    lines.extend(table(&rows));
    lines.extend(where_it_stops(floor).map(|text| format!("  {text}")));
    lines
}

/// The number of replicas from which on further ones don't help, and what would.
pub fn where_it_stops(floor: &Floor) -> Option<String> {
    let replicas = floor.stops_helping?;
    let instead = match &floor.would_help[..] {
        [] => "no mitigation is shown to do so either".to_owned(),
        names => format!("these would: {}", names.join(", ")),
    };
    Some(format!("replicas beyond {replicas} don't improve this by a tenth; {instead}"))
}
