# Runs three PD members and three stores in containers that are reachable only from this machine.
# Build the image as described in ../Containerfile, then run:
#
#   docker compose -f examples/deploy/store/compose.yaml up -d
#   docker compose -f examples/deploy/store/compose.yaml exec pd1 /ordeal ctl -at=pd1:7401 put a 1
#
# The cluster dashboard is at http://127.0.0.1:7401.
x-node: &node
  image: ordeal
  restart: unless-stopped
  # A store transfers leadership of its regions before it stops.
  stop_grace_period: 20s
x-cluster: &cluster
  # The containers have a private network, so traffic is not encrypted.
  ORDEAL_INSECURE: "true"
  ORDEAL_DATA: /data
  ORDEAL_PD: pd1:7451,pd2:7451,pd3:7451
services:
  pd1:
    <<: *node
    command: [pd, -id=1, "-listen=:7451", "-advertise=pd1:7451", "-clients=:7401", "-advertise-clients=pd1:7401"]
    environment: *cluster
    volumes: ["pd1:/data"]
    ports: ["127.0.0.1:7401:7401"]
  pd2:
    <<: *node
    command: [pd, -id=2, "-listen=:7451", "-advertise=pd2:7451", "-clients=:7401", "-advertise-clients=pd2:7401"]
    environment: *cluster
    volumes: ["pd2:/data"]
  pd3:
    <<: *node
    command: [pd, -id=3, "-listen=:7451", "-advertise=pd3:7451", "-clients=:7401", "-advertise-clients=pd3:7401"]
    environment: *cluster
    volumes: ["pd3:/data"]
  store1:
    <<: *node
    command: [store, -id=1, "-listen=:7461", "-advertise=store1:7461", "-clients=:7411", "-advertise-clients=store1:7411"]
    environment: *cluster
    volumes: ["store1:/data"]
  store2:
    <<: *node
    command: [store, -id=2, "-listen=:7461", "-advertise=store2:7461", "-clients=:7411", "-advertise-clients=store2:7411"]
    environment: *cluster
    volumes: ["store2:/data"]
  store3:
    <<: *node
    command: [store, -id=3, "-listen=:7461", "-advertise=store3:7461", "-clients=:7411", "-advertise-clients=store3:7411"]
    environment: *cluster
    volumes: ["store3:/data"]
volumes:
  pd1:
  pd2:
  pd3:
  store1:
  store2:
  store3:
