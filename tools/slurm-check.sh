#!/usr/bin/env bash
# Runs examples/deploy/slurm/nightly.sh on a real Slurm, with a copy of examples/raftd that has a bug.
#
#   night 1  the bug is new; both tasks are killed and requeued, and must still match a plain search
#   night 2  it is seen before, on a new controller that reuses the job IDs
#   night 3  it is fixed
#   night 4  the disk fills up, and the tasks are repeated after Slurm has forgotten them
#   night 5  a shard's results are deleted before the merge, which must notice
#
# It needs root, and installs Debian's slurm-wlm if that is missing. The daemons run in namespaces of
# their own, which end with this script. The results and logs are copied to out/slurm-check.
# `bash tools/slurm-check.sh lose-shard` also deletes a shard in the first night, and must fail.
set -euo pipefail
repository=$(realpath "$(dirname "$0")/..")

# seeds is the number of seeds of each of the two shards in the first night.
seeds=${SEEDS:-6}
# wait_max bounds each wait for Slurm or for a task, in seconds.
wait_max=900
search=(-workload=register -nemesis=kill -duration=5s)
# The setup check may find the bug too, which would add a run. Only the fixed server gets that check.
check=false

fail() {
	echo "FAILED: $*; see out/slurm-check" >&2
	exit 1
}

step() { echo "== $* ($SECONDS s)"; }

# await COMMAND... repeats a command until it succeeds.
await() {
	local deadline=$((SECONDS + wait_max))
	until "$@" >/dev/null 2>&1; do
		((SECONDS < deadline)) || fail "timed out waiting for: $*"
		sleep 0.3
	done
}

# expect FILE PATTERN requires that a line of the file matches.
expect() {
	grep -E -m1 -- "$2" "$1" || fail "$(cat "$1")"$'\n'"$(basename "$1") has no line with '$2'"
}

install_packages() {
	if hash slurmctld slurmd sbatch munged jq ip 2>/dev/null; then
		return
	fi
	apt-get -qq update || echo "apt-get update failed; using the existing package lists" >&2
	# The variable keeps systemd from starting the packages' own services.
	SYSTEMD_OFFLINE=1 DEBIAN_FRONTEND=noninteractive \
		apt-get -qq install -y --no-install-recommends slurm-wlm munge jq iproute2 >/dev/null
}

# copy_server DIR makes a checkout of the server with a bug that most runs with kills reveal: a node that knows
# no leader serves reads from its memory.
copy_server() {
	mkdir "$1"
	cp -r "$repository"/examples/raftd/{go.*,ordeal.yaml,raftd.go,server} "$1"
	sed -i 's/if s.fastReads .*/if r.Kind == "get" \&\& s.raft.Leader() == raft.ServerAddress("") {/' "$1/server/keys.go"
}

# prepare does all that needs the network.
prepare() {
	step "installing Slurm, and building Ordeal"
	install_packages
	go -C "$repository" build -o "$work/bin/ordeal" ./cmd/ordeal
	copy_server "$work/server"
	copy_server "$work/other checkout"

	step "a plain search, for comparison"
	cd "$work/server"
	ordeal test -simulated "${search[@]}" -check=$check -seed=1 -seeds=$((2 * seeds)) -shrink=0 -keep=0 -json \
		-out="$work/plain" >"$work/logs/plain.json" || true
	grep -q '"verdict":"FAIL"' "$work/logs/plain.json" || fail "the plain search has not found the bug"
}

