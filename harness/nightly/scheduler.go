package nightly

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"ordeal/harness/results"
)

// AutoIndex in a value of -shard stands for the index that the scheduler has given this process.
const AutoIndex = "auto"

// The variables of a task in a job array of Slurm, and of a pod in an indexed Job of Kubernetes.
const (
	slurmIndex      = "SLURM_ARRAY_TASK_ID"
	slurmFirstIndex = "SLURM_ARRAY_TASK_MIN"
	slurmLastIndex  = "SLURM_ARRAY_TASK_MAX"
	slurmCount      = "SLURM_ARRAY_TASK_COUNT"
	kubernetesIndex = "JOB_COMPLETION_INDEX"
)

// parseShard returns the shard that a value of -shard selects in an environment. The value is i/n, auto/n or
// auto. Without a scheduler, the last one means 0/1.
func parseShard(text string, getenv func(string) string) (index, count int, err error) {
	indexText, countText, _ := strings.Cut(text, "/")
	assigned := cmp.Or(getenv(slurmIndex), getenv(kubernetesIndex))
	switch {
	case text == AutoIndex && getenv(slurmIndex) != "":
		return shardOfArray(getenv)
	case text == AutoIndex && assigned != "":
		return 0, 0, errors.New("a pod does not know the size of its Job; " +
			"pass -shard=auto/n, where n is its completions")
	case text == AutoIndex:
		return 0, 1, nil
	case indexText == AutoIndex && assigned == "":
		return 0, 0, fmt.Errorf("neither %s nor %s is set; pass the index, as in 3/10", slurmIndex, kubernetesIndex)
	case indexText == AutoIndex:
		indexText = assigned
	}

	index, indexErr := strconv.Atoi(indexText)
	count, countErr := strconv.Atoi(countText)
	if indexErr != nil || countErr != nil || !isShard(index, count) {
		return 0, 0, fmt.Errorf("want i/n, where n is 1 to %d and i is 0 to n-1, such as 3/10; i is %q",
			results.ShardsMax, indexText)
	}
	return index, count, nil
}

// isShard reports whether index/count is a valid shard.
func isShard(index, count int) bool { return 0 <= index && index < count && count <= results.ShardsMax }

// shardOfArray returns the shard of a task of Slurm. Its array may begin at any index.
func shardOfArray(getenv func(string) string) (index, count int, err error) {
	task, taskErr := strconv.Atoi(getenv(slurmIndex))
	first, firstErr := strconv.Atoi(getenv(slurmFirstIndex))
	last, lastErr := strconv.Atoi(getenv(slurmLastIndex))
	count, countErr := strconv.Atoi(getenv(slurmCount))
	if cmp.Or(taskErr, firstErr, lastErr, countErr) != nil || last-first+1 != count || !isShard(task-first, count) {
		return 0, 0, fmt.Errorf("the job array is not a range of at most %d tasks, such as 0-9; "+
			"to repeat some of n shards, pass -shard=auto/n and the -id of their first array", results.ShardsMax)
	}
	return task - first, count, nil
}
