//! Makes a recording from what a repository shows: lines of `curl`, `.http` files, the forms of its pages, and all descriptions of an API.
//!
//! The first run tries them all. Later runs send those that have worked.

use super::exchange::{Exchange, Label, Line};
use super::idle::START;
use super::recording::{Recorder, Recording};
use super::tour::{links, target};
use super::{Application, Failure};
use crate::lesson::{Collected, Lead, Origin};
use crate::requests::examples::{Content, Example, Host, Visitor};
use crate::requests::{self, html::Page};
use crate::settings::{self, DESCRIPTION, EXAMPLES};
use crate::shown::{self, Shown};
use decode::{HttpRequest, HttpResponse};
use sim::text::harmless;
use std::collections::{BTreeSet, VecDeque};
use users::Api;

/// The most writes and the most reads that are tried, and the most of them with one method and path.
const LEADS_MAX: [usize; 2] = [60, 15];
const ALIKE_MAX: usize = 3;
/// The most pages of a service in which forms are looked for.
const PAGES_MAX: usize = 15;

/// What may bring work, before it is tried.
#[derive(Default)]
pub(super) struct Candidates {
    /// Each with where it is from, and the ports that may serve it.
    descriptions: Vec<(String, Api, Vec<Option<u16>>)>,
    leads: Vec<Lead>,
    notes: Vec<String>,
}

impl Candidates {
    pub(super) fn is_empty(&self) -> bool {
        self.descriptions.is_empty() && self.leads.is_empty()
    }
}

fn page(target: &str) -> Example {
    let headers = vec![("accept".to_owned(), "text/html,*/*;q=0.8".to_owned())];
    Example { method: "GET".to_owned(), url: target.to_owned(), headers, ..Example::default() }
}

/// The forms in the answer to `request`; `None` for one that posts to another site.
fn forms(request: &HttpRequest, response: &HttpResponse) -> Vec<Option<Example>> {
    let is_own = |action: &str| action.trim().is_empty() || action.starts_with('#');
    let form = |form: Example| {
        let url = if is_own(&form.url) { request.target.clone() } else { target(&form.url, request)? };
        Some(Example { url, ..form })
    };
    Page::of(&String::from_utf8_lossy(&response.body)).forms().into_iter().map(form).collect()
}

/// Whether it is accepted, and leaves something behind. A read may fill a cache or count a visit, so it needs a job.
fn is_work(exchange: &Exchange) -> bool {
    let writes = !exchange.entries.is_empty()
        || !exchange.unseen.is_empty()
        || exchange.path.iter().any(|step| step.is_lasting);
    exchange.response.status < 400 && writes && (!requests::is_read(&exchange.request) || exchange.has_job())
}

impl Application {
    /// Whether it looks for requests by itself. Two versions must get the same ones.
    fn collects(&self) -> bool {
        let has = |name| !self.deployment.setting(name).is_empty();
        !self.is_rehearsed && !self.is_compared() && (has(EXAMPLES) || !has(DESCRIPTION))
    }

    /// The description of the front, and what else may bring work; not both are empty.
    pub(super) async fn untried(&self) -> Result<(Option<Api>, Candidates), Failure> {
        let described = match self.description().await {
            Err(Failure::NoDescription) if self.collects() => None,
            described => Some(described?),
        };
        let candidates =
            if self.collects() { self.candidates(described.is_some()).await? } else { Candidates::default() };
        match (&described, &candidates.notes[..]) {
            (None, []) if candidates.is_empty() => Err(Failure::NoDescription),
            (None, _) if candidates.is_empty() => {
                Err(Failure::NoWork { refusals: Vec::new(), notes: candidates.notes })
            }
            _ => Ok((described, candidates)),
        }
    }

