# Set the repository variable URL_OF_ORDEAL to the URL of your team's clone of Ordeal.
name: ordeal
on: [push, pull_request]
jobs:
  faults:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: stable}
      - name: Install Ordeal
        run: |
          git clone --depth=1 "$REPOSITORY" "$RUNNER_TEMP/ordeal"
          go -C "$RUNNER_TEMP/ordeal" install ./cmd/ordeal
        env: {REPOSITORY: "${{ vars.URL_OF_ORDEAL }}"}
      - name: Test with new seeds
        run: go test ./faulttest -count=1 -timeout=1h
        env: {ORDEAL_FLAGS: "-seed=${{ github.run_number }}000"}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: ordeal
          path: |
            faulttest/out
            !**/private.json
            !**/nodes/**
