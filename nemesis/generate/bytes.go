package generate

import (
	"math"
	"time"

	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
)

// FromBytes reads one fault from every faultBytes bytes: the gap since the previous fault, the
// duration, the variant, and then the variant's random choices. The size is fixed, so that mutating
// one fault does not change the meaning of those that follow.
const (
	faultBytes = 8
	// fromBytesMax is the maximum number of faults read.
	fromBytesMax = 64
	// timeSteps is the number of time steps in the chaos phase. A gap is up to 255 steps.
	timeSteps = 512
)

// FromBytes decodes arbitrary bytes into a schedule, for fuzzing. It gives the same guarantees as
// [Schedule]: all faults end in time, and a majority of stores stays up. Unavailable variants yield
// no faults, and trailing bytes are ignored.
func FromBytes(
	data []byte, selection nemesis.Selection, duration time.Duration, stores int, opts fault.Options,
) nemesis.Schedule {
	variants := xslices.Filter(selection.Variants(), fault.Variant.IsGenerated)
	if len(variants) > 0 {
		variants = append(variants, catalog.Conditions)
	}
	if opts.Target == nil {
		// Variants that simulated systems do not support must not use up byte values.
		variants = xslices.Filter(variants, func(v fault.Variant) bool { return v.MissingCapability(opts) == "" })
	}
	g := newGenerator(nil, selection, duration, stores, opts)
	var s nemesis.Schedule
	at := time.Duration(0)
	for n := 0; n < min(len(data)/faultBytes, fromBytesMax) && len(variants) > 0; n++ {
		b := data[n*faultBytes:][:faultBytes]
		gapByte, lengthByte, variantByte, choiceBytes := b[0], b[1], b[2], b[3:]
		at += (time.Duration(gapByte) * g.End / timeSteps).Truncate(time.Millisecond)
		if at >= g.End {
			break
		}
		v := variants[int(variantByte)*len(variants)/(math.MaxUint8+1)]
		if v.Unavailable(stores, g.Options) != "" {
			continue
		}
		g.Rand = xrand.FromBytes(choiceBytes)
		// lengthByte places the duration in its range, on a logarithmic scale.
		length := func(low, high, room time.Duration) time.Duration {
			long := float64(low) * math.Pow(float64(high)/float64(low), float64(lengthByte)/math.MaxUint8)
			return max(time.Millisecond, min(time.Duration(long), room).Truncate(time.Millisecond))
		}
		if e, ok := g.entryOf(g.fault(v), at, length); ok {
			s = append(s, e)
		}
	}
	return s
}
