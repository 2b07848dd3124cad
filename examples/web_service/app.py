"""An HTTP service that takes orders and recommends products. It survives the loss of any one database node."""

import atexit
import os

import neo4j
from flask import Flask, abort, request
from flask.typing import ResponseReturnValue
from neo4j.exceptions import DriverError, IncompleteCommit, Neo4jError

OUTCOME_UNKNOWN = "Neo.DatabaseError.Transaction.TransactionCommitFailed"

CONSTRAINTS = (
    "CREATE CONSTRAINT IF NOT EXISTS FOR (o:Order) REQUIRE o.id IS UNIQUE",
    "CREATE CONSTRAINT IF NOT EXISTS FOR (c:Customer) REQUIRE c.name IS UNIQUE",
    "CREATE CONSTRAINT IF NOT EXISTS FOR (p:Product) REQUIRE p.name IS UNIQUE",
)
# The statement is idempotent: a second run with the same parameters leaves the same graph.
PUT_ORDER = """
    MERGE (o:Order {id: $id})
    WITH o CALL (o) { MATCH (o)-[old]-() DELETE old }
    MERGE (c:Customer {name: $customer})
    MERGE (p:Product {name: $product})
    CREATE (c)-[:PLACED]->(o)-[:CONTAINS]->(p)
"""
ORDERS = """
    MATCH (:Customer {name: $name})-[:PLACED]->(o)-[:CONTAINS]->(p)
    RETURN o.id AS id, p.name AS product ORDER BY id
"""
ALSO_BOUGHT = """
    MATCH (p:Product {name: $name})<-[:CONTAINS]-()<-[:PLACED]-(c)-[:PLACED]->()-[:CONTAINS]->(other)
    WHERE other <> p
    RETURN other.name AS product, count(DISTINCT c) AS customers
    ORDER BY customers DESC, product LIMIT 10
"""


def connect(nodes: list[str]) -> neo4j.Driver:
    """Return a driver that finds the cluster through any of these nodes, each given as host:port."""

    def resolve(address: neo4j.Address) -> list[neo4j.Address]:
        if address.host == "cluster":
            return [neo4j.Address.parse(node) for node in nodes]
        return [address]

    return neo4j.GraphDatabase.driver("neo4j://cluster", resolver=resolve)


def create_app() -> Flask:
    """Connect to the nodes that the variable DATABASE_NODES lists, and return the application."""
    nodes = os.environ.get("DATABASE_NODES", "127.0.0.1:7687,127.0.0.1:7697,127.0.0.1:7707")
    driver = connect(nodes.split(","))
    atexit.register(driver.close)
    for constraint in CONSTRAINTS:
        driver.execute_query(constraint)
    app = Flask(__name__)

    @app.put("/orders/<order_id>")
    def put_order(order_id: str) -> ResponseReturnValue:
        match request.get_json():
            case {"customer": str(customer), "product": str(product)}:
                order = {"id": order_id, "customer": customer, "product": product}
            case _:
                abort(400, "The body needs the strings `customer` and `product`.")
        try:
            driver.execute_query(PUT_ORDER, order)
        except IncompleteCommit:
            # The node failed during the commit. The driver cannot know that a retry is safe.
            driver.execute_query(PUT_ORDER, order)
        return order

    @app.get("/customers/<name>/orders")
    def orders(name: str) -> ResponseReturnValue:
        result = driver.execute_query(ORDERS, name=name, routing_=neo4j.RoutingControl.READ)
        return [record.data() for record in result.records]

    @app.get("/products/<name>/also-bought")
    def also_bought(name: str) -> ResponseReturnValue:
        result = driver.execute_query(ALSO_BOUGHT, name=name, routing_=neo4j.RoutingControl.READ)
        return [record.data() for record in result.records]

    @app.errorhandler(DriverError)
    @app.errorhandler(Neo4jError)
    def database_error(error: DriverError | Neo4jError) -> ResponseReturnValue:
        app.logger.error("A database request failed.", exc_info=error)
        is_unknown = isinstance(error, IncompleteCommit) or (
            isinstance(error, Neo4jError) and error.code == OUTCOME_UNKNOWN
        )
        if is_unknown or error.is_retryable():
            return {"error": "The database is unavailable. Try again."}, 503, {"Retry-After": "1"}
        return {"error": "The database rejected the request."}, 500

    return app
