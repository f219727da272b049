"""BOINC's web RPCs for job submission, with which the owner submits from another computer."""
