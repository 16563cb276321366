# Creates the keyspace and tables for kubernetes.yaml, and chooses their protection, with a role that
# may change the schema. For an upgrade, run it with the new image before you upgrade the servers.
# docs/guides/containers.md has the commands.
#
# The job creates no sequences. On a mistyped or lost keyspace, they would start again and issue
# duplicate IDs.
apiVersion: batch/v1
kind: Job
metadata:
  name: lseq-init
spec:
  backoffLimit: 2
  ttlSecondsAfterFinished: 3600
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      containers:
        - name: init
          image: lseq:0.2.0
          args:
            # A new store gets `independent` with LSEQ_WATERMARK_STORE, otherwise `skip-ahead`.
            - init
            # Three replicas in every datacenter. To choose datacenters, use --replication=dc1=3.
            - --rf=3
          env:
            # The password is sent in plaintext. For TLS, add ca.pem to the secret, and use
            # tls=true&ca=/run/secrets/lseq/ca.pem.
            - {name: LSEQ_STORE, value: "cassandra://admin@cassandra/lseq?tls=false"}
            - {name: LSEQ_WATERMARK_DIR, value: "off"}
            - {name: LSEQ_PASSWORD_FILE, value: /run/secrets/lseq/admin-password}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: password, mountPath: /run/secrets/lseq, readOnly: true}
      volumes:
        - name: password
          secret: {secretName: lseq-admin}
