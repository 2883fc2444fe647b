package client_test

import (
	"log"
	"os"
	"slices"
	"testing"

	"ordeal/cluster/clustertest"
)

// startCluster starts a cluster in this process for an example. It returns the addresses of the PD
// members, and a function that stops the cluster.
func startCluster() (pdMembers []string, stop func()) {
	t := new(outsideTest)
	return clustertest.Start(t, nil).PDs, func() {
		for _, cleanup := range slices.Backward(t.cleanups) {
			cleanup()
		}
	}
}

// outsideTest has the methods of testing.TB that package servertest calls. A failure ends the
// process.
type outsideTest struct {
	testing.TB
	cleanups []func()
}

func (*outsideTest) Helper()                           {}
func (*outsideTest) Name() string                      { return "example" }
func (*outsideTest) Errorf(format string, args ...any) { log.Fatalf(format, args...) }
func (t *outsideTest) Cleanup(f func())                { t.cleanups = append(t.cleanups, f) }

func (t *outsideTest) TempDir() string {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}
