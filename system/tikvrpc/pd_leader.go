package tikvrpc

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/ordealpb"
	"ordeal/system/internal/pdleader"
	"ordeal/world"
)

const (
	// LeaderMax is how long PD may take for one call, and MemberMax how long one member may take to answer.
	LeaderMax, MemberMax = 3 * time.Second, time.Second
	// AskAgain is the pause after all members were asked in vain.
	AskAgain = 20 * time.Millisecond
)

// AskLeader asks the member of PD that leads, and says which one that was. It begins with first, and looks for the leader as
// long as it takes, within LeaderMax.
func AskLeader(ctx context.Context, p world.Proc, first world.NodeID, members func() []world.Addr, req *ordealpb.PDRequest) (
	*ordealpb.PDResponse, world.NodeID, error,
) {
	end := p.Now().Add(LeaderMax)
	finder, tries := pdleader.New([]world.Addr{{Node: first}}), 0
	for {
		at := finder.Leader().Node
		resp, err := AskMember(p, at, req)
		no := resp.GetNotLeader()
		if err == nil && no == nil {
			return resp, at, nil
		}
		if err == nil {
			err = fmt.Errorf("member %d of the placement driver does not lead", at)
		}
		if p.Now() >= end || ctx.Err() != nil {
			return nil, 0, fmt.Errorf("the placement driver has no leader that answers; the last error: %w", err)
		}
		finder.Use(members())
		if !finder.Follow(no.GetLeader()) {
			finder.Next(world.Addr{Node: at})
		}
		if tries++; tries%len(finder.Members()) == 0 {
			p.Sleep(AskAgain)
		}
	}
}

// AskMember asks one member of PD.
func AskMember(p world.Proc, id world.NodeID, req *ordealpb.PDRequest) (*ordealpb.PDResponse, error) {
	payload, err := proto.Marshal(req)
	if err != nil {
		return nil, err
	}
	reply, err := p.Call(world.Addr{Node: id}, payload, MemberMax)
	if err != nil {
		return nil, fmt.Errorf("member %d of the placement driver: %w", id, err)
	}
	resp := &ordealpb.PDResponse{}
	return resp, proto.Unmarshal(reply, resp)
}
