package spec_test

import (
	"log"

	"ordeal/harness/adapters/etcd"
	"ordeal/harness/adapters/spec"
	"ordeal/harness/process"
)

// A program of your own can combine a file with any client that is written in Go.
func ExampleLoad() {
	adapter, err := spec.Load("/src/mydb/ordeal.yaml", map[string]spec.Protocol{"mydb": spec.NewProtocol(etcd.NewClient)})
	if err != nil {
		log.Fatal(err)
	}
	process.Main(adapter)
}