    /// All but the description of the front, which may be `described`.
    async fn candidates(&self, is_described: bool) -> Result<Candidates, Failure> {
        let (mut all, ports) = (Candidates::default(), self.front.ports());
        let mut examples: Vec<(Example, Lead)> = Vec::new();
        for (file, shown) in shown::files(self.deployment.setting(EXAMPLES)).iter().enumerate() {
            match shown.description() {
                Some(Ok(api)) => all.descriptions.push((shown.name.clone(), api, ports.clone())),
                Some(Err(why)) => all.notes.push(harmless(&format!("{} is left out: {why}", shown.name))),
                None => {}
            }
            for (index, example) in shown.examples().map_err(Failure::Unusable)?.into_iter().enumerate() {
                let alike = || examples.iter().filter(|(other, _)| other.name() == example.name());
                match self.ports_for(&example) {
                    Ok(_)
                        if alike().count() >= ALIKE_MAX
                            || alike().any(|(other, _)| other.is_like(&example)) => {}
                    Ok(ports) => {
                        examples.push((example, Lead { origin: Origin::Example { file, index }, ports }))
                    }
                    Err(_) if example.is_read() => {}
                    Err(why) => all.notes.push(harmless(&format!(
                        "the {} in line {} of {} is left out, since {why}",
                        example.method, example.line, shown.name
                    ))),
                }
            }
        }
        for port in ports.into_iter().filter(|port| port.is_some() || !is_described) {
            match if port.is_some() { self.served_description(port).await } else { None } {
                Some(api) => all
                    .descriptions
                    .insert(0, (format!("the description{}", self.front.words(port)), api, vec![port])),
                None => examples.extend(self.find_forms(port).await),
            }
        }
        // Later requests need what a DELETE takes away.
        examples.sort_by_key(|(example, _)| example.method == "DELETE");
        let mut counts = [0, 0];
        for (example, lead) in examples {
            let sort = usize::from(example.is_read());
            counts[sort] += 1;
            all.leads.extend((counts[sort] <= LEADS_MAX[sort]).then_some(lead));
        }
        all.notes.extend((counts[0] > LEADS_MAX[0]).then(|| {
            format!("only {} of the {} writes that the repository shows are tried", LEADS_MAX[0], counts[0])
        }));
        Ok(all)
    }

    /// The ports at which to try `example`. A document may name that of a developer who runs the service without Docker.
    fn ports_for(&self, example: &Example) -> Result<Vec<Option<u16>>, String> {
        let (mut ports, (host, port)) = (self.front.ports(), example.host());
        if let Host::Named(name) = host {
            let nodes = Vec::from_iter(self.deployment.of_role(name));
            ports.retain(|own| nodes.iter().any(|node| node.name == self.front.addresses_at(*own)[0].0));
            if ports.is_empty() {
                return Err(format!(
                    "{name} {}",
                    if nodes.is_empty() { "is outside the system" } else { "publishes no port for HTTP" }
                ));
            }
        } else if port.is_some() && ports.contains(&port) {
            return Ok(vec![port]);
        } else if settings::published(&self.deployment).any(|own| Some(own) == port) {
            return Ok(vec![None]);
        }
        ports.sort_by_key(|own| Some(self.front.addresses_at(*own)[0].1) != port);
        Ok(ports)
    }

    /// The forms on the pages that are nearest to `/`.
    async fn find_forms(&self, port: Option<u16>) -> Vec<(Example, Lead)> {
        let (mut open, mut known) = (VecDeque::from(["/".to_owned()]), BTreeSet::from(["/".to_owned()]));
        let (mut visitor, mut found) = (Visitor::default(), Vec::<(Example, Lead)>::new());
        for _ in 0..PAGES_MAX {
            let Some(request) =
                open.pop_front().and_then(|target| visitor.request(&page(&target), port, &|_| None).ok())
            else {
                break;
            };
            let Ok(response) = self.send(&request).await else { continue };
            visitor.hear(&request, &response);
            for (index, form) in forms(&request, &response).into_iter().enumerate() {
                let is_new = |form: &Example| {
                    found
                        .iter()
                        .all(|(other, _)| decode::pattern(&other.name()) != decode::pattern(&form.name()))
                };
                let lead =
                    Lead { origin: Origin::Form { page: request.target.clone(), index }, ports: vec![port] };
                found.extend(form.filter(is_new).map(|form| (form, lead)));
            }
            // A generated address is another one in the next run.
            let next = links(&request, &response).into_iter().map(|link| requests::path(&link).to_owned());
            open.extend(next.filter(|path| decode::pattern(path) == *path && known.insert(path.clone())));
        }
        // One registers before logging in, and that form asks for more.
        let secret = Content::Text(requests::examples::made_up("password").unwrap_or_default().to_owned());
        found.sort_by_key(|(form, _)| {
            std::cmp::Reverse(form.data.iter().any(|(_, value)| *value == secret).then_some(form.data.len()))
        });
        found
    }

