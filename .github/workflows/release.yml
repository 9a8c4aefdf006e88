# Attaches the archive, the Debian package and the wheel to the release of a tag such as v1.2.3.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  build:
    runs-on: ubuntu-latest
    # A build on the runner's own, newer glibc would not start on Debian 12, Ubuntu 22.04 or RHEL 9.
    # The check of the packages runs `exec`, whose namespaces need --privileged.
    container:
      image: rust:1.100-bookworm
      options: --privileged
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v6
      - name: Check that the tag names the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: apt-get update && apt-get install -y --no-install-recommends dpkg-dev jq python3-wheel
      - run: scenarios/packages/build.sh out/packages
      - run: .ci/installed out/packages
      - run: .ci/golden target/release/groundhog
      - uses: actions/upload-artifact@v7
        with:
          name: packages
          path: out/packages
          overwrite: true
  # Only this job can write to the repository, and it runs no code of a dependency.
  attach:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: packages
          path: packages
      # The release already exists if the tag was made on GitHub's release page, or if this is a rerun.
      - run: |
          if gh release view "$GITHUB_REF_NAME"; then
            gh release upload "$GITHUB_REF_NAME" packages/* --clobber
          else
            gh release create "$GITHUB_REF_NAME" packages/* --verify-tag --generate-notes
          fi
