package tikvrpc

import (
	"context"
	"fmt"
	"time"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/system/internal/pdleader"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// LeaderTimeout is the timeout for a call to PD, including the search for its leader.
	LeaderTimeout = 3 * time.Second
	// MemberTimeout is the timeout for one member's response.
	MemberTimeout = time.Second
	// RetryDelay is the delay after all members have been tried without success.
	RetryDelay = 20 * time.Millisecond
)

// CallLeader sends a request to the PD leader, and returns the response and the leader's node. It
// starts with the given member, and searches for the leader for up to LeaderTimeout.
//
// members is called after each failed attempt, so the search follows membership changes. An attempt
// that timed out is repeated, so the leader may execute the request more than once.
func CallLeader(
	ctx context.Context, p world.Proc, first world.NodeID, members func() []world.Addr, req *ordealpb.PDRequest,
) (*ordealpb.PDResponse, world.NodeID, error) {
	end := p.Now().Add(LeaderTimeout)
	finder := pdleader.New([]world.Addr{{Node: first}})
	tries := 0
	for {
		at := finder.Leader().Node
		resp, err := CallMember(p, at, req)
		notLeader := resp.GetNotLeader()
		if err == nil && notLeader == nil {
			return resp, at, nil
		}
		if err == nil {
			err = fmt.Errorf("placement driver member %d is not the leader", at)
		}
		if p.Now() >= end || ctx.Err() != nil {
			return nil, 0, fmt.Errorf("no placement driver leader responded; last error: %w", err)
		}

		finder.SetMembers(members())
		if known := finder.Follow(notLeader.GetLeader()); !known {
			finder.Next(world.Addr{Node: at})
		}
		tries++
		if tries%len(finder.Members()) == 0 {
			p.Sleep(RetryDelay)
		}
	}
}

// CallMember sends a request to one PD member, with a timeout of MemberTimeout. A NotLeader
// response is not an error.
func CallMember(p world.Proc, id world.NodeID, req *ordealpb.PDRequest) (*ordealpb.PDResponse, error) {
	resp, err := kvclient.ProcCaller(p).CallPD(world.Addr{Node: id}, req, MemberTimeout)
	if err != nil {
		return nil, fmt.Errorf("placement driver member %d: %w", id, err)
	}
	return resp, nil
}
