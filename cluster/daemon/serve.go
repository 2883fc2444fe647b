package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"
	"time"

	"ordeal/cluster"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/system/server"
	"ordeal/system/store"
	"ordeal/world"
	"ordeal/world/real"
)

const (
	// lookMax is how long a node may take to say how it is. Its turns are much shorter.
	lookMax = time.Second
	// headerMax and headerBytesMax bound the header of a request for monitoring.
	headerMax, headerBytesMax = 5 * time.Second, 16 << 10
	// monitorConnsMax is how many connections there may be for monitoring alone, and monitorMax how long one request may take.
	monitorConnsMax, monitorMax = 256, 10 * time.Second
	// filesKept are file descriptors that no client takes: the disk and other nodes need some.
	filesKept = 4096
)

// ViewPath is where every node serves the cluster's View, and PlacesPath its Places.
const (
	ViewPath   = "/cluster.json"
	PlacesPath = "/places.json"
	heatPath   = "/heat.json"
	doctorPath = "/doctor.json"
	// hereQuery asks for no other node's view.
	hereQuery = "?here=1"
)

// serve listens for clients, people and monitoring, until stop is called.
func (n *node) serve() (stop func(), err error) {
	cfg := server.Config{World: n.part.World, Node: n.id(), HTTP: n.pages(), Identity: n.identity, Insecure: n.Insecure,
		ConnsMax: clientsMax(), Members: n.pdMembersForClients}
	if n.Role == Store {
		cfg.IsStore, cfg.Answered = true, n.counts.call
	}
	s, err := server.New(cfg)
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", n.Clients)
	if err != nil {
		return nil, fmt.Errorf("listen for clients: %w", err)
	}
	go func() {
		if err := s.Serve(l); err != nil {
			n.log.Error("no longer listens for clients", "error", err)
		}
	}()
	if n.Monitor == "" {
		return s.Stop, nil
	}
	plain, err := net.Listen("tcp", n.Monitor)
	if err != nil {
		s.Stop()
		return nil, fmt.Errorf("listen for monitoring: %w", err)
	}
	mux := http.NewServeMux()
	n.monitoring(mux)
	web := &http.Server{Handler: mux, ReadHeaderTimeout: headerMax, ReadTimeout: monitorMax, WriteTimeout: monitorMax,
		MaxHeaderBytes: headerBytesMax, IdleTimeout: time.Minute}
	go func() { _ = web.Serve(real.LimitListener(plain, monitorConnsMax)) }() // it ends when it is closed
	return func() { s.Stop(); web.Close() }, nil
}

// clientsMax is how many connections clients may have, as far as the process may open as many files.
func clientsMax() int {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return server.ConnsMaxDefault
	}
	most := max(files.Cur, filesKept) - filesKept
	return int(min(max(most, files.Cur/2, 1), server.ConnsMaxDefault))
}

// monitoring adds the pages that tell nothing of the data.
func (n *node) monitoring(mux *http.ServeMux) {
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, r *http.Request) { answer(w, n.healthy(r.Context())) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) { answer(w, n.ready(r.Context())) })
	mux.Handle("GET /metrics", n.metrics())
}

// pages are what people and monitoring see.
func (n *node) pages() http.Handler {
	mux := http.NewServeMux()
	n.monitoring(mux)
	mux.HandleFunc("GET "+PlacesPath, func(w http.ResponseWriter, _ *http.Request) {
		places := *n.places.Load()
		places.Cluster = n.part.World.ClusterID()
		tellJSON(w, places)
	})
	mux.HandleFunc("GET "+ViewPath, fromLeader(n.view))
	mux.HandleFunc("GET "+heatPath, fromLeader(n.heatMap))
	mux.HandleFunc("GET "+doctorPath, func(w http.ResponseWriter, r *http.Request) {
		found, _ := n.asker.Diagnose(r.Context(), *n.places.Load(), nil) // reads would keep regions from hibernating
		tellJSON(w, append([]string{}, found...))
	})
	mux.HandleFunc("GET /{$}", servePage)
	return mux
}

// fromLeader serves what PD's leader has. get may ask other nodes, unless the request comes from one.
func fromLeader[T any](get func(ctx context.Context, others bool) (*T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := get(r.Context(), r.URL.RawQuery == "")
		if err != nil {
			answer(w, err)
			return
		}
		tellJSON(w, v)
	}
}

func tellJSON(w http.ResponseWriter, what any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(what) // whoever has gone needs no answer
}

// answer says ok, or why not.
func answer(w http.ResponseWriter, err error) {
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

// healthy says whether the node still works. One that does not is best started again.
func (n *node) healthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lookMax)
	defer cancel()
	if n.part.Look(ctx, func(*store.Store, *pd.Member) {}) != nil {
		return fmt.Errorf("nothing was done for %v: the disk may stand still, or the machine has too much to do", lookMax)
	}
	return nil
}

// ready says whether the node does its part for clients, so that another one may be stopped.
func (n *node) ready(ctx context.Context) error {
	if n.stopping.Load() {
		return errors.New("about to stop")
	}
	ctx, cancel := context.WithTimeout(ctx, lookMax)
	defer cancel()
	var why error
	err := n.part.Look(ctx, func(s *store.Store, m *pd.Member) {
		if s == nil {
			why = votes(m, n.id())
			return
		}
		for _, v := range s.Peers() {
			if !v.Initialised || v.Leads == 0 && !v.Leader {
				why = fmt.Errorf("region %d has no leader that this store knows of", v.Region.GetId())
				return
			}
		}
	})
	if err != nil {
		return n.healthy(ctx)
	}
	if why != nil {
		return why
	}
	return n.pdLeads(ctx)
}

// pdLeads says whether PD has a leader.
func (n *node) pdLeads(ctx context.Context) error {
	got := make(chan error, 1)
	n.part.World.Go(cluster.ProbeNode, "ready", func(p world.Proc) {
		c := n.client(p, kvclient.Options{CallTimeout: lookMax / 2, OpTimeout: lookMax})
		_, err := c.Stores()
		got <- err
	})
	select {
	case err := <-got:
		return err
	case <-ctx.Done():
		return errors.New("the placement driver has no leader that answers")
	}
}

var errNotLeader = errors.New("this node does not lead the placement driver")

// view is the cluster as PD's leader sees it. If that is another node, it is asked, if others says so.
func (n *node) view(ctx context.Context, others bool) (*View, error) {
	var v *View
	look, cancel := context.WithTimeout(ctx, lookMax)
	defer cancel()
	_ = n.part.Look(look, func(_ *store.Store, m *pd.Member) {
		if m != nil && m.Term() > 0 {
			v = n.viewOf(m)
		}
	})
	if v != nil {
		v.Leader, v.Replicas = n.name(), n.Replicas
		return v, nil
	}
	if !others {
		return nil, errNotLeader
	}
	return n.asker.View(ctx, n.places.Load().PD, hereQuery)
}
