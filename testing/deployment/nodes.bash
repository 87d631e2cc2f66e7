# shellcheck shell=bash
# Kubernetes nodes with real kubelets, each in network, mount, process and control group namespaces of its own. Source image.bash and
# kubernetes.bash first. There is no kube-proxy, and nothing enforces network policies.

require kubelet kube-controller-manager kube-scheduler coredns ctr
[[ -x /usr/lib/cni/ptp ]] || skip "the package containernetworking-plugins is not installed"
sandbox=lockstep.test/sandbox:1

# Saves Lockstep's image and a stand-in for the pods' sandbox image, for the nodes to import.
save_images() {
    changes=$'USER 65535\nENTRYPOINT ["sleep", "infinity"]' import_image "$sandbox" /usr/bin/sleep
    docker save --output "$work/images.tar" "$image" "$sandbox"
}

start_control_plane() {
    start_api_server
    serve kube-controller-manager kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
    serve kube-scheduler kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
    printf '. {\nbind %s\nkubernetes cluster.local {\nkubeconfig %s test\n}\n}\n' "$machine" "$KUBECONFIG" > "$kube/Corefile"
    serve coredns coredns -conf "$kube/Corefile"
    # Clients on this machine resolve names as a pod in the namespace `monitoring` does.
    printf 'search monitoring.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n' >> /etc/resolv.conf
    echo 1 > /proc/sys/net/ipv4/ip_forward
    ip link add switch type bridge
    ip address add 10.88.0.254/24 dev switch
    ip link set switch up
    kubectl apply -f - <<< '{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}'
}

# Runs inside a node's namespaces. The node has the address 10.88.0.$1, and its pods have 10.89.$1.0/24.
run_node() {
    local number=$1 own=$work/disks/node-$1 setting
    hostname "node-$number"
    ip link set lo up
    ip link set eth0 up
    ip address add "10.88.0.$number/24" dev eth0
    ip route add default via 10.88.0.254
    mkdir -p "$own"/{lib,log,cni}
    mount -t tmpfs run /run
    mount --bind "$own/lib" /var/lib
    mount --bind "$own/log" /var/log
    # A kubelet changes these settings, which belong to the whole machine. It gets private files with the values that it wants.
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 \
        kernel/keys/root_maxbytes=25000000; do
        echo "${setting#*=}" > "/run/${setting##*/}"
        mount --bind "/run/${setting##*/}" "/proc/sys/${setting%=*}"
    done
    mount --make-rshared /
    echo "{\"cniVersion\": \"0.4.0\", \"name\": \"pods\", \"plugins\": [{\"type\": \"ptp\",
        \"ipam\": {\"type\": \"host-local\", \"subnet\": \"10.89.$number.0/24\", \"routes\": [{\"dst\": \"0.0.0.0/0\"}]}}]}" > "$own/cni/pods.conflist"
    cat > "$own/containerd.toml" << END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$sandbox"
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$own/cni" }
END
    cat > "$own/kubelet.yaml" << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$machine]
clusterDomain: cluster.local
resolvConf: ""
failSwapOn: false
failCgroupV1: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
evictionHard: {nodefs.available: "0%"}
imageGCHighThresholdPercent: 100
syncFrequency: 10s
END
    containerd --config "$own/containerd.toml" &
    wait_until "containerd has the images" ctr --namespace k8s.io images import "$work/images.tar"
    kubelet --config "$own/kubelet.yaml" --kubeconfig "$KUBECONFIG" --node-ip "10.88.0.$number" &
    wait
}

# add_node NUMBER
add_node() {
    local number=$1
    mkdir -p /run/netns
    ip netns add "node-$number"
    ip link add "port$number" type veth peer name eth0 netns "node-$number"
    ip link set "port$number" master switch up
    ip route add "10.89.$number.0/24" via "10.88.0.$number"
    serve "node-$number" own_cgroups "node-$number" nsenter --net="/run/netns/node-$number" \
        unshare --mount --uts --ipc --pid --fork --mount-proc \
        "$BASH" -ec "$(declare -p work machine sandbox; declare -f run_node wait_until fail); run_node $number"
    wait_until "node-$number is ready" succeeds kubectl wait --for condition=Ready "node/node-$number" --timeout 0
    add_volumes "$number"
}

# add_volumes NUMBER: gives a node three empty volumes, so that nothing but the manifests keeps several claims off one node.
add_volumes() {
    local path
    for _ in 1 2 3; do
        path=$(mktemp -d "$work/disks/volume-XXXXXXXX")
        jq -n --arg path "$path" --arg node "node-$1" '{apiVersion: "v1", kind: "PersistentVolume", metadata: {generateName: "\($node)-"},
            spec: {storageClassName: "local", capacity: {storage: "50Gi"}, accessModes: ["ReadWriteOnce"], local: {path: $path},
                nodeAffinity: {required: {nodeSelectorTerms: [
                    {matchExpressions: [{key: "kubernetes.io/hostname", operator: "In", values: [$node]}]}]}}}}' | kubectl create -f -
    done
}
