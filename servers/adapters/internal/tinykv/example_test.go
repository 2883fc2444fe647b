package tinykv_test

import (
	"fmt"
	"log"
	"os"
	"path/filepath"

	"ordeal/servers"
	"ordeal/servers/adapters/internal/tinykv"
	"ordeal/servers/adapters/spec"
)

// The protocol completes a file that names only the two programs.
func Example() {
	dir, err := os.MkdirTemp("", "tinykv")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "ordeal.yaml")
	const file = `
build: example.com/store
services: {scheduler: {build: example.com/scheduler}}
client: {protocol: tinykv}
`
	if err := os.WriteFile(path, []byte(file), 0o644); err != nil {
		log.Fatal(err)
	}
	adapter, err := spec.Load(path, tinykv.Protocol)
	if err != nil {
		log.Fatal(err)
	}
	shards, _ := servers.As[servers.Shards](adapter)
	fmt.Println(adapter.Traits().Nodes, "stores:", shards.Sharding().Roles)
	// Output: 4 stores: [transfer add-replica remove-replica split]
}
