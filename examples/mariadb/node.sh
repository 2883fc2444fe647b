#!/bin/sh -e
# Runs MariaDB in the directory $1, with the remaining arguments. The first start installs it, and
# calls sync, because a power loss discards all data that was not synced.
data=$1/data
shift
options="--no-defaults --datadir=$data --user=$(id -un) --innodb-log-file-size=8M"
[ -d "$data" ] || { mariadb-install-db $options && sync; }
exec /usr/sbin/mariadbd $options --socket="$TMPDIR/s" --skip-grant-tables --skip-name-resolve "$@"
