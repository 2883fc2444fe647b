package spec_test

import (
	"log"

	"ordeal/harness/adapters/etcd"
	"ordeal/harness/adapters/spec"
	"ordeal/harness/process"
)

// A program of your own can combine a file with any client that is written in Go; see NewProtocol.
func ExampleLoad() {
	adapter, err := spec.Load("/src/mydb/ordeal.yaml", etcd.Protocol)
	if err != nil {
		log.Fatal(err)
	}
	process.Main(adapter)
}