    /// Explores the descriptions among `candidates`, and leaves its other requests for the recorder to try.
    pub(super) async fn try_descriptions(
        &self,
        candidates: Candidates,
        recording: &mut Recording,
    ) -> Result<(), Failure> {
        recording.notes.extend(candidates.notes);
        let writes = |api: &Api| {
            Vec::from_iter(api.operations.iter().filter(|one| one.is_write).map(|one| one.name.clone()))
        };
        let mut known = BTreeSet::from_iter(recording.api.iter().flat_map(writes));
        for (name, api, ports) in candidates.descriptions {
            // One API may be described in several places.
            let (mut refusals, is_new) =
                (Vec::new(), writes(&api).iter().any(|write| !known.contains(write)));
            for port in ports.into_iter().filter(|_| is_new) {
                match self.explore(api.clone(), port, &mut recording.notes).await {
                    Ok(working) => {
                        known.extend(writes(&api));
                        recording.collected.apis.push((port, working));
                        recording.collected.sources.push(name.clone());
                        refusals.clear();
                        break;
                    }
                    Err(Failure::Refused(why)) => {
                        refusals.push(harmless(&format!("{name} gives no write that works: {why}")))
                    }
                    Err(other) => return Err(other),
                }
            }
            recording.refusals.extend(refusals.into_iter().next());
        }
        (recording.collected.leads, recording.is_trial) = (candidates.leads, true);
        Ok(())
    }
}

/// What has come of a lead.
struct Sent {
    /// Its request, and where that is from.
    name: String,
    source: String,
    is_read: bool,
    /// Whether its answer has a cookie or a token, or else why it has none.
    answer: Result<bool, String>,
}

