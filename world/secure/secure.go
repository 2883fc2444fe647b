// Package secure lets the processes of a cluster and its clients know each other by certificates, in both directions.
//
// One authority signs the certificates of one cluster and of nobody else, so that who shows a certificate of another
// authority is not talked to. What the holder may do is in the certificate, as its organizational unit (OU): read,
// write, administer, or node for the cluster's own processes. Files are read again when they have changed, so that
// certificates can be renewed while everything runs.
package secure

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// Role is what the holder of a certificate may do. Each includes those before it.
type Role int

// The roles. Node is for processes of the cluster.
const (
	None Role = iota
	Read
	Write
	Administer
	Node
)

var names = map[string]Role{"read": Read, "write": Write, "administer": Administer, "node": Node}

func (r Role) String() string {
	for name, role := range names {
		if role == r {
			return name
		}
	}
	return "none"
}

// RoleOf is the highest role in the certificate that the other end has shown.
func RoleOf(state *tls.ConnectionState) Role {
	if state == nil || len(state.VerifiedChains) == 0 {
		return None
	}
	return roleIn(state.PeerCertificates[0])
}

func roleIn(cert *x509.Certificate) Role {
	best := None
	for _, unit := range cert.Subject.OrganizationalUnit {
		best = max(best, names[unit])
	}
	return best
}

// Files are in PEM form.
type Files struct {
	// Authority is the certificate that signs those of the cluster and its clients. Cert and Key are one's own.
	Authority, Cert, Key string
}

// lookEvery is how often the files are looked at, if somebody connects.
const lookEvery = time.Second

// Identity is a certificate and the authority that others must have theirs from.
type Identity struct {
	files Files

	mu     sync.Mutex
	looked time.Time
	stamp  [3]time.Time
	cert   *tls.Certificate
	pool   *x509.CertPool
}

// Open reads the files.
func Open(f Files) (*Identity, error) {
	i := &Identity{files: f}
	return i, i.load()
}

// load reads the files if they have changed.
func (i *Identity) load() error {
	var stamp [3]time.Time
	for n, path := range []string{i.files.Authority, i.files.Cert, i.files.Key} {
		info, err := os.Stat(path)
		if err != nil {
			return fmt.Errorf("certificates: %w", err)
		}
		stamp[n] = info.ModTime()
	}
	if i.cert != nil && stamp == i.stamp {
		return nil
	}
	cert, err := tls.LoadX509KeyPair(i.files.Cert, i.files.Key)
	if err != nil {
		return fmt.Errorf("certificates: %s with %s: %w", i.files.Cert, i.files.Key, err)
	}
	authority, err := os.ReadFile(i.files.Authority)
	if err != nil {
		return fmt.Errorf("certificates: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(authority) {
		return fmt.Errorf("certificates: %s has no certificate in PEM form", i.files.Authority)
	}
	i.cert, i.pool, i.stamp = &cert, pool, stamp
	return nil
}

// current returns what is in the files. If they can't be used, as in the middle of a change, it goes on with what was
// there before.
func (i *Identity) current() (*tls.Certificate, *x509.CertPool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if now := time.Now(); now.Sub(i.looked) >= lookEvery {
		i.looked = now
		_ = i.load()
	}
	return i.cert, i.pool
}

// Server is for who accepts connections. HTTP/1 comes first, so that browsers speak it and gRPC has HTTP/2 for itself.
func (i *Identity) Server() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			cert, pool := i.current()
			return &tls.Config{
				MinVersion: tls.VersionTLS13, NextProtos: []string{"http/1.1", "h2"},
				Certificates: []tls.Certificate{*cert}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: pool,
			}, nil
		},
	}
}

// Client is for who connects. The server's certificate must have the name or the IP address that it is called by. A
// connection that is opened later needs a new Client, as the files may have changed.
func (i *Identity) Client() *tls.Config {
	_, pool := i.current()
	return &tls.Config{
		MinVersion: tls.VersionTLS13, RootCAs: pool,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			cert, _ := i.current()
			return cert, nil
		},
	}
}

// Role is that of the own certificate.
func (i *Identity) Role() Role {
	cert, _ := i.current()
	return roleIn(cert.Leaf)
}

// ErrRole says that the other end of a connection has a certificate with too low a role.
var ErrRole = errors.New("wrong role")

// Nodes is for the port at which the processes of a cluster talk to each other. Only nodes listen there. Administrators may
// connect as well, to make calls.
func (i *Identity) Nodes() (accept *tls.Config, dial func() *tls.Config) {
	accept = i.Server()
	configFor := accept.GetConfigForClient
	accept.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config, err := configFor(hello)
		if err == nil {
			config.VerifyConnection = atLeast(Administer)
		}
		return config, err
	}
	return accept, func() *tls.Config {
		config := i.Client()
		config.VerifyConnection = atLeast(Node)
		return config
	}
}

func atLeast(want Role) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		if role := roleIn(state.PeerCertificates[0]); role < want {
			return fmt.Errorf("%w: the other end has the role %s, want %s", ErrRole, role, want)
		}
		return nil
	}
}
