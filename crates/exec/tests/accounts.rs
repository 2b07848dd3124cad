//! Runs commands about users with passwords, as the session does: the plan gives the plain texts, and the
//! operator gets only hashes.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod common;

use std::sync::Arc;

use common::{clock_and_seed, limits};
use samyama_exec::plan::CURRENT_PASSWORD;
use samyama_exec::{
    Access, Caller, CancelFlag, Counters, ExecError, Execution, Parameters, Plan, SecurityContext,
};
use samyama_graph::{Draft, Map, Value};
use serde_json::{Value as Json, json};

/// Returns the plan of a command. `secrets` are the places of the passwords in its text.
fn plan(command: Json, secrets: &[(usize, usize)]) -> Plan {
    let input = json!({"op": "Administer", "command": command});
    let document = json!({
        "version": 1, "kind": "s", "mode": "run", "slots": 1, "columns": [], "parameters": [], "secrets": secrets,
        "root": {"op": "ProduceResults", "slots": [], "input": input},
    });
    Plan::decode(&rmp_serde::to_vec_named(&document).unwrap()).unwrap()
}

fn literal(value: &str) -> Json {
    json!({"op": "Literal", "value": value})
}

/// Returns the command CREATE USER `name` SET PASSWORD `password`.
fn create(name: &str, password: Json) -> Json {
    json!({
        "op": "DefineUser", "mode": "create", "name": literal(name), "password": password, "is_encrypted": false,
        "must_change_password": null, "is_suspended": null, "home_database": null, "removes_home_database": false,
    })
}

fn run(
    plan: &Plan,
    parameters: &Parameters,
    user: Option<&'static str>,
    draft: &mut Draft,
) -> Result<Counters, ExecError> {
    let security = SecurityContext { user: user.map(Arc::from), ..SecurityContext::default() };
    let (cancel, caller) = (CancelFlag::default(), Caller { security: &security, ..common::caller() });
    let access = Access::Write(draft);
    let mut execution =
        Execution::open(plan, access, parameters, clock_and_seed(), limits(), cancel, caller)?;
    while execution.next()?.is_some() {}
    Ok(execution.finish().counters)
}

fn parameters(named: &[(&str, &str)], literals: &[&str]) -> Parameters {
    let named = named.iter().map(|(name, value)| (Arc::from(*name), Value::from(*value)));
    let literals = literals.iter().map(|value| Value::from(*value)).collect();
    Parameters { named: Arc::new(Map::from_pairs(named)), literals }
}

#[test]
fn the_operator_gets_hashes_and_never_passwords() {
    let mut draft = Draft::default();
    for (password, given) in [
        (json!({"op": "Parameter", "name": "p"}), parameters(&[("p", "plain text")], &[])),
        (json!({"op": "AutoParameter", "index": 0}), parameters(&[], &["plain text"])),
    ] {
        let plan = plan(create(if given.literals.is_empty() { "ada" } else { "bob" }, password), &[]);
        assert_eq!(plan.passwords(&given).unwrap(), [Arc::from("plain text")]);
        let error = run(&plan, &given, None, &mut draft).unwrap_err();
        assert!(error.message.contains("was not hashed"), "{}", error.message);
        let safe = plan.with_hashes(&given, &[Arc::from("$hash")], None);
        assert!(!format!("{safe:?}").contains("plain text"), "{safe:?}");
        assert!(plan.passwords(&safe).unwrap().is_empty(), "it is hashed already");
        assert_eq!(run(&plan, &safe, None, &mut draft).unwrap().system_updates, 1);
    }
    let accounts = draft.accounts();
    for name in ["ada", "bob"] {
        let user = accounts.user(name).unwrap();
        assert_eq!(user.password.as_deref(), Some("$hash"));
        assert!(user.must_change_password, "a new user chooses a password");
    }
}

#[test]
fn a_user_changes_the_own_password_only_if_the_old_one_still_holds() {
    let mut draft = Draft::default();
    let first = plan(create("ada", literal("plain text")), &[]);
    let given = first.with_hashes(&Parameters::default(), &[Arc::from("$old")], None);
    run(&first, &given, None, &mut draft).unwrap();

    let command = |old, new| json!({"op": "SetOwnPassword", "old": literal(old), "new": literal(new)});
    let change = plan(command("plain text", "other text"), &[]);
    let none = Parameters::default();
    assert_eq!(change.current_password(&none).unwrap().as_deref(), Some("plain text"));
    let safe = |current: &str| change.with_hashes(&none, &[Arc::from("$new")], Some(&Arc::from(current)));
    assert_eq!(change.current_password(&safe("$old")).unwrap(), None);
    assert!(safe("$old").named.contains_key(CURRENT_PASSWORD));
    for (current, user, why) in [("$stale", Some("ada"), "Invalid principal"), ("$old", None, "logged on")] {
        let error = run(&change, &safe(current), user, &mut draft).unwrap_err();
        assert!(error.message.contains(why), "{}", error.message);
    }
    run(&change, &safe("$old"), Some("ada"), &mut draft).unwrap();
    let user = Arc::clone(draft.accounts().user("ada").unwrap());
    assert_eq!((user.password.as_deref(), user.must_change_password), (Some("$new"), false));

    let same = plan(command("plain text", "plain text"), &[]).passwords(&none).unwrap_err();
    assert_eq!(same.gql_status, "22N89");
    let short = plan(create("eve", literal("short")), &[]).passwords(&none).unwrap_err();
    assert!(short.message.contains("at least 8 characters"), "{}", short.message);
}

#[test]
fn nobody_drops_or_suspends_themselves() {
    let mut draft = Draft::default();
    let create = plan(create("ada", literal("plain text")), &[]);
    let given = create.with_hashes(&Parameters::default(), &[Arc::from("$hash")], None);
    run(&create, &given, None, &mut draft).unwrap();
    let drop = json!({"op": "DropAccount", "kind": "user", "name": literal("ada"), "if_exists": false});
    let suspend = json!({
        "op": "DefineUser", "mode": "alter", "name": literal("ada"), "password": null, "is_encrypted": false,
        "must_change_password": null, "is_suspended": true, "home_database": null, "removes_home_database": false,
    });
    for command in [drop, suspend] {
        let error = run(&plan(command, &[]), &Parameters::default(), Some("ada"), &mut draft).unwrap_err();
        assert!(error.message.ends_with("is not allowed."), "{}", error.message);
    }
}

#[test]
fn a_text_is_shown_without_its_passwords() {
    let text = "/* é */ ALTER CURRENT USER SET PASSWORD FROM 'plain text' TO 'other text'";
    let command = json!({"op": "SetOwnPassword", "old": literal("plain text"), "new": literal("other text")});
    let place = |word: &str| {
        let start = text.split(word).next().unwrap().chars().count();
        (start, start + word.chars().count())
    };
    let plan = plan(command, &[place("'plain text'"), place("'other text'")]);
    let shown = plan.without_passwords(text).unwrap();
    assert_eq!(shown, "/* é */ ALTER CURRENT USER SET PASSWORD FROM '******' TO '******'");
}
