package spec

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/servers"
	"ordeal/servers/internal/live"
	"ordeal/workloads"
)

// minimalFile is a valid file of two lines.
const minimalFile = "start: db\n" + validClient

func TestMistakesInOperationsAndViews(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"operations:\n a:":                                       ":4: want keys and values",
		"operations:\n a: {ok: 200}":                             ":4: a: want exactly one of the keys call, delete,",
		"operations:\n a b: {run: x}":                            `:4: invalid name "a b"`,
		"operations:\n a: {post: /x}":                            ":4: post: want a URL",
		"operations:\n a: {post: 'http://a/$X'}":                 ":4: $X: unknown variable",
		"operations:\n a: {run: x, body: y}":                     ":4: body and headers apply only",
		"operations:\n a: {call: x}":                             ":4: call needs a client program",
		"operations:\n a: {run: x, on: leader}":                  ":4: on: leader needs the key leader",
		"operations:\n a: {run: x, rejected: '('}":               ":4: invalid pattern",
		"operations:\n a: {run: x, role: join}":                  `:4: unknown role "join"`,
		"operations:\n a: {run: x, parameters: {n: 1}}":          ":4: parameter n is unused",
		"operations:\n a: {run: x $N, parameters: {n: 5..1}}":    ":4: parameter n: invalid range",
		"operations:\n leave: {run: 'x ${target $ID}'}":          ":4: leave has a target, so it needs a role",
		"operations:\n remove: {run: x $ID}":                     ":4: remove must name the member",
		"operations:\n add: {run: 'x ${target $ID}'}":            ":4: add is unused",
		"operations:\n transfer: {run: x}":                       ":4: the role transfer needs the key leader",
		"operations:\n init: {run: x}\n z: {run: x, role: init}": ":5: only one operation",
		"bootstrap: first":                                       ":3: bootstrap: first needs",
		"views:\n a: {run: 'x ${target $ID}'}":                   ":4: ${target: only operations",
		"views:\n a: {run: x, lifetime: long}":                   `:4: unknown lifetime "long"`,
		"views:\n a: {run: x, valid: true}":                      `:4: unknown key "valid"`,

		"env: {A: $IS_FIRST}\noperations: {remove: {run: 'x ${target $ID}'}}": ":1: a replaced node would found",
	} {
		_, err := load(t, minimalFile+text)
		require.ErrorContains(t, err, "ordeal.yaml"+want, text)
	}
}

// loadWithServer loads a file in which URL stands for an HTTP server. The server responds with the
// status in the query, redirects /n1 to /n2, and reports its other requests on the channel.
func loadWithServer(t *testing.T, text string) (*Adapter, chan string) {
	requests := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/n1" {
			http.Redirect(w, r, "/n2", http.StatusMovedPermanently)
			return
		}
		body, _ := io.ReadAll(r.Body)
		requests <- fmt.Sprintf("%s %s %s", r.Method, r.URL.Path, body)
		status := http.StatusOK
		_, _ = fmt.Sscan(r.URL.RawQuery, &status)
		w.WriteHeader(status)
		fmt.Fprint(w, "term: 5")
	}))
	t.Cleanup(server.Close)
	a, err := load(t, minimalFile+strings.ReplaceAll(text, "URL", server.URL))
	require.NoError(t, err)
	return a, requests
}

// performGenerated performs one generated operation on n1.
func performGenerated(t *testing.T, a *Adapter) error {
	source, _ := servers.As[servers.Generated](a)
	turn := servers.Turn{Node: a.exampleNodes()[0], Rand: rand.New(rand.NewPCG(1, 1))}
	op, err := source.NewGenerator(turn.Node.All, turn.Rand).Next(t.Context(), turn)
	require.NoError(t, err)
	return op.Do(t.Context())
}

