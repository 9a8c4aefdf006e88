# The slow checks, and Groundhog's own nightly run. scenarios/ci/github.yml is the recipe for one with several shards.
name: scheduled
on:
  schedule:
    - cron: "35 2 * * *"
  workflow_dispatch:
    inputs:
      accept:
        description: Count the violations of this revision as known
        type: boolean
permissions:
  contents: read
# Overlapping runs would restore the same history, and one of their entries would be lost.
concurrency: scheduled
jobs:
  full:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    # The test of the Slurm recipe creates its own namespaces, which needs --privileged.
    container:
      image: rust:1.100-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # The clone belongs to the runner's user.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # Debian has no package of actionlint.
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: GOBIN=/usr/local/bin go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: .ci/full
  nightly:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/install
      # Restore and save are separate steps because actions/cache saves only if the job succeeds.
      - uses: actions/cache/restore@v6
        with:
          path: history.jsonl
          key: history-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: history-
      # With the executable of the last run that passed, only new failures fail this one.
      - uses: actions/cache/restore@v6
        with:
          path: last-green
          key: last-green-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: last-green-
      - if: inputs.accept
        run: install -D "$(command -v groundhog)" last-green/groundhog
      - run: |
          [ ! -e last-green/groundhog ] || set -- --with last-green/groundhog
          exec groundhog nightly --for 1h --history history.jsonl "$@"
      # These two steps run only if the nightly run has passed.
      - run: install -D "$(command -v groundhog)" last-green/groundhog
      - uses: actions/cache/save@v6
        with:
          path: last-green
          key: last-green-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/cache/save@v6
        if: always()
        with:
          path: history.jsonl
          key: history-${{ github.run_id }}-${{ github.run_attempt }}
      # GitHub evicts caches, so this keeps a copy of the history too.
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: nightly
          path: |
            history.jsonl
            out/nightly
          overwrite: true
