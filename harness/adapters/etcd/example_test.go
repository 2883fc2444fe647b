package etcd_test

import (
	"fmt"

	"ordeal/harness/adapters/etcd"
	"ordeal/harness/process"
	"ordeal/workloads"
)

// Pass the adapter to process.Main to build a test program. Its read modes are the values of -read.
func ExampleNew() {
	for _, mode := range etcd.New().(process.Reads).Reads() {
		fmt.Println(mode.Name)
	}
	// Output:
	// linearizable
	// serializable
}

// The client connects on its first call. The kubernetes dialect suits servers such as kine.
func ExampleNewClient() {
	client, err := etcd.NewClient("localhost:2379", etcd.ClientOptions{Dialect: "kubernetes"})
	if err != nil {
		panic(err)
	}
	defer client.Close()
	_, watches := client.(workloads.Watches)
	fmt.Println("watches:", watches)
	// Output: watches: false
}
