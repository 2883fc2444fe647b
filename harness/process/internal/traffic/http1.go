package traffic

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"regexp"
	"strings"
)

// requestLine matches the start of a connection of HTTP/1.
var requestLine = regexp.MustCompile(`\A[A-Z]+ \S+ HTTP/1\.`)

// isHTTP1 reports whether a dialer's data begins with a request of HTTP/1.
func isHTTP1(data []byte) bool { return requestLine.Match(data[:min(len(data), examinedMax)]) }

// streamReader reads a stream, and knows which packet it has reached.
type streamReader struct {
	*bufio.Reader
	stream *stream
	// rest is the data that Reader has not buffered yet.
	rest *bytes.Reader
}

// newStreamReader returns a reader at the start of a stream.
func newStreamReader(s *stream) *streamReader {
	rest := bytes.NewReader(s.data)
	return &streamReader{Reader: bufio.NewReader(rest), stream: s, rest: rest}
}

// packet returns the packet of the last byte that was read.
func (r *streamReader) packet() *packet {
	return r.stream.packetBefore(len(r.stream.data) - r.rest.Len() - r.Buffered())
}

// decodeHTTP1 emits each request and each response, or the Raft messages in them.
func (c *connection) decodeHTTP1(emit emitter) {
	requests, responses := newStreamReader(&c.requests), newStreamReader(&c.responses)
	for {
		req, err := http.ReadRequest(requests.Reader)
		if err != nil {
			return
		}
		sent := requests.packet()
		body, _ := io.ReadAll(req.Body) // a part is described too
		request := newMessage(req.Method, append([]string{req.RequestURI}, readableParts(body)...))
		if m, isRaft := describeEtcdPost(req, body); isRaft {
			request = m
		}
		// A member's probes of its peers would hide the messages that matter.
		isShown := !strings.HasPrefix(req.URL.Path, etcdProbePath)
		if isShown {
			emit(sent, request)
		}

		resp, err := http.ReadResponse(responses.Reader, req)
		if err != nil {
			continue
		}
		sent = responses.packet()
		if resp.StatusCode == http.StatusOK && strings.HasPrefix(req.URL.Path, etcdStreamPath) {
			decodeEtcdStream(req.URL.Path, resp.Body, responses, emit)
			return
		}
		body, _ = io.ReadAll(resp.Body)
		response := newMessage(resp.Status, readableParts(body))
		response.About = request.About
		if isShown {
			emit(sent, response)
		}
	}
}
