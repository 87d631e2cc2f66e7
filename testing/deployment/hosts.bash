# shellcheck shell=bash
# Hosts in namespaces, on a network that drops multicast. Each has its own address, mounts and copy-on-write /etc, /usr and /var.
#
# A script that sources this file runs in namespaces of its own, so nothing outlives it. It exits with status 77 where the machine
# cannot do that. LOCKSTEP_BINARIES names the directory of the `lockstep` to test.

set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
repository=$(realpath "$here/../..")
LOCKSTEP_BINARIES=$(realpath "${LOCKSTEP_BINARIES:-$repository/target/debug}")
export LOCKSTEP_BINARIES

skip() { echo "skipped: $*" >&2; exit 77; }
fail() { echo "FAILED: $*" >&2; exit 1; }
step() { printf '\n== %3d s  %s\n' "$SECONDS" "$*"; }
require() { for tool; do command -v "$tool" > /dev/null || skip "$tool is not installed"; done; }

if [[ -z ${work:-} ]]; then
    ((EUID == 0)) || skip "hosts in namespaces need root"
    require ip nft nsenter setpriv unshare jq
    isolated=(unshare --mount --net --pid --fork --mount-proc --kill-child)
    reason=$("${isolated[@]}" ip link add probe type veth 2>&1) || skip "no namespaces: $reason"
    work=$(mktemp -d)
    trap 'rm -rf -- "$work"' EXIT
    chmod 0755 "$work"
    work=$work "${isolated[@]}" "$BASH" "$0" "$@"
    exit
fi

mkdir "$work"/{layers,disks,backup,logs,pids,home}
# What people carry from host to host: the operator's key, and the clients' passwords.
home=$work/home
mount -t tmpfs layers "$work/layers"
echo "127.0.0.1 localhost" > "$work/names"
ip link add switch type bridge
ip link set switch up

show_logs() {
    local status=$?
    ((status == 0 || status == 77)) || tail -n 40 "$work"/logs/* >&2 || true
}
trap show_logs EXIT

# wait_until WHAT COMMAND...: the limit only ends a test that hangs.
wait_until() {
    local what=$1 deadline=$((SECONDS + 180))
    shift
    until "$@"; do
        ((SECONDS < deadline)) || fail "timed out waiting until $what"
        sleep 0.1
    done
}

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

# start_trading HOST ARGUMENT...: a client enters one order after the other, and repeats each until it is acknowledged.
start_trading() {
    client=(on "$1" "$LOCKSTEP_BINARIES/lockstep" order --session CLIENT1 "${@:2}")
    [[ ! -d $home/cluster.passwords ]] || client+=(--password-file "$home/cluster.passwords/CLIENT1")
    rm -f "$work/stop"
    touch "$work/acknowledged"
    (
        trap - EXIT
        until [[ -e $work/stop ]]; do
            id=order-$(wc -l < "$work/acknowledged")
            wait_until "$id is acknowledged" "${client[@]}" --id "$id" buy AMZN 1 220 &>> "$work/logs/client"
            echo "$id" >> "$work/acknowledged"
            sleep 0.1
        done
    ) &
    trader=$!
}

has_acknowledged() { (($(wc -l < "$work/acknowledged") >= $1)); }
expect_trading() { wait_until "orders are acknowledged" has_acknowledged $(($(wc -l < "$work/acknowledged") + 3)); }

stop_trading() {
    expect_trading
    touch "$work/stop"
    wait "$trader"
}

# Every acknowledged order is open exactly once, and no other is.
expect_all_orders() {
    "${client[@]}" --json list | jq -r .id | sort > "$work/open"
    sort "$work/acknowledged" | diff - "$work/open" || fail "the open orders (>) are not the acknowledged ones (<)"
    echo "all $(wc -l < "$work/open") acknowledged orders are open, each once"
}
