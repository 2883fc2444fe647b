package secret

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEncodingsAreMasked(t *testing.T) {
	t.Parallel()
	const value = `Zq7 "x"&<y>/ü+Kw9`
	var s set
	s.addVariable("TOKEN", value)
	asJSON, err := json.Marshal(value)
	require.NoError(t, err)
	for _, text := range []string{
		value, url.QueryEscape(value), url.PathEscape(value), url.UserPassword("me", value).String(),
		string(asJSON), fmt.Sprintf("%q", asJSON), fmt.Sprintf("%+q", value), html.EscapeString(value),
		fmt.Sprintf("%x", value), fmt.Sprintf("%.9q", value), value[:4] + "…",
	} {
		masked := s.mask(text, true /* isFree */)
		require.Regexp(t, `^(me:|[\\"]*)\$\{TOKEN\}[\\"…]*$`, masked, text)
		require.Equal(t, masked, s.mask(masked, true /* isFree */))
	}
	bytes := []byte(value)
	for _, format := range []string{"%v", "%#v", "% x", "%X"} {
		require.Regexp(t, `^(\[|\[\]byte\{)?\$\{TOKEN\}[\]}]?$`, s.mask(fmt.Sprintf(format, bytes), true /* isFree */))
	}
	require.Equal(t, "[${TOKEN}]", s.mask(strings.ReplaceAll(fmt.Sprint(bytes), " ", ", "), true /* isFree */))
	require.Equal(t, "term 90 113", s.mask("term 90 113", true /* isFree */))
	for _, user := range []string{"a", "ab", "abc"} {
		header := base64.StdEncoding.EncodeToString([]byte(user + ":" + value))
		require.Regexp(t, `^.{3,6}\$\{TOKEN\}=*$`, s.mask(header, true /* isFree */))
	}
}

func TestOnlyUnambiguousTextsAreRestored(t *testing.T) {
	t.Parallel()
	var s set
	s.addWithheld("ctl *** (a)", "ctl status (a)")
	s.addWithheld("ctl *** (b)", "ctl one (b)")
	s.addWithheld("ctl *** (b)", "ctl two (b)")
	require.Equal(t, "ctl status (a), ctl *** (b)", s.restore("ctl *** (a), ctl *** (b)"))
}

func TestOverlappingSecretsAndLines(t *testing.T) {
	t.Parallel()
	var s set
	s.addVariable("A", "one1two2")
	s.addVariable("B", "two2three3\nfour4five5\n")
	require.Equal(t, "${A}${B}, ${B}", s.mask("one1two2three3, four4five5", true /* isFree */))
}

func TestCommonValuesDamageNoData(t *testing.T) {
	t.Parallel()
	type record struct {
		Kind, Message string
		Items         []string
		Names         map[string]string
		Plan          string `secret:"-"`
		Details       json.RawMessage
	}
	newRecord := func() *record {
		return &record{
			Kind: "admin-command", Message: "1 admin, no administrator", Plan: "hunter2",
			Items: []string{"1234", "xhunter2"}, Names: map[string]string{"a": "hunter2"},
			Details: json.RawMessage(`{"admin":1234,"why":"pin 1234"}`),
		}
	}
	var s set
	for name, value := range map[string]string{"USER": "admin", "PIN": "1234", "ONE": "1", "NONE": "", "PW": "hunter2"} {
		s.addVariable(name, value)
	}
	original := newRecord()
	masked, _ := s.maskValue(reflect.ValueOf(original), false /* isFree */)
	require.Equal(t, &record{
		Kind: "admin-command", Message: "1 ${USER}, no administrator", Plan: "hunter2",
		Items: []string{"1234", "x${PW}"}, Names: map[string]string{"a": "${PW}"},
		Details: json.RawMessage(`{"admin":1234,"why":"pin ${PIN}"}`),
	}, masked.Interface())
	require.Equal(t, newRecord(), original)
	require.Equal(t, []string{"ONE"}, s.tooShort)
}

func TestEchoedLiterals(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ literal, echo, want string }{
		{literal: "--password=fish", echo: "bad fish", want: "bad ***"},
		{literal: "-v --token fish -x", echo: "bad fish", want: "bad ***"},
		{literal: "--password=a&b:c@d", echo: "a&b:c@d", want: "***"},
		{literal: "--password=ab", echo: "--password=ab ab", want: "--password=*** ab"},
		{literal: "--join Xy12abc -pHunter2", echo: "Xy12abc -pHunter2", want: "*** ***"},
		{literal: "port 1\nrequirepass fish", echo: "port 1 fish", want: "port 1 ***"},
		{literal: `{"secret": "open up"}`, echo: "open up", want: "***"},
		{literal: "CREATE USER me PASSWORD 'fish'", echo: "fish", want: "***"},
		{literal: "Authorization: Bearer fish", echo: "fish", want: "***"},
		{literal: "Authorization: Basic bWU6ZmlzaA==", echo: "bWU6ZmlzaA== fish", want: "*** ***"},
		{literal: "postgres://me:fish@host/db", echo: "postgres fish", want: "postgres ***"},
		{literal: "root:fish@tcp(host)/db", echo: "root fish", want: "root ***"},
		{literal: "/get?token=fish&n=1", echo: "fish n=1", want: "*** n=1"},
		{literal: "LEVEL=info", echo: "info LEVEL=info", want: "info LEVEL=***"},
		{literal: "http://host:8080/Xy12abc", echo: "host:8080/Xy12abc", want: "host:***"},
		// These must stay readable.
		{literal: "http://host:8080/limits/", echo: "host:8080/limits/ttl", want: "host:8080/limits/ttl"},
		{literal: "--auth true --key ./a.pem --wait 1500ms", echo: "true ./a.pem 1500ms", want: "true ./a.pem 1500ms"},
		{literal: "# the key that we use", echo: "that key", want: "that key"},
	} {
		var s set
		s.addLiterals(c.literal)
		require.Equal(t, c.want, s.mask(c.echo, true /* isFree */), c.literal)
	}
}

func TestWithoutCredentials(t *testing.T) {
	t.Parallel()
	require.Equal(t, "--password=*** --mode=full-at-5", WithoutCredentials("--password=fish --mode=full-at-5"))
}

func TestWithhold(t *testing.T) {
	t.Parallel()
	const kept = "-v --fast --count=5 --wait 1.5s -c sync=off --token=${env TOKEN} ${env A}:${env B} n2 10.9.0.1:80"
	for args, want := range map[string]string{
		kept:                               kept,
		"--join=fish fish -pHunter2 YWJj=": "--join=*** *** *** ***",
		"--pin=1234 --password 1234":       "--pin=*** --password ***",
		"--url=fish${env TOKEN}":           "--url=***",
	} {
		require.Equal(t, want, strings.Join(Withhold(Fields(args)), " "))
		require.Equal(t, want, strings.Join(Withhold(Fields(want)), " "))
	}
	require.Equal(t, "http://host/add?id=3&t=***", WithholdURL("http://me:fish@host/add?id=3&t=fish"))
}

func BenchmarkLogLine(b *testing.B) {
	var s set
	s.addLiterals("--password=Hunter2-Hunter2 --role=leader LEVEL=info")
	for b.Loop() {
		s.mask(`2026-01-01T10:00:00Z info raft: 1 became leader at term 7, applied index 1234 of region 5`, true /* isFree */)
	}
}
