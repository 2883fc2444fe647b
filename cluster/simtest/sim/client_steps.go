package sim

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// A step of a client is the type of a request together with its position in the operation. For
// example, "commit" is a transaction's first commit request, "commit-retry" follows one that
// failed, and "commit-next" follows one that succeeded. Steps are observed at the transport, so a
// new kind of call or operation needs no declaration.

// position is the suffix of a step's name.
type position string

const (
	firstCall position = ""
	retryCall position = "-retry"
	nextCall  position = "-next"
)

// These are the mean times between two calls of one callShape that match the step "any".
const (
	// stepPeriod applies to most calls to stores.
	stepPeriod = time.Second
	// pagePeriod applies to ranges, and to the later parts of an operation.
	pagePeriod = 500 * time.Millisecond
	// batchPeriod applies to calls with several keys, where the client has the most to get wrong.
	batchPeriod = 50 * time.Millisecond
	// retryPeriod applies to retries. Most go to an unavailable region, where events fail too.
	retryPeriod = 3 * time.Second
	// pdPeriod applies to calls to PD.
	pdPeriod = 8 * time.Second
)

// callShape is a class of similar calls. It is finer than a step: it distinguishes a reverse scan
// from a forward one, and the prewrite of an async commit's primary from that of a secondary.
type callShape struct {
	// request is the name of the request's type.
	request protoreflect.Name
	// position relates the call to the operation's previous one of that type.
	position position
	// fields has a bit for each field of the request that is set.
	fields uint64
	// multiple is true if a repeated field has several elements.
	multiple bool
	// isRange is true if the request has a key range.
	isRange bool
}

// shapeOf returns the shape of a request at the given position.
func shapeOf(request proto.Message, pos position) callShape {
	m := request.ProtoReflect()
	shape := callShape{request: m.Descriptor().Name(), position: pos}
	_, shape.isRange = request.(interface{ GetEndKey() []byte })
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		shape.fields |= 1 << f.Index()
		shape.multiple = shape.multiple || f.IsList() && v.List().Len() > 1
		return true
	})
	return shape
}

// period returns the mean time between two matches of a shape of calls to stores.
func (s callShape) period() time.Duration {
	switch {
	case s.position == retryCall:
		return retryPeriod
	case s.multiple:
		return batchPeriod
	case s.isRange || s.position == nextCall:
		return pagePeriod
	}
	return stepPeriod
}

// wordBoundary matches the end of a word and the start of the next in a type's name.
var wordBoundary = regexp.MustCompile(`([a-z])([A-Z])`)

// step returns the name of the shape's step, such as "raw-scan-next".
func (s callShape) step() string {
	name := strings.TrimSuffix(string(s.request), "Request")
	return strings.ToLower(wordBoundary.ReplaceAllString(name, "$1-$2")) + string(s.position)
}

// clientSteps is the component of [Sim] that matches the calls of clients with waiting faults.
type clientSteps struct {
	sim *Sim
	// lastCall holds the time of the latest call of each shape.
	lastCall map[callShape]world.Time
}

// ClientSteps implements target.Internals.
func (cs *clientSteps) ClientSteps() []string { return stepNames }

// stepNames lists the steps of all requests to stores and to PD.
var stepNames = listSteps()

func listSteps() []string {
	requests := xslices.Map(wire.Kinds, func(k wire.Kind) protoreflect.Name { return k.Call.Descriptor().Name() })
	bodies := (&ordealpb.PDRequest{}).ProtoReflect().Descriptor().Oneofs().Get(0).Fields()
	for i := range bodies.Len() {
		requests = append(requests, bodies.Get(i).Message().Name())
	}
	names := []string{target.AnyState, target.MultiKeyStep}
	for _, request := range requests {
		for _, pos := range []position{firstCall, retryCall, nextCall} {
			names = append(names, callShape{request: request, position: pos}.step())
		}
	}
	return names
}

// takeWaiter records a call of the running proc, and removes and returns the oldest waiter that it
// matches, or nil. region is 0 for a call to PD.
//
// A call matches "any" or "multi-key" with a probability proportional to the time since the
// previous call of its shape. Frequent shapes are thus interrupted no more often than infrequent
// ones.
func (cs *clientSteps) takeWaiter(shape callShape, region uint64) *conditionWaiter {
	p := cs.sim.World.Current()
	gap := p.Now().Sub(cs.lastCall[shape])
	cs.lastCall[shape] = p.Now()
	period := shape.period()
	if region == 0 {
		period = pdPeriod
	}
	i := slices.IndexFunc(cs.sim.waiters, func(w *conditionWaiter) bool {
		switch {
		case !w.cond.AtClient || w.region != 0 && w.region != region:
			return false
		case w.cond.State == target.AnyState, w.cond.State == target.MultiKeyStep && (shape.multiple || shape.isRange):
			return time.Duration(p.Rand().Int64N(int64(period))) < gap
		}
		return w.cond.State == shape.step()
	})
	if i < 0 {
		return nil
	}
	w := cs.sim.waiters[i]
	cs.sim.removeWaiter(w)
	return w
}
