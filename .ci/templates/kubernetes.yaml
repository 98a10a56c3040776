# A million seeds over 64 pods that write to one shared folder. The image holds the program as /hogwash, and your
# scenario files in /scenarios. The claim has to let many pods write.
# A pod that is killed goes on where it was, since its shard's ledger is in the folder. Then, from
# anywhere that sees the folder: hogwash merge /store/1 /store/2 … /store/64
# With the variable SURVIVE set to a compose file in the image, the pods share the questions of a survey instead.
# kubernetes-sweep.yaml sweeps a cluster, and shows the seccomp profile and the /dev/shm that unmodified programs need.
apiVersion: batch/v1
kind: Job
metadata:
  name: hogwash
spec:
  completionMode: Indexed
  completions: 64
  parallelism: 64
  # Exit 1 is a law that is violated: a result, and the same again however often it is tried.
  podFailurePolicy:
    rules:
      - action: FailIndex
        onExitCodes:
          operator: In
          values: [1, 2, 3, 4, 5, 101]
  backoffLimitPerIndex: 6
  maxFailedIndexes: 64
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: hogwash
          image: registry.example/hogwash:latest
          command: [/bin/sh, -c]
          args:
            - |
              shard=$((JOB_COMPLETION_INDEX + 1))
              if [ -n "${SURVIVE:-}" ]; then
                exec /hogwash survive "$SURVIVE" --costs /store/costs.toml --shard $shard/64 --jobs 2 --store /store/$shard
              fi
              exec /hogwash fuzz /scenarios --seeds 1000000 --shard $shard/64 --jobs 2 --store /store/$shard
          resources:
            requests: { cpu: "2", memory: 4Gi }
          volumeMounts:
            - name: store
              mountPath: /store
      volumes:
        - name: store
          persistentVolumeClaim:
            claimName: hogwash-store
