package engine_test

import (
	"testing"

	"go.uber.org/goleak"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/engine/simdisk"
)

func TestMain(m *testing.M) {
	engine.NewSimDisk = func() engine.SimDisk { return simdisk.New() }
	goleak.VerifyTestMain(m)
}
