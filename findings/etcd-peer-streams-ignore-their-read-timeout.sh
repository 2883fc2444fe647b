#!/usr/bin/env bash
# etcd v3.7.4: the transport with which a member reads the Raft streams of its peers ignores its read timeout, which is
# 5 s by default and is set with --raft-read-timeout. If only the sender notices that a stream has broken, the reader
# does not reconnect in that time. Messages then go through the slower pipeline, one HTTP request each.
#
# transport.NewTimeoutTransport installs the dialer that sets the deadlines in the field Dial of an http.Transport.
# NewTransport has already set DialContext, and net/http then never calls Dial.
# https://github.com/etcd-io/etcd/issues/18052 describes such a symptom. v3.7.5 has fixed this.
#
# The script creates the transport with a read timeout of 0.2 s, and reads a response whose body pauses for 2 s. As a
# control, it repeats that after clearing DialContext. It needs go.
#
# Seen:
#   as returned: the read succeeded after 2s
#   without DialContext: the read timed out after 0s
# Exit code 0 as long as that happens, 1 otherwise.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'GO'
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
)

const (
	timeout = 200 * time.Millisecond
	pause   = 2 * time.Second
)

func main() {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.(http.Flusher).Flush()
		time.Sleep(pause)
		fmt.Fprint(w, "message")
	}))
	defer server.Close()
	read("as returned", server.URL, func(*http.Transport) {})
	read("without DialContext", server.URL, func(t *http.Transport) { t.DialContext = nil })
}

func read(name, url string, adjust func(*http.Transport)) {
	t, err := transport.NewTimeoutTransport(transport.TLSInfo{}, time.Second, timeout, timeout)
	if err != nil {
		log.Fatal(err)
	}
	adjust(t)
	response, err := (&http.Client{Transport: t}).Get(url)
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()

	began := time.Now()
	result := "succeeded"
	if _, err := io.ReadAll(response.Body); os.IsTimeout(err) {
		result = "timed out"
	} else if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s: the read %s after %v\n", name, result, time.Since(began).Round(time.Second))
}
GO
export GOWORK=off GOFLAGS=-mod=mod
go mod init finding 2>/dev/null
go get go.etcd.io/etcd/client/pkg/v3@v3.7.4 2>/dev/null
go run . | tee output
grep -q '^as returned: the read succeeded' output
grep -q '^without DialContext: the read timed out' output
