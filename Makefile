# Shorthands for the usual commands; see CONTRIBUTING.md.

.PHONY: build test lint check nightly

# Builds ./ordeal.
build:
	go build ./cmd/ordeal

# Runs the quick tests.
test:
	go test ./...

# Checks the rules of this repository and the links of the manual.
lint:
	go vet ./...
	go test ./internal/lint

# Runs everything that CI runs for a change.
check:
	bash .ci/run

# Runs the long form of CI, which takes hours.
nightly:
	bash .ci/run long
