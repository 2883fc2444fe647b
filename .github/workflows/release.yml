# Publishes a release for each tag such as v0.1.0. CONTRIBUTING.md has the steps.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - name: Check that the module can be installed
        run: |
          if [[ $(go list -m) != *.* ]]; then
            echo "::error::the module has no public path: run tools/rename-module.sh"
            exit 1
          fi
      - name: Take the release notes from the changelog
        run: |
          awk -v tag="$GITHUB_REF_NAME" '/^## / { on = $2 == tag; next } on' CHANGELOG.md >"$RUNNER_TEMP/notes.md"
          if [[ ! -s $RUNNER_TEMP/notes.md ]]; then
            echo "::error::CHANGELOG.md has no section for $GITHUB_REF_NAME"
            exit 1
          fi
      - run: go run golang.org/x/vuln/cmd/govulncheck@latest ./...
      - run: bash .ci/run
      - run: go test -tags=long -timeout=20m -run=TestPublishedModule ./internal/lint
      - uses: goreleaser/goreleaser-action@v7
        with:
          version: "~> v2"
          args: release --clean --release-notes=${{ runner.temp }}/notes.md
        env:
          GITHUB_TOKEN: ${{ secrets.GITHUB_TOKEN }}
