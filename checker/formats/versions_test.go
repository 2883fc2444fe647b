package formats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// sequentialOps returns sequential whole operations of one client with the given fields.
func sequentialOps(fields ...string) string {
	var all []string
	for i, f := range fields {
		all = append(all, fmt.Sprintf(`{"client":0,"call":%d,"return":%d,%s}`, 10*i+1, 10*i+5, f))
	}
	return lines(all...)
}

// TestRevisionFields checks revisions and versions in the fields of generic histories.
func TestRevisionFields(t *testing.T) {
	t.Parallel()
	store := func(then ...string) string {
		return sequentialOps(append([]string{
			`"op":"put","key":"k","value":"a","revision":2`,
			`"op":"put","key":"k","value":"b","revision":3`, `"op":"put","key":"j","value":"c","revision":4`,
			`"op":"get","key":"j","value":"c","revision":4`,
		}, then...)...)
	}
	storeWide := strings.NewReplacer(`"revision"`, `"store_revision"`).Replace
	keys := func(then ...string) string {
		return sequentialOps(append([]string{
			`"op":"put","key":"k","value":"a","version":0`,
			`"op":"put","key":"k","value":"b","version":1`, `"op":"put","key":"j","value":"c","version":0`,
			`"op":"get","key":"j","value":"c","version":0`,
		}, then...)...)
	}
	events := func(invoke, end string) string {
		return lines(`{:process 0 :type :invoke :f :write :value 1}`,
			`{:process 0 :type :ok :f :write :value 1 :rev 2}`,
			`{:process 0 :type :invoke :f :write :value 2}`, `{:process 0 :type :ok :f :write :value 2 :rev 3}`,
			`{:process 0 :type :invoke `+invoke+`}`, `{:process 0 :type :ok `+end+`}`)
	}
	own := func(then ...string) string {
		all := append([]string{
			`"kind":"put","key":"k","value":"a","store_revision":2`,
			`"kind":"put","key":"k","value":"b","store_revision":3`,
		}, then...)
		for i := range all {
			all[i] = fmt.Sprintf(`{"id":%d,"client":0,%s,"invoke_ns":%d,"return_ns":%d,"outcome":"ok"}`, i+1, all[i],
				10*i, 10*i+5)
		}
		return lines(all...)
	}
	const (
		compact = `"op":"compact","revision":3`
		past    = `"op":"get","key":"k","at_revision":2,"value":"a","revision":4`
		refused = `"op":"get","key":"k","at_revision":2,"error":"revision has been compacted"`
		getAt   = `"kind":"get-at","key":"k","value":"2","found":true,"store_revision":3,"read":`
	)
	for want, cases := range map[checker.Verdict]map[string]string{
		checker.OK: {
			"current": store(`"op":"get","key":"k","value":"b","revision":4,"mod_revision":3,"version":2`),
			"past":    store(past),
			"past in input": store(`"revision":4,"input":{"op":"get","key":"k","revision":2},` +
				`"output":{"value":"a"}`),
			"compacted":          store(past, compact, refused),
			"compacted by store": store(refused),
			"condition": store(`"op":"cas","key":"k","value":"d","expected_revision":3,"ok":true,` +
				`"revision":5`),
			"versions": keys(`"op":"put","key":"j","value":"d","if_version":0,"version":1`),
			"version of a file": sequentialOps(`"op":"put","value":1,"version":1`, `"op":"put","value":2,"version":1`,
				`"op":"get","value":2,"version":1`),
			"after a delete": keys(`"op":"delete","key":"k"`, `"op":"put","key":"k","value":"d","version":0`,
				`"op":"put","key":"k","value":"e","if_version":0,"version":1`),
			"past event":     events(`:f :read :rev 2`, `:f :read :value 1 :rev 3`),
			"repeated event": events(`:f :read :rev 2`, `:f :read :value 1 :rev 2`),
			"nested":         events(`:f :read :value {:revision 2}`, `:f :read :value {:value 1 :revision 3}`),
			"own past":       own(getAt+`"a"`, `"kind":"compact","value":"2"`, getAt+`"a"`),
		},
		checker.FAIL: {
			"decreases":          storeWide(store(`"op":"get","key":"k","value":"b","revision":3`)),
			"repeats":            storeWide(store(`"op":"put","key":"k","value":"d","revision":4`)),
			"wrong mod revision": store(`"op":"get","key":"k","value":"b","mod_revision":2`),
			"wrong version":      store(`"op":"put","key":"k","value":"d","revision":5,"version":2`),
			"wrong past":         store(`"op":"get","key":"k","as_of":2,"value":"b"`),
			"read after compact": store(compact, past),
			"refused too early":  store(refused, compact),
			"old condition": store(`"op":"cas","key":"k","value":"d","expected_revision":2,"ok":true,` +
				`"revision":5`),
			"version decreases":   keys(`"op":"get","key":"k","value":"b","version":0`),
			"old version":         keys(`"op":"put","key":"k","value":"d","if_version":0,"version":2`),
			"stale event":         events(`:f :read`, `:f :read :value 1 :rev 2`),
			"wrong past event":    events(`:f :read :rev 2`, `:f :read :value 2 :rev 3`),
			"own wrong past":      own(getAt + `"b"`),
			"own after compacted": own(`"kind":"compact","value":"3"`, getAt+`"a"`),
		},
	} {
		for name, text := range cases {
			if _, r := checkText(t, text); r.Verdict != want {
				t.Errorf("%s: %v, want %v: %v", name, r.Verdict, want, r.Reasons)
			}
		}
	}
}

