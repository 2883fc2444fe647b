package nats

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"

	"ordeal/internal/xrand"
	"ordeal/servers"
	"ordeal/workloads"
)

// streamKinds has the operations that manage streams.
var streamKinds = []kind{
	{name: "StreamCreate", weight: 30, common: true, applies: lacksStream, choose: createStream},
	{name: "StreamUpdate", weight: 8, applies: hasStream, choose: updateStream},
	{name: "StreamDelete", weight: 2, applies: mayGiveUp, choose: deleteStream},
	{name: "StreamInfo", weight: 2, common: true, applies: hasStream, choose: streamInfo},
	{name: "List", weight: 2, applies: hasStream, choose: list},
	{name: "Purge", weight: 5, applies: mayRemove, choose: purge},
	{name: "MessageDelete", weight: 8, applies: mayRemove, choose: deleteMessage},
	{
		name:    "StreamStepDown",
		weight:  3,
		applies: mayDisturb,
		choose:  stepDownStream,
		variant: servers.TransferVariant,
	},
	{
		name:    "PeerChange",
		weight:  4,
		applies: mayMove,
		choose:  changePeer,
		variant: servers.ReplaceVariant,
	},
	{name: "Snapshot", weight: 2, applies: mayDisturb, choose: snapshot},
}

// hasStream reports whether the turn has a stream.
func hasStream(d *draw) bool { return d.stream != nil }

// mayRemove reports whether the turn has a stream from which it may remove messages.
func mayRemove(d *draw) bool { return hasStream(d) && !d.strict }

// mayDisturb reports whether the turn has a stream that it may leave without a leader for a while.
func mayDisturb(d *draw) bool { return hasStream(d) && !d.Quiet }

// mayGiveUp reports whether the turn may end the checks of its stream. Most runs allow that only for
// the newest stream, so that the others carry the effects of all faults to the final checks.
func mayGiveUp(d *draw) bool {
	if !mayRemove(d) {
		return false
	}
	live := d.live()
	return d.stream == live[len(live)-1] || (d.uses("turnover") && d.uses("turnover of origins"))
}

// mayMove reports whether the turn may disturb a stream whose replicas may have somewhere to go.
func mayMove(d *draw) bool {
	return mayDisturb(d) && mayGiveUp(d) && (d.stream.thin || len(d.stores) > d.replicas)
}

// lacksStream reports whether too few streams are known to exist.
func lacksStream(d *draw) bool {
	return d.mayAddStream() || slices.ContainsFunc(d.live(), func(s *streamRecord) bool { return !s.created })
}

// mayAddStream reports whether there is room for another stream. A quiet turn that can use none of the
// existing ones gets more room, because its check could otherwise make no call at all.
func (d *draw) mayAddStream() bool {
	if d.Quiet && !hasStream(d) && !d.degraded() {
		return len(d.live()) < quietStreamsMax
	}
	return len(d.live()) < streamsMax
}

// createStream creates a stream, or repeats a creation that was not acknowledged.
func createStream(d *draw) call {
	if d.mayAddStream() {
		addStream(d)
	} else {
		d.stream = xrand.Pick(d.Rand, slices.DeleteFunc(d.live(), func(s *streamRecord) bool { return s.created })...)
	}
	s := d.stream
	return d.request("STREAM.CREATE."+s.name, s.config, func(err error) {
		s.created = s.created || err == nil
		if _, refused := errors.AsType[*nats.APIError](err); refused && !s.created && !hasCode(err, unavailable) {
			s.retired = true
		}
	}).validIf(!s.isFed() && !d.degraded())
}

// addStream sets d.stream to a new record.
func addStream(d *draw) {
	s := &streamRecord{
		number:   d.nextNumber(),
		sizeBits: xrand.Pick(d.Rand, 8, 13, 15, 16),
		had:      map[string]bool{},
		ledger:   newLedger(),
		quiet:    d.Quiet,
	}
	if d.storeBytes > 0 && !xrand.OneIn(d.Rand, 3) {
		s.sizeMin = min(d.storeBytes/messagesPerStore, largeMessageBytesMax)
	}
	s.name = fmt.Sprint(generatedPrefix, s.number)
	d.stream = s
	s.config = d.generate(streamFields)
	if s.config["mirror"] != nil {
		s.name += "_MIRROR" // distinguishes the failures of mirrors
	}
	s.config["name"] = s.name
	s.config["subjects"] = []string{s.name + ".>"}
	delete(s.config, "sealed") // only an update can seal
	reconcileStream(s.config, d.replicas)
	s.noteConfig(s.config, d.replicas)
	d.streams = append(d.streams, s)
}

// updateStream changes a few fields. The server rejects some changes, depending on its version.
func updateStream(d *draw) call {
	s := d.stream
	fields := slices.DeleteFunc(slices.Clone(streamFields), func(f field) bool { return d.strict && !f.neutral })
	config := d.mutate(s.config, fields)
	reconcileStream(config, d.replicas)
	if d.Quiet && dependsOnTime(s.config) {
		// Views can omit the messages of such a stream only while its configuration shows the reason.
		config = s.config
	}
	s.noteConfig(config, d.replicas)
	return d.request("STREAM.UPDATE."+s.name, config, func(err error) {
		if err == nil {
			s.config = config
		}
	})
}

// deleteStream deletes the stream. If that fails, Restore repeats it.
func deleteStream(d *draw) call {
	d.stream.retired = true
	return d.request("STREAM.DELETE."+d.stream.name, nil, nil).validIf(true)
}

