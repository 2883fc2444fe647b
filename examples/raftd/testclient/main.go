// Testclient is a client program for raftd. Its argument is the address of a server. It imports
// nothing from Ordeal. See docs/client-programs.md.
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
	ID               int
	Kind, Key, Value string
	// Expect is the value that a cas expects, or nil if the key must be absent.
	Expect    *string
	TimeoutMS time.Duration `json:"timeout_ms"`
}

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var op operation
		if in.Decode(&op) != nil {
			return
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
		request["Expect"], request["Old"] = true, []byte(*op.Expect)
	}
	body, _ := json.Marshal(request) // these types cannot fail
	client := http.Client{Timeout: op.TimeoutMS * time.Millisecond}
	resp, err := client.Post(url, "application/json", bytes.NewReader(body))
	if dial := (*net.OpError)(nil); errors.As(err, &dial) && dial.Op == "dial" {
		return map[string]any{"outcome": "failed", "err": err.Error()} // the request was not sent
	} else if err != nil {
		return map[string]any{"outcome": "unknown", "err": err.Error()}
	}
	defer resp.Body.Close()
	var r struct {
		Found, Swapped bool
		Value          []byte
	}
	if resp.StatusCode == http.StatusServiceUnavailable {
		return map[string]any{"outcome": "failed", "err": "no leader"} // the server proposed nothing
	} else if resp.StatusCode != http.StatusOK || json.NewDecoder(resp.Body).Decode(&r) != nil {
		return map[string]any{"outcome": "unknown", "err": "unusable response with status " + resp.Status}
	}
	return map[string]any{"outcome": "ok", "found": r.Found, "read": string(r.Value), "swapped": r.Swapped}
}
