//! Functions on points with two or three dimensions, in the cartesian system (SRID 7203 and 9157) or
//! in WGS-84 (4326 and 4979).

use std::sync::Arc;

use samyama_graph::{Map, Point, Value};

use super::field_names::{lower_case, with_canonical_keys};
use super::{Function, float_argument, strict, wrong_type};
use crate::ExecError;
use crate::expression::entity_properties;

const EARTH_RADIUS_METERS: f64 = 6_378_140.0;
const KEYS: [&str; 8] = ["x", "y", "z", "longitude", "latitude", "height", "srid", "crs"];

pub(super) static FUNCTIONS: &[Function] = &[
    strict("point", 1..=1, |a, c| match &a[0] {
        Value::Map(map) if map.iter().any(|(_, value)| value.is_null()) => Ok(Value::Null),
        Value::Map(map) => {
            let map = with_canonical_keys(map, &[&KEYS])?;
            if map.contains_key("srid") && map.contains_key("crs") {
                return Err(invalid("a point takes either srid or crs, not both"));
            }
            Ok(Value::Point(Arc::new(point(&map)?)))
        }
        Value::Node(_) | Value::Relationship(_) => {
            let properties = entity_properties(&a[0], c)?.unwrap_or_default();
            Ok(Value::Point(Arc::new(point(&properties)?)))
        }
        other => Err(wrong_type("point", "a Map, Node or Relationship", other)),
    }),
    strict("point.distance", 2..=2, |a, _| match (&a[0], &a[1]) {
        (Value::Point(a), Value::Point(b)) => Ok(distance(a, b).map_or(Value::Null, Value::Float)),
        _ => Ok(Value::Null),
    }),
    strict("box around", 2..=2, |a, _| match (&a[0], float_argument("point.distance", &a[1])) {
        (Value::Point(center), Ok(radius)) if radius >= 0.0 => {
            Ok(bounding_box(center, radius).map(|corner| Value::Point(Arc::new(corner))).to_vec().into())
        }
        _ => Ok(Value::Null),
    }),
    strict("point.withinbbox", 3..=3, |a, _| match (&a[0], &a[1], &a[2]) {
        (Value::Point(point), Value::Point(low), Value::Point(high))
            if point.srid == low.srid && point.srid == high.srid =>
        {
            Ok(Value::Boolean(within(point, low, high)))
        }
        _ => Ok(Value::Null),
    }),
];

fn invalid(message: impl Into<String>) -> ExecError {
    ExecError::argument_error("InvalidArgumentValue", message)
}

pub fn point(map: &Map) -> Result<Point, ExecError> {
    let part = |name: &str| map.get(name).map(|value| float_argument("point", value)).transpose();
    let geographic = !(map.contains_key("x") && map.contains_key("y"));
    let names = if geographic { ["longitude", "latitude"] } else { ["x", "y"] };
    let (Some(x), Some(y)) = (part(names[0])?, part(names[1])?) else {
        return Err(invalid("a point needs x and y, or longitude and latitude"));
    };
    let z = part("z")?.map_or_else(|| part("height"), |z| Ok(Some(z)))?;
    let srid = srid(map, geographic, z.is_some())?;
    if geographic && matches!(u32::try_from(srid), Ok(Point::CARTESIAN | Point::CARTESIAN_3D)) {
        return Err(invalid("longitude and latitude are not valid in a cartesian system: use x and y"));
    }
    Point::new(srid, x, y, z).map_err(|reason| invalid(reason.to_string()))
}

fn srid(map: &Map, geographic: bool, three_dimensional: bool) -> Result<i64, ExecError> {
    let srid = match (map.get("srid"), map.get("crs")) {
        (Some(Value::Integer(srid)), _) => return Ok(*srid),
        (Some(other), _) => return Err(wrong_type("point", "an Integer as srid", other)),
        (None, Some(Value::String(name))) => match name.to_ascii_lowercase().as_str() {
            "wgs-84" => Point::WGS_84,
            "wgs-84-3d" => Point::WGS_84_3D,
            "cartesian" => Point::CARTESIAN,
            "cartesian-3d" => Point::CARTESIAN_3D,
            _ => {
                return Err(invalid(format!(
                    "unknown crs '{name}': use wgs-84, wgs-84-3d, cartesian or cartesian-3d"
                )));
            }
        },
        (None, Some(other)) => return Err(wrong_type("point", "a String as crs", other)),
        (None, None) => match (geographic, three_dimensional) {
            (true, true) => Point::WGS_84_3D,
            (true, false) => Point::WGS_84,
            (false, true) => Point::CARTESIAN_3D,
            (false, false) => Point::CARTESIAN,
        },
    };
    Ok(srid.into())
}

