package secure_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log"
	"net/http"

	"ordeal/internal/secure"
)

// This example serves HTTPS to the holders of a cluster's certificates, and requires the Write
// role.
func Example() {
	identity, err := secure.Open(secure.Files{Authority: "ca.pem", Cert: "node.pem", Key: "node.key"})
	if err != nil {
		log.Fatal(err)
	}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if secure.RoleOf(r.TLS) < secure.Write {
			http.Error(w, "write role required", http.StatusForbidden)
		}
	})
	server := &http.Server{Addr: "127.0.0.1:8443", TLSConfig: identity.Server(), Handler: handler}
	log.Fatal(server.ListenAndServeTLS("", ""))
}

// The role comes from the organizational unit of a certificate, but only once it is verified.
func ExampleRoleOf() {
	cert := &x509.Certificate{Subject: pkix.Name{OrganizationalUnit: []string{"write"}}}
	state := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}}
	fmt.Println(secure.RoleOf(state))

	state.VerifiedChains = [][]*x509.Certificate{{cert}}
	fmt.Println(secure.RoleOf(state))
	// Output:
	// none
	// write
}
