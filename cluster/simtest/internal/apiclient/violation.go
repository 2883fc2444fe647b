package apiclient

import (
	"fmt"

	"ordeal/checker"
	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/world"
)

// earlierCallsMax bounds the earlier calls that a violation lists.
const earlierCallsMax = 6

// executedCall is a call that a store has executed.
type executedCall struct {
	// at is the time of the response.
	at         world.Time
	call       wire.Call
	prediction *apimodel.Prediction
}

// violation returns the violation for a response to the current call that differs from the model.
// Its events are the latest writes of the call's keys, and then the call's destination.
func (c *Client) violation(prediction *apimodel.Prediction, difference error) *checker.Violation {
	var events []checker.Event
	for _, e := range c.executed {
		if !apimodel.IsRead(e.call) && prediction.SharesKeys(e.prediction) {
			text := "earlier call on these keys: " + describe(e.call)
			events = append(events, checker.Event{At: e.at, Text: text})
		}
	}
	events = events[max(0, len(events)-earlierCallsMax):]

	var receiver world.Objects
	if !c.library {
		context := c.call.GetContext()
		receiver = phrase.Region(context.GetRegionId()).Objects()
		text := fmt.Sprintf("the call was meant for %s, with the context {%.300v}", region.Format(c.region), context)
		events = append(events, checker.Event{At: c.p.Now(), Text: text})
	}
	v := c.env.Property.Violation("%v, for %s", difference, c.call.ProtoReflect().Descriptor().Name())
	v.SetEvents(events...)
	v.Concerns = v.Concerns.Union(receiver)
	return v
}
