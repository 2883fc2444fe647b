package formats

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// judgeText checks one file with the flags args, and returns the verdict and all messages.
func judgeText(t *testing.T, args, text string) (verdict checker.Verdict, output string) {
	t.Helper()
	c := userCase{args: args, files: []string{"history"}, texts: map[string]string{"history": text}}
	name, output := c.check(t)
	return checker.Verdict(name), output
}

// exchange returns the two events of an operation. completion is its type and the rest of its map.
func exchange(f, argument, completion string) string {
	return fmt.Sprintf("{:process 0 :type :invoke :f :%s :value %s}\n{:process 0 :f :%[1]s :type :%[3]s}\n",
		f, argument, strings.Replace(completion, " ", " :value ", 1))
}

// TestNothingPassesUnchecked checks histories in which one part, marked by @, decides the verdict.
func TestNothingPassesUnchecked(t *testing.T) {
	t.Parallel()
	const appends = "[[:append 5 1] [:append 6 1]]"
	readLists := func(result string) string { return exchange("txn", "[[:r 5 nil] [:r 6 nil]]", "ok "+result) }
	readBoth := readLists("[[:r 5 [1]] [:r 6 [1]]]")
	readOne := exchange("write", "1", "ok 1") + exchange("read", "nil", "ok 1")
	poll := exchange("poll", "[[:poll]]", "ok [[:poll {:k [[0 7]]}]]")
	stamps := func(name, first string) string {
		return exchange(name, "nil", "ok "+first) + exchange(name, "nil", "ok @")
	}
	const nativeGet = `{"client":0,"kind":"get","key":"x","read":"a","invoke_ns":3,"return_ns":4,"outcome":"ok"}`
	for _, c := range []struct {
		name, args, text, right string
		// failing lists parts that are violations, and doubtful those that must merely not pass.
		failing, doubtful []string
	}{
		{
			name: "micro-operations", text: exchange("txn", appends, "ok @") + readBoth, right: appends,
			doubtful: []string{
				"[[:append 5 1]]", "[]", "[[:append 6 1] [:append 5 1]]", "[[:append 5 1] [:append 6 2]]",
				"[[:append 5 1] [:append 6 1] [:append 7 1]]", appends + " :key 3",
			},
		},
		{
			name: "half of a transaction", text: exchange("txn", appends, "info [[:append 5 1]]") + readLists("@"),
			right: "[[:r 5 [1]] [:r 6 [1]]]", failing: []string{"[[:r 5 [1]] [:r 6 nil]]"},
			doubtful: []string{"[[:r 5 [1]]]", "[[:r 5 [1]] [:r 7 nil]]"},
		},
		{
			name: "one micro-operation", right: "1", doubtful: []string{"2"},
			text: exchange("txn", "[[:w 5 1]]", "ok [[:w 5 @]]") + exchange("txn", "[[:r 5 nil]]", "ok [[:r 5 @]]"),
		},
		{
			name: "write", text: exchange("write", "3", "@") + readOne, right: "info :value :timeout",
			doubtful: []string{"ok :value 4", "fail :value 4", "info :value 4", `ok :value 4 :result "ok"`},
		},
		{
			name: "flat cas", right: "[1 2 3]", doubtful: []string{"[1 2 4]", "[2 2 3]"},
			text: exchange("write", "[1 2]", "ok [1 2]") + exchange("cas", "[1 2 3]", "ok @"),
		},
		{name: "lock", text: exchange("acquire", `"a"`, "ok @"), right: `"a"`, doubtful: []string{`"b"`}},
		{
			name: "send", text: exchange("send", "[[:send :k 7]]", "ok @") + poll, right: "[[:send :k [0 7]]]",
			doubtful: []string{"[[:send :k [0 8]]]", "[[:send :j [0 7]]]", "[[:send :k [0 7]] [:send :k [1 7]]]"},
		},
		{
			name: "transfer", right: "", doubtful: []string{":fee 1"},
			text: exchange("transfer", "{:from 0 :to 1 :amount 5 @}", "ok nil") + exchange("read", "nil", "ok {0 5 1 15}"),
		},
		{
			name: "own format", right: `"node":"n1"`, doubtful: []string{`"expect":"b"`, `"read":"b"`, `"items":["b"]`},
			text: lines(`{"client":0,"kind":"put","key":"x","value":"a",@,"invoke_ns":1,"return_ns":2,"outcome":"ok"}`, nativeGet),
		},
		{
			name: "eventual set", args: "-consistency=eventual -initial=nil", right: "[]", failing: []string{"[3 3]", "[4]"},
			text: strings.Repeat(exchange("add", "3", "ok 3"), 2) + exchange("read", "nil", "ok @") +
				exchange("read", "nil", "ok [3] :final? true"),
		},
		{
			name: "eventual counter", args: "-consistency=eventual -initial=0", right: "0", failing: []string{"1", "6", "-3"},
			text: exchange("add", "3", "ok 3") + exchange("read", "nil", "ok @") + exchange("read", "nil", "ok 3 :final? true"),
		},
		{
			name: "final invocation", args: "-consistency=eventual", right: "[3]", failing: []string{"[]"},
			text: exchange("add", "3", "ok 3") + exchange("read", "nil :final? true", "ok @"),
		},
		{
			name: "uncommitted lists", args: "-consistency=read-uncommitted", right: "[]", failing: []string{"[1 1]", "[9]"},
			text: exchange("txn", appends, "ok "+appends) + readLists("[[:r 5 @] [:r 6 [1]]]"),
		},
		{
			name: "timestamps", text: stamps("timestamp", "9"), right: "18446744073709551617",
			failing: []string{"9", "8", "8.5"}, doubtful: []string{"nil", ":soon", "[10 10]"},
		},
		{
			name: "hybrid timestamps", args: "-ops=tso=timestamp",
			text: stamps("tso", "{:physical 5 :logical 9}"), right: "{:logical 0 :physical 6}",
			failing:  []string{"{:physical 5 :logical 8}", "{:physical 4 :logical 10}"},
			doubtful: []string{"{:physical 6 :logical 0 :epoch 0}", "{:physical 6}"},
		},
		{name: "declared timestamps", args: "-ops=tick=timestamp", text: stamps("tick", "9"), right: "10", failing: []string{"8"}},
		{name: "IDs", text: stamps("generate", "9"), right: "8", failing: []string{"9"}},
		{
			name: "concurrent timestamps", args: "-ops=ts=timestamp", right: "8", failing: []string{"9"},
			text: lines("0 :invoke :ts nil", "1 :invoke :ts nil", "0 :ok :ts 9", "1 :ok :ts @"),
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			verdict, output := judgeText(t, c.args, strings.ReplaceAll(c.text, "@", c.right))
			require.Equal(t, checker.OK, verdict, output)
			for _, part := range c.failing {
				verdict, output = judgeText(t, c.args, strings.ReplaceAll(c.text, "@", part))
				require.Equal(t, checker.FAIL, verdict, "%s: %s", part, output)
			}
			for _, part := range c.doubtful {
				verdict, output = judgeText(t, c.args, strings.ReplaceAll(c.text, "@", part))
				require.NotEqual(t, checker.OK, verdict, "%s: %s", part, output)
			}
		})
	}
}

