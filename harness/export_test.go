package harness

// NodeOfClient lets the external tests find the node of a client.
var NodeOfClient = nodeOfClient

// NodeFilesBytesMax bounds the files of nodes that a failed run keeps.
const NodeFilesBytesMax = nodeFilesBytesMax
