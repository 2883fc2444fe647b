package formats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// etcdLines returns the requests of two clients. The last read returns saw.
func etcdLines(saw string) (one, other string) {
	put := func(call, ret, value, revision string) string {
		return `{"ClientId":1,"Input":{"Type":"txn","Range":null,"Txn":{"Conditions":null,` +
			`"OperationsOnSuccess":[{"Type":"put-operation","Put":{"Key":"k","Value":{"Value":"` +
			value + `","Hash":0},"LeaseID":0}}],"OperationsOnFailure":null}},"Call":` + call + `,` +
			`"Output":{"Txn":{"Failure":false,"Results":[{"KVs":null,"Count":0,"Deleted":0}]},"Revision":` +
			revision + `,"Error":""},"Return":` + ret + `}`
	}
	lost := strings.Replace(put("50", "60", "3", "0"), `"Error":""`, `"Error":"context canceled"`, 1)
	read := `{
  "ClientId": 2,
  "Input": {"Type": "range", "Range": {"Start": "k", "End": "", "Limit": 0, "Revision": 0}},
  "Call": 70,
  "Output": {"Range": {"KVs": [{"Key": "k", "Value": {"Value": "` + saw + `"}, "ModRevision": 9}], ` +
		`"Count": 1}, "Revision": 9},
  "Return": 80
}`
	return lines(put("10", "20", "1", "2"), put("30", "40", "2", "3"), lost), lines(read)
}

// TestEtcdRequests checks that the etcd records of two clients are merged into one history, whose
// verdict depends on the value that its read saw.
func TestEtcdRequests(t *testing.T) {
	t.Parallel()
	for saw, want := range map[string]checker.Verdict{
		"1": checker.FAIL,
		"2": checker.OK,
		"3": checker.OK,
		"4": checker.FAIL,
	} {
		one, other := etcdLines(saw)
		f, err := ReadAll([]Source{
			{
				Name:   "client-2",
				Reader: strings.NewReader(other),
			},
			{
				Name:   "client-1",
				Reader: strings.NewReader(one),
			},
		}, Options{})
		require.NoError(t, err)
		require.Nil(t, f.Broken)
		require.Equal(t, Records, f.Format)
		r, err := Check(f, ModelFor(f), checker.Options{})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict, "%s: %v", saw, r.Reasons)
	}
}

// TestEtcdConditions checks transactions that are conditional on a key's mod revision.
func TestEtcdConditions(t *testing.T) {
	t.Parallel()
	record := func(call, ret, input, output string) string {
		return `{"ClientId":0,"Input":` + input + `,"Call":` + call + `,"Output":` + output + `,"Return":` + ret + `}`
	}
	cas := func(revision, value string) string {
		return `{"Type":"txn","Txn":{"Conditions":[{"Key":"k","ExpectedRevision":` + revision + `}],` +
			`"OperationsOnSuccess":[{"Type":"put-operation","Put":{"Key":"k","Value":{"Value":"` + value +
			`"}}}],"OperationsOnFailure":[{"Type":"range-operation","Range":{"Start":"k"}}]}}`
	}
	done := func(revision string) string {
		return `{"Txn":{"Failure":false,"Results":[{}]},"Revision":` + revision + `}`
	}
	for _, c := range []struct {
		name string
		last string
		want checker.Verdict
	}{
		{name: "current revision", last: record("50", "60", cas("3", "c"), done("4")), want: checker.OK},
		{name: "outdated revision", last: record("50", "60", cas("2", "c"), done("4")), want: checker.FAIL},
		{
			name: "expects absent, but key exists",
			last: record("50", "60", cas("0", "c"), done("4")),
			want: checker.FAIL,
		},
		{
			name: "rejected, then read",
			last: record("50", "60", cas("2", "c"),
				`{"Txn":{"Failure":true,"Results":[{"KVs":[{"Key":"k","Value":{"Value":"b"},"ModRevision":3}]}]},`+
					`"Revision":3}`),
			want: checker.OK,
		},
		{
			name: "rejected although the key is unchanged",
			last: record("50", "60", cas("3", "c"),
				`{"Txn":{"Failure":true,"Results":[{"KVs":[{"Key":"k","Value":{"Value":"b"},"ModRevision":3}]}]},`+
					`"Revision":3}`),
			want: checker.FAIL,
		},
		{
			name: "expects absent and is rejected",
			last: record("50", "60", cas("0", "c"),
				`{"Txn":{"Failure":true,"Results":[{"KVs":[{"Key":"k","Value":{"Value":"b"},"ModRevision":3}]}]},`+
					`"Revision":3}`),
			want: checker.OK,
		},
		{
			name: "rejected, with a stale read",
			last: record("50", "60", cas("2", "c"),
				`{"Txn":{"Failure":true,"Results":[{"KVs":[{"Key":"k","Value":{"Value":"a"},"ModRevision":2}]}]},`+
					`"Revision":3}`),
			want: checker.FAIL,
		},
		{
			name: "scan misses the key",
			last: record("50", "60", `{"Type":"range","Range":{"Start":"a","End":"z"}}`,
				`{"Range":{"KVs":[],"Count":0},"Revision":3}`),
			want: checker.FAIL,
		},
		{
			name: "read of a past revision",
			last: record("50", "60", `{"Type":"range","Range":{"Start":"k","End":"","Revision":1}}`,
				`{"Range":{"KVs":[],"Count":0},"Revision":3}`),
			want: checker.OK,
		},
	} {
		_, r := checkText(t,
			lines(record("10", "20", cas("0", "a"), done("2")), record("30", "40", cas("2", "b"), done("3")), c.last))
		require.Equal(t, c.want, r.Verdict, "%s: %v", c.name, r.Reasons)
	}
}

