// Package httpkv is a client for a key-value store with an HTTP API, described by [Templates].
//
// Keys and values are sent in an alphabet that needs no quoting in a URL, a form, JSON or SQL:
// letters, digits and "-" stand for themselves, any other byte becomes "_" and two hexadecimal
// digits, and the empty string becomes "_".
package httpkv

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"ordeal/servers/adapters/spec"
)

// Templates describes the requests of an API and the meaning of its responses.
//
// A pattern is a regular expression that is matched against the start of a response's status code,
// a space and its body. Examples are `404`, `409|412` and `200 false`. NoEffect is tried first,
// then Absent or NotSwapped, then the request's OK. After any other response, the outcome of a
// write is unknown.
type Templates struct {
	// Get is the request that reads `$KEY`.
	//
	// Example: {path: /keys/$KEY}
	Get Request `yaml:"get" jsonschema:"required"`
	// Put is the request that writes `$VALUE` to `$KEY`.
	//
	// Example: {path: /keys/$KEY, body: $VALUE}
	Put Request `yaml:"put" jsonschema:"required"`
	// Delete is the request that deletes `$KEY`.
	//
	// Example: {path: /keys/$KEY}
	Delete Request `yaml:"delete"`
	// Swap is the request that writes `$VALUE` only if `$KEY` holds `$OLD`: a compare-and-swap.
	//
	// Example: {path: "/keys/$KEY?old=$OLD", body: $VALUE}
	Swap Request `yaml:"swap"`
	// Create is the request that writes `$VALUE` only if `$KEY` is absent.
	//
	// Example: {path: "/keys/$KEY?absent=true", body: $VALUE}
	Create Request `yaml:"create"`
	// Append is the request that appends `$VALUE` to the value of `$KEY`, or creates the key.
	// Declare it if you can, because it reveals a write that the server applies twice.
	//
	// Example: {path: /keys/$KEY/append, body: $VALUE}
	Append Request `yaml:"append"`
	// Increment is the request that adds 1 to the decimal value of `$KEY`, or creates the key. It
	// too reveals a write that the server applies twice.
	//
	// Example: {path: /keys/$KEY/increment}
	Increment Request `yaml:"increment"`
	// Headers holds headers that are sent with every request. Their values may use the variables of
	// any request. A variable is empty in a request that lacks it, and a header that then has no text is
	// omitted.
	//
	// Example: {X-Client-ID: $CLIENT, X-Seq: $SEQ}
	Headers map[string]string `yaml:"headers"`
	// Absent is the pattern of a response to `get` or `delete` for a key that does not exist.
	//
	// Default: 404
	// Example: 200 null
	Absent string `yaml:"absent"`
	// NotSwapped is the pattern of a response to `swap` or `create` whose condition did not hold.
	//
	// Default: 412
	// Example: 409
	NotSwapped string `yaml:"not_swapped"`
	// NoEffect is the pattern of a response to a write that has not taken effect and never will,
	// such as a follower's rejection. If it also matches a write that may still be applied, Ordeal
	// reports violations that are not real.
	//
	// Example: 503 not the leader
	NoEffect string `yaml:"no_effect"`
	// NotLeader is the pattern of a response after which the client tries the other nodes, first the
	// one whose address is in the headers or the body. It repeats a write only if the response also
	// matches `no_effect`, or if the write has `$SEQ` or `$REQUEST`, by which the server must then
	// recognize it. Redirects need no pattern.
	//
	// Example: 421
	NotLeader string `yaml:"not_leader"`
	// TLS selects HTTPS. The client accepts any certificate.
	//
	// Example: true
	TLS bool `yaml:"tls"`
}

// idVariables identify a request. Any template may use them.
var idVariables = []string{"CLIENT", "SEQ", "REQUEST"}

// Request describes the request of one operation. Path and Body may contain $KEY, and $VALUE and
// $OLD if the operation has them. $CLIENT is a positive number that is unique to the client, $SEQ
// numbers its requests from 1, and $REQUEST is a text that is unique to the request. $$ is a dollar sign.
type Request struct {
	// Method is the HTTP method.
	//
	// Default: GET for `get`, DELETE for `delete`, POST for `append` and `increment`, otherwise PUT
	// Example: POST
	Method string `yaml:"method"`
	// Path is the path of the URL. It starts with a slash, and may include a query.
	//
	// Example: /keys/$KEY
	Path string `yaml:"path" jsonschema:"required"`
	// Body is the body of the request.
	//
	// Example: '{"value":"$VALUE"}'
	Body string `yaml:"body"`
	// OK is the pattern of a successful response. For `get`, it needs exactly one group in
	// parentheses, which captures the value.
	//
	// Default: any 2xx status; the value is the body without trailing white space
	// Example: '200 .*"value":"(.*?)"'
	OK string `yaml:"ok"`
}

