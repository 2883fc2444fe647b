package phrase

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestText(t *testing.T) {
	t.Parallel()
	stores := Join([]Text{Store(uint64(3)), Store(world.NodeID(1))}, " % ")
	text := Format("%s, %s: %s, %s and %s", Region(9), stores, Region(7), Region(9), "region 4")

	t.Run("mentions", func(t *testing.T) {
		require.Equal(t, "region 9, s3 % s1: region 7, region 9 and region 4", text.String())
		require.Equal(t, []uint64{9, 7}, text.Objects().Regions, "a plain string mentions nothing")
		require.Equal(t, []world.NodeID{3, 1}, text.Objects().Nodes)
	})
	t.Run("rename", func(t *testing.T) {
		renamed := text.Rename(Names{
			Region: func(id uint64) string { return fmt.Sprint("g", id) },
			Store:  func(id world.NodeID) string { return fmt.Sprint("m", uint64(id)) },
		})
		require.Equal(t, "g9, m3 % m1: g7, g9 and region 4", renamed.String())
		require.True(t, renamed.Objects().IsZero())
	})
	t.Run("keys", func(t *testing.T) {
		keys := world.KeyRange{Start: "a"}
		text := Format("%q in %s", Key([]byte("k\x00")), Range(keys))
		require.Equal(t, `"k\x00" in ["a", end)`, text.String())
		require.Equal(t, world.Objects{Keys: []string{"k\x00"}, Ranges: []world.KeyRange{keys}}, text.Objects())
	})
	t.Run("zero value", func(t *testing.T) {
		require.Empty(t, Text{}.Rename(Names{}).String())
	})
}

// storeState is a value that mentions a store.
type storeState struct{}

func (storeState) String() string  { return "s2 alive=true" }
func (s storeState) Mention() Text { return Format("%s", s.String()).Briefly("%s", Store(uint64(2))) }

func TestBriefOmitsDetailsButKeepsTheirObjects(t *testing.T) {
	t.Parallel()
	text := Format("%s waited %v%s", storeState{}, 91395410900*time.Nanosecond, Detail(" in %s", Region(7)))
	require.Equal(t, "s2 alive=true waited 1m31.3954109s in region 7", text.String())
	require.Equal(t, "s2 waited 1m31.4s", text.Brief())
	require.Equal(t, world.Objects{Regions: []uint64{7}, Nodes: []world.NodeID{2}}, text.Objects())
}
