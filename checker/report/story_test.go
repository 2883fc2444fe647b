package report

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/nodelog"
	"ordeal/world"
)

// at returns the time that is some milliseconds into a run.
func at(milliseconds int) world.Time { return world.Time(milliseconds) * world.Time(time.Millisecond) }

// twoLeaders returns an inspected run in whose region 7 a vote request is lost, and its messages. Region 8 is
// unrelated.
func twoLeaders() (Data, []Message) {
	v := checker.Violation{Check: "two leaders in one term", At: at(900), Concerns: world.Objects{Regions: []uint64{7}}}
	v.SetEvents(checker.Event{At: at(300), Text: "s1 became leader"}, checker.Event{At: at(900), Text: "s2 became leader"})
	v.Message, v.JoinsEvents = "s1 became leader; s2 became leader", true
	d := Data{
		Verdict:    checker.FAIL,
		Violations: []checker.Violation{v},
		Replay:     "ordeal replay out/register-7",
		Events:     1,
		Nodes:      []Node{{ID: 1, Name: "s1"}, {ID: 2, Name: "s2"}, {ID: 3, Name: "s3"}},
		RegionHistory: RegionHistory{
			Ranges: []Range{{Region: 7, End: []byte("m"), To: Open}, {Region: 8, Start: []byte("m"), To: Open}},
		},
		Requests: []Request{
			{Client: "c1", Node: 1, Sent: at(400), Returned: at(410), Text: "put a", Keys: []string{"a"}, Response: "ok"},
			{Client: "c2", Node: 3, Sent: at(420), Returned: at(430), Text: "put x", Keys: []string{"x"}, Response: "ok"},
		},
		Logs: []nodelog.Line{
			{At: at(800), Node: "s2", Region: 7, Event: "campaigned"},
			{At: at(801), Node: "s3", Region: 8, Event: "split"},
		},
	}
	message := func(sent int, from, to string, region uint64, text string) Message {
		return Message{Sent: at(sent), Arrived: at(sent + 1), From: from, To: to, Region: region, Text: text}
	}
	vote := RaftMessage{Type: "MsgVote", Term: 6, Index: 30, LogTerm: 5}.String()
	messages := []Message{
		message(500, "s1", "s3", 7, "MsgHeartbeat term 5"),
		message(600, "s1", "s3", 7, "MsgHeartbeat term 5"),
		message(700, "s3", "s1", 8, "MsgApp term 9"),
		{Sent: at(810), From: "s2", To: "s1", Region: 7, Text: vote, Loss: "the link is cut"},
		message(811, "s2", "s3", 7, vote),
		message(950, "s2", "s3", 7, "MsgApp term 6"),
	}
	d.Inspected = &Inspected{Messages: SelectMessages(&d, messages)}
	return d, messages
}

// storyOf returns the lines of a story, with single spaces.
func storyOf(t *testing.T, d Data, messages []Message, object string) (lines []string) {
	var out strings.Builder
	require.NoError(t, WriteStory(&out, d, messages, object))
	for line := range strings.Lines(out.String()) {
		lines = append(lines, oneLine(line))
	}
	return lines
}

func TestStoryHasOnlyTheFailedRegion(t *testing.T) {
	t.Parallel()
	d, messages := twoLeaders()
	require.Equal(t, []string{
		"the story of region 7",
		"0.300000 s event s1 became leader",
		"0.400000 s request c1 → s1 put a → ok (at 0.410000 s)",
		"0.500000 s message s1 → s3 region 7: MsgHeartbeat term 5 (2 times, until 0.600 s) (arrived at 0.501000 s)",
		"0.800000 s log s2 region 7: campaigned",
		"0.810000 s message s2 → s1 region 7: MsgVote term 6 index 30 logterm 5 [LOST: the link is cut]",
		"0.811000 s message s2 → s3 region 7: MsgVote term 6 index 30 logterm 5 (arrived at 0.812000 s)",
		"0.900000 s failure " + d.Violations[0].Title(),
	}, storyOf(t, d, messages, ""))
}

func TestLongStoryKeepsTheLinesNearTheSteps(t *testing.T) {
	t.Parallel()
	d, _ := twoLeaders()
	for i := range 900 {
		d.Logs = append(d.Logs, nodelog.Line{At: at(i), Node: "s2", Region: 7, Event: "ticked"})
	}
	story := storyOf(t, d, nil, "")
	require.Less(t, len(story), 2*storyEntriesPerKind)
	require.Contains(t, story[1], "without 781 lines")
	require.Contains(t, story, "0.301000 s log s2 region 7: ticked")
	require.Greater(t, len(storyOf(t, d, nil, "region=7")), 900)
}

func TestStoryEscapesControlCharacters(t *testing.T) {
	t.Parallel()
	d, _ := twoLeaders()
	d.Logs = append(d.Logs, nodelog.Line{At: at(850), Node: "s2", Text: "region 7: unknown address \x00"})
	story := strings.Join(storyOf(t, d, nil, ""), "\n")
	require.Contains(t, story, `unknown address \x00`)
	require.NotContains(t, story, "\x00")
}

