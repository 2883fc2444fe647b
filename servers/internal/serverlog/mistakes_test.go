package serverlog

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRemedyFor(t *testing.T) {
	t.Parallel()
	for log, want := range map[string]string{
		"starting\nflag provided but not defined: -peers":                    "rejects its options",
		"db: error: unrecognized arguments: -x":                              "rejects its options",
		`"root" execution of the PostgreSQL server is not permitted.`:        "unprivileged: true",
		"node.sh: 3: initdb: not found":                                      "not in PATH",
		"open db.conf: no such file or directory\nINFO bye":                  "$SRC/NAME",
		"open db.conf: no such file or directory\nfatal: mmap: out of space": "",
		"open /proc/self/maps: no such file or directory":                    "",
		"fatal: fallocate: invalid argument":                                 "",
	} {
		remedy := RemedyFor(ErrorLines(strings.Split(log, "\n")))
		require.Contains(t, remedy, want, log)
		require.Equal(t, want == "", remedy == "", log)
	}
}
