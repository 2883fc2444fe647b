// Package tinykv is the client for TinyKV, the key-value store that the students of PingCAP's course
// of that name complete. An ordeal.yaml that selects it needs to name only the two programs; see
// defaults.yaml.
//
// TinyKV has no administrative calls. Its stores take orders only from the responses to their region
// heartbeats, so they reach the scheduler through a proxy that adds Ordeal's orders to those responses.
// A region is split by writing to it until it exceeds the maximum size.
package tinykv

import (
	_ "embed"
	"errors"
	"fmt"
	"strings"

	"ordeal/servers/adapters/spec"
)

//go:embed defaults.yaml
var defaults string

// Protocol is the client that `protocol: tinykv` selects.
var Protocol = spec.NewProtocol("tinykv", newClient).Defaults(defaults).Variable("PROXY", proxyAddresses)

// These must match defaults.yaml.
const (
	storePort        = 20160
	schedulerPort    = 2379
	schedulerService = "scheduler"
)

const (
	// splitSizeMin leaves room for a filler and its key.
	splitSizeMin = fillerSize + 100
	// regionSizeMax bounds the option region_size, and so the writes of a split.
	regionSizeMax = 64 * fillerSize
)

// options holds the keys of the client.
type options struct {
	// Schedulers lists the addresses of the schedulers, with commas. The client looks up regions
	// there.
	//
	// Default: port 2379 of each node of the service `scheduler`
	// Example: $SCHEDULER:2379
	Schedulers string `yaml:"schedulers"`
	// RegionSize is the size in bytes above which the stores split a region, at most 262144. To
	// cause a split, Ordeal writes this much to a region.
	//
	// Default: the setting `region_max_size`
	// Example: 16384
	RegionSize int `yaml:"region_size"`
	// SplitSize is the size in bytes of the first part of a region that is split, at least 4196. The
	// client refuses to write a larger pair, because a store would split off empty regions forever.
	//
	// Default: the setting `region_split_size`
	// Example: 8192
	SplitSize int `yaml:"split_size"`
}

// newClient returns a client that is assigned to the store at address. It performs no I/O.
func newClient(address string, o options) (*client, error) {
	if o.Schedulers == "" {
		return nil, errors.New("schedulers: want addresses, such as $SCHEDULER:2379")
	}
	if o.RegionSize < 1 || o.RegionSize > regionSizeMax {
		return nil, fmt.Errorf("region_size: want 1 to %d; it follows the setting region_max_size", regionSizeMax)
	}
	if o.SplitSize < splitSizeMin || o.SplitSize > o.RegionSize {
		return nil, fmt.Errorf("split_size: want %d to %d, which is region_size; it follows the setting region_split_size",
			splitSizeMin, o.RegionSize)
	}
	conns := connections{}
	return &client{
		address:    address,
		regionSize: o.RegionSize,
		splitSize:  o.SplitSize,
		conns:      conns,
		scheduler:  &schedulerClient{conns: conns, addresses: strings.Split(o.Schedulers, ",")},
	}, nil
}
