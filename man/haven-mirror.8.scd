haven-mirror(8)

# NAME

haven-mirror - receive mirrored directories on a server that is not a cluster node

# SYNOPSIS

*haven-mirror* [*-c* _FILE_] [*--state-dir* _DIR_]

*haven-mirror* *--force* _DIRECTORY_

# DESCRIPTION

The *haven-mirror* program keeps a copy of a mirrored directory (see *haven-mirror*(5)) on a server that is not a cluster node. The server
can be a backup host, for example, or a web server behind a load balancer. Such a server is called a receiver. List the receiver in the
*receivers* setting of the mirror in the cluster's configuration. Then generate the receiver's configuration file on a cluster node with
*haven files --receiver*, and enable the _haven-mirror_ service on the receiver (see *EXAMPLES*).

The receiver connects to each cluster node in turn until it finds the primary, which is the node that runs the group containing the mirror.
After a failover or switchover, the receiver replicates from the new primary. The cluster never waits for a receiver to catch up, and a
receiver never becomes the primary. To see the receiver's replication state, run *haven status* on a cluster node or
*systemctl status haven-mirror* on the receiver.

While the _haven-mirror_ service runs, the mirrored directory is read-only for all other programs, as on a cluster node that is a replica.
If files are changed on the receiver anyway, they are set aside (quarantined) in a directory named _.haven_. This quarantine directory is
next to the mirrored directory, for example _/srv/.haven_ for _/srv/www_. If the mirrored directory is a mount point, _.haven_ is inside the
mirrored directory instead.

# CONFIGURATION

The configuration file that *haven files --receiver* generates contains a key that is valid only for this receiver. With this key, the
receiver can fetch the mirrored files, but cannot act as a cluster node or send files to other servers. The key is derived from the cluster
key, so generate the file again after you change the cluster key. *haven-mirror* rejects the file if any user other than its owner has
access to it.

You can make two kinds of changes to the generated file:

- To store the files in a different directory on the receiver, change the path that follows the keyword *mirror*.
- To select the address on which the receiver answers health checks (*check mirror*), add *address* = _ADDRESS_ outside the *mirror*
  sections. By default, the receiver listens on all IPv4 addresses. The receiver answers health checks on the port that the *port* setting
  of the mirror specifies.

# OPTIONS

*-c*, *--config* _FILE_
	The configuration file. Default: _/etc/haven/mirror.conf_.

*--state-dir* _DIR_
	The directory in which the receiver records the state of the mirrored files. If the contents of this directory are lost, the receiver
	scans all mirrored files again.
	Default: _/var/lib/haven-mirror_.

*--force* _DIRECTORY_
	Declares that _DIRECTORY_ is on a new disk, so that all files are copied from the primary again. haven marks each mirrored directory
	with an extended attribute (see *haven-mirror*(5)). A directory on a new disk lacks this mark, and *haven-mirror* does not copy any
	files into it until you use *--force*.

*-h*, *--help*
	Prints a usage summary and exits.

# CONFIGURATION

*haven files --receiver* prints the configuration file. Besides _name_, _owners_ (the addresses of the nodes), _port_ and _key_, a *mirror*
section accepts these settings of *haven-mirror*(5): *exclude*, *scrub*, *scrub-rate*, *keep-deleted*, *keep-deleted-size*, *on-change*,
*on-change-delay* and *security-attributes*. In the cluster's configuration, *owners* has a different meaning: it selects whether file
ownership is replicated by number or by name. In the receiver's file, that setting is called *file-owners*. After you change any of these
settings in the cluster, generate the receiver's file again and restart the receiver.

# EXIT STATUS

*0*
	Success.

*1*
	An error occurred while the program was running.

*2*
	The configuration file or the command line is invalid.

# EXAMPLES

Allow two receivers in the cluster's configuration:

```
mirror /srv/www { receivers = {web3, web4} }
```

Run these commands on a cluster node to set up the receiver web3:

```
haven files --receiver web3 | ssh web3 'umask 077; mkdir -p /etc/haven /srv/www; cat >/etc/haven/mirror.conf'
ssh web3 systemctl enable --now haven-mirror
```

# SEE ALSO

*haven*(8), *haven-mirror*(5)
