package nats

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/nemesis"
	"ordeal/servers"
	"ordeal/servers/adapters/internal/fakeserver"
)

var _ servers.Generated = (*adapter)(nil)

// TestFieldsAreComplete fails when the client library gains a field that is not generated.
func TestFieldsAreComplete(t *testing.T) {
	t.Parallel()
	derived := []string{"name", "durable_name", "subjects", "priority_groups", "mirror_direct"}
	untested := []string{"no_ack", "template_owner"}
	for config, fields := range map[reflect.Type][]field{
		reflect.TypeFor[jetstream.StreamConfig]():   streamFields,
		reflect.TypeFor[jetstream.ConsumerConfig](): slices.Concat(consumerFields, pullFields, pushFields),
	} {
		names := slices.Concat(derived, untested)
		for _, f := range fields {
			names = append(names, f.name)
		}
		for f := range config.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			require.Contains(t, names, name, config.Name())
		}
	}
}

// generateAll returns the operations of many runs, as if all creations succeeded.
func generateAll(t *testing.T, minor int, step nemesis.Step) string {
	var all strings.Builder
	stores := []*servers.Node{{ID: 1}, {ID: 2}, {ID: 3}}
	for seed := range uint64(30) {
		g := newGenerator(stores, seed)
		g.minor = minor
		turn := servers.Turn{Node: stores[0], Step: step, Rand: rand.New(rand.NewPCG(seed, 0))}
		for range 100 {
			op, err := g.Next(t.Context(), turn)
			require.NoError(t, err)
			fmt.Fprintln(&all, op)
			s := g.streams[len(g.streams)-1]
			s.created = true
			if len(s.consumers) == 0 && op.Name == "ConsumerCreate" {
				s.consumers = []*consumerRecord{{name: "consumer", config: object{}}}
			}
		}
	}
	return all.String()
}

func TestDiscardedOperationsCreateNoConsumers(t *testing.T) {
	t.Parallel()
	node := &servers.Node{ID: 1}
	g := newGenerator([]*servers.Node{node}, 1)
	g.minor = oldestMinor
	turn := servers.Turn{Node: node, Rand: rand.New(rand.NewPCG(1, 0))}
	var names []string
	for range 100 {
		op, err := g.Next(t.Context(), turn)
		require.NoError(t, err)
		names = append(names, op.Name)
		g.streams[0].created = true
	}
	require.Contains(t, names, "ConsumerCreate")
	require.Empty(t, g.streams[0].consumers)
}

func TestOperationsFitTheVersion(t *testing.T) {
	t.Parallel()
	newest := generateAll(t, 15, nemesis.Step{})
	oldest := generateAll(t, oldestMinor, nemesis.Step{})
	for _, k := range kinds {
		require.True(t, strings.Contains(newest, k.name+"("), k.name)
		require.False(t, k.since > 0 && strings.Contains(oldest, k.name+"("), k.name)
	}
	for _, f := range slices.Concat(streamFields, consumerFields, pullFields, headerFields) {
		require.False(t, f.since > 0 && strings.Contains(oldest, f.name), f.name)
	}
}

func TestOperationsRespectFamilies(t *testing.T) {
	t.Parallel()
	all := generateAll(t, evacuationSince, nemesis.Step{Nemesis: []string{}})
	require.False(t, strings.Contains(all, "STEPDOWN") || strings.Contains(all, ".PEER."))
}

// TestStrictRunsExcuseNothing fails when a strict run gains a field or a call that weakens a check.
func TestStrictRunsExcuseNothing(t *testing.T) {
	t.Parallel()
	stores := []*servers.Node{{ID: 1}, {ID: 2}, {ID: 3}}
	for seed := range uint64(20) {
		g := newGenerator(stores, seed*strictOdds)
		g.minor = evacuationSince
		turn := servers.Turn{Node: stores[0], Rand: rand.New(rand.NewPCG(seed, 0))}
		for range 100 {
			_, err := g.Next(t.Context(), turn)
			require.NoError(t, err)
			g.streams[len(g.streams)-1].created = true
		}
		for _, s := range g.streams {
			require.True(t, g.isIntact(s), s.config)
			require.Empty(t, s.ledger.deleted)
			require.Equal(t, s.had["mirror"], s.lossy || s.repeats, s.config)
		}
	}
}

// newRecord returns the record of a stream with the given configuration.
func newRecord(config object) *streamRecord {
	s := &streamRecord{name: "S", config: config, had: map[string]bool{}, ledger: newLedger()}
	s.noteConfig(config, replicasMax)
	return s
}

// requireViolation checks that err violates the property, or is nil for the zero property.
func requireViolation(t *testing.T, want checker.Property, err error) {
	t.Helper()
	if want.Title == "" {
		require.NoError(t, err)
		return
	}
	v, ok := errors.AsType[*checker.Violation](err)
	require.True(t, ok, err)
	require.Equal(t, want.Title, v.Check)
}

