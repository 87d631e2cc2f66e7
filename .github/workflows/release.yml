name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml
    with:
      long: true

  packages:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # A program may need the C library version that it was linked with, and the runner's is newer than Debian 12's.
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v6
      - name: Check that the tag is the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: apt-get update && apt-get install -y python3-pip
      - run: rustup component add llvm-tools
      - run: cargo install --locked mdbook@0.5.2
      - name: Build with profile-guided optimization, and package the result
        run: |
          export LOCKSTEP_COMMIT=${GITHUB_SHA:0:8}
          binaries=$(scripts/optimize)
          LOCKSTEP_BINARIES=$binaries scripts/package all
        shell: bash
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: target/package
          if-no-files-found: error

  # This job runs outside the container, because it needs the runner's `docker` and `gh`.
  release:
    needs: [test, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v8
        with:
          name: packages
          path: target/package
      - name: Build the image from the tarball, which has the same program as the .deb
        run: |
          version=${GITHUB_REF_NAME#v}
          mkdir target/unpacked
          tar -C target/unpacked --strip-components 1 -xzf target/package/lockstep-"$version"-*.tar.gz
          docker build -f target/unpacked/deploy/containers/Dockerfile -t "lockstep:$version" target/unpacked
          docker cp "$(docker create "lockstep:$version"):/usr/bin/lockstep" - | tar -xO | cmp - target/unpacked/bin/lockstep
          cd target/package
          docker save --output "lockstep-$version-image.tar" "lockstep:$version"
          sha256sum "lockstep-$version-image.tar" >> SHA256SUMS
      - name: Follow the guides with that program and that image
        run: |
          sudo apt-get update && sudo apt-get install -y --no-install-recommends jq nftables prometheus
          tested=(LOCKSTEP_BINARIES=target/unpacked/bin LOCKSTEP_IMAGE="target/package/lockstep-${GITHUB_REF_NAME#v}-image.tar")
          sudo "${tested[@]}" testing/deployment/package
          sudo "${tested[@]}" testing/deployment/compose
      - name: Draft the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --draft --notes-file CHANGELOG.md target/package/*
