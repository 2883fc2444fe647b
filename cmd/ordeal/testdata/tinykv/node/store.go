package main

import (
	"context"
	"math"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"tinykv/config"
	"tinykv/runner"
)

// sizeDiffHint is the amount by which a region is known to have grown. Like most solutions, this one never
// raises it.
const sizeDiffHint = 0

// storeServer has no state of its own.
type storeServer struct {
	config    *config.Config
	address   string
	scheduler *grpc.ClientConn
}

// startStore starts the periodic work of a store.
func startStore(address, scheduler string) *storeServer {
	conn, err := grpc.NewClient("passthrough:///"+scheduler,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(codec{})),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: time.Second, Multiplier: 1, MaxDelay: time.Second},
			MinConnectTimeout: time.Second,
		}))
	check(err)
	s := &storeServer{config: config.Default(), address: address, scheduler: conn}
	go func() {
		for ; ; time.Sleep(s.config.SchedulerHeartbeatTickInterval) {
			_ = s.heartbeat() // the next one retries
		}
	}()
	return s
}

// handle forwards a request of a client.
func (s *storeServer) handle(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	if method != rawGet && method != rawPut && method != rawDelete {
		return status.Error(codes.Unimplemented, method)
	}
	var request, response encoded
	if err := stream.RecvMsg(&request); err != nil {
		return err
	}
	if err := s.scheduler.Invoke(stream.Context(), method, request, &response); err != nil {
		return err
	}
	return stream.SendMsg(response)
}

// heartbeat lets the regions that the store leads split, reports them, and follows the orders for them.
func (s *storeServer) heartbeat() error {
	ctx, cancel := context.WithTimeout(context.Background(), s.config.SchedulerHeartbeatTickInterval)
	defer cancel()
	splitSize := runner.SplitSize(s.config.RegionSplitSize)
	self := storeRequest{Address: s.address, SplitSize: splitSize, MaxSize: math.MaxInt64}
	if sizeDiffHint >= s.config.RegionSplitSize/8 { // otherwise TinyKV does not check the sizes
		self.MaxSize = s.config.RegionMaxSize
	}
	var led regionsResponse
	if err := s.scheduler.Invoke(ctx, register, self, new(encoded)); err != nil {
		return err
	}
	if err := s.scheduler.Invoke(ctx, checkForSize, self, &led); err != nil {
		return err
	}
	stream, err := s.scheduler.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, regionHeartbeat)
	for i := 0; err == nil && i < len(led.Regions); i++ {
		err = stream.SendMsg(regionStatus{Region: led.Regions[i], Leader: led.Leaders[i]})
	}
	for err == nil {
		var order encoded
		if err = stream.RecvMsg(&order); err == nil {
			err = s.scheduler.Invoke(ctx, applyOrder, order, new(encoded))
		}
	}
	return err
}
