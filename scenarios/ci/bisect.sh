#!/bin/sh
# Finds the commit that introduced a failure, given its minimal case. Copy this script and the case out of the work tree, because
# git changes the tree at each step:
#
#   git bisect start BAD GOOD
#   git bisect run /tmp/bisect.sh /tmp/at-most-once.json
#
# Further arguments go to cargo and select the command to build (default: --bin groundhog).
# A commit is skipped if it does not build, cannot read the case, or gives no verdict.
set -u
SKIP=125
ABORT=255
plan=${1:-}
[ -f "$plan" ] || { echo "usage: git bisect run $0 CASE.json [CARGO OPTIONS]" >&2; exit $ABORT; }
shift
[ $# -gt 0 ] || set -- --bin groundhog
# A regression case with an injected bug passes if it shows the bug, which would invert the search.
tr -d ' \r\n\t' <"$plan" | grep -q '"bugs":\[\]' || { echo "$plan must be a plan without injected bugs" >&2; exit $ABORT; }
corpus=$(mktemp -d) || exit $ABORT
trap 'rm -rf "$corpus"' EXIT

cargo build --quiet "$@" || exit $SKIP
# Other commits order tasks differently, so one run could miss the failure. `corpus run` tries 16 schedules.
cargo run --quiet "$@" -- corpus add "$plan" --corpus "$corpus" --name bisected --reason bisect >/dev/null || exit $SKIP
cargo run --quiet "$@" -- corpus run bisected --corpus "$corpus"
code=$?
case $code in
  0 | 1) exit $code ;;
  *) exit $SKIP ;;
esac
