package traffic

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"io"
	"net/http"
	"path"
	"regexp"
	"strings"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"ordeal/checker/report"
	"ordeal/internal/xslices"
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
	for call := uint32(1); ; call++ {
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
			emit(sent, call, request)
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
			emit(sent, call, response)
		}
	}
}

const (
	// headerTableBytes is the initial size of the table that compresses headers (RFC 9113, section 6.5.2).
	headerTableBytes = 4096
	// grpcPrefixBytes is the size of the flag and the length that precede each message of gRPC.
	grpcPrefixBytes = 5
)

// isHTTP2 reports whether a dialer's data begins a connection of HTTP/2.
func isHTTP2(data []byte) bool { return bytes.HasPrefix(data, []byte(http2.ClientPreface)) }

// call is one stream of a connection of HTTP/2.
type call struct {
	id uint32
	// path is the method of gRPC, such as "/etcdserverpb.KV/Put".
	path   string
	isGRPC bool
	// about is that field of the first request.
	about string
	// pending holds the data of an incomplete message, in the direction that is being decoded.
	pending []byte
}

// decodeHTTP2 emits each message of gRPC and each error. Other calls show as requests and pieces of data.
func (c *connection) decodeHTTP2(emit emitter) {
	calls := map[uint32]*call{}
	eachFrame(&c.requests, len(http2.ClientPreface), func(p *packet, frame http2.Frame) {
		id := frame.Header().StreamID
		if headers, ok := frame.(*http2.MetaHeadersFrame); ok && calls[id] == nil {
			isGRPC := strings.HasPrefix(headerValue(headers, "content-type"), "application/grpc")
			calls[id] = &call{id: id, path: headers.PseudoValue("path"), isGRPC: isGRPC}
			if !isGRPC {
				emit(p, id, newMessage(headers.PseudoValue("method"), []string{calls[id].path}))
			}
		} else if data, ok := frame.(*http2.DataFrame); ok && calls[id] != nil {
			calls[id].addRequestData(p, data.Data(), emit)
		}
	})
	//tidy:maporder each call is reset by itself
	for _, c := range calls {
		c.pending = nil
	}
	eachFrame(&c.responses, 0, func(p *packet, frame http2.Frame) {
		if c := calls[frame.Header().StreamID]; c != nil {
			c.addResponseFrame(p, frame, emit)
		}
	})
}

// eachFrame calls visit for each frame after an offset, with the packet that has its end.
func eachFrame(s *stream, offset int, visit func(*packet, http2.Frame)) {
	rest := bytes.NewReader(s.data[offset:])
	framer := http2.NewFramer(nil, rest)
	framer.ReadMetaHeaders = hpack.NewDecoder(headerTableBytes, nil)
	for {
		frame, err := framer.ReadFrame()
		if err != nil {
			return
		}
		visit(s.packetBefore(len(s.data)-rest.Len()), frame)
	}
}

// headerValue returns the value of a header, or "".
func headerValue(headers *http2.MetaHeadersFrame, name string) string {
	return xslices.Find(headers.RegularFields(), func(f hpack.HeaderField) bool { return f.Name == name }).Value
}

// addRequestData emits the requests that some data completes.
func (c *call) addRequestData(p *packet, data []byte, emit emitter) {
	for _, body := range c.split(data) {
		m, isRaft := describeTinyKVRequest(c.path, body)
		if !isRaft {
			m = c.describe("", body)
		}
		c.about = cmp.Or(c.about, m.About)
		if m.Text != "" {
			emit(p, c.id, m)
		}
	}
}

// addResponseFrame emits the responses that a frame completes, or the error that ends the call.
func (c *call) addResponseFrame(p *packet, frame http2.Frame, emit emitter) {
	switch frame := frame.(type) {
	case *http2.DataFrame:
		for _, body := range c.split(frame.Data()) {
			m := c.describe(" response", body)
			m.About = strings.TrimSpace(c.about + " " + m.About)
			emit(p, c.id, m)
		}
	case *http2.MetaHeadersFrame:
		if status := headerValue(frame, "grpc-status"); status != "" && status != "0" {
			m := newMessage(path.Base(c.path)+" error "+status+":", []string{headerValue(frame, "grpc-message")})
			m.About = c.about
			emit(p, c.id, m)
		}
	}
}

// split adds data to the current direction, and returns the messages that are now complete.
func (c *call) split(data []byte) (messages [][]byte) {
	if !c.isGRPC {
		return [][]byte{data}
	}
	c.pending = append(c.pending, data...)
	for len(c.pending) >= grpcPrefixBytes {
		end := grpcPrefixBytes + int(binary.BigEndian.Uint32(c.pending[1:]))
		if end > len(c.pending) {
			break
		}
		messages = append(messages, c.pending[grpcPrefixBytes:end])
		c.pending = c.pending[end:]
	}
	return messages
}

// describe returns a message of the call, which is named after the method and a suffix.
func (c *call) describe(suffix string, body []byte) report.Message {
	if !c.isGRPC {
		return newMessage(c.path+suffix, readableParts(body))
	}
	return newMessage(path.Base(c.path)+suffix, protoStrings(body, 0 /* depth */))
}
