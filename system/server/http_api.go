package server

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/system/tikvrpc"
	"ordeal/world"
)

// This file and operators.go implement the part of PD's HTTP API that its tools use. Routes and
// JSON formats match TiKV's PD.

// bodyBytesMax is the maximum size of a request body.
const bodyBytesMax = 1 << 20

// addOperatorRoute is the only route of this API that stores serve too.
const addOperatorRoute = "POST /pd/api/v1/operators"

// registerHTTP registers the HTTP API on mux. Any other request under /pd/ gets status 404 with a
// JSON message.
func (svc *pdService) registerHTTP(mux *http.ServeMux) {
	routes := map[string]func(*http.Request) (any, error){
		"GET /pd/api/v1/ping":                    func(*http.Request) (any, error) { return nil, nil },
		"GET /pd/api/v1/cluster":                 svc.showCluster,
		"GET /pd/api/v1/members":                 svc.showMembers,
		"GET /pd/api/v1/leader":                  svc.showLeader,
		"GET /pd/api/v1/health":                  svc.showHealth,
		"GET /pd/api/v1/stores":                  svc.showStores,
		"GET /pd/api/v1/store/{id}":              withPathID(svc.showStore),
		"DELETE /pd/api/v1/store/{id}":           withPathID(svc.removeStore),
		"GET /pd/api/v1/regions":                 svc.showRegions,
		"GET /pd/api/v1/region/id/{id}":          withPathID(svc.showRegion),
		"GET /pd/api/v1/region/key/{key}":        svc.showRegionByKey,
		addOperatorRoute:                         svc.addOperator,
		"DELETE /pd/api/v1/operators/{id}":       withPathID(svc.cancelOperator),
		"GET /pd/api/v1/min-resolved-ts":         svc.showMinResolvedTS,
		"GET /pd/api/v1/schedulers":              svc.showSchedulers,
		"POST /pd/api/v1/schedulers":             svc.addScheduler,
		"DELETE /pd/api/v1/schedulers/{name}":    svc.removeScheduler,
		"POST /pd/api/v1/schedulers/{name}":      svc.pauseScheduler,
		"POST /pd/api/v1/leader/transfer/{name}": svc.transferLeader,
	}
	for path, show := range routes {
		mux.HandleFunc(path, svc.jsonHandler(show))
	}
	mux.HandleFunc("/pd/", func(w http.ResponseWriter, r *http.Request) {
		writeJSON(w, http.StatusNotFound,
			"unknown endpoint "+r.Method+" "+r.URL.Path+"; see docs/store/protocol.md for the supported endpoints")
	})
}

// jsonHandler returns a handler that responds with the JSON encoding of show's result, or with an
// empty body if the result is nil. An *httpError determines the status. Any other error means that
// PD is unavailable. If there is an error, the result is ignored.
func (svc *pdService) jsonHandler(show func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, bodyBytesMax)
		ctx, cancel := context.WithTimeout(r.Context(), tikvrpc.LeaderTimeout)
		defer cancel()
		result, err := show(r.WithContext(ctx))
		httpErr, ok := errors.AsType[*httpError](err)
		switch {
		case ok:
			writeJSON(w, httpErr.status, httpErr.text)
		case err != nil:
			writeJSON(w, http.StatusServiceUnavailable, err.Error())
		case result != nil:
			writeJSON(w, http.StatusOK, result)
		}
	}
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // a write error means that the client has disconnected
}

// httpError is a client error with its HTTP status.
type httpError struct {
	// status is an HTTP status code in the 400s.
	status int
	// text is sent as the response body, encoded as a JSON string.
	text string
}

func (e *httpError) Error() string { return e.text }

// headerError returns the error in a PD response header as an *httpError, or nil. A missing entry
// or region has status 404, and every other error has status 400.
func headerError(header *pdpb.ResponseHeader) error {
	e := header.GetError()
	switch e.GetType() {
	case pdpb.ErrorType_OK:
		return nil
	case pdpb.ErrorType_ENTRY_NOT_FOUND, pdpb.ErrorType_REGION_NOT_FOUND:
		return &httpError{status: http.StatusNotFound, text: e.GetMessage()}
	}
	return &httpError{status: http.StatusBadRequest, text: e.GetMessage()}
}

