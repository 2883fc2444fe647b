package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
)

// overloadMemory is the figure of an overload that has a limit.
var overloadMemory = metric{name: "peak memory of a store, MiB", atMost: costRatioMax, relative: true}

const (
	// unreadGets is the number of gets whose responses are not read.
	unreadGets = 1500
	// unreadInterval is the time between two unread gets.
	unreadInterval = 25 * time.Millisecond
)

// unread measures the memory of a store whose client requests a large value again and again, and
// reads nothing. It fails unless another client can read that value afterward.
func (e *experiment) unread(ctx context.Context) error {
	key := func(n int) []byte { return numberedKey("large", n) }
	if err := e.bootstrap(ctx, storeOptions{}); err != nil {
		return err
	}
	if err := e.writeRange(ctx, key, 1 /* count */, valueBytesMax); err != nil {
		return err
	}
	conn, reqCtx, err := e.dialLeader(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	sending, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := conn.NewStream(sending, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true},
		"/tikvpb.Tikv/BatchCommands", grpc.MaxCallRecvMsgSize(math.MaxInt32))
	if err != nil {
		return err
	}

	get := &kvrpcpb.GetRequest{Context: reqCtx, Key: key(0), Version: math.MaxUint64}
	calls := []*tikvpb.BatchCommandsRequest_Request{wire.Wrap(&tikvpb.BatchCommandsRequest_Request{}, get)}
	go func() { // the store may block the sender
		due := time.Tick(unreadInterval)
		for id := range uint64(unreadGets) {
			if stream.SendMsg(&tikvpb.BatchCommandsRequest{Requests: calls, RequestIds: []uint64{id}}) != nil {
				return
			}
			<-due
		}
	}()
	if err := sleep(ctx, unreadGets*unreadInterval); err != nil {
		return err
	}

	_, otherErr := e.scanTxn(ctx, key(0), nil, 1 /* limit */)
	used, usageErr := usageOf(e.stores)
	e.record(overloadMemory, used.peakBytes/mib)
	first := &tikvpb.BatchCommandsResponse{}
	if err := errors.Join(otherErr, usageErr, stream.RecvMsg(first)); err != nil {
		return err
	}
	if wire.Size(first) < valueBytesMax {
		return fmt.Errorf("the gets did not return the value: %v", first)
	}
	return nil
}

// dialLeader connects to the leader of the first region, and returns the context for requests to it.
func (c *cluster) dialLeader(ctx context.Context) (*grpc.ClientConn, *kvrpcpb.Context, error) {
	plain := grpc.WithTransportCredentials(insecure.NewCredentials())
	pd, err := grpc.NewClient(c.pds[0].Clients, plain)
	if err != nil {
		return nil, nil, err
	}
	defer pd.Close()
	got := &pdpb.GetRegionResponse{}
	if err := pd.Invoke(ctx, "/pdpb.PD/GetRegion", &pdpb.GetRegionRequest{}, got); err != nil {
		return nil, nil, err
	}
	if got.GetLeader().GetStoreId() == 0 {
		return nil, nil, errors.New("the first region has no leader")
	}
	conn, err := grpc.NewClient(c.stores[got.GetLeader().GetStoreId()-1].Clients, plain)
	r := got.GetRegion()
	return conn, &kvrpcpb.Context{RegionId: r.GetId(), RegionEpoch: r.GetRegionEpoch(), Peer: got.GetLeader()}, err
}

func (e *experiment) largeWriters(ctx context.Context) error { return e.overload(ctx, "writers") }

func (e *experiment) largeBatchGets(ctx context.Context) error { return e.overload(ctx, "batch-gets") }

// overload measures the stores under a load of system/interop/overload. It fails if the load does,
// or causes an election.
func (e *experiment) overload(ctx context.Context, load string) error {
	program, err := e.findOverloadProgram(ctx)
	if err != nil {
		return err
	}
	if err := e.bootstrap(ctx, storeOptions{}); err != nil {
		return err
	}
	before, beforeErr := e.countElections()

	ctx, cancel := context.WithTimeout(ctx, e.deadline)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, append([]string{load}, e.pdAddresses()...)...)
	cmd.Stderr = os.Stderr
	begin := time.Now()
	if err = cmd.Run(); err != nil {
		err = fmt.Errorf("the load failed, or did not finish within %v: %w", e.deadline, err)
	}

	used, usageErr := usageOf(e.stores)
	after, afterErr := e.countElections()
	e.record(overloadMemory, used.peakBytes/mib)
	e.note("time, s", time.Since(begin).Seconds())
	e.note("CPU of the stores, s", used.cpuSeconds)
	e.note("elections", float64(after-before))
	if err == nil && after > before {
		err = errors.New("the load has caused elections")
	}
	return errors.Join(err, beforeErr, usageErr, afterErr)
}

// findOverloadProgram returns the executable of -overload, or builds one from the working copy.
func (e *experiment) findOverloadProgram(ctx context.Context) (string, error) {
	if e.overloadProgram != "" {
		return e.overloadProgram, nil
	}
	root, rootErr := findRepository(ctx)
	program, pathErr := filepath.Abs(filepath.Join(e.dir, "overload"))
	if err := errors.Join(rootErr, pathErr); err != nil {
		return "", err
	}
	build := exec.CommandContext(ctx, "go", "build", "-o", program, "./overload")
	build.Dir = filepath.Join(root, "system", "interop")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the load: %w: %s", err, out)
	}
	return program, nil
}

// countElections returns the number of elections in the stores' logs, except for the first one of
// each region, and those that complete a transfer of its leadership.
func (c *cluster) countElections() (count int, err error) {
	var all []logEntry
	for _, n := range c.stores {
		entries, err := readLog(n.LogPath())
		if err != nil {
			return 0, err
		}
		all = append(all, entries...)
	}
	slices.SortFunc(all, func(a, b logEntry) int { return a.Time.Compare(b.Time) })
	hasLeader := map[uint64]bool{}
	for _, entry := range all {
		switch entry.Message {
		case "elected":
			if hasLeader[entry.Region] {
				count++
			}
			hasLeader[entry.Region] = true
		case "transfer-leader", "leader-transfer": // a baseline may log the earlier name
			hasLeader[entry.Region] = false
		}
	}
	if len(hasLeader) == 0 {
		return 0, errors.New("the logs lack even the first election")
	}
	return count, nil
}
