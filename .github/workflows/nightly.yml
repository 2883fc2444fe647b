# The searches that are too long for ci.yml. Each shard of "seeds" has its own seeds and uploads its
# state and its failures; "merge" combines them into one page, JUnit file and result. The cache keeps
# the shards' states and the fuzzing corpus between nights. A failing input is uploaded, to be committed to
# testdata/fuzz with the fix.
name: nightly
on:
  schedule:
    - cron: "0 20 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  seeds:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        shard: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      # Raise the number after "state" in all three keys when the command's flags or their defaults change.
      - uses: actions/cache/restore@v5
        with:
          path: out/nightly/shard-${{ matrix.shard }}
          key: state2-${{ matrix.shard }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: state2-${{ matrix.shard }}-
      # The seeds also choose the cluster: some add stores, and some have 1,000 regions.
      # Checking the failures of earlier nights takes up to a quarter of -for in addition.
      - run: go run -buildvcs=true ./cmd/ordeal nightly -cover -for=4h20m -shard=${{ matrix.shard }}/10 -id=$GITHUB_RUN_ID
      # The plain cache action would not save the state of a night with a failure.
      - uses: actions/cache/save@v5
        if: always()
        with:
          path: out/nightly/shard-${{ matrix.shard }}
          key: state2-${{ matrix.shard }}-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: shard-${{ matrix.shard }}
          path: out/nightly/shard-${{ matrix.shard }}
  merge:
    needs: seeds
    if: always()
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - uses: actions/download-artifact@v8
        with:
          pattern: shard-*
          path: out/nightly
      - run: go run -buildvcs=true ./cmd/ordeal nightly -merge -id=$GITHUB_RUN_ID
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: nightly
          path: out/nightly
  long-tests:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: bash .ci/run long
  slurm:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: sudo env "PATH=$PATH" bash tools/slurm-check.sh
  # Correct servers on common storage engines; see servers/testdata/engines.
  engines:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: go test -C servers/testdata/engines -timeout=170m -v -seed=$(date +%Y%m%d)00000
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: engines
          path: out/engines/**/summary.json
  # Every form of every fault on every built-in system.
  fault-usages:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: bash tools/fault-usages.sh
  bugs:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: SEED=$(date +%Y%m%d)00000 bash tools/bug-bench.sh
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: bug-bench
          path: |
            out/bug-bench
            !out/bug-bench/**/private.json
  # Many mutants are harmless, so a miss does not fail the job. Its log lists them for reading.
  mutants:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: go -C tools run ./mutate -draw="$(date +%Y%m%d)"
  # The artifact is the page with the new table, to be committed. The runs are not uploaded, because
  # some of them crash the server.
  real-bugs:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: SEED=$((RANDOM * 100000 + 1)) bash tools/real-bugs.sh
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: real-bugs
          path: docs/measurements.md
  # Rolling upgrades of the store, from the oldest version that it supports. The last step checks that
  # such runs detect a change without a new version.
  upgrade:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: bash tools/upgrade-oldest.sh -simulated -workload=register,txn -seed=$(date +%Y%m%d)00000 -for=1h -keep=0 -out=out/upgrade/simulated
      - run: bash tools/upgrade-oldest.sh -workload=register,txn -seed=$(date +%Y%m%d)00000 -keep=0 -out=out/upgrade/real
      - run: bash tools/upgrade-check.sh
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: upgrade
          path: |
            out/upgrade*
            !out/upgrade*/**/private.json
  # Transactions through TiKV's Go client; see docs/systems/README.md.
  client-go:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        simulated: [true, false]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: bash tools/client-go.sh -simulated=${{ matrix.simulated }} -for=1h -keep=0 -v
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: client-go-${{ strategy.job-index }}
          path: |
            out/client-go
            !out/client-go/**/private.json
  # Real processes with the default settings and regions of real size; see tools/bench/README.md.
  real-size:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        flags:
          - -scenarios=fill,grow,puts,small-puts
          # Each byte takes about five on the disk, and a hosted runner promises only 14 GB.
          - -scenarios=lifecycle -lifecycle-size=2GiB -value-size=32KiB
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: bash tools/real-size.sh ${{ matrix.flags }}
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: real-size-${{ strategy.job-index }}
          path: out/real-size
  fuzz:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - {package: ./checker, target: FuzzHistory}
          - {package: ./checker, target: FuzzJSONL}
          - {package: ./checker/formats, target: FuzzEDN}
          - {package: ./nemesis, target: FuzzParseSchedule}
          - {package: ./pd, target: FuzzStep}
          - {package: ./internal/kv/engine, target: FuzzKeys}
          - {package: ./internal/kv/engine/wal, target: FuzzRecovery}
          - {package: ./internal/kv/proto/region, target: FuzzKeys}
          - {package: ./system/store, target: FuzzPacket}
          - {package: ./system/store, target: FuzzRequest}
          - {package: ./servers/adapters/internal/etcd, target: FuzzResponseError}
          - {package: ./servers/adapters/internal/zookeeper, target: FuzzFrames}
          - {package: ./system/mvcc, target: FuzzEncode}
          - {package: ./system/tikvrpc, target: FuzzBatch}
          - {package: ./system/backup, target: FuzzFile}
          - {package: ./system/backup, target: FuzzPairs}
          - {package: ./cluster/simtest, target: FuzzSchedule}
          - {package: ./cluster/simtest, target: FuzzSummary}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - uses: actions/cache@v5
        with:
          path: ~/.cache/go-build/fuzz
          key: fuzz-${{ matrix.package }}-${{ matrix.target }}-${{ github.run_id }}
          restore-keys: fuzz-${{ matrix.package }}-${{ matrix.target }}-
      - run: go test ${{ matrix.package }} -run=^$ -fuzz=^${{ matrix.target }}$ -fuzztime=1h -fuzzminimizetime=10x
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: fuzz-${{ matrix.target }}-${{ strategy.job-index }}
          path: ${{ matrix.package }}/testdata/fuzz
