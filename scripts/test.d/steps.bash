# What scripts/test and scripts/lint share: headings, skips and the summary.

work=$(mktemp -d)
trap 'rm -rf -- "$work"' EXIT
result=0

# Tests write a line for each skip: the test, a tab, and what it needs (testing/test-support/src/skip.rs).
export LOCKSTEP_TEST_SKIP_LOG=$work/skips
: > "$LOCKSTEP_TEST_SKIP_LOG"

step() { printf '\n== %d:%02d %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$*"; }
has() { "$@" --version > /dev/null 2>&1; }

# Records that step $1 of the script cannot run without the tool $2.
skip() {
    if [[ -n ${LOCKSTEP_TEST_NO_SKIPS+set} ]]; then
        echo "$0: \"$1\" needs $2, and LOCKSTEP_TEST_NO_SKIPS forbids skipping it" >&2
        exit 1
    fi
    echo "skipped: this needs $2"
    printf '%s\t%s\n' "$1" "$2" >> "$LOCKSTEP_TEST_SKIP_LOG"
}

# Prints the result, the skips and an optional last line, and exits with $result.
finish() {
    if [[ $result == 0 ]]; then step "passed"; else step "FAILED"; fi
    echo "skipped in whole or in part: $(cut -f1 "$LOCKSTEP_TEST_SKIP_LOG" | sort -u | wc -l)"
    sort -u "$LOCKSTEP_TEST_SKIP_LOG" | cut -f2 | sort | uniq -c | sort -rn | sed -E 's/^( *[0-9]+) /\1 for lack of /'
    [[ ! -s $LOCKSTEP_TEST_SKIP_LOG ]] || echo "On Debian, .ci/install-tools installs all these programs."
    [[ $# == 0 ]] || echo "$*"
    exit "$result"
}

# Prints the comment at the top of a script.
usage() { sed -n '2,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$1"; }
