package tinykv

// These types have the field numbers of TinyKV's messages, for the fields that Ordeal uses. Calls with
// compatible messages share a type. See codec for the meaning of the tags.

// The full names of the calls.
const (
	rawGet    = "/tinykvpb.TinyKv/RawGet"
	rawPut    = "/tinykvpb.TinyKv/RawPut"
	rawDelete = "/tinykvpb.TinyKv/RawDelete"

	allocID         = "/schedulerpb.Scheduler/AllocID"
	getAllStores    = "/schedulerpb.Scheduler/GetAllStores"
	getMembers      = "/schedulerpb.Scheduler/GetMembers"
	getRegion       = "/schedulerpb.Scheduler/GetRegion"
	regionHeartbeat = "/schedulerpb.Scheduler/RegionHeartbeat"
	scanRegions     = "/schedulerpb.Scheduler/ScanRegions"
)

// region holds the keys from Start up to End. An End of "" is no bound.
type region struct {
	ID    uint64 `field:"1"`
	Start string `field:"2"`
	End   string `field:"3"`
	Epoch epoch  `field:"4"`
	Peers []peer `field:"5"`
}

// contains reports whether the key is in the region's range.
func (r region) contains(key string) bool { return r.Start <= key && (r.End == "" || key < r.End) }

// peerOn returns the region's replica on a store, if it has one.
func (r region) peerOn(store uint64) (peer, bool) {
	for _, p := range r.Peers {
		if p.Store == store {
			return p, true
		}
	}
	return peer{}, false
}

// epoch counts a region's changes of peers, and of its range.
type epoch struct {
	ConfVersion uint64 `field:"1"`
	Version     uint64 `field:"2"`
}

// peer is a replica of a region. The zero value is no peer.
type peer struct {
	ID    uint64 `field:"1"`
	Store uint64 `field:"2"`
}

// destination selects the replica that is to serve a request.
type destination struct {
	Region uint64 `field:"1"`
	Epoch  epoch  `field:"2"`
	Peer   peer   `field:"3"`
}

// keyRequest is the request of rawGet and rawDelete.
type keyRequest struct {
	To     destination `field:"1"`
	Key    string      `field:"2"`
	Family string      `field:"3"`
}

// putRequest is the request of rawPut.
type putRequest struct {
	To     destination `field:"1"`
	Key    string      `field:"2"`
	Value  string      `field:"3"`
	Family string      `field:"4"`
}

// rawResponse is the response of all calls of a store. Only that of rawGet has Value and NotFound.
type rawResponse struct {
	RegionError *regionError `field:"1"`
	Error       string       `field:"2"`
	Value       string       `field:"3"`
	NotFound    bool         `field:"4"`
}

// regionError is the reason why a replica has not served a request.
type regionError struct {
	Message        string     `field:"1"`
	NotLeader      *notLeader `field:"2"`
	RegionNotFound *struct{}  `field:"3"`
	KeyNotInRegion *struct{}  `field:"4"`
	EpochNotMatch  *struct{}  `field:"5"`
	StaleCommand   *struct{}  `field:"7"`
	StoreNotMatch  *struct{}  `field:"8"`
}

// notLeader names the leader, if the replica knows it.
type notLeader struct {
	Leader peer `field:"2"`
}

// header is the first field of all messages of the scheduler. Only responses have an Error.
type header struct {
	Cluster uint64          `field:"1"`
	Error   *schedulerError `field:"2"`
}

// schedulerError is the reason why the scheduler has refused a request.
type schedulerError struct {
	Kind    uint64 `field:"1"`
	Message string `field:"2"`
}

// schedulerRequest is the request of all unary calls of the scheduler. Only getRegion needs a Key.
type schedulerRequest struct {
	Header header `field:"1"`
	Key    string `field:"2"`
}

// headerResponse is the part that all responses of the scheduler have in common.
type headerResponse struct {
	Header header `field:"1"`
}

// membersResponse is the response of getMembers. It has all fields, because the proxy rewrites it.
type membersResponse struct {
	Header     header   `field:"1"`
	Members    []member `field:"2"`
	Leader     *member  `field:"3"`
	EtcdLeader *member  `field:"4"`
}

// member is one of the schedulers.
type member struct {
	Name       string   `field:"1"`
	ID         uint64   `field:"2"`
	PeerURLs   []string `field:"3"`
	ClientURLs []string `field:"4"`
	Priority   uint64   `field:"5"`
}

// idResponse is the response of allocID.
type idResponse struct {
	ID uint64 `field:"2"`
}

// storesResponse is the response of getAllStores.
type storesResponse struct {
	Stores []store `field:"2"`
}

// store is the registration of a store with the scheduler.
type store struct {
	ID      uint64 `field:"1"`
	Address string `field:"2"`
}

// regionStatus is the response of getRegion, and a request on the stream regionHeartbeat.
type regionStatus struct {
	Header header `field:"1"`
	Region region `field:"2"`
	Leader peer   `field:"3"`
}

// regionsResponse is the response of scanRegions. Both lists have the same order.
type regionsResponse struct {
	Regions []region `field:"2"`
	Leaders []peer   `field:"3"`
}

// heartbeatResponse is a response on the stream regionHeartbeat. It holds one order for a leader.
type heartbeatResponse struct {
	Header   header      `field:"1"`
	Change   *peerChange `field:"2"`
	Transfer *transfer   `field:"3"`
	Region   uint64      `field:"4"`
	Epoch    epoch       `field:"5"`
	Leader   peer        `field:"6"`
}

// peerChange orders a leader to add or to remove a peer.
type peerChange struct {
	Peer peer `field:"1"`
	// Remove stands for an enumeration with two values.
	Remove bool `field:"2"`
}

// transfer orders a leader to hand its leadership to a peer.
type transfer struct {
	Peer peer `field:"1"`
}
