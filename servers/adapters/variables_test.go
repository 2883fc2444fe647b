package adapters

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
)

// loadText loads a file that starts with the key bin.
func loadText(t *testing.T, text string) (servers.Adapter, error) {
	path := filepath.Join(t.TempDir(), FileName)
	require.NoError(t, os.WriteFile(path, []byte("bin: sh\n"+text+"\n"), 0o644))
	return Load(path)
}

// The parts of valid files. The clients lack their closing braces.
const (
	start       = "start: $BIN\n"
	httpClient  = "client: {protocol: http, port: 1, get: {path: /$KEY}, put: {path: /$KEY, body: $VALUE}"
	redisClient = "client: {protocol: redis, port: 1, put: SET $KEY $VALUE"
	valid       = start + httpClient + "}\n"
)

// TestMisplacedVariables checks that no variable is accepted where it would be used as it stands.
func TestMisplacedVariables(t *testing.T) {
	t.Parallel()
	const plain = ": only ${env NAME} is valid here"
	for text, want := range map[string]string{
		start + httpClient + ", headers: {X: $HOST}}":                ":3: client: headers: X: unknown variable $HOST (valid: KEY, VALUE, CLIENT, SEQ, REQUEST)",
		start + httpClient + ", headers: {X: '${KEYS}'}}":            "valid: KEY, VALUE",
		start + httpClient + ", headers: {X: $OLD}}":                 "unknown variable $OLD",
		start + httpClient + ", headers: {X: '${KEY'}}":              "want a variable and }",
		start + httpClient + ", headers: {X-$KEY: a}}":               "a name cannot have variables",
		start + httpClient + ", delete: {path: /$KEY/$VALUE}}":       "delete: unknown variable $VALUE (valid: KEY, CLIENT, SEQ, REQUEST)",
		start + httpClient + ", delete: {path: /$KEY, method: $M}}":  "method: $M" + plain,
		start + httpClient + ", absent: 404 $KEY}":                   "absent: $KEY" + plain,
		start + redisClient + ", get: 'GET ${NAME} $KEY'}":           "get: want a command with $KEY and no other",
		start + "client: {build: $SRC/client}":                       "build: $SRC" + plain,
		valid + "version: $BIN $TYPO":                                ":4: $TYPO: unknown variable",
		valid + "name: db-$ID":                                       ":4: name: $ID" + plain,
		valid + "files: {$NAME.conf: a}":                             "a name cannot have variables",
		valid + "env: {A: $W}\nsettings: {w: [$DIR/a]}":              ":5: w: $DIR" + plain,
		valid + "reached: {led: '${NAME} leads'}":                    "led: ${NAME}" + plain,
		valid + "views: {v: {get: 'http://$HOST:1/', only: $FIELD}}": "only: $FIELD" + plain,
		valid + "views: {v: {get: 'http://$HOST:1/$KEY'}}":           "$KEY: unknown variable",
		valid + "ready: {get: 'http://$HOST:1/', headers: {X: $Y}}":  "$Y: unknown variable",
		valid + "operations: {o: {run: a, parameters: {p: [$ID]}}}":  "p: $ID" + plain,
	} {
		_, err := loadText(t, text)
		require.ErrorContains(t, err, want, text)
	}
}

// TestLiteralDollars checks the dollar signs that are no variables.
func TestLiteralDollars(t *testing.T) {
	t.Setenv("ORDEAL_TEST_TOKEN", "pa$word${x")
	for _, text := range []string{
		"start: $BIN -c 'echo $$HOME $$1'\n" + httpClient + "}",
		start + httpClient + `, headers: {A: "${env ORDEAL_TEST_TOKEN}", B: $$X 5$}, absent: '404 \$ref$|[$a]'}`,
		start + redisClient + ", get: 'JSON.GET ${KEY} $ $.a $$b ${env ORDEAL_TEST_TOKEN}'}",
		valid + "known: {crash: Log$Writer}",
	} {
		_, err := loadText(t, text)
		require.NoError(t, err, text)
	}
	a, err := loadText(t, valid+"name: a$$b")
	require.NoError(t, err)
	require.Equal(t, "a$b", servers.TraitsOf(a).Name)
}
