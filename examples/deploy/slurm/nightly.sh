#!/usr/bin/env bash
# Submits one nightly run to Slurm: a job array for the shards, and a job that merges them afterward.
#
#   bash nightly.sh SHARDS DIR [ARGUMENTS OF ordeal nightly]
#   SBATCH_TIMELIMIT=11:00:00 bash nightly.sh 10 /shared/nightly . -for=8h
#
# It prints the job IDs of the array and of the merge, and the ID of the nightly run. The exit code of
# the merge is the result. The report is DIR/index.html, and the output of the jobs is in DIR-logs.
# Keep DIR from one night to the next.
#
# To repeat the shards 3 and 7 and merge again, put NIGHTLY_ID=ID REPEAT=3,7 before the same command.
# `scontrol requeue` is no substitute: by default, Slurm forgets a task five minutes after its end,
# and the merge may not wait for a task that has ended once.
#
# A task that Slurm requeues by itself resumes from its state, and repeats the runs that were in
# progress. The seeds that a task never finishes are the first of the next nightly run.
#
# All nodes must see `ordeal`, the current directory and DIR, in which flock must work across nodes.
# CORES sets the cores of each shard. Slurm's own variables, such as SBATCH_PARTITION, set all else.
set -euo pipefail

if [[ $# -lt 2 || ! $1 =~ ^[1-9][0-9]*$ ]]; then
	echo "usage: bash nightly.sh SHARDS DIR [ARGUMENTS OF ordeal nightly]" >&2
	exit 2
fi
shards=$1
out=$(realpath -m "$2")
shift 2
cores=${CORES:-4}
# Slurm reuses its job IDs, so they cannot identify a night.
id=${NIGHTLY_ID:-$(date -u +%Y%m%dT%H%M%SZ)-$$}
tasks=0-$((shards - 1))
if [[ -n ${NIGHTLY_ID-}${REPEAT-} ]]; then
	: "${NIGHTLY_ID:?must name the nightly run to repeat}"
	tasks=${REPEAT:?must list the shards to repeat}
fi
mkdir -p "$out-logs"

# Each task takes its shard from Slurm's variables, and resumes if it is requeued.
search=(env "GOMAXPROCS=$cores" ordeal nightly "$@" "-shard=auto/$shards" "-id=$id" "-out=$out")
array=$(sbatch --parsable --job-name=ordeal-nightly --array="$tasks" --requeue \
	--cpus-per-task="$cores" --mem-per-cpu=2G --output="$out-logs/$id-shard-%a.log" --open-mode=append \
	--wrap="exec ${search[*]@Q}")
array=${array%;*} # the name of a cluster may follow

# The merge also runs after a task has failed. With -id, it accepts no results of an earlier night.
merge=(ordeal nightly -merge "-id=$id" "-out=$out")
job=$(sbatch --parsable --job-name=ordeal-merge --dependency="afterany:$array" \
	--mem=1G --output="$out-logs/$id-merge.log" --wrap="exec ${merge[*]@Q}")
echo "$array ${job%;*} $id"
