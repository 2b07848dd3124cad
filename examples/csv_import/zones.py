"""Lists the time zones of a country, and the other countries that use them."""

import argparse
from pathlib import Path

import samyama

ZONES = """
    MATCH (country:Country {name: $name})-[:USES]->(zone:Zone)
    RETURN zone.name AS zone, zone.location AS location,
           COLLECT {
               MATCH (zone)<-[:USES]-(other) WHERE other <> country
               RETURN other.name ORDER BY other.name
           } AS others
    ORDER BY zone
"""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", type=Path, help="the directory that `samyama import` created")
    parser.add_argument("country", help="a name from countries.csv")
    arguments = parser.parse_args()
    if not arguments.directory.is_dir():
        parser.error(f"{arguments.directory} does not exist; run `samyama import` first")

    with samyama.open(arguments.directory) as db:
        # The import creates no indexes.
        db.execute_query("CREATE INDEX IF NOT EXISTS FOR (c:Country) ON c.name")
        records = db.execute_query(ZONES, name=arguments.country).records
    if not records:
        raise SystemExit(f"The data has no time zone for {arguments.country}.")
    for zone, location, others in records:
        shared = ", ".join(others) or "no other country"
        print(f"{zone} ({location.y:.1f}, {location.x:.1f}) is shared with {shared}.")


if __name__ == "__main__":
    main()
