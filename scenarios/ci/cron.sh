#!/bin/sh
# A nightly run from cron. Install the command with `cargo install --path scenarios`, then add this line with `crontab -e`:
#
#   15 1 * * *  /path/to/repository/scenarios/ci/cron.sh /where/results/go
#
# cron mails any output, so this script prints the report only if the run did not pass.
# It keeps the executable of the last run that passed in last-green/, so that only new failures fail a run.
# Settings: TIME (6h), SCENARIOS (all), BASELINES (the folder of your own), COMMIT (HEAD of this script's checkout, so install again
# after each pull), and ACCEPT for the one night after an intended change.
set -u
commit=${COMMIT:-$(git -C "$(dirname "$(readlink -f "$0")")" rev-parse --verify --quiet HEAD 2>/dev/null)}
cd "${1:?name the folder where results go}" || exit 2
PATH="$HOME/.cargo/bin:$PATH"
# Copy it now, because the command may be upgraded during the run.
mkdir -p last-green && cp "$(command -v groundhog)" last-green/candidate || exit 2
# shellcheck disable=SC2086
set -- --for "${TIME:-6h}" --history history.jsonl ${commit:+--commit "$commit"} ${ACCEPT:+--accept "$ACCEPT"} ${SCENARIOS:-}
[ -z "${BASELINES:-}" ] || set -- "$@" --baselines "$BASELINES"
[ ! -e last-green/groundhog ] || set -- "$@" --with last-green/groundhog
report=$(groundhog nightly "$@" 2>&1) && exec mv last-green/candidate last-green/groundhog
code=$?
printf '%s\n' "$report"
exit "$code"
