# A pushed tag is built and published. A run that is started by hand only builds. See docs/releasing.md.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  MATURIN_VERSION: 1.17.3

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  sdist:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - name: Check that the tag, the version and the changelog agree
        if: github.event_name == 'push'
        run: python3 tools/release_notes.py "$GITHUB_REF_NAME"
      - run: make console licence-texts
      - uses: actions/upload-artifact@v7
        with:
          name: console
          path: python/samyama/_engine/console
          if-no-files-found: error
      - run: .venv/bin/maturin sdist --out dist
      - uses: actions/upload-artifact@v7
        with:
          name: dist-source
          path: dist

  wheel:
    needs: sdist
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.x"
      - uses: actions/download-artifact@v7
        with:
          name: console
          path: python/samyama/_engine/console
      - run: python tools/crate_licences.py
      - uses: PyO3/maturin-action@v1
        with:
          maturin-version: v${{ env.MATURIN_VERSION }}
          manylinux: "2_28"
          args: --profile wheel --locked --out dist
      - name: Install the wheel, write a node, and read it after a restart
        run: |
          python -m pip install dist/*.whl
          samyama shell --path "$RUNNER_TEMP/graph" -c "CREATE (:Person {name: 'Ada'})"
          samyama shell --path "$RUNNER_TEMP/graph" -c "MATCH (p:Person) RETURN p.name" | grep Ada
      - uses: actions/upload-artifact@v7
        with:
          name: dist-${{ matrix.runner }}
          path: dist

  image:
    needs: wheel
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: dist-ubuntu-24.04
          path: dist
      - name: Build the image, and start a cluster of three with it
        env:
          SAMYAMA_PASSWORD: only for this test
        run: |
          image=$(docker compose --file deploy/compose.yaml config --images | sort --unique)
          docker build --file deploy/Dockerfile --build-context wheel=dist --tag "$image" .
          docker compose --file deploy/compose.yaml up --detach --wait
          docker compose --file deploy/compose.yaml exec -T node1 samyama cluster wait localhost:7474
          docker save --output image.tar "$image"
      - uses: actions/upload-artifact@v7
        with:
          name: image
          path: image.tar

  site:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: pages
        uses: actions/configure-pages@v5
      - run: make site
        env:
          SITE_URL: ${{ steps.pages.outputs.base_url }}
          REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}
          SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.sha }}
      - uses: actions/upload-pages-artifact@v4
        with:
          path: target/site/html

  publish:
    if: github.event_name == 'push'
    needs: [ci, image, site]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    environment: release
    permissions:
      contents: write
      id-token: write
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          pattern: dist-*
          merge-multiple: true
          path: dist
      - uses: actions/download-artifact@v7
        with:
          name: image
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - name: Push the image
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          version=${GITHUB_REF_NAME#v}
          image=ghcr.io/${GITHUB_REPOSITORY,,}:$version
          docker load --input image.tar
          docker tag "samyama:$version" "$image"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          docker push "$image"
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          # The job can then be repeated if its last step failed.
          skip-existing: true
      - name: Create the release on GitHub
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          python3 tools/release_notes.py "$GITHUB_REF_NAME" > notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file notes.md dist/*.whl dist/*.tar.gz

  publish-site:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: github-pages
    permissions:
      id-token: write
      pages: write
    steps:
      - uses: actions/deploy-pages@v4
