// Package manifests checks the repository's Kubernetes manifests against the Kubernetes API types.
// It is in this module so that the main module does not depend on them.
package manifests

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

// decode parses a manifest into the type of its kind. Unknown fields are errors, and so are kinds
// that the repository does not use yet.
func decode(t *testing.T, text []byte) (any, error) {
	var head metav1.TypeMeta
	if err := yaml.Unmarshal(text, &head); err != nil {
		return nil, err
	}
	var object any
	switch head.APIVersion + " " + head.Kind {
	case "v1 PersistentVolumeClaim":
		object = &corev1.PersistentVolumeClaim{}
	case "batch/v1 CronJob":
		object = &batchv1.CronJob{}
	case "v1 Service":
		object = &corev1.Service{}
	case "policy/v1 PodDisruptionBudget":
		object = &policyv1.PodDisruptionBudget{}
	case "apps/v1 StatefulSet":
		object = &appsv1.StatefulSet{}
	default:
		t.Fatalf("add %s %s to the kinds that are decoded here", head.APIVersion, head.Kind)
	}
	return object, yaml.UnmarshalStrict(text, object)
}

func TestManifests(t *testing.T) {
	files, err := filepath.Glob("../../examples/deploy/kubernetes/*.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	claims := map[string]bool{}
	used := map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for part := range strings.SplitSeq(string(text), "\n---\n") {
			object, err := decode(t, []byte(part))
			require.NoError(t, err, file)
			switch o := object.(type) {
			case *corev1.PersistentVolumeClaim:
				claims[o.Name] = true
				require.Equal(t, []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}, o.Spec.AccessModes)
			case *appsv1.StatefulSet:
				checkStatefulSet(t, o)
			case *batchv1.CronJob:
				for _, claim := range checkCronJob(t, o) {
					used[claim] = true
				}
			}
		}
	}
	require.Equal(t, claims, used, "the defined claims must equal the used claims")
}

// checkCronJob checks the constraints that the types cannot express, and returns the job's volume
// claims.
func checkCronJob(t *testing.T, o *batchv1.CronJob) (claims []string) {
	job := o.Spec.JobTemplate.Spec
	pod := job.Template.Spec
	merges := slices.Contains(pod.Containers[0].Args, "-merge")
	if merges {
		require.Zero(t, *job.BackoffLimit, "the merge's exit code is the result of the nightly run")
	} else {
		require.Equal(t, batchv1.IndexedCompletion, *job.CompletionMode)
		require.LessOrEqual(t, *job.MaxFailedIndexes, *job.Completions)
		for _, rule := range job.PodFailurePolicy.Rules {
			require.NotEqual(t, rule.OnExitCodes == nil, rule.OnPodConditions == nil, "a rule has exactly one requirement")
			require.True(t, rule.OnExitCodes == nil || slices.IsSorted(rule.OnExitCodes.Values))
		}
	}
	require.Equal(t, corev1.RestartPolicyNever, pod.RestartPolicy, "required by podFailurePolicy and per-index limits")
	volumes := map[string]bool{}
	for _, v := range pod.Volumes {
		volumes[v.Name] = true
		claims = append(claims, v.PersistentVolumeClaim.ClaimName)
	}
	for _, c := range pod.Containers {
		for _, m := range c.VolumeMounts {
			require.True(t, volumes[m.Name], "volume %s is mounted but not defined", m.Name)
		}
		// Each CPU of the limit runs one worker of 1 GiB, and the searcher needs another GiB.
		cpus := c.Resources.Limits.Cpu().Value()
		memory := c.Resources.Limits.Memory().Value()
		require.True(t, merges || memory >= (cpus+1)<<30)
	}
	return claims
}

func TestDecodeIsStrict(t *testing.T) {
	for text, want := range map[string]string{
		"apiVersion: batch/v1\nkind: CronJob\nspec: {schedul: x}":                               "schedul",
		"apiVersion: batch/v1\nkind: CronJob\nspec: {jobTemplate: {spec: {completions: many}}}": "completions",
		"apiVersion: v1\nkind: PersistentVolumeClaim\nkind: PersistentVolumeClaim":              "already set",
	} {
		_, err := decode(t, []byte(text))
		require.ErrorContains(t, err, want)
	}
}

// checkStatefulSet checks the constraints that the types cannot express.
func checkStatefulSet(t *testing.T, o *appsv1.StatefulSet) {
	require.Equal(t, o.Spec.Selector.MatchLabels, o.Spec.Template.Labels)
	claims := map[string]bool{}
	for _, c := range o.Spec.VolumeClaimTemplates {
		claims[c.Name] = true
	}
	for _, c := range o.Spec.Template.Spec.Containers {
		ports := map[string]bool{}
		for _, p := range c.Ports {
			ports[p.Name] = true
			require.Contains(t, strings.Join(c.Args, " "), fmt.Sprintf("=:%d", p.ContainerPort))
		}
		for _, p := range []*corev1.Probe{c.LivenessProbe, c.ReadinessProbe} {
			require.True(t, ports[p.HTTPGet.Port.StrVal], "probe uses undefined port %s", p.HTTPGet.Port.StrVal)
		}
		for _, m := range c.VolumeMounts {
			require.True(t, claims[m.Name], "volume %s is mounted but not defined", m.Name)
		}
	}
}
