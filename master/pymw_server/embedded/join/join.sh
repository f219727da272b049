#!/bin/sh
# Lends this computer to a PyMW project, until the script is stopped. It needs no root, and leaves no files.
# It contains the volunteers' key, so keep it private. `pymw project join-script` has written it.
# With `. join.sh`, every `exit` would close the user's own shell.
case $- in *i*) echo 'pymw: start this script with "sh join.sh", not inside your own shell.' >&2; return 2 ;; esac #
# After a copy by way of Windows, the next line ends with a carriage return. The last "#" hides another.
line_end=
[ -z "$line_end" ] || { echo 'pymw: this script has Windows line ends. Copy it unchanged, with scp.' >&2; exit 2; } #

url=@URL@
usage='usage: sh join.sh [OPTION...]
       ssh COMPUTER sh -s -- [OPTION...] < join.sh
       sbatch [SBATCH_OPTION...] join.sh [OPTION...]
  --processors N   lend at most N processors (default: all that this job or user may use)
  --memory SIZE    lend at most this much memory, such as 500M or 16G
  --no-gpus        lend no GPU
  --idle SECONDS   leave after this long without a call; 0: never (default: 300 in a batch job, else 0)'

say() { printf 'pymw: %s\n' "$*" >&2; }
fail() { say "$*"; exit 1; }
is_number() { case $1 in '' | *[!0-9]* | 0?* | ????????????????*) return 1 ;; esac; }
now() { cut -d . -f 1 /proc/uptime; }

read_options() {
    batch=${SLURM_JOB_ID-}${PBS_JOBID-}${LSB_JOBID-}${SGE_TASK_ID-}${_CONDOR_SLOT-}${FLUX_JOB_ID-}${OAR_JOB_ID-}
    most_processors='' most_megabytes='' no_gpus='' idle_limit=0
    [ -z "$batch" ] || idle_limit=300
    while [ $# -gt 0 ]; do
        option=${1%%=*}
        case $1 in
            --help | -h) echo "$usage"; exit ;;
            --no-gpus) no_gpus=--no_gpus; shift; continue ;;
            *=*) value=${1#*=}; shift ;;
            *) value=${2-}; shift $(($# > 1 ? 2 : 1)) ;;
        esac
        number=${value%[MG]}
        is_number "$number" || number=wrong
        case $option:$number:${value#"$number"} in
            --processors:[1-9]*:) most_processors=$number ;;
            --memory:[1-9]*:M) most_megabytes=$number ;;
            --memory:[1-9]*:G) most_megabytes=$((number * 1024)) ;;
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

# least NUMBER...: prints the smallest limit. Anything but a positive number, such as "max", is no limit.
least() {
    smallest=$1
    for limit; do
        if is_number "$limit" && [ "$limit" -gt 0 ] && [ "$limit" -lt "$smallest" ]; then smallest=$limit; fi
    done
    echo "$smallest"
}

