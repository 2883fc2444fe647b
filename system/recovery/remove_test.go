package recovery

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// The stores of a rebuildingPD.
const (
	survivingStore = 1
	failedStore    = 4
)

// rebuildingPD is a PD that is being rebuilt. It learns of its stores just before it handles the
// first recovery request. Only survivingStore has an address, and that store has no replicas.
type rebuildingPD struct {
	// Proc is nil. The fake also serves as the proc, whose time stands still.
	world.Proc
	// stores lists the stores that PD knows.
	stores []*metapb.Store
}

func (*rebuildingPD) Now() world.Time { return 0 }

func (*rebuildingPD) Rand() *rand.Rand { return rand.New(rand.NewPCG(1, 1)) }

func (pd *rebuildingPD) CallPD(_ world.Addr, req *ordealpb.PDRequest, _ time.Duration) (*ordealpb.PDResponse, error) {
	switch {
	case req.GetGetAllStores() != nil:
		return wire.Wrap(&ordealpb.PDResponse{}, &pdpb.GetAllStoresResponse{Stores: pd.stores}), nil
	case req.GetRecovery() != nil:
		pd.stores = []*metapb.Store{
			{Id: survivingStore, Address: world.Addr{Node: survivingStore}.String()},
			{Id: failedStore},
		}
		return wire.Wrap(&ordealpb.PDResponse{}, &ordealpb.RecoveryResponse{Rebuilding: true}), nil
	case req.GetGetStore().GetStoreId() == survivingStore:
		return wire.Wrap(&ordealpb.PDResponse{}, &pdpb.GetStoreResponse{Store: pd.stores[0]}), nil
	}
	return nil, world.ErrTimeout
}

func (*rebuildingPD) CallStore(world.Addr, wire.Call, time.Duration) (*ordealpb.Response, error) {
	return wire.Wrap(&ordealpb.Response{}, &ordealpb.AdminResponse{}), nil // an empty report
}

// TestPreviewDuringRebuild checks that a plan includes a store of which PD learns during the preview.
// With an empty plan, Run would report success, and the rebuild would wait for the store forever.
func TestPreviewDuringRebuild(t *testing.T) {
	t.Parallel()
	pd := &rebuildingPD{}
	client := kvclient.NewCaller(pd, []world.Addr{{Node: 100}}, kvclient.Options{})
	removal := Removal{Proc: pd, Client: client, Failed: []uint64{failedStore}}
	plan, err := removal.Preview()
	require.NoError(t, err)
	require.Equal(t, []uint64{failedStore}, plan.Stores)
}
