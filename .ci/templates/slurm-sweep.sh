#!/bin/sh
# Sweeps a cluster in shards under Slurm, and merges them. Run it on a login node, such as from cron: slurm-sweep.sh compose.yaml
# Each call draws a new base seed, and gets a folder in STORE, which all nodes must share. The merge leaves its log, junit.xml and
# sweep.html there, and its exit code is the verdict. Variables such as SBATCH_PARTITION apply to all jobs.
# The nodes fetch the images. With RELEASE=--host-version, they test their own release of the product.
set -eu
export HOGWASH="${HOGWASH:-hogwash}" SHARDS="${SHARDS:-8}"

case ${1:?name a compose or scenario file} in
  --shard)
    # A task that is requeued continues from its folder, and ends with the others. Even without time, it reports what it has.
    left=$((END - $(date +%s)))
    shard=$SLURM_ARRAY_TASK_ID
    exec "$HOGWASH" fuzz "$SYSTEM" "${RELEASE:---pull}" --sweep --base "$BASE" --shard "$shard/$SHARDS" --jobs "${SLURM_CPUS_PER_TASK:-1}" \
      --time-limit "$((left > 0 ? left : 0))s" --store "$NIGHT/$shard"
    ;;
  --merge)
    set --
    for shard in $(seq "$SHARDS"); do set -- "$@" "$NIGHT/$shard"; done
    # Time ends before the strikes do, and a task may be lost: what is there is merged, and a lost task gives exit code 4.
    exec "$HOGWASH" merge "$@" --partial --junit "$NIGHT/junit.xml" --store "$NIGHT"
    ;;
esac

seconds=${SECONDS_OF_SEARCH:-28800}
BASE=${BASE:-$(date +%s)}
export SYSTEM="$1" BASE END=$(($(date +%s) + seconds)) NIGHT="${STORE:-$PWD/store}/$BASE"
mkdir -p "$NIGHT"
# The last runs, the pages and the search for causes need some minutes more.
tasks=$(sbatch --parsable --job-name hogwash --array "1-$SHARDS" --cpus-per-task "${CPUS:-2}" --time $((seconds / 60 + 30)) \
  --requeue --open-mode append --output "$NIGHT/%a.log" "$0" --shard)
merge=$(sbatch --parsable --job-name hogwash-merge --dependency "afterany:${tasks%;*}" --output "$NIGHT/merge.log" "$0" --merge)
echo "job ${tasks%;*} sweeps with base seed $BASE, and job ${merge%;*} merges its shards in $NIGHT"
