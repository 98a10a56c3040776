# Sweeps a cluster each night in eight shards, and merges them. The image holds hogwash and your file, and the claim has
# to let many pods write. The job's UID gives a new base seed. Pod 0 merges: its exit code is the verdict, and it leaves junit.xml and
# sweep.html in the job's folder. A pod that is evicted continues from its shard's folder.
# Each node needs `hogwash doctor --seccomp` as /var/lib/kubelet/seccomp/hogwash.json.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: hogwash-sweep
spec:
  schedule: "0 22 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      completionMode: Indexed
      # One more than SHARDS.
      completions: 9
      parallelism: 9
      # These codes are results, and the same however often a pod is tried.
      podFailurePolicy:
        rules:
          - action: Ignore
            onPodConditions:
              - type: DisruptionTarget
          - action: FailIndex
            onExitCodes:
              operator: In
              values: [1, 2, 3, 4, 5, 101]
      backoffLimitPerIndex: 6
      template:
        spec:
          restartPolicy: Never
          securityContext:
            seccompProfile: { type: Localhost, localhostProfile: hogwash.json }
          containers:
            - name: hogwash
              image: registry.example/hogwash:latest
              env:
                - { name: HOGWASH, value: /hogwash }
                - { name: SYSTEM, value: /system/compose.yaml }
                - { name: STORE, value: /store }
                - { name: SHARDS, value: "8" }
                - { name: SECONDS_OF_SEARCH, value: "28800" }
                # How long the merge waits beyond that for a pod that may be lost.
                - { name: SECONDS_OF_GRACE, value: "1800" }
                - name: JOB_UID
                  valueFrom:
                    fieldRef: { fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']" }
              command: [/bin/sh, -c]
              args:
                - |
                  night=$STORE/$JOB_UID shard=$JOB_COMPLETION_INDEX
                  mkdir -p "$night"
                  # The first pod sets the end for all.
                  ln -s $(($(date +%s) + SECONDS_OF_SEARCH)) "$night/end" 2>/dev/null
                  end=$(readlink "$night/end")
                  if [ "$shard" = 0 ]; then
                    set --
                    for shard in $(seq "$SHARDS"); do
                      until [ -e "$night/$shard.done" ] || [ "$(date +%s)" -ge $((end + SECONDS_OF_GRACE)) ]; do sleep 1; done
                      set -- "$@" "$night/$shard"
                    done
                    exec "$HOGWASH" merge "$@" --partial --junit "$night/junit.xml" --store "$night"
                  fi
                  left=$((end - $(date +%s))) seed=$(echo "$JOB_UID" | tr -d -)
                  "$HOGWASH" fuzz "$SYSTEM" --pull --sweep --seed-from-commit "$seed" --shard "$shard/$SHARDS" --jobs 2 \
                    --time-limit "$((left > 0 ? left : 0))s" --store "$night/$shard" &
                  # As the container's first process, this shell gets the signal of an eviction.
                  trap 'kill $!; wait; exit 143' TERM
                  wait $!
                  code=$?
                  touch "$night/$shard.done"
                  exit $code
              resources:
                requests: { cpu: "2", memory: 8Gi }
              volumeMounts:
                - { name: store, mountPath: /store }
                - { name: disks, mountPath: /dev/shm }
          volumes:
            - name: store
              persistentVolumeClaim: { claimName: hogwash-store }
            - name: disks
              emptyDir: { medium: Memory, sizeLimit: 4Gi }
