# RabbitMQ's quorum queues. Install Debian's rabbitmq-server and python3-pika, and run `ordeal test` here.
# With 3.10.8, about one run in five loses a message. That bug is real; see docs/findings.md.
# A node may also refuse to start, because RabbitMQ does not sync its feature_flags file.
# In a copy of this directory, first run `ordeal init -client=python`, which replaces a link.
bin: /usr/lib/rabbitmq/bin/rabbitmq-server
start: $BIN
version: dpkg-query --show rabbitmq-server
start_timeout: 3m
election: 8s
env:
  HOME: $DIR
  RABBITMQ_NODENAME: rabbit@$HOST
  RABBITMQ_USE_LONGNAME: "true"
  RABBITMQ_CONFIG_FILE: $DIR/rabbitmq.conf
  RABBITMQ_MNESIA_BASE: $DIR/mnesia
  RABBITMQ_LOG_BASE: $DIR/log
  RABBITMQ_LOGS: "-"
  RABBITMQ_ENABLED_PLUGINS_FILE: $DIR/plugins
  RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: -setcookie test +S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none
files:
  plugins: "[]."
  rabbitmq.conf: |
    loopback_users = none
    net_ticktime = 4
    cluster_formation.peer_discovery_backend = classic_config
    ${each cluster_formation.classic_config.nodes.$ID=rabbit@$HOST
    }
client: {run: /usr/bin/python3 client.py $HOST:5672}
