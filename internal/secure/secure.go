// Package secure provides mutual TLS authentication between the processes of a cluster and its
// clients.
//
// Each cluster has its own certificate authority, and certificates from any other authority are
// rejected. A certificate's organizational unit (OU) specifies its holder's role: read, write,
// administer, or node for the cluster's own processes. The files are reloaded when they change, so
// certificates can be rotated without a restart.
package secure

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

// Role is the permission level of a certificate's holder. Each role includes all lower ones.
type Role int

// Roles, in increasing order of privilege. Node is for the cluster's own processes.
const (
	None Role = iota
	Read
	Write
	Administer
	Node
)

// roleNames holds the organizational unit that grants each role.
var roleNames = []string{None: "none", Read: "read", Write: "write", Administer: "administer", Node: "node"}

// String returns the name of the role, as it appears in certificates.
func (r Role) String() string { return roleNames[r] }

// RoleOf returns the highest role in the peer's certificate, or None if there is no verified
// certificate.
func RoleOf(state *tls.ConnectionState) Role {
	if state == nil || len(state.VerifiedChains) == 0 {
		return None
	}
	return certRole(state.PeerCertificates[0])
}

// certRole returns the highest role that a certificate names, ignoring other organizational units.
// It does not verify the certificate.
func certRole(cert *x509.Certificate) Role {
	best := None
	for _, unit := range cert.Subject.OrganizationalUnit {
		// An unknown unit has index -1, which is below None.
		best = max(best, Role(slices.Index(roleNames, unit)))
	}
	return best
}

// Files holds the paths of PEM files.
type Files struct {
	// Authority is the CA certificate of the cluster and its clients.
	Authority string
	// Cert is this process's certificate.
	Cert string
	// Key is the private key of Cert.
	Key string
}

// reloadInterval is the minimum interval between checks for changed files. Checks happen only on
// new connections.
const reloadInterval = time.Second

// Identity holds this process's certificate and the authority against which it verifies peers. It
// is safe for concurrent use.
type Identity struct {
	files Files

	// mu guards the following fields.
	mu sync.Mutex
	// lastChecked is when the files were last checked for changes.
	lastChecked time.Time
	// modTimes holds the modification times of the files from which cert and pool were loaded.
	modTimes [3]time.Time
	cert     *tls.Certificate
	pool     *x509.CertPool
}

// Open loads an Identity from the files.
func Open(f Files) (*Identity, error) {
	i := &Identity{files: f}
	return i, i.load()
}

// load reads the files if they have changed. After an error, i is unchanged. The caller must hold
// i.mu, unless i is not shared yet.
func (i *Identity) load() error {
	var modTimes [3]time.Time
	for n, path := range []string{i.files.Authority, i.files.Cert, i.files.Key} {
		info, err := os.Stat(path)
		if err != nil {
			return fmt.Errorf("load certificates: %w", err)
		}
		modTimes[n] = info.ModTime()
	}
	if i.cert != nil && modTimes == i.modTimes {
		return nil
	}
	cert, err := tls.LoadX509KeyPair(i.files.Cert, i.files.Key)
	if err != nil {
		return fmt.Errorf("load certificates: %s with key %s: %w", i.files.Cert, i.files.Key, err)
	}
	authority, err := os.ReadFile(i.files.Authority)
	if err != nil {
		return fmt.Errorf("load certificates: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(authority) {
		return fmt.Errorf("load certificates: %s contains no PEM certificate", i.files.Authority)
	}
	i.cert = &cert
	i.pool = pool
	i.modTimes = modTimes
	return nil
}

// reloadIfDue returns the current certificate and CA pool. If the files are unusable, for example
// during a rotation, it keeps the previous ones.
func (i *Identity) reloadIfDue() (*tls.Certificate, *x509.CertPool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if now := time.Now(); now.Sub(i.lastChecked) >= reloadInterval {
		i.lastChecked = now
		_ = i.load() // the files may be half replaced; the next check tries again
	}
	return i.cert, i.pool
}

// Server returns a TLS configuration for accepting connections. It prefers HTTP/1.1, so that
// browsers use that and only gRPC uses HTTP/2.
func (i *Identity) Server() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			cert, pool := i.reloadIfDue()
			return &tls.Config{
				MinVersion:   tls.VersionTLS13,
				NextProtos:   []string{"http/1.1", "h2"},
				Certificates: []tls.Certificate{*cert},
				ClientAuth:   tls.RequireAndVerifyClientCert,
				ClientCAs:    pool,
			}, nil
		},
	}
}

// Client returns a TLS configuration for dialing. The server's certificate must cover the dialed
// name or IP address. Call Client for each new connection, since the files may have changed.
func (i *Identity) Client() *tls.Config {
	_, pool := i.reloadIfDue()
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		RootCAs:    pool,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			cert, _ := i.reloadIfDue()
			return cert, nil
		},
	}
}

// Role returns the role in this process's certificate.
func (i *Identity) Role() Role {
	cert, _ := i.reloadIfDue()
	return certRole(cert.Leaf)
}

// ErrRole indicates that the peer's certificate has an insufficient role.
var ErrRole = errors.New("wrong role")

// PeerConfigs returns the TLS configurations for the peer port of a cluster. The listening side
// must have the Node role. The dialing side must have at least Administer, so that administrators
// can make calls.
func (i *Identity) PeerConfigs() (accept *tls.Config, dial func() *tls.Config) {
	accept = i.Server()
	configFor := accept.GetConfigForClient
	accept.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config, err := configFor(hello)
		if err != nil {
			return nil, err
		}
		config.VerifyConnection = requireRole(Administer)
		return config, nil
	}
	dial = func() *tls.Config {
		config := i.Client()
		config.VerifyConnection = requireRole(Node)
		return config
	}
	return accept, dial
}

// requireRole returns a check for tls.Config.VerifyConnection, which runs after the peer's
// certificate has been verified. Its error wraps ErrRole.
func requireRole(want Role) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		if role := certRole(state.PeerCertificates[0]); role < want {
			return fmt.Errorf("%w: peer has role %s, want %s", ErrRole, role, want)
		}
		return nil
	}
}
