"""Each test begins with three running nodes and an empty graph."""

from concurrent.futures import ThreadPoolExecutor

import neo4j
import pytest
from bookings import Bookings

from samyama.testing import Cluster


@pytest.fixture
def bookings(samyama_driver: neo4j.Driver) -> Bookings:
    return Bookings(samyama_driver)


def test_only_one_of_several_concurrent_guests_gets_a_seat(bookings: Bookings) -> None:
    guests = ["Ada", "Charles", "Grace", "Alan"]
    with ThreadPoolExecutor(len(guests)) as pool:
        booked = list(pool.map(lambda guest: bookings.book("A1", guest), guests))

    assert booked.count(True) == 1
    assert bookings.guests() == {"A1": guests[booked.index(True)]}


def test_a_booking_survives_the_leader(bookings: Bookings, samyama_cluster: Cluster) -> None:
    assert bookings.book("A1", "Mary")

    leader = samyama_cluster.leader()
    leader.kill()
    samyama_cluster.wait_for_leader(other_than=leader.id)

    assert not bookings.book("A1", "Charles")
    assert bookings.book("A2", "Charles")


def test_a_node_that_was_partitioned_shows_the_new_bookings(samyama_cluster: Cluster) -> None:
    isolated, connected = samyama_cluster.followers()
    samyama_cluster.isolate(isolated.id)
    with samyama_cluster.driver(connected) as driver:
        assert Bookings(driver).book("A1", "Ada")

    samyama_cluster.heal()
    samyama_cluster.wait_converged()

    with samyama_cluster.driver(isolated) as driver:
        assert Bookings(driver).guests() == {"A1": "Ada"}
