# MariaDB loses updates at repeatable read (https://jepsen.io/analyses/mysql-8.0.34). Run
# `ordeal test -workload=txn` here; -args=--innodb-snapshot-isolation prevents the anomaly.
# With crashes, a run can still fail: clients can read a write whose commit is under way, and a crash
# at that moment undoes it.
#
# To test Galera, pass --wsrep-new-cluster at the first start of node 1, and give all nodes these arguments:
#
#   --wsrep-on --wsrep-provider=/usr/lib/galera/libgalera_smm.so --binlog-format=row
#   --wsrep-node-address=$HOST --wsrep-cluster-address=gcomm://${each $HOST}
#
# Galera must not run as root, so add `unprivileged: true`. After a crash of all nodes, it waits for an
# operator to choose the node that starts first. Unless your script does that, use -nemesis=partition.
nodes: 1
start: ./node.sh $DIR --bind-address=$HOST --port=${port 3306}
client:
  protocol: sql
  driver: mysql
  address: root@tcp($HOST:3306)/test
  isolation: repeatable-read
  admin: true
