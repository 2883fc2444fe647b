package backup_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/backup"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// sender sends a call to its store. It may be used late, or never.
type sender func() (*ordealpb.Response, error)

// interceptor decides the fate of a call to a store.
type interceptor func(wire.Call, sender) (*ordealpb.Response, error)

type interceptingCaller struct {
	kvclient.Caller
	intercept interceptor
}

func (c interceptingCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	return c.intercept(call, func() (*ordealpb.Response, error) { return c.Caller.CallStore(to, call, timeout) })
}

// callKind selects the calls of one phase of a restore, in both APIs.
type callKind func(wire.Call) bool

func isPut(call wire.Call) bool {
	admin, _ := call.(*ordealpb.AdminRequest)
	_, isPrewrite := call.(*kvrpcpb.PrewriteRequest)
	return isPrewrite || admin.GetPutMissing() != nil || admin.GetIngest() != nil
}

func isDeletion(call wire.Call) bool {
	_, isRaw := call.(*kvrpcpb.RawDeleteRangeRequest)
	_, isTxn := call.(*kvrpcpb.DeleteRangeRequest)
	return isRaw || isTxn
}

// scene is a cluster with the keys 0 to 5 in two regions, a backup of those, and another client.
type scene struct {
	*backup.Job
	t *testing.T
	// other is a job whose calls are not intercepted.
	other *backup.Job
	// intercept, if not nil, gets the calls of the restore.
	intercept interceptor
}

const sceneKeys = 6

// inBothAPIs runs f in a new scene for each API, and in one whose regions are worth imports.
func inBothAPIs(t *testing.T, f func(*scene)) {
	for _, name := range []string{"raw", "imports", "txn"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			txn := name == "txn"
			runJob(t, newClusterOf(t, txn, 1, 3, key(sceneKeys/2)), func(j *backup.Job) {
				s := &scene{Job: j, t: t, other: new(*j)}
				withCalls(j, func(call wire.Call, send sender) (*ordealpb.Response, error) {
					if s.intercept == nil {
						return send()
					}
					return s.intercept(call, send)
				})
				if txn {
					j.Client = j.Client.(*kvclient.Client).Txn()
					s.other.Client = s.other.Client.(*kvclient.Client).Txn()
				}
				if name == "imports" {
					j.ImportBytesMax = 100
				}
				j.Proc.Sleep(5 * time.Second) // the cluster reaches its version
				for i := range sceneKeys {
					s.put(i, "saved")
				}
				_, err := j.Backup(t.Context(), nil, nil)
				require.NoError(t, err)
				f(s)
			})
		})
	}
}

// put writes a key as the other client.
func (s *scene) put(i int, value string) {
	_, err := kv(s.other).Put(key(i), []byte(value))
	require.NoError(s.t, err)
}

// remove deletes the keys in [from, to) as the other client: one by itself, and several as a range.
func (s *scene) remove(from, to int) {
	var err error
	if to == from+1 {
		_, err = kv(s.other).Delete(key(from))
	} else {
		_, _, err = kv(s.other).DeleteRange(key(from), key(to))
	}
	require.NoError(s.t, err)
}

// requireAbsent requires that the keys in [from, to) do not exist.
func (s *scene) requireAbsent(from, to int) {
	for i := from; i < to; i++ {
		require.NotContains(s.t, contents(s.t, s.other), string(key(i)))
	}
}

// onFirst passes the first call of a kind to f, and then lets that call time out.
func (s *scene) onFirst(is callKind, f func(sender)) {
	s.intercept = func(call wire.Call, send sender) (*ordealpb.Response, error) {
		if !is(call) {
			return send()
		}
		s.intercept = nil
		f(send)
		return nil, world.ErrTimeout
	}
}

// loseResponse executes the first call of a kind, calls meanwhile, and loses the response.
func (s *scene) loseResponse(is callKind, meanwhile func()) {
	s.onFirst(is, func(send sender) {
		_, err := send()
		require.NoError(s.t, err)
		meanwhile()
	})
}

// restore runs the restore, which must have made the call that the scene waits for.
func (s *scene) restore(replace bool) error {
	_, err := s.Restore(s.t.Context(), replace)
	require.Nil(s.t, s.intercept, "the restore ended early: %v", err)
	return err
}

// deletions lists ranges of keys in the first region, which one call restores.
var deletions = [][2]int{{0, 1}, {2, 3}, {1, 3}, {0, 3}}

