# kubectl apply -k deploy/containers: docs/guides/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: lockstep
resources:
  - kubernetes/namespace.yaml
  - kubernetes/services.yaml
  - kubernetes/hosts.yaml
  - kubernetes/network-policy.yaml
# Its name ends with a hash of the file, so a changed file restarts the hosts one at a time.
configMapGenerator:
  - name: cluster
    files: [cluster.toml]
images:
  - name: lockstep
    newName: lockstep # your registry, as in registry.example.com/lockstep
    newTag: 0.4.0
