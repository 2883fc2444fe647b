package daemon

import (
	"fmt"
	"time"

	"ordeal/internal/proto/metapb"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// View is a cluster as PD's leader sees it.
type View struct {
	// Leader is the member that says so. Stores that have left for good are not here.
	Leader  string       `json:"leader"`
	Stores  []StoreView  `json:"stores"`
	Regions []RegionView `json:"regions"`
	// Replicas is how many a region should have.
	Replicas int `json:"replicas"`
	// Operators are plans under way, and Ended the latest ones that have ended, the newest first.
	Operators []OperatorView `json:"operators"`
	Ended     []OperatorView `json:"ended"`
}

// OperatorView is an operator of PD: a leader transfer, a move of a replica, a split or a merge.
type OperatorView struct {
	Region uint64    `json:"region"`
	Kind   string    `json:"kind"`
	Reason string    `json:"reason"`
	Steps  string    `json:"steps"`
	Began  time.Time `json:"began"`
	// Ended and Outcome are empty while it runs.
	Ended   time.Time `json:"ended,omitzero"`
	Outcome string    `json:"outcome,omitempty"`
}

// String prints the operator in one line.
func (o OperatorView) String() string {
	text := fmt.Sprintf("%s r%d %s (%s): %s", o.Began.Local().Format(time.TimeOnly), o.Region, o.Kind, o.Reason, o.Steps)
	if o.Outcome != "" {
		text += fmt.Sprintf(": %s after %v", o.Outcome, o.Ended.Sub(o.Began).Round(time.Millisecond))
	}
	return text
}

// StoreView is one store. Sizes are in bytes.
type StoreView struct {
	ID      uint64 `json:"id"`
	Clients string `json:"clients"`
	// State is what PD holds of the store, such as up or down, and Alive says whether it reports.
	State     string `json:"state"`
	Alive     bool   `json:"alive"`
	Leaders   int    `json:"leaders"`
	Replicas  int    `json:"replicas"`
	Size      uint64 `json:"size"`
	Capacity  uint64 `json:"capacity"`
	Available uint64 `json:"available"`
	// LowSpace says that the store gets nothing new.
	LowSpace bool `json:"low_space"`
}

// RegionView is one region. Its replicas are named by their stores.
type RegionView struct {
	ID    uint64 `json:"id"`
	Start []byte `json:"start"`
	End   []byte `json:"end"`
	// Leader is 0 if nobody has said yet that it leads.
	Leader   uint64   `json:"leader"`
	Voters   []uint64 `json:"voters"`
	Learners []uint64 `json:"learners"`
	// Down are silent, and Pending lag far behind.
	Down    []uint64 `json:"down"`
	Pending []uint64 `json:"pending"`
	Size    uint64   `json:"size"`
	Keys    uint64   `json:"keys"`
	Traffic
}

// Traffic is what clients read and write in a second, averaged over the stores' traffic interval.
type Traffic struct {
	ReadBytes  uint64 `json:"read_bytes"`
	WriteBytes uint64 `json:"write_bytes"`
	ReadKeys   uint64 `json:"read_keys"`
	WriteKeys  uint64 `json:"write_keys"`
}

// endedMax is how many operators that have ended are shown.
const endedMax = 20

// viewOf is called between two steps of m.
func (n *node) viewOf(m *pd.Member) *View {
	zero := time.Now().Add(-n.part.World.Now().Sub(0))
	wall := func(t world.Time) time.Time { return zero.Add(t.Sub(0)).Round(time.Millisecond) }
	v := &View{Stores: []StoreView{}, Regions: []RegionView{}, Operators: []OperatorView{}, Ended: []OperatorView{}}
	for _, s := range m.Stores() {
		if s.State == core.StoreTombstone {
			continue
		}
		v.Stores = append(v.Stores, StoreView{
			ID: s.ID(), Clients: PlaceOf(s.Meta).Clients, State: s.State.String(), Alive: s.Alive,
			Leaders: s.Counts.Leaders, Replicas: s.Counts.Regions, Size: s.Counts.Size,
			Capacity: s.Stats.GetCapacity(), Available: s.Stats.GetAvailable(), LowSpace: s.LowSpace(),
		})
	}
	for _, r := range m.Regions() {
		v.Regions = append(v.Regions, regionView(r))
	}
	for _, o := range m.Operators() {
		v.Operators = append(v.Operators, operatorView(o, wall(o.Start)))
	}
	ends := m.History()
	for i := len(ends) - 1; i >= 0 && len(v.Ended) < endedMax; i-- {
		e := ends[i]
		o := operatorView(e.Operator, wall(e.Operator.Start))
		if o.Ended, o.Outcome = wall(e.At), fmt.Sprint(e.Outcome); e.Why != "" {
			o.Outcome += " (" + e.Why + ")"
		}
		v.Ended = append(v.Ended, o)
	}
	return v
}

func operatorView(o *schedule.Operator, began time.Time) OperatorView {
	return OperatorView{Region: o.Region, Kind: string(o.Kind), Reason: o.Why, Steps: o.StepsText(), Began: began}
}

func regionView(r *core.RegionInfo) RegionView {
	v := RegionView{
		ID: r.ID(), Start: r.Region.GetStartKey(), End: r.Region.GetEndKey(), Leader: r.LeaderStore(),
		Voters: []uint64{}, Learners: []uint64{}, Down: []uint64{}, Pending: []uint64{},
		Size: r.ApproximateSize, Keys: r.ApproximateKeys, Traffic: Traffic(r.Load),
	}
	for _, p := range r.Region.GetPeers() {
		if p.GetRole() == metapb.PeerRole_Learner {
			v.Learners = append(v.Learners, p.GetStoreId())
		} else {
			v.Voters = append(v.Voters, p.GetStoreId())
		}
		if r.IsDown(p.GetId()) {
			v.Down = append(v.Down, p.GetStoreId())
		}
		if r.IsPending(p.GetId()) {
			v.Pending = append(v.Pending, p.GetStoreId())
		}
	}
	return v
}
