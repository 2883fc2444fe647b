#!/usr/bin/env bash
# Tests the simulation on linux/arm64: `ordeal stress`, a simulated server and its replays, the edits of Go's
# runtime, and that the store performs the same runs as on amd64. The results are in out/arm64.
#
# On amd64, the programs run under QEMU, which is installed if it is missing (with sudo and apt-get). On arm64
# they run natively, and nothing is compared with amd64.
set -euo pipefail
cd "$(dirname "$0")/.."
out=$PWD/out/arm64
ordeal=$out/ordeal
host=$(go env GOHOSTOS)/$(go env GOHOSTARCH)
replays=20
# The longest time for one command, including its builds.
command_limit=20m

# QEMU 7.2 has hung once in this script. This is the known workaround; see issue 285 of QEMU.
export G_SLICE=always-malloc

fail() {
	echo "arm64: $*" >&2
	exit 1
}

can_execute() { "$ordeal" -h >/dev/null 2>&1; }

# Ordeal starts the programs that it builds, so the kernel itself must pass them to QEMU. Debian's package
# arranges that if systemd is running. Otherwise this script starts again in namespaces of its own, and
# registers QEMU only there.
enable_emulation() {
	local format=/usr/lib/binfmt.d/qemu-aarch64.conf formats=/proc/sys/fs/binfmt_misc
	if [[ ! -f $format ]]; then
		command -v apt-get >/dev/null || fail "qemu-user-static is missing, and installing it needs apt-get"
		local apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq)
		((EUID == 0)) || apt=(sudo "${apt[@]}")
		"${apt[@]}" update || echo "apt-get update failed; using the existing package lists" >&2
		"${apt[@]}" install -y --no-install-recommends qemu-user-static >/dev/null
		if can_execute; then
			return
		fi
	fi
	if [[ -z ${ARM64_IN_NAMESPACES-} ]]; then
		ARM64_IN_NAMESPACES=1 exec unshare --map-root-user --mount bash tools/arm64.sh
	fi
	mount -t binfmt_misc none $formats ||
		fail "a private binfmt_misc needs Linux 6.7; register QEMU with: systemctl restart systemd-binfmt"
	cat $format >$formats/register
	can_execute || fail "QEMU cannot execute $ordeal"
}

# Ordeal ignores the variable GOARCH when it builds a server, so the target goes into a copy of Go's
# configuration file. The go command itself runs natively. Ordeal's cache holds the programs of one
# architecture, so it gets a directory of its own.
build_for_arm64() {
	cat "$(go env GOENV)" >"$out/go.env" 2>/dev/null || true
	GOCACHE=$(go env GOCACHE)
	export GOCACHE GOENV=$out/go.env XDG_CACHE_HOME=$out/cache
	unset GOARCH
	go env -w GOARCH=arm64
}

# expect CODE DIR ARGUMENT... runs ordeal in a directory, and fails unless it exits with that code.
expect() {
	local code=0
	(cd "$2" && timeout --kill-after=10s $command_limit "$ordeal" "${@:3}") >"$out/log" 2>&1 || code=$?
	if ((code != $1)); then
		cat "$out/log" >&2
		fail "ordeal ${*:3}: exit code $code, want $1"
	fi
}

# field RUN NAME prints a top-level string of a run's summary, which must not be empty.
field() {
	sed -n "s/^  \"$2\": \"\(.*\)\",\?\$/\1/p" "$1/summary.json" | grep . || fail "$1/summary.json has no $2"
}

# failed_run DIR KIND prints the directory of a run with that kind of failure.
failed_run() {
	local summary run
	for summary in "$1"/*/summary.json; do
		run=$(dirname "$summary")
		if [[ $(field "$run" verdict) == FAIL && $(field "$run" kind) == "$2" ]]; then
			echo "$run"
			return
		fi
	done
	fail "no run in $1 has a failure of kind $2"
}

# check_replays DIR RUN checks that each replay of a failed run has the recorded trace.
check_replays() {
	local want got i
	want=$(field "$2" trace_hash)
	for ((i = 1; i <= replays; i++)); do
		rm -rf "$2/replay"
		expect 1 "$1" replay "$2"
		got=$(field "$2/replay" trace_hash)
		[[ $got == "$want" ]] || fail "replay $i of $2 has trace $got, want $want"
	done
	echo "$(basename "$2") fails, and $replays of $replays replays have its trace $want"
}

# check_target NAME checks that Ordeal has built a program for arm64. One for amd64 would run too.
check_target() {
	local targets
	targets=$(find "$out/cache" -type f -name "$1" -exec go version -m {} + | sed -n 's/.*GOARCH=//p' | sort -u)
	[[ $targets == arm64 ]] || fail "$1 was built for '$targets', want arm64"
}

check_stress() {
	local project=cmd/internal/stress/testdata/project run
	local -x GOWORK=off # the project is not in the repository's workspace
	expect 0 $project stress ./sound -run=TestFixedPort -seeds=10 -out="$out/sound"
	echo "a sound test passes"
	expect 1 $project stress ./faulty -run=TestCounter -until-fail -seeds=500 -out="$out/flaky"
	check_target '*.test'
	run=$(failed_run "$out/flaky" failure)
	check_replays $project "$run"
}

check_server() {
	local flags=(-simulated -workload=register -nemesis=kill -duration=10s -clients=3 -shrink=0) run
	expect 0 examples/raftd test "${flags[@]}" -seeds=2 -out="$out/raftd"
	echo "raftd passes without -fast-reads"
	expect 1 examples/raftd test "${flags[@]}" -args=-fast-reads -until-fail -seeds=100 -out="$out/fast-reads"
	check_target raftd
	run=$(failed_run "$out/fast-reads" linearizability)
	check_replays examples/raftd "$run"
}

check_store() {
	local command=(hashes -workload=register,txn -nemesis=all -seeds=1)
	timeout --kill-after=10s $command_limit "$ordeal" "${command[@]}" | tee "$out/hashes"
	(($(wc -l <"$out/hashes") == 2)) || fail "want two trace hashes"
	if [[ $host == linux/arm64 ]]; then
		echo "the hashes are not compared with those of amd64, because this machine is arm64"
		return
	fi
	GOARCH=amd64 go run ./cmd/ordeal "${command[@]}" >"$out/hashes-amd64"
	diff "$out/hashes-amd64" "$out/hashes" || fail "the store's trace hashes differ from those of amd64"
	echo "both hashes equal those of amd64"
}

check_runtime() { go test -vet=off -tags=slow -timeout=30m ./simproc/toolchain; }

[[ $host == linux/amd64 || $host == linux/arm64 ]] || fail "unsupported machine $host"
rm -rf "$out"
GOARCH=arm64 go build -o "$ordeal" ./cmd/ordeal
if [[ $host == linux/amd64 ]] && ! can_execute; then
	enable_emulation
fi
build_for_arm64
for part in stress server store runtime; do
	begin=$SECONDS
	"check_$part"
	echo "-- arm64, $part: $((SECONDS - begin)) s"
done
