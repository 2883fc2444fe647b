package apiclient

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/harness/calls"
	"ordeal/internal/apigen"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// registryCalls is the number of requests that CheckRegistry generates. One more turn follows
	// them.
	registryCalls = 180
	// registryStores is the highest store ID in these requests.
	registryStores = 5
	// registryPause is the length of the client's pauses, and the silence after which a store
	// counts as stopped. An attempt to remove failed stores outlasts one pause, but not two.
	registryPause = pd.RecoveryTimeout * 2 / 3
	// registryCallTime bounds the total duration of the calls, which the model neglects.
	registryCallTime = registryPause / 4
	// registrySettleTime is the time within which the member would respond to a message.
	registrySettleTime = 5 * time.Millisecond
	// registryEventOdds precedes one request in this many with each kind of event; see disturb.
	registryEventOdds = 20
	// registryMutateOdds mutates one request in this many.
	registryMutateOdds = 2
	// registryFillOdds ends one check in this many with fillPolicy, which is costly.
	registryFillOdds = 3
)

// The variants of the faults of CheckRegistry.
const (
	crashVariant   = "kill/pd"
	foreignVariant = "net/other-cluster"
)

// RegistryVariants lists the variants of the faults of CheckRegistry.
var RegistryVariants = []string{crashVariant, foreignVariant}

// registryCaller is the state of CheckRegistry.
type registryCaller struct {
	registry
	env Env
	// step selects and records the faults.
	step *harness.StepRun
	// rng supplies the random numbers of the setup, and then those of the current turn.
	rng *rand.Rand
	// gen mutates requests.
	gen *apigen.Generator
	// cfg is the member's configuration.
	cfg pd.Config
	// schedulersMax is the number of schedulers at which the member must reject another.
	schedulersMax int
}

// CheckRegistry tests the requests that a PDCaller must not send, because they would change its
// cluster: those that bootstrap it, and that add or remove stores and members. It adds an empty
// PD to a world without other nodes, where a model can predict every outcome. The calls end at the
// first difference from the model, which the runner reports as a violation of env.Property.
// CheckRegistry returns an error only if it cannot start or stop that PD. p must run on
// cluster.ProbeNode, and env needs no cluster.
func CheckRegistry(p world.Proc, env Env, step *harness.StepRun, runner *calls.Runner, events *pd.Events) error {
	c := newRegistryCaller(env, step)
	c.cfg.Events = events
	return c.run(p, runner)
}

// newRegistryCaller returns a caller whose member has not started.
func newRegistryCaller(env Env, step *harness.StepRun) *registryCaller {
	rng := step.Rand(0)
	c := &registryCaller{env: env, step: step, rng: rng, cfg: pd.DefaultConfig(), schedulersMax: schedulersMax}
	c.replicas = xrand.Pick(rng, 1, 3)
	c.lastSeen = map[uint64]time.Duration{}
	c.lastMember = uint64(cluster.PDNode)
	c.cfg.Replicas = c.replicas
	c.cfg.StoreDisconnectAfter = registryPause
	c.cfg.StoreDownAfter = time.Hour
	// Long intervals make the pauses cheap.
	c.cfg.Tick = time.Second
	c.cfg.ScheduleEvery = registryPause
	c.cfg.Jitter = func(_, _ uint64) int { return 0 }
	c.gen = apigen.New(apigen.Swarm(rng.Uint64()),
		apigen.Optional(`PDMember\.id|remove|member_id`, func() any { return c.memberID() }),
		apigen.Optional(`id|ids|store_id`, func() any { return c.storeID() }),
		apigen.Optional(`address`, func() any { return []byte(fmt.Sprint(c.storeID())) }),
		apigen.Always(`start_key|end_key|state|peers`, nil))
	c.gen.DeclaredEnums = true
	return c
}

