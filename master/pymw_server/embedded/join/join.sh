#!/bin/sh
# Lends this computer to a PyMW project, until the script is stopped. It needs no root, and leaves no files.
# It contains the volunteers' key, so keep it private. `pymw project join-script` has written it.
# Grid Engine would use csh, and end a job with signal 9 only:
#$ -S /bin/sh
#$ -notify
# With `. join.sh`, every `exit` would close the user's own shell.
case $- in *i*) echo 'pymw: start this script with "sh join.sh", not inside your own shell.' >&2; return 2 ;; esac #
# After a copy by way of Windows, the next line ends with a carriage return. The last "#" hides another.
line_end=
[ -z "$line_end" ] || { echo 'pymw: this script has Windows line ends. Copy it unchanged, with scp.' >&2; exit 2; } #

# With --shared-disk: the task key whose calls run without a sandbox, and get this job's variables and umask.
shared_key='@SHARED_KEY@'
job_variables=${shared_key:+$(od -A n -v -t x1 /proc/$$/environ; echo /; od -A n -v -t x1 /proc/self/environ)}
job_umask=$(umask)

url=@URL@
usage='usage: sh join.sh [OPTION...]
       ssh COMPUTER sh -s -- [OPTION...] < join.sh
       sbatch [SBATCH_OPTION...] join.sh [OPTION...]
  --processors N   lend at most N processors (default: all that this job or user may use)
  --memory SIZE    lend at most this much memory, such as 500M or 16G
  --time H:MM:SS   leave after this long, also as in 90s, 30m, 2h or 7d (default: the time limit of a Slurm job)
  --no-gpus        lend no GPU
  --pause-if-busy  pause while other programs use more than a quarter of the processors
  --idle SECONDS   leave after this long without a call; 0: never (default: 300 in a batch job, else 0)'

say() { printf 'pymw: %s\n' "$*" >&2; }
fail() { say "$*"; exit 1; }
is_number() { case $1 in '' | *[!0-9]* | 0?* | ????????????????*) return 1 ;; esac; }
now() { cut -d . -f 1 /proc/uptime; }

# seconds_in TIME: prints the seconds in a time such as 30m, 2:00:00 or 1-12:00:00, and nothing for other words.
seconds_in() {
    printf '%s\n' "$1" | awk -F '[-:]' '
        BEGIN { unit["s"] = 1; unit["m"] = 60; unit["h"] = 3600; unit["d"] = 86400 }
        /^[0-9]+[smhd]$/ { printf "%.0f\n", substr($0, 1, length($0) - 1) * unit[substr($0, length($0))] }
        /^([0-9]+-)?[0-9]+:[0-5][0-9]:[0-5][0-9]$/ {
            printf "%.0f\n", (NF == 4) * $1 * 86400 + $(NF - 2) * 3600 + $(NF - 1) * 60 + $NF
        }'
}

read_options() {
    batch=${SLURM_JOB_ID-}${PBS_JOBID-}${LSB_JOBID-}${SGE_TASK_ID-}${FLUX_JOB_ID-}${OAR_JOB_ID-}
    batch=$batch${_CONDOR_SLOT-}${_CONDOR_MACHINE_AD-}
    most_processors='' most_megabytes='' no_gpus='' leave_at='' idle_limit=0 busy_percent=0
    [ -z "$batch" ] || idle_limit=300
    while [ $# -gt 0 ]; do
        option=${1%%=*}
        case $1 in
            --help | -h) echo "$usage"; exit ;;
            --no-gpus) no_gpus=--no_gpus; shift; continue ;;
            --pause-if-busy) busy_percent=25; shift; continue ;;  # as in an installed BOINC
            *=*) value=${1#*=}; shift ;;
            *) value=${2-}; shift $(($# > 1 ? 2 : 1)) ;;
        esac
        number=${value%[MG]}
        [ "$option" != --time ] || number=$(seconds_in "$value")
        is_number "$number" || number=wrong
        case $option:$number:${value#"$number"} in
            --processors:[1-9]*:) most_processors=$number ;;
            --memory:[1-9]*:M) most_megabytes=$number ;;
            --memory:[1-9]*:G) most_megabytes=$((number * 1024)) ;;
            --time:[1-9]*) leave_at=$(($(now) + number)) ;;
            --idle:[0-9]*:) idle_limit=$number ;;
            *) say "wrong option: $option $value"; echo "$usage" >&2; exit 2 ;;
        esac
    done
}

