# The Job that kubernetes.sh submits, after filling in the values between @ signs. It needs Kubernetes 1.29 or later, a
# ReadWriteMany volume claim named `night`, and an image with the command, for example:
#
#   FROM rust:1.95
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
  # A failing shard does not stop the others. An evicted or killed pod is replaced and resumes; a verdict is final.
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
          # `exec` lets SIGTERM reach groundhog, which then saves its progress.
          command:
            - sh
            - -c
            - exec groundhog nightly --for "@TIME@" --list runs/@RUN@/list.json --shard auto/4 --out "runs/@RUN@/shards/$JOB_COMPLETION_INDEX"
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
