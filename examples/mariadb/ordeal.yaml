# MariaDB loses updates at repeatable read (https://jepsen.io/analyses/mysql-8.0.34). Run
# `ordeal test -workload=txn` here; -args=--innodb-snapshot-isolation prevents the anomaly.
nodes: 1
start: ./node.sh $DIR --bind-address=$HOST --port=${port 3306}
client:
  protocol: sql
  driver: mysql
  address: root@tcp($HOST:3306)/test
  isolation: repeatable-read
  admin: true
