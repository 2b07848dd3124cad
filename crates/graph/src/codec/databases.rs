//! Encodes databases and aliases, for effects and snapshots. Each begins with its name and a byte that is 0 if it is
//! removed.

use std::sync::Arc;

use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};

use super::accounts::take_flag;
use super::value::{decode_value, encode_value};
use crate::databases::Databases;
use crate::{Alias, DatabaseRecord, Effect, InitialMember, Topology, Value};

const REMOVED: u8 = 0;
const PRESENT: u8 = 1;
const PRESENT_WITH_PROPERTIES: u8 = 2;

pub(super) fn put_database(out: &mut Vec<u8>, name: &str, record: Option<&DatabaseRecord>) {
    out.put_text(name);
    let Some(record) = record else { return out.push(REMOVED) };
    out.push(PRESENT);
    out.put_uint(u64::from(record.group));
    out.put_text(&record.uuid);
    out.put_uint(record.initial_members.len() as u64);
    for initial_member in &record.initial_members {
        out.put_uint(initial_member.node);
        for address in [&initial_member.peer, &initial_member.bolt, &initial_member.http] {
            out.put_text(address);
        }
    }
    let Topology { primaries, secondaries } =
        record.topology.unwrap_or(Topology { primaries: 0, secondaries: 0 });
    out.put_uint(u64::from(primaries));
    out.put_uint(u64::from(secondaries));
    let flags = [record.is_composite, record.is_stopped, record.is_read_only];
    out.push(flags.iter().enumerate().map(|(bit, is_set)| u8::from(*is_set) << bit).sum());
    out.put_u64(record.created_ms as u64);
    out.put_u64(record.changed_ms as u64);
}

pub(super) fn take_database(bytes: &mut &[u8]) -> Result<Effect, FormatError> {
    let name = bytes.take_text()?.into();
    if !take_flag(bytes)? {
        return Ok(Effect::SetDatabase { name, database: None });
    }
    let (group, uuid) = (bytes.take_small()?, bytes.take_text()?.into());
    let mut initial_members = Vec::new();
    for _ in 0..bytes.take_count()? {
        initial_members.push(InitialMember {
            node: bytes.take_uint()?,
            peer: bytes.take_text()?.into(),
            bolt: bytes.take_text()?.into(),
            http: bytes.take_text()?.into(),
        });
    }
    let topology = Topology { primaries: bytes.take_small()?, secondaries: bytes.take_small()? };
    let flags = bytes.take_u8()?;
    if flags > 7 {
        return malformed(format!("unknown flags {flags} of a database"));
    }
    let record = DatabaseRecord {
        group,
        uuid,
        initial_members,
        topology: (topology.primaries > 0).then_some(topology),
        is_composite: flags & 1 != 0,
        is_stopped: flags & 2 != 0,
        is_read_only: flags & 4 != 0,
        created_ms: bytes.take_u64()? as i64,
        changed_ms: bytes.take_u64()? as i64,
    };
    Ok(Effect::SetDatabase { name, database: Some(Arc::new(record)) })
}

pub(super) fn put_alias(out: &mut Vec<u8>, name: &str, target: Option<&Alias>) {
    out.put_text(name);
    let Some(Alias { database, properties }) = target else { return out.push(REMOVED) };
    out.push(if properties.is_empty() { PRESENT } else { PRESENT_WITH_PROPERTIES });
    out.put_text(database);
    if !properties.is_empty() {
        encode_value(&Value::Map(Arc::clone(properties)), out);
    }
}

pub(super) fn take_alias(bytes: &mut &[u8]) -> Result<Effect, FormatError> {
    let name = bytes.take_text()?.into();
    let kind = bytes.take_u8()?;
    if kind == REMOVED {
        return Ok(Effect::SetAlias { name, target: None });
    }
    let database = bytes.take_text()?.into();
    let properties = match kind {
        PRESENT => Arc::default(),
        PRESENT_WITH_PROPERTIES => match decode_value(bytes)? {
            Value::Map(properties) => properties,
            other => return malformed(format!("the properties of an alias are a {}", other.type_name())),
        },
        _ => return malformed(format!("{kind} where an alias is set or removed")),
    };
    Ok(Effect::SetAlias { name, target: Some(Alias { database, properties }) })
}

impl Databases {
    /// Returns the effects that make these databases and aliases out of none.
    pub(crate) fn changes(&self) -> Vec<Effect> {
        let mut effects = Vec::new();
        if self.records.values().all(|record| record.group < self.last_group) && self.last_group > 0 {
            // The database with the last group was dropped. Creating and dropping one again makes sure that the
            // group is not used once more.
            let dropped = DatabaseRecord { group: self.last_group, ..DatabaseRecord::default() };
            for database in [Some(Arc::new(dropped)), None] {
                effects.push(Effect::SetDatabase { name: "dropped".into(), database });
            }
        }
        effects.extend(self.records.iter().map(|(name, record)| Effect::SetDatabase {
            name: Arc::clone(name),
            database: Some(Arc::clone(record)),
        }));
        effects.extend(
            self.aliases.iter().map(|(name, target)| Effect::SetAlias {
                name: Arc::clone(name),
                target: Some(target.clone()),
            }),
        );
        effects
    }
}
