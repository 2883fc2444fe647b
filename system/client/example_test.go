package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"ordeal/system/client"
)

// This example creates a key unless it exists, and shows how to tell the errors of a write apart.
func Example() {
	// For a cluster that `ordeal up` has started, this is []string{"127.0.0.1:7401"}.
	pdMembers, stop := startCluster()
	defer stop()

	c, err := client.New(pdMembers, client.Options{Timeout: 2 * client.TimeoutDefault, CallsMax: 16})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	for _, owner := range []string{"alice", "bob"} {
		absent := client.Value{}
		swapped, seen, err := c.CompareAndSwap(context.Background(), []byte("owner"), absent, []byte(owner))
		switch {
		case errors.Is(err, client.ErrUnknown):
			fmt.Println("the write may have taken effect; read the key to find out")
		case errors.Is(err, client.ErrInvalid):
			fmt.Println("the key or the value is invalid, so a retry cannot help:", err)
		case err != nil:
			fmt.Println("the write had no effect:", err)
		case swapped:
			fmt.Println("created for", owner)
		default:
			fmt.Printf("already owned by %s\n", seen.Value)
		}
	}
	// Output:
	// created for alice
	// already owned by alice
}

// This example renames a key atomically. It needs a cluster that was started with -api=txn.
func ExampleClient_Transact() {
	c, err := client.New([]string{"127.0.0.1:7401"}, client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	from, to := []byte("draft"), []byte("final")
	err = c.Transact(context.Background(), [][]byte{from}, func(read []client.Value) ([]client.Write, error) {
		if !read[0].Found {
			return nil, errors.New("there is no draft")
		}
		return []client.Write{{Key: from, Delete: true}, {Key: to, Value: read[0].Value}}, nil
	})
	if errors.Is(err, client.ErrConflict) {
		fmt.Println("another transaction wrote one of the keys; try again")
	} else if err != nil {
		fmt.Println(err)
	}
}
