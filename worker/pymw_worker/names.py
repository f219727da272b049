"""Defines names of files, variables and modules that the worker's processes, launcher and master share."""

# Python's -c for a module of the worker that has a main(); the first argument is the worker archive's path.
# (`python ARCHIVE` needs Python 2.6; this works in 2.5.) The launcher has a copy of it.
START = "import sys;sys.path[0]=sys.argv.pop(1);import pymw_worker.%s as m;m.main()"

# Default logical names of the workunit's files; the command line may set others.
BUNDLE = "pymw_bundle"
ARGUMENTS = "pymw_arguments"
RESULT = "pymw_result"
LOG = "pymw_log"
FILES = "pymw_files"

# If a job of several calls has this file in its slot, it ends after one call. The project sends it as a
# second logical name of an input file.
SPLIT = "pymw_split"

# Files by which supervisor and task communicate.
TASK_FOLDER = "pymw_task"
SECRET_TASK_FOLDER = ".tsk"  # its extension, if it has a name that no server can guess
OUTCOME = "pymw_outcome"
PACKED = "pymw_packed"
TRACEBACK = "pymw_traceback"
PROGRESS = "pymw_progress"
REPORTS = "pymw_reports"
PRINTED = "pymw_printed"
SCRATCH = "pymw_scratch"
SANDBOX = "pymw_sandbox"
STOPPED = "pymw_stopped"
CARD = "pymw_card"
CALL_TIME = "pymw_call_time"
CALL_NUMBER = "pymw_call_number"
SAVED_ELSEWHERE = "pymw_saved_elsewhere"
JOURNAL = "pymw_journal"
JOURNAL_SUFFIX = ".jnl"  # of the journal itself, after the stem of the checkpoint
LACKS = "pymw_lacks"
FINDINGS = "pymw_findings"
FILE_REPORT = "pymw_file_report"
DISK_FULL = "pymw_disk_full"
SHORTAGE = "pymw_shortage"  # exists while memory is short
LAYER = "pymw_layer_"  # begins the name by which a job opens a layer
CHECKPOINT = "pymw_checkpoint"
STATE = "pymw_state"

# The extensions of the two folders of a kept process (supervisor/kept_folder.py), and its further files.
KEPT_FOLDER = ".kpt"
KEPT_INPUTS = ".kin"
NEXT_JOB = "pymw_next_job"
PEAK_MEMORY = "pymw_peak_memory"

# The folder for everything that a task in the wasi runtime has saved (supervisor/wasi_process.py), and the
# folder in it with the files above.
SAVED = "pymw_saved"
SAID = "said"

# In this file the worker tells the launcher which of the computer's Pythons cannot run the job, one a line.
UNFIT = "pymw_unfit"

# The launcher's file that reserves disk space for the one that asks the client to wait.
RESERVED = "pymw_reserved"

# The libraries that a warm process imports for its forks. tests/libraries/check_warm.py tries each one.
WARM_LIBRARIES = ("numpy", "scipy", "pandas", "sklearn", "skimage", "networkx", "xarray")

# In the task's folder: what a process started by multiprocessing's "spawn" runs as its __main__.
MAIN = "pymw_main.py"

# Environment variable of the task and of every process it starts: the absolute path of the slot folder.
SLOT_VARIABLE = "PYMW_SLOT"

# ... and the name of the checkpoint's file in it.
CHECKPOINT_VARIABLE = "PYMW_CHECKPOINT"

# ... and the folders of its layers with packages.
LAYERS_VARIABLE = "PYMW_LAYERS"
# ... and the Python that the layers' commands start.
PYTHON_VARIABLE = "PYMW_PYTHON"

# ... and its graphics card (gpu/cards.py).
CARD_VARIABLE = "PYMW_CARD"

# ... and what starts a Python that can load the card's driver (gpu/system_libc.py), if sys.executable cannot.
STARTER_VARIABLE = "PYMW_STARTER"

# ... and the decoys on which it tries its sandbox (supervisor/decoys.py), until its own code starts.
DECOYS_VARIABLE = "PYMW_DECOYS"

# ... and, until then too, the token with which it ends each job's output, if the process is to be kept.
KEEP_VARIABLE = "PYMW_KEEP"

# ... and the number of processors that the client gives it. Since 3.13, Python itself reads this at startup.
PROCESSORS_VARIABLE = "PYTHON_CPU_COUNT"

# ... and, only if it has the option shared_disk, the public key that has signed it; "" without a client.
UNCONFINED_VARIABLE = "PYMW_UNCONFINED"

# Environment variable of a resident worker: a run saves its values, so its tasks must sync their files, and
# report what they read. It has the program's folders, as PATH has its own.
RUN_VARIABLE = "PYMW_HAS_RUN"

# The module that notes what calls read. It is in sys.modules only if the process works for a run.
READS = "pymw_worker.reads.watch"

# Environment variable of the client and the worker: a join script's permission (supervisor/shared_disk.py).
PERMISSION_VARIABLE = "PYMW_SHARED_DISK"

# The file that a join script has in its client's directory if it runs in a batch job.
BATCH_JOB = "job"

# The copies of wrappers/command.py in stored bundles read this. Without it, a kill for memory fails the call.
GIVES_KILLS_BACK = True

# The output of single_file.py.
LOG_SUFFIX = ".log"  # added to its name for the log
STREAM_MARK = "pymw streams "  # on stdout, followed by the result's size, a newline, the result and the log
