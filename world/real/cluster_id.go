package real

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"syscall"

	"ordeal/world"
	"ordeal/world/secure"
)

// SetClusterID sets the cluster that this process's nodes belong to. From then on they do not
// communicate with nodes of other clusters, regardless of addresses. Nodes without an ID, such as
// new nodes and clients, may communicate with any cluster. An ID below 1<<32 is the lower half of
// an ID that is not yet fully known.
func (w *World) SetClusterID(id uint64) { w.clusterID.Store(id) }

// ClusterID returns the ID set by SetClusterID, or 0.
func (w *World) ClusterID() uint64 { return w.clusterID.Load() }

// IsOtherCluster reports whether id identifies a different cluster. It returns false if either ID
// is 0.
func (w *World) IsOtherCluster(id uint64) bool {
	localID := w.clusterID.Load()
	if localID == 0 || id == 0 {
		return false
	}
	if localID <= math.MaxUint32 || id <= math.MaxUint32 {
		// One ID is only partly known, so compare the lower halves.
		return uint32(localID) != uint32(id)
	}
	return localID != id
}

// otherClusterError is the error for a peer that belongs to the cluster with this ID.
type otherClusterError uint64

func (o otherClusterError) Error() string { return fmt.Sprintf("peer belongs to cluster %d", o) }

// handshakeClosesMax is the number of consecutive connections that a node may close during the
// handshake before that counts as a refusal. A node that is shutting down closes one.
const handshakeClosesMax = 3

// explainHandshakeError adds advice to a permanent handshake error and reports it to
// Config.Refused. It returns other errors unchanged.
func (l *link) explainHandshakeError(addr string, err error) error {
	w := l.set.w
	other, isOther := errors.AsType[otherClusterError](err)
	alert, isAlert := errors.AsType[*net.OpError](err)
	switch {
	case isOther:
		err = fmt.Errorf("the node at %s belongs to cluster %d, but this process belongs to cluster %d: "+
			"correct the address in the configuration, or start this node with the data of that cluster",
			addr, uint64(other), w.ClusterID())
	case errors.As(err, new(*tls.CertificateVerificationError)), errors.Is(err, secure.ErrRole):
		err = fmt.Errorf("the node at %s needs a certificate for that address, signed by this cluster's authority: %w",
			addr, err)
	case isAlert && alert.Op == "remote error":
		err = fmt.Errorf("the node at %s rejected this process's certificate, which must be unexpired, "+
			"valid for client authentication, and signed by that node's authority: %w", addr, err)
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		l.handshakeCloses++
		if l.handshakeCloses < handshakeClosesMax {
			return err
		}
		if l.acceptsOldProtocol(addr) {
			err = fmt.Errorf("the node at %s %w", addr, ErrOldProtocol)
			break
		}
		err = fmt.Errorf("the node at %s closed the connection during the handshake: "+
			"either the address is not the peer port of the configured node, or only one side uses TLS", addr)
	default:
		return err
	}
	w.reportRefusal(l.to, err)
	return err
}

// reportRefusal calls Config.Refused, if it is set.
func (w *World) reportRefusal(peer world.NodeID, err error) {
	if w.cfg.Refused != nil {
		w.cfg.Refused(peer, err)
	}
}
