"""Fetches and unpacks Debian's packages for any architecture, without root.

choice          decides between a mirror and this computer's apt
named_mirror    the option and the variable with which users name a mirror
source          what both kinds of source share: packages and their dependencies
mirror          takes the newest version of each package from a mirror and the security archive
index           reads one of these, and checks the hashes from `InRelease` to each package
versions        compares Debian's versions
releases        the pinned releases, and their keys
release_file    checks and reads `InRelease`
signature       checks an OpenPGP signature
apt             this computer's apt, with its sources and keys
deb_file        unpacks a package
"""
