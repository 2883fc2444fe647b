package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"ordeal/internal/xrand"
	"ordeal/servers"
)

// consumerKinds has the operations that manage and use consumers.
var consumerKinds = []kind{
	{name: "ConsumerCreate", weight: 15, common: true, applies: lacksConsumer, choose: createConsumer},
	{name: "ConsumerUpdate", weight: 6, common: true, applies: hasConsumer, choose: updateConsumer},
	{name: "ConsumerDelete", weight: 4, applies: hasConsumer, choose: deleteConsumer},
	{name: "ConsumerInfo", weight: 2, common: true, applies: hasConsumer, choose: consumerInfo},
	{
		name:    "ConsumerStepDown",
		weight:  3,
		applies: mayDisturbConsumer,
		choose:  stepDownConsumer,
		variant: servers.TransferVariant,
	},
	{name: "ConsumerPause", since: 11, weight: 2, applies: hasConsumer, choose: pauseConsumer},
	{name: "ConsumerUnpin", since: 11, weight: 2, applies: hasConsumer, choose: unpinConsumer},
	{name: "ConsumerReset", since: 14, weight: 2, applies: hasConsumer, choose: resetConsumer},
	{name: "Consume", weight: 25, common: true, applies: hasConsumer, choose: consume},
}

// hasConsumer reports whether the turn has a consumer.
func hasConsumer(d *draw) bool { return d.consumer != nil }

// mayDisturbConsumer reports whether the turn has a consumer that it may leave without a leader.
func mayDisturbConsumer(d *draw) bool { return hasConsumer(d) && !d.Quiet }

// lacksConsumer reports whether the turn has a stream with too few consumers.
func lacksConsumer(d *draw) bool { return hasStream(d) && len(d.stream.consumers) < consumersMax }

// fieldsOfConsumer returns the fields of a push or a pull consumer.
func fieldsOfConsumer(push bool) []field {
	if push {
		return slices.Concat(consumerFields, pushFields)
	}
	return slices.Concat(consumerFields, pullFields)
}

// createConsumer creates a durable or an ephemeral consumer.
func createConsumer(d *draw) call {
	s := d.stream
	push := xrand.OneIn(d.Rand, 3)
	name := fmt.Sprint(generatedPrefix, d.nextNumber())
	config := d.generate(fieldsOfConsumer(push))
	config["name"] = name
	if push {
		config["deliver_subject"] = d.deliverSubject()
	}
	if d.uses("ephemeral") && !d.Quiet && xrand.OneIn(d.Rand, 3) {
		s.thin = true // it has one replica
	} else {
		config["durable_name"] = name
	}
	d.consumer = &consumerRecord{name: name, config: config}

	restricted := s.had["max_consumers"] || s.had["consumer_limits"] || s.had["sealed"] || removesOnAck(s.config)
	creation := d.configureConsumer("create", config).validIf(!restricted && config["num_replicas"] == nil)
	send := creation.do
	creation.do = func(ctx context.Context, c *client) error {
		d.locked(func() { rememberConsumer(d) })
		return send(ctx, c)
	}
	return creation
}

// rememberConsumer lets later turns use the consumer. It must not be called before the creation is sent:
// that operation may be discarded, and the server does not answer every request for an unknown consumer.
func rememberConsumer(d *draw) {
	if !slices.Contains(d.stream.consumers, d.consumer) {
		d.stream.consumers = append(d.stream.consumers, d.consumer)
	}
}

// updateConsumer changes a few fields.
func updateConsumer(d *draw) call { return updateConsumerFrom(d, d.consumer.config) }

// renewConsumer chooses new values for all common fields that an update may change, and then changes
// a few random fields.
func renewConsumer(d *draw) call {
	config := maps.Clone(d.consumer.config)
	stays := func(f field) bool { return !f.common || f.fixed }
	for _, f := range d.schema(slices.DeleteFunc(slices.Clone(consumerFields), stays)) {
		f.Set(config)
	}
	return updateConsumerFrom(d, config)
}

// updateConsumerFrom requests a configuration that differs from base in a few fields.
func updateConsumerFrom(d *draw, base object) call {
	config := d.mutate(base, fieldsOfConsumer(base["deliver_subject"] != nil))
	return d.configureConsumer("update", config)
}

// configureConsumer creates or updates the consumer.
func (d *draw) configureConsumer(action string, config object) call {
	s := d.stream
	reconcileConsumer(config, s.config)
	s.thin = s.thin || config["num_replicas"] != nil
	request := object{"stream_name": s.name, "config": config, "action": action}
	return d.request(d.consumerSubject("CREATE"), request, func(err error) {
		if err == nil {
			d.consumer.config = config
		} else if (action == "create" && isRejection(err)) || hasCode(err, consumerDoesNotExist) {
			forgetConsumer(d)
		}
	})
}

// consumerDoesNotExist is the error code for an update of an unknown consumer.
const consumerDoesNotExist = 10149

// consumerSubject returns the API subject of an action for the consumer.
func (d *draw) consumerSubject(action string) string {
	return "CONSUMER." + action + "." + d.stream.name + "." + d.consumer.name
}

