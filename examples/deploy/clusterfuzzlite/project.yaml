language: go
fuzzing_engines: [libfuzzer]
sanitizers: [address]
