"""A project on the stock BOINC server: its folder, its database, and pymw_setup's additions to them."""
