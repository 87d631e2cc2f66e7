# shellcheck shell=bash
# A private Docker engine, and Lockstep's image in it. The engine reaches no registry, so the base images are stand-ins that are made
# from this machine's files. The stand-in for the compiler copies the `lockstep` under test, so the Dockerfile runs unchanged.

# shellcheck source=testing/deployment/user.bash
source "$(dirname "${BASH_SOURCE[0]}")/user.bash"
require dockerd docker containerd runc ldd strip
image=$(sed -n 's/^  image: //p' "$repository/deploy/containers/compose.yaml")
export DOCKER_HOST=unix://$work/docker.sock DOCKER_CONFIG=$work/docker

# own_cgroups NAME COMMAND...: runs a command with new control groups as its root ones, so that it cannot change any others.
# scenario.bash removes them at the end.
own_cgroups() {
    # shellcheck disable=SC2016
    unshare --mount "$BASH" -ec '
        mounts=$(grep -E "^[^ ]+ /sys/fs/cgroup[^ ]* cgroup2? " /proc/self/mounts)
        while read -r _ path type options _; do
            current=$(awk -F : -v options=",$options," -v type="$type" \
                "type == \"cgroup2\" ? \$1 == 0 : \$2 && index(options, \",\" \$2 \",\") { print \$3 }" /proc/self/cgroup)
            group=$path$current/$0
            mkdir "$group"
            for file in cpuset.cpus cpuset.mems; do
                [[ $type == cgroup2 || ! -e $group/$file ]] || cat "$group/../$file" > "$group/$file"
            done
            echo 0 > "$group/cgroup.procs"
        done <<< "$mounts"
        exec unshare --cgroup "$BASH" -ec "
            while read -r _ path type options _; do umount \$path; mount -t \$type -o \$options cgroup \$path; done <<< \"\$0\"
            exec \"\$@\"" "$mounts" "$@"' "${work##*/}-$1" "${@:2}"
}

# start_docker OPTION...
start_docker() {
    step "a private Docker engine"
    own_cgroups docker dockerd --config-file <(echo '{}') --data-root "$work/disks/docker" --host "$DOCKER_HOST" --group "$user" \
        --exec-opt native.cgroupdriver=cgroupfs "$@" &> "$work/logs/docker" &
    disown
    wait_until "the engine answers" succeeds docker info
}

# import_image NAME PROGRAM...: makes an image of these programs, their libraries and the files in $work/root, which it then empties.
# `changes` holds further instructions, one on each line.
import_image() {
    local file options=()
    for file in "${@:2}" $(ldd "${@:2}" | grep -o '/[^ :]*' | sort -u); do install -D "$file" "$work/root$file"; done
    install -d -m 1777 "$work/root/tmp"
    while read -r file; do options+=(--change "$file"); done <<< "ENV PATH=/usr/bin${changes:+$'\n'$changes}"
    tar -C "$work/root" -c . | docker import "${options[@]}" - "$1"
    rm -r "$work/root"
}

# Makes the stand-ins for the two images that the Dockerfile starts from.
import_base_images() {
    local bases libraries
    mapfile -t bases < <(awk '$1 == "FROM" { print $2 }' "$repository/deploy/containers/Dockerfile")
    mapfile -t libraries < <(ldd "$LOCKSTEP_BINARIES/lockstep" | grep -o '/[^ :]*')
    install -D -m 0644 -t "$work/root/etc/ssl/certs" /etc/ssl/certs/ca-certificates.crt
    import_image "${bases[1]}" "${libraries[@]}"
    install -D "$LOCKSTEP_BINARIES/lockstep" "$work/root/built"
    printf '#!/bin/sh\ninstall -D /built target/dist/lockstep\n' | install -D /dev/stdin "$work/root/usr/bin/cargo"
    import_image "${bases[0]}" /bin/sh /usr/bin/{install,ln,rm,strip}
}

# build_image DIRECTORY: runs the guide's command in a checkout or an unpacked tarball.
build_image() {
    step "the image, from $1"
    import_base_images
    (cd "$1" && bash -ec "$(guide_blocks containers.md "The image" | sed -z "${edits:-}" | tr -d '\0')")
}
