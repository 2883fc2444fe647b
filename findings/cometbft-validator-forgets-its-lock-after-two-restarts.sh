#!/usr/bin/env bash
# CometBFT 0.40.1: a validator can forget the block that it has locked and precommitted, and then vote
# for another block at the same height. The agreement of the validators rests on that lock.
#
# To commit a block, a node stores it, and then writes an end-of-height marker to its consensus log.
# If it dies in between, the next start applies the block, but nothing ever writes the marker
# (consensus/state.go:finalizeCommit, consensus/replay.go:catchupReplay). The node logs and syncs its
# votes for the next height as usual. Yet if it restarts again during that height, even cleanly, the
# replay finds no marker to begin at, and the node starts without its votes and its lock.
#
# The script runs one validator of four, with its real consensus, log, stores and signer, in three
# successive processes. It supplies the messages of the other three, which all obey the protocol. In
# the control, the first process dies a moment later, after the marker. It needs Go.
#
# Seen, besides the errors that CometBFT logs, such as "WAL does not contain #ENDHEIGHT for 1":
#   == dies after the marker
#   height 2, round 0: precommits X
#   after the restart: locked on X
#   height 2, round 1: Y is proposed, prevotes X
#   == dies before the marker
#   height 2, round 0: precommits X
#   after the restart: locked on nothing
#   height 2, round 1: Y is proposed, prevotes Y
# Exit code 0 as long as that happens.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'EOF'
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	dbm "github.com/cometbft/cometbft-db"
	abci "github.com/cometbft/cometbft/abci/types"
	"github.com/cometbft/cometbft/config"
	"github.com/cometbft/cometbft/consensus"
	"github.com/cometbft/cometbft/crypto/ed25519"
	"github.com/cometbft/cometbft/libs/log"
	"github.com/cometbft/cometbft/mempool"
	"github.com/cometbft/cometbft/privval"
	pb "github.com/cometbft/cometbft/proto/tendermint/types"
	"github.com/cometbft/cometbft/proxy"
	sm "github.com/cometbft/cometbft/state"
	"github.com/cometbft/cometbft/store"
	"github.com/cometbft/cometbft/types"
)

var when, life = os.Args[1], os.Args[2]

// The first process dies in one of these two methods, between which the marker is written.
type blockStore struct{ *store.BlockStore }

func (s blockStore) SaveBlock(b *types.Block, parts *types.PartSet, commit *types.Commit) {
	s.BlockStore.SaveBlock(b, parts, commit)
	if life == "1" && when == "before" {
		os.Exit(0)
	}
}

type app struct{ abci.BaseApplication }

func (a app) FinalizeBlock(ctx context.Context, r *abci.RequestFinalizeBlock) (*abci.ResponseFinalizeBlock, error) {
	if life == "1" {
		os.Exit(0)
	}
	return a.BaseApplication.FinalizeBlock(ctx, r)
}

