package servers

import (
	"context"
	"math/rand/v2"
	"time"

	"ordeal/internal/phrase"
	"ordeal/nemesis"
)

// Generated is implemented by an adapter that generates operations: calls that no workload makes,
// such as changes of settings. Several callers perform them during the faults, and one does so
// afterward, for the checks of the healed system. Each operation is an action of its step, and is also
// noted in the log of its node.
type Generated interface {
	// NewGenerator returns the generator of one run, before the stores are ready, or nil for a run
	// without operations. It must not perform I/O. r depends only on the run's seed and workload.
	NewGenerator(stores []*Node, r *rand.Rand) Generator
}

// Generator chooses the operations of one run. It must be safe for concurrent use. Its operations
// must not change the data of the workloads, and must not make their requests fail unless they have
// Operation.Suspends.
type Generator interface {
	// Next returns an operation without performing it. It may read the system's state. After an
	// error, the turn is skipped. The operation may be discarded, so the objects that it creates
	// must not appear in later requests before its Do is called.
	Next(ctx context.Context, turn Turn) (Operation, error)
	// Restore undoes, through the store n, whatever keeps the system from serving or from becoming
	// quiet, such as an alarm. It is retried with each store in turn until it succeeds.
	//
	// A *checker.Violation fails the run at once. An error that wraps harness.ErrCatchingUp,
	// harness.ErrNoResponse or harness.ErrVanished does so if it persists. Any other error then makes
	// the run INCONCLUSIVE.
	Restore(ctx context.Context, n *Node) error
	// Close releases the generator's connections.
	Close()
}

// Turn describes the circumstances of an operation.
type Turn struct {
	// Node is the store that is to receive the operation.
	Node *Node
	// Rand is the source of all choices. It belongs to the turn until the operation has ended.
	Rand *rand.Rand
	// Step is the step of the plan to which the turn belongs. Its method Allows reports whether the
	// operation may have a given Variant.
	Step nemesis.Step
	// Quiet is set if no other request is in progress and no fault is active, except that one store
	// may be down; see Node.Up. The system has been restored since the faults.
	Quiet bool
}

// Operation is a call whose parameters have been chosen.
type Operation struct {
	// Name is the kind of the operation, such as "LeaseGrant". A search counts the successes by
	// name.
	Name string
	// Parameters describes the request, for logs and failures.
	Parameters string
	// Objects names the keys, streams or other objects of the request. Reports and shrinking prefer the
	// operations on the objects that have failed.
	Objects []string
	// Variant is set for an operation that acts as a fault: TransferVariant or ReplaceVariant. Such an
	// operation is sent only if Turn.Step allows its variant.
	Variant string
	// Valid is set if the operation must succeed while a quorum is healthy. It is checked in quiet
	// turns, where Do is repeated after an error.
	Valid bool
	// Suspends is set if a correct system may refuse the requests of the workloads from this operation
	// until the next Restore, as after an alarm. An outage in that time is excused.
	Suspends bool
	// Timeout bounds each call of Do. The default is an election time.
	Timeout time.Duration
	// Do performs the operation. An error that wraps workloads.ErrNoEffect is a rejection, which
	// must not change any view. A *checker.Violation fails the run. Other errors leave the outcome unknown.
	Do func(ctx context.Context) error
	// Response, unless it is nil, describes the response after Do has succeeded.
	Response func() string
}

// The fault variants of operations.
const (
	// TransferVariant is the variant of an operation that moves or deposes a leader.
	TransferVariant = "transfer-leader/store"
	// ReplaceVariant is the variant of an operation that adds, changes or removes a member or a replica.
	ReplaceVariant = "member/replace"
)

// parametersMax is the length at which the parameters of an operation are cut in a log.
const parametersMax = 1000

// String returns the name and the parameters.
func (o Operation) String() string {
	return o.Name + "(" + phrase.Clip(o.Parameters, parametersMax) + ")"
}

// Declared is implemented by an adapter whose operations and views a user has written. The check of
// the setup tries them without faults, along with Transfer and Members, so that no mistake in them is
// blamed on the server.
type Declared interface {
	// DeclaredOperations returns one instance of each generated operation and admin command.
	DeclaredOperations(turn Turn) []Operation
	// DeclaredViews returns the user's part of Views.Views. All stores have all of these views.
	DeclaredViews(ctx context.Context, n *Node) ([]View, error)
	// Exception returns the pattern with which a user excludes a field, and similar ones, from a
	// view.
	Exception(field string) string
}
