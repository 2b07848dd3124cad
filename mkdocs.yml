# The documentation site. `make site` copies the pages to docs_dir and runs Zensical: see tools/build_site.py.
site_name: Samyama
site_description: A replicated graph database that speaks Cypher and works with Neo4j's drivers
site_url: !ENV [SITE_URL, null]
repo_url: !ENV [REPOSITORY_URL, null]
docs_dir: target/site/pages
site_dir: target/site/html
extra_css: [docs/site.css]

# A pattern stands for the pages that no other line names.
nav:
  - Home:
      - Overview: README.md
      - All documents: docs/index.md
      - docs/performance.md
      - docs/against_neo4j.md
      - docs/live_traffic.md
      - CHANGELOG.md
  - Tutorials:
      - docs/tutorial/first_graph.md
      - docs/tutorial/*.md
  - Examples:
      - examples/README.md
      - examples/*/README.md
  - How-to:
      - docs/howto/drivers.md
      - docs/howto/query_api.md
      - docs/howto/*.md
  - Concepts:
      - docs/concepts/*.md
  - Operations:
      - docs/operations/cluster.md
      - docs/operations/*.md
      - Alerts:
          - docs/operations/alerts/*.md
  - Reference:
      - docs/reference/*.md
      - Cypher:
          - docs/cypher/features.md
          - docs/cypher/*.md
      - Formats:
          - docs/format/*.md
  - Internals:
      - Architecture: docs/architecture/index.md
      - docs/architecture/*
      - Decisions:
          - docs/decisions/*.md
  - Contributing:
      - CONTRIBUTING.md
      - docs/*.md
      - Which test to run: tests/README.md
      - SECURITY.md

theme:
  logo: console/public/icon.svg
  favicon: console/public/icon.svg
  font: false
  features:
    - content.code.copy
    - navigation.footer
    - navigation.prune
    - navigation.tabs
    - search.highlight
    - toc.follow
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: { icon: lucide/sun, name: Switch to dark mode }
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: { icon: lucide/moon, name: Switch to light mode }

markdown_extensions:
  - tables
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format
  - toc:
      permalink: true
      toc_depth: 3
      # Headings get the same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }

plugins:
  - search
  - literate-nav
  - mkdocstrings:
      handlers:
        python:
          paths: [python]
          options:
            allow_inspection: false
            docstring_options: { returns_multiple_items: false, returns_named_value: false }
            docstring_section_style: list
            extensions: [tools/site_docstrings.py]
            filters: ["!^_"]
            heading_level: 3
            inherited_members: true
            members_order: source
            merge_init_into_class: true
            separate_signature: true
            show_if_no_docstring: true
            show_overloads: false
            show_root_toc_entry: false
            show_signature_annotations: true
            show_source: false
            show_symbol_type_heading: true
            signature_crossrefs: true
