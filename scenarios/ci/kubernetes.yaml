# The Job that kubernetes.sh submits, after filling in the values between @ signs. It needs Kubernetes 1.29 or later, a
# ReadWriteMany volume claim named `night`, and an image with the command, for example:
#
#   FROM rust:1.100
#   COPY . /groundhog
#   RUN cargo install --path /groundhog/scenarios --locked
apiVersion: batch/v1
kind: Job
metadata:
  name: groundhog-@RUN@
spec:
  completions: 4
  parallelism: 4
  completionMode: Indexed
  # Ends the Job even if its pods never start.
  activeDeadlineSeconds: @DEADLINE@
  ttlSecondsAfterFinished: 604800
  # A failing shard does not stop the others. A verdict is final. An evicted pod is replaced and resumes, and so is a deleted or
  # killed one, at most twice.
  backoffLimitPerIndex: 2
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
      - action: FailIndex
        onExitCodes:
          operator: In
          values: [1, 2, 3, 4, 5, 6]
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: shard
          image: "@IMAGE@"
          workingDir: /night
          # After SIGTERM, groundhog saves its progress and exits with the verdict so far. The shell exits with 143 instead, so
          # that the pod is replaced.
          command:
            - sh
            - -c
            - |
              trap 'kill -TERM $!; wait $!; exit 143' TERM
              [ "$JOB_COMPLETION_INDEX" != 0 ] || cp "$(command -v groundhog)" runs/@RUN@/groundhog
              [ ! -e last-green/groundhog ] || set -- --with last-green/groundhog
              [ ! -e runs/@RUN@/baselines ] || set -- "$@" --baselines runs/@RUN@/baselines
              groundhog nightly --for "@TIME@" --list runs/@RUN@/list.json --shard auto/4 --jobs "@JOBS@" \
                --max-memory $((MEMORY_MIB / 4)) --out "runs/@RUN@/shards/$JOB_COMPLETION_INDEX" "$@" &
              wait $!
          env:
            - name: MEMORY_MIB
              valueFrom:
                resourceFieldRef:
                  resource: limits.memory
                  divisor: 1Mi
          resources:
            requests:
              memory: "@MEMORY@"
            limits:
              memory: "@MEMORY@"
          volumeMounts:
            - name: night
              mountPath: /night
      volumes:
        - name: night
          persistentVolumeClaim:
            claimName: night
