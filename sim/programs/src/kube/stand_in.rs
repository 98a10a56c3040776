//! What runs in place of a container whose program can't. It is as good as a program can be, so only manifests make it fail.

use super::container::first;
use super::proxy::Proxy;
use crate::End;
use cluster::{Check, Container, Objects, STAND_IN, STAND_IN_PORT, StandIn};
use sim::net::overlay::{self, Overlay, Route};
use sim::net::{TcpListener, TcpStream};
use sim::stack::Deployment;
use sim::{control, task, time};
use std::collections::BTreeSet;
use std::future::{pending, poll_fn};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

/// How long it serves after its stop signal: longer than endpoints lag.
const LINGER: Duration = Duration::from_secs(3);
const ANSWER: &str = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
const FAILURE: &str = "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
/// How long it waits for a Service that it needs.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Whether a stand-in runs for `role`.
pub(crate) fn is_stand_in(deployment: &Deployment, role: &str) -> bool {
    deployment.program(role, STAND_IN) == Some(StandIn::Always.word())
}

/// A stand-in for one container.
pub(super) struct Server {
    /// Only a pod's main container has any.
    ports: BTreeSet<u16>,
    /// The Services that each request needs.
    needs: Arc<[Ipv4Addr]>,
    /// Whether its container is meant to end.
    ends: bool,
}

impl Server {
    /// The stand-in for `container`. Its probes then pass whenever it runs, and of its hooks only sleeps are left.
    pub(super) fn replacing(
        container: &mut Container,
        (deployment, objects): (&Deployment, &Objects),
        ends: bool,
    ) -> Self {
        let Container { role, startup, readiness, liveness, post_start, pre_stop, .. } = container;
        let is_main = objects.index_of(role).is_some();
        for probe in [startup, &mut *readiness, liveness].into_iter().flatten() {
            probe.check = if is_main { Check::Tcp(STAND_IN_PORT) } else { Check::Sleep(0) };
        }
        // It may ask the main container through this one.
        let has_server = objects.workload_of(role).is_some_and(|pod| is_stand_in(deployment, &pod.role));
        readiness.iter_mut().filter(|_| has_server).for_each(|probe| probe.check = Check::Tcp(STAND_IN_PORT));
        for hook in [post_start, pre_stop] {
            *hook = hook.as_ref().and_then(Check::sleep_seconds).map(Check::Sleep);
        }
        let ports = objects.services.iter().flat_map(|service| &service.ports);
        let ports = ports.filter_map(|port| port.targets.get(role).copied());
        let names = objects.workload_of(role).map_or(&[][..], |workload| &workload.needs);
        let needed = (0..).zip(&objects.services).filter(|(_, service)| names.contains(&service.name));
        let needs = needed.map(|(number, _)| overlay::service_address(number)).collect();
        Self { ports: ports.chain(is_main.then_some(STAND_IN_PORT)).collect(), needs, ends }
    }

    /// Answers each request, until a while after `signal`.
    pub(super) async fn run(&self, signal: impl Future<Output = ()>) -> End {
        if !self.ends {
            let mut listeners =
                Vec::from_iter(self.ports.iter().map(|port| Box::pin(listen(*port, self.needs.clone()))));
            let serving = poll_fn(|context| {
                listeners.iter_mut().for_each(|listener| _ = listener.as_mut().poll(context));
                Poll::Pending
            });
            first(serving, async {
                signal.await;
                time::sleep(LINGER).await;
            })
            .await;
        }
        End::Exited(0)
    }
}

/// Never ends.
async fn listen(port: u16, needs: Arc<[Ipv4Addr]>) {
    if let Ok(listener) = TcpListener::bind(port).await {
        while let Ok((stream, _)) = listener.accept().await {
            drop(task::spawn(answer(stream, needs.clone())));
        }
    }
    pending().await
}

/// Whether all `services` answer with success.
async fn ask(services: &[Ipv4Addr]) -> Option<()> {
    for service in services {
        let Route::To(pod) = Proxy.route(control::current()?, (*service, STAND_IN_PORT).into()) else {
            return None;
        };
        let mut stream = TcpStream::connect(&pod.ip().to_string(), pod.port()).await.ok()?;
        stream.send("GET /".into()).await.ok()?;
        stream.receive().await.ok()?.filter(|answer| ANSWER.as_bytes() == &answer[..])?;
    }
    Some(())
}

async fn answer(mut stream: TcpStream, needs: Arc<[Ipv4Addr]>) {
    let Ok(Some(_)) = stream.receive().await else { return };
    let is_served = needs.is_empty() || matches!(time::timeout(TIMEOUT, ask(&needs)).await, Ok(Some(())));
    if stream.send(if is_served { ANSWER } else { FAILURE }.into()).await.is_ok() {
        // Closing with unread data would reset the connection.
        let _ = time::timeout(LINGER, async { while let Ok(Some(_)) = stream.receive().await {} }).await;
    }
}
