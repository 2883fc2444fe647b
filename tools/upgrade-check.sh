#!/usr/bin/env bash
# Checks that `ordeal test ordeal -upgrade-to` detects changes to the log that lack a new version, and
# accepts the same changes with one. It makes the changes in a temporary copy of the working copy.
#
#   tools/upgrade-check.sh [encoding] [field] [gated]
#
#   encoding  The schema stays the same, but puts are encoded differently in the log, and replicas
#             decline one-phase and async commits. Old and new replicas diverge silently.
#   field     Log entries have a new field, at which old replicas stop.
#   gated     Both changes, enabled by a new cluster version.
#
# Each workload runs SEEDS seeds (default 4) in simulated time, or until it fails. The runs are kept in
# OUT (default out/upgrade-check). Exit codes: 0 if all verdicts are as expected, 1 if not, 2 for an
# error.
set -euo pipefail
cd "$(dirname "$0")/.."
seeds=${SEEDS:-4} out=${OUT:-$PWD/out/upgrade-check} wrong=0
next=$(mktemp -d)
trap 'rm -rf "$next"' EXIT
die() { echo "$*" >&2 && exit 2; }

# edit FILE PATTERN REPLACEMENT changes the copy, in which the extended regular expression must match.
edit() {
	grep -Eq "$2" "$next/$1" || die "$1 no longer matches '$2'; update $0"
	sed -Ei "s/$2/$3/" "$next/$1"
}

# change PROPOSES MARK APPLIES recreates the copy with a changed store. PROPOSES and APPLIES are the Go
# conditions under which an operation is proposed and applied in the new way. MARK is a statement that
# marks the proposed operation.
change() {
	git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$next"
	edit system/store/propose.go 'op := pr\.ops\[i\]\.op$' 'op := s.changeProposed(pr.ops[i].op)'
	edit system/store/apply.go 's\.applyOp\(p, op\)' 's.applyOp(p, changeApplied(op))'
	cat >"$next/system/store/changed.go" <<-GO
		package store

		import (
			"slices"

			"google.golang.org/protobuf/proto"

			"ordeal/internal/kv/proto/ordealpb"
		)

		func (s *operations) changeProposed(op *ordealpb.Op) *ordealpb.Op {
			if !($1) {
				return op
			}
			op = proto.CloneOf(op)
			$2
			if op.Kind == ordealpb.Op_PUT && ($3) {
				slices.Reverse(op.Value)
			}
			return op
		}

		func changeApplied(op *ordealpb.Op) *ordealpb.Op {
			if !($3) {
				return op
			}
			op = proto.CloneOf(op)
			if op.Kind == ordealpb.Op_PUT {
				slices.Reverse(op.Value)
			}
			op.MaxTs = 0
			return op
		}
	GO
}

add_field() {
	edit internal/kv/proto/ordealpb/ordealpb.proto '^message Op \{' '&\n  bool changed = 99;'
	go -C "$next/tools" run ./protogen
}

# expect CODE NAME tests the upgrade to the copy with both APIs, and compares the exit codes.
expect() {
	local workload code
	for workload in register txn; do
		echo "== $2, $workload"
		code=0
		"$out/ordeal" test ordeal -upgrade-to="$next" -simulated -workload=$workload -seeds="$seeds" -until-fail \
			-shrink=0 -out="$out/$2" || code=$?
		((code != 2)) || exit 2
		if ((code != $1)); then
			echo "UNEXPECTED: $2, $workload: exit code $code, want $1"
			wrong=1
		fi
	done
}

go build -o "$out/ordeal" ./cmd/ordeal
(($#)) || set -- encoding field gated
for name; do
	case $name in
	encoding)
		change true "" true
		expect 1 "$name"
		;;
	field)
		change true "op.Changed = true" false
		add_field
		expect 1 "$name"
		;;
	gated)
		current=$(sed -En 's/^\tCurrent = V([0-9]+)$/\1/p' internal/kv/version/version.go)
		change "s.ClusterVersion() > $current" "op.Changed = true" op.Changed
		add_field
		edit internal/kv/version/version.go "^\sCurrent = V$current$" '& + 1'
		expect 0 "$name"
		;;
	*) die "unknown change $name (valid: encoding, field, gated)" ;;
	esac
done
exit $wrong
