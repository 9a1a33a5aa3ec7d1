# Functions with which .ci/run runs its steps, in sequence or side by side, and reports their times.

scratch=$(mktemp -d)
background=()
current_step=
placement=
running_step=
step_session=
trap finish EXIT

minutes() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

# Ends the current step, and starts one with the given title.
step() {
    end_step
    current_step=$1$placement step_start=$SECONDS
    printf '\n== [%s] %s\n' "$(minutes "$SECONDS")" "$current_step"
}

end_step() {
    [ -n "$current_step" ] || return 0
    printf '%6s %6s  %s\n' "$(minutes "$step_start")" "$(minutes $((SECONDS - step_start)))" "$current_step" \
        >>"$scratch/times"
    current_step=
}

# A step that is still open when its shell exits has failed or was interrupted.
end_last_step() {
    current_step=${current_step:+$current_step: FAILED OR STOPPED}
    end_step
}

# Kills the processes that a step of a candidate has left behind. They first get time to stop their servers, which run in
# other sessions.
end_session() {
    [ -n "$step_session" ] || return 0
    local deadline=$((SECONDS + 20))
    while [ "$SECONDS" -lt "$deadline" ] && pgrep -s "$step_session" >/dev/null; do sleep 0.2; done
    pkill -KILL -s "$step_session" || true
    step_session=
}

# Stops the remaining commands, and prints the time of each step or the summary of a candidate.
finish() {
    local job
    # A second Ctrl-C must not leave a step of a candidate running.
    [ -z "$step_session" ] || trap '' INT TERM HUP
    for job in "${background[@]}"; do
        # A job that has already ended may have failed too.
        kill -- "-$job" 2>/dev/null || wait "$job" || tail -n 40 "$scratch/$job.log"
    done
    for job in $(jobs -p); do kill "$job" 2>/dev/null || true; done
    end_session
    wait
    end_last_step
    if [ -e "$scratch/times" ]; then
        printf '\n%6s %6s  %s\n' Start Time Step
        sort -s -t : -k 1,1n -k 2,2n "$scratch/times"
    fi
    [ ! -e "$scratch/candidate" ] || cat "$scratch/candidate"
    [ -z "$running_step" ] || echo "$running_step was interrupted, and no later step ran."
    rm -rf "$scratch"
}

# Calls each of the given functions that has not succeeded yet, in the foreground or in a background job.
once() {
    local name
    for name in "$@"; do
        [ ! -e "$scratch/$name.done" ] || continue
        "$name"
        touch "$scratch/$name.done"
    done
}

# Makes `once` call the given functions again.
forget() {
    local name
    for name in "$@"; do rm -f "$scratch/$name.done"; done
}

# Calls the given functions in order, in a job that ends at the first failure. With --idle, the job gets only the CPU time
# that the other steps leave unused.
in_background() {
    # Job control gives the job its own process group.
    set -m
    (
        exec >"$scratch/$BASHPID.log" 2>&1 </dev/null
        set +m
        current_step='' placement=' (in the background)'
        trap end_last_step EXIT
        if [ "$1" = --idle ]; then
            chrt --idle --pid 0 "$BASHPID"
            shift
        fi
        once "$@"
        end_step
    ) &
    background+=($!)
    set +m
}

# Prints the output of each background job, and fails if the job has failed.
wait_for_background() {
    step "waiting for the background jobs"
    local job status=0
    for job in "${background[@]}"; do
        wait "$job" || status=$?
        background=("${background[@]:1}")
        cat "$scratch/$job.log"
        [ "$status" -eq 0 ] || exit "$status"
    done
}

# Runs a test command. Failures are repeated at the end, because long logs are often truncated in the middle.
run_tests() {
    local log=$scratch/tests.log
    if "$@" 2>&1 | tee "$log"; then
        echo "Attempts repeated after a stall: $(grep -ac 'is inconclusive' "$log")"
        grep -qE 'Test run with [1-9][0-9]* tests? ' "$log" && return
        echo "No test ran: $*" >&2
        exit 1
    fi
    printf '\n== failures\n'
    grep -a -A 4 -E 'recorded an issue|Sanitizer:|error:|Fatal error|exited with' "$log" || tail -n 40 "$log"
    # A test that hangs ends in a backtrace of all threads, which would bury its name.
    grep -a -o -E '(Test .* recorded an issue|Fatal error).*' "$log" | cut -c 1-200 | tail -n 5 || true
    exit 1
}
