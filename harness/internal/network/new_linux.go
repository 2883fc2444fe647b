package network

// New creates a network. Unless o.Proxies is set, it must be called in a sandbox that has
// namespaces.
func New(o Options) (Network, error) {
	if o.Proxies {
		return newProxies()
	}
	return newNamespaces(o.Nodes, true)
}