start_slurm() {
	hostname localhost
	ip link set lo up
	ip address add 127.0.0.2/8 dev lo # with only 127.0.0.1, getaddrinfo assumes that there is no IPv4
	mkdir "$work/slurm"
	export SLURM_CONF=$work/slurm/slurm.conf
	# Set only what this machine requires. Slurm's timeouts and limits must keep their defaults, even
	# though a requeued task then waits for two minutes. Apart from names and paths:
	#   ProctrackType     the namespaces have no cgroups of their own
	#   MailProg          no mail program need be installed
	#   SelectType...     both tasks must share the only node
	#   SlurmdParameters  the node has the same size on every machine
	cat >"$SLURM_CONF" <<-END
		ClusterName=ordeal
		SlurmctldHost=localhost(127.0.0.1)
		AuthInfo=socket=$work/slurm/munge.socket
		StateSaveLocation=$work/slurm/state
		SlurmdSpoolDir=$work/slurm/spool
		SlurmctldPidFile=$work/slurm/slurmctld.pid
		SlurmdPidFile=$work/slurm/slurmd.pid
		ProctrackType=proctrack/linuxproc
		MailProg=/bin/true
		SelectType=select/cons_tres
		SelectTypeParameters=CR_Core_Memory
		SlurmdParameters=config_overrides
		NodeName=localhost NodeAddr=127.0.0.1 CPUs=2 RealMemory=8192
		PartitionName=all Nodes=ALL Default=YES
	END
	mungekey --create --keyfile="$work/slurm/munge.key"
	munged --force --key-file="$work/slurm/munge.key" --socket="$work/slurm/munge.socket" \
		--pid-file="$work/slurm/munge.pid" --seed-file="$work/slurm/munge.seed" --log-file="$work/logs/munged.log"
	start_daemons
	sinfo --version
}

start_daemons() {
	slurmctld -L "$work/logs/slurmctld.log"
	slurmd -L "$work/logs/slurmd.log"
	wait_max=60 await is_idle
}

# forget_jobs replaces the cluster with a new one, which knows no job and counts its IDs from 1.
forget_jobs() {
	local pid pids
	pids=$(cat "$work"/slurm/slurm{ctld,d}.pid)
	scontrol shutdown
	for pid in $pids; do
		await test ! -e "/proc/$pid"
	done
	rm -r "$work/slurm/state" "$work/slurm/spool"
	start_daemons
}

is_idle() { [[ $(sinfo --noheader --format=%T) == idle ]]; }

# has_ended JOB reports whether a job, a task or a whole array has left the queue.
has_ended() { [[ -z $(squeue --noheader --jobs="$1" --states=PENDING,RUNNING,COMPLETING) ]]; }

# state_has SHARD CONDITION reports whether a shard's state meets a condition in the language of jq.
state_has() { jq --exit-status "$2" "$out/shard-$1/nightly.json"; }

# submit FLAGS... starts a night, and sets array and merge to its jobs and id to its ID. The merge
# waits for finish.
submit() {
	local jobs
	jobs=$(CORES=1 bash "$repository/examples/deploy/slurm/nightly.sh" 2 "$out" . \
		"${search[@]}" -check=$check -seed=1 -shrink=8s "$@")
	read -r array merge id <<<"$jobs"
	scontrol hold "$merge"
}

# finish CODE PATTERN... waits for the merge, and checks its exit code and its output.
finish() {
	local pattern
	scontrol release "$merge"
	await has_ended "$merge"
	for pattern in "${@:2}"; do
		expect "$out-logs/$id-merge.log" "$pattern"
	done
	scontrol show job "$merge" >"$work/logs/merge-job.txt"
	expect "$work/logs/merge-job.txt" " ExitCode=$1:0" >/dev/null
}

lose_shard() {
	await has_ended "$array"
	rm -r "$out/shard-1"
}

# interrupt SHARD SIGNAL ends a task after its first finding, and requeues it.
interrupt() {
	await state_has "$1" '.findings | length > 0'
	if [[ $2 == KILL ]]; then
		# The namespace has no other job, so this variable identifies the processes of the task.
		grep -lsxz "SLURM_ARRAY_TASK_ID=$1" /proc/[0-9]*/environ | cut -d/ -f3 | xargs kill -KILL 2>/dev/null || true
		await has_ended "${array}_$1"
	fi
	scontrol requeue "${array}_$1" # a running task gets SIGTERM
}

first_night() {
	submit -seeds="$seeds"
	interrupt 0 TERM &
	interrupt 1 KILL
	wait $!
	if [[ $1 == lose-shard ]]; then
		lose_shard
	fi
	finish 1 "nightly run 1: $((2 * seeds)) runs; 2 of 2 shards finished" "^FAIL in register seed"
	local shard
	for shard in 0 1; do
		expect "$out-logs/$id-shard-$shard.log" "resuming nightly run 1"
		state_has $shard ".done.register == {next: $seeds}" >/dev/null || fail "shard $shard has skipped a seed"
	done

	local want got
	want=$(jq --slurp 'map(select(.verdict != "OK")) | length' "$work/logs/plain.json")
	got=$(jq --slurp '[.[].findings[].runs] | add' "$out"/shard-*/nightly.json)
	((got == want)) || fail "the findings have $got runs, but those of the plain search have $want"
	echo "$got runs were not OK, as in the plain search"
}