// run starts the member and makes all calls.
func (c *registryCaller) run(p world.Proc, runner *calls.Runner) error {
	disk := simdisk.New()
	boot := func(envs []world.Env) ([]world.Actor, error) {
		eng, err := disk.Open()
		if err != nil {
			return nil, err
		}
		member, err := pd.New(c.cfg, envs[0], eng)
		if err != nil {
			return nil, err
		}
		other := c.cfg
		other.ClusterID++
		if _, err := pd.New(other, envs[0], eng.Inert()); err == nil {
			return nil, errors.New("a member of another cluster accepted the disk")
		}
		return []world.Actor{member}, nil
	}
	err := c.env.World.ReplaceNode(world.Node{ID: cluster.PDNode, Name: "pd", Disk: disk, Actors: 1, Boot: boot})
	if err != nil {
		return err
	}
	c.act(0 /* number */, "" /* variant */, "starts %s with an empty disk, and without stores")
	start := p.Now()
	next := func(turn calls.Turn) (calls.Call, error) { return c.next(p, turn) }
	for number := 1; number <= registryCalls+1; number++ {
		isLate := p.Now().Sub(start)-c.now >= registryCallTime
		if !c.step.Performs(number) || (isLate && number <= registryCalls) {
			continue
		}
		if _, violated := errors.AsType[*checker.Violation](runner.Take(runner.Turn(number), next)); violated {
			break
		}
	}
	return errors.Join(c.env.World.RemoveNode(cluster.PDNode), disk.Close())
}

// next implements calls.Generator for the proc p.
func (c *registryCaller) next(p world.Proc, turn calls.Turn) (calls.Call, error) {
	c.rng = turn.Rand
	if turn.Number > registryCalls {
		if !xrand.OneIn(c.rng, registryFillOdds) {
			return calls.Call{}, calls.ErrNoCall
		}
		return calls.Call{
			Describe: func() phrase.Text { return phrase.Format("adds schedulers until PD is full") },
			Do:       func() (fmt.Stringer, error) { return nil, c.violation(c.fillPolicy(p)) },
		}, nil
	}

	event, err := c.disturb(p, turn)
	if err != nil {
		return calls.Call{}, c.violation(err)
	}
	req := c.generate()
	return calls.Call{
		Describe: func() phrase.Text { return phrase.Format("calls %s%s", describe(req), event) },
		Do: func() (fmt.Stringer, error) {
			resp, err := c.check(p, req)
			if err != nil {
				return nil, c.violation(err)
			}
			return pdOutcome(resp)
		},
	}, nil
}

// violation returns the violation for a difference from the model, or nil if difference is nil.
func (c *registryCaller) violation(difference error) error {
	if difference == nil {
		return nil
	}
	v := c.env.Property.Violation("%v", difference)
	v.Concerns.Nodes = []world.NodeID{cluster.PDNode}
	return v
}

// storeID returns the ID of a store that may be registered.
func (c *registryCaller) storeID() uint64 { return 1 + c.rng.Uint64N(registryStores) }

// memberID returns the ID of the voter, or an ID at or next to the highest one.
func (c *registryCaller) memberID() uint64 {
	return xrand.Pick(c.rng, uint64(cluster.PDNode), c.lastMember-1, c.lastMember, c.lastMember+1)
}

// newStore returns a well-formed store.
func (c *registryCaller) newStore() *metapb.Store {
	id := c.storeID()
	address := xrand.Pick(c.rng, id, id, c.storeID())
	disk := &metapb.StoreLabel{Key: region.DiskLabel, Value: "disk"}
	return &metapb.Store{Id: id, Address: fmt.Sprint(address), Labels: []*metapb.StoreLabel{disk}}
}

