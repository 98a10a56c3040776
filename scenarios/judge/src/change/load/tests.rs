//! What counts as harm while several clients send requests during a rolling update.

use super::super::news::collect;
use super::super::tests::simulation::{Replica, Replicas, answers, of_web, serve, simulate};
use super::super::tests::{ROLLING, book, verdict};
use super::super::trials::Trials;
use super::*;
use Version::{Control, New, Old};
use std::cell::Cell;

/// The status of a request, by its replica and the number of requests under way. `None`: it gets no answer.
type Status = fn(Replica, usize) -> Option<u16>;

/// A rolling update of two replicas.
#[derive(Clone, Copy)]
struct Rollout {
    status: Status,
    starts: fn(Replica) -> bool,
    is_overlap_guessed: bool,
    accept_lines: &'static [&'static str],
}

const HEALTHY: Rollout =
    Rollout { status: |_, _| Some(200), starts: |_| true, is_overlap_guessed: false, accept_lines: &[] };
/// The new version fails only if eight requests overlap.
const CROWDED: Rollout = Rollout { status: |own, open| fails_if(own.version == New && open == 8), ..HEALTHY };

fn fails_if(fails: bool) -> Option<u16> {
    Some(if fails { 500 } else { 200 })
}

impl Rollout {
    /// Its verdict, or why it isn't judged.
    fn judged(self) -> String {
        let change = Change { is_overlap_guessed: self.is_overlap_guessed, ..of_web(ROLLING) };
        let own = change.clone();
        let (news, _) = simulate(&[], async move |deployment| {
            let open = Rc::new(Cell::new(0));
            let replicas = Replicas::new(async move |replica| {
                let open = open.clone();
                let status = async move || {
                    open.set(open.get() + 1);
                    sleep(Duration::from_millis(20)).await;
                    let status = (self.status)(replica, open.get());
                    sleep(Duration::from_millis(20)).await;
                    open.set(open.get() - 1);
                    status
                };
                if (self.starts)(replica) {
                    serve(status).await;
                }
            });
            let book = &book("");
            let trial = Trials { change: &own, cuts: book.script.cuts }.under_load(&[0]);
            let (mut examiner, disks) = replicas.examiner(deployment, own, self.accept_lines).await;
            collect(ask(&mut examiner, Origin { book, disks: &disks, clients: None }, &trial)).await.1
        });
        let Answer { findings, unjudged, .. } = answers(news).remove(0);
        unjudged.unwrap_or_else(|| verdict(&findings, &change))
    }
}

fn judged(status: Status) -> String {
    Rollout { status, ..HEALTHY }.judged()
}

#[test]
fn a_server_error_for_eight_clients_fails_the_rollout() {
    assert_eq!([CROWDED, HEALTHY].map(Rollout::judged), ["fails: fails", "passes"]);
}

#[test]
fn a_request_without_an_answer_is_harm_and_a_refused_one_is_not() {
    assert_eq!(judged(|own, open| (own.version != New || open == 1).then_some(200)), "fails: fails");
    assert_eq!(judged(|own, open| Some(if own.version == New && open > 1 { 429 } else { 200 })), "passes");
}

#[test]
fn harm_must_show_in_three_rollouts() {
    // One rollout of the new version has a single client, so the third with eight is its fourth.
    assert_eq!(
        judged(|own, open| fails_if(own.version == New && open > 1 && own.deployments <= 3)),
        "passes"
    );
    assert_eq!(
        judged(|own, open| fails_if(own.version == New && open > 1 && own.deployments <= 4)),
        "fails: fails"
    );
}

#[test]
fn harm_must_show_in_none_of_three_rollouts_from_old_to_old() {
    fn from(deployment: usize, own: Replica, open: usize) -> Option<u16> {
        fails_if(open > 1 && (own.version == New || own.version == Control && own.deployments >= deployment))
    }
    assert_eq!(judged(|own, open| from(3, own, open)), "passes");
    assert_eq!(judged(|own, open| from(4, own, open)), "fails: fails");
}

#[test]
fn a_request_is_not_judged_if_it_fails_for_one_client_or_before_the_rollout() {
    assert_eq!(judged(|own, _| fails_if(own.version == New)), "POST /notes fails for a single client too");
    let overloaded = judged(|own, open| fails_if(own.version == Old && open > 1));
    assert_eq!(overloaded, "the old version doesn't bear 8 clients either");
}

#[test]
fn all_replicas_must_start_unless_they_fail_to_from_old_to_old_too() {
    let only_new = Rollout { starts: |own| own.version != New || own.index == 0, ..HEALTHY };
    let both = Rollout { starts: |own| own.version == Old || own.index == 0, ..HEALTHY };
    assert_eq!([only_new, both].map(Rollout::judged), ["fails: no-start", "passes"]);
}

#[test]
fn harm_only_warns_if_the_rolling_update_is_a_guess_and_passes_if_it_is_accepted() {
    let guessed = Rollout { is_overlap_guessed: true, ..CROWDED };
    let accepted = Rollout { accept_lines: &["accept fails in the change for POST /notes"], ..CROWDED };
    assert_eq!([guessed, accepted].map(Rollout::judged), ["warns: fails", "passes"]);
}
