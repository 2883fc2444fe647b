package daemon

import (
	"errors"
	"flag"

	"ordeal/world/real"
	"ordeal/world/secure"
)

// Certificates holds the paths of the TLS files with which nodes and clients authenticate each
// other.
type Certificates struct{ secure.Files }

// Register adds the flags for the TLS files to fs.
func (c *Certificates) Register(fs *flag.FlagSet) {
	fs.StringVar(&c.Authority, "authority", "", "`file` with the certificate that signs those of this cluster, and of nobody "+
		"else. With it, everything is encrypted, and both ends of a connection have to show a certificate")
	fs.StringVar(&c.Cert, "cert", "", "`file` with the certificate to show, whose organizational unit (OU) is node; "+
		"for ctl it may be administer")
	fs.StringVar(&c.Key, "key", "", "`file` with its key. All three are read again when they change")
}

// Identity loads the TLS files. It returns nil if none is set, and an error if only some are.
func (c *Certificates) Identity() (*secure.Identity, error) {
	switch {
	case c.Files == secure.Files{}:
		return nil, nil
	case c.Authority == "" || c.Cert == "" || c.Key == "":
		return nil, errors.New("authority, cert and key: want all three, or none")
	}
	return secure.Open(c.Files)
}

// World returns a world configuration that encrypts traffic between nodes if id is not nil.
func World(id *secure.Identity) (c real.Config) {
	if id != nil {
		c.Accept, c.Dial = id.Nodes()
	}
	return c
}
