package spec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/secret"
	"ordeal/internal/testutil"
)

// TestValuesFromTheEnvironment checks that a value arrives unchanged, whatever its characters mean in
// YAML, a template or a command.
func TestValuesFromTheEnvironment(t *testing.T) {
	const value = `Zq7 "$NAME" it's: {x}, #1`
	t.Setenv("SPEC_VALUE", value)
	t.Setenv("SPEC_NODES", "5")
	t.Setenv("SPEC_PORT", "47113")
	a := new(Adapter)
	require.NoError(t, a.loader().parse(`
name: ${env SPEC_VALUE} # ${env SPEC_UNSET}
nodes: ${env SPEC_NODES}
start: server -a=${env SPEC_VALUE} $CHOICE '$${env SPEC_UNSET}' $HOST:${env SPEC_PORT}
files: {conf: "${first ${env SPEC_VALUE}}"}
settings: {choice: "${env SPEC_VALUE}"}
client: {run: client}
`, nil /* protocols */))
	n := a.exampleNodes()[0]
	cmd, files, err := a.render(n)
	require.NoError(t, err)
	require.Equal(t, []string{"-a=" + value, value, "${env SPEC_UNSET}", n.Listen(47113)}, cmd.Args[1:])
	require.Equal(t, value, files["conf"])
	require.Equal(t, value, a.file.Name)
	require.Equal(t, 5, a.file.Server.Nodes)
	require.Equal(t, list{"${env SPEC_VALUE}"}, a.settings["choice"].Values)
}

func TestInvalidReferences(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"start: a ${env SPEC_UNSET}":  "line 2: ${env SPEC_UNSET}: the environment variable is not set; run `export",
		"start: a ${env two words}":   "want the name of an environment variable",
		"env: {A: ${env SPEC_UNSET}}": "needs quotes",
	} {
		require.ErrorContains(t, new(Adapter).loader().parse("client: {run: client}\n"+line, nil /* protocols */), want)
	}
}

// TestCommandsInheritLittle checks the environment of a script, and how an error shows its command.
func TestCommandsInheritLittle(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Setenv("SPEC_UNNAMED", "token")
	a, _ := loadWithServer(t, `operations: {probe: {run: "printenv SPEC_UNNAMED $NAME sesame"}}`)
	err := performGenerated(t, a)
	require.EqualError(t, err, `run printenv *** $NAME *** (probe) on n1: response "1"`)
	var terminal strings.Builder
	fmt.Fprint(secret.Writer(&terminal), err)
	require.Contains(t, terminal.String(), " $NAME sesame (probe)")
}
