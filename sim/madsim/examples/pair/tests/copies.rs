//! A test as madsim has them: it makes and restarts its own nodes.
#![cfg(madsim)]

use madsim::runtime::Handle;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::sleep;

/// The first line of the answer of the first server.
async fn ask(request: &str) -> String {
    let mut connection = BufReader::new(TcpStream::connect("10.0.0.1:11211").await.unwrap());
    connection.write_all(request.as_bytes()).await.unwrap();
    connection.flush().await.unwrap();
    let mut answer = String::new();
    connection.read_line(&mut answer).await.unwrap();
    answer
}

#[madsim::test]
async fn a_restarted_server_copies_what_the_other_has() {
    let handle = Handle::current();
    let node = |number: u8| handle.create_node().ip([10, 0, 0, number].into());
    let server = |number, peer: &'static str| {
        node(number).init(move || async move { pair::serve("0.0.0.0:11211", peer).await.unwrap() }).build()
    };
    let (primary, _backup) = (server(1, "10.0.0.2:11211"), server(2, "10.0.0.1:11211"));
    let client = node(3).build();
    sleep(Duration::from_secs(2)).await;
    assert_eq!(client.spawn(ask("set key 0 0 5\r\nvalue\r\n")).await.unwrap(), "STORED\r\n");
    handle.restart(primary.id());
    sleep(Duration::from_secs(2)).await;
    assert_eq!(client.spawn(ask("get key\r\n")).await.unwrap(), "VALUE key 0 5\r\n");
}