impl Recorder<'_> {
    /// Sends the collected requests. On trial, it keeps only those that work.
    pub(super) async fn of_leads(&mut self) -> Result<(), Failure> {
        if self.recording.collected.leads.is_empty() {
            return Ok(());
        }
        let (files, mut visitor) =
            (shown::files(self.application.deployment.setting(EXAMPLES)), Visitor::default());
        if !self.recording.is_trial {
            for Lead { origin, ports } in self.recording.collected.leads.clone() {
                if self.has_room() {
                    self.send_lead(&origin, ports.first().copied().flatten(), &files, &mut visitor).await?;
                }
            }
            return Ok(());
        }
        let (mut open, mut refusals) = (std::mem::take(&mut self.recording.collected.leads), Vec::new());
        // A document may show a request before the login or the record that it needs.
        for _ in 0..2 {
            let kept = self.recording.collected.leads.len();
            refusals.clear();
            for lead in std::mem::take(&mut open) {
                if let Err(why) = self.try_lead(&lead, &files, &mut visitor).await? {
                    refusals.extend(why);
                    open.push(lead);
                }
            }
            if self.recording.collected.leads.len() == kept {
                break;
            }
        }
        let works =
            |name: &str| self.recording.exchanges.iter().any(|one| requests::name(&one.request) == name);
        refusals.retain(|(name, _)| !works(name));
        self.recording.refusals.extend(refusals.into_iter().map(|(_, sentence)| sentence));
        Ok(())
    }

    /// Keeps `lead` at the first port where it works. The inner error has the name of a write, and a sentence about its refusal.
    async fn try_lead(
        &mut self,
        lead: &Lead,
        files: &[Shown],
        visitor: &mut Visitor,
    ) -> Result<Result<(), Option<(String, String)>>, Failure> {
        let (application, mut refusal) = (self.application, None);
        for port in lead.ports.iter().copied() {
            let (count, state, mut own) =
                (self.recording.exchanges.len(), self.state.clone(), visitor.clone());
            let Sent { name, source, is_read, answer } =
                self.send_lead(&lead.origin, port, files, &mut own).await?;
            let why = match (answer, self.recording.exchanges[count..].last()) {
                (Ok(is_login), Some(last))
                    if is_work(last)
                        || last.response.status < if is_read { 300 } else { 400 }
                            && (is_login || is_read) =>
                {
                    let Collected { leads, sources, .. } = &mut self.recording.collected;
                    sources.extend((is_work(last) && !sources.contains(&source)).then_some(source));
                    leads.push(Lead { origin: lead.origin.clone(), ports: vec![port] });
                    *visitor = own;
                    return Ok(Ok(()));
                }
                (Ok(_), Some(last)) if last.response.status < 400 => {
                    format!(
                        "it changes nothing that can be seen, and gets {}",
                        requests::brief(&last.response)
                    )
                }
                (Ok(_), last) => format!(
                    "it gets {}",
                    last.map_or("no answer".to_owned(), |last| requests::brief(&last.response))
                ),
                (Err(why), _) => why,
            };
            // Another service doesn't know its path.
            let line = self.recording.exchanges[count..].last().and_then(|last| last.label.line.as_ref());
            let sentence =
                format!("{name} from {} is left out, since {why}", line.map_or(source, ToString::to_string));
            if !is_read
                && refusal.as_ref().is_none_or(|(_, earlier): &(_, String)| earlier.contains("it gets 404"))
            {
                refusal = Some((name, harmless(&sentence)));
            }
            let has_written = self.recording.exchanges.drain(count..).any(|one| !one.entries.is_empty());
            if self.recording.unanswered.drain(..).count() > 0 {
                application.until_up(START).await.map_err(Failure::Down)?;
            }
            if has_written {
                application.restore(&state).await.map_err(Failure::Down)?;
                self.state = state;
            }
        }
        Ok(Err(refusal))
    }

    async fn send_lead(
        &mut self,
        origin: &Origin,
        port: Option<u16>,
        files: &[Shown],
        visitor: &mut Visitor,
    ) -> Result<Sent, Failure> {
        let (example, file, source) = match origin {
            Origin::Example { file, index } => {
                let example = files.get(*file).and_then(|file| file.examples().ok()?.into_iter().nth(*index));
                let changed = || {
                    Failure::Unusable(format!(
                        "a file of `{EXAMPLES}` has changed since its requests were tried"
                    ))
                };
                (Some(example.ok_or_else(changed)?), files.get(*file), files[*file].name.clone())
            }
            Origin::Form { page: target, index } => {
                // The page gives the form its token.
                let shown = self.send_example(&page(target), port, None, visitor).await?.ok();
                let form = shown
                    .and_then(|(request, response, _)| forms(&request, &response).into_iter().nth(*index)?);
                (form, None, format!("the form at {target}{}", self.application.front.words(port)))
            }
        };
        let Some(example) = example else {
            return Ok(Sent {
                name: "POST".to_owned(),
                source,
                is_read: false,
                answer: Err("its page no longer has it".to_owned()),
            });
        };
        let answer = self.send_example(&example, port, file, visitor).await?.map(|(.., is_login)| is_login);
        Ok(Sent { name: example.name(), source, is_read: example.is_read(), answer })
    }

    /// Its request and answer, and whether that has a cookie or a token. The inner error says why there is no answer.
    async fn send_example(
        &mut self,
        example: &Example,
        port: Option<u16>,
        file: Option<&Shown>,
        visitor: &mut Visitor,
    ) -> Result<Result<(HttpRequest, HttpResponse, bool), String>, Failure> {
        let request = match visitor.request(example, port, &|name| file?.read(name)) {
            Ok(request) => request,
            Err(why) => return Ok(Err(why)),
        };
        let line = file.map(|file| Line { file: Some(file.name.clone()), number: example.line });
        self.label = Label { line, is_collected: true, ..Label::default() };
        let mut answer = None;
        self.add(request.clone(), |(response, _)| answer = Some(response)).await?;
        let why = || {
            self.recording.unanswered.last().map_or("it gets no answer".to_owned(), |last| last.why.clone())
        };
        Ok(answer.ok_or_else(why).map(|response| {
            let is_login = visitor.hear(&request, &response);
            (request, response, is_login)
        }))
    }
}

impl Recording {
    /// Itself after its trial, unless no work is accepted. `refused` says why no write of the front's description works.
    pub(super) fn tried(mut self, refused: Option<String>) -> Result<Self, Failure> {
        if self.api.is_some() || !self.collected.sources.is_empty() {
            self.notes.extend(refused.map(|why| format!("the description gives no write that works: {why}")));
            self.notes.append(&mut self.refusals);
            return Ok(self);
        }
        Err(match refused {
            Some(why) => Failure::Refused([vec![why], self.refusals].concat().join("; ")),
            None => Failure::NoWork { refusals: self.refusals, notes: self.notes },
        })
    }
}
