package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestCheckTriesSuggestions verifies that a suggestion is completed until it yields a verdict, or
// else withheld, even if the input can be read only once.
func TestCheckTriesSuggestions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		history string
		want    []string
	}{
		{
			name:    "sufficient",
			history: `{"who":0,"type":"invoke","f":"read"}`,
			want:    []string{"-fields=client=who"},
		},
		{
			name:    "needs another flag",
			history: `{"who":0,"type":"invoke","f":"peek"}`,
			want:    []string{"-fields=client=who", "-ops=peek=get"},
		},
		{name: "refused", history: `{"who":"slow disk"}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			args := checkArgs{files: []string{"-"}}
			args.read.Open = pipeCache{"-": []byte(c.history)}.open
			got, err := args.trySuggestion([]string{"-fields=client=who"})
			require.Equal(t, c.want, got)
			require.Equal(t, c.want == nil, err != nil, "error: %v", err)
		})
	}
}
