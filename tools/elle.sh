#!/usr/bin/env bash
# Compares the verdicts of `ordeal check` with those of Elle (transactions and lists) and Knossos
# (registers), on histories exported with `-out=history.edn`. The arguments are history files or run
# directories. Without arguments, the script generates a few runs:
#
#   tools/elle.sh out/append-1 txn.edn
#
# Both checkers are downloaded with Leiningen (apt-get install leiningen), unless ELLE_CLASSPATH is
# set. Exit codes: 0 if all verdicts agree, 1 if not.
set -euo pipefail
here=$(cd "$(dirname "$0")/.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -C "$here" -o "$work/ordeal" ./cmd/ordeal

if [[ -z ${ELLE_CLASSPATH:-} ]]; then
	mkdir "$work/lein"
	echo '(defproject compare "1" :dependencies [[org.clojure/clojure "1.12.0"] [elle "0.2.6"] [knossos "0.3.15"]])' >"$work/lein/project.clj"
	ELLE_CLASSPATH=$(cd "$work/lein" && lein classpath)
fi

if [[ $# -eq 0 ]]; then
	"$work/ordeal" run -workload=register,append,txn -duration=1s -seeds=2 -nemesis=kill,partition -out="$work/fine" >"$work/output"
	for load in register append; do
		"$work/ordeal" run -workload=$load -duration=4s -seeds=30 -until-fail -shrink=0 -cases= -bug=stale-read -out="$work/bad" >"$work/output" || [[ $? -eq 1 ]]
	done
	set -- "$work"/{fine,bad}/*/
fi

n=0
for history in "$@"; do
	n=$((n + 1))
	code=0
	"$work/ordeal" check -out="$work/$n.edn" "$history" >"$work/output" || code=$?
	[[ $code -le 1 ]] || { echo "$history: $(head -n 1 "$work/output")"; rm -f "$work/$n.edn"; continue; }
	echo "$n.edn $((1 - code)) $history" >>"$work/list"
done
cd "$work" && java -cp "$ELLE_CLASSPATH" clojure.main "$here/tools/elle.clj" list
