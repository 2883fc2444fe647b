package syscall

import "unsafe"

// This file has the timers with which TCP gives up on a connection. No probe or acknowledgment is sent,
// because each would cost a turn. Instead, the scheduler reports the machines from which no response can
// come, and a connection computes when Linux would give up. The end of such a silence counts as a
// response.

// simTimerOptions holds the socket options of the timers, in the units of setsockopt.
type simTimerOptions struct {
	keepalive      int32 // SO_KEEPALIVE
	idle, interval int32 // TCP_KEEPIDLE and TCP_KEEPINTVL, in seconds
	probes         int32 // TCP_KEEPCNT
	synRetries     int32 // TCP_SYNCNT
	userTimeout    int32 // TCP_USER_TIMEOUT in ms, or 0
}

// simDefaultTimerOptions has Linux's defaults, whatever the real machine's settings are.
var simDefaultTimerOptions = simTimerOptions{idle: 7200, interval: 75, probes: 9, synRetries: 6}

const (
	simUserTimeout = 18 // TCP_USER_TIMEOUT
	// simRetransmitLimit is the time in ns that Linux's default of 15 retransmissions takes.
	simRetransmitLimit = 924.6e9
	// simNever is the deadline of a connection without a timer.
	simNever = 1 << 62
)

var (
	// simSilentSince holds, by the last byte of its address, the time since which a machine cannot
	// respond, or 0.
	simSilentSince [256]int64
	// simTimeoutAt is the earliest deadline at the end of the previous turn.
	simTimeoutAt int64
)

// simKernelNow returns the time of the kernel, which also passes while the process is stopped.
func simKernelNow() int64 { return max(simNow(), simStop.now) }

// simSetSilent records the machines that cannot respond, given the last bytes of their addresses.
func simSetSilent(machines []byte) {
	before := simSilentSince
	clear(simSilentSince[:])
	for _, m := range machines {
		simSilentSince[m] = before[m]
		if before[m] == 0 {
			simSilentSince[m] = simKernelNow()
		}
	}
}

// timerOption returns the variable of a socket option, or nil if the option belongs to no timer.
func (s *simSocket) timerOption(level, name uintptr) *int32 {
	switch o := &s.options; [2]uintptr{level, name} {
	case [2]uintptr{SOL_SOCKET, SO_KEEPALIVE}:
		return &o.keepalive
	case [2]uintptr{SOL_TCP, TCP_KEEPIDLE}:
		return &o.idle
	case [2]uintptr{SOL_TCP, TCP_KEEPINTVL}:
		return &o.interval
	case [2]uintptr{SOL_TCP, TCP_KEEPCNT}:
		return &o.probes
	case [2]uintptr{SOL_TCP, TCP_SYNCNT}:
		return &o.synRetries
	case [2]uintptr{SOL_TCP, simUserTimeout}:
		return &o.userTimeout
	}
	return nil
}

// setTimerOption records an option whose value the real kernel has accepted.
func (s *simSocket) setTimerOption(level, name uintptr, value unsafe.Pointer) {
	before := s.options
	if option := s.timerOption(level, name); option != nil {
		*option = *(*int32)(value)
	}
	if s.options.keepalive != 0 {
		s.options.keepalive = 1
	}
	if s.options.keepalive != before.keepalive || s.options.idle != before.idle {
		s.heardAt = simKernelNow() // no probe lies in the past
	}
}

// getTimerOption replaces the real kernel's value of an option, which lacks what an accepted socket has
// inherited.
func (s *simSocket) getTimerOption(level, name uintptr, value unsafe.Pointer, size uint32) {
	if option := s.timerOption(level, name); option != nil && size == 4 {
		*(*int32)(value) = *option
	}
}

// silentSince returns the time since which the peer cannot respond, or 0.
func (s *simSocket) silentSince() int64 {
	if s.id == 0 {
		return 0
	}
	return simSilentSince[s.peer.ip[3]]
}

// noteSent updates the timers for a segment that needs an acknowledgment.
func (s *simSocket) noteSent() {
	if !s.isUnacknowledged() {
		s.sentAt = simKernelNow()
	}
	if s.silentSince() == 0 {
		s.heardAt = s.sentAt
	}
}

// isUnacknowledged reports whether this end has sent a segment during the present silence.
func (s *simSocket) isUnacknowledged() bool {
	return s.silentSince() != 0 && s.sentAt >= s.silentSince()
}

// deadline returns the time at which TCP gives up on the connection, or simNever.
func (s *simSocket) deadline() int64 {
	if !s.isTCP() || s.hasEnded() || (s.id == 0 && s.mate == nil) {
		return simNever
	}
	o, silentSince := s.options, s.silentSince()
	userTimeout := int64(o.userTimeout) * 1e6
	hasPendingData := s.isUnacknowledged() || s.sent-s.confirmed >= simWindowSize
	switch {
	case !s.up:
		// The wait for a response starts at 1 s, and doubles up to 2 minutes.
		limit := int64(2<<min(o.synRetries, 6)-1+120*max(o.synRetries-6, 0)) * 1e9
		if userTimeout > 0 {
			limit = min(limit, userTimeout)
		}
		return s.sentAt + limit
	case userTimeout > 0 && hasPendingData:
		return s.sentAt + userTimeout // even if the peer responds to the probes of its window
	case silentSince == 0:
		return simNever
	case hasPendingData: // it suspends the keepalives
		return max(s.sentAt, silentSince) + simRetransmitLimit
	case o.keepalive == 0:
		return simNever
	}
	idle, interval, probes := int64(o.idle)*1e9, int64(o.interval)*1e9, int64(o.probes)
	if userTimeout > 0 { // it replaces the count, but is checked only when a further probe is due
		probes = max(1, (userTimeout-idle+interval-1)/interval)
	}
	// Until the silence began, a probe got its response after each idle time.
	respondedAt := s.heardAt + max(0, silentSince-s.heardAt)/idle*idle
	return respondedAt + idle + probes*interval
}

// simWithTimeouts returns the time of the next timer of the program or of TCP, given that of the
// program. Either may be simNoTimer.
func simWithTimeouts(next int64) int64 {
	simTimeoutAt = simNever
	for _, s := range simFDs {
		if s != nil {
			simTimeoutAt = min(simTimeoutAt, s.deadline())
		}
	}
	if simTimeoutAt == simNever || (next != simNoTimer && next < simTimeoutAt) {
		return next
	}
	return simTimeoutAt
}

// simTimeOut breaks the connections whose deadlines have passed. The reset discards the data that a cut
// has held back.
func simTimeOut() {
	if simKernelNow() < simTimeoutAt {
		return
	}
	for _, s := range simFDs {
		if s != nil && s.deadline() <= simKernelNow() {
			s.send(simReset, nil)
			s.noteReset()
			s.failure = ETIMEDOUT
		}
	}
}
