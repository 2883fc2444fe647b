//go:build !linux

package network

import "errors"

// New returns an error on this platform.
func New(Options) (Network, error) {
	return nil, errors.New("testing real processes requires Linux: use a container or a virtual machine")
}
