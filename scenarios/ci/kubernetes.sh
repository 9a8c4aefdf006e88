#!/bin/sh
# A nightly run on four Kubernetes pods. Run it on a machine or pod that has kubectl and groundhog and mounts the Job's volume:
#
#   IMAGE=registry.example/groundhog@sha256:... kubernetes.sh /night
#
# The script submits kubernetes.yaml, waits, merges the shards into merged/, and exits with the code of the merge.
# Name the image by digest, so that a replacement pod runs the same build.
# It keeps the executable of the last run that passed in last-green/, so that only new failures fail a run.
# Settings: TIME (6h), COMMIT (that of the image; HEAD of this script's checkout), and each pod's JOBS (4) and MEMORY (10Gi).
# A quarter of that is --max-memory, which must allow 600 MiB for each job. Set ACCEPT for the one night after an intended change.
# BASELINES is the folder of your own baselines, relative to the volume.
set -u
image=${IMAGE:?name the container image}
duration=${TIME:-6h}
commit=${COMMIT:-$(git -C "$(dirname "$(readlink -f "$0")")" rev-parse --verify --quiet HEAD 2>/dev/null)}
manifest=$(cd "$(dirname "$0")" && pwd)/kubernetes.yaml
cd "${1:?name the mount point of the volume}" || exit 2
# Each run has its own folder, so an earlier result can never stand in for a shard that did not start.
run=$(date -u +%Y%m%d-%H%M%S)-$$

# `kubectl wait --for=condition=complete` would not notice a failed Job.
wait_for_job() {
  errors=0
  while [ "$errors" -lt 10 ]; do
    if conditions=$(kubectl get "job/groundhog-$run" -o 'jsonpath={.status.conditions[?(@.status=="True")].type}'); then
      case $conditions in *Complete* | *Failed*) return ;; esac
      errors=0
    else
      errors=$((errors + 1))
    fi
    sleep 30
  done
}

# The deadline leaves room for a shard to resume once, plus an hour for scheduling.
submit() {
  seconds=$(sed -n 's/^ *"time_limit_s": \([0-9]*\).*/\1/p' "runs/$run/list.json")
  sed "s|@RUN@|$run|g; s|@TIME@|$duration|; s|@DEADLINE@|$((2 * seconds + 3600))|; s|@IMAGE@|$image|
    s|@JOBS@|${JOBS:-4}|; s|@MEMORY@|${MEMORY:-10Gi}|" "$manifest" | kubectl create -f -
}

mkdir -p runs && mkdir "runs/$run" &&
  { [ -z "${BASELINES:-}" ] || cp -R "$BASELINES" "runs/$run/baselines"; } &&
  groundhog nightly --for "$duration" --history history.jsonl ${commit:+--commit "$commit"} ${ACCEPT:+--accept "$ACCEPT"} \
    --write-list "runs/$run/list.json" &&
  submit &&
  wait_for_job
# Merge even if a step above failed: that archives the previous report and names the missing shards.
groundhog merge "runs/$run"/shards/* --out merged --history history.jsonl || exit
# The first pod has saved the executable of the image.
mkdir -p last-green && mv "runs/$run/groundhog" last-green/groundhog
