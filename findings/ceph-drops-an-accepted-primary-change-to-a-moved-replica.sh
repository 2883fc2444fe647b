#!/usr/bin/env bash
# Ceph 20.2.4: `ceph osd pg-upmap-primary PG OSD` reports success but changes nothing, if pg-upmap-items
# has moved the replica to that OSD. No fault is involved, and no data is at risk.
#
# The command checks that the OSD is in the acting set, and queues the mapping. Before the monitor commits
# the new map, OSDMap::check_pg_upmaps discards each primary that is not in the raw result of CRUSH,
# which is the placement before any pg-upmap-items. So an OSD cannot be chosen as the primary of a
# placement group that it has received in this way, which is how the capacity balancer moves data.
#
# The check seems to come from https://github.com/ceph/ceph/pull/62067. No earlier report was found.
# Other releases were not tried.
#
# The script needs root and mmdebstrap.
#
# Seen:
#   after the move from osd.2 to osd.3: acting [1, 0, 3]
#   moved replica: "change primary for pg 1.0 to osd.3"; acting [1, 0, 3], 0 mappings stored
#   other replica: "change primary for pg 1.0 to osd.0"; acting [0, 1, 3], 1 mappings stored
# Exit code 0 as long as that happens.
set -euo pipefail
source "$(dirname "$0")/lib/debian.sh"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
version=20.2.4+ds-2
debian_unstable "ceph-mon=$version" "ceph-osd=$version" "python3-rados=$version"

cat >"$work/ceph.conf" <<'END'
[global]
fsid = 11111111-2222-3333-4444-555555555555
mon_host = v2:127.0.0.1:7831
public_addr = 127.0.0.1
cluster_addr = 127.0.0.1
ms_bind_msgr1 = false
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
admin_socket =
log_file =
err_to_stderr = false
mon_cluster_log_to_file = false
mon_data = mon
mon_data_avail_crit = 1
osd_data = osd$id
osd_objectstore = memstore
osd_op_queue = wpq
osd_crush_chooseleaf_type = 0
END

cat >"$work/show.py" <<'END'
import json, os, subprocess, sys, time
import rados

os.environ["CEPH_CONF"] = "ceph.conf"


def start(*daemon):
    subprocess.run([*daemon, "--mkfs"], check=True)
    subprocess.Popen([*daemon, "-f"])


def ceph(prefix, **arguments):
    request = json.dumps({"prefix": prefix, "format": "json", **arguments})
    code, output, message = cluster.mon_command(request, b"")
    if code != 0:
        sys.exit(f"{prefix}: {message}")
    return json.loads(output) if output.strip() else message


def placement():
    return ceph("osd map", pool="pool", object="any")


def wait_until(condition, seconds=120):
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.2)
    return True


def make_primary(osd, label):
    reply = ceph("osd pg-upmap-primary", pgid="1.0", id=osd)
    changed = wait_until(lambda: placement()["acting_primary"] == osd, 10)
    entries = len(ceph("osd dump")["pg_upmap_primaries"])
    print(f'{label}: "{reply}"; acting {placement()["acting"]}, {entries} mappings stored')
    ceph("osd rm-pg-upmap-primary", pgid="1.0")
    return changed


start("ceph-mon", "-i", "a", "--public-addr=v2:127.0.0.1:7831")
cluster = rados.Rados(conffile="ceph.conf")
cluster.connect()
ceph("osd set-require-min-compat-client", version="reef")
for osd in range(4):
    uuid = f"00000000-0000-0000-0000-00000000000{osd + 1}"
    ceph("osd new", uuid=uuid, id=osd)
    os.mkdir(f"osd{osd}")
    start("ceph-osd", "-i", str(osd), "--osd-uuid", uuid, "--osd-crush-initial-weight=1")
assert wait_until(lambda: ceph("osd stat")["num_up_osds"] == 4)
ceph("osd pool create", pool="pool", pg_num=1, size=3, autoscale_mode="off")
cluster.open_ioctx("pool").write_full("any", b"data")

first, second, third = placement()["acting"]
(spare,) = {0, 1, 2, 3} - {first, second, third}
ceph("osd pg-upmap-items", pgid="1.0", id=[third, spare])
assert wait_until(lambda: placement()["acting"] == [first, second, spare])
print(f"after the move from osd.{third} to osd.{spare}: acting {placement()['acting']}")

moved = make_primary(spare, "moved replica")
control = make_primary(second, "other replica")
sys.exit(0 if control and not moved else 1)
END
in_debian python3 show.py
