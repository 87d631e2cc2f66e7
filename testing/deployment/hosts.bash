# shellcheck shell=bash
# Hosts in namespaces, on a network that drops multicast. Each has its own address, mounts and copy-on-write /etc, /usr and /var.

# shellcheck source=testing/deployment/scenario.bash
source "$(dirname "${BASH_SOURCE[0]}")/scenario.bash"
echo "127.0.0.1 localhost" > "$work/names"
ip link add switch type bridge
ip link set switch up

# on HOST COMMAND...
on() {
    local host=$1
    shift
    nsenter --target "$(< "$work/pids/$host")" --mount --net --wd="$work" "$@"
}

# name_host NAME NUMBER: what the name server answers. The file is changed in place, because the hosts have it mounted.
name_host() {
    local others
    others=$(grep -v " $1\$" "$work/names")
    printf '%s\n10.88.0.%d %s\n' "$others" "$2" "$1" 1<> "$work/names"
}

# add_host NAME NUMBER: an empty host with the address 10.88.0.NUMBER. NUMBER has two digits.
add_host() {
    local host=$1 number=$2 layer
    unshare --mount --net sleep infinity &
    local pid=$!
    disown
    echo "$pid" > "$work/pids/$host"
    wait_until "$host has its namespaces" grep -qx sleep "/proc/$pid/comm"
    ip link add "port$number" type veth peer name eth0 netns "$pid"
    ip link set "port$number" master switch up
    on "$host" sh -c "ip link set lo up && ip address add 10.88.0.$number/24 dev eth0 && ip link set eth0 up"
    on "$host" nft -f "$repository/scripts/lab.d/no-multicast.nft"
    for layer in etc usr var; do
        mkdir -p "$work/layers/$number/$layer"/{upper,work}
        on "$host" mount -t overlay overlay "/$layer" \
            -o "lowerdir=/$layer,upperdir=$work/layers/$number/$layer/upper,workdir=$work/layers/$number/$layer/work" ||
            skip "no overlay file system"
    done
    mkdir "$work/disks/$number"
    on "$host" sh -ec "
        mount -t tmpfs run /run; mount -t tmpfs mnt /mnt; mount -t tmpfs shm /dev/shm
        mkdir -p /mnt/backup /var/lib/lockstep
        mount --bind $work/backup /mnt/backup; mount --bind $work/disks/$number /var/lib/lockstep; mount --bind $work/names /etc/hosts
        echo $host > /run/host; : > /etc/resolv.conf"
    name_host "$host" "$number"
}

# kill_host NAME: all its processes are killed, and its address is gone.
kill_host() {
    local network process
    network=$(readlink "/proc/$(< "$work/pids/$1")/ns/net")
    on "$1" ip link delete eth0
    for process in /proc/[0-9]*; do
        [[ $(readlink "$process/ns/net") != "$network" ]] || kill -KILL "${process#/proc/}" 2> /dev/null || true
    done
}

# start_trading HOST ARGUMENT...: starts the client on this host.
start_trading() { start_client on "$1" "$LOCKSTEP_BINARIES/lockstep" order --session CLIENT1 "${@:2}"; }
