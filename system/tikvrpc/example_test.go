package tikvrpc_test

import (
	"fmt"
	"log"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/system/tikvrpc"
)

// AppendBatch packs the responses to two calls into one BatchCommands message.
func Example() {
	responses := []tikvrpc.BatchResponse{
		{ID: 7, Response: &kvrpcpb.RawPutResponse{}},
		{ID: 8, Response: &kvrpcpb.RawGetResponse{Value: []byte("blue")}},
	}
	n, size := tikvrpc.NextBatch(responses)
	message := tikvrpc.AppendBatch(make([]byte, 0, size), responses[:n])

	var batch tikvpb.BatchCommandsResponse
	if err := proto.Unmarshal(message, &batch); err != nil {
		log.Fatal(err)
	}
	fmt.Println(n, batch.GetRequestIds(), string(batch.GetResponses()[1].GetRawGet().GetValue()))
	// Output: 2 [7 8] blue
}
