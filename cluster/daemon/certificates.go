package daemon

import (
	"errors"
	"flag"

	"ordeal/world/real"
	"ordeal/world/secure"
)

// Certificates are the files by which the nodes of a cluster, and those who ask them, know each other.
type Certificates struct{ secure.Files }

// Register adds the settings for the files to fs.
func (c *Certificates) Register(fs *flag.FlagSet) {
	fs.StringVar(&c.Authority, "authority", "", "`file` with the certificate that signs those of this cluster, and of nobody "+
		"else. With it, everything is encrypted, and both ends of a connection have to show a certificate")
	fs.StringVar(&c.Cert, "cert", "", "`file` with the certificate to show, whose organizational unit (OU) is node; "+
		"for ctl it may be administer")
	fs.StringVar(&c.Key, "key", "", "`file` with its key. All three are read again when they change")
}

// Identity reads the files. It is nil if there are none.
func (c *Certificates) Identity() (*secure.Identity, error) {
	switch {
	case c.Files == secure.Files{}:
		return nil, nil
	case c.Authority == "" || c.Cert == "" || c.Key == "":
		return nil, errors.New("authority, cert and key: want all three, or none")
	}
	return secure.Open(c.Files)
}

// World encrypts what nodes say to each other, if there is an identity.
func World(id *secure.Identity) (c real.Config) {
	if id != nil {
		c.Accept, c.Dial = id.Nodes()
	}
	return c
}
