//! A pipeline without a web server is surveyed through its broker.

use super::{run, survive, system};
use programs::known_products::{Config, Instance};

#[test]
#[ignore = "slow: it surveys an application"]
fn a_consumer_that_acknowledges_before_its_commit_loses_a_message() {
    needs_programs!();
    let broker = Instance::clustered(Config { reference: "nats".to_owned(), ..Config::default() }).unwrap();
    if let Some(why) = broker.missing() {
        return crate::skip::skip(format_args!("{why}"));
    }
    let pipeline = system("pipeline");
    run(&pipeline, &[], &["record"], 0, &["+1 row in shop.db.orders"]);
    let crashes = [&survive(&["tea: worker crashes"])[..], &["--no-lines"]].concat();
    run(&pipeline, &[("BUGS", "early")], &crashes, 1, &["only after its effect is committed"]);
    run(&pipeline, &[], &crashes, 0, &["no finding\n"]);
}