func TestStoryOfAnotherObject(t *testing.T) {
	t.Parallel()
	d, messages := twoLeaders()
	for _, object := range []string{"x", "key=x", "region=8"} {
		story := strings.Join(storyOf(t, d, messages, object), "\n")
		require.Regexp(t, `(?s)put x.*MsgApp term 9.*split`, story, object)
		require.NotRegexp(t, `put a|MsgVote|campaigned`, story, object)
	}
	for object, want := range map[string]string{
		"xx":        `no key or stream "xx" (the nearest is x)`,
		"region=77": `no region "77" (the nearest is 7)`,
		"node=n2":   `no node "n2" (the nearest is s2)`,
	} {
		require.ErrorContains(t, WriteStory(new(bytes.Buffer), d, messages, object), want)
	}
}

func TestStoryOfAStreamHasTheLinesOfItsGroup(t *testing.T) {
	t.Parallel()
	d := Data{
		Verdict:    checker.FAIL,
		Violations: []checker.Violation{{Check: "vanished", Message: "LOGS has vanished", At: at(900)}},
		Groups:     map[string][]string{"LOGS": {"S-R3F-a1"}, "LOGS2": {"S-R3F-b2"}},
	}
	for i, text := range []string{
		"[INF] new leader for '$G > LOGS'", "[WRN] RAFT [S-R3F-a1] behind", "[WRN] RAFT [S-R3F-b2] behind",
		"[ERR] cannot store for '$G > LOGS2'", "[ERR] the disk is full",
	} {
		d.Logs = append(d.Logs, nodelog.Line{At: at(i + 1), Node: "n1", Text: text})
	}
	story := strings.Join(storyOf(t, d, nil, ""), "\n")
	require.Regexp(t, `(?s)new leader.*S-R3F-a1.*disk is full`, story)
	require.NotRegexp(t, `S-R3F-b2|LOGS2`, story)
}

func TestMessagesSurviveTheirFile(t *testing.T) {
	t.Parallel()
	_, messages := twoLeaders()
	var file bytes.Buffer
	require.NoError(t, WriteMessages(&file, messages))
	text := file.String()
	read, err := ReadMessages(&file)
	require.NoError(t, err)
	require.Equal(t, messages, read)

	_, err = ReadMessages(strings.NewReader(text + "1.0\tcut short"))
	require.ErrorContains(t, err, "line 8 is invalid")
	_, err = ReadMessages(strings.NewReader(strings.Replace(text, "v1", "v2", 1)))
	require.ErrorContains(t, err, "unsupported first line")
}

func TestFileOfMessagesIsText(t *testing.T) {
	t.Parallel()
	var file bytes.Buffer
	require.NoError(t, WriteMessages(&file, []Message{{Text: "get\té\x00", About: "k\xff \ufffd"}}))
	read, err := ReadMessages(&file)
	require.NoError(t, err)
	require.Equal(t, []Message{{Text: "get%09é%00", About: "k%ff \ufffd"}}, read)
}

func TestAppendSeconds(t *testing.T) {
	t.Parallel()
	for at, want := range map[world.Time]string{
		0: "0.000000000", 1: "0.000000001", 999_999_999: "0.999999999", 120_050_000_000: "120.050000000",
	} {
		require.Equal(t, "at "+want, string(appendSeconds([]byte("at "), at)))
	}
}

func TestStopPoints(t *testing.T) {
	t.Parallel()
	d, _ := twoLeaders()
	require.Equal(t, d.Violations[0].At, d.StopAtFailure().At)
	first, err := d.StopAtStep(1)
	require.NoError(t, err)
	require.Equal(t, StopPoint{At: at(300), Node: "s1"}, first)
	require.Equal(t, first, d.StopAtFirstStep())
	_, err = d.StopAtStep(99)
	require.ErrorContains(t, err, "which has steps 1 to")
}

func TestOnlyFailuresOfProgressShowGoroutines(t *testing.T) {
	t.Parallel()
	d, _ := twoLeaders()
	frames := []Frame{{Function: "main.flush", File: "/src/db/flush.go", Line: 9}}
	d.Inspected = &Inspected{Waiting: []WaitingGroup{
		{Nodes: []string{"s1"}, Count: 2, Reason: "sync.Mutex.Lock", Longest: time.Minute, Stuck: true, Frames: frames},
		{Nodes: []string{"s1"}, Count: 1, Reason: "select", Longest: time.Hour, Frames: frames},
	}}
	require.Empty(t, d.Locations())
	d.Violations[0].Stalls = true
	require.Equal(t, []string{"2 goroutines on s1 waited up to 1m0s in sync.Mutex.Lock at db/flush.go:9 in main.flush"},
		d.Locations())
}

func TestPositionIsRelativeToTheModule(t *testing.T) {
	t.Parallel()
	for want, frame := range map[string]Frame{
		"system/store/read.go:4": {Function: "db/system/store.(*Store).read", File: "/src/db/system/store/read.go"},
		"etcdserver/raft.go:4":   {Function: "example.com/server/v3/etcdserver.run", File: "/v3@v3.5.4/etcdserver/raft.go"},
		"stuck/main.go:4":        {Function: "main.main", File: "/src/stuck/main.go"},
	} {
		frame.Line = 4
		require.Equal(t, want, frame.Position())
	}
}

func TestEscapedKeysAreRecognized(t *testing.T) {
	t.Parallel()
	s := &subject{names: []string{"k0/r/1"}}
	require.True(t, s.isNamedIn("PUT /keys/k0_2fr_2f1"))
	require.True(t, s.isNamedIn("GET /v1/k0%2Fr%2F1?stale"))
	require.False(t, s.isNamedIn("PUT /keys/k0_2fr_2f10"))
}
