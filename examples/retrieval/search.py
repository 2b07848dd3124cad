"""Finds the paragraphs of Markdown files that answer questions, by their meaning and by their words."""

import argparse
import re
from pathlib import Path

from embedding import Embedder

import samyama

SCHEMA = (
    "CREATE CONSTRAINT FOR (d:Document) REQUIRE d.name IS UNIQUE",
    "CREATE VECTOR INDEX meaning FOR (p:Passage) ON p.embedding",
    """CREATE FULLTEXT INDEX words FOR (p:Passage) ON EACH [p.text]
       OPTIONS {indexConfig: {`fulltext.analyzer`: 'english'}}""",
)
ADD_DOCUMENT = """
    MERGE (d:Document {name: $name})
    FOREACH (link IN $links | MERGE (target:Document {name: link}) MERGE (d)-[:LINKS_TO]->(target))
    WITH d UNWIND $passages AS passage
    CREATE (d)-[:CONTAINS]->(p:Passage {text: passage.text})
    WITH p, passage CALL db.create.setNodeVectorProperty(p, 'embedding', passage.embedding)
"""
# The scores of the two indexes are not comparable, so the query adds 1 / (60 + rank) for each.
# This is reciprocal rank fusion (Cormack, Clarke and Büttcher, SIGIR 2009).
SEARCH = """
    CALL () {
        CALL db.index.vector.queryNodes('meaning', $candidates, $embedding) YIELD node
        RETURN 'meaning' AS source, collect(node) AS ranking
        UNION ALL
        CALL db.index.fulltext.queryNodes('words', $words, {limit: $candidates}) YIELD node
        RETURN 'words' AS source, collect(node) AS ranking
    }
    UNWIND range(1, size(ranking)) AS rank
    WITH ranking[rank - 1] AS passage, sum(1.0 / (60 + rank)) AS score, collect(source) AS sources
    MATCH (d:Document)-[:CONTAINS]->(passage)
    RETURN d.name AS document, passage.text AS text, sources,
           [(d)-[:LINKS_TO]->(target) | target.name] AS links
    ORDER BY score DESC, text LIMIT $limit
"""
LINK = re.compile(r"\[([^\]]*)\]\(([^)]+)\)")


def index(db: samyama.Database, embedder: Embedder, folder: Path) -> None:
    """Store each file of the folder with its paragraphs and its links."""
    for statement in SCHEMA:
        db.execute_query(statement)
    for file in sorted(folder.glob("*.md")):
        content = file.read_text("utf-8")
        paragraphs = (" ".join(part.split()) for part in LINK.sub(r"\1", content).split("\n\n"))
        passages = [
            {"text": text, "embedding": embedder.embed(text)}
            for text in paragraphs
            if text and not text.startswith("#")
        ]
        links = [target for _, target in LINK.findall(content)]
        db.execute_query(ADD_DOCUMENT, name=file.name, passages=passages, links=links)


def search(
    db: samyama.Database, embedder: Embedder, question: str, limit: int
) -> list[samyama.Record]:
    """Return the best passages for the question, the best one first."""
    # Punctuation and upper-case AND, OR and NOT would be operators of the full-text query.
    words = " ".join(re.findall(r"\w+", question.lower()))
    if not words:
        return []
    embedding = embedder.embed(question)
    return db.execute_query(
        SEARCH, embedding=embedding, words=words, candidates=5 * limit, limit=limit
    ).records


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="a folder of Markdown files")
    parser.add_argument("questions", nargs="+")
    parser.add_argument("--limit", type=int, default=1, help="passages for each question")
    arguments = parser.parse_args()
    if not arguments.folder.is_dir():
        parser.error(f"{arguments.folder} is not a folder")

    embedder = Embedder()
    with samyama.open() as db:
        index(db, embedder, arguments.folder)
        for question in arguments.questions:
            print(question)
            for document, text, sources, links in search(db, embedder, question, arguments.limit):
                print(f"  {document}, found by {' and '.join(sorted(sources))}: {text}")
                if links:
                    print(f"  See also: {', '.join(sorted(links))}")


if __name__ == "__main__":
    main()
