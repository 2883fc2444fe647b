package store

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/proto/ordealpb"
)

// TestRareStates sends each of tableOperations to region 1 in each state of a table, and prints the
// responses. The invariants judge every refusal. A state has this form:
//
//	state [fleeting] [ARGUMENTS OF "cluster"]
//	COMMANDS THAT ENTER THE STATE
//	then
//	COMMANDS AFTER WHICH THE WAITING REQUESTS HAVE THEIR RESPONSES
//
// Before those commands, s1 leads regions 1 and 10, which meet at m and have their followers on s2 and s3.
// s4 is empty. Operations share a cluster, unless they change the region or the state is fleeting.
func TestRareStates(t *testing.T) {
	t.Parallel()
	datadriven.RunTest(t, "testdata/rare_states.table", func(t *testing.T, d *datadriven.TestData) string {
		responses := map[string]string{}
		for _, group := range groupOperations(d.HasArg("fleeting")) {
			meetState(t, d, group, responses)
		}
		var table strings.Builder
		for _, op := range tableOperations {
			fmt.Fprintf(&table, "%-21s %s\n", op.name, cmp.Or(responses[op.name], "no response"))
		}
		return table.String()
	})
}

// groupOperations returns the operations that can share a cluster.
func groupOperations(isFleeting bool) (groups [][]tableOperation) {
	var raw, txn []tableOperation
	for _, op := range tableOperations {
		switch {
		case isFleeting || op.changesRegion:
			groups = append(groups, []tableOperation{op})
		case op.isTxn():
			txn = append(txn, op)
		default:
			raw = append(raw, op)
		}
	}
	if isFleeting {
		return groups
	}
	return append(groups, raw, txn)
}

// meetState sends operations to a new cluster in a state, and records their responses by name.
func meetState(t *testing.T, state *datadriven.TestData, ops []tableOperation, responses map[string]string) {
	enter, leave, _ := strings.Cut(state.Input, "\nthen\n")
	s := newTableCluster(t, state, ops[0].isTxn())
	for line := range strings.Lines(enter) {
		s.do(strings.TrimSpace(line))
	}

	record := func(prefix, out string) {
		for line := range strings.Lines(out) {
			label, response, _ := strings.Cut(strings.TrimSpace(line), ": ")
			_, name, _ := strings.Cut(label, " ")
			if slices.ContainsFunc(ops, func(op tableOperation) bool { return op.name == name }) {
				response, _, _ = strings.Cut(s.abbreviateTxnOutput(response), ", r1 ")
				responses[name] = prefix + strings.TrimSuffix(response, ",")
			}
		}
	}
	for _, op := range ops {
		s.out.Reset()
		m := s.machine(cmp.Or(op.store, 1))
		s.send(m, op.name, op.request(s, m))
		s.settle()
		record("", s.out.String())
	}
	s.checkInvariants()
	for line := range strings.Lines(leave) {
		record("waits, then ", s.do(strings.TrimSpace(line)))
	}
}

// newTableCluster returns a healthy cluster with the data that tableOperations expect.
func newTableCluster(t *testing.T, state *datadriven.TestData, isTxn bool) *script {
	cluster := "cluster stores=4"
	for _, arg := range state.CmdArgs {
		cluster += " " + arg.String()
	}
	s := &script{t: t}
	if isTxn {
		s.do(cluster+" txn", "split region=1 key=m",
			"txn s1 prewrite key=a put=1 start=1 one-phase",
			"txn s1 prewrite key=(b,c) put=1 start=10",
			"txn s1 prewrite key=d put=1 start=11")
		s.pd.timestamps = 100 // the operations use no higher one
	} else {
		s.do(cluster, "split region=1 key=m", "mput s1 a 1 b 1")
	}
	return s
}

// TestRareStatesMeetEveryRequest checks that tableOperations lacks no type of raw or admin request.
func TestRareStatesMeetEveryRequest(t *testing.T) {
	t.Parallel()
	s := newTableCluster(t, &datadriven.TestData{}, false /* isTxn */)
	var met []protoreflect.FieldDescriptor
	for _, op := range tableOperations {
		req := op.request(s, s.machine(1))
		met = append(met, req.ProtoReflect().WhichOneof(bodyOf(req)))
		met = append(met, req.GetAdmin().ProtoReflect().WhichOneof(bodyOf(req.GetAdmin())))
	}
	for _, envelope := range []proto.Message{&ordealpb.Request{}, &ordealpb.AdminRequest{}} {
		bodies := bodyOf(envelope).Fields()
		for i := range bodies.Len() {
			require.True(t, slices.Contains(met, bodies.Get(i)), "no operation has %s", bodies.Get(i).FullName())
		}
	}
}

// bodyOf returns the alternatives for the body of a request.
func bodyOf(req proto.Message) protoreflect.OneofDescriptor {
	return req.ProtoReflect().Descriptor().Oneofs().ByName("body")
}
