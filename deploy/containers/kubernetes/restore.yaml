# Restores one host's volume while the pods are gone: docs/guides/containers.md. It is not part of the kustomization.
# Replace NUMBER by that of the host, and set the image and --from.
apiVersion: batch/v1
kind: Job
metadata:
  name: restore-NUMBER
  namespace: lockstep
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lockstep-console
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: restore
          image: lockstep:0.4.0
          args: [restore, --from, s3://bucket/venue, --logger, logger-NUMBER, --accept-loss, --interface, $(POD_ADDRESS)]
          env:
            - name: POD_ADDRESS
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          envFrom:
            - secretRef:
                name: bucket
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/lockstep
            - name: configuration
              mountPath: /etc/lockstep
              readOnly: true
            - name: temporary
              mountPath: /tmp
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-host-NUMBER
        - name: configuration
          projected:
            defaultMode: 0440
            sources:
              - configMap:
                  name: restore
              - secret:
                  name: cluster
                  optional: true
        - name: temporary
          emptyDir: {}