// forgetConsumer ends the use of the consumer.
func forgetConsumer(d *draw) {
	d.stream.consumers = slices.DeleteFunc(d.stream.consumers, func(c *consumerRecord) bool { return c == d.consumer })
}

// consumerRequest returns a call for the consumer, which is forgotten once it is gone.
func (d *draw) consumerRequest(action string, in any) call {
	return d.request(d.consumerSubject(action), in, func(err error) {
		if hasCode(err, nats.JSErrCodeConsumerNotFound) || (action == "DELETE" && err == nil) {
			forgetConsumer(d)
		}
	})
}

// deleteConsumer deletes the consumer.
func deleteConsumer(d *draw) call { return d.consumerRequest("DELETE", nil) }

// consumerInfo requests the state of the consumer.
func consumerInfo(d *draw) call { return d.consumerRequest("INFO", nil) }

// stepDownConsumer makes the consumer's leader step down.
func stepDownConsumer(d *draw) call { return d.consumerRequest("LEADER.STEPDOWN", nil) }

// pauseConsumer pauses or resumes the deliveries.
func pauseConsumer(d *draw) call {
	return d.consumerRequest("PAUSE", xrand.Pick(d.Rand, object{}, object{"pause_until": d.futureTime()}))
}

// unpinConsumer lets another client receive the messages.
func unpinConsumer(d *draw) call {
	return d.consumerRequest("UNPIN", object{"group": priorityGroup})
}

// resetConsumer moves the consumer to its first unacknowledged message, or to any other.
func resetConsumer(d *draw) call {
	return d.consumerRequest("RESET", xrand.Pick(d.Rand, object{}, object{"seq": sequence(d)}))
}

// fetchFields has the optional fields of a pull request.
var fetchFields = []field{
	{name: "no_wait", value: enabled},
	{name: "max_bytes", value: oneOf(500, 50_000)},
	{name: "idle_heartbeat", value: oneOf(servers.ShortWait / 3)},
}

// replies has the responses to a delivery. With "", the message is left unacknowledged.
var replies = []string{"+ACK", "+ACK", "+ACK", "", "-NAK", `-NAK {"delay":500000000}`, "+WPI", "+TERM", "+TERM why"}

// fetchRequest returns a pull request for the consumer.
func (d *draw) fetchRequest(limit int) object {
	request := d.generate(fetchFields)
	request["batch"] = limit
	request["expires"] = servers.ShortWait
	if !d.Quiet && xrand.OneIn(d.Rand, 4) {
		request["expires"] = 2 * time.Second // outlives the subscription
	}
	switch d.consumer.config["priority_policy"] {
	case nil:
		return request
	case "overflow":
		request[xrand.Pick(d.Rand, "min_pending", "min_ack_pending")] = d.amount(3)
	case "pinned_client":
		request["id"] = xrand.Pick(d.Rand, d.consumer.pin, "")
	case "prioritized":
		request["priority"] = d.amount(3)
	}
	request["group"] = priorityGroup
	return request
}

// consume receives messages for a short time, and responds to each.
func consume(d *draw) call {
	responses := make([]string, d.amount(burstBits))
	diligent := xrand.OneIn(d.Rand, 2)
	for i := range responses {
		responses[i] = "+ACK"
		if !diligent {
			responses[i] = xrand.Pick(d.Rand, replies...)
		}
	}
	subject, push := d.consumer.config["deliver_subject"].(string)
	group, _ := d.consumer.config["deliver_group"].(string)
	to := d.consumerSubject("MSG.NEXT")
	request := encode(d.fetchRequest(len(responses)))
	return call{
		parameters: fmt.Sprintf("%s %s %q", to, cmp.Or(subject, request), responses),
		do: func(ctx context.Context, c *client) error {
			return c.listen(ctx, subject, group, func(inbox *nats.Subscription) error {
				if !push {
					if err := c.nc.PublishRequest(api+to, inbox.Subject, []byte(request)); err != nil {
						return err
					}
				}
				return d.receive(ctx, inbox, responses)
			})
		},
	}
}

// receive checks deliveries and sends the responses, until none is left or a short time has passed.
// It is called without the generator's lock.
func (d *draw) receive(ctx context.Context, inbox *nats.Subscription, responses []string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*servers.ShortWait)
	defer cancel()
	for len(responses) > 0 {
		m, err := inbox.NextMsgWithContext(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			return nil
		} else if err != nil {
			return err
		}
		if m.Header.Get(statusHeader) != "" {
			_ = m.Respond(nil) // only flow control expects a response
			continue
		}
		meta, err := m.Metadata()
		if err != nil {
			return fmt.Errorf("nats delivered a message with the reply subject %q: %w", m.Reply, err)
		}
		d.locked(func() { d.consumer.pin = m.Header.Get("Nats-Pin-Id") })
		seen := sighting{sequence: meta.Sequence.Stream, id: identify(m.Header), by: "a delivery"}
		if err := d.observe(d.stream, seen); err != nil {
			return err
		}
		if responses[0] != "" {
			if err := m.Respond([]byte(responses[0])); err != nil {
				return err
			}
		}
		responses = responses[1:]
	}
	return nil
}