// TestTimestampsAreNotGuessed checks that the user decides whether generated values must grow,
// unless the operation has the name that the manual lists.
func TestTimestampsAreNotGuessed(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"ts", "tso", "get-timestamp"} {
		falling := exchange(name, "nil", "ok 9") + exchange(name, "nil", "ok 8")
		_, output := judgeText(t, "", falling)
		require.Contains(t, output, "if its results must grow: ordeal check -ops="+name+"=timestamp")
		require.Contains(t, output, "if they need only differ: ordeal check -ops="+name+"=generate")
		verdict, output := judgeText(t, "-ops="+name+"=timestamp", falling)
		require.Equal(t, checker.FAIL, verdict, output)
		verdict, output = judgeText(t, "-ops="+name+"=generate", falling)
		require.Equal(t, checker.OK, verdict, output)
	}

	maps := exchange("timestamp", "nil", "ok {:physical 5 :logical 1 :epoch 1}") +
		exchange("timestamp", "nil", "ok {:physical 4 :logical 1 :epoch 2}")
	verdict, output := judgeText(t, "", maps)
	require.Equal(t, checker.INCONCLUSIVE, verdict, output)
	require.Contains(t, output, "-model=ids checks only uniqueness")
	verdict, output = judgeText(t, "-model=ids", maps)
	require.Equal(t, checker.OK, verdict, output)
}

// checkDirectory writes files into a directory and checks it. It returns the verdict and all messages.
func checkDirectory(t *testing.T, files map[string]string) (checker.Verdict, string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	f, err := ReadFiles([]string{dir}, nil, Options{})
	require.NoError(t, err)
	r, err := Check(f, ModelFor(f), checker.Options{})
	if err != nil {
		return "refused", err.Error()
	}
	return r.Verdict, fmt.Sprint(r, f.Unchecked(), xslices.Map(r.Violations, func(v checker.Violation) string { return v.Check }))
}

