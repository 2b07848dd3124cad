//! Failures as clients receive them.

use samyama_graph::Map;

/// GQL statuses and their standard descriptions, which the drivers show. Sorted by status.
const DESCRIPTIONS: &[(&str, &str)] = &[
    ("08007", "error: connection exception - transaction resolution unknown"),
    ("08N06", "error: connection exception - protocol error"),
    ("08N07", "error: connection exception - not the leader"),
    ("08N09", "error: connection exception - database unavailable"),
    ("08N12", "error: connection exception - invalid bookmark"),
    ("08N13", "error: connection exception - bookmark timeout"),
    ("22003", "error: data exception - numeric value out of range"),
    ("22012", "error: data exception - division by zero"),
    ("22G03", "error: data exception - invalid value type"),
    ("22N01", "error: data exception - invalid type"),
    ("22N02", "error: data exception - specified negative numeric value"),
    ("22N05", "error: data exception - input failed validation"),
    ("22N16", "error: data exception - invalid import value"),
    ("22N27", "error: data exception - invalid entity type"),
    ("22N28", "error: data exception - overflow error"),
    ("22N32", "error: data exception - non-deterministic expression"),
    ("22N34", "error: data exception - invalid use of aggregate function"),
    ("22N77", "error: data exception - property presence verification failed"),
    ("22N78", "error: data exception - property type verification failed"),
    ("22N79", "error: data exception - property uniqueness constraint violated"),
    ("22N89", "error: data exception - new password cannot be the same as the old password"),
    ("25N11", "error: invalid transaction state - conflicting transactions"),
    ("25N13", "error: invalid transaction state - transaction accesses a removed entity"),
    ("25N14", "error: invalid transaction state - transaction terminated"),
    ("25N17", "error: invalid transaction state - unsupported transaction type"),
    ("42001", "error: syntax error or access rule violation - invalid syntax"),
    ("42I01", "error: syntax error or access rule violation - invalid FOREACH"),
    ("42I02", "error: syntax error or access rule violation - invalid comment"),
    ("42I06", "error: syntax error or access rule violation - invalid input"),
    ("42I07", "error: syntax error or access rule violation - invalid number literal"),
    ("42I11", "error: syntax error or access rule violation - invalid name"),
    (
        "42I13",
        "error: syntax error or access rule violation - invalid number of procedure or function arguments",
    ),
    ("42I14", "error: syntax error or access rule violation - invalid number of relationship types"),
    ("42I18", "error: syntax error or access rule violation - reference to non-grouping sub-expression"),
    ("42I19", "error: syntax error or access rule violation - invalid string literal"),
    ("42I21", "error: syntax error or access rule violation - invalid reference to variable out of scope"),
    ("42I24", "error: syntax error or access rule violation - invalid use of aggregate function"),
    ("42I25", "error: syntax error or access rule violation - invalid use of CALL IN TRANSACTIONS"),
    ("42I26", "error: syntax error or access rule violation - invalid DELETE"),
    (
        "42I27",
        "error: syntax error or access rule violation - invalid use of DISTINCT with non-aggregate function",
    ),
    ("42I28", "error: syntax error or access rule violation - invalid use of importing WITH"),
    ("42I34", "error: syntax error or access rule violation - invalid use of pattern expression"),
    ("42I36", "error: syntax error or access rule violation - invalid use of REPORT STATUS"),
    ("42I37", "error: syntax error or access rule violation - invalid use of RETURN *"),
    ("42I38", "error: syntax error or access rule violation - invalid use of RETURN"),
    ("42I40", "error: syntax error or access rule violation - invalid use of UNION and UNION ALL"),
    ("42I41", "error: syntax error or access rule violation - invalid use of variable length relationship"),
    ("42I42", "error: syntax error or access rule violation - invalid use of YIELD"),
    ("42I43", "error: syntax error or access rule violation - invalid use of YIELD *"),
    ("42I45", "error: syntax error or access rule violation - invalid use of multiple path patterns"),
    ("42I56", "error: syntax error or access rule violation - invalid relationship direction"),
    ("42I58", "error: syntax error or access rule violation - invalid entity reference"),
    (
        "42N01",
        "error: syntax error or access rule violation - no such constituent graph exists in composite database",
    ),
    ("42N02", "error: syntax error or access rule violation - writing in read access mode"),
    ("42N03", "error: syntax error or access rule violation - writing to multiple graphs"),
    ("42N05", "error: syntax error or access rule violation - unsupported access of standard database"),
    ("42N07", "error: syntax error or access rule violation - variable shadowing"),
    ("42N08", "error: syntax error or access rule violation - no such procedure"),
    ("42N09", "error: syntax error or access rule violation - no such user"),
    ("42N10", "error: syntax error or access rule violation - no such role"),
    ("42N12", "error: syntax error or access rule violation - user already exists"),
    ("42N13", "error: syntax error or access rule violation - role already exists"),
    ("42N17", "error: syntax error or access rule violation - unsupported request"),
    ("42N22", "error: syntax error or access rule violation - single return column required"),
    ("42N23", "error: syntax error or access rule violation - missing reference to aggregation function"),
    ("42N25", "error: syntax error or access rule violation - missing YIELD"),
    ("42N28", "error: syntax error or access rule violation - expression is not constant"),
    ("42N29", "error: syntax error or access rule violation - unbound variables in pattern expression"),
    ("42N32", "error: syntax error or access rule violation - invalid use of parameter map"),
    ("42N36", "error: syntax error or access rule violation - procedure call without parentheses"),
    ("42N38", "error: syntax error or access rule violation - duplicate return item name"),
    ("42N39", "error: syntax error or access rule violation - incompatible return columns"),
    ("42N44", "error: syntax error or access rule violation - inaccessible variable"),
    ("42N47", "error: syntax error or access rule violation - invalid use of UNION and CALL IN TRANSACTIONS"),
    ("42N48", "error: syntax error or access rule violation - no such function"),
    ("42N50", "error: syntax error or access rule violation - procedure return column not defined"),
    ("42N51", "error: syntax error or access rule violation - invalid parameter"),
    (
        "42N57",
        "error: syntax error or access rule violation - invalid use of data-modifications in expressions",
    ),
    ("42N58", "error: syntax error or access rule violation - unsupported use of nesting"),
    ("42N59", "error: syntax error or access rule violation - variable already defined"),
    ("42N62", "error: syntax error or access rule violation - variable not defined"),
    ("42N68", "error: syntax error or access rule violation - duplicate variable definition"),
    ("42N71", "error: syntax error or access rule violation - incomplete query"),
    (
        "42N72",
        "error: syntax error or access rule violation - graph function only supported on composite databases",
    ),
    ("42N73", "error: syntax error or access rule violation - invalid placement of USE clause"),
    ("42N74", "error: syntax error or access rule violation - invalid nested USE clause"),
    ("42N75", "error: syntax error or access rule violation - invalid use of graph function"),
    ("42N78", "error: syntax error or access rule violation - variable already bound"),
    ("42NA1", "error: syntax error or access rule violation - graph access operations on composite database"),
    (
        "42NA5",
        "error: syntax error or access rule violation - accessing multiple graphs only supported on composite databases",
    ),
    ("42NA7", "error: syntax error or access rule violation - referenced database not found"),
    ("42NFF", "error: syntax error or access rule violation - permission/access denied"),
    ("50N05", "error: general processing exception - deadlock detected"),
    ("50N42", "error: general processing exception - unexpected error"),
    ("51N26", "error: system configuration or operation exception - not supported in this version"),
    ("51N2A", "error: system configuration or operation exception - not supported with auth disabled"),
    ("51N37", "error: system configuration or operation exception - stack overflow"),
    ("51N73", "error: system configuration or operation exception - memory limit reached"),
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
        Self {
            code: code.into(),
            gql_status: gql_status.into(),
            message: message.into(),
            diagnostics: Map::new(),
        }
    }

    /// Creates the failure for a request that breaks the rules of the protocol.
    pub fn invalid_request(message: impl Into<String>) -> Self {
        Self::new("Neo.ClientError.Request.Invalid", "08N06", message)
    }

    /// Creates the failure for a client that sends more than the server has memory for.
    pub fn out_of_memory() -> Self {
        Self::new(
            "Neo.TransientError.General.MemoryPoolOutOfMemoryError",
            "51N73",
            "The server has no memory left for this message (limits.memory_bytes_max). Nothing of it was done: send it again \
             later, or less at a time.",
        )
    }

    /// Creates the failure for a statement that was ended by a RESET or an operator. A backend returns it
    /// from an interrupted call.
    pub fn terminated() -> Self {
        Self::new(
            "Neo.ClientError.Transaction.Terminated",
            "25N14",
            "The transaction was ended before it was done: the client reset it, or an operator stopped it.",
        )
    }

    pub fn is_terminated(&self) -> bool {
        self.code.ends_with(".Transaction.Terminated")
    }

    pub fn description(&self) -> &str {
        match DESCRIPTIONS.binary_search_by(|(status, _)| status.cmp(&self.gql_status.as_str())) {
            Ok(i) => DESCRIPTIONS[i].1,
            Err(_) => "error: general processing exception",
        }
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
        assert!(DESCRIPTIONS.is_sorted_by_key(|(status, _)| *status), "it is searched by halves");
    }
}