// withPathID returns a handler that passes the number in the path's {id} to show. An ID that is not
// an unsigned decimal number yields status 400.
func withPathID[R any](show func(context.Context, uint64) (R, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
		if err != nil {
			return nil, &httpError{
				status: http.StatusBadRequest,
				text:   strconv.Quote(r.PathValue("id")) + " is not a valid id: want a number",
			}
		}
		return show(r.Context(), id)
	}
}

// showCluster returns the cluster ID, as {"id": 1}.
func (svc *pdService) showCluster(r *http.Request) (any, error) {
	got, err := svc.getMembers(r.Context(), &pdpb.GetMembersRequest{})
	return map[string]any{"id": got.GetHeader().GetClusterId()}, err
}

// showMembers returns the members as the local member knows them, so it works without a leader.
func (svc *pdService) showMembers(r *http.Request) (any, error) {
	return svc.getMembers(r.Context(), &pdpb.GetMembersRequest{})
}

// showLeader returns the leader that the local member knows. It does not confirm the leadership.
func (svc *pdService) showLeader(r *http.Request) (any, error) {
	got, err := svc.getMembers(r.Context(), &pdpb.GetMembersRequest{})
	if err != nil {
		return nil, err
	}
	if got.GetLeader() == nil {
		return nil, errors.New("this member does not know the leader")
	}
	return got.GetLeader(), nil
}

// showHealth lists the members. A member is healthy if it responds to this one, whether or not
// there is a leader.
func (svc *pdService) showHealth(r *http.Request) (any, error) {
	got, err := svc.getMembers(r.Context(), &pdpb.GetMembersRequest{})
	all := []map[string]any{}
	for _, m := range got.GetMembers() {
		probe := &ordealpb.PDRequest{Body: &ordealpb.PDRequest_GetMembers{GetMembers: &pdpb.GetMembersRequest{}}}
		_, probeErr := svc.pd.callMember(r.Context(), world.NodeID(m.GetMemberId()), probe)
		all = append(all, map[string]any{
			"name":        m.GetName(),
			"member_id":   m.GetMemberId(),
			"client_urls": m.GetClientUrls(),
			"health":      probeErr == nil,
		})
	}
	return all, err
}

// storeJSON is the JSON representation of a store in PD's API.
type storeJSON struct {
	Store  storeMeta   `json:"store"`
	Status storeStatus `json:"status"`
}

// storeMeta is a store's descriptor, with its state also as a name such as "Up".
type storeMeta struct {
	*metapb.Store
	StateName string `json:"state_name"`
}

// storeStatus holds the statistics of a store's last heartbeat. Sizes are in bytes.
type storeStatus struct {
	// Capacity is the size that the store reports for its disk.
	Capacity uint64 `json:"capacity"`
	// Available is the space that the store may still use.
	Available   uint64 `json:"available"`
	RegionCount uint32 `json:"region_count"`
}

