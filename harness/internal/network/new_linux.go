package network

// New joins nodes and clients. Without Proxies it must be called in a cell that has namespaces.
func New(o Options) (Network, error) {
	if o.Proxies {
		return newProxies()
	}
	return newNamespaces(o.Nodes, true)
}
