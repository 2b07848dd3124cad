"""The application under test books seats. A seat must never go to two guests."""

import neo4j


class Bookings:
    """The bookings of one event."""

    def __init__(self, driver: neo4j.Driver) -> None:
        self._driver = driver
        driver.execute_query("CREATE CONSTRAINT IF NOT EXISTS FOR (s:Seat) REQUIRE s.id IS UNIQUE")

    def book(self, seat: str, guest: str) -> bool:
        """Give the seat to the guest if it is free. Return whether the guest has it now."""
        records, _, _ = self._driver.execute_query(
            "MERGE (s:Seat {id: $seat}) ON CREATE SET s.guest = $guest RETURN s.guest AS guest",
            seat=seat,
            guest=guest,
        )
        return bool(records[0]["guest"] == guest)

    def guests(self) -> dict[str, str]:
        """Return the guest of each booked seat."""
        records, _, _ = self._driver.execute_query(
            "MATCH (s:Seat) RETURN s.id AS seat, s.guest AS guest",
            routing_=neo4j.RoutingControl.READ,
        )
        return {record["seat"]: record["guest"] for record in records}
