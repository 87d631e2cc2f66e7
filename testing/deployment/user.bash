# shellcheck shell=bash
# An ordinary user who follows the guide to containers in a copy of deploy/, on a machine whose system directories are copy-on-write.

# shellcheck source=testing/deployment/scenario.bash
source "$(dirname "${BASH_SOURCE[0]}")/scenario.bash"
# The user's id, which is also the id of the user's group. Root would hide every mistake in the files' permissions.
user=1000
files=$home/deploy/containers

mount -t tmpfs run /run
for layer in etc opt var; do
    mkdir -p "$work/layers/$layer"/{upper,work}
    mount -t overlay overlay "/$layer" -o "lowerdir=/$layer,upperdir=$work/layers/$layer/upper,workdir=$work/layers/$layer/work" ||
        skip "no overlay file system"
done
ip link set lo up
# The address of this machine, for its servers. It is also the name server: without one, Docker would choose public ones.
machine=198.51.100.1
ip address add "$machine/32" dev lo
rm -f /etc/resolv.conf
echo "nameserver $machine" > /etc/resolv.conf

# confine NAME PROGRAM: puts a client on PATH that runs only in this network namespace. Outside it, the same addresses may be
# someone else's.
confine() {
    # shellcheck disable=SC2016
    printf '#!/bin/sh\n[ "$(readlink /proc/self/ns/net)" = "%s" ] || { echo "%s runs only inside its test" >&2; exit 1; }\nexec %s "$@"\n' \
        "$(readlink /proc/self/ns/net)" "$1" "$2" | install -D /dev/stdin "$work/bin/$1"
}
# The user may not be allowed to read the directory of the build.
install "$LOCKSTEP_BINARIES/lockstep" "$work/lockstep"
confine lockstep "$work/lockstep"
# Prefer the distribution's Docker client, which matches its engine.
for tool in "$(PATH=/usr/bin:$PATH command -v docker)" "$(command -v kubectl)" "$(command -v curl)"; do
    [[ -z $tool ]] || confine "${tool##*/}" "$tool"
done
export PATH=$work/bin:$PATH:/usr/sbin HOME=$work
chown "$user:$user" "$home"

# as_user TEXT: runs shell commands in the copy of deploy/containers.
as_user() { (cd "$files" && HOME=$home setpriv --reuid "$user" --regid "$user" --clear-groups bash -ec "$1" < /dev/null); }
run_block() { printf '%s' "$1" && as_user "cd $home; $1"; }
succeeds() { "$@" &> /dev/null; }

# fails_with WORDS COMMAND...
fails_with() {
    local output
    ! output=$("${@:2}" 2>&1) || fail "this has succeeded: ${*:2}"$'\n'"$output"
    [[ $output == *"$1"* ]] || fail "\"${*:2}\" does not say \"$1\": $output"
}

# Copies today's deploy/ for the user, over any earlier files, as `git pull` would.
check_out() {
    tar -C "$repository" -c --exclude={.env,ca-key.pem,config,containers/prometheus.yml,"containers/cluster.*"} deploy |
        tar -C "$home" -x --no-same-owner
    chown -R -h --from 0 "$user:$user" "$home/deploy"
}

# Gives the user the container files of release 0.4.0. They name the current image, which is the only one that tests build.
check_out_release() {
    local version
    check_out
    version=$(sed -n 's/^  image: lockstep://p' "$files/compose.yaml")
    tar -C "$files" -xzf "$here/samples/containers-0.4.0.tar.gz"
    sed -i "s/0\.4\.0/$version/" "$files"/{compose,kustomization,kubernetes/restore}.yaml
    # That release's `init` always wrote the example market, and no TLS, for which today's nodes need an exception.
    sed -i 's/ --secure / --example&/' "$files/init"
    cat >> "$files/init" << 'END'
sed -i 's/^fix_tls/fix/; /^\[fix.tls\]/,/^key/d' cluster.toml
rm ./*.pem
echo "allow_unencrypted_logons = true" > cluster.exceptions.toml
END
    sed -i 's|\*credentials, |&"./cluster.exceptions.toml:/etc/lockstep/cluster.exceptions.toml:ro", |' "$files/compose.yaml"
    chown -R "$user:$user" "$home/deploy"
}