// TestEtcdRevisions checks that a response at an old revision is stale even if its key has not
// changed since, and that conditions are checked against writes in other clients' files.
func TestEtcdRevisions(t *testing.T) {
	t.Parallel()
	put := func(key, call, ret, revision string) string {
		return `{"ClientId":1,"Input":{"Type":"txn","Txn":{"OperationsOnSuccess":[{"Type":"put-operation",` +
			`"Put":{"Key":"` + key + `","Value":{"Value":"` + key +
			`1"}}}]}},"Call":` + call + `,"Output":{"Txn":{"Failure":false,` +
			`"Results":[{}]},"Revision":` + revision + `},"Return":` + ret + `}`
	}
	read := func(call, asOf, revision string) string {
		return `{"ClientId":2,"Input":{"Type":"range","Range":{"Start":"a","Revision":` + asOf + `}},"Call":` + call +
			`,"Output":{"Range":{"KVs":[{"Key":"a","Value":{"Value":"a1"},"ModRevision":2}]},` +
			`"Revision":` + revision + `},"Return":60}`
	}
	refused := `{"ClientId":2,"Input":{"Type":"txn","Txn":{"Conditions":[{"Key":"a","ExpectedRevision":2}],` +
		`"OperationsOnSuccess":[]}},"Call":50,` +
		`"Output":{"Txn":{"Failure":true,"Results":[]},"Revision":3},"Return":60}`
	for _, c := range []struct {
		name, last string
		want       checker.Verdict
	}{
		{name: "latest revision", last: read("50", "0", "3"), want: checker.OK},
		{name: "stale revision", last: read("50", "0", "2"), want: checker.FAIL},
		{name: "older revision, concurrent with the write", last: read("40", "0", "2"), want: checker.OK},
		{name: "past revision requested", last: lines(read("50", "2", "2"), read("50", "0", "3")), want: checker.OK},
		{name: "rejected although the key is unchanged", last: refused, want: checker.FAIL},
	} {
		f, err := ReadAll([]Source{
			{
				Name:   "client-2",
				Reader: strings.NewReader(c.last),
			},
			{
				Name:   "client-1",
				Reader: strings.NewReader(lines(put("a", "10", "20", "2"), put("b", "30", "40", "3"))),
			},
		}, Options{})
		require.NoError(t, err)
		r, err := Check(f, ModelFor(f), checker.Options{})
		require.NoError(t, err)
		require.Equal(t, c.want, r.Verdict, "%s: %v", c.name, r.Reasons)
		if c.name == "stale revision" {
			require.Contains(t, r.Violations[0].Message,
				"at revision 2 began after c1's put b = \"b1\" at revision 3 had returned, by 40 ns. "+
					"The first invalid result is in line 1 of client-2")
		}
	}
}

