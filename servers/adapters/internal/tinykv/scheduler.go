package tinykv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// urlPrefix precedes the address of a scheduler in its URL.
const urlPrefix = "http://"

// schedulerClient calls the leader of the schedulers.
type schedulerClient struct {
	conns connections
	// addresses lists all schedulers.
	addresses []string
	// leader is the address of the leader, or "" if it must be looked up.
	leader string
	// cluster is the ID that requests must carry. It is known whenever leader is.
	cluster uint64
	// stores is the latest list of stores. A store keeps its ID and its address.
	stores []store
}

// members returns the schedulers and their leader, as the scheduler at address knows them.
func (s *schedulerClient) members(ctx context.Context, address string) (membersResponse, error) {
	var response membersResponse
	err := s.conns.call(ctx, address, getMembers, schedulerRequest{}, &response)
	return response, err
}

// leaderAddress returns the address of the leader, or "" if there is none.
func (r membersResponse) leaderAddress() string {
	if r.Leader == nil || len(r.Leader.ClientURLs) == 0 {
		return ""
	}
	return strings.TrimPrefix(r.Leader.ClientURLs[0], urlPrefix)
}

// findLeader asks the schedulers in turn, until one knows the leader. They share the time until the
// deadline, so that one that does not respond cannot use it up.
func (s *schedulerClient) findLeader(ctx context.Context) (err error) {
	for i, address := range s.addresses {
		share := lookupTimeout
		if deadline, ok := ctx.Deadline(); ok {
			share = time.Until(deadline) / time.Duration(len(s.addresses)-i)
		}
		attempt, cancel := context.WithTimeout(ctx, share)
		var response membersResponse
		response, err = s.members(attempt, address)
		cancel()
		if s.leader = response.leaderAddress(); s.leader != "" {
			s.cluster = response.Header.Cluster
			return nil
		}
	}
	return cmp.Or(err, errors.New("no leader"))
}

// call makes a call of the leader. key is "" unless the method needs one.
func (s *schedulerClient) call(ctx context.Context, method, key string, response any) error {
	if s.leader == "" {
		if err := s.findLeader(ctx); err != nil {
			return fmt.Errorf("scheduler: %w", err)
		}
	}
	var data encoded
	request := schedulerRequest{Header: header{Cluster: s.cluster}, Key: key}
	if err := s.conns.call(ctx, s.leader, method, request, &data); err != nil {
		s.leader = ""
		return fmt.Errorf("scheduler: %w", err)
	}
	var common headerResponse
	if err := errors.Join(decode(data, &common), decode(data, response)); err != nil {
		return fmt.Errorf("scheduler: %w", err)
	}
	if refusal := common.Header.Error; refusal != nil {
		return fmt.Errorf("scheduler: error %d: %s", refusal.Kind, refusal.Message)
	}
	return nil
}

// findStore returns the store for which match returns true. It fetches the list of stores only if
// the previous list has none. name describes the store in the error.
func (s *schedulerClient) findStore(ctx context.Context, name any, match func(store) bool) (store, error) {
	if !slices.ContainsFunc(s.stores, match) {
		var response storesResponse
		if err := s.call(ctx, getAllStores, "", &response); err != nil {
			return store{}, err
		}
		s.stores = response.Stores
	}
	i := slices.IndexFunc(s.stores, match)
	if i < 0 {
		return store{}, fmt.Errorf("scheduler: unknown store %v", name)
	}
	return s.stores[i], nil
}

// addressOf returns the address of the store with the given ID.
func (s *schedulerClient) addressOf(ctx context.Context, id uint64) (string, error) {
	found, err := s.findStore(ctx, id, func(s store) bool { return s.ID == id })
	return found.Address, err
}

// storeAt returns the ID of the store with the given address.
func (s *schedulerClient) storeAt(ctx context.Context, address string) (uint64, error) {
	found, err := s.findStore(ctx, address, func(s store) bool { return s.Address == address })
	return found.ID, err
}
