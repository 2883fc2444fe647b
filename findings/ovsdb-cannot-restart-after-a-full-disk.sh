#!/usr/bin/env bash
# Open vSwitch 4.0.0: if the disk of a follower is full for a moment, its clustered database file gets a
# hole. The follower continues to serve and to acknowledge entries, but ovsdb-server can no longer open the
# file. The damage stays hidden until the next restart, so it can accumulate on a majority.
#
# raft_write_entry() adds an entry to the log in memory before it writes it. If the write fails,
# raft_handle_append_entries() neither removes the entry nor enters the failure mode, as a leader would. The
# entry is never written again, and later records refer to it. Only a compaction repairs the file.
# The symptom was reported in https://github.com/kubeovn/kube-ovn/issues/1968.
#
# The script needs root and mmdebstrap.
#
# Seen:
#   free disk: the follower has 2 of 2 rows, and restarts
#   full disk: the follower has 2 of 2 rows, but refuses to restart:
#   error reading record 8 from db log: record 8 advances commit index to 6 but last log index is 5
# Exit code 0 as long as that happens.
set -euo pipefail
source "$(dirname "$0")/lib/debian.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
debian_unstable openvswitch-common=4.0.0-2+b1 mount

cat >"$work/main.sh" <<'EOF'
export OVS_RUNDIR=$PWD
echo '{"name": "db", "tables": {"t": {"columns": {"v": {"type": "string"}}}}}' >schema

start() {
	ovsdb-server --detach --no-chdir -vsyslog:off --unixctl="$1.ctl" --remote="punix:$1.sock" "$disk/$1/db" 2>error
}

stop() {
	ovs-appctl -t "$PWD/$1.ctl" exit
	sleep 1
}

insert() {
	ovsdb-client --timeout=30 transact unix:0.sock '["db", {"op": "insert", "table": "t", "row": {"v": "'"$1"'"}}]' >/dev/null
}

for disk in free full; do
	mkdir -p $disk/{0,1,2}
	mount -t tmpfs -o size=1m tmpfs $disk/2
	ovsdb-tool --election-timer=5000 create-cluster $disk/0/db schema unix:0.raft
	for s in 0 1 2; do
		((s == 0)) || ovsdb-tool join-cluster $disk/$s/db db unix:$s.raft unix:0.raft
		start $s
		ovsdb-client -vconsole:off --timeout=60 wait unix:$s.sock db connected
	done
	sleep 1

	if [[ $disk == full ]]; then
		cat /dev/zero >$disk/2/filler 2>/dev/null || true
	fi
	insert "$(printf %9000s first)"
	sleep 1
	rm -f $disk/2/filler

	# The leader now needs the acknowledgment of server 2 to commit.
	stop 1
	insert second
	rows=$(sleep 1 && ovsdb-client dump unix:2.sock db t v | grep -cE 'first|second')
	stop 2
	if start 2; then
		echo "$disk disk: the follower has $rows of 2 rows, and restarts"
		stop 2
	else
		echo "$disk disk: the follower has $rows of 2 rows, but refuses to restart:"
		grep -om1 'error reading record.*' error
	fi
	stop 0
done | tee output
grep -q '^free disk: .* 2 of 2 rows, and restarts' output
grep -q '^full disk: .* 2 of 2 rows, but refuses' output
grep -qE 'advances commit index|skips past' output
EOF
in_debian bash -eu main.sh
