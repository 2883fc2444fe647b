package daemon

import (
	"errors"
	"flag"

	"ordeal/internal/secure"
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
