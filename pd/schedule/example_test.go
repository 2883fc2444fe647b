package schedule_test

import (
	"errors"
	"fmt"
	"log"
	"time"

	"ordeal/internal/kv/proto/pdpb"
	"ordeal/pd/core"
	"ordeal/pd/internal/pdtest"
	"ordeal/pd/schedule"
)

// The replica checker plans a third peer for a region, and the controller turns the plan into a
// command for the region's leader.
func Example() {
	c := core.NewCluster(core.Liveness{DisconnectAfter: time.Second, DownAfter: time.Minute})
	r := pdtest.MustRegion("r1 [,) v1 c2 {s1:11,s2:12} leader=1 term=1")
	_, err := c.ProcessHeartbeat(r)
	for id := uint64(1); id <= 3; id++ {
		err = errors.Join(err, c.PutStore(pdtest.Store(id), 0),
			c.HeartbeatStore(&pdpb.StoreStats{StoreId: id}, 0))
	}
	if err != nil {
		log.Fatal(err)
	}

	ctl := schedule.NewController(schedule.Limits{OperatorsMax: 1, OperatorsPerStoreMax: 1})
	view := c.View(0)
	op := schedule.CheckReplicas(schedule.Input{
		Snapshot: view,
		Running:  ctl.Running(view),
		NextID:   func() uint64 { return 13 },
		Replicas: 3,
		Timeout:  time.Minute,
	}, r)
	fmt.Println(op)

	if reason := ctl.Add(op); reason != "" {
		log.Fatal(reason)
	}
	cmd, _ := ctl.Dispatch(view, r)
	fmt.Println(pdtest.FormatCommand(cmd))
	// Output:
	// r1 replica (2 of 3 peers): add s3:13
	// r1 v1 c2 to s1:11: AddLearnerNode s3:13
}
