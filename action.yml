name: Ordeal
description: Test a server under faults with `ordeal test`, and upload the reports
inputs:
  system:
    description: The directory with the ordeal.yaml, another YAML file, or a bundled system
    default: .
  args:
    description: Flags of `ordeal test`, separated by white space, such as -for=10m -until-fail
    default: ""
  base:
    description: >-
      A commit, a branch or a tag whose failures do not fail the job; "none" turns this off. The default is the
      base of the pull request if Ordeal builds the server from this repository.
    default: ""
  go-version:
    description: The version of Go that builds Ordeal and a server in Go
    default: "1.27"
  artifact:
    description: The name of the artifact with the reports, which must be unique within a workflow run
    default: ordeal-reports
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v7
      with:
        go-version: ${{ inputs.go-version }}
        check-latest: true
    - name: Build Ordeal
      shell: bash
      run: go -C "$GITHUB_ACTION_PATH" build -buildvcs=false -o "$RUNNER_TEMP/ordeal" ./cmd/ordeal
    - name: Test
      shell: bash
      env:
        GOTOOLCHAIN: auto # setup-go sets it to local, but the server may need a newer Go
        SYSTEM: ${{ inputs.system }}
        ARGS: ${{ inputs.args }}
        BASE: ${{ inputs.base }}
        PULL_BASE: ${{ github.event.pull_request.base.sha }}
        OUT: ${{ runner.temp }}/${{ inputs.artifact }}
      run: |
        if [[ -f ./$SYSTEM/ordeal.yaml ]]; then
          SYSTEM=./$SYSTEM # a bare name would select a bundled system
        fi
        file=$SYSTEM
        if [[ -d $SYSTEM ]]; then
          file=$SYSTEM/ordeal.yaml
        fi
        if [[ -z $BASE && -f $file ]] && grep -q '^build:' "$file" && ! grep -q 'module:' "$file"; then
          BASE=$PULL_BASE
        fi
        base=()
        if [[ -n $BASE && $BASE != none && $ARGS != *upgrade-to* ]]; then
          # actions/checkout fetches only one commit.
          if ! git cat-file -e "$BASE^{commit}" 2>/dev/null; then
            git fetch --no-tags --depth=1 origin "${BASE#origin/}"
            BASE=$(git rev-parse FETCH_HEAD)
          fi
          base=(-base="$BASE")
        fi
        set -f # ARGS is split into words, but not expanded
        "$RUNNER_TEMP/ordeal" test "$SYSTEM" -out="$OUT" -junit="$OUT/junit.xml" "${base[@]}" $ARGS
    - uses: actions/upload-artifact@v7
      if: ${{ !cancelled() }}
      with:
        name: ${{ inputs.artifact }}
        # The excluded files may hold secrets.
        path: |
          ${{ runner.temp }}/${{ inputs.artifact }}
          !${{ runner.temp }}/${{ inputs.artifact }}/**/private.json
          !${{ runner.temp }}/${{ inputs.artifact }}/**/nodes/**
