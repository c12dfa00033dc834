# Builds and tests the files of a tag, and attaches them to a draft. docs/releasing.md has the other steps.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: debian:12
      options: --privileged --init --shm-size=8g
    steps:
      - run: apt-get update && apt-get install -y git ca-certificates
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - uses: ./.github/actions/toolchain
      - run: scripts/release
      - name: Check that the tag names this version
        run: test -f "build/dist/vortex-${GITHUB_REF_NAME#v}-oci.tar"
      - run: scripts/test dist
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: build/dist
  draft:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
