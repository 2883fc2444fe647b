//go:build !linux

package network

import "errors"

// NewNamespaces returns an error on this platform.
func NewNamespaces() (Network, error) { return nil, errors.ErrUnsupported }

// NewProxies returns an error on this platform.
func NewProxies() (Network, error) { return nil, errors.ErrUnsupported }
