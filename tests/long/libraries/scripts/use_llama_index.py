"""LlamaIndex with fake models: its property graph store, its vector store, and its store of triples."""

import os
from typing import Any

from llama_index.core import (
    Document,
    PropertyGraphIndex,
    Settings,
    StorageContext,
    VectorStoreIndex,
)
from llama_index.core.embeddings import BaseEmbedding
from llama_index.core.graph_stores.types import EntityNode, Relation
from llama_index.core.indices.property_graph import (
    ImplicitPathExtractor,
    LLMSynonymRetriever,
    SimpleLLMPathExtractor,
    TextToCypherRetriever,
    VectorContextRetriever,
)
from llama_index.core.llms import CompletionResponse, CustomLLM, LLMMetadata
from llama_index.core.vector_stores import MetadataFilter, MetadataFilters, VectorStoreQuery
from llama_index.graph_stores.neo4j import Neo4jGraphStore, Neo4jPropertyGraphStore
from llama_index.vector_stores.neo4jvector import Neo4jVectorStore
from steps import embed, step, unordered

LOGIN = {
    "url": os.environ["NEO4J_URI"],
    "username": os.environ["NEO4J_USER"],
    "password": os.environ["NEO4J_PASSWORD"],
}
DOCUMENTS = (
    "Ada knows Babbage.",
    "Babbage built Engine.",
    "Ada programmed Engine.",
    "Turing read Ada.",
)
WORDS = ("ada", "babbage", "engine", "turing", "knows", "built", "programmed", "read")
RECENT = MetadataFilters(filters=[MetadataFilter(key="year", value=1841, operator=">")])


class FakeModel(CustomLLM):
    """Handles the three prompts that are used here: for Cypher, for keywords, and for triples."""

    @property
    def metadata(self) -> LLMMetadata:
        return LLMMetadata()

    def complete(self, prompt: str, *_: Any, **__: Any) -> CompletionResponse:
        if "Cypher" in prompt:
            text = (
                "MATCH (a:entity)-[r]->(b) RETURN a.name, type(r), b.name ORDER BY a.name, b.name"
            )
        elif "KEYWORDS" in prompt:
            text = "turing^babbage"
        else:
            text = "\n".join(
                f"({', '.join(text[:-1].split())})" for text in DOCUMENTS if text in prompt
            )
        return CompletionResponse(text=text)

    def stream_complete(self, prompt: str, *_: Any, **__: Any) -> Any:
        yield self.complete(prompt)


class FakeEmbedder(BaseEmbedding):
    def _get_text_embedding(self, text: str) -> list[float]:
        return embed(text, WORDS)

    def _get_query_embedding(self, query: str) -> list[float]:
        return embed(query, WORDS)

    async def _aget_query_embedding(self, query: str) -> list[float]:
        return embed(query, WORDS)


def documents() -> list[Document]:
    Settings.node_parser.id_func = lambda number, document: f"{document.id_} part {number}"
    return [
        Document(id_=f"text {i}", text=text, metadata={"year": 1840 + i})
        for i, text in enumerate(DOCUMENTS)
    ]


def triples(result: list[Any]) -> list[tuple[str, str, str]]:
    return sorted((source.id, relation.label, target.id) for source, relation, target in result)


def build_and_retrieve(store: Neo4jPropertyGraphStore) -> None:
    with step("property graph: build from documents") as report:
        extractors = [SimpleLLMPathExtractor(num_workers=1), ImplicitPathExtractor()]
        index = PropertyGraphIndex.from_documents(
            documents(), property_graph_store=store, kg_extractors=extractors
        )
        store.structured_query("CALL db.awaitIndexes()")
        report(triples(store.get_triplets()))
    for kind in (LLMSynonymRetriever, VectorContextRetriever, TextToCypherRetriever):
        with step(f"property graph: {kind.__name__}") as report:
            nodes = index.as_retriever(sub_retrievers=[kind(store)]).retrieve("Who is Turing?")
            report(sorted(sorted(node.text.splitlines()) for node in nodes))
    for name, filters in (("all", None), ("filtered", RECENT)):
        with step(f"property graph: nearest of {name} entities") as report:
            query = VectorStoreQuery(embed("turing engine", WORDS), 2, filters=filters)
            nodes, scores = store.vector_query(query)
            report([[node.id for node in nodes], [round(score, 3) for score in scores]])


