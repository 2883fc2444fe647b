#!/usr/bin/env bash
# Tests the store's transactions through TiKV's Go client, with seeds that differ from day to day.
# The arguments are flags of `ordeal test`. See docs/systems/README.md.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

go run ./cmd/ordeal test ./system/interop/clientgo -seed="$(date +%Y%m%d)00000" -out=out/client-go "$@"
