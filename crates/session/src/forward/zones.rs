//! Named time zones for Bolt, shared with the executor so that queries and parameters agree.

use samyama_bolt::packstream::Zones;
use samyama_exec::expression::functions::{zone_offset_at_instant, zone_offset_at_local};

/// The bundled IANA time zone database.
#[derive(Clone, Copy, Debug, Default)]
pub struct BundledZones;

impl Zones for BundledZones {
    fn offset_at_instant(&self, zone: &str, utc_seconds: i64) -> Option<i32> {
        zone_offset_at_instant(zone, utc_seconds)
    }

    fn offset_at_local(&self, zone: &str, local_seconds: i64) -> Option<i32> {
        zone_offset_at_local(zone, local_seconds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_zones_observe_daylight_saving_time() {
        let (winter, summer) = (1_700_000_000, 1_720_000_000);
        assert_eq!(BundledZones.offset_at_instant("Europe/Stockholm", winter), Some(3_600));
        assert_eq!(BundledZones.offset_at_instant("Europe/Stockholm", summer), Some(7_200));
        assert_eq!(BundledZones.offset_at_local("Europe/Stockholm", summer), Some(7_200));
        assert_eq!(BundledZones.offset_at_instant("Mars/Olympus", summer), None);
        // 2025-10-26 02:30 is ambiguous. The earlier instant, in daylight saving time, wins.
        assert_eq!(BundledZones.offset_at_local("Europe/Stockholm", 1_761_445_800), Some(7_200));
    }
}