// TestOtherFilesAreListed checks that each file of a directory is named, and that one with further
// operations prevents OK.
func TestOtherFilesAreListed(t *testing.T) {
	t.Parallel()
	history := exchange("write", "1", "ok 1") + exchange("read", "nil", "ok 1")
	for _, c := range []struct {
		name, text string
		want       checker.Verdict
	}{
		{name: "n1/server.log", text: "started\n", want: checker.OK},
		{name: "history.txt", text: "0 :invoke :write 1\n", want: checker.OK},
		{name: "independent/1/history.edn", text: history, want: checker.OK},
		{name: "final-reads.edn", text: history, want: checker.INCONCLUSIVE},
		{name: "client-2/leases.json", text: `{"granted":7}`, want: checker.INCONCLUSIVE},
	} {
		verdict, output := checkDirectory(t, map[string]string{"history.edn": history, c.name: c.text})
		require.Equal(t, c.want, verdict, output)
		require.Contains(t, output, c.name)
	}
}

// TestNemesisLines checks the impairments that lines of the nemesis yield. Each is written as its kind,
// its node and its lines. The history ends two lines after the last of them.
func TestNemesisLines(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		`start nil; start nil; stop nil; stop nil`:                                                          "disturbed any 1-4",
		`start nil; start "Cut off {:a #{:b}}"; stop nil; stop "fully connected"`:                           "cut b 1-4",
		`start-partition :one; start-partition [:isolated {"n1" #{"n2"} "n2" #{"n1"}}]; stop-partition nil`: "cut n2 1-3, cut n1 1-3",
		`partition [["n1"] ["n2"]]; kill "n3"; heal nil`:                                                    "cut n2 1-3, cut n1 1-3, down n3 2-5",
		`kill :one; kill {"n2" :killed}; start :all; start {"n1" nil "n2" :started}`:                        "down n2 1-4",
		`kill "n1"; kill "n2"; restart "n2"`:                                                                "down n1 1-5, down n2 2-3",
		`kill :primaries; start nil`:                                                                        "disturbed any 1-2",
		`kill-pd ["n1"]; kill-kv ["n2"]; start-kv nil; start-pd nil`:                                        "down n1 1-4, down n2 2-3",
		`stop-node "n1"; start-node "n1"`:                                                                   "down n1 1-2",
		`start :all; kill "n1"; start :all; stop-node "n2"`:                                                 "down n1 2-3, down n2 4-6",
		`restart "n1"; restart :done`:                                                                       "down n1 1-2",
		`resume :all; pause ["n1"]; start-partition nil; resume nil`:                                        "paused n1 2-4, disturbed any 3-6",
		`check-clock-offsets nil; bump-clock {"n1" 500}; reset-clock ["n1"]`:                                "clock n1 2-3",
		`start-flood nil; grow "n6"; stop-flood nil; stop nil`:                                              "disturbed any 1-3, disturbed any 2-6",
	} {
		var asEDN, asLog string
		for line := range strings.SplitSeq(script, "; ") {
			name, val, _ := strings.Cut(line, " ")
			asEDN += fmt.Sprintf("{:process :nemesis :type :info :f :%s :value %s}\n", name, val)
			asLog += fmt.Sprintf(":nemesis\t:info\t:%s\t%s\n", name, val)
		}
		for _, text := range []string{asEDN + exchange("read", "nil", "ok nil"), asLog + "0 :invoke :read nil\n0 :ok :read nil\n"} {
			f := read(t, text)
			names := append([]string{"any"}, f.Nodes()...)
			describe := func(i world.Impairment) string {
				return fmt.Sprintf("%s %s %d-%d", i.Kind, names[i.Node], i.From()-checker.AtLine(0), i.To()-checker.AtLine(0))
			}
			got := xslices.Join(f.Faults(), ", ", func(r world.FaultRecord) string { return xslices.Join(r.Impairments, ", ", describe) })
			require.Equal(t, want, got, text)
		}
	}
}

// timedHistory returns the history for a script. Each item is a line of the nemesis, or "ok" or "fail"
// for 12 s of writes and reads through three nodes. Consecutive events have equal times.
func timedHistory(script string, transactions bool) string {
	var text strings.Builder
	var now time.Duration
	request := func(n int, f, val, outcome string) {
		if transactions {
			f, val = "txn", fmt.Sprintf("[[:%s 1 %s] [:r 2 nil]]", f, val)
		}
		const event = "{:process 0 :type :%s :f :%s :value %s :node \"n%d\" :time %d}\n"
		fmt.Fprintf(&text, event, "invoke", f, val, n%3+1, now)
		now += 100 * time.Millisecond
		fmt.Fprintf(&text, event, outcome, f, val, n%3+1, now)
	}
	for item := range strings.SplitSeq(script, "; ") {
		if name, val, isFault := strings.Cut(item, " "); isFault {
			fmt.Fprintf(&text, "{:process :nemesis :type :info :f :%s :value %s :time %d}\n", name, val, now)
			continue
		}
		for n := range 60 {
			written := fmt.Sprint(now.Milliseconds())
			request(n, "write", written, item)
			request(n, "read", written, item)
		}
	}
	return text.String()
}

