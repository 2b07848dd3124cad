//! A connection's open results, by id.

/// Results sorted by id. There is usually at most one, and the vector's allocation is reused.
pub struct Results<T>(Vec<(i64, T)>);

impl<T> Default for Results<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> Results<T> {
    fn position(&self, qid: i64) -> Option<usize> {
        self.0.iter().rposition(|(id, _)| *id == qid)
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn get(&self, qid: &i64) -> Option<&T> {
        self.position(*qid).map(|position| &self.0[position].1)
    }

    pub fn get_mut(&mut self, qid: &i64) -> Option<&mut T> {
        self.position(*qid).map(|position| &mut self.0[position].1)
    }

    /// Adds a result, replacing any with the same id.
    pub fn insert(&mut self, qid: i64, result: T) {
        match self.position(qid) {
            Some(position) => self.0[position].1 = result,
            None => {
                let position = self.0.partition_point(|(id, _)| *id < qid);
                self.0.insert(position, (qid, result));
            }
        }
    }

    pub fn remove(&mut self, qid: &i64) -> Option<T> {
        self.position(*qid).map(|position| self.0.remove(position).1)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&i64, &T)> {
        self.0.iter().map(|(qid, result)| (qid, result))
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut().map(|(_, result)| result)
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_ordered_by_id() {
        let mut results = Results::default();
        for qid in [0, 2, 1] {
            results.insert(qid, qid * 10);
        }
        results.insert(1, 11);
        assert_eq!(results.iter().map(|(n, r)| (*n, *r)).collect::<Vec<_>>(), [(0, 0), (1, 11), (2, 20)]);
        assert_eq!((results.remove(&1), results.remove(&1), results.len()), (Some(11), None, 2));
        assert_eq!((results.get(&2), results.get(&1)), (Some(&20), None));
    }
}
