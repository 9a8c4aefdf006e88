#!/bin/sh
# A nightly run on a Slurm cluster. Install the command, change to a folder that all nodes share, and run one of:
#
#   slurm.sh                 start a run in a new folder below runs/
#   slurm.sh runs/NAME 2,4   rerun or resume these tasks of that run
#
# The script submits itself as an array, waits, merges the shards into out/merged, and exits with the code of the merge.
# It keeps the executable of the last run that passed in last-green/, so that only new failures fail a run.
# Settings: TIME (6h), SHARDS (4), SCENARIOS (all), COMMIT (HEAD of this script's checkout), SBATCH_TIMELIMIT (TIME plus
# 15 minutes) and SBATCH_MEM_PER_NODE (10G). A quarter of that is --max-memory, which must allow 600 MiB for each CPU.
# Set BASELINES to the folder of your own, and ACCEPT for the one night after an intended change.
#SBATCH --job-name=groundhog
#SBATCH --cpus-per-task=4
#SBATCH --mem=10G
#SBATCH --requeue
#SBATCH --open-mode=append
#SBATCH --signal=B:TERM@60
set -u
PATH="$HOME/.cargo/bin:$PATH"

# Slurm's variables describe only the submitted tasks, so a rerun takes its settings from the run's folder.
load_run() {
  read -r shards duration baselines <"$run/settings" && PATH="$(cd "$run/bin" && pwd):$PATH"
}

# The list gives every task the same seeds, whenever it starts. The copy gives it the same build, even after an upgrade.
# shellcheck disable=SC2086
create_run() {
  commit=${COMMIT:-$(git -C "$(dirname "$(readlink -f "$0")")" rev-parse --verify --quiet HEAD 2>/dev/null)}
  mkdir -p runs && mkdir "$run" "$run/bin" &&
    cp "$(command -v groundhog)" "$run/bin/groundhog" &&
    printf '%s\n' "${SHARDS:-4} ${TIME:-6h} ${BASELINES:-}" >"$run/settings" &&
    load_run &&
    groundhog nightly --for "$duration" --history history.jsonl --write-list "$run/list.json" \
      ${commit:+--commit "$commit"} ${ACCEPT:+--accept "$ACCEPT"} ${SCENARIOS:-}
}

# Without a limit of its own, a task gets the partition's default, which may be shorter than the run.
limit_minutes() {
  seconds=$(sed -n 's/^ *"time_limit_s": \([0-9]*\).*/\1/p' "$run/list.json")
  echo $(((${seconds:?the list has no time limit, so set SBATCH_TIMELIMIT} + 59) / 60 + 15))
}

submit() {
  limit=${SBATCH_TIMELIMIT:-$(limit_minutes)} &&
    sbatch --wait --array="$1" --time="$limit" --output="$run/shard-%a.log" "$0" "$run"
}

run=${1:-runs/$(date -u +%Y%m%d-%H%M%S)-$$}
run=${run%/}
if [ -n "${SLURM_ARRAY_TASK_ID:-}" ]; then
  load_run || exit 2
  task=$SLURM_ARRAY_TASK_ID
  set -- --jobs "$SLURM_CPUS_PER_TASK"
  # A request for 0 means all of the node's memory.
  [ "${SLURM_MEM_PER_NODE:-0}" = 0 ] || set -- "$@" --max-memory $((SLURM_MEM_PER_NODE / 4))
  [ -z "$baselines" ] || set -- "$@" --baselines "$baselines"
  [ ! -e last-green/groundhog ] || set -- "$@" --with last-green/groundhog
  exec groundhog nightly --for "$duration" --list "$run/list.json" --shard "$task/$shards" --out "$run/shards/$task" "$@"
elif [ $# = 0 ]; then
  create_run && submit "1-$shards"
else
  load_run || exit 2
  submit "${2:?name the tasks to rerun, such as 2,4}"
fi
echo "To rerun tasks: $0 $run TASKS"
# Merge even if a step above failed: that archives the previous report and names the missing shards.
groundhog merge "$run"/shards/* --history history.jsonl || exit
mkdir -p last-green && cp "$run/bin/groundhog" "last-green/$$" && mv "last-green/$$" last-green/groundhog
