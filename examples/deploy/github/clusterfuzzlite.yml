# Runs the fuzz targets with ClusterFuzzLite. Copy this file to .github/workflows, and the directory
# examples/deploy/clusterfuzzlite to .clusterfuzzlite.
name: ClusterFuzzLite
on:
  schedule:
    - cron: "0 3 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  batch:
    runs-on: ubuntu-latest
    steps:
      - uses: google/clusterfuzzlite/actions/build_fuzzers@v1
        with:
          language: go
      - uses: google/clusterfuzzlite/actions/run_fuzzers@v1
        with:
          github-token: ${{ secrets.GITHUB_TOKEN }}
          fuzz-seconds: 14400
          mode: batch
          output-sarif: true