func main() {
	genesis := &types.GenesisDoc{ChainID: "test", GenesisTime: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)}
	keys := map[string]ed25519.PrivKey{}
	for i := range byte(4) {
		key := ed25519.GenPrivKeyFromSecret([]byte{i})
		keys[key.PubKey().Address().String()] = key
		genesis.Validators = append(genesis.Validators, types.GenesisValidator{PubKey: key.PubKey(), Power: 1})
	}
	must(genesis.ValidateAndComplete())

	// Start validator 3 in the same order as a node does.
	states := sm.NewStore(get(dbm.NewGoLevelDB("state", when)), sm.StoreOptions{})
	blocks := blockStore{store.NewBlockStore(get(dbm.NewGoLevelDB("blocks", when)))}
	conns := proxy.NewAppConns(proxy.NewLocalClientCreator(app{}), proxy.NopMetrics())
	must(conns.Start())
	must(consensus.NewHandshaker(states, get(states.LoadFromDBOrGenesisDoc(genesis)), blocks, genesis).Handshake(conns))
	state := get(states.Load())
	address := func(i int32) types.Address { return state.Validators.Validators[i].Address }
	key := func(i int32) ed25519.PrivKey { return keys[address(i).String()] }
	if life == "1" {
		privval.NewFilePV(key(3), when+"/key.json", when+"/signed.json").Save()
	}
	cfg := config.DefaultConfig().SetRoot(when).Consensus
	cfg.TimeoutPropose = time.Minute
	pool, evidence, bus := &mempool.NopMempool{}, sm.EmptyEvidencePool{}, types.NewEventBus()
	must(bus.Start())
	executor := sm.NewBlockExecutor(states, log.NewNopLogger(), conns.Consensus(), pool, evidence, blocks)
	cs := consensus.NewState(cfg, state, executor, blocks, pool, evidence)
	cs.SetLogger(log.NewFilter(log.NewTMLogger(os.Stderr), log.AllowError()))
	cs.SetEventBus(bus)
	cs.SetPrivValidator(privval.LoadFilePV(when+"/key.json", when+"/signed.json"))
	must(cs.Start())

	// The messages of validators 0 to 2, which propose in that order.
	height, last := state.LastBlockHeight+1, &types.Commit{}
	if height > 1 {
		last = blocks.LoadSeenCommit(height - 1)
	}
	names := map[string]string{"": "nothing"}
	block := func(name string, proposer int32) (*types.PartSet, types.BlockID) {
		b := get(state.MakeBlock(height, []types.Tx{[]byte(name)}, last, nil, address(proposer)))
		parts := get(b.MakePartSet(types.BlockPartSizeBytes))
		names[b.Hash().String()] = name
		return parts, types.BlockID{Hash: b.Hash(), PartSetHeader: parts.Header()}
	}
	propose := func(name string, round, proposer int32) types.BlockID {
		parts, id := block(name, proposer)
		p := types.NewProposal(height, round, -1, id)
		p.Signature = get(key(proposer).Sign(types.ProposalSignBytes("test", p.ToProto())))
		must(cs.SetProposal(p, "peer"))
		must(cs.AddProposalBlockPart(height, round, parts.GetPart(0), "peer"))
		return id
	}
	vote := func(kind pb.SignedMsgType, id types.BlockID, voters ...int32) {
		for _, i := range voters {
			v := &types.Vote{Type: kind, Height: height, BlockID: id, Timestamp: time.Now().UTC(), ValidatorAddress: address(i), ValidatorIndex: i}
			v.Signature = get(key(i).Sign(types.VoteSignBytes("test", v.ToProto())))
			get(cs.AddVote(v, "peer"))
		}
	}
	own := func(votes func(int32) *types.VoteSet, round int32) (name string) {
		await(func() bool { return votes(round).GetByIndex(3) != nil })
		return names[votes(round).GetByIndex(3).BlockID.Hash.String()]
	}

	votes := cs.GetRoundState().Votes
	switch life {
	case "1":
		id := propose("first", 0, 0)
		vote(pb.PrevoteType, id, 0, 1, 2)
		vote(pb.PrecommitType, id, 0, 1, 2)
		await(func() bool { return false })
	case "2":
		vote(pb.PrevoteType, propose("X", 0, 1), 0, 1)
		fmt.Println("height 2, round 0: precommits", own(votes.Precommits, 0))
	case "3":
		block("X", 1)
		fmt.Println("after the restart: locked on", names[cs.GetRoundState().LockedBlock.Hash().String()])
		// Validator 2 got X too late, and the others never got the prevote of validator 3.
		vote(pb.PrevoteType, types.BlockID{}, 2)
		vote(pb.PrecommitType, types.BlockID{}, 0, 1, 2)
		await(func() bool { return cs.GetRoundState().Round == 1 })
		propose("Y", 1, 2)
		fmt.Println("height 2, round 1: Y is proposed, prevotes", own(votes.Prevotes, 1))
	}
	must(cs.Stop())
	cs.Wait()
}

func await(condition func() bool) {
	for start := time.Now(); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Since(start) > time.Minute {
			must(os.ErrDeadlineExceeded)
		}
	}
}

func get[T any](value T, err error) T {
	must(err)
	return value
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
EOF
go mod init finding
go get github.com/cometbft/cometbft@v0.40.1
CGO_ENABLED=0 go build -mod=mod -o validator .

for when in after before; do
  echo "== dies $when the marker"
  for life in 1 2 3; do ./validator $when $life; done | tee $when.txt
done
grep -q 'precommits X' after.txt
grep -q 'prevotes X' after.txt
grep -q 'precommits X' before.txt
grep -q 'prevotes Y' before.txt