# Prints the directories of this process's cgroups, of version 1 or 2, and of their parents.
cgroups() {
    while IFS=: read -r _ controllers path; do
        while echo "/sys/fs/cgroup/$controllers$path"; [ -n "$path" ]; do path=${path%/*}; done
    done </proc/$$/cgroup
}

# Sets processors, megabytes, memory_percent and no_gpus.
measure() {
    total=$(awk '/^MemTotal:/ { print int($2 / 1024) }' /proc/meminfo)
    processors=$(unset OMP_NUM_THREADS OMP_THREAD_LIMIT; nproc)  # it counts the affinity
    megabytes=$total
    # srun may start several copies of this script, which share the job's part of the node.
    copies=$(echo "${SLURM_GTIDS:-0}" | awk -F , '{ print NF }')
    quotas=$(cgroups | while read -r group; do
        cat "$group/cpu.max" "$group/cpu.cfs_quota_us" "$group/cpu.cfs_period_us" | tr '\n' ' '
        echo
    done 2>/dev/null | awk '$1 + 0 > 0 && $2 > 0 { print ($1 < $2 ? 1 : int($1 / $2)) }')
    limits=$(cgroups | while read -r group; do
        cat "$group/memory.max" "$group/memory.high" "$group/memory.limit_in_bytes"
    done 2>/dev/null | awk '{ printf "%.0f\n", int($1 / 1048576) }')
    of_job=${SLURM_CPUS_ON_NODE:-0}
    processors=$(least "$processors" $quotas $((of_job > copies ? of_job / copies : of_job > 0)) \
        "${NSLOTS-}" "${PBS_NUM_PPN-}" "${PBS_JOBID:+${NCPUS-}}" "${LSB_DJOB_NUMPROC-}")
    megabytes=$(least "$total" $limits "${SLURM_MEM_PER_NODE-}" $((${SLURM_MEM_PER_CPU:-0} * of_job)))
    if [ "$megabytes" -lt "$total" ]; then
        megabytes=$((megabytes / copies))
    elif [ -n "$batch" ]; then  # the batch system doesn't share out memory, so take the processors' share
        megabytes=$((total * processors / $(grep -c '^cpu[0-9]' /proc/stat)))
    elif [ -z "$most_megabytes" ]; then  # a desktop's user needs memory too
        most_megabytes=$((total / 2))
    fi
    processors=$(least "$processors" "$most_processors")
    megabytes=$(least $((megabytes * 9 / 10)) "$most_megabytes")  # the rest is for the client and its workers
    memory_percent=$(awk "BEGIN { printf \"%.4f\", 100 * $megabytes / $total }")
    # A job may see GPUs that it was not given. If it has some, variables such as CUDA_VISIBLE_DEVICES name them.
    gpus=${CUDA_VISIBLE_DEVICES-}${ROCR_VISIBLE_DEVICES-}
    [ -z "${SLURM_JOB_ID-}" ] || gpus=${SLURM_JOB_GPUS-}${SLURM_STEP_GPUS-}
    [ -z "$batch" ] || [ -n "$gpus" ] || no_gpus=--no_gpus
    if [ "${SLURM_JOB_NUM_NODES:-1}" != 1 ] && [ -z "${SLURM_STEP_ID-}" ]; then
        say "warning: this job has $SLURM_JOB_NUM_NODES nodes, but lends only this one. Use --array for more."
    fi
}

# --- The private directory. Its name is pymw-NODE-PROCESS-STARTED-RANDOM, so that later starts know whose it is.

# started PID: prints when a living process has started, which tells it from others that get its number.
started() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | awk '$1 != "Z" { print $20 }'; }

# Sets dir to a new directory with room for a Python and its packages, in which programs may run.
make_directory() {
    node=$({ uname -n; cat /etc/machine-id; readlink /proc/self/ns/pid; } 2>/dev/null | sha256sum | cut -c 1-8)
    set -- "${SLURM_TMPDIR-}" "${TMPDIR-}" /tmp /var/tmp /scratch /local /dev/shm "${HOME-}"
    for place; do remove_left "$place"; done
    # A task of the usual size goes only to a computer with about 1.5 GB of room, so less is the last resort.
    choose_place 2e9 "$@" || choose_place 3e8 "$@" ||
        fail "found no directory with 300 MB of room in which programs may run. Set TMPDIR to one."
}

# choose_place BYTES PLACE...: makes dir in the best place that has this much room.
choose_place() {
    room=$1
    shift
    # The types of statfs(2): first local disks (ext, XFS, Btrfs, ZFS, F2FS, overlay), then tmpfs, then any.
    for types in 'ef53|58465342|9123683e|2fc12fc1|f2f52010|794c7630' 1021994 '.*'; do
        for place; do
            stat -f -c '%t %a %S' "$place" 2>/dev/null |
                awk "/^($types) / && \$2 * \$3 > $room { fits = 1 } END { exit !fits }" || continue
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
        HOME=$PWD timeout -s KILL "$1" curl -q -fsS ${3:+--data-binary "@$3"} "$2"
    else
        HOME=$PWD timeout -s KILL "$1" wget -t 1 -O - ${3:+"--post-file=$3"} "$2"
    fi 2>request.log
}

# Asks the project about this computer. The answer has lines such as "state joined", which `field` reads.
ask() { request 10 "${url}computer/status" secret | head -c 4000 | tr -cd '\n -~' >answer; [ -n "$(field state)" ]; }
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

# patiently COMMAND: tries again for a while, because the server may be restarting, or busy with other nodes.
patiently() { for pause in 0 1 2 4; do sleep $pause; "$1" && return; done; }

# Prints the processes that were started with a HOME in the current directory: the client, workers and tasks.
processes_here() {
    for process in /proc/[0-9]*; do
        [ -O "$process" ] && tr '\0' '\n' <"$process/environ" | grep -qF "HOME=$PWD" && echo "${process#/proc/}"
    done
}

# Leaves the project, and removes the current directory with its processes. Fails if the project was not told.
leave() {
    # The project hears it first, so that it takes the end of the tasks for no error.
    for _ in 1 2; do [ -s secret ] && request 8 "$(cat url)computer/leave" secret >/dev/null && break; done
    untold=$?
    for signal in TERM 0 0 0 KILL KILL KILL; do
        processes=$(processes_here 2>/dev/null)
        [ -n "$processes" ] || break
        kill -s $signal $processes 2>/dev/null
        sleep 1
    done
    for link in "/tmp/pymw-$(id -u)"-*; do  # workers make them for long paths
        case $(readlink "$link") in "$PWD"/*) rm -f "$link" ;; esac
    done
    rm -rf "$PWD" 2>/dev/null || { chmod -R u+rwx "$PWD" && rm -rf "$PWD"; }
    return $untold
}

# A second process leaves as soon as this one closes a pipe, so that even signal 9 cleans up.
leave_at_the_end() {
    mkfifo alive || exit
    (trap '' HUP INT QUIT TERM PIPE USR1 USR2 XCPU; read -r _ <alive; leave) &
    guard=$!
    exec 3>alive
    trap 'trap "" HUP INT QUIT TERM PIPE; exec 3>&-; wait $guard; say_goodbye $?' EXIT
    trap 'exit 0' HUP INT QUIT TERM PIPE USR1 USR2 XCPU
}

# say_goodbye STATUS: reports the status of `leave`.
say_goodbye() {
    case $computer:$1 in
        :*) ;;
        *:0) say "left the project." ;;
        *) say "left the project, but could not tell it so. Any calls from here go to others once they are late." ;;
    esac
}

# --- BOINC's client

# The code signing key is among these settings, so the client runs only programs that the project has signed.
write_settings() {
    identity=@IDENTITY_PREFIX@$(sha256sum <secret | cut -c 1-32)
    env -i client/lib/ld.so --library-path client/lib client/bin/boinc --version >client.log 2>&1 || return
    IFS='. ' read -r major minor release platform <client.log
    @SETTINGS@
    for file in "${SSL_CERT_FILE-}" @CERTIFICATES@; do
        if [ -r "$file" ]; then cp "$file" ca-bundle.crt; break; fi
    done
}

start_client() {
    # To find GPUs, the client runs /proc/self/exe, which is the loader. So it starts from a copy of the loader
    # that is deleted, and the name that Linux reports for that copy belongs to a script that starts the client.
    printf '#!/bin/sh\nexec client/lib/ld.so --library-path client/lib client/bin/boinc "$@"\n' >'loader (deleted)'
    chmod 700 'loader (deleted)' && cp client/lib/ld.so loader && ln -s /proc/self/fd/4 boinc && mkdir tmp hidden || exit
    for program in @HIDDEN_PROGRAMS@; do ln -s /bin/false "hidden/$program"; done  # it would start a container
    exec 4<loader
    rm loader
    # In a batch job, tasks keep the job's priority, because its processors are theirs.
    env -i PATH="$dir/hidden:/usr/local/bin:/usr/bin:/bin" HOME="$dir" TMPDIR="$dir/tmp" \
        $(env | grep -E '^([A-Z]+_VISIBLE_DEVICES|GPU_DEVICE_ORDINAL|ZE_AFFINITY_MASK|SSL_CERT_FILE)=[-,./:_[:alnum:]]*$') \
        ./boinc --library-path client/lib client/bin/boinc --gui_rpc_unix_domain $no_gpus ${batch:+--no_priority_change} \
        @ARGUMENTS@ >client.log 2>&1 3>&- &
    client=$!
}

say_once() { [ -z "$1" ] || grep -qsxF -e "$1" said || { printf '%s\n' "$1" >>said; say "$1"; }; }

# Reports what the project says, and ends the script when the project has no use for this computer.
follow_project() {
    if ask; then
        case $(field state) in
            refused) fail "the project refuses this computer: $(field reason)" ;;
            left) exit 0 ;;
            joined)
                earlier=$computer computer=$(field computer) idle=$(field idle)
                [ -n "$earlier" ] || say "$(uname -n) has joined $url as computer $computer," \
                    "with $processors processor(s) and $megabytes MB, in $dir."
                say_once "$(field note)"
                say_once "$(field warning | sed 's/^/warning: /')"
                is_number "$idle" || idle=0
                last_call=$(($(now) - idle)) ;;
        esac
    else
        say_once "the project does not answer at the moment: $(cause)"
        for running in slots/*/init_data.xml; do [ ! -e "$running" ] || last_call=$(now); done
    fi
    quiet=$(($(now) - last_call))
    if [ -z "$computer" ]; then  # its start may take minutes where /usr/lib is on a slow disk
        if [ $quiet -gt 60 ] && [ ! -e is_late ]; then
            : >is_late
            say "BOINC's client has not joined yet. The end of its log:$(echo; tail -n 5 client.log)"
        fi
        [ "$idle_limit" = 0 ] || [ $quiet -lt 600 ] || fail "BOINC's client has not joined within ten minutes."
    elif [ "$idle_limit" -gt 0 ] && [ $quiet -ge "$idle_limit" ]; then
        say "there has been no call for $idle_limit seconds."
        exit 0
    fi
}

# The end of an ssh connection sends no signal. Only writing reveals it, and a terminal shows nothing for \r.
check_connection() {
    if [ -z "${SSH_CONNECTION-}" ] || [ -n "$batch" ]; then return; fi
    if [ -p /proc/$$/fd/1 ] || [ -S /proc/$$/fd/1 ]; then
        printf '\r' || exit 0
    elif [ -p /proc/$$/fd/2 ] || [ -S /proc/$$/fd/2 ]; then
        printf '\r' >&2 || exit 0
    fi
}

main() {
    export LC_ALL=C
    unset CDPATH http_proxy https_proxy all_proxy HTTPS_PROXY ALL_PROXY  # the client uses no proxy either
    umask 077
    computer=''
    read_options "$@"
    choose_archive
    measure
    make_directory
    cd "$dir" || exit
    leave_at_the_end
    echo "$url" >url
    od -A n -N 24 -t x1 /dev/urandom | tr -d ' \n' >secret
    patiently ask || fail "cannot reach $url: $(cause). Is its server running, and its port open?"
    patiently download || fail "${url}download/$archive is missing, or has the wrong hash. $(cause)"
    mkdir client && gzip -dc client.tar.gz | tar -xmf - -C client || fail "cannot unpack BOINC's client in $dir."
    rm client.tar.gz
    write_settings || fail "BOINC's client cannot start here: $(cat client.log)"
    start_client
    last_call=$(now) rounds=0
    while sleep 1 3>&- & wait $!; kill -0 $client 2>/dev/null; do
        check_connection
        [ -s secret ] || fail "something has deleted the files in $dir. Start the script again."
        rounds=$((rounds + 1))
        if [ -z "$computer" ] || [ $((rounds % 5)) = 0 ]; then follow_project; fi
    done
    fail "BOINC's client has ended. The end of its log:$(echo; tail -n 10 client.log)"
}

# With `sh < join.sh`, no command may read the rest of the script, and a script that was cut off does nothing.
main "$@" </dev/null
