//! A replicated list on raft-lite. Usage: server SELF MEMBER...
use axum::extract::{Path, State};
use axum::routing::{get, post};
use axum::{Json, Router};
use raft_lite::config::{RaftConfig, RaftParams};
use raft_lite::raft::Raft;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::{fmt, fs, time};
use tokio::sync::{mpsc, watch};
use tracing_subscriber::{Layer, filter::filter_fn, layer::Context, prelude::*};

#[derive(Clone)]
struct Node {
    boot: u64,
    broadcasts: mpsc::UnboundedSender<Vec<u8>>,
    delivered: watch::Receiver<Vec<String>>,
}

/// raft-lite responds to nothing, so a broadcast has succeeded when this node delivers it.
async fn broadcast(State(mut node): State<Node>, Path(message): Path<String>) -> Json<usize> {
    let before = node.delivered.borrow().len();
    node.broadcasts.send(message.clone().into()).unwrap();
    let delivered = node.delivered.wait_for(|all| all[before..].contains(&message)).await.unwrap();
    Json(delivered.iter().rposition(|each| *each == message).unwrap() + 1)
}

async fn deliveries(State(node): State<Node>, Path(from): Path<usize>) -> Json<Value> {
    Json(json!({ "boot": node.boot, "messages": node.delivered.borrow().get(from - 1..).unwrap_or_default() }))
}

/// raft-lite has no API for its status. But it stores its term, and a leader steps down only for a higher one.
async fn status(State(node): State<Node>) -> Json<Value> {
    let term: u64 = fs::read_to_string("/data/term").unwrap_or_default().parse().unwrap_or(0);
    // A term that is reported before it is durable would seem to fall in a power cut.
    let _ = fs::File::open("/data/term").and_then(|file| file.sync_all());
    let is_leader = term > 0 && term == LAST_TERM_WON.load(SeqCst);
    Json(json!({ "isLeader": is_leader, "term": term, "commitIndex": node.delivered.borrow().len() }))
}

static LAST_TERM_WON: AtomicU64 = AtomicU64::new(0);

/// Reads the term from the event "0 take over leadership with term 3".
struct Victories;

impl<S: tracing::Subscriber> Layer<S> for Victories {
    fn on_event(&self, event: &tracing::Event, _: Context<S>) {
        event.record(&mut |_: &tracing::field::Field, text: &dyn fmt::Debug| {
            LAST_TERM_WON.store(format!("{text:?}").rsplit(' ').next().unwrap().parse().unwrap(), SeqCst);
        });
    }
}

#[tokio::main]
async fn main() {
    // Selected by its line, because formatting the other events, which contain whole logs, would slow the node down.
    let victories = filter_fn(|event| event.target() == "raft_lite::raft_protocol" && event.line() == Some(344));
    tracing_subscriber::registry().with(Victories.with_filter(victories)).init();

    let args: Vec<String> = std::env::args().collect();
    let config = RaftConfig::new(args[2..].to_vec(), args[1].clone(), RaftParams::default(), Some("/data".into()));
    let (broadcasts, mut messages) = Raft::new(config).run();
    let (list, delivered) = watch::channel(Vec::new());
    let boot = time::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    let routes = Router::new()
        .route("/broadcast/{message}", post(broadcast))
        .route("/deliveries/{from}", get(deliveries))
        .route("/status", get(status))
        .with_state(Node { boot, broadcasts, delivered });
    let listener = tokio::net::TcpListener::bind("0.0.0.0:8000").await.unwrap();
    tokio::spawn(axum::serve(listener, routes).into_future());

    while let Some(message) = messages.recv().await {
        list.send_modify(|all| all.push(String::from_utf8_lossy(&message).into()));
    }
    // The library's task has panicked.
    std::process::exit(1);
}
