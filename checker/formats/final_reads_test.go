package formats

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

func TestFailedFinalReadOfARegister(t *testing.T) {
	t.Parallel()
	const history = `{:process 0, :type :invoke, :f :read, :value nil}
{:process 0, :type :ok, :f :read, :value nil}
{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil, :final? true}
{:process 1, :type :fail, :f :read, :value nil, :final? true}
`
	const retry = `{:process 1, :type :invoke, :f :read, :value nil, :final? true}
{:process 1, :type :ok, :f :read, :value 1, :final? true}
`
	for text, want := range map[string]checker.Verdict{history: checker.INCONCLUSIVE, history + retry: checker.OK} {
		f, err := Read(strings.NewReader(text), Auto)
		require.NoError(t, err)
		r, err := Check(f, Registers, checker.Options{})
		require.NoError(t, err)
		require.Equal(t, want, r.Verdict, r.Reasons)
	}
}
