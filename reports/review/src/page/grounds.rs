//! What a headline rests on: its open question, and the picture of its dependencies.

use super::{list, unbroken};
use crate::answer::{Answer, Need};
use crate::words::grounds;
use render::markup::Markup;

pub(super) fn grounds(body: &mut Markup, answer: &Answer) {
    let own = &answer.software.grounds;
    if own.needs.is_empty() {
        return;
    }
    let mut line = |head: &str, class: &str, text: Option<String>| {
        let Some(text) = text else { return };
        body.element("p", &[], |line| {
            line.leaf("strong", &[("class", &class)], head);
            line.prose(&format!(" {}.", unbroken(&text)));
        });
    };
    line(&format!("Downtime of {}:", answer.why), "", grounds::downtime(answer));
    grounds::questions(answer).for_each(|text| line("? Question:", "open", Some(text)));
    if !own.uncounted.is_empty() {
        let head = format!("? Do {} need these? None is counted:", answer.why);
        body.element("p", &[], |line| line.leaf("strong", &[("class", &"open")], head));
        list(body, &grounds::uncounted(answer));
    }
    body.element("figure", &[("class", &"needs")], |figure| {
        figure.leaf("figcaption", &[], format!("The dependencies of {}", answer.why));
        figure.element("div", &[("class", &"scroll")], |scroll| tree(scroll, &own.needs, None));
        figure.element("p", &[("class", &"quiet")], |line| {
            line.prose(&format!(
                "To correct them, edit a copy of `{}`, and pass it with `--inputs`.",
                own.file
            ))
        });
    });
    for (head, items) in [("From the survey:", &own.surveyed), ("Advice:", &grounds::advice(answer))] {
        if !items.is_empty() {
            body.element("p", &[], |line| line.leaf("strong", &[], head));
            list(body, items);
        }
    }
}

/// A box for each dependency of `caller`. They are no SVG, so that long names wrap.
fn tree(parent: &mut Markup, all: &[Need], caller: Option<usize>) {
    if all.iter().all(|need| need.caller != caller) {
        return;
    }
    parent.element("ul", &[], |list| {
        for (index, need) in all.iter().enumerate().filter(|(_, need)| need.caller == caller) {
            let word = need.certainty.word();
            let class = format!("{word}{}", if need.replicas.is_some() { "" } else { " uncounted" });
            list.element("li", &[], |item| {
                item.element("div", &[("class", &class)], |node| {
                    node.leaf("strong", &[], &need.name);
                    node.text(format!(" {}", grounds::size(need).replace(' ', "\u{a0}")));
                    node.element("small", &[], |small| {
                        small.leaf("b", &[], word);
                        small.prose(&format!(": {}", need.evidence));
                    });
                });
                tree(item, all, Some(index));
            });
        }
    });
}
