//! Encodes users and roles, for effects and snapshots. Each begins with its name and a byte that is 0 if the
//! user or role is removed.

use std::sync::Arc;

use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};

use crate::security::accounts::{Accounts, FIRST};
use crate::{Effect, Privilege, Role, User};

const REMOVED: u8 = 0;
const PRESENT: u8 = 1;

pub(super) fn put_user(out: &mut Vec<u8>, name: &str, user: Option<&User>) {
    out.put_text(name);
    let Some(user) = user else { return out.push(REMOVED) };
    out.push(PRESENT);
    out.push(u8::from(user.must_change_password));
    out.push(u8::from(user.is_suspended));
    put_optional(out, user.password.as_deref());
    put_optional(out, user.home_database.as_deref());
    out.put_uint(user.roles.len() as u64);
    user.roles.iter().for_each(|role| out.put_text(role));
}

pub(super) fn take_user(bytes: &mut &[u8]) -> Result<Effect, FormatError> {
    let name = bytes.take_text()?.into();
    if !take_flag(bytes)? {
        return Ok(Effect::SetUser { name, user: None });
    }
    let mut user = User {
        must_change_password: take_flag(bytes)?,
        is_suspended: take_flag(bytes)?,
        password: take_optional(bytes)?,
        home_database: take_optional(bytes)?,
        roles: Vec::new(),
    };
    for _ in 0..bytes.take_count()? {
        user.roles.push(bytes.take_text()?.into());
    }
    Ok(Effect::SetUser { name, user: Some(Arc::new(user)) })
}

pub(super) fn put_role(out: &mut Vec<u8>, name: &str, role: Option<&Role>) {
    out.put_text(name);
    let Some(role) = role else { return out.push(REMOVED) };
    out.push(PRESENT);
    out.put_uint(role.privileges.len() as u64);
    for privilege in &role.privileges {
        out.push(u8::from(privilege.is_denied));
        for text in [&privilege.action, &privilege.resource, &privilege.graph, &privilege.segment] {
            out.put_text(text);
        }
    }
}

pub(super) fn take_role(bytes: &mut &[u8]) -> Result<Effect, FormatError> {
    let name = bytes.take_text()?.into();
    if !take_flag(bytes)? {
        return Ok(Effect::SetRole { name, role: None });
    }
    let mut privileges = Vec::new();
    for _ in 0..bytes.take_count()? {
        privileges.push(Privilege {
            is_denied: take_flag(bytes)?,
            action: bytes.take_text()?.into(),
            resource: bytes.take_text()?.into(),
            graph: bytes.take_text()?.into(),
            segment: bytes.take_text()?.into(),
        });
    }
    Ok(Effect::SetRole { name, role: Some(Arc::new(Role { privileges })) })
}

fn put_optional(out: &mut Vec<u8>, text: Option<&str>) {
    out.push(u8::from(text.is_some()));
    if let Some(text) = text {
        out.put_text(text);
    }
}

fn take_optional(bytes: &mut &[u8]) -> Result<Option<Arc<str>>, FormatError> {
    Ok(if take_flag(bytes)? { Some(bytes.take_text()?.into()) } else { None })
}

/// Reads a byte that is 0 or 1.
pub(super) fn take_flag(bytes: &mut &[u8]) -> Result<bool, FormatError> {
    match bytes.take_u8()? {
        0 => Ok(false),
        1 => Ok(true),
        other => malformed(format!("{other} where 0 or 1 is expected")),
    }
}

impl Accounts {
    /// Returns the effects that make these users and roles out of the first ones.
    pub(crate) fn changes(&self) -> Vec<Effect> {
        let first = &FIRST.roles;
        let removed = first.keys().filter(|name| !self.roles.contains_key(*name));
        let removed = removed.map(|name| Effect::SetRole { name: Arc::clone(name), role: None });
        let changed = self.roles.iter().filter(|(name, role)| first.get(*name) != Some(*role));
        let changed = changed
            .map(|(name, role)| Effect::SetRole { name: Arc::clone(name), role: Some(Arc::clone(role)) });
        let users = self.users.iter();
        let users = users
            .map(|(name, user)| Effect::SetUser { name: Arc::clone(name), user: Some(Arc::clone(user)) });
        removed.chain(changed).chain(users).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::{Draft, decode_effect, encode_effect, read_snapshot};

    /// The bytes of some effects, and the fingerprint after them. The Python reader of `samyama.inspect` is
    /// tested with the same file (`tests/language/seam/test_accounts.py`).
    #[test]
    fn effects_and_snapshots_keep_users_and_roles() {
        let mut lines = include_str!("accounts_fixture.txt").lines();
        let (hex, fingerprint) = (lines.next().expect("the bytes"), lines.next().expect("the fingerprint"));
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hexadecimal digits");
        let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
        let (mut rest, mut again, mut draft) = (&bytes[..], Vec::new(), Draft::default());
        while !rest.is_empty() {
            let effect = decode_effect(&mut rest).expect("an effect");
            encode_effect(&effect, &mut again);
            draft.apply(&effect).expect("users and roles fit every graph");
        }
        assert_eq!(again, bytes);
        assert_eq!(format!("{:032x}", draft.fingerprint()), fingerprint);

        let snapshot = draft.view().to_snapshot_bytes().expect("it fits into memory");
        let loaded = read_snapshot(&mut &snapshot[..]).expect("a snapshot");
        loaded.verify().expect("the fingerprint is right");
        assert_eq!(loaded.fingerprint(), draft.fingerprint());
        assert_eq!(loaded.accounts().user("alice"), draft.accounts().user("alice"));
        assert!(loaded.accounts().role("publisher").is_none(), "a first role stays dropped");
        let names: Vec<_> = loaded.accounts().users().map(|(name, _)| name.as_ref()).collect();
        assert_eq!(names, ["Zoë", "alice"]);
    }
}
