package formats

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
)

// jsonMap is an object in a report.
type jsonMap = map[string]any

// reportKeys lists the keys of a generated report.
var reportKeys = []string{"a/1", "a/2", "b"}

// reportMaker simulates a correct etcd, and records it like its robustness tests.
type reportMaker struct {
	rand *rand.Rand
	// faulty makes some requests time out, and repeats makes values repeat.
	faulty, repeats bool
	revision, lease int
	pairs           map[string]jsonMap
	leases          map[string]int
	requests        []jsonMap
	// events holds the events of each revision.
	events map[int][]jsonMap
}

// newReport returns a maker that has executed some requests.
func newReport(seed uint64, faulty, repeats bool) *reportMaker {
	m := &reportMaker{
		rand: rand.New(rand.NewPCG(seed, 0)), faulty: faulty, repeats: repeats, revision: 1, lease: 1,
		pairs: map[string]jsonMap{}, leases: map[string]int{}, events: map[int][]jsonMap{},
	}
	for range 25 {
		m.request()
	}
	return m
}

// change puts a value, or deletes the key if val is nil. It returns the number of deleted keys.
func (m *reportMaker) change(key string, val jsonMap, lease int) (deleted int) {
	prev, next := m.pairs[key], m.revision+1
	event := jsonMap{"Type": etcdDelete, "Key": key, "Revision": next, "PrevValue": prev}
	switch {
	case val != nil:
		version, _ := prev["Version"].(int)
		event["Type"], event["Value"], event["IsCreate"] = etcdPut, val, prev == nil
		m.pairs[key] = jsonMap{"Value": val, "ModRevision": next, "Version": version + 1}
	case prev == nil:
		return 0
	default:
		m.pairs[key], deleted = nil, 1
	}
	m.leases[key] = lease
	m.events[next] = append(m.events[next], event)
	return deleted
}

// request records a revocation or a transaction.
func (m *reportMaker) request() {
	timedOut := m.faulty && m.rand.IntN(5) == 0
	executed := !timedOut || m.rand.IntN(2) == 0
	in, out := jsonMap{"Type": "leaseRevoke", "LeaseRevoke": jsonMap{"LeaseID": m.lease}}, jsonMap{}
	if m.rand.IntN(5) > 0 {
		in, out = m.transact(executed)
	} else {
		for _, key := range reportKeys {
			if executed && m.leases[key] == m.lease {
				m.change(key, nil, 0)
			}
		}
		m.lease++
	}
	if m.events[m.revision+1] != nil {
		m.revision++
	}
	out["Revision"] = m.revision
	if timedOut {
		out = jsonMap{"Error": "context deadline exceeded"}
	}
	n := len(m.requests) + 1
	m.requests = append(m.requests, jsonMap{"ClientId": n, "Input": in, "Output": out, "Call": 10 * n, "Return": 10*n + 5})
}

// transact returns a transaction that writes one or two keys, and its response.
func (m *reportMaker) transact(executed bool) (in, out jsonMap) {
	var ops, results []jsonMap
	for _, n := range m.rand.Perm(len(reportKeys))[:1+m.rand.IntN(2)] {
		key, lease := reportKeys[n], m.lease*m.rand.IntN(2)
		val := jsonMap{"Hash": len(m.requests) + 1}
		if m.repeats {
			val = jsonMap{"Value": fmt.Sprint(m.rand.IntN(2))}
		}
		op := jsonMap{"Type": etcdPut, "Put": jsonMap{"Key": key, "Value": val, "LeaseID": lease}}
		if m.rand.IntN(4) == 0 {
			op, val = jsonMap{"Type": etcdDelete, "Delete": jsonMap{"Key": key}}, nil
		}
		ops = append(ops, op)
		if executed {
			results = append(results, jsonMap{"Deleted": m.change(key, val, lease)})
		}
	}
	return jsonMap{"Type": "txn", "Txn": jsonMap{"OperationsOnSuccess": ops}}, jsonMap{"Txn": jsonMap{"Results": results}}
}

// responses returns the correct responses to a watch of a prefix.
func (m *reportMaker) responses(prefix string, from int) (all []jsonMap) {
	for n := from; n <= m.revision; n++ {
		events := xslices.Filter(m.events[n], func(e jsonMap) bool { return strings.HasPrefix(e["Key"].(string), prefix) })
		all = append(all, jsonMap{"Events": events, "IsProgressNotify": len(events) == 0, "Revision": n, "Time": 1000})
	}
	return append(all, jsonMap{"IsProgressNotify": true, "Revision": m.revision}, jsonMap{"Error": "canceled"})
}