/// Returns the distance: in meters on the sphere, including the difference in height, or the euclidean
/// distance. Returns None if the points have different coordinate systems.
fn distance(a: &Point, b: &Point) -> Option<f64> {
    if a.srid != b.srid {
        return None;
    }
    let height = a.z.unwrap_or(0.0) - b.z.unwrap_or(0.0);
    if !a.is_geographic() {
        return Some(((a.x - b.x).powi(2) + (a.y - b.y).powi(2) + height.powi(2)).sqrt());
    }
    let (lat_a, lat_b) = (a.y.to_radians(), b.y.to_radians());
    let haversine = |angle: f64| (angle / 2.0).sin().powi(2);
    let h = haversine(lat_b - lat_a) + lat_a.cos() * lat_b.cos() * haversine((b.x - a.x).to_radians());
    let mean_height = (a.z.unwrap_or(0.0) + b.z.unwrap_or(0.0)) / 2.0;
    let surface = 2.0 * (EARTH_RADIUS_METERS + mean_height) * h.sqrt().min(1.0).asin();
    Some((surface.powi(2) + height.powi(2)).sqrt())
}

/// Returns the corners of a box that contains all points within a distance, with a margin for rounding.
fn bounding_box(center: &Point, radius: f64) -> [Point; 2] {
    let corners = |[west, east]: [f64; 2], dy: f64| {
        [Point { x: west, y: center.y - dy, ..*center }, Point { x: east, y: center.y + dy, ..*center }]
    };
    let (radius, all) = (radius * (1.0 + 1e-6) + 1e-6, [f64::NEG_INFINITY, f64::INFINITY]);
    if !center.is_geographic() {
        return corners([center.x - radius, center.x + radius], radius);
    }
    // The same distance spans a wider angle at lower altitude.
    let depth = center.z.map_or(0.0, |z| radius - z);
    let angle = radius / (EARTH_RADIUS_METERS - depth).max(0.0);
    if center.y.abs() + angle.to_degrees() >= 89.0 {
        return corners(all, angle.to_degrees());
    }
    let dx = (angle.sin() / center.y.to_radians().cos()).asin().to_degrees();
    corners([center.x - dx, center.x + dx].map(|x| (x + 180.0).rem_euclid(360.0) - 180.0), angle.to_degrees())
}

/// Returns whether a point is in a box. If the western edge of a geographic box is greater than its eastern
/// edge, the box crosses the 180th meridian.
fn within(point: &Point, low: &Point, high: &Point) -> bool {
    let geographic = point.is_geographic();
    let x_inside = if geographic && low.x > high.x {
        point.x >= low.x || point.x <= high.x
    } else {
        (low.x..=high.x).contains(&point.x)
    };
    let z_inside = match (point.z, low.z, high.z) {
        (Some(z), Some(low), Some(high)) => (low..=high).contains(&z),
        _ => true,
    };
    x_inside && (low.y..=high.y).contains(&point.y) && z_inside
}

/// Returns a component of a point, such as `x`, `latitude` or `crs`, or an error if the point does not have it.
pub(crate) fn point_component(point: &Point, name: &str) -> Result<Value, ExecError> {
    Ok(match (&*lower_case(name), point.is_geographic(), point.z) {
        (b"x", ..) | (b"longitude", true, _) => Value::Float(point.x),
        (b"y", ..) | (b"latitude", true, _) => Value::Float(point.y),
        (b"z", _, Some(z)) | (b"height", true, Some(z)) => Value::Float(z),
        (b"srid", ..) => Value::Integer(i64::from(point.srid)),
        (b"crs", ..) => Value::from(crs_name(point.srid)),
        _ => {
            let crs = crs_name(point.srid);
            return Err(invalid(format!(
                "A {crs} point has no field `{name:.80}`. Every point has x, y, crs and srid"
            )));
        }
    })
}

/// Returns the name of a coordinate reference system.
pub fn crs_name(srid: u32) -> &'static str {
    match srid {
        Point::WGS_84 => "wgs-84",
        Point::WGS_84_3D => "wgs-84-3d",
        Point::CARTESIAN_3D => "cartesian-3d",
        _ => "cartesian",
    }
}
