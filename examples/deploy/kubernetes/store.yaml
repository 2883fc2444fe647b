# Runs three PD members and three stores, each with its own volume. First build and push the image
# of examples/deploy/Containerfile. Requires Kubernetes 1.31 or later, for StatefulSet ordinals
# that start at 1.
#
#   kubectl apply -f examples/deploy/kubernetes/store.yaml
#   kubectl exec ordeal-pd-1 -- /ordeal ctl -at=ordeal-pd-1.ordeal-pd:7401 put a 1
#
# Traffic is not encrypted or authenticated. Restrict access with a NetworkPolicy.
apiVersion: v1
kind: Service
metadata:
  name: ordeal-pd
spec:
  clusterIP: None
  # Nodes must reach each other before they can become ready.
  publishNotReadyAddresses: true
  selector: {app: ordeal-pd}
  ports:
    - {name: peers, port: 7451}
    - {name: clients, port: 7401}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ordeal-pd
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: ordeal-pd}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ordeal-pd
spec:
  serviceName: ordeal-pd
  replicas: 3
  ordinals: {start: 1}
  # Start all pods at once, because a single pod cannot become ready. Updates are still rolling.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: ordeal-pd}
  template:
    metadata:
      labels: {app: ordeal-pd}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: ordeal-pd}
      containers:
        - name: ordeal
          image: registry.example.com/ordeal:latest
          args:
            - pd
            - -insecure
            - -data=/data/pd
            - -listen=:7451
            - -advertise=$(POD).ordeal-pd:7451
            - -clients=:7401
            - -advertise-clients=$(POD).ordeal-pd:7401
            # HTTP requests may also use the names of services and the longer names of the pod.
            - -allowed-hosts=ordeal-pd,ordeal-pd.$(NAMESPACE),$(POD).ordeal-pd.$(NAMESPACE),*.svc,*.cluster.local
            - -pd=ordeal-pd-1.ordeal-pd:7451,ordeal-pd-2.ordeal-pd:7451,ordeal-pd-3.ordeal-pd:7451
            - -log-format=json
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: ORDEAL_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
          ports:
            - {name: peers, containerPort: 7451}
            - {name: clients, containerPort: 7401}
          livenessProbe:
            httpGet: {path: /healthz, port: clients}
            initialDelaySeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: clients}
            periodSeconds: 2
            timeoutSeconds: 3
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: ordeal-store
spec:
  clusterIP: None
  # Nodes must reach each other before they can become ready.
  publishNotReadyAddresses: true
  selector: {app: ordeal-store}
  ports:
    - {name: peers, port: 7461}
    - {name: clients, port: 7411}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ordeal-store
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: ordeal-store}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ordeal-store
spec:
  serviceName: ordeal-store
  replicas: 3
  ordinals: {start: 1}
  # Start all pods at once, because a single pod cannot become ready. Updates are still rolling.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: ordeal-store}
  template:
    metadata:
      labels: {app: ordeal-store}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: ordeal-store}
      containers:
        - name: ordeal
          image: registry.example.com/ordeal:latest
          args:
            - store
            - -insecure
            - -data=/data/store
            - -listen=:7461
            - -advertise=$(POD).ordeal-store:7461
            - -clients=:7411
            - -advertise-clients=$(POD).ordeal-store:7411
            # HTTP requests may also use the names of services and the longer names of the pod.
            - -allowed-hosts=ordeal-store,ordeal-store.$(NAMESPACE),$(POD).ordeal-store.$(NAMESPACE),*.svc,*.cluster.local
            - -pd=ordeal-pd-1.ordeal-pd:7451,ordeal-pd-2.ordeal-pd:7451,ordeal-pd-3.ordeal-pd:7451
            - -log-format=json
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: ORDEAL_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
          ports:
            - {name: peers, containerPort: 7461}
            - {name: clients, containerPort: 7411}
          livenessProbe:
            httpGet: {path: /healthz, port: clients}
            initialDelaySeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: clients}
            periodSeconds: 2
            timeoutSeconds: 3
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
