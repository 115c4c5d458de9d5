# For a tag such as v1.1.0: tests the commit, builds the files that docs/guides/install.md lists, and drafts a release.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:13
      options: --privileged # for the mounts of the image's build, and for a network namespace
    steps:
      # Without git, the checkout is an archive, and tools/package needs the commit's time.
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git python3
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Take the notes from the changelog
        run: tools/packaging/release-notes "$GITHUB_REF_NAME" > notes.md
      - name: Build twice and compare
        run: git config --global --add safe.directory "$PWD" && tools/package --image --twice
      - name: Build the source archive without a network, and check the commit
        run: |
          mkdir /tmp/source && tar -xf build/package/out/katydid-*.tar.gz -C /tmp/source --strip-components=1
          (cd /tmp/source && unshare --net tools/build release -DKATYDID_PAGE=ON katydid)
          for program in build/package/out/katydid-amd64 /tmp/source/build/release/katydid; do
            "$program" --version | grep -F "(commit $(git rev-parse HEAD | cut -c 1-12))"
          done
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            notes.md
            build/package/out
          if-no-files-found: error

  # Only this job may write, and it runs no code of the repository.
  draft:
    needs: [test, package]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - name: Verify the checksums
        working-directory: build/package/out
        run: sha256sum --check SHA256SUMS
      - name: Draft the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file notes.md build/package/out/*
