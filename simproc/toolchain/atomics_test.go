package toolchain

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRedirectAtomics(t *testing.T) {
	t.Parallel()
	// A dollar sign marks each name that must change.
	for _, marked := range []string{
		`import "sync/atomic"; func f() { atomic.$StoreInt64(&n, atomic.$LoadInt64(&n)) }`,
		`import a "sync/atomic"; var add, n = a.$AddUint32, a.Int64{}; var _ = atomic.LoadInt32(&n)`,
		`import . "sync/atomic"; var _, _ = $LoadPointer(&p), x.LoadPointer(&p)`,
		`import "sync/atomic"; func f(atomic T) { atomic.AddInt64(&n, 1) } // atomic.AddInt64`,
		`import "example.com/atomic"; var _ = atomic.LoadInt32(&n)`,
		`import "sync/atomic"; var _ = atomic.LoadInt32(&n) syntax error`,
	} {
		marked = "package p; " + marked
		got := redirectAtomics([]byte(strings.ReplaceAll(marked, "$", "")), false /* isInPackage */)
		require.Equal(t, strings.ReplaceAll(marked, "$", wrapperPrefix), string(got))
	}
}