// watchOf returns the record of a watch of a prefix.
func watchOf(prefix string, from int, responses []jsonMap) jsonMap {
	return jsonMap{
		"Request":   jsonMap{"Key": prefix, "Revision": from, "WithPrefix": true, "WithPrevKV": true},
		"Responses": responses,
	}
}

// check checks the report with the given watches.
func (m *reportMaker) check(t *testing.T, watches ...jsonMap) (checker.Verdict, string) {
	t.Helper()
	encode := func(v jsonMap) string {
		text, err := json.MarshalIndent(v, "", " ")
		require.NoError(t, err)
		return string(text)
	}
	return checkDirectory(t, map[string]string{
		"client-1/operations.json": xslices.Join(m.requests, "\n", encode),
		"client-2/watch.json":      xslices.Join(watches, "\n", encode),
		"traffic.json":             "{}",
	})
}

// TestCorrectWatchesPass checks reports with leases, timeouts and repeated values.
func TestCorrectWatchesPass(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testutil.Size(20, 100)) {
		m := newReport(seed, true /* faulty */, seed%2 == 0)
		verdict, output := m.check(t,
			watchOf("a/", 4, m.responses("a/", 4)), watchOf("", 0, m.responses("", 9)), watchOf("b", 0, nil))
		require.Equal(t, checker.OK, verdict, "seed %d: %s", seed, output)
	}
}

// TestEachMissingRevisionIsFound includes the revisions of deletes and of revoked leases.
func TestEachMissingRevisionIsFound(t *testing.T) {
	t.Parallel()
	m := newReport(1, false /* faulty */, false /* repeats */)
	for i := range m.revision - 1 {
		verdict, output := m.check(t, watchOf("", 2, slices.Delete(m.responses("", 2), i, i+1)))
		require.Equal(t, checker.FAIL, verdict, output)
		require.Contains(t, output, fmt.Sprintf("at revision %d was skipped", i+2))
	}
}

// TestDamagedReports changes a correct report at a put that replaces a value, in a revision with two
// events.
func TestDamagedReports(t *testing.T) {
	t.Parallel()
	type site struct {
		*reportMaker
		watch, response, next, event jsonMap
		events                       []jsonMap
	}
	for want, damage := range map[string]func(site){
		"^OK":                                   func(site) {},
		"^FAIL.*duplicate event":                func(s site) { s.response["Events"] = append(s.events, s.event) },
		"^FAIL.*out of order":                   func(s site) { s.response["Events"], s.next["Events"] = s.next["Events"], s.events },
		"^FAIL.*split across":                   func(s site) { s.response["Events"], s.next["Events"] = s.events[:1], s.events[1:] },
		"^FAIL.*ahead of events":                func(s site) { s.response["IsProgressNotify"], s.response["Revision"] = true, s.revision },
		"^FAIL.*without a write":                func(s site) { s.event["Value"] = jsonMap{"Value": "other"} },
		"^FAIL.*marked as a creation":           func(s site) { s.event["IsCreate"], s.event["PrevValue"] = true, nil },
		"^FAIL.*has version 99":                 func(s site) { s.event["PrevValue"].(jsonMap)["Version"] = 99 },
		"^FAIL.*wrong previous value":           func(s site) { s.event["PrevValue"] = s.pairs[s.event["Key"].(string)] },
		"^FAIL.*does not match":                 func(s site) { s.watch["Request"].(jsonMap)["Key"] = "a/" },
		"^FAIL.*before the start":               func(s site) { s.watch["Request"].(jsonMap)["Revision"] = 3 },
		"^INCONCLUSIVE.*revisions of responses": func(s site) { s.response["Revision"] = 99 },
		"^INCONCLUSIVE.*rest of the file":       func(s site) { delete(s.watch, "Request") },
		"^refused.*Fragment":                    func(s site) { s.response["Fragment"] = true },
		"^refused.*Snapshot":                    func(s site) { s.requests[3]["Input"].(jsonMap)["Snapshot"] = true },
		"^INCONCLUSIVE.*origin of events":       func(s site) { s.requests = nil },
		"^INCONCLUSIVE.*completion":             func(s site) { s.requests[3]["Output"].(jsonMap)["Range"] = jsonMap{"Count": 1} },
	} {
		m := newReport(1, false /* faulty */, false /* repeats */)
		all := m.responses("", 2)
		at := slices.IndexFunc(all, func(r jsonMap) bool {
			events := r["Events"].([]jsonMap)
			return len(events) == 2 && events[0]["IsCreate"] == false
		})
		events := all[at]["Events"].([]jsonMap)
		s := site{reportMaker: m, watch: watchOf("", 2, all), response: all[at], next: all[at+1], event: events[0], events: events}
		damage(s)
		verdict, output := m.check(t, s.watch)
		require.Regexp(t, "(?s)"+want, string(verdict)+output)
	}
}
