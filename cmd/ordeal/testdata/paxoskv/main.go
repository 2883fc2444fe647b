// Paxoskv is a durable, replicated and linearizable key-value server, whose flags can give it a
// defect. It tests Ordeal's verdicts; see cmd/ordeal/defects_test.go.
//
// The leader executes each batch of requests with one round of Paxos, which reads the batch's keys
// from a majority and writes them back (proposer.go, acceptor.go). That is safe with any number of
// leaders, so the election (election.go) only keeps them from obstructing each other. All wrong
// behavior is in defect.go.
package main

import (
	"flag"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
)

func main() {
	listen := flag.String("listen", "", "address for clients")
	peerListen := flag.String("peer-listen", "", "address for the other nodes")
	peerList := flag.String("peers", "", "the other nodes, as PEER-ADDRESS=CLIENT-ADDRESS,...")
	followers := flag.String("followers", "reject", "reject, redirect or forward")
	delay := flag.Duration("delay", 0, "time for which the leader collects a batch")
	effect := flag.String("defect", "none", "refuses, hangs, loses, repeats, stale or panics")
	scope := flag.String("scope", "all", "all, range, the name of a node, or a kind of request")
	when := flag.String("when", "always", "always, during-fault, after-fault or much-data")
	flag.Parse()

	var peers []*peer
	for pair := range strings.SplitSeq(*peerList, ",") {
		addr, clientAddr, _ := strings.Cut(pair, "=")
		peers = append(peers, &peer{addr: addr, clientAddr: clientAddr})
	}
	acceptor := openAcceptor()
	election := startElection(peers)
	listener, err := net.Listen("tcp", *peerListen)
	must(err)
	go servePeers(listener, acceptor, election)

	s := &server{
		followers: *followers,
		election:  election,
		proposer:  startProposer(acceptor, peers, *delay),
		defect: &defect{
			effect: *effect, scope: *scope, when: *when,
			node: os.Getenv("NODE"), acceptor: acceptor, election: election,
			cache: map[string]cachedValue{},
		},
	}
	http.HandleFunc("/leader", s.serveLeader)
	http.HandleFunc("/{kind}/{key}", s.serveKey)
	must(http.ListenAndServe(*listen, nil))
}

// must exits if err is not nil. After an error of its disk, a node cannot know what is durable.
func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
