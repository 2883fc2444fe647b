#!/usr/bin/env bash
# Regenerates the screenshots in the README and docs. It takes two minutes and needs Chromium.
#
#   docs/run.png            the top of the report of a shrunk run with a planted bug
#   docs/store/cluster.png  the page of a local cluster whose load spreads over more keys
set -euo pipefail
cd "$(dirname "$0")/.."

out=out/picture
rm -rf "$out"
go build -o "$out/ordeal" ./cmd/ordeal
PATH=$PWD/$out:$PATH
shoot() { chromium --headless --no-sandbox --hide-scrollbars --screenshot="$1" --window-size="$2" "${@:3}" 2>/dev/null; }

# In this small cluster, the run shrinks to one partition, one put and one get.
ordeal run -bug=stale-read -workload=register -nemesis=partition -nodes=3 -regions=1 -clients=3 -duration=3s \
	-until-fail -cases= -shrink=2m -out="$out" >/dev/null || (($? == 1))
reports=("$out"/*/shrunk/report.html)
sed "s|$PWD/||g; s|$out/|out/|g" "${reports[0]}" >"$out/run.html" # hides this machine's paths
shoot docs/run.png 1280,1060 --virtual-time-budget=5000 "file://$PWD/$out/run.html"

ordeal up -data="$out/data" -port=0 >"$out/up.log" &
trap 'kill $!; wait' EXIT
until page=$(grep -om1 'http://[0-9.:]*' "$out/up.log"); do
	kill -0 $!
	sleep 1
done
ctl() { ordeal ctl -data="$out/data" "$@" >/dev/null; }
for key in 0100 0300 0600 1000 1500 2500; do
	ctl split "ordeal-bench/0000$key"
done
for keys in 300 1000 3000; do
	ctl bench -for=20s -clients=1 -keys=$keys
done
shoot docs/store/cluster.png 1280,1180 --virtual-time-budget=900 "$page"
