package delve

import (
	"encoding/json"
	"io"
	"sync"
)

// A proxy stands between Delve's terminal and its server, and replaces the requests that would end the process.
// The run can then continue to its end.
type proxy struct {
	mu sync.Mutex
	// running is the ID of the request that has resumed the process, until its response arrives.
	running string
}

// forwardRequests copies the requests of the terminal to the server, until either disconnects.
func (p *proxy) forwardRequests(terminal io.Reader, server io.Writer) {
	in, out := json.NewDecoder(terminal), json.NewEncoder(server)
	for {
		var r request
		if in.Decode(&r) != nil || out.Encode(p.replace(r)) != nil {
			return
		}
	}
}

// request is a call of JSON-RPC.
type request struct {
	Method string          `json:"method"`
	Params json.RawMessage `json:"params"`
	ID     json.RawMessage `json:"id"`
}

// replace returns the request that the server receives in the place of r.
func (p *proxy) replace(r request) request {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch r.Method {
	case "RPCServer.AttachedToExistingProcess":
		// If the server answered yes, the terminal would offer to kill the process when the user
		// quits. The response to this harmless method lacks the answer's field, which reads as no.
		r.Method = "RPCServer.IsMulticlient"
	case "RPCServer.Detach":
		r.Params = json.RawMessage(`[{"Kill": false}]`)
	case "RPCServer.Command":
		var commands []struct{ Name string }
		_ = json.Unmarshal(r.Params, &commands) // the server rejects invalid parameters
		if len(commands) == 0 || commands[0].Name != "halt" {
			p.running = string(r.ID)
		} else if p.running == "" {
			// With Delve 1.27.2, halting a stopped process leaves a signal pending, which is fatal after detaching.
			r.Method = "RPCServer.State"
			r.Params = json.RawMessage(`[{"NonBlocking": true}]`)
		}
	}
	return r
}

// forwardResponses copies the responses of the server to the terminal, until either disconnects.
func (p *proxy) forwardResponses(server io.Reader, terminal io.Writer) {
	in, out := json.NewDecoder(server), json.NewEncoder(terminal)
	for {
		var response map[string]json.RawMessage
		if in.Decode(&response) != nil {
			return
		}
		p.mu.Lock()
		if string(response["id"]) == p.running {
			p.running = ""
		}
		p.mu.Unlock()
		if out.Encode(response) != nil {
			return
		}
	}
}
