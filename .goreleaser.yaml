# Builds the archives of a release; see .github/workflows/release.yml.
version: 2
project_name: ordeal
builds:
  - main: ./cmd/ordeal
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    # The go command records the tag as the version.
    ldflags: [-s -w]
    goos: [linux, darwin]
    goarch: [amd64, arm64]
archives:
  - formats: [tar.gz]
    files: [README.md, CHANGELOG.md, LICENSE, NOTICE, docs, examples/raftd]
checksum:
  name_template: checksums.txt
