package httpkv_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"

	"ordeal/servers/adapters/internal/httpkv"
)

// These templates describe an API that wraps values in JSON.
func ExampleNewClient() {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"version":3,"value":"blue"}`)
	}))
	defer server.Close()

	client, err := httpkv.NewClient(server.Listener.Addr().String(), httpkv.Templates{
		Get:      httpkv.Request{Path: "/keys/$KEY", OK: `200 .*"value":"(.*?)"`},
		Put:      httpkv.Request{Method: "POST", Path: "/keys/$KEY", Body: `{"value":"$VALUE"}`},
		NoEffect: "503 not the leader",
	})
	if err != nil {
		panic(err)
	}
	defer client.Close()
	fmt.Println(client.Get(context.Background(), "color"))
	// Output: {true blue} <nil>
}