func TestOutcomesOfOperations(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	for keys, want := range map[string]string{
		"post: 'URL?201'":                                    "ok",
		"post: 'URL?400'":                                    "unknown",
		"post: 'URL?400', rejected: 4..":                     "rejected",
		"post: 'URL?404', ok: 200|404":                       "ok",
		"post: 'URL', rejected: 200 term":                    "rejected",
		"post: 'http://127.0.0.1:1'":                         "rejected",
		"run: 'true'":                                        "ok",
		"run: 'false'":                                       "unknown",
		`run: "sh -c 'echo no >&2; exit 3'", rejected: 3 no`: "rejected",
	} {
		a, _ := loadWithServer(t, "operations: {a: {"+keys+"}}")
		switch err := performGenerated(t, a); want {
		case "ok":
			require.NoError(t, err, keys)
		case "rejected":
			require.ErrorIs(t, err, workloads.ErrNoEffect, keys)
		default:
			require.Error(t, err, keys)
			require.NotErrorIs(t, err, workloads.ErrNoEffect, keys)
		}
	}
}

func TestOnlyOperationsFollowRedirects(t *testing.T) {
	t.Parallel()
	a, requests := loadWithServer(t, `
operations: {a: {put: URL/$NAME, body: '$N${if $OFF x}', parameters: {n: 7..7, off: default}}}
views: {a: {get: URL/$NAME}}`)
	require.NoError(t, performGenerated(t, a))
	require.Equal(t, "PUT /n2 7", <-requests)
	_, err := declared{a}.DeclaredViews(t.Context(), a.exampleNodes()[0])
	require.ErrorContains(t, err, `response "301`)
}

func TestClusterIsFormedByRequests(t *testing.T) {
	t.Parallel()
	a, requests := loadWithServer(t, `
bootstrap: first
env: {JOIN: '${if $JOINS $PEER:10}'}
operations:
  init: {post: URL/init/$NAME}
  join: {role: add, post: URL/add/$NAME, body: '${target {"id":$MEMBER}}'}
  promote: {post: 'URL/promote/${target $NAME}'}`)
	nodes := proxiedNodes(t, a, servers.Settings{Simulated: true})
	for i, want := range []string{"JOIN=", "JOIN=out1:11"} {
		cmd, _, err := a.render(nodes[i])
		require.NoError(t, err)
		require.Equal(t, []string{want}, cmd.Env)
	}
	setup, _ := servers.As[servers.Setup](a)
	require.NoError(t, setup.Setup(t.Context(), nodes[0]))
	require.Equal(t, "POST /init/n1 ", <-requests)
	require.Equal(t, `POST /add/n1 {"id":2}`, <-requests)
	require.Equal(t, "POST /promote/n2 ", <-requests)
}

func TestNonVotersAreNotPromoted(t *testing.T) {
	t.Parallel()
	a, requests := loadWithServer(t, `
non_voters: [n2]
bootstrap: first
env: {VOTERS: '$MAJORITY of ${each ${if $IS_VOTER $NAME}}'}
operations:
  add: {post: 'URL/add/${target $IS_VOTER}'}
  promote: {post: 'URL/promote/${target $NAME}'}`)
	nodes := proxiedNodes(t, a, servers.Settings{Simulated: true})
	cmd, _, err := a.render(nodes[1])
	require.NoError(t, err)
	require.Equal(t, []string{"VOTERS=1 of n1"}, cmd.Env)
	setup, _ := servers.As[servers.Setup](a)
	require.NoError(t, setup.Setup(t.Context(), nodes[0]))
	require.Equal(t, "POST /add/false ", <-requests)
	require.Empty(t, requests)
}

func TestOnlySentRequestsAreAnnounced(t *testing.T) {
	t.Parallel()
	a, _ := loadWithServer(t, `
env: {JOINS: $JOINS}
operations:
  remove: {post: 'URL/${target $NAME}'}
  add: {post: 'URL/${target $NAME}'}`)
	a.clientProgram = &clientProgram{Run: template{text: "unused"}} // fails each probe outside of a run
	nodes := a.exampleNodes()
	receivers := make(chan int, len(nodes))
	announcer := &live.Announcer{Announce: func(receiver int) { receivers <- receiver }}
	ctx := live.WithAnnouncer(t.Context(), announcer)

	require.Error(t, members{a}.Remove(ctx, nodes[1], nodes[0]))
	require.NoError(t, members{a}.Add(ctx, nodes[1], nodes[0]))
	require.True(t, announcer.Postponed.Load())
	require.Empty(t, receivers)

	require.NoError(t, members{a}.Admit(ctx, nodes[0]))
	require.Equal(t, 2, <-receivers)
	require.Empty(t, receivers, "a redirect is no further request")
}

