# Without a cluster key the hosts trust their network, so only they may use it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: lockstep
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: lockstep
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: lockstep
    # Pods that run the console or a backup.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: lockstep-console
    # Clients, from the namespaces with this label.
    - from:
        - namespaceSelector:
            matchLabels:
              lockstep/client: "true"
      ports:
        - port: fix
    # Prometheus, at the nodes' `metrics` ports.
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: 31311
          endPort: 31359
