# A nightly run on two GitHub Actions runners. Copy this file to .github/workflows/. Each shard annotates its failures, and the
# last job merges the shards and gives the verdict. In another repository than Groundhog's, name the action as
# OWNER/REPOSITORY/.github/actions/install@REF. A self-hosted runner must have version 2.327.1 or newer.
#
# The cache keeps the executable of the last run that passed, so that only new failures fail a run.
#
# Each run costs about 60 runner minutes: `--for` times the number of shards, and a few minutes to start the jobs. A revision of
# Groundhog that is not in the cache adds about 10 minutes to compile it. To test more, raise `--for`, or extend the matrix and
# the N of `--shard K/N`.
name: nightly
on:
  schedule:
    - cron: "15 1 * * *"
  workflow_dispatch:
    inputs:
      accept:
        description: Count all violations of this revision as known
        type: boolean
      failures:
        description: Accept only the failures with these names, separated by semicolons
        type: string
permissions:
  contents: read
# Overlapping runs would restore the same history, and one of their entries would be lost.
concurrency: groundhog-nightly
jobs:
  # Fills the cache, so that the other jobs do not compile.
  build:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/install
  shard:
    needs: build
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2]
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/install
      - uses: actions/cache/restore@v6
        with:
          path: last-green
          key: last-green-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: last-green-
      - uses: actions/cache/restore@v6
        with:
          path: history.jsonl
          key: history-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: history-
      - if: inputs.accept
        run: install -D "$(command -v groundhog)" last-green/groundhog
      # The run number gives all shards the same seeds, even after midnight or in a rerun, and gives each run new ones.
      - env:
          ACCEPT: ${{ inputs.failures }}
          # The folder of your own baselines, if you have any.
          BASELINES: ""
        run: |
          groundhog nightly --for 28m --from ${{ github.run_number }}00000000 --history history.jsonl ${ACCEPT:+--accept "$ACCEPT"} --write-list list.json
          [ ! -e last-green/groundhog ] || set -- --with last-green/groundhog
          [ -z "$BASELINES" ] || set -- "$@" --baselines "$BASELINES"
          exec groundhog nightly --list list.json --shard ${{ matrix.shard }}/2 --out shards/${{ matrix.shard }} "$@"
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: shard-${{ matrix.shard }}
          path: shards
          include-hidden-files: true
          overwrite: true
  night:
    needs: shard
    if: always()
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v6
      - uses: ./.github/actions/install
      - uses: actions/download-artifact@v8
        with:
          pattern: shard-*
          path: shards
          # Without this, the layout would depend on whether one artifact matches or several.
          merge-multiple: true
      # Restore and save are separate steps because actions/cache saves only if the job succeeds.
      - uses: actions/cache/restore@v6
        with:
          path: history.jsonl
          key: history-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: history-
      - run: groundhog merge shards/* --history history.jsonl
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
      # GitHub evicts caches, so keep a copy.
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: history
          path: history.jsonl
          overwrite: true
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: night
          path: out/merged
          overwrite: true
