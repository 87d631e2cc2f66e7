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
---
# In other namespaces, such as Prometheus', the name host-1.lockstep means the Service host-1 of the namespace lockstep. These Services
# make the names in cluster.toml and prometheus.yml resolve there too. The last two are for growing to five hosts.
apiVersion: v1
kind: Service
metadata: {name: host-1}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {statefulset.kubernetes.io/pod-name: host-1}}
---
apiVersion: v1
kind: Service
metadata: {name: host-2}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {statefulset.kubernetes.io/pod-name: host-2}}
---
apiVersion: v1
kind: Service
metadata: {name: host-3}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {statefulset.kubernetes.io/pod-name: host-3}}
---
apiVersion: v1
kind: Service
metadata: {name: host-4}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {statefulset.kubernetes.io/pod-name: host-4}}
---
apiVersion: v1
kind: Service
metadata: {name: host-5}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {statefulset.kubernetes.io/pod-name: host-5}}
