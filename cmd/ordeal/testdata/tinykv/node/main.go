// Node is a stand-in for both programs of a correct TinyKV. It has no Raft: the scheduler holds all data
// and all regions, and the stores forward their requests and orders to it. Regions split by size, as in
// TinyKV. The test adds the files with the messages and their codec from package tinykv.
package main

import (
	"log"
	"net"
	"os"
	"slices"
	"strings"

	"google.golang.org/grpc"
)

// The calls that only the stand-in has, from a store to the scheduler.
const (
	register     = "/fake/Register"
	applyOrder   = "/fake/ApplyOrder"
	checkForSize = "/fake/CheckForSize"
)

// storeRequest is the request of register and checkForSize.
type storeRequest struct {
	Address   string `field:"1"`
	SplitSize uint64 `field:"2"`
	MaxSize   uint64 `field:"3"`
}

func main() {
	var address string
	var handler grpc.StreamHandler
	if url := flag("-client-urls"); url != "" {
		address = strings.TrimPrefix(url, "http://")
		handler = openScheduler(url).handle
	} else {
		address = flag("-addr")
		handler = startStore(address, flag("-scheduler")).handle
	}
	listener, err := net.Listen("tcp", address)
	check(err)
	check(grpc.NewServer(grpc.ForceServerCodec(codec{}), grpc.UnknownServiceHandler(handler)).Serve(listener))
}

// flag returns the value of a flag, or "".
func flag(name string) string {
	if i := slices.Index(os.Args, name); i >= 0 {
		return os.Args[i+1]
	}
	return ""
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
