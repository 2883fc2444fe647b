package runtime

// simPolled holds the descriptors of simulated sockets. No other descriptor can be polled.
var simPolled []simPoll

// simPoll is the state of one descriptor number.
type simPoll struct {
	// simulated reports whether the descriptor belongs to a simulated socket.
	simulated bool
	// descriptor is the poller's state, or nil unless the descriptor is registered with it.
	descriptor *pollDesc
}

// simPollable records whether a descriptor belongs to a simulated socket.
func simPollable(fd int, simulated bool) {
	for len(simPolled) <= fd {
		simPolled = append(simPolled, simPoll{})
	}
	simPolled[fd].simulated = simulated
}

// simPollOpen replaces netpollopen. The descriptor starts as ready, so the first waiter retries, as
// it would after an initial epoll event.
func simPollOpen(fd uintptr, pd *pollDesc) uintptr {
	if fd >= uintptr(len(simPolled)) || !simPolled[fd].simulated {
		return 1 // EPERM
	}
	simPolled[fd].descriptor = pd
	// Deadlines use the bubble's clock.
	pd.rt.isFake = true
	pd.wt.isFake = true
	pd.rg.Store(pdReady)
	pd.wg.Store(pdReady)
	return 0
}

// simPollClose replaces netpollclose.
func simPollClose(fd uintptr) uintptr {
	simPolled[fd].descriptor = nil
	return 0
}

// simReady wakes the goroutines that wait to read from a descriptor ('r') or write to it ('w').
func simReady(fd int, mode int32) {
	pd := simPolled[fd].descriptor
	if pd == nil {
		return
	}
	var wake gList
	netpollready(&wake, pd, mode)
	for !wake.empty() {
		goready(wake.pop(), 0)
	}
}
