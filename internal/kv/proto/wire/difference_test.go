package wire

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/metapb"
)

func TestDifference(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("k", 100)
	want := &metapb.Region{
		Id:          1,
		StartKey:    []byte("a"),
		EndKey:      []byte(long),
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 6},
		Peers:       []*metapb.Peer{{Id: 2}, {Id: 3}},
	}
	for text, change := range map[string]func(*metapb.Region){
		"":                                     func(*metapb.Region) {},
		"id is 0, want 1":                      func(r *metapb.Region) { r.Id = 0 },
		`start_key is "b", want "a"`:           func(r *metapb.Region) { r.StartKey = []byte("b") },
		"region_epoch is missing":              func(r *metapb.Region) { r.RegionEpoch = nil },
		"region_epoch.conf_ver is 5, want 6":   func(r *metapb.Region) { r.RegionEpoch.ConfVer = 5 },
		"the length of peers is 1, want 2":     func(r *metapb.Region) { r.Peers = r.Peers[:1] },
		"peers[1].role is Learner, want Voter": func(r *metapb.Region) { r.Peers[1].Role = metapb.PeerRole_Learner },
		`end_key has 99 bytes and continues with "x" at offset 98, want 100 bytes and "kk"`: func(r *metapb.Region) {
			r.EndKey = []byte(long[:98] + "x")
		},
	} {
		got := proto.CloneOf(want)
		change(got)
		assert.Equal(t, text, Difference(got, want))
	}
	assert.Equal(t, "the Region is missing", Difference((*metapb.Region)(nil), want))
	assert.Equal(t, "the type is Peer, want Region", Difference(&metapb.Peer{}, want))
}