choose_archive() {
    [ "$(uname -s)" = Linux ] || fail "this script needs Linux. Install BOINC here, and attach it to $url."
    case $(uname -m) in
        @ARCHIVES@
        *) fail "this script has no BOINC client for $(uname -m) processors." ;;
    esac
    for tool in awk gzip mkfifo mktemp nproc od sha256sum stat tar timeout; do
        command -v "$tool" >/dev/null || fail "this computer lacks the program $tool, which this script needs."
    done
    command -v curl >/dev/null || command -v wget >/dev/null || fail "this computer has neither curl nor wget."
}

# --- The allocation

# least: prints the smallest limit among the lines that it reads, if any. Only a positive number is a limit.
least() { awk '/^[1-9][0-9]*$/ && (!smallest || $0 + 0 < smallest + 0) { smallest = $0 } END { print smallest }'; }
least_of() { printf '%s\n' "$@" | least; }

# Prints the directories of this process's cgroups, of version 1 or 2, and of their parents.
cgroups() {
    while IFS=: read -r _ controllers path; do
        while echo "/sys/fs/cgroup/$controllers$path"; [ -n "$path" ]; do path=${path%/*}; done
    done </proc/$$/cgroup
}

# Sets slurm_job to Slurm's own line about this job, job_end and submitted. Unlike the job's variables, that line
# has nothing of another job that has submitted this one. Without an answer, all three stay as they are.
ask_slurm() {
    [ -n "${SLURM_JOB_ID-}" ] || return 0
    # The last job of an array has the number of the whole array.
    line=$(SLURM_TIME_FORMAT=%s timeout 20 scontrol -d -o show job "$SLURM_JOB_ID" 2>/dev/null |
        grep "^JobId=$SLURM_JOB_ID ") || return 0
    slurm_job=$line job_end=''
    time_limit=$(seconds_in "$(slurm_field TimeLimit)")
    run_time=$(seconds_in "$(slurm_field RunTime)")
    [ -z "$time_limit" ] || job_end=$(($(now) + time_limit - ${run_time:-0}))
    submit_time=$(slurm_field SubmitTime)
    if is_number "$submit_time"; then submitted=$(($(now) + submit_time - $(date +%s))); fi
}
slurm_field() { printf '%s\n' "$slurm_job" | sed -n "s/.* $1=\([^ ]*\).*/\1/p"; }

# slots_here: reads lines of a host name and its slots, or a line for each slot, and prints this node's sum.
slots_here() {
    awk -v node="$(uname -n)" '
        function short(name) { sub(/[.].*/, "", name); return tolower(name) }
        short($1) == short(node) { slots += (NF > 1 ? $2 : 1) }
        END { print slots + 0 }'
}
condor_field() { sed -n "s/^$1 *= *\([0-9]*\).*/\1/p" "${_CONDOR_MACHINE_AD:-/dev/null}" 2>/dev/null; }

# salloc runs its command on the login node, with the job's variables.
check_node() {
    [ -n "${SLURM_JOB_ID-}" ] && [ -n "${SLURM_JOB_NODELIST-}" ] || return 0
    nodes=$(timeout 20 scontrol show hostnames "$SLURM_JOB_NODELIST" 2>/dev/null)
    [ -n "$nodes" ] || nodes=${SLURMD_NODENAME:-$SLURM_JOB_NODELIST}
    [ "$(echo "$nodes" | slots_here)" -gt 0 ] || echo "$nodes" | grep -qxF -e "${SLURMD_NODENAME-}" ||
        fail "$(uname -n) is not a node of job $SLURM_JOB_ID. Start the script there with: srun sh join.sh"
}

# Prints what each batch system says about the job's processors on this node.
granted_processors() {
    echo $((slurm_processors > copies ? slurm_processors / copies : slurm_processors > 0))
    condor_field Cpus
    printf '%s\n' "${PBS_NUM_PPN-}" "${PBS_JOBID:+${NCPUS-}}"
    echo "${LSB_MCPU_HOSTS-}" | awk '{ for (i = 1; i < NF; i += 2) print $i, $(i + 1) }' | slots_here
    echo "${LSB_HOSTS-}" | tr ' ' '\n' | slots_here
    for hosts in "${PE_HOSTFILE-}" "${OAR_NODEFILE-}"; do [ ! -r "$hosts" ] || slots_here <"$hosts"; done
    [ "${NHOSTS:-1}" != 1 ] || echo "${NSLOTS-}"
}

# The same for its megabytes. Slurm sets at most one of its two variables, and the other may be inherited.
granted_megabytes() {
    condor_field Memory
    printf '%s\n' "$slurm_job" | tr ' ' '\n' | sed -n 's/^Mem=//p'
    [ "$(slurm_field MinMemoryNode)" != 0 ] || return 0
    [ -n "$(slurm_field MinMemoryNode)" ] || echo $((${SLURM_MEM_PER_CPU:-0} * slurm_processors))
    [ -n "${SLURM_MEM_PER_CPU:+$(slurm_field MinMemoryCPU)}" ] || echo "${SLURM_MEM_PER_NODE-}"
}

# Sets processors to all that the job or the user has.
measure_processors() {
    granted=$(granted_processors | least)
    if [ -n "$batch" ] && [ -z "$granted" ]; then
        granted=${most_processors:-1}
        [ -n "$most_processors" ] || say "warning: cannot tell how many processors this job has on this node," \
            "so it lends one. If it has more, add --processors N."
    fi
    quota=$(cgroups | while read -r group; do
        cat "$group/cpu.max" "$group/cpu.cfs_quota_us" "$group/cpu.cfs_period_us" | tr '\n' ' '
        echo
    done 2>/dev/null | awk '$1 + 0 > 0 && $2 > 0 { print ($1 < $2 ? 1 : int($1 / $2)) }' | least)
    affinity=$(unset OMP_NUM_THREADS OMP_THREAD_LIMIT; nproc)
    processors=$(least_of "$affinity" "$quota" "$granted")
}

# Sets megabytes and memory_percent.
measure_memory() {
    total=$(awk '/^MemTotal:/ { print int($2 / 1024) }' /proc/meminfo)
    limit=$(cgroups | while read -r group; do
        cat "$group/memory.max" "$group/memory.high" "$group/memory.limit_in_bytes"
    done 2>/dev/null | awk '{ printf "%.0f\n", int($1 / 1048576) }' | least)
    megabytes=$(least_of "$total" "$limit" "$(granted_megabytes)")
    if [ "$megabytes" -lt "$total" ]; then
        megabytes=$((megabytes / copies))
    elif [ -n "$batch" ]; then  # the batch system doesn't share out memory, so take the processors' share
        megabytes=$((total * processors / $(grep -c '^cpu[0-9]' /proc/stat)))
    elif [ -z "$most_megabytes" ]; then  # a desktop's user needs memory too
        most_megabytes=$((total / 2))
    fi
    # The client and its workers need some. With a sixteenth, a call with memory=8e9 still fits into --mem=8G.
    reserve=$((megabytes < 1024 ? megabytes / 10 : megabytes / 16))
    megabytes=$(least_of $((megabytes - reserve)) "$most_megabytes")
    memory_percent=$(awk "BEGIN { printf \"%.4f\", 100 * $megabytes / $total }")
}

# A job may see GPUs that it was not given. If it has some, variables such as CUDA_VISIBLE_DEVICES name them.
has_gpus() {
    if [ -z "${SLURM_JOB_ID-}" ]; then
        [ -n "${CUDA_VISIBLE_DEVICES-}${ROCR_VISIBLE_DEVICES-}" ]
    elif [ -z "$slurm_job" ] || printf '%s\n' "$slurm_job" | grep -qiE '(gres|tres)[^ ]*gpu'; then
        [ -n "${SLURM_JOB_GPUS-}${SLURM_STEP_GPUS-}" ]
    else
        return 1
    fi
}

# Sets processors, megabytes, memory_percent, no_gpus, job_end and submitted.
measure() {
    check_node
    slurm_job='' job_end='' submitted=$(now) slurm_processors=${SLURM_CPUS_ON_NODE:-0}
    if is_number "${SLURM_JOB_END_TIME-}"; then job_end=$(($(now) + SLURM_JOB_END_TIME - $(date +%s))); fi
    ask_slurm
    # srun may start several copies of this script, which share the job's part of the node.
    copies=$(echo "${SLURM_GTIDS:-0}" | awk -F , '{ print NF }')
    measure_processors
    measure_memory
    processors=$(least_of "$processors" "$most_processors")
    [ -z "$batch" ] || has_gpus || no_gpus=--no_gpus
    if [ "${SLURM_JOB_NUM_NODES:-1}" != 1 ] && [ -z "${SLURM_STEP_ID-}" ]; then
        say "warning: this job has $SLURM_JOB_NUM_NODES nodes, but lends only this one. Use --array for more."
    fi
}

# Prints the seconds until the allocation ends, and nothing if it has no known end.
time_left() {
    end=$(least_of "$job_end" "$leave_at")
    [ -n "$end" ] || return 0
    seconds=$((end - $(now)))
    echo $((seconds > 0 ? seconds : 0))
}

# If the user's own batch script has started this one, Slurm kills it at the time limit without a warning.
is_job_ending() { [ -n "$job_end" ] && [ $((job_end - $(now))) -le 10 ]; }

# --- The private directory. Its name is pymw-NODE-PROCESS-STARTED-RANDOM, so that later starts know whose it is.

# started PID: prints when a living process has started, which tells it from others that get its number.
started() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | awk '$1 != "Z" { print $20 }'; }

# Sets dir to a new directory with room for a Python and its packages, in which programs may run.
make_directory() {
    node=$({ uname -n; cat /etc/machine-id; readlink /proc/self/ns/pid; } 2>/dev/null | sha256sum | cut -c 1-8)
    set -- "${SLURM_TMPDIR-}" "${TMPDIR-}" /tmp /var/tmp /scratch /local /dev/shm "${HOME-}"
    for place; do remove_left "$place"; done
    # A task of the usual size goes only to a computer with about 1.5 GB of room, so less is the last resort.
    if choose_place hidden 2e9 "$@" || choose_place hidden 3e8 "$@"; then return; fi
    choose_place exposed 2e9 "$@" || choose_place exposed 3e8 "$@" ||
        fail "found no directory with 300 MB of room in which programs may run. Set TMPDIR to one."
    say "warning: the sandbox does not keep tasks from ${dir%/*}, but no other directory has room. $(dangers)" \
        "To prevent that, set TMPDIR to another one."
}

# exposure PLACE: prints "exposed" if the sandbox lets tasks into a directory, and otherwise "hidden".
exposure() {
    path=$(real_path "$1")
    for allowed in /dev/shm @READABLE@; do
        allowed=$(real_path "$allowed") || continue
        case $path/ in "$allowed"/*) echo exposed; return ;; esac
    done
    # A node without a disk may have a part of /dev/shm mounted elsewhere, too.
    if [ "$(stat -f -c %t "$path") $(device "$path")" = "1021994 $(device /dev/shm)" ]; then
        [ "$(device /dev/shm)" = "$(device /dev)" ] || { echo exposed; return; }
    fi
    echo hidden
}
real_path() { (cd -P "$1" 2>/dev/null && pwd -P); }
device() { stat -L -c %d "$1" 2>/dev/null; }

# Prints what follows if tasks can reach the private directory.
dangers() {
    if [ -n "$shared_key" ]; then
        echo "Any task may read this job's variables, and act as you by changing the calls with shared_disk=True."
    else
        echo "Any task may read the volunteers' key, and act as you by changing this script's files."
    fi
}

# choose_place EXPOSURE BYTES PLACE...: makes dir in the best such place that has this much room.
choose_place() {
    wanted=$1 room=$2
    shift 2
    # The types of statfs(2): first local disks (ext, XFS, Btrfs, ZFS, F2FS, overlay), then tmpfs, then any.
    for types in 'ef53|58465342|9123683e|2fc12fc1|f2f52010|794c7630' 1021994 '.*'; do
        for place; do
            stat -f -c '%t %a %S' "$place" 2>/dev/null |
                awk "/^($types) / && \$2 * \$3 > $room { fits = 1 } END { exit !fits }" || continue
            [ "$(exposure "$place")" = "$wanted" ] || continue
            dir=$(cd -P "$place" && mktemp -d "${PWD%/}/pymw-$node-$$-$(started $$)-XXXXXX" 2>/dev/null) || continue
            echo '#!/bin/sh' >"$dir/try" && chmod 700 "$dir/try" && "$dir/try" 2>/dev/null && return
            rm -rf "$dir"
        done
    done
    return 1
}

# remove_left PLACE: cleans up after this user's scripts on this node that were killed.
remove_left() {
    for left in "$1/pymw-$node"-*-*-*; do
        if [ -L "$left" ] || [ ! -O "$left" ]; then continue; fi
        owner=${left##*/pymw-"$node"-}
        owner=${owner%-*}
        [ "$(started "${owner%-*}")" = "${owner#*-}" ] || (cd -P "$left" 2>/dev/null && leave)
    done
}

