package daemon

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"

	"ordeal/internal/secure"
	"ordeal/internal/xslices"
	"ordeal/world/real"
)

// Certificates holds the paths of the TLS files with which nodes and clients authenticate each
// other.
type Certificates struct{ secure.Files }

// Register adds the flags for the TLS files to fs.
func (c *Certificates) Register(fs *flag.FlagSet) {
	fs.StringVar(&c.Authority, "authority", "", "`file` with the certificate of the CA dedicated to this cluster; "+
		"enables mutual TLS on all connections")
	fs.StringVar(&c.Cert, "cert", "", "`file` with the TLS certificate; its organizational unit (OU) must be node, "+
		"or administer for ctl")
	fs.StringVar(&c.Key, "key", "", "`file` with the TLS private key; all three files are reloaded when they change")
}

// Identity loads the TLS files. It returns nil if none is set, and an error if only some are.
func (c *Certificates) Identity() (*secure.Identity, error) {
	switch {
	case c.Files == secure.Files{}:
		return nil, nil
	case c.Authority == "" || c.Cert == "" || c.Key == "":
		return nil, errors.New("TLS: set all of -authority, -cert and -key, or none")
	}
	return secure.Open(c.Files)
}

// WorldConfig returns a world configuration that encrypts traffic between nodes if id is not nil.
func WorldConfig(id *secure.Identity) (c real.Config) {
	if id != nil {
		c.Accept, c.Dial = id.PeerConfigs()
	}
	return c
}

// allowedHost matches an element of -allowed-hosts.
var allowedHost = regexp.MustCompile(`^(\*\.)?[\w-]+(\.[\w-]+)*\.?$`)

// CheckAllowedHost returns an error if an element of -allowed-hosts could never match.
func CheckAllowedHost(name string) error {
	if !allowedHost.MatchString(name) {
		return fmt.Errorf("allowed-hosts: %q: want NAME or *.DOMAIN, without a scheme or port", name)
	}
	return nil
}

// checkAllowedHosts returns an error for each element of -allowed-hosts that could never match.
func (s *Settings) checkAllowedHosts() error {
	return errors.Join(xslices.Map(s.AllowedHosts, CheckAllowedHost)...)
}

// hostNames returns the names by which unencrypted HTTP requests may address the node: those in
// -allowed-hosts, those in the settings for its own addresses, and the name of the machine.
// Other names are refused, so that a web page cannot reach the node through DNS rebinding.
func (s *Settings) hostNames() []string {
	addrs := []string{s.Listen, s.Advertise, s.Clients, s.AdvertiseClients, s.Monitor}
	topology := s.configuredTopology()
	sameRole := topology.Stores
	if s.Role == RolePD {
		sameRole = topology.PD
	}
	for _, at := range sameRole {
		if at.ID == s.ID {
			addrs = append(addrs, at.Peers, at.Clients)
		}
	}
	names := slices.Clone(s.AllowedHosts)
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
			names = append(names, host)
		}
	}
	if machine, err := os.Hostname(); err == nil {
		names = append(names, machine)
	}
	return names
}
