package pdcheck

import (
	"testing"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
)

func TestNeedlessMessages(t *testing.T) {
	t.Parallel()
	receive := func(resp *ordealpb.PDResponse) func(*fixture) {
		return func(f *fixture) {
			link := &storeLink{report: f.report, checkpoint: 7}
			link.onResponse(resp)
		}
	}
	runScenarios(t, Traffic, []scenario{
		{want: "", do: receive(&ordealpb.PDResponse{Checkpoint: &ordealpb.PDCheckpoint{Index: 8}})},
		{want: "already has", do: receive(&ordealpb.PDResponse{Checkpoint: &ordealpb.PDCheckpoint{Index: 7}})},
		{want: "without a command", do: receive(wire.Wrap(&ordealpb.PDResponse{}, &pdpb.RegionHeartbeatResponse{}))},
	})
}