# --- The project

# request SECONDS URL [FILE]: sends FILE, and prints the answer. BusyBox's wget may have no time limit of its own.
request() {
    if command -v curl >/dev/null; then
        # shellcheck disable=SC2002  # a curl from a snap has its own /tmp, and can use only pipes
        cat "${3:-/dev/null}" | HOME=$PWD timeout -s KILL "$1" curl -q -fsS --speed-time 60 ${3:+--data-binary @-} "$2"
    else
        true >wgetrc  # in place of the system's and the user's, which may name a proxy
        HOME=$PWD WGETRC=wgetrc SYSTEM_WGETRC=wgetrc timeout -s KILL "$1" wget -t 1 -O - ${3:+"--post-file=$3"} "$2"
    fi 2>request.log
}

# Asks the project about this computer. The answer has lines such as "state joined", which `field` reads.
ask() {
    seconds=$(time_left)
    query=${seconds:+"&time_left=$seconds"}
    age=$(($(now) - submitted))
    if [ -n "$batch" ] && [ "$idle_limit" != 0 ] && is_number "$age"; then query="$query&age=$age"; fi
    request 10 "${url}computer/status${query:+?${query#?}}" secret | head -c 4000 | tr -cd '\n -~' >answer
    [ -n "$(field state)" ]
}
field() { sed -n "s/^$1 //p" answer | head -n 1; }
cause() {
    grep -iE 'curl|wget|error|failed|killed' request.log | tail -n 1 | tr -cd ' -~' |
        sed 's/ after [0-9]* ms//; s/.*Killed.*/no answer/; s/[.]$//'
}

