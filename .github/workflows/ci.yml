# Runs the gate, .ci/run, on every push to main and on every pull request. Two shorter jobs run the
# README's commands on macOS and on linux/arm64.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # tools/apidiff.sh needs the tag of the last release
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: bash .ci/run
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: out
          path: |
            out
            !out/bin
            !out/**/private.json
  macos:
    runs-on: macos-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: go run ./cmd/ordeal run -nemesis=all
      - run: go test ./workloads -nemesis=all
      - run: go test ./...
  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - run: go run ./cmd/ordeal run -nemesis=all
      - run: go test ./workloads -nemesis=all
      - run: bash tools/arm64.sh
