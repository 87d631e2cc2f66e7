apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: host
spec:
  serviceName: lockstep
  replicas: 3
  # The pods are host-1 to host-3, like the processes of cluster.toml.
  ordinals:
    start: 1
  # A new cluster needs all of its hosts before any is ready.
  podManagementPolicy: Parallel
  # A rolling update ignores the disruption budget, and could stop a second host while one is down. Use ./rollout instead.
  updateStrategy:
    type: OnDelete
    # Clears the default that the API server has stored for a StatefulSet of release 0.4.0.
    rollingUpdate: null
  selector:
    matchLabels:
      app.kubernetes.io/name: lockstep
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lockstep
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A logger syncs its log before it exits.
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: lockstep
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: lockstep
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: lockstep
          image: lockstep
          env:
            - name: LOCKSTEP_NODE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: LOCKSTEP_LOG_FORMAT
              value: json
          # For backups in a bucket: AWS_ENDPOINT, AWS_REGION and the keys.
          envFrom:
            - secretRef:
                name: bucket
                optional: true
          ports:
            - name: fix
              containerPort: 9878
            - name: health
              containerPort: 9464
          # /healthz also fails while a host is cut off from all others, which a restart seldom repairs: so it may fail for a minute.
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready: the gateway serves clients, and the other nodes have caught up since the pod started.
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 2
            timeoutSeconds: 2
          # No CPU limit: a throttled process looks dead to the others.
          resources:
            requests:
              cpu: "2"
              memory: 2Gi
            limits:
              memory: 2Gi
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
        # The files of the secret appear beside cluster.toml. Nodes reject secret files that all users can read.
        - name: configuration
          projected:
            defaultMode: 0440
            sources:
              - configMap:
                  name: cluster
              - secret:
                  name: cluster
                  optional: true
        # A backup passes through here, and its largest file is a snapshot.
        - name: temporary
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 50Gi
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lockstep
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: lockstep
