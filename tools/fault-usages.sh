#!/usr/bin/env bash
# Injects every form of every fault into every built-in system, and fails unless each takes effect
# or is declared unavailable. It installs Debian's packages of the servers if they are missing.
# Arguments are passed to go test, such as -run=TestEveryUsage/redis or -usages=crash-on.
set -euo pipefail
cd "$(dirname "$0")/.."

packages=(postgresql redis-server redis-sentinel zookeeper)
if ! dpkg -s "${packages[@]}" >/dev/null 2>&1; then
	as_root=(sudo)
	((EUID != 0)) || as_root=() # a container often has no sudo
	"${as_root[@]}" apt-get update
	"${as_root[@]}" apt-get install -y "${packages[@]}"
fi
go test ./cmd/ordeal -run=TestEveryUsage -systems -v -timeout=230m "$@"