download() {
    (exec 3>&-; request 900 "${url}download/$archive" | head -c "$size" >client.tar.gz) &
    wait $!  # unlike a command in the foreground, this ends at a signal
    [ "$(sha256sum <client.tar.gz | cut -c 1-64)" = "$hash" ]
}

# Waits until the project answers. A job that gave up sooner than an idle one would empty the batch queue.
await_project() {
    last_call=$(now)
    until ask; do
        # Waiting would not help.
        ! cause | grep -qE ' 400( |:|$)' || fail "$url does not understand this computer's requests: $(cause)."
        note_outage
        for _ in 1 2 3; do tick; done
    done
    end_with_study
}

end_with_study() {
    [ "$(field study)" = over ] || return 0
    say "the study is over: its calls have ended, and its programs have closed."
    exit 0
}

# Says that the project does not answer, and ends the script if that has kept it idle for too long.
note_outage() {
    ! is_idle_for_long || fail "cannot reach $url: $(cause). Is its server running, and its port open?"
    say_once "$url does not answer, so the script waits: $(cause)"
}
is_idle_for_long() { [ "$idle_limit" -gt 0 ] && [ $(($(now) - last_call)) -ge "$idle_limit" ]; }

fetch_client() {
    for pause in 0 1 2 4; do  # the server may stop meanwhile, or be busy with other nodes
        sleep $pause
        await_project
        download && return
    done
    fail "${url}download/$archive is missing, or has the wrong hash. $(cause)"
}