// TestAvailability checks the verdicts on outages, without and with a limit.
func TestAvailability(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		`ok; kill "n1"; ok; start "n1"; ok`:                                                "OK OK",
		`ok; break nil; fail; mend nil; ok`:                                                "INCONCLUSIVE INCONCLUSIVE",
		`ok; kill nil; fail; heal nil; ok`:                                                 "INCONCLUSIVE INCONCLUSIVE",
		`ok; fail; ok`:                                                                     "OK FAIL",
		`ok; kill "n1"; fail; start "n1"; ok`:                                              "INCONCLUSIVE FAIL",
		`ok; partition [["n1"] ["n2" "n3"]]; fail; ok; heal nil`:                           "OK FAIL",
		`ok; start nil; fail; ok; stop nil`:                                                "OK INCONCLUSIVE",
		`ok; start nil; fail; stop nil; ok; start nil; fail; stop nil; ok`:                 "INCONCLUSIVE INCONCLUSIVE",
		`ok; kill ["n1" "n2"]; fail; start nil; ok; kill ["n2" "n3"]; fail; start nil; ok`: "OK OK",
		`ok; start nil; ok; stop nil; fail; fail`:                                          "INCONCLUSIVE FAIL",
	} {
		for _, transactions := range []bool{false, true} {
			text := timedHistory(script, transactions)
			plain, output := judgeText(t, "", text)
			limited, more := judgeText(t, "-max-outage=5s", text)
			require.Equal(t, want, fmt.Sprint(plain, " ", limited), "%s\n%s\n%s", script, output, more)
		}
	}
	_, output := judgeText(t, "-max-outage=5s", exchange("read", "nil", "ok nil"))
	require.Contains(t, output, "requires a time in each event")
}

// TestDeadKeys checks that the successes of one key do not stand for the others.
func TestDeadKeys(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"", "{:process :nemesis :type :info :f :start}\n"} {
		for outcome, want := range map[string]checker.Verdict{"ok": checker.OK, "fail": checker.INCONCLUSIVE} {
			text := fault
			for i := range 200 {
				other := fmt.Sprintf("[%d 1]", i%25+1)
				text += exchange("write", other, outcome+" "+other) +
					exchange("write", "[0 1]", "ok [0 1]") + exchange("read", "[0 nil]", "ok [0 1]")
			}
			verdict, output := judgeText(t, "", text)
			require.Equal(t, want, verdict, output)
		}
	}
}

// TestPassingRunIsNotContradicted checks that a run's judgment of its availability prevails.
func TestPassingRunIsNotContradicted(t *testing.T) {
	t.Parallel()
	text := strings.Repeat(exchange("write", "1", "fail 1"), 30) + exchange("read", "nil", "ok nil")
	for passed, want := range map[bool]checker.Verdict{true: checker.OK, false: checker.INCONCLUSIVE} {
		run := &Run{Passed: passed, Faults: []world.FaultRecord{{Kind: "kill"}}}
		f, err := ReadAll([]Source{{Reader: strings.NewReader(text)}}, Options{Run: run})
		require.NoError(t, err)
		r, err := Check(f, Registers, checker.Options{})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict)
		require.Equal(t, run.Faults, f.Faults())
	}
}

// TestFilesAfterTruncatedOne checks that a truncated line is harmless only in the last file.
func TestFilesAfterTruncatedOne(t *testing.T) {
	t.Parallel()
	const get = `{"client":0,"op":"get","key":"x","value":null,"call":1,"return":2}` + "\n"
	for cut, want := range map[string]checker.Verdict{"client-1": checker.INCONCLUSIVE, "client-2": checker.OK} {
		files := map[string]string{"client-1/operations.json": get, "client-2/operations.json": get}
		files[cut+"/operations.json"] += `{"client":0,`
		verdict, output := checkDirectory(t, files)
		require.Equal(t, want, verdict, output)
	}
}

// TestIgnoredFault checks that -ops drops a fault, in a file that outgrows the input buffer.
func TestIgnoredFault(t *testing.T) {
	t.Parallel()
	text := timedHistory("snapshot nil; ok; fail; ok; ok; ok; ok; ok; ok", false /* transactions */)
	for args, want := range map[string]checker.Verdict{"": checker.INCONCLUSIVE, "-ops=snapshot=ignore": checker.FAIL} {
		verdict, output := judgeText(t, "-max-outage=5s "+args, text)
		require.Equal(t, want, verdict, output)
	}
}
