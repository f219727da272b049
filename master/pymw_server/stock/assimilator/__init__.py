"""pymw_assimilator: the daemon of a stock project that copies the results of finished jobs to TASK_DIR."""