# Whether the client has a finished result that the project lacks. A worker that has stayed has delivered its
# job's result itself, and leaves that of a last guest in a spare output (pymw_worker/stay/spares.py).
has_undelivered() {
    awk -F '[<>]' '
        $2 == "result" { is_finished = has_stayed = 0 }
        $2 == "state" { is_finished = ($3 == 4 || $3 == 5) }
        /the job has stayed for/ { has_stayed = 1 }
        $2 == "file_name" { file = $3 }
        $2 == "open_name" && $3 == "pymw_spare" { print "spare", file }
        $2 == "/result" && is_finished && !has_stayed { print "own" }
    ' client_state.xml 2>/dev/null | while read -r kind file; do
        if [ "$kind" = own ] || exists projects/*/"$file"; then echo found; fi
    done | grep -q found
}
exists() { [ -e "$1" ]; }

# Prints the processes that were started with a HOME in the current directory: the client, workers and tasks.
# Calls without a sandbox have the user's HOME, and match by their PYMW_SCRIPT_HOME.
processes_here() {
    for process in /proc/[0-9]*; do
        [ -O "$process" ] && tr '\0' '\n' <"$process/environ" | grep -qF "HOME=$PWD" && echo "${process#/proc/}"
    done
}

# Leaves the project, and removes the current directory with its processes. Returns 1 if the project was not told,
# and 2 if it also lacks results.
leave() {
    end=$(kind_of_end)
    [ "$end" != memory ] || sleep 1  # the workers first report what their calls have used
    # The project hears it first, so that it takes the end of the tasks for no error.
    for _ in 1 2; do [ -s secret ] && request 8 "$(cat url)computer/leave${end:+?end=$end}" secret >/dev/null && break; done
    untold=$(($? != 0))
    if [ $untold = 1 ] && has_undelivered; then untold=2; fi
    for signal in TERM 0 0 0 KILL KILL KILL; do
        processes=$(processes_here 2>/dev/null)
        [ -n "$processes" ] || break
        # shellcheck disable=SC2086  # a word for each process
        kill -s $signal $processes 2>/dev/null
        sleep 1
    done
    for link in "/tmp/pymw-$(id -u)"-*; do  # workers make them for long paths
        case $(readlink "$link") in "$PWD"/*) rm -f "$link" ;; esac
    done
    rm -rf "$PWD" 2>/dev/null || { chmod -R u+rwx "$PWD" && rm -rf "$PWD"; }
    return $untold
}

# Writes the file that kind_of_end reads. If this script is killed, the next one on the node leaves for it.
note_job() {
    [ -n "$batch" ] || return 0
    output=$(slurm_field StdErr)
    [ -f "$output" ] || output=$(readlink /proc/$$/fd/2)  # the name may have a space or a pattern
    [ -f "$output" ] || output=''
    printf '%s\n' "${SLURM_JOB_ID:+$SLURM_JOB_ID $output}" >job
}

# Prints "memory" if the batch system has ended the job for its memory, "other" if not, and nothing if that is unknown.
kind_of_end() {
    [ -e job ] || { echo other; return; }
    read -r job_id output <job
    ending=$(timeout -s KILL 2 tail -n 50 "$output" 2>/dev/null) || return 0
    words="[ =]${job_id}[. ].*exceeded memory limit"
    words="$words|oom.kill event.*[ =]${job_id}[. ]"  # with cgroups
    if printf '%s\n' "$ending" | grep -qE "$words"; then echo memory; else echo other; fi
}

# A second process leaves as soon as this one closes a pipe, so that even signal 9 cleans up.
leave_at_the_end() {
    mkfifo alive || exit
    (
        trap '' HUP INT QUIT TERM PIPE USR1 USR2 XCPU
        flock -n -s 5 2>/dev/null  # or systemd-tmpfiles removes files from here after ten days
        read -r _ <alive
        leave
    ) 5<. &
    guard=$!
    exec 3>alive
    trap 'trap "" HUP INT QUIT TERM PIPE; exec 3>&-; wait $guard; say_goodbye $?' EXIT
    trap 'exit 0' HUP INT QUIT TERM PIPE USR1 USR2 XCPU
}

# say_goodbye STATUS: reports the status of `leave`.
# shellcheck disable=SC2317,SC2329  # a trap calls it
say_goodbye() {
    case $computer:$1 in
        :*) ;;
        *:0) say "left the project." ;;
        *:2) fail "left with undelivered results, because the project does not answer. Their calls will run again." ;;
        *) say "left the project, but could not tell it so. Any calls with undelivered values will run again." ;;
    esac
}

# --- BOINC's client

# The code signing key is among these settings, so the client runs only programs that the project has signed.
write_settings() {
    identity=@IDENTITY_PREFIX@$(sha256sum <secret | cut -c 1-32)
    env -i client/lib/ld.so --library-path client/lib client/bin/boinc --version >client.log 2>&1 || return
    IFS='. ' read -r major minor release _ <client.log
    @SETTINGS@
    for file in "${SSL_CERT_FILE-}" @CERTIFICATES@; do
        if [ -r "$file" ]; then cp "$file" ca-bundle.crt; break; fi
    done
}

# Prints the words that begin the client's command. Each worker runs below an orphan (pymw_worker/boinc/stand_in.py),
# and some batch systems find a job's processes by their parents, as Slurm's proctrack/linuxproc does. They limit and
# count tasks only if a process of the job adopts these orphans. The shell cannot ask for that, but Python can.
adopter() {
    [ -n "$batch" ] && /usr/bin/python3 -I -S -c 'import ctypes, subprocess' 2>/dev/null || return 0
    cat >adopter.py <<'END' || return 0
import ctypes, os, subprocess, sys
ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)  # PR_SET_CHILD_SUBREAPER
os.environ.pop("LC_CTYPE", None)  # Python has set it
client = subprocess.Popen(sys.argv[1:], close_fds=False)
while os.wait()[0] != client.pid:
    pass
END
    echo /usr/bin/python3 -I -S adopter.py
}

start_client() {
    # To find GPUs, the client runs /proc/self/exe, which is the loader. So it starts from a copy of the loader
    # that is deleted, and the name that Linux reports for that copy belongs to a script that starts the client.
    printf '#!/bin/sh\nexec client/lib/ld.so --library-path client/lib client/bin/boinc "$@"\n' >'loader (deleted)'
    chmod 700 'loader (deleted)' && cp client/lib/ld.so loader && ln -s /proc/self/fd/4 boinc && mkdir tmp hidden || exit
    for program in @HIDDEN_PROGRAMS@; do ln -s /bin/false "hidden/$program"; done  # it would start a container
    exec 4<loader
    rm loader
    printf '%s\n' "$job_variables" >job_variables || exit
    inherited='[A-Z]+_VISIBLE_DEVICES|CUDA_DEVICE_ORDER|GPU_DEVICE_ORDINAL|ZE_AFFINITY_MASK|SSL_CERT_FILE'
    # In a batch job, tasks keep the job's priority, because its processors are theirs.
    # shellcheck disable=SC2046  # a word for each variable
    env -i PATH="$dir/hidden:/usr/local/bin:/usr/bin:/bin" HOME="$dir" TMPDIR="$dir/tmp" \
        ${shared_key:+"PYMW_SHARED_DISK=$shared_key $job_umask $dir"} \
        $(env | grep -E "^($inherited)=[-,./:_[:alnum:]]*\$") \
        $(adopter) \
        ./boinc --library-path client/lib client/bin/boinc --gui_rpc_unix_domain $no_gpus ${batch:+--no_priority_change} \
        @ARGUMENTS@ >>client.log 2>&1 3>&- &
    client=$!
}

# Cuts off the beginning of each log that has grown too large. That works in place, because the client appends.
trim_logs() {
    stat -c '%s %n' @LOGS@ 2>/dev/null | while read -r bytes log; do
        [ "$bytes" -gt @LARGEST_LOG@ ] || continue
        whole_lines=$(tail -c @KEPT_OF_LOG@ "$log" | sed 1d)
        true >"$log"
        printf '%s\n' "$whole_lines" >>"$log"
    done
}

say_once() { [ -z "$1" ] || grep -qsxF -e "$1" said || { printf '%s\n' "$1" >>said; say "$1"; }; }

# Reports what the project says, and ends the script when the project has no use for this computer.
follow_project() {
    if ! ask; then
        if exists slots/*/init_data.xml || has_undelivered; then last_call=$(now); fi
        note_outage
        answers_since=$(now)
        return
    fi
    end_with_study
    case $(field state) in
        refused) fail "the project refuses this computer: $(field reason)" ;;
        left) exit 0 ;;
        joined) follow_computer ;;
        *) await_client ;;
    esac
    rest=$(field pause)  # a project with many computers asks for one
    if ! is_number "$rest" || [ "$rest" -gt 300 ]; then
        rest=5
        [ -n "$computer" ] || rest=1
    fi
}

