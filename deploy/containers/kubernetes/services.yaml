# Gives each pod its name in cluster.toml: host-1.lockstep, host-2.lockstep and so on.
apiVersion: v1
kind: Service
metadata:
  name: lockstep
spec:
  clusterIP: None
  # No pod becomes ready before it has found the others.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: lockstep
---
# For clients: the gateway of any host that is ready.
apiVersion: v1
kind: Service
metadata:
  name: gateway
spec:
  selector:
    app.kubernetes.io/name: lockstep
  ports:
    - name: fix
      port: 9878
      targetPort: fix
