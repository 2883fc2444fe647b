package spec

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/known"
	"ordeal/servers"
)

func TestSettings(t *testing.T) {
	t.Parallel()
	a, err := load(t, validClient+`
bin: ls
start: $BIN ${if $SYNC --sync=$SYNC} --wait=$WAIT
settings:
  sync: [default, always]
  wait: 1s..2s
  renamed: {values: 1, flag: [--almost, --no-such-all, --all]}
  old: {values: 1, flag: --no-such-flag}
  absent: {values: 1, flag: --all, needs: no such text}
`)
	require.NoError(t, err)
	all := a.Tunables(servers.Settings{})
	require.Contains(t, all[0].Missing, "does not contain no such text")
	require.Contains(t, all[1].Missing, "does not mention --no-such-flag")
	require.Equal(t, servers.Tunable{Name: "renamed", Choices: []string{"1"}, Flag: "--all"}, all[2])
	for value, want := range map[string][]string{
		servers.Default: {"ls", "--wait=1000ms"},
		"always":        {"ls", "--sync=always", "--wait=1000ms"},
	} {
		cmd, err := a.Command(proxiedNodes(t, a, servers.Settings{Values: map[string]string{"sync": value}})[0])
		require.NoError(t, err)
		require.Equal(t, want, cmd.Args)
	}
}

func TestKnownRules(t *testing.T) {
	t.Parallel()
	a, err := load(t, validClient+"\nstart: ls\nknown: [{check: a}, {crash: [b, c], versions: 1.10, link: page}]")
	require.NoError(t, err)
	require.Equal(t, []known.Rule{
		{Check: known.List{"a"}},
		{Crash: known.List{"b", "c"}, Versions: known.List{"1.10"}, Link: "page"},
	}, a.Traits().Known)
}

func TestMistakesInSettings(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"settings: {a: 0..5}":                                           "invalid range 0..5",
		"settings: {a: []}":                                             "want values",
		"settings: {a: 1, b: 1}":                                        "b: unused",
		"settings: {a: 1, dir: 1}":                                      "other than the name of",
		"settings: {a: {values: 1, flag: -a}}":                          "require build or bin",
		"settings: {a: {values: 1, change_to: 2}}":                      "require changeable",
		"settings: {a: {values: 1, changeable: true, change_to: 2..1}}": "invalid range 2..1",
		"reached: {a: '('}":                                             "missing closing )",
		"known: [{link: x}]":                                            "invalid known failure",
		"known: [{check: x, url: y}]":                                   `unknown key "url"`,
		"known: [{match: x, link: y}]":                                  "want a rule such as {name: ",
		"known: ['a && b']":                                             "want a rule such as {name: ",
		"known: {message: '('}":                                         "missing closing )",
	} {
		_, err := load(t, validClient+"start: db $A\n"+text)
		require.ErrorContains(t, err, "ordeal.yaml:3: ", text)
		require.ErrorContains(t, err, want)
	}
}
