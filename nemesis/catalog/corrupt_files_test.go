package catalog_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// fakeDamage is the part of a processTarget that tolerates some data faults, and never repairs a node.
type fakeDamage struct {
	tolerated []target.DataFault
	impaired  []world.NodeID
}

func (d *fakeDamage) Tolerates(f target.DataFault) bool { return slices.Contains(d.tolerated, f) }

func (d *fakeDamage) Impaired() []world.NodeID { return d.impaired }

func (d *fakeDamage) RepairStatus() string { return "" }

func (d *fakeDamage) InjectDataFault(n world.NodeID, _ target.DataFault, _ uint64) (string, error) {
	if !slices.Contains(d.impaired, n) {
		d.impaired = append(d.impaired, n)
	}
	return "damaged", nil
}

func TestDataFaultsSpareAMajority(t *testing.T) {
	t.Parallel()
	const schedule = "+1s for 1s bit-rot store(2) flip(7)\n+3s for 1s wipe store(3) in-place\n+5s for 1s bit-rot store(1) flip(7)\n" +
		"+7s for 1s bit-rot store(1) truncate(7)\n+9s replace-member store(1)"
	for stores, want := range map[int][]world.NodeID{2: nil, 3: {2}, 4: {2}, 5: {2}} {
		d := newProcessTarget(stores)
		d.tolerated = []target.DataFault{target.FlipBit, target.WipeInPlace}
		records := runOn(t, d.f, schedule, d)
		require.Equal(t, want, d.impaired)
		require.Contains(t, records[3].Skipped, "see tolerates in ordeal.yaml")
		require.NotContains(t, d.f.calls, "renew 1")
	}
}

func TestDataFaultsAreOptIn(t *testing.T) {
	t.Parallel()
	d := newProcessTarget(3)
	families, err := nemesis.ParseSelection("corrupt/bit-rot,corrupt/wipe")
	require.NoError(t, err)
	for _, f := range families.Variants() {
		require.Contains(t, f.Unavailable(3, fault.OptionsFor(d)), "tolerates in ordeal.yaml")
	}
	d.tolerated = []target.DataFault{target.TruncateFile, target.LoseDisk}
	require.Subset(t, availableVariants(d), []string{"corrupt/bit-rot", "corrupt/wipe"})
}
