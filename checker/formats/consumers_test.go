package formats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

// TestPositionsOfConsumers follows four records, whose values equal their offsets, with the calls of
// consumers.
func TestPositionsOfConsumers(t *testing.T) {
	t.Parallel()
	// records returns the result of a poll, given the digits of its offsets.
	records := func(offsets string) string {
		var pairs string
		for _, offset := range offsets {
			pairs += fmt.Sprintf("[%c %[1]c]", offset)
		}
		return `[[:poll {"a" [` + pairs + `]}]]`
	}
	poll := func(offsets string) string { return exchange("poll", "[[:poll]] :poll-ms 9", "ok "+records(offsets)) }
	abort := func(offsets string) string {
		return exchange("txn", "[[:poll]]", "fail "+records(offsets)+" :end-process? false")
	}
	control := func(f, argument string) string { return exchange(f, argument, "ok "+argument) }
	other := func(calls string) string { return strings.ReplaceAll(calls, ":process 0", ":process 1") }
	var sends string
	for i := range 4 {
		sends += exchange("send", fmt.Sprintf(`[[:send "a" %d]]`, i), fmt.Sprintf(`ok [[:send "a" [%d %[1]d]]]`, i))
	}
	var (
		assign    = control("assign", `["a"]`)
		widen     = control("assign", `["b" "a"] :unseen {"a" {:polled 0 :sent 3}}`)
		drop      = control("assign", `["b"]`)
		rewind    = control("assign", `["a"] :seek-to-beginning? true`)
		subscribe = control("subscribe", `["a"]`)
		crash     = exchange("crash", "nil", "info nil")
		timeout   = exchange("poll", "[[:poll]]", "info [[:poll]]")
		refusal   = exchange("poll", "[[:poll]]", "fail [[:poll]]")
		debug     = exchange("debug-topic-partitions", `["a"]`, `ok {:node "n1" :partitions {}}`)
		rebalance = exchange("poll", "[[:poll]]", `ok [[:poll {}]] :rebalance-log [{:keys ["a"]}]`)
		drain     = strings.ReplaceAll(poll("3"), ":process 0", ":process 2")
		inverted  = exchange("send", `[[:send "b" 7] [:send "b" 8]]`, `ok [[:send "b" [1 7]] [:send "b" [0 8]]]`)
	)
	const skipped, lost, repeated = "was skipped", "reached no consumer", "came after"
	for name, c := range map[string]struct{ calls, violation string }{
		"kept stream":                {assign + poll("0") + widen + poll("1"), ""},
		"kept stream skips":          {assign + poll("0") + widen + poll("2"), skipped},
		"kept stream repeats":        {assign + poll("01") + widen + poll("1"), repeated},
		"dropped stream repeats":     {assign + poll("01") + drop + assign + poll("0"), ""},
		"dropped stream loses":       {assign + poll("0") + drop + assign + poll("2"), lost},
		"another consumer commits":   {assign + poll("0") + drop + other(assign+poll("1")) + assign + poll("2"), ""},
		"failed assignment":          {assign + poll("0") + exchange("assign", "[]", "fail []") + poll("2"), skipped},
		"unknown assignment":         {assign + poll("0") + exchange("assign", "[]", "info []") + poll("2"), ""},
		"first assignment":           {assign + poll("2"), ""},
		"rewind":                     {assign + poll("012") + rewind + poll("") + poll("01"), ""},
		"rewind skips":               {assign + poll("012") + rewind + poll("") + widen + poll("12"), skipped},
		"no rewind":                  {control("assign", `["a"] :seek-to-beginning? false`) + poll("1"), ""},
		"crash repeats":              {assign + poll("01") + crash + assign + poll("1"), ""},
		"crash loses":                {assign + poll("0") + crash + other(assign+poll("2")), lost},
		"subscribers share":          {subscribe + poll("0") + other(subscribe+poll("1")) + poll("2") + poll("1"), ""},
		"subscribers lose":           {subscribe + poll("0") + poll("2"), lost},
		"assigned beside subscriber": {other(subscribe+poll("0123")) + assign + poll("0") + poll("2"), skipped},
		"assigned after subscribing": {subscribe + poll("01") + assign + poll("0"), ""},
		"timeout consumes":           {assign + poll("0") + timeout + other(assign+poll("2")) + poll("3"), ""},
		"refusal does not":           {assign + poll("0") + refusal + poll("2"), skipped},
		"abort returns":              {assign + poll("0") + abort("12") + poll("1"), ""},
		"abort continues":            {assign + poll("0") + abort("12") + poll("3"), ""},
		"abort skips":                {assign + poll("0") + abort("1") + poll("3"), skipped},
		"seek":                       {assign + poll("0") + control("seek", `["a" 2]`) + poll("2"), ""},
		"debugging":                  {assign + poll("0") + debug + poll("2"), skipped},
		"rebalance":                  {poll("01") + rebalance + poll("0"), ""},
		"order in a transaction":     {inverted, "earlier in the same transaction"},
	} {
		verdict, output := judgeText(t, "" /* args */, sends+c.calls+drain)
		if c.violation == "" {
			require.Equal(t, checker.OK, verdict, "%s: %s", name, output)
			continue
		}
		require.Equal(t, checker.FAIL, verdict, "%s: %s", name, output)
		require.Contains(t, output, c.violation, name)
	}

	undrained := sends + assign + poll("012") + poll("") + poll("")
	verdict, output := judgeText(t, "" /* args */, undrained)
	require.Equal(t, checker.INCONCLUSIVE, verdict, output)
	require.Contains(t, output, "-fields=ignore=send.delivery")
	verdict, output = judgeText(t, "-fields=ignore=send.delivery", undrained)
	require.Equal(t, checker.OK, verdict, output)
}
