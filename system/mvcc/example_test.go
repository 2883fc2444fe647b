package mvcc_test

import (
	"fmt"
	"log"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/system/mvcc"
)

// records is an in-memory mvcc.Reader.
type records map[string][]byte

func (r records) Read(key []byte) ([]byte, bool, error) {
	value, ok := r[string(key)]
	return value, ok, nil
}

// This example commits one transaction in two phases. A concurrent transaction that writes the same
// key then fails with a write conflict.
func Example() {
	data := records{}
	execute := func(request proto.Message) proto.Message {
		response, writes, err := mvcc.Execute(data, mvcc.Layout{InlineBytes: 512}, request)
		if err != nil {
			log.Fatal(err)
		}
		for _, w := range writes { // these commands produce only puts
			data[string(w.Key)] = w.Value
		}
		return response
	}
	key := []byte("k")
	prewrite := func(start uint64) []*kvrpcpb.KeyError {
		return execute(&kvrpcpb.PrewriteRequest{
			StartVersion: start, PrimaryLock: key,
			Mutations: []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Put, Key: key, Value: []byte("v")}},
		}).(*kvrpcpb.PrewriteResponse).GetErrors()
	}

	fmt.Println("prewrite errors:", len(prewrite(10)))
	execute(&kvrpcpb.CommitRequest{StartVersion: 10, CommitVersion: 20, Keys: [][]byte{key}})
	fmt.Println("conflict with commit at:", prewrite(15)[0].GetConflict().GetConflictCommitTs())
	// Output:
	// prewrite errors: 0
	// conflict with commit at: 20
}
