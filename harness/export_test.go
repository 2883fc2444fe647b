package harness

// NodeOfClient lets the external tests find the node of a client.
var NodeOfClient = nodeOfClient
