// Package flawed has mistakes that the gate must see, to show that its analyzers work.
package flawed

import (
	"strings"
	"sync"
	"testing"
)

func TestFlawed(t *testing.T) {
	strings.ToUpper("the result is discarded")
	var lock sync.Mutex
	t.Log(lock)
}

func isUnused() {}
