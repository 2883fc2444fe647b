package spec

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestContainerEngine(t *testing.T) {
	t.Parallel()
	for start, want := range map[string]string{
		"docker run --rm db":                  "docker",
		"sudo /usr/bin/podman run db":         "podman",
		"sh -c 'docker compose up $NAME'":     "docker",
		"docker-compose -f cluster.yml up n1": "docker-compose",
		"$BIN --context local run db":         "nerdctl",
		"db --runtime docker --name $NAME":    "",
		"./docker/start.sh run":               "",
	} {
		s := service{Bin: list{"nerdctl"}, Start: template{text: start}}
		require.Equal(t, want, s.containerEngine(), start)
	}
}

func TestContainersAreRefusedWithAlternative(t *testing.T) {
	t.Parallel()
	for text, alternative := range map[string]string{
		"start: docker run db\nclient: {run: client}": "Start the server itself",
		"services: {db: {image: db}}":                 "`ordeal init`",
	} {
		err := new(Adapter).loader().parse(text, nil)
		require.ErrorContains(t, err, "Ordeal does not run containers")
		require.ErrorContains(t, err, alternative)
	}
}
