# Every night ten machines run seeds of their own for eight hours. Shard i leaves its page, its state and its failures in
# folder i of the volume, and learns from the others there which seeds came to rare states. A pod that is evicted goes on
# from there in its successor. A pod that found something fails, and its shard with it, which ends neither the others nor
# is tried again.
#
#   kubectl apply -f examples/deploy/kubernetes/nightly.yaml
#   kubectl create job --from=cronjob/ordeal-nightly ordeal-now     # not to wait for the night
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: ordeal-nightly
spec:
  # All pods write to it, each into a folder of its own.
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
      backoffLimitPerIndex: 0
      maxFailedIndexes: 10
      podFailurePolicy:
        rules:
          - action: Ignore
            onPodConditions:
              - type: DisruptionTarget
                status: "True"
      # Longer than a night, for what the scheduler takes.
      activeDeadlineSeconds: 36000
      ttlSecondsAfterFinished: 172800
      template:
        spec:
          restartPolicy: Never
          # It ends in order when it is told to; what a run needs to be dropped is a moment.
          terminationGracePeriodSeconds: 60
          automountServiceAccountToken: false
          containers:
            - name: ordeal
              image: registry.example.com/ordeal:latest
              args: [nightly, -for=8h, -shard=$(SHARD)/10, -out=/nights/$(SHARD)]
              env:
                - name: SHARD
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.annotations['batch.kubernetes.io/job-completion-index']
              # One worker for each CPU of the limit; a worker stays near 1 GiB at most.
              resources:
                requests: {cpu: "4", memory: 5Gi}
                limits: {cpu: "4", memory: 5Gi}
              securityContext:
                allowPrivilegeEscalation: false
                capabilities: {drop: [ALL]}
              volumeMounts:
                - name: nights
                  mountPath: /nights
          volumes:
            - name: nights
              persistentVolumeClaim:
                claimName: ordeal-nightly