follow_computer() {
    earlier=$computer computer=$(field computer) idle=$(field idle)
    lent="$processors processors"
    [ "$processors" != 1 ] || lent="1 processor"
    [ -n "$earlier" ] || say "$(uname -n) has joined $url as computer $computer," \
        "with $lent and $megabytes MB, in $dir."
    say_once "$(field note)"
    [ -z "$(field warning)" ] || say_once "warning: $(field warning). $(dangers)"
    is_number "$idle" || idle=0
    last_call=$(($(now) - idle))
    if is_idle_for_long; then
        say "there has been no call for $idle_limit seconds."
        exit 0
    fi
}

# The client's start may take minutes where /usr/lib is on a slow disk.
await_client() {
    waited=$(($(now) - answers_since))
    if [ $waited -gt 60 ] && [ ! -e is_late ]; then
        : >is_late
        say "BOINC's client has not joined yet. The end of its log:$(echo; tail -n 5 client.log)"
    fi
    [ "$idle_limit" = 0 ] || [ $waited -lt 600 ] || fail "BOINC's client has not joined within ten minutes."
}

# Whether ssh has started the script. A job inherits SSH_CONNECTION, and a login on its node may get its variables.
is_under_ssh() {
    [ -n "${SSH_CONNECTION-}" ] || return 1
    [ -n "$batch" ] || return 0
    ancestor=$PPID
    while [ "${ancestor:-0}" -gt 1 ]; do
        grep -qs '^sshd' "/proc/$ancestor/comm" && return
        ancestor=$(sed -n 's/^PPid:[^0-9]*//p' "/proc/$ancestor/status" 2>/dev/null)
    done
    [ -n "${SLURM_JOB_ID-}" ] && [ -z "${SLURMD_NODENAME-}" ]  # /proc may hide sshd
}