// generate returns the body of a request that is well-formed, or has one mutated field.
func (c *registryCaller) generate() proto.Message {
	store := c.newStore()
	peer := &metapb.Peer{Id: 1, StoreId: store.GetId()}
	epoch := &metapb.RegionEpoch{Version: 1, ConfVer: 1}
	first := &metapb.Region{Id: 1, RegionEpoch: epoch, Peers: []*metapb.Peer{peer}}
	failed := &ordealpb.StoreIDs{Ids: xrand.Pick(c.rng, []uint64{c.storeID()}, c.survivors([]uint64{c.storeID()}))}
	commit := &ordealpb.RecoveryCommit{Attempt: c.attempt, PreparedStores: c.survivors(c.failed)}
	member := &ordealpb.PDMember{Id: c.memberID()}
	req := xrand.Pick[proto.Message](c.rng,
		&pdpb.BootstrapRequest{Store: store, Region: first},
		&pdpb.PutStoreRequest{Store: store},
		&pdpb.StoreHeartbeatRequest{Stats: &pdpb.StoreStats{StoreId: store.GetId()}},
		&ordealpb.RemoveStoreRequest{StoreId: store.GetId(), Cancel: c.rng.IntN(2) == 0},
		&ordealpb.RecoveryRequest{Step: &ordealpb.RecoveryRequest_Check{Check: failed}},
		&ordealpb.RecoveryRequest{Step: &ordealpb.RecoveryRequest_Begin{Begin: failed}},
		&ordealpb.RecoveryRequest{Step: &ordealpb.RecoveryRequest_Commit{Commit: commit}},
		&ordealpb.RecoveryRequest{Step: &ordealpb.RecoveryRequest_Abort{Abort: c.attempt}},
		&ordealpb.ChangePDMemberRequest{Change: &ordealpb.ChangePDMemberRequest_Add{Add: member}},
		&ordealpb.ChangePDMemberRequest{Change: &ordealpb.ChangePDMemberRequest_Remove{Remove: member.GetId()}},
		&ordealpb.TransferPDLeaderRequest{MemberId: member.GetId()},
		&pdpb.GetStoreRequest{StoreId: store.GetId()},
		&pdpb.GetRegionRequest{})
	if !c.bootstrapped {
		heartbeat := &pdpb.RegionHeartbeatRequest{Region: first, Leader: peer, Term: 1}
		req = xrand.Pick[proto.Message](c.rng, req, req, req, heartbeat)
	}
	if bootstrap, ok := req.(*pdpb.BootstrapRequest); ok {
		// The first valid bootstrap hides the validation of all later ones, so it should come late.
		c.mutateBootstrap(bootstrap)
	} else if c.rng.IntN(registryMutateOdds) == 0 {
		c.gen.Mutate(c.rng, req)
	}
	return req
}

// mutateBootstrap changes one field of req. It favors the changes that leave the region and the
// store well-formed, which are few among all mutations.
func (c *registryCaller) mutateBootstrap(req *pdpb.BootstrapRequest) {
	switch c.rng.IntN(8) {
	case 0:
		req.Region.StartKey = []byte("m")
	case 1:
		req.Region.EndKey = []byte("m")
	case 2:
		req.Region.Peers[0].StoreId = c.storeID()
	default:
		c.gen.Mutate(c.rng, req)
	}
}

// act records an action on the member. The format has one verb, for the member's name. It reports
// false instead if the action is a fault that the step does not allow.
func (c *registryCaller) act(number int, variant, format string) bool {
	if variant != "" && !c.step.Allows(variant) {
		return false
	}
	r := world.FaultRecord{
		Variant:     variant,
		Action:      number,
		Description: fmt.Sprintf(format, cluster.PDName(cluster.PDNode)),
		Nodes:       []world.NodeID{cluster.PDNode},
	}
	if variant == crashVariant {
		r.Impairments = []world.Impairment{{Kind: world.NodeDown, Node: cluster.PDNode}}
	}
	c.step.Record(r)
	return true
}

