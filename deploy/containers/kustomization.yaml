# kubectl apply -k deploy/containers: docs/guides/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: lockstep
resources:
  - kubernetes/namespace.yaml
  - kubernetes/services.yaml
  - kubernetes/hosts.yaml
  - kubernetes/network-policy.yaml
# The name has no hash of the file, so that a change, such as a removed operator, reaches the running pods.
configMapGenerator:
  - name: cluster
    files: [config/cluster.toml]
    options:
      disableNameSuffixHash: true
images:
  - name: lockstep
    newName: lockstep # your registry, as in registry.example.com/lockstep
    newTag: 0.7.0
