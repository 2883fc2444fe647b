// Testclient is a client program for raftd. Its argument is the address of a server. It imports
// nothing from Ordeal. See docs/guides/client-programs.md.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"time"
)

// operation is a line of the standard input.
type operation struct {
	// ID must be repeated in the response.
	ID int
	// Kind is "get", "put", "delete", "cas" or "concat".
	Kind string
	Key  string
	// Value is the value that a put or a cas writes, or that a concat appends.
	Value string
	// Expect is the value that a cas expects, or nil if the key must be absent.
	Expect *string
	// TimeoutMS is the time until the operation's deadline, in milliseconds.
	TimeoutMS int64 `json:"timeout_ms"`
}

func main() {
	in := json.NewDecoder(os.Stdin)
	out := json.NewEncoder(os.Stdout)
	_ = out.Encode(map[string]any{"operations": []string{"get", "put", "delete", "cas", "concat"}})
	for {
		var op operation
		if err := in.Decode(&op); err != nil {
			return // the test has ended
		}
		result := perform("http://"+os.Args[1], op)
		result["id"] = op.ID
		_ = out.Encode(result) // fails only after the test has ended
	}
}

// perform sends an operation once. A real client program would call the server's library here.
func perform(url string, op operation) map[string]any {
	request := map[string]any{"Kind": op.Kind, "Key": op.Key, "Value": []byte(op.Value)}
	if op.Expect != nil {
		request["Expect"] = true
		request["Old"] = []byte(*op.Expect)
	}
	body, _ := json.Marshal(request) // these types cannot fail

	client := http.Client{Timeout: time.Duration(op.TimeoutMS) * time.Millisecond}
	resp, err := client.Post(url, "application/json", bytes.NewReader(body))
	if netErr, ok := errors.AsType[*net.OpError](err); ok && netErr.Op == "dial" {
		return map[string]any{"outcome": "failed", "err": err.Error()} // the request was not sent
	}
	if err != nil {
		return map[string]any{"outcome": "unknown", "err": err.Error()}
	}
	defer resp.Body.Close()

	if resp.StatusCode == http.StatusServiceUnavailable {
		return map[string]any{"outcome": "failed", "err": "no leader"} // the server proposed nothing
	}
	var r struct {
		Found   bool
		Swapped bool
		Value   []byte
	}
	err = json.NewDecoder(resp.Body).Decode(&r)
	if resp.StatusCode != http.StatusOK || err != nil {
		return map[string]any{"outcome": "unknown", "err": "unusable response with status " + resp.Status}
	}
	return map[string]any{"outcome": "ok", "found": r.Found, "read": string(r.Value), "swapped": r.Swapped}
}
