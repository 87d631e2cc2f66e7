# shellcheck shell=bash
# Debian hosts, on which the commands of the manual's guides are run as they stand there.

# shellcheck source=testing/deployment/hosts.bash
source "$(dirname "${BASH_SOURCE[0]}")/hosts.bash"
require apt-get dpkg-deb objdump runuser strip systemd-sysusers
LOCKSTEP_PACKAGES=$work DPKG_DEB_COMPRESSOR_TYPE=none "$repository/scripts/package" deb

# add_debian_host NAME NUMBER
add_debian_host() {
    add_host "$@"
    on "$1" install -t /usr/local/sbin "$here/systemctl" "$here/scp"
    # The hosts have no route to an archive of packages.
    on "$1" sh -c 'rm -rf /var/lib/apt/lists/*; echo "APT::Install-Recommends false;" > /etc/apt/apt.conf.d/offline'
}

# run_block TEXT: its first line names the hosts, as in "# on host-1 and host-2, at the same time". N stands for a host's number.
run_block() {
    local where=${1%%$'\n'*} host jobs=() job
    [[ $where == "# on host-"* ]] || fail "this block does not say where it runs: $1"
    while read -r host; do
        printf -- '-- %s\n%s\n' "$host" "${1#*$'\n'}"
        on "$host" env HOME="$home" PATH="/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin" bash -ec "${1//host-N/$host}" < /dev/null &
        jobs+=($!)
        [[ $where == *"at the same time"* ]] || wait $!
    done < <(grep -o 'host-[0-9]' <<< "$where")
    for job in "${jobs[@]}"; do wait "$job"; done
}
