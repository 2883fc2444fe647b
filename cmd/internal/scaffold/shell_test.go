package scaffold

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// evaluateScript evaluates a script in a container of the project in dir, which is mounted at /app.
// It returns the command lines, and the parts that were skipped.
func evaluateScript(dir, script string) (commands, skipped string) {
	im := (&project{root: dir}).newImage("debian")
	im.entries = []entry{{path: "/app", source: dir}}
	s := newShell(im, "db-1")
	s.start(command{words: []string{"sh", "-c", script, "sh", "-p", "7"}, env: map[string]string{}, dir: "/app"})
	var lines []string
	for _, c := range s.commands {
		lines = append(lines, strings.Join(c.words, ","))
	}
	return strings.Join(lines, "; "), strings.Join(s.skipped, "; ")
}

func TestShell(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, dir, "env.sh", "PORT=9\nfor i in 1 2; do P=$P$i; done > log\n")
	write(t, dir, "again.sh", "./again.sh\n")
	for _, c := range []struct{ script, commands, skipped string }{
		{script: `for i in 1 2; do P="$P db-$i"; done; kv $P`, commands: "kv,db-1,db-2"},
		{script: `main() { case $HOSTNAME in *-1) kv -init "$@";; *) kv;; esac; }; main "$@"`, commands: "kv,-init,-p,7"},
		{script: `while [ $# -gt 0 ]; do L=$1; shift; done; kv $((L + 1))`, commands: "kv,8"},
		{script: `. ./env.sh; eval "exec kv $PORT $P"; other`, commands: "kv,9,12"},
		{script: `set -euo pipefail; : ${A:?}; [ -n "$A" ] || exit 1; kv $B | tee log &`, commands: "kv; tee,log"},
		{script: "cat > conf <<END\nport 7\nEND\ncd /srv && kv $(pwd) ~ *", commands: "cat; kv,/srv,/root,*"},
		{script: `eval 'kv $(id -u "$A")'`, commands: `kv,$(id -u "$A")`, skipped: `$(id -u "$A")`},
		{script: `[ -f env.sh ] && [ ! -d /data ] && kv`, commands: "kv", skipped: "a test of /data"},
		{script: `if kv`, skipped: "a script with a syntax error"},

		// Each bound ends a script that would not end by itself.
		{script: `while [ 1 ]; do :; done; kv`, commands: "kv", skipped: "while [ 1 ] ... after 100 iterations"},
		{script: `for ((;;)); do A=1; done; kv`, commands: "kv", skipped: "after 100 iterations"},
		{script: `f() { f; }; f; kv`, skipped: errTooLong.Error()},
		{script: `A=a; while [ 1 ]; do A=$A$A; done; kv`, skipped: errTooLong.Error()},
		{script: `./again.sh; kv`, commands: "kv", skipped: "nested more than 5 deep"},
	} {
		commands, skipped := evaluateScript(dir, c.script)
		require.Equal(t, c.commands, commands, c.script)
		require.Contains(t, skipped, c.skipped, c.script)
		require.Equal(t, c.skipped == "", skipped == "", "%s: %s", c.script, skipped)
	}
}

// TestShellHasNoEffects checks that no way to run a program or to create a file reaches this machine.
func TestShellHasNoEffects(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, attempt := range []string{
		"touch FILE", "/usr/bin/touch FILE &", "exec touch FILE", "command touch FILE", "true | touch FILE",
		"echo a > FILE", "> FILE", "exec >> FILE", "builtin eval '> FILE'", "trap '> FILE' EXIT",
		"echo $(touch FILE) `touch FILE`", "echo $(echo > FILE)", "A=abc; echo ${A:$(cat <(touch FILE) > FILE)}",
		"cat <(touch FILE) >(touch FILE)", "> DIR/sh-interp-1", "coproc touch FILE",
	} {
		attempt = strings.NewReplacer("FILE", dir+"/created", "DIR", dir).Replace(attempt)
		for _, script := range []string{attempt, `eval "$1"`} {
			s := newShell((&project{root: dir}).newImage("debian"), "db-1")
			env := map[string]string{"TMPDIR": dir, "PATH": os.Getenv("PATH")}
			s.start(command{words: []string{"sh", "-c", script, "sh", attempt}, env: env, dir: dir})
			entries, err := os.ReadDir(dir)
			require.NoError(t, err)
			require.Empty(t, entries, attempt)
		}
	}
}

func TestExpandWord(t *testing.T) {
	t.Parallel()
	for word, want := range map[string]string{
		`A="$B c"`:    "A=b c",
		`A=x\ y`:      "A=x y",
		`${C:-$B}/$C`: "b/",
		`A=$B;c`:      "A=b;c",
		`my $B`:       "my b",
		`$(date)`:     "$(date)",
		``:            "",
	} {
		require.Equal(t, want, expandWord(word, map[string]string{"B": "b"}), word)
	}
}