// TestEtcdPastRevisions covers reads of past revisions, compactions and conditions on versions.
func TestEtcdPastRevisions(t *testing.T) {
	t.Parallel()
	type request struct{ input, output string }
	put := func(conditions, value, revision string) request {
		return request{
			input: `{"Type":"txn","Txn":{"Conditions":[` + conditions + `],` +
				`"OperationsOnSuccess":[{"Type":"put-operation",` +
				`"Put":{"Key":"k","Value":{"Value":"` + value + `"}}}]}}`,
			output: `{"Txn":{"Results":[{}]},"Revision":` + revision + `}`,
		}
	}
	read := func(end, asOf, value, modified string) request {
		return request{
			input: `{"Type":"range","Range":{"Start":"k","End":"` + end + `","Revision":` + asOf + `}}`,
			output: `{"Range":{"KVs":[{"Key":"k","Value":{"Value":"` + value + `"},` +
				`"ModRevision":` + modified + `}]},"Revision":4}`,
		}
	}
	compact := request{input: `{"Type":"compact","Compact":{"Revision":3}}`, output: `{"Compact":{},"Revision":-1}`}
	refused := request{
		input:  read("", "2", "", "0").input,
		output: `{"ClientError":"mvcc: required revision has been compacted"}`,
	}
	for name, c := range map[string]struct {
		then []request
		want checker.Verdict
	}{
		"past value": {
			then: []request{read("", "3", "b", "3"), read("z", "2", "a", "2")},
			want: checker.OK,
		},
		"wrong past value":      {then: []request{read("", "3", "a", "2")}, want: checker.FAIL},
		"wrong past range":      {then: []request{read("z", "2", "b", "3")}, want: checker.FAIL},
		"future revision":       {then: []request{read("", "5", "a", "4")}, want: checker.FAIL},
		"old mod revision":      {then: []request{read("", "0", "a", "2")}, want: checker.FAIL},
		"compacted":             {then: []request{compact, refused, read("", "3", "b", "3")}, want: checker.OK},
		"read after compaction": {then: []request{compact, read("", "2", "a", "2")}, want: checker.FAIL},
		"refused too early":     {then: []request{refused, compact}, want: checker.FAIL},
		"same value, too old": {
			then: []request{put(`{"Key":"k","ExpectedRevision":2}`, "c", "5")},
			want: checker.FAIL,
		},
		"current version": {
			then: []request{put(`{"Key":"k","ExpectedVersion":3}`, "c", "5")},
			want: checker.OK,
		},
		"old version": {
			then: []request{put(`{"Key":"k","ExpectedVersion":2}`, "c", "5")},
			want: checker.FAIL,
		},
		"another key": {
			then: []request{put(`{"Key":"j","ExpectedRevision":4}`, "c", "5")},
			want: checker.FAIL,
		},
	} {
		var text []string
		start := []request{put("", "a", "2"), put("", "b", "3"), put("", "a", "4"), read("", "0", "a", "4")}
		for i, r := range append(start, c.then...) {
			text = append(text,
				fmt.Sprintf(`{"ClientId":0,"Input":%s,"Call":%d,"Output":%s,"Return":%d}`, r.input, 10*i+1, r.output,
					10*i+5))
		}
		_, r := checkText(t, lines(text...))
		require.Equal(t, c.want, r.Verdict, "%s: %v", name, r.Reasons)
	}
}

// TestRecordFieldNames checks that whole operations are understood under various field names.
func TestRecordFieldNames(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`[{"ClientId":0,"Input":{"Op":"put","Key":"x","Value":"1"},"Call":1,"Output":null,"Return":2},
		 {"ClientId":1,"Input":{"Op":"get","Key":"x"},"Call":3,"Output":{"Value":"$"},"Return":4}]`,
		`{"client":"a","op":"write","key":"x","value":1,"start":1,"end":2}
		 {"client":"b","op":"read","key":"x","value":$,"start":3,"end":4}`,
		`{"process":0,"input":{"f":"set","k":"x","v":1},"invoke":1,"finish":2}
		 {"process":1,"input":{"f":"cas","k":"x","old":$,"new":5},"output":{"ok":true},"invoke":3,"finish":4}`,
	} {
		for saw, want := range map[string]checker.Verdict{"1": checker.OK, "2": checker.FAIL} {
			f, r := checkText(t, strings.ReplaceAll(text, "$", saw))
			require.Nil(t, f.Broken, text)
			require.Equal(t, want, r.Verdict, "%s: %v", text, r.Reasons)
		}
	}
}

// TestInvalidRecords checks that errors for invalid records give the line, the value and the
// expected form.
func TestInvalidRecords(t *testing.T) {
	t.Parallel()
	const good = `{"ClientId":0,"Input":{"Op":"put","Key":"x","Value":"1"},"Call":1,"Return":2}` + "\n"
	for _, c := range []struct{ text, want string }{
		{text: `{"ClientId":0,"Input":{"Op":"put"},"Return":2}`, want: "line 2: missing call time"},
		{text: `{"ClientId":0,"Input":{"Key":"x"},"Call":3,"Return":4}`, want: "missing operation name"},
		{
			text: `{"ClientId":0,"Input":{"Op":"put","Key":"x"},"Call":"soon","Return":4}`,
			want: `invalid call time "soon": want non-negative nanoseconds`,
		},
		{
			text: `{"ClientId":0,"Input":{"Op":"put","Key":"x"},"Call":3,"Return":1}`,
			want: "return time 1 precedes call time 3",
		},
	} {
		f := read(t, good+c.text+"\n")
		require.ErrorContains(t, f.Broken, c.want, c.text)
		require.Equal(t, 1, f.Len(), c.text)
	}
	_, err := Read(strings.NewReader(good+`{"ClientId":0,"Input":{"Op":0,"Key":"x"},"Call":3,"Return":4}`), Auto)
	require.ErrorContains(t, err, "the :0 of line 2: unknown operation")
	require.ErrorContains(t, err, "ordeal check -ops=0=get 'the file'")
}
