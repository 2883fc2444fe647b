# Every night, ten pods run disjoint sets of seeds for eight hours. Shard i stores its state and
# failures in nightly/shard-i on a shared volume. If a pod is evicted or killed, its replacement
# resumes from that state. A shard that finds a failure fails only its own Job index.
#
# A Job has no final step, so a second CronJob merges the shards once the first one's deadline has
# passed. Its exit code is the overall result, and it writes nightly/index.html and
# nightly/junit.xml.
#
# First push the image from examples/deploy/Containerfile. Requires Kubernetes 1.29 or later, and
# a volume on which flock works across nodes, such as NFS 4.
#
#   kubectl apply -f examples/deploy/kubernetes/nightly.yaml
#   kubectl create job --from=cronjob/ordeal-nightly ordeal-now     # start a run now
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: ordeal-nightly
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 20Gi
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: ordeal-nightly
spec:
  schedule: "0 20 * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      completionMode: Indexed
      completions: 10
      parallelism: 10
      backoffLimitPerIndex: 3
      maxFailedIndexes: 10
      podFailurePolicy:
        rules:
          - action: Ignore
            onPodConditions:
              - type: DisruptionTarget
                status: "True"
          # These are Ordeal's own exit codes. A retry would only repeat them.
          - action: FailIndex
            onExitCodes: {operator: In, values: [1, 2, 3]}
      # Ten hours: eight for the run, and two for scheduling and restarts.
      activeDeadlineSeconds: 36000
      ttlSecondsAfterFinished: 172800
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532}
          containers:
            - name: ordeal
              image: registry.example.com/ordeal:latest
              args: [nightly, -for=8h, -shard=auto/10, -id=$(JOB), -out=/data/nightly]
              env:
                - name: JOB
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.labels['batch.kubernetes.io/controller-uid']
              # Ordeal starts one worker per CPU in the limit. Each uses up to about 1 GiB.
              resources:
                requests: {cpu: "4", memory: 5Gi}
                limits: {cpu: "4", memory: 5Gi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: data, mountPath: /data}
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: ordeal-nightly}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: ordeal-nightly-merge
spec:
  schedule: "5 6 * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      ttlSecondsAfterFinished: 172800
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532}
          containers:
            - name: ordeal
              image: registry.example.com/ordeal:latest
              args: [nightly, -merge, -out=/data/nightly]
              resources:
                requests: {cpu: 100m, memory: 512Mi}
                limits: {memory: 512Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: data, mountPath: /data}
          volumes:
            - name: data
              persistentVolumeClaim: {claimName: ordeal-nightly}
