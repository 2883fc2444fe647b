package server

import (
	"fmt"
	"net/http"
	"sync"
)

// The cost of a page is unknown until its handler has produced it, so each route runs only a few
// handlers at a time. Routes do not share that limit, because their handlers fetch each other's
// pages, and because a health check must not wait for other pages.

const (
	// routeHandlersMax is the number of handlers of one route that may produce a page at a time.
	routeHandlersMax = 4
	// pageCopies is the memory that a handler holds while it writes, in multiples of the written bytes.
	pageCopies = 4
)

// withBudget returns a handler that serves the routes of mux, and those of a ServeMux within it,
// within the budget. A request that cannot wait for its turn gets status 503.
func withBudget(mux *http.ServeMux) http.Handler {
	var turns sync.Map // holds an *account for each route
	wait := pause{receivedBytes: streamBytes + headerBytesMax, timeout: httpReadTimeout}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler, pattern := mux.Handler(r)
		if inner, ok := handler.(*http.ServeMux); ok {
			_, pattern = inner.Handler(r)
		}
		// A request that a node has forwarded differs from its original by a query.
		route := fmt.Sprint(pattern, r.URL.RawQuery == "")
		shared, _ := turns.LoadOrStore(route, &account{pool: &pool{capacity: routeHandlersMax * windowScale}})
		conn := connOfRequest(r).budget
		page := &pageWriter{ResponseWriter: w, conn: conn}
		page.turn.account, page.memory.account = shared.(*account), &conn.accounts[pagePool]
		defer page.turn.release()
		defer page.memory.release()
		if conn.admit(r.Context(), &page.turn, 1, wait) != nil || conn.admit(r.Context(), &page.memory, 1, wait) != nil {
			writeJSON(w, http.StatusServiceUnavailable, "too many concurrent requests; retry later")
			return
		}
		mux.ServeHTTP(page, r)
	})
}

// pageWriter charges a response to its connection, so that a slow reader holds no turn of its route.
type pageWriter struct {
	http.ResponseWriter
	conn         *connBudget
	turn, memory claim
}

// Write implements http.ResponseWriter.
func (w *pageWriter) Write(b []byte) (int, error) {
	w.memory.settle(w.memory.bytes + pageCopies*len(b))
	w.turn.release()
	t := &transfer{direction: sending}
	w.conn.transfers.begin(t)
	defer w.conn.transfers.end(t)
	return w.ResponseWriter.Write(b)
}

// Unwrap lets an http.ResponseController reach the connection.
func (w *pageWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
