# shellcheck shell=bash
# A real Kubernetes API server, which only this scenario can reach. Source user.bash or image.bash first.

require etcd kube-apiserver kubectl openssl
kube=$work/kube
export KUBECONFIG=$kube/config

# serve NAME COMMAND...: runs a server until the scenario ends.
serve() {
    "${@:2}" &> "$work/logs/$1" &
    disown
}

start_api_server() {
    step "an API server"
    mkdir "$kube"
    local token
    token=$(openssl rand -hex 16)
    echo "$token,admin,admin,system:masters" > "$kube/tokens"
    openssl genrsa -out "$kube/accounts.key" 2048
    serve etcd etcd --data-dir "$work/layers/etcd"
    serve kube-apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$machine" --cert-dir "$kube" \
        --token-auth-file "$kube/tokens" --service-cluster-ip-range 10.90.0.0/24 --kubelet-preferred-address-types InternalIP \
        --service-account-issuer lockstep-test --service-account-{key,signing-key}-file="$kube/accounts.key"
    wait_until "the API server has its certificate" test -s "$kube/apiserver.key"
    jq -n --arg server "https://$machine:6443" --arg token "$token" --arg authority "$kube/apiserver.crt" '{
        apiVersion: "v1", kind: "Config", "current-context": "test",
        clusters: [{name: "test", cluster: {server: $server, "certificate-authority": $authority}}],
        users: [{name: "admin", user: {token: $token}}],
        contexts: [{name: "test", context: {cluster: "test", user: "admin"}}]}' > "$KUBECONFIG"
    wait_until "the API server is ready" succeeds kubectl get --raw /readyz
}

kube() { as_user "kubectl --namespace lockstep $(printf '%q ' "$@")"; }

# Installs as the guide of release 0.4.0 said, with that release's files. Its `init` needed the image's group.
install_release() {
    step "the files of 0.4.0"
    check_out_release
    (cd "$files" && LOCKSTEP=lockstep setpriv --reuid "$user" --regid 65532 --clear-groups ./init anna)
    kube apply -f kubernetes/namespace.yaml
    kube create secret generic cluster --from-file cluster.key --from-file cluster.credentials --from-file cluster.exceptions.toml
    kube apply -k .
}