// streamInfo requests the state of the stream.
func streamInfo(d *draw) call {
	request := xrand.Pick(d.Rand, object{"deleted_details": true}, object{"subjects_filter": filter(d)})
	return d.request("STREAM.INFO."+d.stream.name, request, nil).validIf(true)
}

// list requests the usage of the account, or a list of streams or consumers.
func list(d *draw) call {
	name := d.stream.name
	to := xrand.Pick(d.Rand, "INFO", "STREAM.NAMES", "STREAM.LIST", "CONSUMER.NAMES."+name, "CONSUMER.LIST."+name)
	return d.request(to, nil, nil).validIf(true)
}

// purge removes all messages, or those with some subjects or sequences.
func purge(d *draw) call {
	s := d.stream
	s.lossy = true
	request := xrand.Pick(d.Rand, object{}, object{"seq": sequence(d)})
	if d.uses("keep") && xrand.OneIn(d.Rand, 3) {
		request = object{"keep": d.amount(6)}
	}
	if xrand.OneIn(d.Rand, 2) {
		request["filter"] = filter(d)
	}
	return d.request("STREAM.PURGE."+s.name, request, nil).validIf(!s.had["deny_purge"] && !s.had["sealed"])
}

// deleteMessage removes one message, and may overwrite it on disk.
func deleteMessage(d *draw) call {
	deleted := d.stream.ledger.deleted
	sequence := uint64(sequence(d).(int))
	if !deleted[sequence] {
		deleted[sequence] = false // requested, but not yet acknowledged
	}
	request := object{"seq": sequence, "no_erase": xrand.OneIn(d.Rand, 2)}
	return d.request("STREAM.MSG.DELETE."+d.stream.name, request, func(err error) {
		deleted[sequence] = deleted[sequence] || err == nil
	})
}

// stepDownStream makes the stream's leader step down.
func stepDownStream(d *draw) call {
	return d.request("STREAM.LEADER.STEPDOWN."+d.stream.name, nil, nil)
}

// evacuationSince is the first minor version that can move a replica off a server.
const evacuationSince = 15

// changePeer takes a replica of the stream or a consumer from a server, or cancels such a move. That
// may drop the only copy, or leave too few replicas.
func changePeer(d *draw) call {
	name := d.stream.name
	d.stream.unchecked = true
	peer := object{"peer": xrand.Pick(d.Rand, d.stores...).Name}
	if d.minor < evacuationSince {
		return d.request("STREAM.PEER.REMOVE."+name, peer, nil)
	}
	if xrand.OneIn(d.Rand, 5) {
		return d.request("STREAM.CANCEL_MOVE."+name, nil, nil)
	}
	action := xrand.Pick(d.Rand, ".PEER.REMOVE.", ".PEER.EVACUATE.")
	if d.consumer != nil && xrand.OneIn(d.Rand, 3) {
		return d.request("CONSUMER"+action+name+"."+d.consumer.name, peer, nil)
	}
	return d.request("STREAM"+action+name, peer, nil)
}

// snapshot downloads a backup of the stream, and sometimes replaces the stream by it.
func snapshot(d *draw) call {
	s := d.stream
	request := object{
		"no_consumers": xrand.OneIn(d.Rand, 4),
		"jsck":         xrand.OneIn(d.Rand, 2),
		"chunk_size":   xrand.Pick(d.Rand, 4<<10, 128<<10),
	}
	restores := d.uses("restore") && mayGiveUp(d)
	return call{
		parameters: fmt.Sprint(describe(s.name, request), " restore=", restores),
		do: func(ctx context.Context, c *client) error {
			b, err := download(ctx, c, s.name, request)
			if err != nil || !restores {
				return workloads.NoEffect(err)
			}
			d.locked(func() { s.unchecked = true })
			err = replaceStream(ctx, c, s.name, b)
			d.locked(func() { s.retired = s.retired || err != nil })
			return inconclusive(err)
		},
	}
}

// backup is a snapshot of a stream. Its JSON encoding is the request to restore it.
type backup struct {
	// Config is the stream's configuration.
	Config object `json:"config"`
	// State is the stream's state.
	State object `json:"state"`
	// chunks holds the archive, and ends with an empty chunk.
	chunks [][]byte
}

// download takes a snapshot of a stream.
func download(ctx context.Context, c *client, name string, request object) (b backup, err error) {
	err = c.listen(ctx, "", "", func(inbox *nats.Subscription) error {
		request["deliver_subject"] = inbox.Subject
		if err := c.callJSON(ctx, "STREAM.SNAPSHOT."+name, request, &b); err != nil {
			return err
		}
		for {
			m, err := inbox.NextMsgWithContext(ctx)
			if err != nil {
				return err
			}
			b.chunks = append(b.chunks, m.Data)
			if status := m.Header.Get(statusHeader); status != "" && status != statusEnd {
				return fmt.Errorf("nats: snapshot ended with %q", m.Header)
			}
			if len(m.Data) == 0 {
				return nil
			}
			_ = m.Respond(nil) // the last chunk expects no response
		}
	})
	return b, err
}

// replaceStream deletes a stream and restores it from a backup.
func replaceStream(ctx context.Context, c *client, name string, b backup) error {
	if err := c.callJSON(ctx, "STREAM.DELETE."+name, nil, nil); err != nil {
		return err
	}
	var upload struct {
		Subject string `json:"deliver_subject"`
	}
	if err := c.callJSON(ctx, "STREAM.RESTORE."+name, b, &upload); err != nil {
		return err
	}
	for _, chunk := range b.chunks[:len(b.chunks)-1] {
		if _, err := c.request(ctx, upload.Subject, nil, string(chunk)); err != nil {
			return err
		}
	}
	return c.call(ctx, upload.Subject, nil, "", nil)
}