// TestEtcdResults checks the parts of etcd's responses other than values and revisions.
func TestEtcdResults(t *testing.T) {
	t.Parallel()
	request := func(input, output string) string { return `"Input":` + input + `,"Output":` + output }
	txn := func(conditions, success, failure, output string) string {
		return request(`{"Type":"txn","Txn":{"Conditions":[`+conditions+`],"OperationsOnSuccess":[`+success+
			`],"OperationsOnFailure":[`+failure+`]}}`, output)
	}
	put := func(key, value string, lease int) string {
		return fmt.Sprintf(`{"Type":"put-operation","Put":{"Key":%q,"Value":{"Value":%q},"LeaseID":%d}}`, key, value,
			lease)
	}
	at := func(revision int) string { return fmt.Sprintf(`{"Txn":{"Results":[{}]},"Revision":%d}`, revision) }
	del := func(key string, deleted, revision int) string {
		return txn("", `{"Type":"delete-operation","Delete":{"Key":"`+key+`"}}`, "",
			fmt.Sprintf(`{"Txn":{"Results":[{"Deleted":%d}]},"Revision":%d}`, deleted, revision))
	}
	read := func(options, kvs string, count, revision int) string {
		return request(`{"Type":"range","Range":{`+options+`}}`,
			fmt.Sprintf(`{"Range":{"KVs":[%s],"Count":%d},"Revision":%d}`, kvs, count, revision))
	}
	failed := func(a, b int) string {
		return txn(fmt.Sprintf(`{"Key":"a","ExpectedRevision":%d},{"Key":"b","ExpectedVersion":%d}`, a, b), "",
			put("a", "3", 0),
			`{"Txn":{"Failure":true,"Results":[{}]},"Revision":4}`)
	}
	compact := func(output string) string { return request(`{"Type":"compact","Compact":{"Revision":2}}`, output) }
	const (
		a         = `{"Key":"a","Value":{"Value":"1"},"ModRevision":2,"Version":1}`
		b         = `{"Key":"b","Value":{"Value":"2"},"ModRevision":3}`
		first     = `"Start":"a","End":"z","Limit":1`
		lost      = `{"Error":"timeout"}`
		compacted = `{"ClientError":"required revision has been compacted"}`
	)
	revoke := request(`{"Type":"leaseRevoke","LeaseRevoke":{"LeaseID":7}}`, `{"Revision":4}`)
	for want, cases := range map[checker.Verdict]map[string][]string{
		checker.OK: {
			"count": {
				read(first, a, 2, 3), del("b", 1, 4), read(first, a, 1, 4),
				read(first+`,"Revision":3`, a, 2, 4),
			},
			"count after loss": {txn("", put("c", "3", 0), "", lost), read(first, a, 3, 4)},
			"keys only":        {read(first+`,"KeysOnly":true`, `{"Key":"a","ModRevision":2}`, 2, 3)},
			"deleted nothing":  {del("c", 0, 3)},
			"deleted lost put": {txn("", put("c", "3", 0), "", lost), del("c", 1, 5)},
			"lost put ends lease": {
				txn("", put("b", "3", 0), "", lost), txn("", put("c", "4", 0), "", at(5)),
				strings.Replace(revoke, ":4", ":5", 1), read(first, a, 3, 5),
			},
			"version after loss": {
				txn("", put("a", "3", 0), "", lost), txn("", put("a", "4", 0), "", at(5)),
				read(`"Start":"a"`, `{"Value":{"Value":"4"},"Version":3}`, 1, 5),
			},
			"placeholder version": {
				txn("", put("a", "1", 0), "", at(4)),
				read(`"Start":"a"`, `{"Value":{"Value":"1"},"Version":1}`, 1, 4),
			},
			"first false":  {failed(1, 1)},
			"second false": {failed(2, 2)},
			"lost else": {
				txn(`{"Key":"a"}`, "", put("b", "3", 0), lost),
				read(`"Start":"b"`, `{"Value":{"Value":"3"}}`, 1, 4),
			},
			"revoked": {revoke, read(`"Start":"b"`, "", 0, 4)},
			"lease replaced": {
				txn("", put("b", "3", 0), "", at(4)), revoke,
				read(`"Start":"b"`, `{"Value":{"Value":"3"}}`, 1, 4),
			},
			"compacted twice": {compact(`{"Revision":-1}`), compact(compacted)},
		},
		checker.FAIL: {
			"count too low":    {read(first, a, 1, 3)},
			"count too high":   {txn("", put("c", "3", 0), "", lost), read(first, a, 3, 3)},
			"count of one":     {read(`"Start":"a"`, a, 0, 3)},
			"keys only":        {read(first+`,"KeysOnly":true`, `{"Key":"b"}`, 2, 3)},
			"version":          {read(`"Start":"a"`, strings.Replace(a, `"Version":1`, `"Version":2`, 1), 1, 3)},
			"deleted nothing":  {del("a", 0, 4)},
			"deleted absent":   {del("c", 1, 4)},
			"deleted two":      {del("a", 2, 4)},
			"none false":       {failed(2, 1)},
			"survived a lease": {revoke, read(`"Start":"b"`, b, 1, 4)},
			"never compacted":  {compact(compacted)},
		},
		checker.INCONCLUSIVE: {"other refusal": {compact(`{"ClientError":"future revision"}`)}},
	} {
		for name, then := range cases {
			start := []string{
				txn("", put("a", "1", 0), "", at(2)), txn("", put("b", "2", 7), "", at(3)),
				read(`"Start":"a"`, a, 1, 3),
			}
			_, r := checkText(t, sequentialOps(append(start, then...)...))
			require.Equal(t, want, r.Verdict, "%s: %v", name, r.Reasons)
		}
	}
}
