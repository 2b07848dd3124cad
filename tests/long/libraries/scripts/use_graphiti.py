"""Graphiti with fake models: episodes, each search recipe, communities, and the removal of an episode."""

import asyncio
import os
import re
from datetime import UTC, datetime
from typing import Any

from graphiti_core import Graphiti
from graphiti_core.cross_encoder import CrossEncoderClient
from graphiti_core.edges import EntityEdge
from graphiti_core.embedder import EmbedderClient
from graphiti_core.llm_client import LLMClient
from graphiti_core.nodes import EntityNode, EpisodeType
from graphiti_core.search import search_config_recipes
from graphiti_core.search.search_filters import ComparisonOperator, DateFilter, SearchFilters
from graphiti_core.utils.bulk_utils import RawEpisode
from graphiti_core.utils.maintenance.graph_data_operations import clear_data
from steps import embed, step

GROUP = "people"
#: Each group of three is a triangle, because Graphiti's community detection does not terminate on every graph.
EPISODES = (
    "Alice knows Bob. Bob trains Carol.",
    "Carol admires Alice. Alice knows Bob.",
    "Dave knows Erin. Erin admires Frank.",
    "Frank trains Dave.",
)
WORDS = ("alice", "bob", "carol", "dave", "erin", "frank", "knows", "trains", "admires")


class FakeModel(LLMClient):
    """Reads sentences of three words. It finds no duplicates beyond those that Graphiti finds itself."""

    async def _generate_response(
        self, messages: list[Any], response_model: Any = None, *_: Any, **__: Any
    ) -> dict[str, Any]:
        prompt = "\n".join(message.content for message in messages)
        current = re.findall(r"<CURRENT.MESSAGES?>(.*?)</CURRENT.MESSAGES?>", prompt, re.DOTALL)
        facts = re.findall(r"([A-Z]\w+) (knows|trains|admires) ([A-Z]\w+)\.", "".join(current))
        names = sorted({name for source, _, target in facts for name in (source, target)})
        summary = " ".join(word for word in WORDS[:6] if word in prompt.lower())
        responses = {
            "extracted_entities": [{"name": name, "entity_type_id": 0} for name in names],
            "edges": [
                {
                    "source_entity_name": source,
                    "target_entity_name": target,
                    "relation_type": verb.upper(),
                    "fact": f"{source} {verb} {target}",
                    "valid_at": "2020-01-01T00:00:00Z",
                }
                for source, verb, target in facts
            ],
            "summary": summary,
            "description": summary,
            "valid_at": None,
            "invalid_at": None,
        }
        return {field: responses.get(field, []) for field in response_model.model_fields}


class FakeEmbedder(EmbedderClient):
    async def create(self, input_data: Any) -> list[float]:
        return embed(str(input_data), WORDS)

    async def create_batch(self, input_data_list: list[str]) -> list[list[float]]:
        return [embed(text, WORDS) for text in input_data_list]


class FakeRanker(CrossEncoderClient):
    async def rank(self, query: str, passages: list[str]) -> list[tuple[str, float]]:
        return [(passage, float(query.split()[0] in passage)) for passage in sorted(passages)]


def day(number: int) -> datetime:
    return datetime(2024, 1, 1 + number, tzinfo=UTC)


def summarize(results: Any) -> dict[str, list[str]]:
    """Return the search results. The order is omitted, because ties are broken by random identifiers."""
    return {
        "edges": sorted(edge.fact for edge in results.edges),
        "nodes": sorted(node.name for node in results.nodes),
        "episodes": sorted(episode.name for episode in results.episodes),
        "communities": sorted(community.name for community in results.communities),
    }


async def contents(graphiti: Graphiti) -> list[str]:
    records, _, _ = await graphiti.driver.execute_query(
        "MATCH (a) OPTIONAL MATCH (a)-[r]->(b) RETURN a.name, type(r), r.fact, r.valid_at, b.name"
    )
    return sorted(str(record.values()) for record in records)


async def add(graphiti: Graphiti) -> None:
    with step("build the indexes") as report:
        await graphiti.build_indices_and_constraints()
        await graphiti.driver.execute_query("CALL db.awaitIndexes()")
        records, _, _ = await graphiti.driver.execute_query("SHOW INDEXES WHERE type <> 'LOOKUP'")
        report(sorted((record["name"], record["type"], record["properties"]) for record in records))
    for number, text in enumerate(EPISODES[:2]):
        with step(f"add episode {number}") as report:
            await graphiti.add_episode(
                f"episode {number}", text, "chat", day(number), group_id=GROUP, saga="story"
            )
            report(await contents(graphiti))
    with step("add episodes in bulk") as report:
        common = {"source_description": "chat", "source": EpisodeType.message}
        episodes = [
            RawEpisode(name=f"episode {i}", content=EPISODES[i], reference_time=day(i), **common)
            for i in (2, 3)
        ]
        await graphiti.add_episode_bulk(episodes, group_id=GROUP)
        report(await contents(graphiti))
    with step("build communities") as report:
        communities, members = await graphiti.build_communities([GROUP])
        report([sorted(community.name for community in communities), len(members)])


async def search(graphiti: Graphiti) -> None:
    nodes = await EntityNode.get_by_group_ids(graphiti.driver, [GROUP])
    alice = next(node.uuid for node in nodes if node.name == "Alice")
    for name, recipe in vars(search_config_recipes).items():
        if "_HYBRID_SEARCH_" in name:
            with step(f"search by {name}") as report:
                report(
                    summarize(
                        await graphiti.search_("Alice knows", recipe, [GROUP], alice, [alice])
                    )
                )
    for operator in (ComparisonOperator.less_than, ComparisonOperator.greater_than):
        with step(f"search for facts that became valid {operator.value} 2024") as report:
            dates = [[DateFilter(date=day(0), comparison_operator=operator)]]
            only = SearchFilters(valid_at=dates, edge_types=["KNOWS"], node_labels=["Entity"])
            edges = await graphiti.search("knows", group_ids=[GROUP], search_filter=only)
            report(sorted(edge.fact for edge in edges))


async def remove(graphiti: Graphiti) -> None:
    with step("retrieve and remove an episode") as report:
        episodes = await graphiti.retrieve_episodes(day(2), last_n=2, group_ids=[GROUP])
        report([(episode.name, episode.valid_at) for episode in episodes])
        await graphiti.remove_episode(episodes[-1].uuid)
        edges = await EntityEdge.get_by_group_ids(graphiti.driver, [GROUP])
        report(sorted(edge.fact for edge in edges))
    with step("clear the group") as report:
        await clear_data(graphiti.driver, [GROUP])
        report(await contents(graphiti))


async def main() -> None:
    graphiti = Graphiti(
        *(os.environ[f"NEO4J_{name}"] for name in ("URI", "USER", "PASSWORD")),
        llm_client=FakeModel(None),
        embedder=FakeEmbedder(),
        cross_encoder=FakeRanker(),
    )
    for part in (add, search, remove):
        await part(graphiti)
    await graphiti.close()


if __name__ == "__main__":
    asyncio.run(main())
