# Functions for the scripts that need packages of Debian unstable. They need root and mmdebstrap, and
# expect the script's temporary directory in $work.

# debian_unstable PACKAGE=VERSION... installs a minimal system with those packages in $work/root. It
# fails once unstable has replaced one of the versions. A dated snapshot of the archive serves too,
# so the age of its signed index is not checked.
debian_unstable() {
	local IFS=,
	mmdebstrap --quiet --variant=essential --include="$*" \
		--aptopt='Acquire::Check-Valid-Until "false"' unstable "$work/root"
}

# in_debian COMMAND... runs a command in that system, in the directory $work. All processes that the
# command starts end with it.
in_debian() {
	unshare --mount --pid --fork --kill-child bash -ec '
		mkdir -p "$0/root$0"
		mount --bind "$0" "$0/root$0"
		mount --rbind /dev "$0/root/dev"
		mount -t proc proc "$0/root/proc"
		exec chroot "$0/root" env --chdir="$0" PATH=/usr/sbin:/usr/bin "$@"' "$work" "$@"
}
