"""`pymw project join-script`: the shell script with which a computer joins, and what it downloads."""
