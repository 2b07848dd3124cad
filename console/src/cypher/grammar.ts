/** Re-exports only what completion needs, so that the bundler drops the rest of the package. */
export { autocomplete } from "@neo4j-cypher/language-support";
