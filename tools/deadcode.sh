#!/usr/bin/env bash
# Prints the functions that no command or test reaches, and exits with 1 if there are any. It takes a
# minute and 4 GB of memory.
set -euo pipefail
cd "$(dirname "$0")/.."

# deadcode sees only this module, and only the examples that `go test` runs.
reachable=(
	-e ': Example'
	# Users and the modules in examples call these.
	-e '^servers/ordealtest/'
	-e '^servers/command/.*: Main$'
	-e '^harness/search/cli/.*: (Main|ProgramName)$'
	# The module tools/bench calls these.
	-e '^cluster/daemon/local/.*: (Cluster\.AddStore|Cluster\.Exits|Node\.Stop)$'
	-e '^internal/load/.*: Percentile$'
)

go -C tools build -o ../out/bin/ golang.org/x/tools/cmd/deadcode
unreachable=$(GOGC=100 out/bin/deadcode -test -tags=long ./...)
! grep . <<<"$unreachable" | grep -Ev "${reachable[@]}"