replay_elsewhere() {
	local run
	run=$(jq --raw-output 'first(.findings[] | select(.verdict == "FAIL")).example.dir' "$out/shard-0/nightly.json")
	cp -r "$out/shard-0/$run" "$work/other checkout/failure"
	ordeal replay "$out/shard-0/$run" >"$work/logs/exact-replay.log" 2>&1 || true
	expect "$work/logs/exact-replay.log" "the traces agree"

	# The same source yields the same executable in any checkout. Only a changed source needs the case.
	mv "$work/server" "$work/hidden"
	replay_in_checkout "$work/logs/moved-replay.log"
	echo 'func init() { println("another build") }' >>"$work/other checkout/server/keys.go"
	replay_in_checkout "$work/logs/replay.log"
	mv "$work/hidden" "$work/server"
	expect "$work/logs/moved-replay.log" "the traces agree"
	expect "$work/logs/replay.log" "^still fails"
}

# replay_in_checkout LOG replays the copy of the failure in the other checkout.
replay_in_checkout() { (cd "$work/other checkout" && ordeal replay failure . >"$1" 2>&1) || true; }

night_with_full_disk() {
	submit -seeds=4
	await state_has 0 '.nightly_runs[-1].number == 4'
	await state_has 1 '.nightly_runs[-1].number == 4'
	cat /dev/zero >"$out/filler" 2>/dev/null || true
	await has_ended "$array"
	expect "$out-logs/$id-shard-0.log" "is full; free some space"
	rm "$out/filler"
	forget_jobs # as Slurm does five minutes after the end of a task
	NIGHTLY_ID=$id REPEAT=1 submit -seeds=4
	finish 3 "1 of 2 shards finished"
	NIGHTLY_ID=$id REPEAT=0 submit -seeds=4
	finish 0 "nightly run 4: 8 runs; 2 of 2 shards finished"
}

# nights runs inside of the namespaces.
nights() {
	out=$work/nightly
	mkdir "$out" "$out-logs"
	mount -t tmpfs -o size=512m tmpfs "$out"
	trap 'rm -f "$out/filler"; cp -r "$out" "$out-logs" "$work/logs"' EXIT
	cd "$work/server"
	step "starting Slurm"
	start_slurm

	step "night 1: a new bug, and two killed tasks"
	first_night "$1"
	step "a replay in another checkout"
	replay_elsewhere

	step "night 2: the same bug, and the same job IDs"
	forget_jobs
	submit -seeds=2
	finish 1 "nightly run 2: 4 runs; 2 of 2 shards finished" "FAIL +seen before"

	step "night 3: its fix"
	cp "$repository/examples/raftd/server/keys.go" server/keys.go
	check=true
	submit -seeds=2
	finish 0 "nightly run 3: 4 runs; 2 of 2 shards finished" "FAIL +fixed" "verdict: OK"

	step "night 4: a full disk"
	night_with_full_disk

	step "night 5: a lost shard"
	submit -seeds=1
	lose_shard
	finish 3 "shard 1: missing" "verdict: INCONCLUSIVE"
}

clean_up() {
	rm -rf "$repository/out/slurm-check"
	mkdir -p "$repository/out"
	mv "$work/logs" "$repository/out/slurm-check"
	rm -rf "$work"
}

case ${1-} in
inside)
	(($$ == 1)) || fail "this mode changes the host name and the network, so it needs its namespaces"
	work=$2
	SECONDS=$3
	nights "$4"
	;;
"" | lose-shard)
	((EUID == 0)) || fail "Slurm and its namespaces need root"
	work=$(mktemp -d)
	chmod 755 "$work" # munged demands that of the path to its socket
	mkdir "$work/logs"
	trap clean_up EXIT
	PATH=$work/bin:$PATH:/usr/sbin
	prepare
	unshare --net --uts --pid --mount-proc --kill-child \
		bash "$repository/tools/slurm-check.sh" inside "$work" $SECONDS "${1-}"
	echo "all nights passed in $SECONDS s"
	;;
*)
	echo "usage: bash tools/slurm-check.sh [lose-shard]" >&2
	exit 2
	;;
esac
