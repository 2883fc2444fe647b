package nats

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"ordeal/internal/xrand"
	"ordeal/workloads"
)

// batchGetSince is the first minor version that can get messages by time, or several at once.
const batchGetSince = 11

// selector returns a request for one message.
func (d *draw) selector() object {
	if d.minor >= batchGetSince && xrand.OneIn(d.Rand, 4) {
		return object{"start_time": d.pastTime(), "next_by_subj": filter(d)}
	}
	return xrand.Pick(d.Rand,
		object{"seq": sequence(d)},
		object{"last_by_subj": filter(d)},
		object{"seq": sequence(d), "next_by_subj": filter(d)},
	)
}

// get reads a message from the stream's leader.
func get(d *draw) call {
	request := d.selector()
	return call{
		parameters: describe(d.stream.name, request),
		do: func(ctx context.Context, c *client) error {
			seen, err := getMessage(ctx, c, d.stream.name, request)
			if err != nil {
				return workloads.NoEffect(err)
			}
			return d.observe(d.stream, seen)
		},
	}
}

// getMessage reads a message from a stream's leader.
func getMessage(ctx context.Context, c *client, name string, request object) (sighting, error) {
	var resp struct {
		Message struct {
			Seq  uint64
			Hdrs []byte
		}
	}
	if err := c.callJSON(ctx, "STREAM.MSG.GET."+name, request, &resp); err != nil {
		return sighting{}, err
	}
	header, _ := nats.DecodeHeadersMsg(resp.Message.Hdrs) // without valid headers, the identity differs
	return sighting{sequence: resp.Message.Seq, id: identify(header), by: "a read"}, nil
}

// directGet reads one or several messages from any replica.
func directGet(d *draw) call {
	request := d.selector()
	if d.minor >= batchGetSince && xrand.OneIn(d.Rand, 2) {
		request = xrand.Pick(d.Rand,
			object{"seq": sequence(d), "max_bytes": d.amount(16)},
			object{"seq": sequence(d), "next_by_subj": filter(d)},
			object{"multi_last": d.filters()},
			object{"multi_last": []any{filter(d)}, "up_to_seq": sequence(d)},
			object{"multi_last": d.filters(), "up_to_time": d.pastTime()},
		)
		request["batch"] = 1 + d.amount(burstBits)
	}
	return call{
		parameters: describe(d.stream.name, request),
		do: func(ctx context.Context, c *client) error {
			seen, err := getDirectly(ctx, c, d.stream.name, request)
			if err != nil {
				return workloads.NoEffect(err)
			}
			return d.observe(d.stream, seen...)
		},
	}
}

// getDirectly reads messages from any replica of a stream. It omits those that a mirror returns in
// the stream's place.
func getDirectly(ctx context.Context, c *client, name string, request object) (all []sighting, err error) {
	err = c.listen(ctx, "", "", func(inbox *nats.Subscription) error {
		get := &nats.Msg{Subject: api + "DIRECT.GET." + name, Reply: inbox.Subject}
		if last, ok := request["last_by_subj"].(string); ok && !strings.ContainsAny(last, "*>") {
			get.Subject += "." + last // as the official clients do
		} else {
			get.Data = []byte(encode(request))
		}
		if err := c.nc.PublishMsg(get); err != nil {
			return err
		}
		for {
			m, err := inbox.NextMsgWithContext(ctx)
			if err != nil || m.Header.Get(statusHeader) != "" {
				return err
			}
			sequence, err := strconv.ParseUint(m.Header.Get(nats.JSSequence), 10, 64)
			if err != nil {
				return fmt.Errorf("nats: unexpected response to read: %q", m.Header)
			}
			if m.Header.Get(nats.JSStream) == name {
				all = append(all, sighting{sequence: sequence, id: identify(m.Header), by: "a direct read"})
			}
			if request["batch"] == nil {
				return nil
			}
		}
	})
	return all, err
}
