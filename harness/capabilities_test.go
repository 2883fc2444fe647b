package harness_test

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// wrongLeaderSignature has a Leader method whose signature does not match the capability.
type wrongLeaderSignature struct{ toy }

func (wrongLeaderSignature) Leader() uint64 { return 1 }

// partialMembers implements only one of the methods for membership changes.
type partialMembers struct{ toy }

func (partialMembers) AddPeer(world.Proc, uint64, world.NodeID) error { return nil }

// TestMismatchedCapabilities checks that a nearly implemented capability is an error instead of
// silently disabling its faults.
func TestMismatchedCapabilities(t *testing.T) {
	t.Parallel()
	_, err := harness.Run(harness.Config{System: wrongLeaderSignature{}})
	require.EqualError(t, err,
		"harness_test.wrongLeaderSignature: method Leader has type func() uint64, but target.Leaders requires "+
			"func() world.NodeID; rename it or change its signature")
	_, err = harness.Run(harness.Config{System: partialMembers{}})
	require.EqualError(t, err,
		"harness_test.partialMembers has method AddPeer but does not fully implement target.Members; see go doc "+
			reflect.TypeFor[target.Members]().PkgPath()+" Members")
}
