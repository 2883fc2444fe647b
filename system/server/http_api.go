package server

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/system/tikvrpc"
	"ordeal/world"
)

// This file and operators.go implement the part of PD's HTTP API that its tools use. Routes and
// JSON formats match TiKV's PD.

// bodyBytesMax is the maximum size of a request body.
const bodyBytesMax = 1 << 20

const addOperatorRoute = "POST /pd/api/v1/operators"

// pages registers the HTTP API on mux.
func (d *pdService) pages(mux *http.ServeMux) {
	for path, show := range map[string]func(*http.Request) (any, error){
		"GET /pd/api/v1/ping":                    func(*http.Request) (any, error) { return nil, nil },
		"GET /pd/api/v1/cluster":                 d.showCluster,
		"GET /pd/api/v1/members":                 d.showMembers,
		"GET /pd/api/v1/leader":                  d.showLeader,
		"GET /pd/api/v1/health":                  d.showHealth,
		"GET /pd/api/v1/stores":                  d.showStores,
		"GET /pd/api/v1/store/{id}":              d.showStore,
		"DELETE /pd/api/v1/store/{id}":           d.removeStore,
		"GET /pd/api/v1/regions":                 d.showRegions,
		"GET /pd/api/v1/region/id/{id}":          d.showRegion,
		"GET /pd/api/v1/region/key/{key}":        d.showRegionOf,
		addOperatorRoute:                         d.addOperator,
		"DELETE /pd/api/v1/operators/{id}":       d.cancelOperator,
		"GET /pd/api/v1/min-resolved-ts":         d.showMinResolvedTS,
		"GET /pd/api/v1/schedulers":              d.showSchedulers,
		"POST /pd/api/v1/schedulers":             d.addScheduler,
		"DELETE /pd/api/v1/schedulers/{name}":    d.removeScheduler,
		"POST /pd/api/v1/schedulers/{name}":      d.pauseScheduler,
		"POST /pd/api/v1/leader/transfer/{name}": d.transferLeader,
	} {
		mux.HandleFunc(path, d.page(show))
	}
	mux.HandleFunc("/pd/", func(w http.ResponseWriter, r *http.Request) {
		writeJSON(w, http.StatusNotFound, "unknown endpoint "+r.Method+" "+r.URL.Path+"; see docs/wire.md for the supported endpoints")
	})
}

// page returns a handler that responds with the JSON encoding of show's result.
func (d *pdService) page(show func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, bodyBytesMax)
		ctx, cancel := context.WithTimeout(r.Context(), tikvrpc.LeaderMax)
		defer cancel()
		shown, err := show(r.WithContext(ctx))
		var wrong *badRequest
		switch {
		case errors.As(err, &wrong):
			writeJSON(w, wrong.status, wrong.text)
		case err != nil:
			writeJSON(w, http.StatusServiceUnavailable, err.Error())
		case shown != nil:
			writeJSON(w, http.StatusOK, shown)
		}
	}
}

func writeJSON(w http.ResponseWriter, status int, what any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(what) // a write error means that the client has disconnected
}

// badRequest is a client error with its HTTP status.
type badRequest struct {
	status int
	text   string
}

func (w *badRequest) Error() string { return w.text }

// headerError returns the error in a PD response header as an *httpError, or nil.
func headerError(header *pdpb.ResponseHeader) error {
	e := header.GetError()
	switch e.GetType() {
	case pdpb.ErrorType_OK:
		return nil
	case pdpb.ErrorType_ENTRY_NOT_FOUND, pdpb.ErrorType_REGION_NOT_FOUND:
		return &badRequest{http.StatusNotFound, e.GetMessage()}
	}
	return &badRequest{http.StatusBadRequest, e.GetMessage()}
}

func number(r *http.Request, name string) (uint64, error) {
	n, err := strconv.ParseUint(r.PathValue(name), 10, 64)
	if err != nil {
		return 0, &badRequest{http.StatusBadRequest, strconv.Quote(r.PathValue(name)) + " is not a valid " + name + ": want a number"}
	}
	return n, nil
}

func (d *pdService) showCluster(r *http.Request) (any, error) {
	got, err := d.getMembers(r.Context(), &pdpb.GetMembersRequest{})
	return map[string]any{"id": got.GetHeader().GetClusterId()}, err
}

func (d *pdService) showMembers(r *http.Request) (any, error) {
	got, err := d.getMembers(r.Context(), &pdpb.GetMembersRequest{})
	return got, err
}

func (d *pdService) showLeader(r *http.Request) (any, error) {
	got, err := d.getMembers(r.Context(), &pdpb.GetMembersRequest{})
	if err == nil && got.GetLeader() == nil {
		err = errors.New("this member does not know the leader")
	}
	return got.GetLeader(), err
}

func (d *pdService) showHealth(r *http.Request) (any, error) {
	got, err := d.getMembers(r.Context(), &pdpb.GetMembersRequest{})
	all := []map[string]any{}
	for _, m := range got.GetMembers() {
		_, bad := d.pd.member(r.Context(), world.NodeID(m.GetMemberId()),
			&ordealpb.PDRequest{Body: &ordealpb.PDRequest_GetMembers{GetMembers: &pdpb.GetMembersRequest{}}})
		all = append(all, map[string]any{
			"name": m.GetName(), "member_id": m.GetMemberId(), "client_urls": m.GetClientUrls(), "health": bad == nil,
		})
	}
	return all, err
}