// stockViews stands for the views of a stock client.
type stockViews []servers.View

func (s stockViews) Views(context.Context, *servers.Node) ([]servers.View, error) { return s, nil }

func TestViewsExtendThoseOfTheClient(t *testing.T) {
	t.Parallel()
	a, _ := loadWithServer(t, "views: {a: {get: URL, ok: '200 term: (.*)', lifetime: volatile}}")
	both := declaredViews{a: a, stock: stockViews{{Name: "a"}, {Name: "b"}}}
	got, err := both.Views(t.Context(), a.exampleNodes()[0])
	require.NoError(t, err)
	require.Equal(t, []servers.View{
		{Name: "a", Fields: map[string]string{"value": "5"}, Lifetime: servers.Volatile},
		{Name: "b"},
	}, got)
}

func TestFlatten(t *testing.T) {
	t.Parallel()
	type fields = map[string]string
	for name, c := range map[string]struct {
		keys string
		text string
		want fields
	}{
		"large number": {text: `{"a":{"b":18446744073709551615}}`, want: fields{"a.b": "18446744073709551615"}},
		"empty":        {text: `{"a":[],"b":{},"c":null}`, want: fields{"a": "null", "b": "null", "c": "null"}},
		"identities": {
			text: `[{"id":2,"voter":true},{"id":1}]`,
			want: fields{"[1].id": "1", "[2].id": "2", "[2].voter": "true"},
		},
		"local identities": {keys: `except: "*.id"`, text: `[{"id":2,"a":1}]`, want: fields{"[].a=1": "1"}},
		"duplicates":       {text: `{"a":["x","y","x"]}`, want: fields{"a[]=x": "2", "a[]=y": "1"}},
		"ordered":          {keys: "ordered: true", text: `["y","x"]`, want: fields{"[0]": "y", "[1]": "x"}},
		"patterns": {
			keys: "only: raft, except: raft.term",
			text: `{"up":1,"raft":{"term":{"n":1},"terms":2}}`,
			want: fields{"raft.terms": "2"},
		},
		"lines":         {keys: "except: up", text: "up: 5\r\n\npeer a b\n", want: fields{"peer=a b": "1"}},
		"ordered lines": {keys: "ordered: true", text: "p b\np a", want: fields{"p[0]": "b", "p[1]": "a"}},
	} {
		t.Run(name, func(t *testing.T) {
			a, err := load(t, minimalFile+"views: {a: {run: x, "+c.keys+"}}")
			require.NoError(t, err)
			require.Equal(t, c.want, a.file.Views["a"].flatten(c.text))
			for field := range c.want {
				suggested := compileFields([]string{declared{}.Exception(field)})
				require.Regexp(t, suggested, field)
			}
		})
	}
}

func TestUnseenFields(t *testing.T) {
	t.Parallel()
	a, err := load(t, minimalFile+"views: {a: {run: x}, b: {run: x, only: [members, check_sum]}}")
	require.NoError(t, err)
	require.Len(t, declared{a}.UnseenFields(nil), 3)
	seen := []servers.View{{Name: "a"}, {Name: "b", Fields: map[string]string{"members[1].id": "1"}}}
	want := []string{"the view a had no field to compare", "the view b had no field check_sum to compare"}
	require.Equal(t, want, declared{a}.UnseenFields(seen))
	seen[0].Fields = a.file.Views["a"].flatten("{}")
	require.Equal(t, want, declared{a}.UnseenFields(seen))
	seen[0].Fields, seen[1].Fields["check_sum"] = map[string]string{"term": "1"}, "7"
	require.Empty(t, declared{a}.UnseenFields(seen))
}
