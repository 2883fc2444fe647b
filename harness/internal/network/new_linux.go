package network

// NewNamespaces returns a network with a namespace for each node. It must be called in a sandbox
// that has namespaces.
func NewNamespaces() (Network, error) { return newNamespaces(true /* bridge */) }

// NewProxies returns a network of proxies, which needs no namespaces or privileges.
func NewProxies() (Network, error) { return newProxies() }
