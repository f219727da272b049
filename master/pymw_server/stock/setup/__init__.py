"""`pymw_setup`: prepares a project on the stock BOINC server for PyMW's tasks, and checks it."""