def change_and_describe(store: Neo4jPropertyGraphStore) -> None:
    with step("property graph: upsert and get") as report:
        properties = {"people": 9, "area": 1.5, "rivers": ["Thames"], "capital": True}
        store.upsert_nodes([EntityNode(name="London", label="CITY", properties=properties)])
        lives_in = Relation(
            label="IN", source_id="Ada", target_id="London", properties={"since": 1815}
        )
        store.upsert_relations([lives_in])
        report([(node.label, node.properties) for node in store.get(properties={"people": 9})])
        report(triples(store.get_triplets(relation_names=["IN"])))
    with step("property graph: paths") as report:
        report(triples(store.get_rel_map(store.get(ids=["London"]), depth=2)))
    for enhanced in (False, True):
        with step(f"property graph: schema, enhanced={enhanced}") as report:
            with Neo4jPropertyGraphStore(**LOGIN, enhanced_schema=enhanced) as other:
                schema = other.get_schema()
            metadata = schema.pop("metadata")
            report(unordered(schema))
            # The sizes are omitted, because Neo4j samples them in the background.
            report(sorted((entry["label"], entry["properties"]) for entry in metadata["index"]))
            report(
                sorted((entry["type"], entry["labelsOrTypes"]) for entry in metadata["constraint"])
            )
    with step("property graph: delete") as report:
        store.delete(entity_names=["Turing"], relation_names=["IN"])
        store.delete(properties={"people": 9})
        report(triples(store.get_triplets()))


def use_vector_store(hybrid: bool) -> None:
    name = "hybrid" if hybrid else "plain"
    options = {"index_name": name, "node_label": name.title(), "hybrid_search": hybrid}
    with step(f"{name} vector store: build and retrieve") as report:
        store = Neo4jVectorStore(**LOGIN, embedding_dimension=len(WORDS), **options)
        context = StorageContext.from_defaults(vector_store=store)
        index = VectorStoreIndex.from_documents(documents(), storage_context=context)
        store.database_query("CALL db.awaitIndexes()")
        nodes = index.as_retriever(similarity_top_k=2).retrieve("Turing read about Babbage")
        # The scores are omitted, because Neo4j's index quantises its vectors.
        report([(node.text, node.metadata) for node in nodes])
    if not hybrid:
        with step(f"{name} vector store: filter") as report:
            nodes = index.as_retriever(filters=RECENT).retrieve("Ada")
            report([(node.text, round(node.score, 3)) for node in nodes])
    with step(f"{name} vector store: open again and delete") as report:
        store = Neo4jVectorStore(**LOGIN, embedding_dimension=len(WORDS), **options)
        store.delete("text 3")
        retriever = VectorStoreIndex.from_vector_store(store).as_retriever(similarity_top_k=9)
        report(sorted(node.text for node in retriever.retrieve("Turing")))


def use_triple_store() -> None:
    with step("triples: upsert and get") as report:
        store = Neo4jGraphStore(**LOGIN)
        for text in DOCUMENTS:
            store.upsert_triplet(*text[:-1].split())
        report(sorted(store.get("Ada")))
        report({key: sorted(paths) for key, paths in store.get_rel_map(["Turing"]).items()})
    with step("triples: delete, and the schema") as report:
        store.delete("Turing", "read", "Ada")
        report(store.get("Turing"))
        store.refresh_schema()
        report(unordered(store.structured_schema))


if __name__ == "__main__":
    Settings.llm, Settings.embed_model = FakeModel(), FakeEmbedder()
    with Neo4jPropertyGraphStore(**LOGIN) as graph_store:
        build_and_retrieve(graph_store)
        change_and_describe(graph_store)
    use_vector_store(hybrid=False)
    use_vector_store(hybrid=True)
    use_triple_store()
