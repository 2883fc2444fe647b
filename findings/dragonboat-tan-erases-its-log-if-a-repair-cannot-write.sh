#!/usr/bin/env bash
# Dragonboat v4.0.0-20240618143154-6a1623140f27, with the log store Tan: if the newest log file ends in a
# torn record, the next start copies the intact records to a temporary file, and renames that over the
# log. It renames the copy even if writing it has failed, as on a full disk. That start returns an error,
# but the next one succeeds, without the synced entries, the term and the vote that were not copied.
#
# The cause is the deferred function of rebuildLog in internal/tan/open.go, which ignores earlier errors.
#
# The script uses the log store through its public interface. A limit on the size of files stands in for
# the full disk. It needs Go.
#
# Seen:
#   control, with room for the repair: 100 of 100 synced entries, term 100
#   start without room: file too large
#   next start, with room: 9 of 100 synced entries, term 9
# The exit code is 0 as long as the last start lacks entries, and the control does not.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'GO'
package main

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/plugin/tan"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func open(dir string) raftio.ILogDB {
	c := config.NodeHostConfig{NodeHostDir: dir}
	c.Expert.LogDB = config.GetTinyMemLogDBConfig()
	must(c.Prepare())
	db, err := tan.Factory.Create(c, nil, []string{dir}, nil)
	must(err)
	return db
}

func save(db raftio.ILogDB, n uint64) error {
	return db.SaveRaftState([]raftpb.Update{{
		ShardID: 1, ReplicaID: 1,
		State:         raftpb.State{Term: n, Vote: 1, Commit: n - 1},
		EntriesToSave: []raftpb.Entry{{Index: n, Term: n, Cmd: make([]byte, 1000)}},
	}}, 1)
}

// start opens the store, and describes its content.
func start(dir string) string {
	db := open(dir)
	defer db.Close()
	s, err := db.ReadRaftState(1, 1, 0)
	if errors.Is(err, syscall.EFBIG) {
		return syscall.EFBIG.Error()
	}
	must(err)
	return fmt.Sprintf("%d of 100 synced entries, term %d", s.EntryCount, s.State.Term)
}

func limitFiles(size uint64) {
	must(syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: size, Max: ^uint64(0)}))
}

func main() {
	logger.GetLogger("tan").SetLevel(logger.ERROR)
	logger.GetLogger("config").SetLevel(logger.ERROR)
	db := open("original")
	for n := uint64(1); n <= 100; n++ {
		must(save(db, n))
	}

	// The disk fills up in the middle of the next record. The copies are what a stopped process leaves.
	log, err := os.Stat("original/tandb/node-1-1/000002.log")
	must(err)
	limitFiles(uint64(log.Size()) + 500)
	if save(db, 101) == nil {
		panic("the limit has no effect")
	}
	limitFiles(^uint64(0))
	must(os.CopyFS("control", os.DirFS("original")))
	must(os.CopyFS("full", os.DirFS("original")))

	fmt.Println("control, with room for the repair:", start("control"))
	limitFiles(10000)
	result := start("full")
	limitFiles(^uint64(0))
	fmt.Println("start without room:", result)
	fmt.Println("next start, with room:", start("full"))
}
GO
go mod init finding 2>/dev/null
go get github.com/lni/dragonboat/v4@v4.0.0-20240618143154-6a1623140f27 2>/dev/null

CGO_ENABLED=0 go run -mod=mod . | tee output
grep -q '^control, with room for the repair: 100 of 100' output
grep -Eq '^next start, with room: [0-9]{1,2} of 100' output
