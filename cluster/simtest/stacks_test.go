package simtest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker/report"
)

func TestStackBeginsBelowThePublishers(t *testing.T) {
	t.Parallel()
	frames := []report.Frame{
		{Function: "store.(*Store).publishReads.func1"},
		{Function: "store.(*Store).publishReads"},
		{Function: "store.(*turn).handleReady"},
	}
	require.Equal(t, frames[2:], withoutPublishers(frames))
}
