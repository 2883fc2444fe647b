package delve

import (
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAttachReportsReasonIfDelveIsSilent(t *testing.T) {
	t.Parallel()
	_, err := attach("false", Process{PID: 1}, "" /* listen */)
	require.ErrorContains(t, err, "attach Delve: dial unix")
}

func TestParsePrint(t *testing.T) {
	t.Parallel()
	p, err := ParsePrint(`kv.go:7 s.term, len(m["a,b"]) if key == "k3"`)
	require.NoError(t, err)
	require.Equal(t, Print{Location: "kv.go:7", Expressions: []string{"s.term", `len(m["a,b"])`}, Condition: `key == "k3"`}, p)
	for text, want := range map[string]string{
		"kv.go:7":           "want FILE:LINE and expressions",
		"kv.go:7 a +":       "invalid expression",
		"kv.go:7 a if b ==": "invalid expression",
		"kv.go:7 a) + (b":   "want FILE:LINE and expressions",
	} {
		_, err := ParsePrint(text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestValuesTakeOneLine(t *testing.T) {
	t.Parallel()
	letter := variable{Kind: reflect.Uint, RealType: "uint8", Value: "107"}
	one := variable{Kind: reflect.Int, Value: "1"}
	request := variable{Kind: reflect.Struct, Addr: 1, Len: 6, Children: []variable{
		{Name: "sizeCache", Kind: reflect.Int, Value: "0"},
		{Name: "Key", Kind: reflect.Slice, Len: 3, Children: []variable{letter, letter}},
		{Name: "Note", Kind: reflect.String, Len: 2, Value: "a\n"},
		{Name: "Next", Kind: reflect.Pointer, Children: []variable{{Kind: reflect.Struct}}},
		{Name: "Votes", Kind: reflect.Map, Len: 1, Children: []variable{one, one}},
		{Name: "Term", Unreadable: "optimized away"},
	}}
	pointer := variable{Kind: reflect.Pointer, Children: []variable{request}}
	require.Equal(t, `{Key:"kk"… Note:"a\n" Next:nil Votes:map[1:1] Term:(unreadable: optimized away)}`, pointer.String())
}

func TestOnlyARunningProcessIsHalted(t *testing.T) {
	t.Parallel()
	command := func(id, name string) request {
		return request{Method: "RPCServer.Command", ID: []byte(id), Params: []byte(`[{"name": "` + name + `"}]`)}
	}
	var p proxy
	require.Equal(t, "RPCServer.State", p.replace(command("1", "halt")).Method)
	p.replace(command("2", "continue"))
	require.Equal(t, command("3", "halt"), p.replace(command("3", "halt")))
	p.forwardResponses(strings.NewReader(`{"id": 2}`), io.Discard)
	require.Equal(t, "RPCServer.State", p.replace(command("4", "halt")).Method)
}

func TestTableNamesEachExpressionOnce(t *testing.T) {
	t.Parallel()
	line := func(seconds float64, values ...string) Printed {
		return Printed{Seconds: seconds, Node: "n1", Location: "a.go:7", Expressions: []string{"key", "term"}, Values: values}
	}
	require.Equal(t, []string{
		`                 a.go:7  key     term`,
		`   1.000000  n1  a.go:7  "long"  5`,
		`   1.500000  ---- the failure`,
		`   2.000000  n1  a.go:7  "k"     6`,
	}, Table([]Printed{line(1, `"long"`, "5"), line(2, `"k"`, "6")}, 1.5))
}
