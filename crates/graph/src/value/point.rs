//! Points, and the rules for their coordinates. Cypher's `point()`, Bolt and Python all create points with
//! [`Point::new`].

/// A point. Only the three-dimensional coordinate systems have a `z`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    pub srid: u32,
    pub x: f64,
    pub y: f64,
    pub z: Option<f64>,
}

#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
pub enum InvalidPoint {
    #[error("unknown srid {0}: use 4326, 4979, 7203 or 9157")]
    UnknownSrid(i64),
    #[error("wrong number of dimensions for coordinate system {0}")]
    Dimensions(u32),
    #[error("the coordinates of a point must be finite numbers")]
    NotFinite,
    #[error("latitude {0} is not between -90 and 90")]
    Latitude(f64),
}

impl Point {
    pub const WGS_84: u32 = 4326;
    pub const WGS_84_3D: u32 = 4979;
    pub const CARTESIAN: u32 = 7203;
    pub const CARTESIAN_3D: u32 = 9157;

    /// Checks the coordinates. In WGS 84, `x` is the longitude and `y` the latitude, both in degrees. A longitude outside its
    /// range is wrapped, so 200 becomes -160.
    pub fn new(srid: i64, x: f64, y: f64, z: Option<f64>) -> Result<Self, InvalidPoint> {
        let Ok(srid @ (Self::WGS_84 | Self::WGS_84_3D | Self::CARTESIAN | Self::CARTESIAN_3D)) =
            u32::try_from(srid)
        else {
            return Err(InvalidPoint::UnknownSrid(srid));
        };
        if z.is_some() != matches!(srid, Self::WGS_84_3D | Self::CARTESIAN_3D) {
            return Err(InvalidPoint::Dimensions(srid));
        }
        if ![x, y].into_iter().chain(z).all(f64::is_finite) {
            return Err(InvalidPoint::NotFinite);
        }
        let mut point = Self { srid, x, y, z };
        if point.is_geographic() && y.abs() > 90.0 {
            return Err(InvalidPoint::Latitude(y));
        }
        if point.is_geographic() && x.abs() > 180.0 {
            point.x = (x + 180.0).rem_euclid(360.0) - 180.0;
        }
        Ok(point)
    }

    /// Returns whether the coordinates are a longitude and a latitude.
    pub fn is_geographic(&self) -> bool {
        matches!(self.srid, Self::WGS_84 | Self::WGS_84_3D)
    }
}
