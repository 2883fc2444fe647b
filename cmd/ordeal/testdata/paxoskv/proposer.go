package main

import (
	"context"
	"time"
)

const (
	// commandsMax is the number of requests that may wait for the next batch.
	commandsMax = 256
	// backlogMax is the number of messages that may wait for a slow acceptor. It misses all others.
	backlogMax = 2
	// preparesMax is the number of ballots that a batch tries.
	preparesMax = 3
)

// update computes the next value of a key, and the response to the client.
type update func(value) (value, response)

// command is an update that waits for its batch.
type command struct {
	key    string
	update update
	done   chan response
}

// delivery is a message that waits for an acceptor.
type delivery struct {
	message message
	replies chan<- reply
}

// proposer executes commands in batches, one batch at a time.
type proposer struct {
	commands chan command
	// acceptors has a queue for each node, including this one.
	acceptors []chan delivery
	// ballot is the highest ballot that the proposer has seen.
	ballot int
}

// startProposer returns a proposer that collects each batch for the given delay.
func startProposer(local *acceptor, peers []*peer, delay time.Duration) *proposer {
	p := &proposer{commands: make(chan command, commandsMax)}
	p.addAcceptor(local.handle)
	for _, peer := range peers {
		p.addAcceptor((&link{addr: peer.addr}).call)
	}
	go func() {
		for first := range p.commands {
			time.Sleep(delay)
			batch := []command{first}
			for range len(p.commands) {
				batch = append(batch, <-p.commands)
			}
			p.execute(batch)
		}
	}()
	return p
}

// addAcceptor adds a queue whose messages are passed to call.
func (p *proposer) addAcceptor(call func(message) reply) {
	queue := make(chan delivery, backlogMax)
	p.acceptors = append(p.acceptors, queue)
	go func() {
		for d := range queue {
			d.replies <- call(d.message)
		}
	}()
}

// submit applies an update to a key at most once, and returns the response.
func (p *proposer) submit(ctx context.Context, key string, u update) response {
	c := command{key: key, update: u, done: make(chan response, 1)}
	select {
	case p.commands <- c:
	default:
		return rejected("overloaded")
	}
	select {
	case result := <-c.done:
		return result
	case <-ctx.Done():
		return unknown
	}
}

// execute performs one round of Paxos, and responds to the commands. It also writes the keys that
// were only read, because their values may so far have reached only a minority.
func (p *proposer) execute(batch []command) {
	entries, ok := p.prepare(batch)
	if !ok {
		for _, c := range batch {
			c.done <- rejected("no quorum")
		}
		return
	}
	results := make([]response, len(batch))
	for i, c := range batch {
		old := entries[c.key]
		next := entry{Ballot: p.ballot, Writes: old.Writes}
		next.Value, results[i] = c.update(old.Value)
		if next.Value != old.Value {
			next.Writes++
		}
		entries[c.key] = next
	}
	_, ok = p.broadcast(message{Type: acceptMessage, Ballot: p.ballot, Entries: entries})
	for i, c := range batch {
		if ok {
			c.done <- results[i]
		} else {
			c.done <- unknown
		}
	}
}

// prepare obtains a majority's promise for a new ballot, and returns its newest entry of each key.
func (p *proposer) prepare(batch []command) (newest map[string]entry, ok bool) {
	var keys []string
	for _, c := range batch {
		keys = append(keys, c.key)
	}
	var promises []reply
	for attempt := 0; attempt < preparesMax && !ok; attempt++ {
		p.ballot++
		promises, ok = p.broadcast(message{Type: prepareMessage, Ballot: p.ballot, Keys: keys})
	}
	newest = map[string]entry{}
	for _, promise := range promises {
		for key, e := range promise.Entries {
			if e.Ballot > newest[key].Ballot {
				newest[key] = e
			}
		}
	}
	return newest, ok
}

// broadcast sends a message to all acceptors, and returns the replies of the first majority that
// agrees. It gives up after callTimeout, or when it learns of a higher ballot.
func (p *proposer) broadcast(m message) (agreed []reply, ok bool) {
	replies := make(chan reply, len(p.acceptors))
	for _, queue := range p.acceptors {
		select {
		case queue <- delivery{m, replies}:
		default:
			replies <- reply{}
		}
	}
	timeout := time.After(callTimeout)
	for range p.acceptors {
		select {
		case r := <-replies:
			if r.Promised > p.ballot {
				p.ballot = r.Promised
				return nil, false
			}
			if r.OK {
				agreed = append(agreed, r)
			}
			if len(agreed) > len(p.acceptors)/2 {
				return agreed, true
			}
		case <-timeout:
			return nil, false
		}
	}
	return nil, false
}
