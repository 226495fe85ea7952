haven-mirror(8)

# NAME

haven-mirror - receive mirrored directories on a server that is not a cluster node

# SYNOPSIS

*haven-mirror* [*-c* _FILE_] [*--state-dir* _DIR_]

*haven-mirror* *--force* _DIRECTORY_

# DESCRIPTION

*haven-mirror* keeps a copy of a mirrored directory (*haven-mirror*(5)) on a receiver, a server that is not a cluster node.

The receiver tries each node until it finds the primary, and follows a failover. The cluster never waits for a receiver, and never promotes
it. To see the receiver's replication state, run *haven status* on a cluster node or *systemctl status haven-mirror* on the receiver.

While the service runs, the directory is read-only and changed files are quarantined, as on a replica.

# CONFIGURATION

List the server in the mirror's *receivers*, and generate its file on a node with *haven files --receiver* _NAME_. The file must be
accessible only to its owner. Its key can only fetch files.

Besides _name_, _owners_ (the addresses of the nodes), _port_ and _key_, a *mirror* section accepts *exclude*, *scrub*, *scrub-rate*,
*keep-deleted*, *keep-deleted-size*, *on-change*, *on-change-delay*, *security-attributes*, *check-from*, and the cluster's *owners* under
the name *file-owners*. After you change one of them or the cluster key, generate the file again and restart the receiver.

You can make two kinds of changes to the generated file:

- To store the files in a different directory on the receiver, change the path that follows the keyword *mirror*.
- To answer health checks (*check mirror*) on one address instead of all IPv4 addresses, add *address* = _ADDRESS_ outside the *mirror*
  sections.

# OPTIONS

*-c*, *--config* _FILE_
	The configuration file. Default: _/etc/haven/mirror.conf_.

*--state-dir* _DIR_
	The directory of the manifests. If they are lost, the receiver scans all files again. Default: _/var/lib/haven-mirror_.

*--force* _DIRECTORY_
	Declares that _DIRECTORY_ is on a new disk, so that all files are copied from the primary again.

*-h*, *--help*
	Prints a usage summary and exits.

# EXIT STATUS

0 for success, 1 for an error at run time, and 2 for an invalid configuration file or command line.

# SEE ALSO

*haven*(8), *haven-mirror*(5)
