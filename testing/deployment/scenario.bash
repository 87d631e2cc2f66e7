# shellcheck shell=bash
# What every scenario has: namespaces of its own, waits, the commands of the guides, and a client that trades throughout.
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
    work=$(mktemp -d --tmpdir lockstep-test.XXXXXXXX)
    # See own_cgroups in image.bash.
    trap 'rm -rf -- "$work"; find /sys/fs/cgroup -depth -type d -path "*/${work##*/}*" -delete 2> /dev/null || true' EXIT
    chmod 0755 "$work"
    work=$work "${isolated[@]}" "$BASH" "$0" "$@"
    exit
fi

mkdir "$work"/{layers,disks,backup,logs,pids,home}
# What people carry from host to host: the operator's key, the clients' passwords, and the authority's certificate and key.
home=$work/home
mount -t tmpfs layers "$work/layers"

# A scenario redefines this to collect logs that are not in $work/logs yet.
save_logs() { :; }

show_logs() {
    local status=$?
    ((status == 0 || status == 77)) || { save_logs || true; tail -n 40 "$work"/logs/* >&2; } || true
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

# guide_blocks GUIDE HEADING: prints the shell blocks between this heading and the next, each followed by a zero byte. GUIDE is a
# path from docs/guides.
guide_blocks() {
    awk -v heading="$2" '
        /^##+ / { title = $0; sub(/^#+ /, "", title); inside = title == heading }
        /^ *```$/ { if (open) printf "%c", 0; open = 0 }
        open { sub(/^ +/, ""); print }
        inside && /^ *```sh$/ { open = 1 }' "$repository/docs/guides/$1"
}

# follow GUIDE HEADING: gives each shell block of that section to run_block, which the scenario defines. `edits` holds a sed script
# that changes the blocks first.
follow() {
    step "$1: $2"
    local blocks block
    mapfile -d '' blocks < <(guide_blocks "$@" | sed -z "${edits:-}")
    ((${#blocks[@]})) || fail "$1 has no commands under \"$2\""
    for block in "${blocks[@]}"; do run_block "$block"; done
}

# start_client COMMAND...: runs this `lockstep order` for one order after the other, and repeats each until it is acknowledged.
start_client() {
    client=("$@")
    [[ ! -d $home/cluster.passwords ]] || client+=(--password-file "$home/cluster.passwords/CLIENT1")
    [[ ! -e $home/ca.pem ]] || client+=(--ca "$home/ca.pem")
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
