"""An index finds the points that a scan finds, even at the poles and across the 180th meridian."""

from random import Random

import samyama

CONDITIONS = (
    "point.distance(n.p, point($a)) <= point.distance(point($b), point($a))",
    "$radius > point.distance(point($a), n.p)",
    "point.withinBBox(n.p, point($a), point($b))",
)


def test_a_seek_matches_a_scan() -> None:
    rng = Random(1)

    def random_point(srid: int) -> dict[str, float]:
        x, y = (
            rng.choice((-1, 1)) * maximum * (1 - rng.choice((0, 0.05, 1, 1)) * rng.random())
            for maximum in (180, 90)
        )
        return {"srid": srid, "x": x, "y": y} | (
            {"z": rng.uniform(-1e5, 1e5)} if srid in (4979, 9157) else {}
        )

    systems = [[random_point(srid) for _ in range(200)] for srid in (4326, 4979, 7203, 9157)]
    with samyama.open() as database:
        database.execute(
            "UNWIND $all AS points UNWIND points AS p CREATE (:P {p: point(p)})", all=systems
        ).consume()
        database.execute("CREATE POINT INDEX FOR (n:P) ON (n.p)").consume()
        for condition in CONDITIONS:
            seek, scan = (
                f"MATCH (n{label}) WHERE {condition} RETURN id(n) ORDER BY n"
                for label in (":P", "")
            )
            assert "may lie in" in str(database.execute(f"EXPLAIN {seek}").consume().plan)
            for _ in range(200):
                a, b = rng.sample(rng.choice(systems), 2)
                parameters = {
                    "a": a,
                    "b": b,
                    "radius": rng.choice((None, -1, "far", 50, 3e5, 4e6, 1e9, float("inf"))),
                }
                assert (
                    database.execute(seek, parameters).value()
                    == database.execute(scan, parameters).value()
                ), parameters
