package redis

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/gomodule/redigo/redis"

	"ordeal/servers/adapters/spec"
	"ordeal/workloads"
)

// redirectsMax bounds the redirects that one request follows. Nodes that disagree about the owner of a
// slot redirect in a cycle.
const redirectsMax = 5

// slotCount is the number of hash slots in Redis Cluster.
const slotCount = 16384

// slotOf returns the hash slot of a key.
func slotOf(key string) int { return int(spec.CRC16(key)) % slotCount }

// router sends each request to the server that has its key, by following the redirects of Redis Cluster.
// Other servers send none, and receive all requests through home.
type router struct {
	// home is the link for the slots whose owners are unknown.
	home *link
	// links holds the links to the servers that redirects have named, by address.
	links map[string]*link
	// owners holds the links of the slots for which a server has replied MOVED.
	owners map[int]*link
	// first and last are the links of the latest request before and after its redirects.
	first, last *link
}

func newRouter(home *link) *router {
	return &router{home: home, links: map[string]*link{}, owners: map[int]*link{}, first: home, last: home}
}

// close closes all connections.
func (r *router) close() {
	r.home.close()
	for _, l := range r.links {
		l.close()
	}
}

// follow calls attempt with the link to the server of key, and again after each redirect. It returns the
// last error. An attempt is repeated only if its error wraps workloads.ErrNoEffect, because a redirect
// rejects one command, and not the earlier ones.
func (r *router) follow(key string, attempt func(*link) error) error {
	slot := slotOf(key)
	l := cmp.Or(r.owners[slot], r.home)
	r.first = l
	for redirects := 0; ; redirects++ {
		r.last = l
		err := attempt(l)
		l.asking = false
		code, addr := parseRedirect(err)
		if code == "" || redirects == redirectsMax {
			if err != nil && l.conn == nil {
				delete(r.owners, slot) // the server may have been replaced
			}
			return err
		}

		l = r.linkTo(addr)
		// ASK holds for one request: the key has moved or is new, but the slot has not changed owners.
		l.asking = code == "ASK"
		if !l.asking {
			r.owners[slot] = l
		}
	}
}

// linkTo returns the link to a server.
func (r *router) linkTo(addr string) *link {
	if addr == r.home.addr {
		return r.home
	}
	if r.links[addr] == nil {
		r.links[addr] = &link{addr: addr}
	}
	return r.links[addr]
}

// parseRedirect returns the code and the address of a reply such as "MOVED 3999 10.0.0.2:6379". The code
// is "" for any other error, and for one that may have had an effect.
func parseRedirect(err error) (code, addr string) {
	reply, _ := errors.AsType[redis.Error](err)
	words := strings.Fields(string(reply))
	if len(words) != 3 || (words[0] != "MOVED" && words[0] != "ASK") || !errors.Is(err, workloads.ErrNoEffect) {
		return "", ""
	}
	return words[0], words[2]
}

// do sends a command to the server of key, and returns its reply as link.do does.
func (r *router) do(ctx context.Context, key string, args ...any) (reply any, err error) {
	err = r.follow(key, func(l *link) (err error) {
		reply, err = l.do(ctx, args...)
		return err
	})
	return reply, err
}

// eval runs a script on keys of one slot, and returns its reply as do does.
func (r *router) eval(ctx context.Context, script string, keys []string, args ...any) (any, error) {
	command := redis.Args{"EVAL", script, len(keys)}.AddFlat(keys).Add(args...)
	return r.do(ctx, keys[0], command...)
}
