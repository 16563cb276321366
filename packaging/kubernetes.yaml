# Two replicas behind one Service, backed by a Cassandra cluster. Run kubernetes-init.yaml first, and
# set `image` and LSEQ_STORE in both files. docs/guides/containers.md has the commands.
#
# Each replica keeps its watermarks on its own volume. Without persistent volumes, use a Deployment
# with LSEQ_WATERMARK_DIR=off and LSEQ_WATERMARK_STORE; see docs/reference/lost-writes.md.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lseq
spec:
  replicas: 2
  serviceName: lseq
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: lseq}
  template:
    metadata:
      labels: {app: lseq}
    spec:
      automountServiceAccountToken: false
      securityContext: {fsGroup: 65532}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app: lseq}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: lseq}
      containers:
        - name: lseq
          image: lseq:0.2.0
          args:
            - serve
            # Keep enough IDs in memory for a database outage of this length. A restart burns them.
            - --ahead=1h
            # For Redis or PostgreSQL clients, add --redis=0.0.0.0:7379 or --postgres=0.0.0.0:7432,
            # and add that port to the Service.
            - --http=0.0.0.0:7080
            # Applications send their password in plaintext. For TLS, add cert.pem and key.pem to the
            # secret, and pass --tls-cert=/run/secrets/lseq/cert.pem and --tls-key instead.
            - --no-tls
            # Prometheus needs no password. Any pod can then read sequence names and rates.
            - --public-metrics
          env:
            # cql/grants.cql creates this role. Its password is sent in plaintext. For TLS, add ca.pem
            # to the secret, and use tls=true&ca=/run/secrets/lseq/ca.pem.
            - {name: LSEQ_STORE, value: "cassandra://lseq_client@cassandra/lseq?tls=false"}
            # With a watermark store, add LSEQ_WATERMARK_STORE and LSEQ_WATERMARK_PASSWORD_FILE,
            # also in kubernetes-init.yaml, and add that password to both secrets.
            - {name: LSEQ_WATERMARK_DIR, value: /var/lib/lseq/watermarks}
            - {name: LSEQ_PASSWORD_FILE, value: /run/secrets/lseq/store-password}
            - {name: LSEQ_SERVE_PASSWORD_FILE, value: /run/secrets/lseq/serve-password}
          ports:
            - {name: http, containerPort: 7080}
          # A pod is ready once it has checked the store, and stays ready during an outage.
          # A pod with stopped sequences stays alive, so that `kubectl exec` can run `lseq recover`.
          # With --tls-cert, add `scheme: HTTPS` to both probes.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: http}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          # Updates to the secret apply without a restart, unless it is mounted with subPath.
          volumeMounts:
            - {name: passwords, mountPath: /run/secrets/lseq, readOnly: true}
            - {name: state, mountPath: /var/lib/lseq}
            # Recovering a sequence with many keys needs a temporary file.
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: passwords
          secret: {secretName: lseq}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: lseq
spec:
  selector: {app: lseq}
  ports:
    - {name: http, port: 7080, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lseq
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: lseq}
