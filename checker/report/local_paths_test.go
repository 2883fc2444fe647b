package report

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/nodelog"
)

func TestHidePaths(t *testing.T) {
	t.Parallel()
	h := newPathHider([]string{"/home/ann/out/run-1", "/home/ann/My Servers"})
	for text, want := range map[string]string{
		"open /home/ann/out/run-1/n1.log: denied":                       "open …/n1.log: denied",
		`{"dir":"/home/ann/out/run-1/n1/data/member/wal"}`:              `{"dir":"…/wal"}`,
		"in /home/ann/My Servers/db":                                    "in …/db",
		"\t/ci/job/go/src/runtime/panic.go:860 +0x13a":                  "\t…/runtime/panic.go:860 +0x13a",
		`"stack":"main.f\n\t/home/bob/main.go:7"`:                       `"stack":"main.f\n\t…/main.go:7"`,
		"\t/home/bob/go/pkg/mod/go.etcd.io/raft/v3@v3.6.0/log.go:3":     "\tgo.etcd.io/raft/v3@v3.6.0/log.go:3",
		"dial unix://" + filepath.Join(os.TempDir(), "gone/n1/db.sock"): "dial unix://…/db.sock",
	} {
		require.Equal(t, want, h.hide(text))
	}
	for _, text := range []string{
		`get "/registry/pods/default/web-1"`, "POST /v3/kv/put", "https://example.com/tmp/a/main.go",
		"read /dev/urandom", "system/store/apply.go:32", "3 MiB/s", "</details>", "./ordeal.yaml",
	} {
		require.Equal(t, text, h.hide(text))
	}
}

func TestIssueHasNoLocalPaths(t *testing.T) {
	t.Parallel()
	server := filepath.Join(t.TempDir(), "my server")
	checkout, err := filepath.Abs("../..")
	require.NoError(t, err)
	issue := Issue(Data{
		System:  "db",
		Verdict: checker.FAIL,
		Violations: []checker.Violation{{
			Check:   "panic",
			At:      second,
			Message: "cannot open " + server + "/data",
			Stack:   "main.main()\n\t" + server + "/main.go:7\nharness.Run()\n\t" + checkout + "/harness/run.go:1",
		}},
		Logs:     []nodelog.Line{{At: second, Node: "n1", Text: "loaded " + checkout + "/NOTICE"}},
		Warnings: []string{"see /gone/out/run-1/crash.txt"},
		Reproduction: Reproduction{
			Seed:    "ordeal test '" + server + "/ordeal.yaml' -seed=1 -src=" + checkout + "/system",
			Options: []string{"src=" + checkout + "/system"},
			Dir:     "/gone/out/run-1",
		},
	})
	for _, dir := range []string{filepath.Dir(server), "my server", checkout, "/gone"} {
		require.NotContains(t, issue, dir)
	}
	for _, want := range []string{
		"ordeal test './ordeal.yaml' -seed=1 -src=./system\n", "`src=./system`", "reporter's `ordeal.yaml`, `system`",
		"\t…/main.go:7\n", "loaded …/NOTICE",
	} {
		require.Contains(t, issue, want)
	}
}
