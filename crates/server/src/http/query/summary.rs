//! Translates Bolt result summaries for the two HTTP APIs.

use samyama_graph::{Map, Value};

/// The name of each counter in Bolt, in the Query API, and in the transactional API.
const COUNTERS: [[&str; 3]; 14] = [
    ["contains-updates", "containsUpdates", "contains_updates"],
    ["nodes-created", "nodesCreated", "nodes_created"],
    ["nodes-deleted", "nodesDeleted", "nodes_deleted"],
    ["properties-set", "propertiesSet", "properties_set"],
    ["relationships-created", "relationshipsCreated", "relationships_created"],
    // Neo4j uses the singular here.
    ["relationships-deleted", "relationshipsDeleted", "relationship_deleted"],
    ["labels-added", "labelsAdded", "labels_added"],
    ["labels-removed", "labelsRemoved", "labels_removed"],
    ["indexes-added", "indexesAdded", "indexes_added"],
    ["indexes-removed", "indexesRemoved", "indexes_removed"],
    ["constraints-added", "constraintsAdded", "constraints_added"],
    ["constraints-removed", "constraintsRemoved", "constraints_removed"],
    ["contains-system-updates", "containsSystemUpdates", "contains_system_updates"],
    ["system-updates", "systemUpdates", "system_updates"],
];

pub fn object<const N: usize>(entries: [(&str, Value); N]) -> Value {
    Map::from(entries).into()
}

fn entry(value: Option<&Value>, key: &str) -> Option<Value> {
    if let Some(Value::Map(map)) = value { map.get(key).cloned() } else { None }
}

fn items(value: Option<&Value>) -> &[Value] {
    if let Some(Value::List(items)) = value { items } else { &[] }
}

/// Returns all counters, under the names in this column of [`COUNTERS`].
fn counters(summary: &Map, column: usize) -> Value {
    let counter = |names: &[&str; 3]| {
        let default = if names[0].starts_with("contains") { false.into() } else { Value::Integer(0) };
        (names[column].into(), entry(summary.get("stats"), names[0]).unwrap_or(default))
    };
    Map::from_pairs(COUNTERS.iter().map(counter)).into()
}

/// Converts the statuses after the outcome. A summary from another member has only these.
pub fn notifications(summary: &Map) -> Vec<Value> {
    let convert = |status: &Value| {
        let own = |key| entry(Some(status), key).unwrap_or_default();
        let diagnostic = |key| entry(Some(&own("diagnostic_record")), key).unwrap_or_default();
        object([
            ("code", own("neo4j_code")),
            ("title", own("title")),
            ("description", own("status_description")),
            ("severity", diagnostic("_severity")),
            ("category", diagnostic("_classification")),
            ("position", diagnostic("_position")),
        ])
    };
    items(summary.get("statuses")).iter().skip(1).map(convert).collect()
}

/// Returns the Query API's summary fields. `first_ms` is the duration of RUN.
pub fn for_query_api(summary: &Map, first_ms: Option<Value>, with_counters: bool) -> Map {
    let entries = [
        ("counters", with_counters.then(|| counters(summary, 1))),
        ("notifications", Some(notifications(summary)).filter(|all| !all.is_empty()).map(Value::from)),
        ("queryPlan", summary.get("plan").map(query_plan)),
        ("profiledQueryPlan", summary.get("profile").map(query_plan)),
        ("queryType", summary.get("type").cloned()),
        ("resultAvailableAfter", first_ms),
        ("resultConsumedAfter", summary.get("t_last").cloned()),
    ];
    Map::from_pairs(entries.into_iter().filter_map(|(key, value)| Some((key.into(), value?))))
}

/// Returns the transactional API's summary fields.
pub fn for_transactional_api(summary: &Map, with_counters: bool) -> Map {
    let plan = summary.get("plan").or_else(|| summary.get("profile"));
    let entries = [
        ("stats", with_counters.then(|| counters(summary, 2))),
        ("plan", plan.map(|plan| object([("root", flat_plan(plan))]))),
    ];
    Map::from_pairs(entries.into_iter().filter_map(|(key, value)| Some((key.into(), value?))))
}

fn children(operator: &Value, translate: fn(&Value) -> Value) -> Value {
    items(entry(Some(operator), "children").as_ref()).iter().map(translate).collect::<Vec<_>>().into()
}

fn query_plan(operator: &Value) -> Value {
    let Value::Map(entries) = operator else { return operator.clone() };
    let mut plan = Map::clone(entries);
    for (old, new) in [("args", "arguments"), ("rows", "records")] {
        if let Some(value) = plan.remove(old) {
            plan.insert(new.into(), value);
        }
    }
    plan.insert("children".into(), children(operator, query_plan));
    plan.into()
}

/// Returns a plan with each operator's arguments flattened into it.
fn flat_plan(operator: &Value) -> Value {
    let mut plan = if let Some(Value::Map(arguments)) = entry(Some(operator), "args") {
        Map::clone(&arguments)
    } else {
        Map::new()
    };
    for key in ["operatorType", "identifiers"] {
        plan.insert(key.into(), entry(Some(operator), key).unwrap_or_default());
    }
    plan.insert("children".into(), children(operator, flat_plan));
    plan.into()
}

/// Returns the notification that replaces all but the first `limit` ones.
pub fn truncation_notice(limit: usize) -> Value {
    let description =
        format!("Only the first {limit} notifications are listed. Send fewer statements in one request.");
    let fields = [
        ("code", "Samyama.ClientNotification.Request.NotificationsTruncated"),
        ("severity", "WARNING"),
        ("title", "Notifications were omitted."),
        ("description", &description),
    ];
    Map::from_pairs(fields.map(|(key, text)| (key.into(), text.into()))).into()
}
