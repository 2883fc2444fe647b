package view

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
)

func TestGapOrOverlap(t *testing.T) {
	t.Parallel()
	span := func(start, end string) target.Region { return target.Region{Start: []byte(start), End: []byte(end)} }
	for _, tc := range []struct {
		name    string
		regions []target.Region
		want    string
	}{
		{name: "complete", regions: []target.Region{span("", "m"), span("m", "")}},
		{name: "gap", regions: []target.Region{span("", "m"), span("n", "")}, want: "no region contains the key m"},
		{name: "no end", regions: []target.Region{span("", "m")}, want: "no region contains the key m"},
		{
			name:    "overlap",
			regions: []target.Region{span("", "n"), span("m", "")},
			want:    "two regions contain the key m",
		},
		{
			name:    "after the end",
			regions: []target.Region{span("", ""), span("m", "")},
			want:    "two regions contain the key m",
		},
	} {
		t.Run(tc.name, func(t *testing.T) { require.Equal(t, tc.want, GapOrOverlap(tc.regions)) })
	}
}
