package daemon

import (
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
)

// allowedHost matches an element of -allowed-hosts.
var allowedHost = regexp.MustCompile(`^(\*\.)?[\w-]+(\.[\w-]+)*\.?$`)

// CheckAllowedHost returns an error if an element of -allowed-hosts could never match.
func CheckAllowedHost(name string) error {
	if !allowedHost.MatchString(name) {
		return fmt.Errorf("allowed-hosts: %q: want NAME or *.DOMAIN, without a scheme or port", name)
	}
	return nil
}

// checkAllowedHosts returns an error for each element of -allowed-hosts that could never match.
func (s *Settings) checkAllowedHosts() error {
	var errs []error
	for _, name := range s.AllowedHosts {
		errs = append(errs, CheckAllowedHost(name))
	}
	return errors.Join(errs...)
}

// hostNames returns the names by which unencrypted HTTP requests may address the node: those in
// -allowed-hosts, those in the settings for its own addresses, and the name of the machine.
// Other names are refused, so that a web page cannot reach the node through DNS rebinding.
func (s *Settings) hostNames() []string {
	addrs := []string{s.Listen, s.Advertise, s.Clients, s.AdvertiseClients, s.Monitor}
	topology := s.configuredTopology()
	sameRole := topology.Stores
	if s.Role == RolePD {
		sameRole = topology.PD
	}
	for _, at := range sameRole {
		if at.ID == s.ID {
			addrs = append(addrs, at.Peers, at.Clients)
		}
	}
	names := slices.Clone(s.AllowedHosts)
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil && host != "" {
			names = append(names, host)
		}
	}
	if machine, err := os.Hostname(); err == nil {
		names = append(names, machine)
	}
	return names
}
