#!/usr/bin/env bash
# Redis 7.0.15: CLUSTER FAILOVER without FORCE or TAKEOVER loses acknowledged and synced writes, if the
# master has just restarted from its append-only file and the replica has not yet synchronized again.
#
# A manual failover is meant to wait until the replica has processed all of the master's writes. It only
# compares their replication offsets. After a restart, both are 0 whatever the two data sets hold, so the
# replica wins at once, and the old master then copies the replica's older data. By default, a master
# delays a full synchronization by 5 s. No node crashes here. Newer releases were not tried.
#
# The script needs Debian 12 with the libraries on which redis-tools depends. On a very busy machine, it
# can miss those 5 s.
#
# Seen:
#   failover after the synchronization: the key holds "new"
#   failover before the synchronization: the key holds "old"
# Exit code 0 as long as that happens.
set -euo pipefail
work=$(mktemp -d)
trap 'jobs -p | xargs -r kill; wait; rm -rf "$work"' EXIT
chmod 755 "$work"
cd "$work"
apt-get download -qq "redis-tools=5:7.0.15-1~deb12u10"
dpkg -x redis-tools*.deb root
cp root/usr/bin/redis-check-rdb redis-server # Debian's server is a link to this program

master=7811
replica=7814
key=b # its slot, 3300, belongs to the first master
declare -A pids

cli() { root/usr/bin/redis-cli -p "$@"; }

# await PATTERN PORT COMMAND... repeats the command until its reply matches.
await() {
	for _ in $(seq 600); do
		if [[ $(cli "${@:2}" 2>&1) =~ $1 ]]; then
			return
		fi
		sleep 0.1
	done
	echo "timed out: $*" >&2
	return 1
}

start() {
	mkdir -p "$1"
	./redis-server --port "$1" --bind 127.0.0.1 --dir "$1" --cluster-enabled yes \
		--appendonly yes --appendfsync always >/dev/null &
	pids[$1]=$!
	await PONG "$1" ping
}

stop() {
	cli "$1" shutdown
	wait "${pids[$1]}"
}

for port in 7811 7812 7813 7814; do
	start $port
done
cli $master --cluster create 127.0.0.1:781{1,2,3} --cluster-yes >/dev/null
cli $replica cluster meet 127.0.0.1 $master >/dev/null
await ^OK $replica cluster replicate "$(cli $master cluster myid)"
for port in 7811 7812 7813; do
	await slave $port cluster nodes
done

for when in after before; do
	await ^OK $master set $key old
	await ^1 $master wait 1 100
	await master_link_status:up $replica info replication
	stop $replica
	await ^OK $master set $key new
	stop $master
	start $master
	start $replica
	if [[ $when == after ]]; then
		await master_link_status:up $replica info replication
	fi
	await ^OK $replica cluster failover
	await role:master $replica info replication
	await master_link_status:up $master info replication
	echo "failover $when the synchronization: the key holds \"$(cli $replica get $key)\"" >>output
	read -r master replica <<<"$replica $master"
done
cat output
grep -q '^failover after .* "new"$' output
grep -q '^failover before .* "old"$' output
