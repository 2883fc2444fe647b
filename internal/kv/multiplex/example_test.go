package multiplex_test

import (
	"fmt"

	"ordeal/internal/kv/multiplex"
	"ordeal/internal/kv/proto/pdpb"
)

// Two callers share one request to PD, and each gets its own timestamp.
func Example() {
	var timestamps multiplex.Timestamps[struct{}]
	_, first := timestamps.Join()
	_, second := timestamps.Join()

	round, req := timestamps.Begin(nil)
	fmt.Println("requested:", req.GetCount())
	// PD responds with the last timestamp of the batch.
	round.Resp.Timestamp = &pdpb.Timestamp{Physical: 1000, Logical: 8}

	for _, caller := range []uint32{first, second} {
		var resp pdpb.TsoResponse
		err := round.Share(caller, &resp)
		fmt.Println(resp.GetTimestamp().GetPhysical(), resp.GetTimestamp().GetLogical(), err)
	}
	// Output:
	// requested: 2
	// 1000 8 <nil>
	// 1000 7 <nil>
}
