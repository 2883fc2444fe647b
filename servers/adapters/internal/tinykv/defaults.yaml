# The keys that `protocol: tinykv` adds to an ordeal.yaml that lacks them. A key without a value is
# required.
name: tinykv
build:
start: $BIN -addr $HOST:20160 -scheduler $PROXY -path $DIR
# Regions have three replicas. The fourth store lets them move.
nodes: 4
# A store would split off empty regions forever if one value exceeded region_split_size.
value_bytes: 5000
services:
  scheduler:
    build:
    start: >
      $BIN -name $NAME -data-dir $DIR -client-urls http://$HOST:2379 -peer-urls http://$HOST:2380
      -initial-cluster ${scheduler $NAME=http://$HOST:2380} -config $DIR/scheduler.toml
    files:
      scheduler.toml: |
        [schedule]
        region-schedule-limit = $BALANCE_LIMIT
    faults: all
    settings:
      # The course's scheduler adds a region to the size of its stores with every update, and never
      # subtracts it. Even a correct balance-region may therefore move replicas forever.
      balance_limit: 0
client:
  port: 20160
  schedulers: ${scheduler $HOST:2379}
  region_size: $REGION_MAX_SIZE
  split_size: $REGION_SPLIT_SIZE
settings:
  # An election takes 10 to 20 ticks. A store disables a task whose interval is less than a tick.
  tick: {values: 100ms, constant: config.Config.RaftBaseTickInterval time.Duration}
  region_heartbeat: {values: 500ms, constant: config.Config.SchedulerHeartbeatTickInterval time.Duration}
  store_heartbeat: {values: 1s, constant: config.Config.SchedulerStoreHeartbeatTickInterval time.Duration}
  split_check: {values: 500ms, constant: config.Config.SplitRegionCheckTickInterval time.Duration}
  log_check: {values: 500ms, constant: config.Config.RaftLogGCTickInterval time.Duration}
  # A short log makes lagging replicas need snapshots.
  log_limit: {values: [default, 10..1000, 10..1000], constant: config.Config.RaftLogGcCountLimit uint64}
  region_split_size: {values: 8192, constant: runner.sizeSplitChecker.splitSize uint64}
  # A leader checks a region's size again only if SizeDiffHint has reached an eighth of this field. The
  # course's tests pass even if a solution never raises that hint, and its regions would then never split.
  size_hint: {values: 0, constant: config.Config.RegionSplitSize uint64}
  region_max_size: {values: 12288, constant: config.Config.RegionMaxSize uint64}
