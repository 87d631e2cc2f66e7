name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  release:
    needs: test
    # Its C library is older than Debian 12's, so the packages run there too.
    runs-on: ubuntu-22.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11"
      - name: Check that the tag is the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: scripts/package all
      - name: Build the image
        run: |
          version=${GITHUB_REF_NAME#v}
          docker build -f deploy/containers/Dockerfile --build-arg "LOCKSTEP_COMMIT=${GITHUB_SHA:0:8}" -t "lockstep:$version" .
          cd target/package
          docker save --output "lockstep-$version-image.tar" "lockstep:$version"
          sha256sum "lockstep-$version-image.tar" >> SHA256SUMS
      - name: Draft the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --draft --notes-file CHANGELOG.md target/package/*
