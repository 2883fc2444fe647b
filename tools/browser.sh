#!/usr/bin/env bash
# Tests all pages in headless Chromium and saves screenshots in out/screenshots. Chromium is
# installed if it is missing (as root, on Debian); `tools/browser.sh install` does only that. Other
# arguments are passed to go test.
set -euo pipefail
cd "$(dirname "$0")/.."

install() {
	if command -v chromium >/dev/null; then
		chromium --version
		return
	fi
	if ! command -v apt-get >/dev/null || ((EUID != 0)); then
		echo "chromium is missing, and installing it needs root and apt-get"
		return
	fi
	apt-get -qq update || echo "apt-get update failed; using the existing package lists" >&2
	DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends chromium fonts-dejavu-core >/dev/null ||
		echo "chromium could not be installed" >&2
}

install
if [[ ${1-} == install ]]; then
	exit 0
fi
CI=true ORDEAL_SCREENSHOTS="$PWD/out/screenshots" go test -tags=long ./checker/report ./cmd/internal/serve ./harness/nightly ./cluster/daemon ./cmd/ordeal \
	-run=Browser -count=1 "$@"
echo "screenshots: out/screenshots"
