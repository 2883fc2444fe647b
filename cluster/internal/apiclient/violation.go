package apiclient

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/cluster/internal/apimodel"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/world"
)

// earlierCallsMax bounds the earlier calls that a violation lists.
const earlierCallsMax = 6

// executedCall is a call that a store has executed.
type executedCall struct {
	// at is the time of the response.
	at   world.Time
	call wire.Call
	step *apimodel.Step
}

// violate reports that the response to the current call differs from the model. The difference comes
// first. The events are the latest writes of the call's keys, and then the call with its context.
func (c *Client) violate(step *apimodel.Step, difference error) {
	var events []checker.Event
	for _, e := range c.executed {
		if !apimodel.IsRead(e.call) && step.SharesKeys(e.step) {
			text := "earlier call on these keys: " + formatCall(e.call)
			events = append(events, checker.Event{At: e.at, Text: text})
		}
	}
	events = events[max(0, len(events)-earlierCallsMax):]

	to := "kvclient"
	if !c.library {
		to = fmt.Sprintf("%s, with the context {%.300v}", region.Format(c.region), c.call.GetContext())
	}
	text := fmt.Sprintf("the call with the wrong response: %s to %s", formatCall(c.call), to)
	events = append(events, checker.Event{At: c.p.Now(), Text: text})
	c.env.Violate(events, "%v, for %s", difference, c.call.ProtoReflect().Descriptor().Name())
}

// formatCall formats a call without its context, which would crowd out the keys.
func formatCall(call wire.Call) string {
	bare := proto.Clone(call).ProtoReflect()
	bare.Clear(bare.Descriptor().Fields().ByName("context"))
	return fmt.Sprintf("%s {%.500v}", bare.Descriptor().Name(), bare.Interface())
}
