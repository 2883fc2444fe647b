package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"ordeal/system/client"
)

// This example creates a key unless it exists. It needs a cluster, such as one started by
// `ordeal up`.
func Example() {
	c, err := client.New([]string{"127.0.0.1:7401"}, client.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	absent := client.Value{}
	swapped, seen, err := c.CompareAndSwap(context.Background(), []byte("owner"), absent, []byte("me"))
	switch {
	case errors.Is(err, client.ErrUnknown):
		fmt.Println("the write may have taken effect; read the key to find out")
	case err != nil:
		fmt.Println("the write had no effect:", err)
	case swapped:
		fmt.Println("created")
	default:
		fmt.Printf("already owned by %s\n", seen.Value)
	}
}