// operation is a validated Request with its compiled patterns.
type operation struct {
	Request
	// name is the operation's key in the file, such as "get".
	name string
	// variables names those that the operation has: a prefix of KEY, VALUE and OLD.
	variables []string
	// ok matches a successful response. It is nil if the request has no pattern of its own.
	ok *regexp.Regexp
	// negative matches the response for an absent key or a failed condition.
	negative *regexp.Regexp
	// noEffect matches the response to a request that was not executed.
	noEffect *regexp.Regexp
	// notLeader matches the response after which other nodes are tried.
	notLeader *regexp.Regexp
	// isIdentified is set if the server can recognize a repetition of the request.
	isIdentified bool
}

// never is a pattern that matches no response: it requires an empty text, and the text of a response
// starts with its status code.
const never = `$`

// matchOK returns the text and the submatches of a successful response, or nil for any other. The
// default needs no regular expression, which would be slow for long values.
func (op operation) matchOK(text string) []string {
	if op.ok != nil {
		return op.ok.FindStringSubmatch(text)
	}
	status, body, _ := strings.Cut(text, " ")
	if len(status) != len("200") || status[0] != '2' {
		return nil
	}
	return []string{text, strings.TrimRight(body, " \t\n\f\r")}
}

// compile validates a request, which must use exactly the given variables. method is the default
// method, and negative is the pattern of an absent key or a failed condition. It returns only the
// first error.
func (t Templates) compile(
	name string, r Request, method, negative string, variables ...string,
) (op operation, err error) {
	if r == (Request{}) && name != "get" && name != "put" {
		return operation{name: name}, nil
	}
	check := func(ok bool, format string, args ...any) {
		if !ok && err == nil {
			err = fmt.Errorf(name+": "+format, args...)
		}
	}
	pattern := func(text string) *regexp.Regexp {
		re, invalid := regexp.Compile(`(?s)^(?:` + text + `)`)
		check(invalid == nil, "invalid pattern %q: %v", text, invalid)
		return re
	}

	r.Method = cmp.Or(r.Method, method)
	op = operation{
		Request:   r,
		name:      name,
		variables: variables,
		negative:  pattern(negative),
		noEffect:  pattern(cmp.Or(t.NoEffect, never)),
		notLeader: pattern(cmp.Or(t.NotLeader, never)),
	}
	if r.OK != "" {
		op.ok = pattern(r.OK)
	}
	if name == "get" && op.ok != nil {
		check(op.ok.NumSubexp() == 1, "ok needs exactly one group, which matches the value")
	}
	check(strings.HasPrefix(r.Path, "/"), "want a path that starts with a slash, such as /keys/$KEY")
	_, invalid := http.NewRequest(r.Method, r.Path, nil)
	check(invalid == nil, "%v", invalid)

	inPath, pathErr := spec.RequestVariables(r.Path, slices.Concat(variables, idVariables)...)
	inBody, bodyErr := spec.RequestVariables(r.Body, slices.Concat(variables, idVariables)...)
	check(pathErr == nil, "%v (in path)", pathErr)
	check(bodyErr == nil, "%v (in body)", bodyErr)
	inHeaders, _ := t.headerVariables() // NewClient reports the error
	used := slices.Concat(inPath, inBody, inHeaders)
	for _, v := range variables {
		check(slices.Contains(used, v), "neither path nor body uses $%s", v)
	}
	check(slices.Contains(used, "CLIENT") || !slices.Contains(used, "SEQ"), "$SEQ needs $CLIENT; or use $REQUEST")
	op.isIdentified = slices.Contains(used, "SEQ") || slices.Contains(used, "REQUEST")
	return op, err
}

// headerVariables returns the variables in the headers, or an error for one that no request has.
func (t Templates) headerVariables() (all []string, err error) {
	valid := append([]string{"KEY", "VALUE"}, idVariables...)
	if t.Swap != (Request{}) {
		valid = append(valid, "OLD")
	}
	for _, name := range slices.Sorted(maps.Keys(t.Headers)) {
		used, err := spec.RequestVariables(t.Headers[name], valid...)
		if err != nil {
			return nil, fmt.Errorf("headers: %s: %w", name, err)
		}
		all = append(all, used...)
	}
	return all, nil
}

// isPlain reports whether a byte stands for itself in an encoded key or value.
func isPlain(c byte) bool {
	return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9') || c == '-'
}

// encode converts a key or value to the alphabet that the package comment describes. For example,
// "a/b" becomes "a_2fb".
func encode(s string) string {
	if s == "" {
		return "_"
	}
	encoded := make([]byte, 0, len(s))
	for _, c := range []byte(s) {
		if isPlain(c) {
			encoded = append(encoded, c)
		} else {
			encoded = hex.AppendEncode(append(encoded, '_'), []byte{c})
		}
	}
	return string(encoded)
}

// decode reverses encode. It returns other text unchanged, so that the checker sees a corrupt
// value.
func decode(s string) string {
	// After an error, plain is "". That is also the right result for "_", which is no valid escape.
	plain, _ := url.PathUnescape(strings.ReplaceAll(s, "_", "%"))
	if encode(plain) == s {
		return plain
	}
	return s
}
