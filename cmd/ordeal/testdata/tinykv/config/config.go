// Package config has the fields of TinyKV's configuration that Ordeal's defaults replace.
package config

import "time"

// Config holds the settings of a store.
type Config struct {
	RaftBaseTickInterval                time.Duration
	SchedulerHeartbeatTickInterval      time.Duration
	SchedulerStoreHeartbeatTickInterval time.Duration
	SplitRegionCheckTickInterval        time.Duration
	RaftLogGCTickInterval               time.Duration
	RaftLogGcCountLimit                 uint64
	RegionSplitSize                     uint64
	RegionMaxSize                       uint64
}

// Default returns settings under which no region would split during a run.
func Default() *Config {
	return &Config{
		RaftBaseTickInterval:                time.Second,
		SchedulerHeartbeatTickInterval:      time.Minute,
		SchedulerStoreHeartbeatTickInterval: time.Minute,
		SplitRegionCheckTickInterval:        time.Minute,
		RaftLogGCTickInterval:               time.Minute,
		RaftLogGcCountLimit:                 100_000,
		RegionSplitSize:                     1 << 26,
		RegionMaxSize:                       1 << 27,
	}
}