// storeJSON is the JSON representation of a store in PD's API.
type storeJSON struct {
	Store  storeMeta   `json:"store"`
	Status storeStatus `json:"status"`
}

type storeMeta struct {
	*metapb.Store
	StateName string `json:"state_name"`
}

type storeStatus struct {
	Capacity    uint64 `json:"capacity"`
	Available   uint64 `json:"available"`
	RegionCount uint32 `json:"region_count"`
}

func (d *pdService) showStores(r *http.Request) (any, error) {
	got, err := d.getAllStores(r.Context(), &pdpb.GetAllStoresRequest{ExcludeTombstoneStores: true})
	if err != nil {
		return nil, err
	}
	all := []*storeJSON{}
	for _, s := range got.GetStores() {
		one, err := d.store(r.Context(), s.GetId())
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return map[string]any{"count": len(all), "stores": all}, nil
}

func (d *pdService) showStore(r *http.Request) (any, error) {
	id, err := number(r, "id")
	if err != nil {
		return nil, err
	}
	return d.store(r.Context(), id)
}

func (d *pdService) store(ctx context.Context, id uint64) (*storeJSON, error) {
	got, err := d.getStore(ctx, &pdpb.GetStoreRequest{StoreId: id})
	if err == nil {
		err = headerError(got.GetHeader())
	}
	if err != nil {
		return nil, err
	}
	s := got.GetStats()
	return &storeJSON{
		Store:  storeMeta{got.GetStore(), got.GetStore().GetState().String()},
		Status: storeStatus{Capacity: s.GetCapacity(), Available: s.GetAvailable(), RegionCount: s.GetRegionCount()},
	}, nil
}

// regionJSON is the JSON representation of a region in PD's API. Keys are hexadecimal.
type regionJSON struct {
	ID           uint64              `json:"id"`
	StartKey     string              `json:"start_key"`
	EndKey       string              `json:"end_key"`
	Epoch        *metapb.RegionEpoch `json:"epoch"`
	Peers        []*metapb.Peer      `json:"peers"`
	Leader       *metapb.Peer        `json:"leader"`
	DownPeers    []*pdpb.PeerStats   `json:"down_peers,omitempty"`
	PendingPeers []*metapb.Peer      `json:"pending_peers,omitempty"`
}

func newRegionJSON(r *metapb.Region, leader *metapb.Peer, down []*pdpb.PeerStats, pending []*metapb.Peer) *regionJSON {
	return &regionJSON{
		ID: r.GetId(), StartKey: hex.EncodeToString(r.GetStartKey()), EndKey: hex.EncodeToString(r.GetEndKey()),
		Epoch: r.GetRegionEpoch(), Peers: r.GetPeers(), Leader: leader, DownPeers: down, PendingPeers: pending,
	}
}

func (d *pdService) showRegions(r *http.Request) (any, error) {
	all := []*regionJSON{}
	for next := []byte(nil); ; {
		got, err := d.scanRegions(r.Context(), &pdpb.ScanRegionsRequest{StartKey: next})
		if err == nil {
			err = headerError(got.GetHeader())
		}
		if err != nil {
			return nil, err
		}
		for _, one := range got.GetRegions() {
			all = append(all, newRegionJSON(one.GetRegion(), one.GetLeader(), one.GetDownPeers(), one.GetPendingPeers()))
			next = one.GetRegion().GetEndKey()
		}
		if len(got.GetRegions()) == 0 || len(next) == 0 {
			return map[string]any{"count": len(all), "regions": all}, nil
		}
	}
}

func (d *pdService) showRegion(r *http.Request) (any, error) {
	id, err := number(r, "id")
	if err != nil {
		return nil, err
	}
	got, err := d.getRegionByID(r.Context(), &pdpb.GetRegionByIDRequest{RegionId: id})
	return oneRegion(got, err)
}

func (d *pdService) showRegionOf(r *http.Request) (any, error) {
	key := []byte(r.PathValue("key"))
	if r.URL.Query().Get("format") == "hex" {
		var err error
		if key, err = hex.DecodeString(string(key)); err != nil {
			return nil, &badRequest{http.StatusBadRequest, "invalid hexadecimal key: " + err.Error()}
		}
	}
	got, err := d.getRegion(r.Context(), &pdpb.GetRegionRequest{RegionKey: key})
	return oneRegion(got, err)
}

func oneRegion(got *pdpb.GetRegionResponse, err error) (any, error) {
	if err == nil {
		err = headerError(got.GetHeader())
	}
	if err == nil && got.GetRegion() == nil {
		err = &badRequest{http.StatusNotFound, "region not found"}
	}
	if err != nil {
		return nil, err
	}
	return newRegionJSON(got.GetRegion(), got.GetLeader(), got.GetDownPeers(), got.GetPendingPeers()), nil
}