func TestRestoreKeepsDeletions(t *testing.T) {
	t.Parallel()
	inBothAPIs(t, func(s *scene) {
		for _, d := range [][2]int{{0, 1}, {sceneKeys - 1, sceneKeys}, {0, sceneKeys}} {
			hasWritten := false
			s.OnPhase = func(phase backup.Phase, _ backup.Total) {
				if hasWritten {
					s.remove(d[0], d[1])
				}
				hasWritten = phase == backup.PhaseWrite
			}
			require.ErrorContains(s.t, s.restore(true /* replace */), "another client has deleted restored keys")
			s.requireAbsent(d[0], d[1])
		}
	})
}

func TestLostResponseUndoesNoDeletion(t *testing.T) {
	t.Parallel()
	for _, d := range deletions {
		t.Run(fmt.Sprint(d), func(t *testing.T) {
			t.Parallel()
			inBothAPIs(t, func(s *scene) {
				s.remove(0, sceneKeys)
				s.loseResponse(isPut, func() { s.remove(d[0], d[1]) })
				require.ErrorContains(s.t, s.restore(false /* replace */), "another client")
				s.requireAbsent(d[0], d[1])
			})
		})
	}
}

func TestLostResponseUndoesNoWrite(t *testing.T) {
	t.Parallel()
	inBothAPIs(t, func(s *scene) {
		s.loseResponse(isDeletion, func() { s.put(1, "theirs") })
		require.ErrorIs(s.t, s.restore(true /* replace */), backup.ErrUnsettled)
		require.Equal(s.t, "theirs", contents(s.t, s.other)[string(key(1))])
	})
}

func TestRestoreSurvivesLostResponses(t *testing.T) {
	t.Parallel()
	inBothAPIs(t, func(s *scene) {
		want := contents(s.t, s.other)
		for _, is := range []callKind{isDeletion, isPut} {
			s.put(1, "later")
			s.loseResponse(is, func() {})
			require.NoError(s.t, s.restore(true /* replace */))
			require.Equal(s.t, want, contents(s.t, s.other))
		}
	})
}

// TestLateRequestHasNoEffect delivers a request of a restore only after that restore has succeeded, and
// another client has changed its keys.
func TestLateRequestHasNoEffect(t *testing.T) {
	t.Parallel()
	inBothAPIs(t, func(s *scene) {
		for _, is := range []callKind{isDeletion, isPut} {
			var late sender
			s.onFirst(is, func(send sender) { late = send })
			require.NoError(s.t, s.restore(true /* replace */))
			require.Len(s.t, contents(s.t, s.other), sceneKeys)
			s.remove(0, 1)
			s.put(1, "theirs")
			want := contents(s.t, s.other)
			_, err := late()
			require.NoError(s.t, err)
			require.Equal(s.t, want, contents(s.t, s.other))
		}
	})
}

// TestUnreadableRangeIsReplaced imitates a broken key, which only a range deletion removes.
func TestUnreadableRangeIsReplaced(t *testing.T) {
	t.Parallel()
	inBothAPIs(t, func(s *scene) {
		s.put(1, "later")
		s.intercept = func(call wire.Call, send sender) (*ordealpb.Response, error) {
			if !isDeletion(call) {
				return wire.RejectRequest(wire.Wrap(&ordealpb.Request{}, call), nil, "key is broken"), nil
			}
			s.intercept = nil
			return send()
		}
		require.NoError(s.t, s.restore(true /* replace */))
	})
}

func TestResumedRestoreKeepsDeletions(t *testing.T) {
	t.Parallel()
	inBothAPIs(t, func(s *scene) {
		interrupt := func() {
			ctx, cancel := context.WithCancel(s.t.Context())
			s.intercept = func(call wire.Call, send sender) (*ordealpb.Response, error) {
				if isPut(call) {
					s.intercept = nil
					cancel()
				}
				return send()
			}
			_, err := s.Restore(ctx, true /* replace */)
			require.ErrorIs(s.t, err, context.Canceled)
			require.Len(s.t, contents(s.t, s.other), sceneKeys/2)
		}
		resume := func(d [2]int) {
			interrupt()
			s.remove(d[0], d[1])
			require.ErrorContains(s.t, s.restore(false /* replace */), "another client has deleted restored keys")
			s.requireAbsent(d[0], d[1])
		}
		for _, d := range deletions {
			resume(d)
		}

		// A restore that has succeeded leaves no journal, so an emptied range can be restored again.
		interrupt()
		require.NoError(s.t, s.restore(false /* replace */))
		s.remove(0, sceneKeys)
		require.NoError(s.t, s.restore(false /* replace */))

		s.Journal = "" // a gap needs none
		resume(deletions[0])
	})
}
