//! A plan's poisonous requests. They are settings, but set off failures as faults do.

use sim::plan::Plan;

const TIMES: &str = "workload.poison-at";
const REQUESTS: &str = "workload.poison";

/// What is sent, and when; `None` if nothing is.
pub(crate) fn describe(plan: &Plan) -> Option<String> {
    let setting = |name: &str| plan.settings.get(name).map_or("", |text| text.trim());
    let time = |text| sim::duration_text::parse(text).ok().map(sim::duration_text::readable);
    let times: Vec<String> = setting(TIMES).split_whitespace().filter_map(time).collect();
    let what = match Vec::from_iter(setting(REQUESTS).lines().map(str::trim))[..] {
        [] => "malformed requests".to_owned(),
        [one] => format!("the poisonous request `{one}`"),
        ref all => format!("the poisonous requests `{}`", all.join("`, `")),
    };
    (!times.is_empty()).then(|| format!("at {}, a client sends {what}", times.join(" and ")))
}

/// The plan in which none is sent.
pub(crate) fn without(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    plan.settings.remove(TIMES);
    plan
}
