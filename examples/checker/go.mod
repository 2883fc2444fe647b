module example.com/checker

go 1.27.0

require (
	github.com/anishathalye/porcupine v1.3.1
	ordeal v0.0.0
)

require (
	github.com/agnivade/levenshtein v1.2.2 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
)

replace ordeal => ../..