# The end of an ssh connection sends no signal. Only writing reveals it, and a terminal shows nothing for \r.
check_connection() {
    if [ -p /proc/$$/fd/1 ] || [ -S /proc/$$/fd/1 ]; then
        printf '\r' || exit 0
    elif [ -p /proc/$$/fd/2 ] || [ -S /proc/$$/fd/2 ]; then
        printf '\r' >&2 || exit 0
    fi
}

# Waits a second, and ends the script if its connection or its time has ended.
tick() {
    sleep 1 3>&- &
    wait $!
    [ -z "$has_connection" ] || check_connection
    [ -s secret ] || fail "something has deleted the files in $dir. Start the script again."
    if [ -n "$leave_at" ] && [ "$(now)" -ge "$leave_at" ]; then
        say "the time of --time is over."
        exit 0
    fi
    if is_job_ending && ask_slurm && is_job_ending; then  # it may have been suspended or extended
        say "the job has reached its time limit."
        exit 0
    fi
}

main() {
    export LC_ALL=C
    unset CDPATH http_proxy https_proxy all_proxy HTTPS_PROXY ALL_PROXY  # the client uses no proxy either
    umask 077
    computer='' has_connection=''
    read_options "$@"
    if is_under_ssh; then has_connection=yes; fi
    choose_archive
    measure
    make_directory
    cd "$dir" || exit
    leave_at_the_end
    echo "$url" >url
    note_job
    od -A n -N 24 -t x1 /dev/urandom | tr -d ' \n' >secret
    fetch_client
    mkdir client || exit
    gzip -dc client.tar.gz | tar -xmf - -C client || fail "cannot unpack BOINC's client in $dir."
    rm client.tar.gz
    write_settings || fail "BOINC's client cannot start here: $(cat client.log)"
    start_client
    last_call=$(now) answers_since=$(now) rounds=0 next_round=0 rest=1
    while tick; kill -0 $client 2>/dev/null; do
        rounds=$((rounds + 1))
        [ $((rounds % 600)) != 0 ] || ask_slurm  # a suspension or an administrator moves the job's end
        [ $rounds -ge $next_round ] || continue
        follow_project
        trim_logs
        next_round=$((rounds + rest))
    done
    fail "BOINC's client has ended. The end of its log:$(echo; tail -n 10 client.log)"
}

# With `sh < join.sh`, no command may read the rest of the script, and a script that was cut off does nothing.
main "$@" </dev/null
