// Package httpkv is a client for a key-value store with an HTTP API, described by [Templates].
//
// Keys and values are sent in an alphabet that needs no quoting in a URL, a form, JSON or SQL:
// letters, digits and "-" stand for themselves, any other byte becomes "_" and two hexadecimal
// digits, and the empty string becomes "_".
package httpkv

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
)

// Templates describes the requests of an API and the meaning of its responses.
//
// A pattern is a regular expression that is matched against the start of a response's status code,
// a space and its body. Examples are `404`, `409|412` and `200 false`. NoEffect is tried first,
// then Absent or NotSwapped, then the request's OK. After any other response, the outcome of a
// write is unknown.
type Templates struct {
	// Get reads $KEY. It is required.
	Get Request `yaml:"get"`
	// Put writes $VALUE. It is required.
	Put Request `yaml:"put"`
	// Delete deletes $KEY. Like Swap and Create, it fails without effect if it is omitted.
	Delete Request `yaml:"delete"`
	// Swap writes $VALUE if the key holds $OLD.
	Swap Request `yaml:"swap"`
	// Create writes $VALUE if the key is absent.
	Create Request `yaml:"create"`
	// Append appends $VALUE to the key's value, or creates the key. It is optional.
	Append Request `yaml:"append"`
	// Increment adds 1 to the key's decimal value, or creates the key. It is optional.
	Increment Request `yaml:"increment"`
	// Headers are sent with every request.
	Headers map[string]string `yaml:"headers"`
	// Absent is the pattern of a response to Get or Delete for an absent key. The default is 404.
	Absent string `yaml:"absent"`
	// NotSwapped is the pattern of a response to Swap or Create whose condition did not hold. The
	// default is 412.
	NotSwapped string `yaml:"not_swapped"`
	// NoEffect is the pattern of a response to a write that has not taken effect and never will. By
	// default there is none. A pattern that matches too much causes false violations.
	NoEffect string `yaml:"no_effect"`
}

// Request describes the request of one operation. Path and Body may contain $KEY, and $VALUE and
// $OLD if the operation has them. $$ is a dollar sign.
type Request struct {
	// Method defaults to GET for Get, DELETE for Delete, POST for Append and Increment, and PUT
	// otherwise.
	Method string `yaml:"method"`
	// Path starts with a slash and may include a query.
	Path string `yaml:"path"`
	// Body is sent as it is, after the replacement of its variables.
	Body string `yaml:"body"`
	// OK is the pattern of a successful response. For Get, its only group is the value. The default
	// accepts any 2xx status and takes the body, without trailing white space, as the value.
	OK string `yaml:"ok"`
}

// operation is a validated Request with its compiled patterns.
type operation struct {
	Request
	// name is the operation's key in the file, such as "get".
	name string
	// ok matches a successful response.
	ok *regexp.Regexp
	// negative matches the response for an absent key or a failed condition.
	negative *regexp.Regexp
	// noEffect matches the response to a request that was not executed.
	noEffect *regexp.Regexp
}

// never is a pattern that matches no response.
const never = `$`

// defaultOK is the default of Request.OK.
const defaultOK = `2.. (.*?)\s*$`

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
		Request:  r,
		name:     name,
		ok:       pattern(cmp.Or(r.OK, defaultOK)),
		negative: pattern(negative),
		noEffect: pattern(cmp.Or(t.NoEffect, never)),
	}
	if name == "get" && op.ok != nil {
		check(op.ok.NumSubexp() == 1, "ok needs exactly one group, which matches the value")
	}
	check(strings.HasPrefix(r.Path, "/"), "want a path that starts with a slash, such as /keys/$KEY")
	_, invalid := http.NewRequest(r.Method, r.Path, nil)
	check(invalid == nil, "%v", invalid)

	// The expansion serves only to visit each variable.
	used := map[string]bool{}
	os.Expand(r.Path+" "+r.Body, func(v string) string {
		used[v] = true
		check(v == "$" || slices.Contains(variables, v),
			"unknown variable $%s (valid: %s)", v, strings.Join(variables, ", "))
		return ""
	})
	for _, v := range variables {
		check(used[v], "neither path nor body uses $%s", v)
	}
	return op, err
}

// escaped matches the characters that encode replaces.
var escaped = regexp.MustCompile(`[^A-Za-z0-9-]`)

// encode converts a key or value to the alphabet that the package comment describes. For example,
// "a/b" becomes "a_2fb".
func encode(s string) string {
	if s == "" {
		return "_"
	}
	return escaped.ReplaceAllStringFunc(s, func(r string) string {
		// The format puts a space before each byte of the character.
		return strings.ReplaceAll(fmt.Sprintf(" % x", r), " ", "_")
	})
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
