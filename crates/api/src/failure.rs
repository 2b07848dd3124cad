//! Errors in the form sent to clients.

use samyama_graph::{Map, Value};

use crate::{codes, gql};

/// Longer messages are truncated: they can quote a value of any size, and stay in memory until the client
/// reads them.
const MESSAGE_BYTES_MAX: usize = 16 * 1024;

/// The diagnostic of a failure that follows a commit.
const COMMITTED_KEY: &str = "_committed";

/// GQL statuses and their standard subconditions. Sorted by status.
const DESCRIPTIONS: &[(&str, &str)] = &[
    ("08007", "transaction resolution unknown"),
    ("08N06", "protocol error"),
    ("08N07", "not the leader"),
    ("08N09", "database unavailable"),
    ("08N12", "invalid bookmark"),
    ("08N13", "bookmark timeout"),
    ("22003", "numeric value out of range"),
    ("22012", "division by zero"),
    ("22G03", "invalid value type"),
    ("22N01", "invalid type"),
    ("22N02", "specified negative numeric value"),
    ("22N05", "input failed validation"),
    ("22N16", "invalid import value"),
    ("22N27", "invalid entity type"),
    ("22N28", "overflow error"),
    ("22N32", "non-deterministic expression"),
    ("22N34", "invalid use of aggregate function"),
    ("22N77", "property presence verification failed"),
    ("22N78", "property type verification failed"),
    ("22N79", "property uniqueness constraint violated"),
    ("22N89", "new password cannot be the same as the old password"),
    ("25N11", "conflicting transactions"),
    ("25N13", "transaction accesses a removed entity"),
    ("25N14", "transaction terminated"),
    ("25N17", "unsupported transaction type"),
    ("42001", "invalid syntax"),
    ("42I01", "invalid FOREACH"),
    ("42I02", "invalid comment"),
    ("42I06", "invalid input"),
    ("42I07", "invalid number literal"),
    ("42I11", "invalid name"),
    ("42I13", "invalid number of procedure or function arguments"),
    ("42I14", "invalid number of relationship types"),
    ("42I18", "reference to non-grouping sub-expression"),
    ("42I19", "invalid string literal"),
    ("42I21", "invalid reference to variable out of scope"),
    ("42I24", "invalid use of aggregate function"),
    ("42I25", "invalid use of CALL IN TRANSACTIONS"),
    ("42I26", "invalid DELETE"),
    ("42I27", "invalid use of DISTINCT with non-aggregate function"),
    ("42I28", "invalid use of importing WITH"),
    ("42I34", "invalid use of pattern expression"),
    ("42I36", "invalid use of REPORT STATUS"),
    ("42I37", "invalid use of RETURN *"),
    ("42I38", "invalid use of RETURN"),
    ("42I40", "invalid use of UNION and UNION ALL"),
    ("42I41", "invalid use of variable length relationship"),
    ("42I42", "invalid use of YIELD"),
    ("42I43", "invalid use of YIELD *"),
    ("42I45", "invalid use of multiple path patterns"),
    ("42I56", "invalid relationship direction"),
    ("42I58", "invalid entity reference"),
    ("42N01", "no such constituent graph exists in composite database"),
    ("42N02", "writing in read access mode"),
    ("42N03", "writing to multiple graphs"),
    ("42N05", "unsupported access of standard database"),
    ("42N07", "variable shadowing"),
    ("42N08", "no such procedure"),
    ("42N09", "no such user"),
    ("42N10", "no such role"),
    ("42N12", "user already exists"),
    ("42N13", "role already exists"),
    ("42N17", "unsupported request"),
    ("42N22", "single return column required"),
    ("42N23", "missing reference to aggregation function"),
    ("42N25", "missing YIELD"),
    ("42N28", "expression is not constant"),
    ("42N29", "unbound variables in pattern expression"),
    ("42N32", "invalid use of parameter map"),
    ("42N36", "procedure call without parentheses"),
    ("42N38", "duplicate return item name"),
    ("42N39", "incompatible return columns"),
    ("42N44", "inaccessible variable"),
    ("42N47", "invalid use of UNION and CALL IN TRANSACTIONS"),
    ("42N48", "no such function"),
    ("42N50", "procedure return column not defined"),
    ("42N51", "invalid parameter"),
    ("42N57", "invalid use of data-modifications in expressions"),
    ("42N58", "unsupported use of nesting"),
    ("42N59", "variable already defined"),
    ("42N62", "variable not defined"),
    ("42N68", "duplicate variable definition"),
    ("42N71", "incomplete query"),
    ("42N72", "graph function only supported on composite databases"),
    ("42N73", "invalid placement of USE clause"),
    ("42N74", "invalid nested USE clause"),
    ("42N75", "invalid use of graph function"),
    ("42N78", "variable already bound"),
    ("42NA1", "graph access operations on composite database"),
    ("42NA5", "accessing multiple graphs only supported on composite databases"),
    ("42NA7", "referenced database not found"),
    ("42NFF", "permission/access denied"),
    ("50N05", "deadlock detected"),
    ("50N42", "unexpected error"),
    ("51N26", "not supported in this version"),
    ("51N2A", "not supported with auth disabled"),
    ("51N37", "stack overflow"),
    ("51N73", "memory limit reached"),
    ("52N37", "procedure execution error"),
];

