# The checks that must pass before a change lands.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # The script installs Debian packages as root. Without --init, nothing would reap the processes that the tests orphan.
    # `exec` confines its programs with namespaces, which needs --privileged.
    container:
      image: rust:1.100-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          # The script installs the command from this clone, which needs its history.
          fetch-depth: 0
          persist-credentials: false
      # The clone belongs to the runner's user.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # Without micromamba, the script would compile the tools for the book.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: .ci/run
