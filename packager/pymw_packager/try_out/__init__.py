"""`pymw-package --try`: runs a small task with each app version that this computer can run.

pythons.py    checks an app version, and tries both its embedded Python and its search for another
task.py       the task, and one run of it: in a BOINC client, or by starting the launcher
contents.py   unpacks the payload, and finds the packages that the task must import
runners.py    how this computer starts a platform's programs: directly, or with wine.py or qemu.py
process.py    starts one such program, and waits for its end
keys.py       finds the private key for an app version that runs only signed tasks
report.py     prints the outcome
"""
