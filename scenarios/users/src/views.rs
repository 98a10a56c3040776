//! The reads that show what a request did.

use crate::{Api, Inputs, Numbers, Operation, Request, Text, Thing, ids};

/// A read that shows a thing.
#[derive(Clone, Debug)]
pub struct View {
    /// The index of the read, which is the same in every list of views.
    pub operation: usize,
    /// Unsigned.
    pub request: Request,
}

impl Api {
    /// All reads that show a thing, and then those of its direct parents. A top-level list is among them only if nothing else shows it.
    pub fn views(&self, thing: &Thing) -> Vec<View> {
        let mut views: Vec<View> = Vec::new();
        let mut add = |found: Vec<View>| {
            for view in found {
                if views.iter().all(|other| other.request != view.request) {
                    views.push(view);
                }
            }
            views.len()
        };
        let of_parents = add(thing.parents.iter().flat_map(|parent| self.subject_views(parent)).collect());
        add(self.own_views(thing));
        views.rotate_left(of_parents);
        views
    }

    /// The views of a thing, or of what it acted on.
    fn subject_views(&self, thing: &Thing) -> Vec<View> {
        let mut views = self.own_views(thing);
        let is_read = |read: &Operation| !read.is_write && read.parents == [thing.operation];
        let is_needed = self
            .operations
            .iter()
            .flat_map(Operation::references)
            .any(|reference| reference.kind == self.operations[thing.operation].makes);
        if self.operations[thing.operation].is_action || !is_needed && !self.operations.iter().any(is_read) {
            views.extend(thing.parents.iter().flat_map(|parent| self.subject_views(parent)));
        }
        views
    }

    fn own_views(&self, thing: &Thing) -> Vec<View> {
        let maker = &self.operations[thing.operation];
        let reads = || self.operations.iter().enumerate().filter(|(_, read)| !read.is_write);
        let show = |wanted: &dyn Fn(&Operation) -> bool| -> Vec<View> {
            reads()
                .filter(|(_, read)| wanted(read))
                .filter_map(|(index, _)| self.view(index, thing))
                .collect()
        };
        let is_new = ids::is_new(&self.operations, thing);
        let needs = |read: &Operation| {
            is_new
                && read.parents.len() == 1
                && read.references().any(|reference| reference.kind == maker.makes)
        };
        let is_its_own = |read: &Operation| {
            read.parents.iter().all(|parent| {
                *parent == thing.operation || self.operations[*parent].parents.contains(&thing.operation)
            })
        };
        let mut views = show(&|read| needs(read) && is_its_own(read));
        if views.is_empty() {
            views = show(&needs);
        }
        let lists = |read: &Operation| {
            is_new && (read.makes == maker.makes || read.name == maker.listed_by) && !needs(read)
        };
        if views.is_empty() {
            views = show(&|read| lists(read) && read.parents.len() == 1);
        }
        if views.is_empty() {
            views = show(&|read| read.parents.is_empty() && (lists(read) || read.path == maker.path));
            views.truncate(1);
        }
        views
    }

    /// The read's request for this thing, if the thing and its ancestors have all the IDs that it needs.
    fn view(&self, index: usize, thing: &Thing) -> Option<View> {
        let read = &self.operations[index];
        let parents = std::slice::from_ref(thing);
        let mut references = read.fields().into_iter().filter(|field| field.reference.is_some());
        references.all(|field| ids::resolve(&self.operations, parents, field).is_some()).then(|| {
            let inputs = Inputs {
                mark: "",
                text: Text::Plain,
                numbers: Numbers::Usual,
                parents,
                key: "",
                unix_seconds: 0,
            };
            View { operation: index, request: self.request(index, &inputs) }
        })
    }
}
