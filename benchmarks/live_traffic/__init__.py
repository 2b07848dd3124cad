"""Application transactions and maintenance jobs under live traffic, on Samyama and on Neo4j."""
