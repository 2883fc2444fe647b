# Shorthands for the usual commands; see CONTRIBUTING.md.

.PHONY: build test lint docs check nightly

# Builds ./ordeal.
build:
	go build ./cmd/ordeal

# Runs the quick tests.
test:
	go test ./...

# Runs staticcheck and vet, and checks the rules of this repository and the links of the manual.
lint:
	go -C tools build -o ../out/bin/ ./analyze
	out/bin/analyze ./...
	go test ./internal/lint

# Rewrites the generated parts of the manual, the schema of ordeal.yaml, and the list of the
# store's checks.
docs:
	go test -vet=off -run='Page$$|^TestGenerated(Reference|Schema|StoreChecks)$$' \
		./cmd/ordeal ./internal/lint ./nemesis/catalog ./servers/adapters/spec ./workloads -rewrite

# Runs everything that CI runs for a change.
check:
	bash .ci/run

# Runs the long form of CI, which takes hours.
nightly:
	bash .ci/run long
