//! Encodes the links of an HNSW graph (`docs/format/vector_cache.md`). The vectors are not encoded, because the graph has them.

use imbl::OrdMap;
use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};
use smallvec::SmallVec;

use super::{Hnsw, Links, links_max, top_layer};
use crate::graph::vector::VectorOptions;
use crate::graph::vector::numbers::{Quantized, Vector};

fn checksum(vector: &Vector) -> u32 {
    crc32c::crc32c(
        vector.numbers().iter().map(|number| number.to_le_bytes()).collect::<Vec<_>>().as_flattened(),
    )
}

impl Hnsw {
    pub(in crate::graph::vector) fn encode(&self, out: &mut Vec<u8>) {
        out.put_uint(self.points.len() as u64);
        for point in 0..self.points.len() as u32 {
            let entities = self.entities.get(point);
            out.put_u32(checksum(&self.points.get(point).vector));
            out.put_uint(entities.len() as u64);
            entities.iter().for_each(|entity| out.put_uint(*entity));
            for layer in 0..=top_layer(point) {
                let links = self.links(point, layer);
                out.put_uint(links.len() as u64);
                links.iter().for_each(|link| out.put_uint((*link).into()));
            }
        }
    }

    /// Decodes a possibly stale graph and keeps the entities whose vectors are still the same. The other
    /// points become tombstones.
    pub(in crate::graph::vector) fn decode(
        mut bytes: &[u8],
        options: VectorOptions,
        vectors: &OrdMap<u64, Vector>,
    ) -> Result<Self, FormatError> {
        let (mut hnsw, mut vectors_by_point, count) =
            (Hnsw::new(options), Vec::new(), bytes.take_count()? as u32);
        for point in 0..count {
            let (expected, mut entities, mut vector) = (bytes.take_u32()?, SmallVec::new(), None);
            for _ in 0..bytes.take_count()? {
                let entity = bytes.take_uint()?;
                let is_same = |current: &&Vector| {
                    vector.map_or_else(|| checksum(current) == expected, |first| first == *current)
                };
                if let Some(current) = vectors.get(&entity).filter(is_same) {
                    if hnsw.point_of.insert(entity, point).is_some() || entities.last() > Some(&entity) {
                        return malformed(format!("entity {entity} is out of order"));
                    }
                    vector = Some(current);
                    entities.push(entity);
                }
            }
            hnsw.bottom.set(point, &decode_links(&mut bytes, 0, count, options)?);
            hnsw.upper.push(
                (1..=top_layer(point))
                    .map(|layer| decode_links(&mut bytes, layer, count, options))
                    .collect::<Result<_, _>>()?,
            );
            hnsw.entities.push(entities);
            vectors_by_point.push(vector);
        }
        hnsw.tombstones = vectors_by_point.iter().filter(|vector| vector.is_none()).count();
        hnsw.misplaced = hnsw.tombstones;
        let Some(any) =
            vectors_by_point.iter().flatten().next().filter(|_| 2 * hnsw.tombstones < vectors_by_point.len())
        else {
            return malformed("most vectors have changed");
        };
        for (point, vector) in (0..).zip(&vectors_by_point) {
            // A tombstone is only used for routing, so it can borrow a neighbor's position.
            let near = || hnsw.bottom.get(point).iter().find_map(|link| vectors_by_point[*link as usize]);
            hnsw.points.push(Quantized::new(vector.or_else(near).unwrap_or(any), options));
        }
        hnsw.entry = (0..count).rev().max_by_key(|point| top_layer(*point));
        Ok(hnsw)
    }

    pub(in crate::graph::vector) fn contains(&self, entity: u64) -> bool {
        self.point_of.contains_key(&entity)
    }
}

fn decode_links(
    bytes: &mut &[u8],
    layer: usize,
    count: u32,
    options: VectorOptions,
) -> Result<Links, FormatError> {
    let mut links = Links::default();
    for at in 0..bytes.take_count()? {
        let point = bytes.take_uint_as()?;
        if at == links_max(options) || point >= count || top_layer(point) < layer {
            return malformed(format!("invalid link to point {point}"));
        }
        links.push(point);
    }
    Ok(links)
}
