//! The recorded routes, for poison under load.

use super::Load;
use crate::poison::Users;
use crate::requests;
use decode::{HttpRequest, HttpResponse};
use std::collections::BTreeSet;
use std::io;

impl Users for Load {
    fn addresses(&self) -> usize {
        self.application.front.count()
    }

    async fn begin(&self, given: &[(String, String)]) -> Vec<HttpRequest> {
        self.round.borrow_mut().has_others = true;
        if !given.is_empty() {
            return given.iter().filter_map(with_json).collect();
        }
        let mut kinds = BTreeSet::new();
        let served = self.exchanges.iter().filter(|exchange| exchange.response.status < 400);
        served
            .map(|one| one.request.clone())
            .filter(|request| kinds.insert(requests::kind(request)))
            .collect()
    }

    async fn deliver(&self, request: &HttpRequest) -> io::Result<HttpResponse> {
        let current = self.trace.borrow().apply(request);
        self.ask(&current, None).await
    }
}

fn with_json((question, body): &(String, String)) -> Option<HttpRequest> {
    let (method, target) = question.split_once(' ')?;
    let headers = vec![("content-type".to_owned(), "application/json".to_owned())];
    Some(HttpRequest {
        method: method.to_owned(),
        target: target.to_owned(),
        headers,
        body: body.as_str().into(),
    })
}
