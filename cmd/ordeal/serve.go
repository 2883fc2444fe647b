package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"ordeal/cluster/daemon"
	"ordeal/cmd/internal/serve"
	"ordeal/harness/runs"
)

const (
	// serveAddr is the default listen address, which is reachable only from this machine.
	serveAddr = "127.0.0.1:7474"
	// readHeaderTimeout is the timeout for reading a request header.
	readHeaderTimeout = 10 * time.Second
	// shutdownGrace is how long responses in flight may take after a signal.
	shutdownGrace = 2 * time.Second
)

// serveCommand is `ordeal serve`. The server has neither TLS nor authentication, so any client that
// can reach -listen can read the runs.
var serveCommand = subcommand{
	name:  "serve",
	args:  "[DIR]",
	short: "Browse the reports of the runs in a directory, which is out by default",
	examples: `  ordeal serve
  ordeal serve -listen=127.0.0.1:0 nightly/out`,
	flags: func(fs *flag.FlagSet) action {
		addr := fs.String("listen", serveAddr, "`address` to listen on; port 0 picks a free port")
		allowedHosts := fs.String("allowed-hosts", "", "comma-separated host `names`, as NAME or *.DOMAIN, that "+
			"requests may use in addition to IP addresses, localhost, the machine's name and the name in -listen")
		return func(ctx context.Context, args []string) error {
			dir := runs.DefaultOut
			if len(args) > 0 {
				var err error
				dir, err = oneArgument("serve", "a directory containing runs", args)
				if err != nil {
					return err
				}
			}
			hostNames, err := serveHostNames(*addr, *allowedHosts)
			if err != nil {
				return err
			}
			return serveRuns(ctx, dir, *addr, hostNames)
		}
	},
}

// serveHostNames returns the names by which requests may address the server, given the values of
// -listen and -allowed-hosts. Like a node, the server also accepts the name of its machine.
func serveHostNames(addr, allowedHosts string) ([]string, error) {
	names := strings.Fields(strings.ReplaceAll(allowedHosts, ",", " "))
	for _, name := range names {
		if err := daemon.CheckAllowedHost(name); err != nil {
			return nil, runs.Usagef("%v", err)
		}
	}
	// A malformed address is reported by the attempt to listen on it.
	if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
		names = append(names, host)
	}
	if machine, err := os.Hostname(); err == nil {
		names = append(names, machine)
	}
	return names, nil
}

// serveRuns serves the runs in dir until ctx ends. It prints the address first, since addr may have
// port 0.
func serveRuns(ctx context.Context, dir, addr string, hostNames []string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return runs.Usagef("open directory %s: %v; want a directory of runs, such as out", dir, err)
	}
	defer root.Close()
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return runs.Usagef("-listen=%s: %v; want an address and a free port, such as %s", addr, err, serveAddr)
	}
	fmt.Printf("serving runs in %s at http://%s\n", dir, listener.Addr())

	server := &http.Server{Handler: serve.Handler(root, hostNames), ReadHeaderTimeout: readHeaderTimeout}
	stopped := make(chan struct{})
	context.AfterFunc(ctx, func() {
		defer close(stopped)
		graceCtx, cancel := context.WithTimeout(context.Background(), shutdownGrace)
		defer cancel()
		_ = server.Shutdown(graceCtx) // responses still in flight after the grace period are dropped
	})
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return asFailure(err)
	}
	<-stopped // Serve returns as soon as the shutdown begins
	return nil
}