// showStores lists all stores except tombstones. It needs one request per store for the statistics,
// so the list is not a consistent snapshot.
func (svc *pdService) showStores(r *http.Request) (any, error) {
	got, err := svc.getAllStores(r.Context(), &pdpb.GetAllStoresRequest{ExcludeTombstoneStores: true})
	if err != nil {
		return nil, err
	}
	all := []*storeJSON{}
	for _, s := range got.GetStores() {
		one, err := svc.showStore(r.Context(), s.GetId())
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return map[string]any{"count": len(all), "stores": all}, nil
}

// showStore returns a store's descriptor and statistics. An error in PD's response header is
// returned as an *httpError.
func (svc *pdService) showStore(ctx context.Context, id uint64) (*storeJSON, error) {
	got, err := svc.getStore(ctx, &pdpb.GetStoreRequest{StoreId: id})
	if err := cmp.Or(err, headerError(got.GetHeader())); err != nil {
		return nil, err
	}
	s := got.GetStats()
	return &storeJSON{
		Store:  storeMeta{Store: got.GetStore(), StateName: got.GetStore().GetState().String()},
		Status: storeStatus{Capacity: s.GetCapacity(), Available: s.GetAvailable(), RegionCount: s.GetRegionCount()},
	}, nil
}

// regionJSON is the JSON representation of a region in PD's API. Keys are hexadecimal.
type regionJSON struct {
	ID uint64 `json:"id"`
	// StartKey is inclusive. In a transactional cluster, both keys are MVCC-encoded.
	StartKey string `json:"start_key"`
	// EndKey is exclusive, and empty for the last region.
	EndKey string              `json:"end_key"`
	Epoch  *metapb.RegionEpoch `json:"epoch"`
	Peers  []*metapb.Peer      `json:"peers"`
	// Leader is null if PD knows no leader.
	Leader *metapb.Peer `json:"leader"`
	// DownPeers lists the peers that the leader reports as silent.
	DownPeers []*pdpb.PeerStats `json:"down_peers,omitempty"`
	// PendingPeers lists the peers that the leader reports as still catching up.
	PendingPeers []*metapb.Peer `json:"pending_peers,omitempty"`
}

func newRegionJSON(r *metapb.Region, leader *metapb.Peer, down []*pdpb.PeerStats, pending []*metapb.Peer) *regionJSON {
	return &regionJSON{
		ID:           r.GetId(),
		StartKey:     hex.EncodeToString(r.GetStartKey()),
		EndKey:       hex.EncodeToString(r.GetEndKey()),
		Epoch:        r.GetRegionEpoch(),
		Peers:        r.GetPeers(),
		Leader:       leader,
		DownPeers:    down,
		PendingPeers: pending,
	}
}

// showRegions lists all regions in key order. It reads them in pages, between which regions may
// split or merge.
func (svc *pdService) showRegions(r *http.Request) (any, error) {
	all := []*regionJSON{}
	var next []byte
	for {
		got, err := forward[*pdpb.ScanRegionsResponse](r.Context(), svc, &pdpb.ScanRegionsRequest{StartKey: next})
		if err := cmp.Or(err, headerError(got.GetHeader())); err != nil {
			return nil, err
		}
		for _, one := range got.GetRegions() {
			all = append(all,
				newRegionJSON(one.GetRegion(), one.GetLeader(), one.GetDownPeers(), one.GetPendingPeers()))
			next = one.GetRegion().GetEndKey()
		}
		if len(got.GetRegions()) == 0 || len(next) == 0 {
			return map[string]any{"count": len(all), "regions": all}, nil
		}
	}
}

// showRegion returns the region with the given ID. An unknown ID has status 404.
func (svc *pdService) showRegion(ctx context.Context, id uint64) (any, error) {
	return regionResult(forward[*pdpb.GetRegionResponse](ctx, svc, &pdpb.GetRegionByIDRequest{RegionId: id}))
}

// showRegionByKey returns the region that contains a key. The key is hexadecimal if the query has
// format=hex.
func (svc *pdService) showRegionByKey(r *http.Request) (any, error) {
	key := []byte(r.PathValue("key"))
	if r.URL.Query().Get("format") == "hex" {
		var err error
		key, err = hex.DecodeString(string(key))
		if err != nil {
			return nil, &httpError{status: http.StatusBadRequest, text: "invalid hexadecimal key: " + err.Error()}
		}
	}
	return regionResult(svc.getRegion(r.Context(), &pdpb.GetRegionRequest{RegionKey: key}))
}

// regionResult converts the result of a lookup to JSON. A missing region has status 404.
func regionResult(got *pdpb.GetRegionResponse, err error) (any, error) {
	if err := cmp.Or(err, headerError(got.GetHeader())); err != nil {
		return nil, err
	}
	if got.GetRegion() == nil {
		return nil, &httpError{status: http.StatusNotFound, text: "region not found"}
	}
	return newRegionJSON(got.GetRegion(), got.GetLeader(), got.GetDownPeers(), got.GetPendingPeers()), nil
}
