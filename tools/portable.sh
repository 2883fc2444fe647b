#!/usr/bin/env bash
# Runs Ordeal on Linux with the files that a build for macOS selects. The kernel, the standard
# library and the dependencies remain those of Linux, so this does not replace a test on a Mac.
#
#   tools/portable.sh                           # the README's commands, a planted bug, `ordeal up`
#   tools/portable.sh go test ./harness/...     # any other command
#
# It works in a copy of the tree, because Ordeal compiles itself again with overlays of its own. The
# copy has a fixed path, so that Go's build cache serves the next call.
set -Eeuo pipefail
cd "$(dirname "$0")/.."
work=$PWD/out/portable

# ignored_files OS prints the Go files that a build for that system omits.
ignored_files() {
	GOOS=$1 CGO_ENABLED=0 go list -e -tags=long \
		-f '{{range .IgnoredGoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}' ./... | sort
}

# enter_copy copies the tree, enters the copy, and replaces the files for Linux with the portable ones.
enter_copy() {
	rm -rf "$work"
	mkdir -p "$work/private/tree"
	git ls-files -z --cached --others --exclude-standard |
		tar -c --null --files-from=- --ignore-failed-read | tar -x -C "$work/private/tree"
	# On macOS, /tmp and the directory of TMPDIR are symbolic links.
	ln -s private "$work/link"
	cd "$work/link/tree"
	temporary=$(mktemp -d)
	trap 'jobs -p | xargs -r kill; wait; rm -rf "$temporary"' EXIT
	mkdir "$temporary/private"
	ln -s private "$temporary/link"
	export TMPDIR=$temporary/link/

	ignored_files linux >"$work/not-linux"
	ignored_files darwin >"$work/not-darwin"
	comm -13 "$work/not-linux" "$work/not-darwin" | xargs -d '\n' rm
	comm -23 "$work/not-linux" "$work/not-darwin" | xargs -d '\n' sed -i '/^\/\/go:build /,+1d'
	git init -q # some tests list the files with Git
}

# expect CODE COMMAND... runs the command, and fails unless it exits with that code.
expect() {
	local code=0
	echo "\$ ${*:2}"
	"${@:2}" || code=$?
	if ((code != $1)); then
		echo "${*:2}: exit code $code, want $1" >&2
		return 1
	fi
}

planted_bug() {
	expect 1 ./ordeal run -bug=stale-read -workload=register -nemesis=all -seeds=60 -until-fail -out=out/bug
	local runs=(out/bug/register-*/)
	expect 1 ./ordeal replay "${runs[0]}"
	expect 0 ./ordeal run -workload=register -seed=1 -seeds=1 -out=out/correct
	expect 0 ./ordeal check out/correct/register-1/history.jsonl
}

local_cluster() {
	./ordeal up -port=0 >out/up.log &
	local pid=$! deadline=$((SECONDS + 60))
	until grep -s '^ready' out/up.log; do
		kill -0 $pid
		((SECONDS < deadline))
		sleep 0.2
	done
	expect 0 ./ordeal ctl put a portable
	./ordeal ctl get a | grep portable
	kill -INT $pid
	expect 0 wait $pid
}

trap 'echo "$0: failed at line $LINENO" >&2' ERR
enter_copy
if (($# > 0)); then
	"$@"
	exit
fi
expect 0 go run ./cmd/ordeal run -nemesis=all
expect 0 go test ./workloads -nemesis=all
go build -o ordeal ./cmd/ordeal
planted_bug
local_cluster
# These refusals also prove that the portable files are in use.
expect 2 ./ordeal test ordeal 2>&1 | grep 'requires Linux: use a container'
expect 2 ./ordeal stress ./raft 2>&1 | grep 'requires Linux: use a container'
echo "the portable files passed in $SECONDS s"
