// Package owners has a race between two atomic operations. A test serves it as a downloaded module.
package owners

import "sync/atomic"

// Count returns the number of goroutines that believe to be the first.
func Count() int32 {
	var owner, owners int32
	done := make(chan bool)
	for i := 0; i < 4; i++ {
		go func() {
			if atomic.LoadInt32(&owner) == 0 {
				atomic.StoreInt32(&owner, 1)
				atomic.AddInt32(&owners, 1)
			}
			done <- true
		}()
	}
	for i := 0; i < 4; i++ {
		<-done
	}
	return owners
}
