package formats

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// TestExistence checks each spelling of an answer on a key that is present, and on one that was deleted.
func TestExistence(t *testing.T) {
	t.Parallel()
	events := func(f, request, response string) string {
		return `{:process 0 :type :invoke :f :` + f + " " + request + "}\n" +
			`{:process 0 :type :ok :f :` + f + " " + response + "}\n"
	}
	type layout struct {
		put, del string
		ask      func(f, request, answer string) string
	}
	edn := layout{
		put: events("write", `:key "k" :value "v"`, `:key "k" :value "v"`),
		del: events("delete", `:key "k"`, `:key "k"`),
		ask: func(f, request, answer string) string { return events(f, `:key "k" `+request, `:key "k" `+answer) },
	}
	keyed := layout{
		put: events("write", `:value ["k" "v"]`, `:value ["k" "v"]`),
		del: events("write", `:value ["k" nil]`, `:value ["k" nil]`),
		ask: events,
	}
	records := layout{
		put: `{"client":0,"op":"put","key":"k","value":"v","call":1,"return":2}` + "\n",
		del: `{"client":0,"op":"delete","key":"k","call":3,"return":4}` + "\n",
		ask: func(f, request, answer string) string {
			return `{"client":0,"op":"` + f + `","key":"k","call":5,"return":6,` + request + answer + "}\n"
		},
	}
	native := layout{
		put: `{"client":0,"kind":"put","key":"k","value":"v","invoke_ns":1,"return_ns":2,"outcome":"ok"}` + "\n",
		del: `{"client":0,"kind":"delete","key":"k","invoke_ns":3,"return_ns":4,"outcome":"ok"}` + "\n",
		ask: func(f, _, answer string) string {
			return `{"kind":"` + f + `","key":"k","invoke_ns":5,"return_ns":6,"outcome":"ok",` + answer + "}\n"
		},
	}
	for _, c := range []struct {
		layout
		args, f, request, yes, no string
	}{
		{layout: edn, f: "exists", yes: ":value nil :exists? true", no: ":value nil :exists? false"},
		{layout: edn, f: "exists", yes: ":value true", no: ":value false", args: "-ops=exists=get"},
		{layout: edn, f: "probe", yes: ":value 1", no: ":value 0", args: "-ops=probe=exists"},
		{layout: edn, f: "exists", yes: ":value {:czxid 4}", no: ":value nil"},
		{layout: edn, f: "read", yes: ":found true", no: ":found false"},
		{layout: edn, f: "get", request: ":count-only true", yes: ":count 1", no: ":count 0"},
		{layout: edn, f: "head", yes: ":status 200", no: ":status 404"},
		{layout: keyed, f: "has?", request: `:value ["k" nil]`, yes: `:value ["k" true]`, no: `:value ["k" false]`},
		{layout: keyed, f: "exists", request: `:value "k"`, yes: ":value true", no: ":value false"},
		{layout: records, f: "HEAD", yes: `"status":200`, no: `"status":404`},
		{layout: records, f: "EXISTS", yes: `"result":1`, no: `"result":0`},
		{layout: records, f: "has", yes: `"output":{"value":"","found":true}`, no: `"output":{"found":false}`},
		{layout: records, f: "get", request: `"count_only":true,`, yes: `"count":1`, no: `"count":0`},
		{layout: native, f: "exists", yes: `"found":true`, no: `"found":false`},
	} {
		yes, no := c.ask(c.f, c.request, c.yes), c.ask(c.f, c.request, c.no)
		for history, want := range map[string]checker.Verdict{
			c.put + yes:         checker.OK,
			c.put + no:          checker.FAIL,
			c.put + c.del + yes: checker.FAIL,
			c.put + c.del + no:  checker.OK,
		} {
			verdict, output := judgeText(t, c.args, history)
			require.Equal(t, want, verdict, "%s%s", history, output)
		}
	}

	exists := edn.ask("exists", "", ":value true")
	del := func(answer string) string { return edn.ask("del", "", answer) }
	for _, c := range []struct {
		args, history string
		want          checker.Verdict
		words         string
	}{
		{history: edn.put + edn.del + exists, want: checker.FAIL, words: "found k present"},
		{args: "-consistency=stale", history: edn.put + edn.del + exists, want: checker.OK},
		{args: "-consistency=own-writes", history: edn.put + edn.del + exists, want: checker.FAIL},
		{args: "-initial=nil", history: exists, want: checker.FAIL, words: "never written"},
		{args: "-initial=any", history: exists, want: checker.OK},
		{history: edn.put + del(":value 1") + del(":value 0"), want: checker.OK},
		{history: edn.put + del(":value 1") + del(":value 1"), want: checker.FAIL},
		{history: edn.put + del(":found false") + del(":found true"), want: checker.FAIL},
		{history: edn.put + exists + del(":value true") + del(":value true"), want: checker.OK},
		{history: native.put + native.ask("get", "", `"found":true`), want: checker.INCONCLUSIVE, words: "get.read"},
		{history: native.put + native.ask("get", "", `"found":true,"read":""`), want: checker.FAIL},
	} {
		verdict, output := judgeText(t, c.args, c.history)
		require.Equal(t, c.want, verdict, "%s%s", c.history, output)
		require.Contains(t, output, c.words)
	}

	// Both exports keep the meaning.
	h, err := read(t, edn.put+exists).History(Registers)
	require.NoError(t, err)
	var asEDN, asJSONL strings.Builder
	require.NoError(t, WriteEDN(&asEDN, h))
	require.NoError(t, checker.WriteJSONL(&asJSONL, h))
	for _, text := range []string{asEDN.String(), asJSONL.String()} {
		_, r := checkText(t, text)
		require.Equal(t, checker.OK, r.Verdict, text)
	}
	loaded, err := checker.ReadJSONL(strings.NewReader(asJSONL.String()))
	require.NoError(t, err)
	require.True(t, loaded.At(1, nil).FoundOnly())
}