/// A failure as it is sent to the client. From Bolt 5.7 on, GQL status, message and description are
/// mandatory.
#[derive(Clone, Debug)]
pub struct Failure {
    pub code: String,
    pub gql_status: String,
    pub message: String,
    /// Extra keys of the diagnostic record: `_error_type`, `_phase`, `_detail`, `_position`, `_classification`.
    pub diagnostics: Map,
}

impl Failure {
    pub fn new(code: impl Into<String>, gql_status: impl Into<String>, message: impl Into<String>) -> Self {
        let mut message: String = message.into();
        if message.len() > MESSAGE_BYTES_MAX {
            message = format!("{}…", &message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)]);
        }
        Self { code: code.into(), gql_status: gql_status.into(), message, diagnostics: Map::new() }
    }

    /// A protocol violation.
    pub fn invalid_request(message: impl Into<String>) -> Self {
        Self::new(codes::INVALID_REQUEST, gql::PROTOCOL_ERROR, message)
    }

    /// The client sent more data than the server has memory for.
    pub fn out_of_memory() -> Self {
        Self::new(
            codes::MEMORY_POOL_OUT_OF_MEMORY_ERROR,
            gql::LIMIT_REACHED,
            "The server has no memory left for this message (limits.memory_bytes_max). It was not \
             processed. Retry later, or send less data.",
        )
    }

    /// The statement was terminated by RESET or an operator. Backends return this from an interrupted call.
    pub fn terminated() -> Self {
        Self::new(
            codes::TERMINATED,
            gql::TERMINATED,
            "The transaction was terminated: the client reset it, an operator stopped it, or the node had \
             to reclaim the memory held by its snapshot.",
        )
    }

    /// Returns whether nothing was done, and the same request may succeed later.
    pub fn is_transient(&self) -> bool {
        self.code.starts_with("Neo.TransientError.")
    }

    /// Marks a failure whose message states what was committed before it. The mark survives forwarding.
    #[must_use]
    pub fn reporting_commit(mut self) -> Self {
        self.diagnostics.insert(COMMITTED_KEY.into(), Value::Boolean(true));
        self
    }

    pub fn reports_commit(&self) -> bool {
        self.diagnostics.contains_key(COMMITTED_KEY)
    }

    pub fn is_terminated(&self) -> bool {
        self.code == codes::TERMINATED
    }

    /// Returns the standard description of the GQL status, which the drivers show.
    pub fn description(&self) -> String {
        let Ok(at) = DESCRIPTIONS.binary_search_by_key(&self.gql_status.as_str(), |(status, _)| status)
        else {
            return "error: general processing exception".to_owned();
        };
        let condition = match &self.gql_status[..2] {
            "08" => "connection exception",
            "22" => "data exception",
            "25" => "invalid transaction state",
            "42" => "syntax error or access rule violation",
            "51" => "system configuration or operation exception",
            "52" => "procedure exception",
            _ => "general processing exception",
        };
        format!("error: {condition} - {}", DESCRIPTIONS[at].1)
    }

    pub fn classification(&self) -> &'static str {
        match self.code.split('.').nth(1) {
            Some("ClientError") => "CLIENT_ERROR",
            Some("TransientError") => "TRANSIENT_ERROR",
            _ => "DATABASE_ERROR",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_of_descriptions_is_sorted() {
        assert!(
            DESCRIPTIONS.is_sorted_by_key(|(status, _)| *status),
            "binary search requires a sorted table"
        );
    }
}
