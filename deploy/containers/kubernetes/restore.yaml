# The Job that restores one host's volume. The script ./restore fills in the words in capitals. It is not part of the kustomization.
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
        app.kubernetes.io/component: restore
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A new volume is bound to the node or zone of its first pod, so these pods must spread as the hosts do.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: restore
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/component: restore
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
          image: IMAGE
          args:
            - restore
            - --logger=logger-NUMBER
            - --interface=$(POD_ADDRESS)
            - ARGUMENTS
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
                  name: cluster
              - secret:
                  name: cluster
                  optional: true
        - name: temporary
          emptyDir: {}
