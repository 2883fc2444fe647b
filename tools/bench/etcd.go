package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/adapters"
)

// etcdVersion is the release of etcd to compare with.
const etcdVersion = "v3.7.5"

// etcdSide is a cluster of three etcd processes. All calls go to the leader, which saves a hop.
type etcdSide struct {
	// processes holds the servers that have started, so that Close can clean up after a failed
	// Start.
	processes []*exec.Cmd
	// conns holds connsMax connections to the member that was the leader at the start.
	conns []*grpc.ClientConn
}

// Start implements side. etcd has one Raft group, so the scenario's regions do not apply.
func (e *etcdSide) Start(dir string, sc scenario) error {
	bin, err := e.build()
	if err != nil {
		return err
	}
	addrs, err := freeAddrs(2 * stores)
	if err != nil {
		return err
	}
	clientAddrs := addrs[:stores]
	peerAddrs := addrs[stores:]

	var members []string
	for i := range stores {
		members = append(members, fmt.Sprintf("m%d=http://%s", i, peerAddrs[i]))
	}
	for i := range stores {
		name := fmt.Sprintf("m%d", i)
		client := "http://" + clientAddrs[i]
		peer := "http://" + peerAddrs[i]
		cmd := exec.Command(bin,
			"--name", name, "--data-dir", filepath.Join(dir, name),
			"--listen-client-urls", client, "--advertise-client-urls", client,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--initial-cluster", strings.Join(members, ","), "--log-level", "error")
		if err := e.start(filepath.Join(dir, name+".log"), cmd); err != nil {
			return err
		}
	}
	// Connecting fails until the members have elected a leader.
	return retry(func() error { return e.connect(clientAddrs) })
}

// build returns the path of etcd's executable. The first call builds it from source into the user's
// cache directory.
func (e *etcdSide) build() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	cache = filepath.Join(cache, "ordeal", "bench", etcdVersion)
	bin := filepath.Join(cache, "etcd")
	if _, err := os.Stat(bin); err == nil {
		return bin, nil
	}

	etcd, err := adapters.Load("etcd")
	if err != nil {
		return "", err
	}
	programs, err := etcd.(servers.Builder).Programs(etcdVersion)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", err
	}
	return programs[servers.Server].Build(cache, false /* simulated */, os.Stderr)
}

// connect connects to the leader. It queries each member once, and returns an error if none of them
// reports that it leads.
func (e *etcdSide) connect(addrs []string) error {
	errs := []error{errors.New("no member of etcd reports that it leads")}
	for _, addr := range addrs {
		conns, err := dial(addr, connsMax)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), opTimeout)
		status, err := pb.NewMaintenanceClient(conns[0]).Status(ctx, &pb.StatusRequest{})
		cancel()
		isLeader := err == nil && status.Leader != 0 && status.Leader == status.Header.MemberId
		if isLeader {
			e.conns = conns
			return nil
		}
		closeConns(conns)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// start starts a server and writes its output to the file at logPath. The server is killed if this
// process dies.
func (e *etcdSide) start(logPath string, cmd *exec.Cmd) error {
	out, err := os.Create(logPath)
	if err != nil {
		return err
	}
	defer out.Close()
	cmd.Stdout = out
	cmd.Stderr = out
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	e.processes = append(e.processes, cmd)
	return nil
}

// Servers implements side.
func (e *etcdSide) Servers() []int {
	return xslices.Map(e.processes, func(cmd *exec.Cmd) int { return cmd.Process.Pid })
}

// RunClient implements side. Clients are assigned to the connections round-robin.
func (e *etcdSide) RunClient(i int, f func(conn) error) error {
	return f(etcdConn{kv: pb.NewKVClient(e.conns[i%len(e.conns)])})
}

// Close kills all servers. In a graceful shutdown, the last servers to stop would wait for a
// leader.
func (e *etcdSide) Close() error {
	closeConns(e.conns)
	for _, cmd := range e.processes {
		_ = cmd.Process.Kill() // the process may have exited already
		_ = cmd.Wait()         // reports the kill
	}
	return nil
}

// etcdConn is a conn and a transactor that uses etcd's gRPC API. It ignores regions.
type etcdConn struct{ kv pb.KVClient }

// Put implements conn.
func (c etcdConn) Put(_ int, key, value []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), opTimeout)
	defer cancel()
	_, err := c.kv.Put(ctx, &pb.PutRequest{Key: key, Value: value})
	return err
}

// Get implements conn with a range request, which is linearizable by default. It returns nil for an
// absent key.
func (c etcdConn) Get(_ int, key []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), opTimeout)
	defer cancel()
	resp, err := c.kv.Range(ctx, &pb.RangeRequest{Key: key})
	if err != nil || len(resp.Kvs) == 0 {
		return nil, err
	}
	return resp.Kvs[0].Value, nil
}

// Transact implements transactor. The transaction has no comparisons, so it never conflicts.
func (c etcdConn) Transact(keys [][]byte, value []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), opTimeout)
	defer cancel()
	req := &pb.TxnRequest{}
	for _, key := range keys {
		put := &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value}}
		req.Success = append(req.Success, &pb.RequestOp{Request: put})
	}
	_, err := c.kv.Txn(ctx, req)
	return err
}