// disturb occasionally pauses, crashes the member, or sends it a message that must have no effect.
// A fault is recorded in the step. For any other event, it returns a clause to append to the
// description of the next call, and otherwise "".
func (c *registryCaller) disturb(p world.Proc, turn calls.Turn) (event string, err error) {
	send := func(req *ordealpb.PDRequest) {
		c.env.World.Forward(world.Addr{Node: cluster.ProbeNode}, world.Addr{Node: cluster.PDNode}, wire.Marshal(req))
	}
	future := &ordealpb.NodeVersions{
		Oldest:  farFuture,
		Newest:  farFuture,
		Cluster: xrand.Pick[uint32](c.rng, 0, farFuture),
	}
	switch c.rng.IntN(registryEventOdds) {
	case 0:
		p.Sleep(registryPause)
		c.now += registryPause
		return fmt.Sprint(", after a pause of ", registryPause), nil
	case 1:
		if !c.act(turn.Number, crashVariant, "cuts the power of %s, and restarts it at once") {
			break
		}
		c.restart()
		return "", errors.Join(c.env.World.Crash(cluster.PDNode), c.env.World.Restart(cluster.PDNode))
	case 2:
		send(wire.Wrap(&ordealpb.PDRequest{SenderVersions: future}, &pdpb.PutStoreRequest{Store: c.newStore()}))
		return ", after the registration of a store with an incompatible build", nil
	case 3:
		if !c.act(turn.Number, foreignVariant, "sends %s a query from a member of another cluster") {
			break
		}
		before, _ := c.env.World.Sent(cluster.PDNode, cluster.ProbeNode)
		query := &ordealpb.PDPacket{ClusterId: c.cfg.ClusterID + 1, Question: 1}
		send(&ordealpb.PDRequest{SenderVersions: future, PdPacket: query})
		p.Sleep(registrySettleTime)
		if after, _ := c.env.World.Sent(cluster.PDNode, cluster.ProbeNode); after != before {
			return "", errors.New("the member responded to a member of another cluster")
		}
	}
	return "", nil
}

// call sends a request. It repeats the request while the member has not elected itself.
func (c *registryCaller) call(p world.Proc, body proto.Message) (*ordealpb.PDResponse, error) {
	req := wire.Wrap(&ordealpb.PDRequest{}, body)
	for deadline := p.Now().Add(apiCallTimeout); p.Now() < deadline; p.Sleep(time.Millisecond) {
		resp, err := kvclient.ProcCaller(p).CallPD(world.Addr{Node: cluster.PDNode}, req, registryCallTime/2)
		if err != nil {
			return nil, fmt.Errorf("no response to {%v}: %w", req, err)
		}
		if resp.GetBody() != nil {
			return resp, nil
		}
	}
	return nil, fmt.Errorf("no leader for {%v}", req)
}

// check sends a request, and compares its outcome and the resulting stores with the model.
func (c *registryCaller) check(p world.Proc, req proto.Message) (*ordealpb.PDResponse, error) {
	resp, err := c.call(p, req)
	if err != nil {
		return nil, err
	}
	c.env.OnCheck()
	if err := c.checkOutcome(req, resp); err != nil {
		return nil, err
	}

	list, err := c.call(p, &pdpb.GetAllStoresRequest{})
	if err != nil {
		return nil, err
	}
	got := &pdpb.GetAllStoresResponse{Stores: list.GetGetAllStores().GetStores()}
	if difference := wire.Difference(got, &pdpb.GetAllStoresResponse{Stores: c.stores}); difference != "" {
		return nil, fmt.Errorf("wrong stores after %T {%v}: %s", req, req, difference)
	}
	return resp, nil
}

// checkOutcome applies a request to the model, and checks the error in its response, if any.
func (c *registryCaller) checkOutcome(req proto.Message, resp *ordealpb.PDResponse) error {
	rejection := responseHeader(resp).GetError()
	accepted := rejection == nil
	if want := c.apply(req, resp); accepted != want {
		return fmt.Errorf("wrong outcome of %T {%v}: got {%v}, want accepted=%t", req, req, resp, want)
	}
	if want, known := c.errorType(req); !accepted && known && rejection.GetType() != want {
		return fmt.Errorf("wrong error for %T {%v}: got {%v}, want %s", req, req, rejection, want)
	}
	return nil
}

// fillPolicy adds schedulers until the member rejects one, which it must do exactly at the limit.
func (c *registryCaller) fillPolicy(p world.Proc) error {
	enabled := 0
	for store := range c.schedulersMax + 1 {
		name := fmt.Sprint(schedule.KindGrantLeader, "-", store+1)
		resp, err := c.call(p, &ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Add{Add: name}})
		if err != nil {
			return err
		}
		if responseHeader(resp).GetError() != nil {
			break
		}
		enabled = len(resp.GetPolicy().GetPolicy().GetSchedulers())
	}
	if enabled != c.schedulersMax {
		return fmt.Errorf("wrong limit: the member enabled %d schedulers, want %d", enabled, c.schedulersMax)
	}
	return nil
}
