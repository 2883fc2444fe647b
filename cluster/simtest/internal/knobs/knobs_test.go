package knobs

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestBufferLimitDistribution checks that every buffer limit is tiny in some runs and has its
// default value in others.
func TestBufferLimitDistribution(t *testing.T) {
	t.Parallel()
	plain := productionKnobs(Params{})
	tiny := [8]int{}
	const seeds = 400
	for seed := range uint64(seeds) {
		k := Generate(Params{Seed: seed, Regions: 4})
		s := k.Store
		def := plain.Store
		for i, small := range [8]bool{
			s.BarriersMax < def.BarriersMax, s.OpsPerEntryMax < def.OpsPerEntryMax,
			s.OpsBytesPerEntryMax < def.OpsBytesPerEntryMax, s.Append.MessageBytes < def.Append.MessageBytes,
			s.Append.ApplyBytes < def.Append.ApplyBytes, s.Append.InflightMessages < def.Append.InflightMessages,
			k.PD.IDBatch < plain.PD.IDBatch, k.PD.RegionsPerTick < plain.PD.RegionsPerTick,
		} {
			if small {
				tiny[i]++
			}
		}
	}
	for i, n := range tiny {
		require.Greater(t, n, seeds/16, i)
		require.Less(t, n, seeds/2, i)
	}
	k := Generate(Params{Workload: "register", Seed: 3, Clients: 1, Defaults: []string{"buffers"}})
	require.Equal(t, knobValues(&plain, "buffers"), knobValues(&k, "buffers"))
}

// TestContendedKeys checks that a minority of runs concentrate all clients on a few keys, and that
// runs with many clients or regions never do.
func TestContendedKeys(t *testing.T) {
	t.Parallel()
	few := Params{Clients: 8, Regions: 4}
	many := Params{Clients: 8, Regions: 4}
	crowds := 0
	const seeds = 200
	for seed := range uint64(seeds) {
		few.Seed = seed
		many.Seed = seed
		n := Generate(few).contendedKeys
		require.LessOrEqual(t, n, contendedKeysMax)
		if n > 0 {
			crowds++
			require.Equal(t, n, Generate(few).Traffic.HotKeys)
		}
		many.Clients = contendedClientsMax + 1
		many.Regions = 4
		require.Zero(t, Generate(many).contendedKeys)
		many.Clients = 8
		many.Regions = ManyRegions + 1
		require.Zero(t, Generate(many).contendedKeys)
	}
	require.InDelta(t, seeds/contentionOdds, crowds, seeds/10)
}

// TestProductionValueFrequency checks that each knob has its production value in at least a quarter
// of the runs, and that all do in every tenth.
func TestProductionValueFrequency(t *testing.T) {
	t.Parallel()
	const seeds = 1000
	def := productionKnobs(Params{})
	kept := map[string]int{}
	def.EnableMerging(def.merging)
	def.PD.ClockOrigin = productionClockOrigin
	for seed := range uint64(seeds) {
		cfg := Params{Clients: 8, Regions: 4, Defaults: []string{Random}}.with("churn", seed)
		c := Generate(cfg).ClusterConfig(cfg)
		c.PD.GCLifeTime = def.PD.GCLifeTime // no run has the production value
		for _, of := range [][2]any{
			{c.Store, def.Store}, {c.Store.Stores, def.Store.Stores}, {c.PD, def.PD}, {c.PD.Settings, def.PD.Settings},
		} {
			got := reflect.ValueOf(of[0])
			want := reflect.ValueOf(of[1])
			for i := range got.NumField() {
				if name := got.Type().Field(i).Name; name == "Stores" || name == "Settings" {
					continue // their fields are compared one by one
				}
				name := got.Type().String() + "." + got.Type().Field(i).Name
				if got.Field(i).Kind() == reflect.Func || reflect.DeepEqual(got.Field(i).Interface(),
					want.Field(i).Interface()) {
					kept[name]++
					continue
				}
				kept[name] += 0
				require.NotEqual(t, uint64(ProductionEvery-1), seed%ProductionEvery, "%s of seed %d", name, seed)
			}
		}
	}
	for name, n := range kept {
		require.GreaterOrEqual(t, n, seeds/ProductionOdds, name)
	}
}

func TestFrontKnobs(t *testing.T) {
	t.Parallel()
	drawn := 0
	for seed := range uint64(300) {
		cfg := Params{Seed: seed, Clients: 8, Regions: 4, Defaults: []string{Random}}
		drawn += min(Generate(cfg).RPCClients, 1)
		cfg.Defaults = append(cfg.Defaults, "rpc")
		require.Zero(t, Generate(cfg).RPCClients)
		require.Zero(t, Generate(cfg).RPCFaults)
	}
	require.InDelta(t, 100, drawn, 25)
}

// with returns p for the given workload and seed.
func (p Params) with(workload string, seed uint64) Params {
	p.Workload = workload
	p.Seed = seed
	return p
}

func TestRunWithoutFaultsHasNoStallsOrBrokenStreams(t *testing.T) {
	t.Parallel()
	stalling := 0
	for seed := range uint64(100) {
		cfg := Params{Seed: seed, Clients: 8, Regions: 4, Defaults: []string{Random}}
		k := Generate(cfg)
		require.Zero(t, k.Disk.Stall)
		require.Zero(t, k.RPCFaults)

		cfg.Faults = true
		if Generate(cfg).Disk.Stall > 0 {
			stalling++
		}
	}
	require.Positive(t, stalling)
}
