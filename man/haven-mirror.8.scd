haven-mirror(8)

# NAME

haven-mirror - receive mirrored directories on a server that is not a cluster node

# SYNOPSIS

*haven-mirror* [*-c* _FILE_] [*--state-dir* _DIR_]

*haven-mirror* *--force* _DIRECTORY_

# DESCRIPTION

*haven-mirror* keeps a replica of a *mirror* (see *haven-mirror*(5)) on a server that is not a cluster node, such as a real server behind
a load balancer or a backup host. Such a server is called a receiver. List the receiver in the *receivers* setting of the mirror in the
cluster's configuration. Then generate its configuration file on a node with *haven files --receiver*, and enable the _haven-mirror_ service
on the receiver (see *EXAMPLES*).

The receiver tries all nodes until it finds the primary, which is the node that runs the group. After a failover or switchover, it
replicates from the new primary. No group waits for a receiver, and a receiver never becomes the primary. To see its replication state,
run *haven status* on a node or *systemctl status haven-mirror* on the receiver.

While the service runs, the directory is read-only for all other programs, as on a replica node. Changes that are made there anyway are
quarantined in _.haven_ next to the directory, or inside it if the directory is a mount point.

# CONFIGURATION

The generated file contains a key that is valid only for this receiver. The key allows the receiver to fetch the files, but not to act as
a node or as the primary. The key is derived from the cluster key, so generate the file again after you change the cluster key.
*haven-mirror* rejects the file unless only the file's owner has access to it.

You can edit the file in two ways:

- To store the files in a different directory on the receiver, change the path after *mirror*.
- To select the address on which the receiver answers health checks (*check mirror*), add *address* = _ADDRESS_ outside the *mirror*
  sections. By default, the receiver listens on all IPv4 addresses. It uses the *port* of the mirror.

# OPTIONS

*-c*, *--config* _FILE_
	The configuration file. Default: _/etc/haven/mirror.conf_.

*--state-dir* _DIR_
	The directory in which the receiver records the state of the mirrored files. If that state is lost, all files are scanned again.
	Default: _/var/lib/haven-mirror_.

*--force* _DIRECTORY_
	Declares that _DIRECTORY_ is on a new disk, so that all files are copied from the primary again. Without this option, a directory that
	has lost its mark (see *haven-mirror*(5)) is left untouched.

*-h*, *--help*
	Prints a usage summary and exits.

# EXIT STATUS

*0*
	Success.

*1*
	A failure at run time.

*2*
	An error in the configuration file or on the command line.

# EXAMPLES

Allow two receivers in the cluster's configuration:

```
mirror /srv/www { receivers = {web3, web4} }
```

Set up the receiver web3 from a node:

```
haven files --receiver web3 | ssh web3 'umask 077; mkdir -p /etc/haven /srv/www; cat >/etc/haven/mirror.conf'
ssh web3 systemctl enable --now haven-mirror
```

# SEE ALSO

*haven*(8), *haven-mirror*(5)
