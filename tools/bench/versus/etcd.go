package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"ordeal/cluster/daemon/local"
	"ordeal/internal/load"
	"ordeal/internal/xslices"
)

const (
	// etcdVersion is the release of etcd to compare with.
	etcdVersion = "v3.7.5"
	etcdMembers = 3
)

// buildEtcd returns a directory with the executables server and etcdutl. The first call builds them.
func buildEtcd() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "ordeal", "versus", etcdVersion)
	if _, err := os.Stat(filepath.Join(dir, "etcdutl")); err == nil {
		return dir, nil
	}
	progress("building etcd %s", etcdVersion)
	// The modules of etcd have replace directives, which go install refuses.
	module := fmt.Sprintf("module etcd\nrequire go.etcd.io/etcd/server/v3 %s\nrequire go.etcd.io/etcd/etcdutl/v3 %[1]s\n",
		etcdVersion)
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(dir+"/go.mod", []byte(module), 0o644)); err != nil {
		return "", err
	}
	return dir, execute(dir, "go", "build", "-mod=mod", "-o", "./", "go.etcd.io/etcd/server/v3", "go.etcd.io/etcd/etcdutl/v3")
}

// etcdMember is one process of etcd.
type etcdMember struct {
	name, clientAddr, peerAddr string
	// cmd and conn are nil while the member is stopped.
	cmd  *exec.Cmd
	conn *grpc.ClientConn
}

// etcdCluster sends all calls to its leader, which saves a hop.
type etcdCluster struct {
	bin, dir string
	members  []*etcdMember
}

// chooseAddresses creates the members, unless they exist.
func (c *etcdCluster) chooseAddresses() error {
	for i := len(c.members); i < etcdMembers; i++ {
		clientAddr, clientErr := local.ReservePort(0)
		peerAddr, peerErr := local.ReservePort(0)
		if err := errors.Join(clientErr, peerErr); err != nil {
			return err
		}
		c.members = append(c.members, &etcdMember{name: fmt.Sprint("m", i), clientAddr: clientAddr, peerAddr: peerAddr})
	}
	return nil
}

// identityFlags returns the flags that a start and a restore of a member share.
func (c *etcdCluster) identityFlags(m *etcdMember) []string {
	all := xslices.Map(c.members, func(m *etcdMember) string { return m.name + "=http://" + m.peerAddr })
	return []string{
		"--name", m.name, "--data-dir", filepath.Join(c.dir, m.name),
		"--initial-advertise-peer-urls", "http://" + m.peerAddr, "--initial-cluster", strings.Join(all, ","),
	}
}

func (c *etcdCluster) start(context.Context) (err error) {
	if err := c.chooseAddresses(); err != nil {
		return err
	}
	for _, m := range c.members {
		url := "http://" + m.clientAddr
		cmd := exec.Command(filepath.Join(c.bin, "server"), append(c.identityFlags(m), "--log-level", "fatal",
			"--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", "http://"+m.peerAddr)...)
		cmd.Stderr = os.Stderr
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if m.conn, err = m.dial(); err != nil {
			return err
		}
		if err := cmd.Start(); err != nil {
			return err
		}
		m.cmd = cmd
	}
	return nil
}

func (m *etcdMember) dial() (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+m.clientAddr,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: retryPause, MaxDelay: retryPause},
			MinConnectTimeout: retryTimeout,
		}))
}

// findLeader waits until a running member reports that it leads.
func (c *etcdCluster) findLeader(ctx context.Context) (leader *etcdMember, err error) {
	err = retry(ctx, func(ctx context.Context) error {
		for _, m := range c.running() {
			status, err := pb.NewMaintenanceClient(m.conn).Status(ctx, &pb.StatusRequest{})
			if err == nil && status.Leader == status.Header.MemberId {
				leader = m
				return nil
			}
		}
		return errors.New("etcd has no leader")
	})
	return leader, err
}

func (c *etcdCluster) running() []*etcdMember {
	return xslices.Filter(c.members, func(m *etcdMember) bool { return m.cmd != nil })
}

func (c *etcdCluster) prepare(context.Context) error { return nil }

func (c *etcdCluster) connect(ctx context.Context, _ library) (client, error) {
	leader, err := c.findLeader(ctx)
	if err != nil {
		return nil, err
	}
	return etcdClient{pb.NewKVClient(leader.conn)}, nil
}

func (c *etcdCluster) connectAnew(ctx context.Context) (client, io.Closer, error) {
	leader, err := c.findLeader(ctx)
	if err != nil {
		return nil, nil, err
	}
	conn, err := leader.dial()
	return etcdClient{pb.NewKVClient(conn)}, conn, err
}

func (c *etcdCluster) checkRegions(context.Context) error { return nil }

func (c *etcdCluster) pids() []int {
	return xslices.Map(c.running(), func(m *etcdMember) int { return m.cmd.Process.Pid })
}

func (m *etcdMember) kill() {
	_ = m.cmd.Process.Kill() // it may have exited already
	_ = m.cmd.Wait()         // reports the kill
	_ = m.conn.Close()
	m.cmd, m.conn = nil, nil
}

func (c *etcdCluster) killLeader(ctx context.Context) error {
	leader, err := c.findLeader(ctx)
	if err == nil {
		leader.kill()
	}
	return err
}

func (c *etcdCluster) kill() {
	for _, m := range c.running() {
		m.kill()
	}
}

// backUp does the work of `etcdctl snapshot save`.
func (c *etcdCluster) backUp(ctx context.Context, path string) error {
	leader, err := c.findLeader(ctx)
	if err != nil {
		return err
	}
	stream, err := pb.NewMaintenanceClient(leader.conn).Snapshot(ctx, &pb.SnapshotRequest{})
	if err != nil {
		return err
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return f.Sync()
		}
		if err != nil {
			return err
		}
		if _, err := f.Write(part.Blob); err != nil {
			return err
		}
	}
}

func (c *etcdCluster) restore(ctx context.Context, path string) error {
	if err := c.chooseAddresses(); err != nil {
		return err
	}
	err := load.Parallel(ctx, etcdMembers, func(_ context.Context, i int) error {
		args := append([]string{"snapshot", "restore", path}, c.identityFlags(c.members[i])...)
		return execute("", filepath.Join(c.bin, "etcdutl"), args...)
	})
	if err != nil {
		return err
	}
	return c.start(ctx)
}