// serveMessages returns a client of a server whose stream has messages with the given identities,
// from sequence 1 on. "" is a gap.
func serveMessages(t *testing.T, ids []string) *client {
	server := fakeserver.Start(t, func(conn net.Conn, _ func(string)) {
		_, _ = io.WriteString(conn, `INFO {"headers":true,"max_payload":1024,"proto":1}`+"\r\n")
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			switch words := strings.Fields(lines.Text()); words[0] {
			case "PING":
				_, _ = io.WriteString(conn, "PONG\r\n")
			case "PUB":
				var request struct{ Seq int }
				lines.Scan()
				_ = json.Unmarshal(lines.Bytes(), &request)
				for ids[request.Seq-1] == "" {
					request.Seq++
				}
				header := fmt.Appendf(nil, "NATS/1.0\r\n%s: %s\r\n\r\n", idHeader, ids[request.Seq-1])
				response := encode(object{"message": object{"seq": request.Seq, "hdrs": header}})
				fmt.Fprintf(conn, "MSG %s 1 %d\r\n%s\r\n", words[2], len(response), response)
			}
		}
	})
	c, err := newClient(server.Addr, clientOptions{})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// TestAudit audits streams that have acknowledged the message "a" at sequence 1.
func TestAudit(t *testing.T) {
	t.Parallel()
	limitedCopy := object{"sources": true, "max_msgs": 5}
	for name, tc := range map[string]struct {
		config  object
		deleted bool
		stored  []string
		want    checker.Property
	}{
		"intact":       {stored: []string{"a", "", "b"}},
		"replaced":     {stored: []string{"b"}, want: sequenceProperty},
		"twice":        {stored: []string{"a", "a"}, want: onceProperty},
		"lost":         {stored: []string{"", "b"}, want: retentionProperty},
		"over a limit": {config: object{"max_msgs": 1}, stored: []string{"", "b"}},
		"deleted":      {deleted: true, stored: []string{"", "b"}},
		"undeleted":    {deleted: true, stored: []string{"a"}, want: deletionProperty},
		"copied again": {config: limitedCopy, stored: []string{"", "a"}},
		"mirrored":     {config: object{"mirror": true}, stored: []string{"a", "a"}},
		"copied twice": {config: limitedCopy, stored: []string{"a", "a"}, want: onceProperty},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newRecord(tc.config)
			require.NoError(t, s.note(sighting{sequence: 1, id: "a"}))
			if tc.deleted {
				s.ledger.deleted[1] = true
			}
			err := new(generator).audit(t.Context(), serveMessages(t, tc.stored), s, uint64(len(tc.stored)))
			requireViolation(t, tc.want, err)
		})
	}
}

// TestAuditOfLongStream verifies that an audit reads every message, with several connections.
func TestAuditOfLongStream(t *testing.T) {
	t.Parallel()
	var stored []string
	for i := range 500 {
		stored = append(stored, fmt.Sprint(i))
	}
	s := newRecord(object{})
	require.NoError(t, new(generator).audit(t.Context(), serveMessages(t, stored), s, 500))
	require.Len(t, s.ledger.bySequence, 500)

	stored = slices.Clone(stored)
	stored[498] = ""
	requireViolation(t, retentionProperty, new(generator).audit(t.Context(), serveMessages(t, stored), s, 500))
}

func TestAcknowledgments(t *testing.T) {
	t.Parallel()
	s := newRecord(object{})
	increment := nats.Header{incrementHeader: {"10"}}
	require.NoError(t, s.checkAck(increment, pubAck{Value: "1010"}))
	for _, value := range []string{"1", "101", "20", "12"} {
		requireViolation(t, counterProperty, s.checkAck(increment, pubAck{Value: value}))
	}
	expectation := nats.Header{nats.ExpectedLastSeqHdr: {"4"}}
	require.NoError(t, s.checkAck(expectation, pubAck{Sequence: 5}))
	requireViolation(t, expectationProperty, s.checkAck(expectation, pubAck{Sequence: 6}))
}

func TestRefusal(t *testing.T) {
	t.Parallel()
	full := &nats.APIError{Code: 503, ErrorCode: storeFailed, Description: "maximum messages exceeded"}
	failed := &nats.APIError{Code: 503, ErrorCode: storeFailed, Description: "input/output error"}
	require.True(t, isRejection(refusal([]error{full, &nats.APIError{Code: 400}})))
	require.False(t, isRejection(refusal([]error{full, failed})))
}

// TestContentsView checks for which streams a difference in the number of messages shows.
func TestContentsView(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		config object
		minor  int
		shows  bool
	}{
		"limits":         {config: object{"retention": "limits"}, minor: 10, shows: true},
		"interest":       {config: object{"retention": "interest"}, minor: 11, shows: true},
		"old work queue": {config: object{"retention": "workqueue"}, minor: 10},
		"age limit":      {config: object{"max_age": 1e9}, minor: 11},
	} {
		v := viewer{node: &servers.Node{}, minor: tc.minor}
		empty := streamReplica{Name: generatedPrefix, Config: tc.config}
		filled := empty
		filled.State.Msgs = 1
		require.Equal(t, tc.shows, !reflect.DeepEqual(v.ofStream(empty), v.ofStream(filled)), name)
	}
}

// TestQuietTurnCreatesTheStreamThatItNeeds begins with the maximum of streams, none of which is fit for a
// quiet call.
func TestQuietTurnCreatesTheStreamThatItNeeds(t *testing.T) {
	t.Parallel()
	stores := []*servers.Node{{ID: 1}, {ID: 2}, {ID: 3}}
	g := newGenerator(stores, 1)
	g.minor = 12
	for range streamsMax {
		g.streams = append(g.streams, &streamRecord{created: true, unchecked: true})
	}
	turn := servers.Turn{Node: stores[0], Rand: rand.New(rand.NewPCG(1, 0)), Quiet: true}
	op, err := g.Next(t.Context(), turn)
	require.NoError(t, err)
	require.Equal(t, "StreamCreate", op.Name)
	require.Len(t, g.streams, streamsMax+1)
}
