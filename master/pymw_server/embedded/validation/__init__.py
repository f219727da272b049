"""The state machine of workunits: what to do after each report, and after deadlines."""
