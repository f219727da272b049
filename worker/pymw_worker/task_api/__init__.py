"""What a running task tells its program: `pymw_worker.progress` and `pymw_worker.report`."""
