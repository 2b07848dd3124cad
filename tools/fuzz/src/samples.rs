//! The seed corpus.
//!
//! Each recursive parser also gets an input that nests deeper than it allows. A stack in `TARGETS` that is too small
//! for the allowed depth therefore fails immediately, and not only when the fuzzer happens to get that deep.

use std::sync::Arc;

use bytes::Bytes;
use samyama_graph::{
    Draft, Effect, EntityKind, IndexDefinition, IndexId, IndexKind, KeyId, LabelId, NodeId, RelationshipId,
    TokenKind, TypeId, Value, View,
};
use samyama_raft::Leadership;
use samyama_raft::fuzz::framed;
use samyama_raft::log::{EntryKind, LogEntry, LogId, Vote};
use samyama_raft::messages::{Request, Response, SnapshotChunk};

fn texts(texts: &[&str]) -> Vec<Vec<u8>> {
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

/// More levels than any parser allows.
const TOO_DEEP: usize = 300;

pub fn search() -> Vec<Vec<u8>> {
    texts(&[
        r#"+title:(quick OR "lazy dog")^2 -fo?x* AND NOT word~1"#,
        "year:[a TO *} *:*",
        &"t:(".repeat(TOO_DEEP),
    ])
}

pub fn regex() -> Vec<Vec<u8>> {
    texts(&[
        "(?i)[a-z&&[^aeiou]]+\\d{1,3}(?<n>x|y)*?\nbc12x",
        "(?xU)\\p{Lu}\\Q.\\E\\x{41}\\0101$ # c\nA.AA",
        &"[a".repeat(TOO_DEEP),
    ])
}

pub fn date() -> Vec<Vec<u8>> {
    texts(&[
        "yyyy-MM-dd'T'HH:mm:ss.SSSxxx\nEurope/Berlin\n2020-01-02T03:04:05.123+01:00",
        "EEE, d MMM yy h:mm a D z\n+05:30\nThu, 2 Jan 20 3:04 PM 2 UTC",
        "\n\n2015-W30-2T21:40:32.142[Europe/London]",
        "yyyy\n\n1577934245123",
        "\n\nP1Y2M3W4.5DT5H6M7.8S",
    ])
}

pub fn json() -> Vec<Vec<u8>> {
    texts(&[r#"{"a": [1, -2.5e3, true, null, {"b": "\u00e9\n"}]}"#, &r#"{"":"#.repeat(TOO_DEEP)])
}

pub fn csv() -> Vec<Vec<u8>> {
    texts(&["\u{FEFF}a,b\r\n1,\n\n\"x\ny\",\"say \"\"hi\"\" \\\"ho\\\"\"\r\"\",z"])
}

/// HELLO, RUN, BEGIN, PULL and ROUTE, and a record with a node, a date and time, a duration and a point.
pub fn packstream() -> Vec<Vec<u8>> {
    let samples: [&[u8]; 7] = [
        &[b"\x91".as_slice(), &b"\xA1\x80".repeat(TOO_DEEP)].concat(),
        b"\xB1\x01\xA1\x8Auser_agent\x81x",
        b"\xB3\x10\x81q\xA2\x81a\x92\x01\xC1\0\0\0\0\0\0\0\0\x81b\xB3\x69\x01\x02\x8DEurope/Berlin\xA0",
        b"\xB1\x11\xA4\x82db\x81d\x84mode\x81r\x8Atx_timeout\x05\x89bookmarks\x91\x81b",
        b"\xB1\x3F\xA2\x81n\xFF\x83qid\x01",
        b"\xB3\x66\xA0\x90\xA0",
        b"\x94\xB4\x4E\x01\x91\x81L\xA0\x81e\xB3\x49\x01\x02\x03\xB4\x45\x01\x02\x03\x04\xB1\x44\x01",
    ];
    samples.map(<[u8]>::to_vec).into()
}

pub fn peer() -> Vec<Vec<u8>> {
    let leader = Leadership { term: 1, node: 2 };
    let (vote, id) = (Vote { leader, committed: true }, LogId { leader, index: 3 });
    let data = Bytes::from_static(&[1; 24]);
    let entries = vec![LogEntry { id, kind: EntryKind::Membership, payload: data.clone() }];
    let requests = [
        Request::Append { vote, previous: Some(id), committed: None, entries, requests_promise: true },
        Request::Vote { vote, last: Some(id), transfer: None },
        Request::SnapshotChunk(SnapshotChunk { vote, name: "name".into(), offset: 0, total: 24, data }),
    ];
    let responses = [Response::Rejected("why".into()), Response::AppendHigherVote(vote)];
    let requests = requests.iter().map(|request| framed(&request.encode(), false));
    requests.chain(responses.iter().map(|response| framed(&response.encode(), true))).collect()
}

/// Returns effects that make a small graph with two indexes, and change it.
fn effects() -> Vec<Effect> {
    let token = |kind, name: &str| Effect::CreateToken { kind, id: 0, name: name.into() };
    let node = |id, value| Effect::CreateNode {
        id: NodeId(id),
        labels: vec![LabelId(0)],
        properties: vec![(KeyId(0), value)],
    };
    let index = |id, name: &str, kind| {
        let (entity, keys) = (EntityKind::Node(LabelId(0)), vec![KeyId(0)]);
        Effect::CreateIndex(IndexDefinition {
            id: IndexId(id),
            name: name.into(),
            kind,
            entity,
            keys,
            owner: None,
        })
    };
    vec![
        token(TokenKind::Label, "L"),
        token(TokenKind::RelationshipType, "R"),
        token(TokenKind::PropertyKey, "k"),
        index(0, "range", IndexKind::Range),
        index(1, "words", IndexKind::Fulltext { others: Vec::new(), analyzer: Arc::from("english") }),
        node(0, Value::from("two words")),
        node(1, Value::from(vec![Value::Float(0.5), Value::Float(2.0)])),
        node(2, Value::Integer(7)),
        Effect::CreateRelationship {
            id: RelationshipId(0),
            start: NodeId(0),
            end: NodeId(1),
            type_id: TypeId(0),
            properties: vec![(KeyId(0), Value::Boolean(true))],
        },
        Effect::SetNodeProperty { id: NodeId(2), key: KeyId(0), value: Value::Null },
        Effect::DeleteNode { id: NodeId(2) },
    ]
}

fn graph() -> View {
    let mut draft = Draft::default();
    effects().iter().for_each(|effect| draft.apply(effect).expect("the sample is valid"));
    draft.finish_transaction(1);
    draft.freeze()
}

pub fn entry() -> Vec<Vec<u8>> {
    vec![samyama_replica::fuzz::sample_entry(&effects()).expect("the sample is small")]
}

pub fn snapshot() -> Vec<Vec<u8>> {
    vec![
        samyama_replica::fuzz::sample_snapshot(graph()).expect("writing to memory"),
        samyama_raft::fuzz::sample_snapshot_header(),
    ]
}

pub fn seed() -> Vec<Vec<u8>> {
    let mut bytes = Vec::new();
    samyama_graph::write_snapshot(&graph(), &mut bytes).expect("writing to memory");
    vec![bytes]
}
