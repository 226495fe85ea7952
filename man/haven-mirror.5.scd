haven-mirror(5)

# NAME

haven-mirror - files that are on every server of a group

# SYNOPSIS

```
group web {
	nodes = {alpha, beta}
	mirror /srv/www { }
	service nginx { }
	address 10.0.0.111/24 { }
}
```

# DESCRIPTION

The node that has the group changes the files, and every other node of the group has them a moment later, on a disk of its own.
When the owner fails, the next one goes on with its copy. No shared disk is needed, and no fencing: what a former owner still
writes is kept aside when it returns.

Each file changes at once or not at all. Modes, owners, times, links, ACLs and extended attributes of users go with it. There
is no moment in which the whole tree changes, so databases are left out: *haven-databases*(5).

The kernel tells the owner where something changes. What it does not tell, such as a change through a hard link that is outside of
the directory, or through a mapping of a file that stays open, is found when everything is looked at: once a minute, and in large
trees more rarely, a million files once in half an hour. More than half an hour lies between two of those only if one takes three
minutes.

# SECTIONS

## mirror

*mirror* _DIRECTORY_ in a group is the tree. The directory has to be there on each node of the group; users and groups need the
same numbers everywhere.

*loss* = _TIME_
	By how much the files of a node may be behind that takes over, counted from when it last had everything to when the owner was heard
	last. Where that is more, the group waits, and *haven status* says for what. 0s to 720h. Default: 5s.

	A new file of a megabyte or more that is still being written counts when it is closed, or after ten seconds at the latest.

	Of several nodes within it the group goes to the one that has the newest files, and to another one where that cannot have it.

*port* = _NUMBER_
	TCP port at which the owner is asked, at its first address. All mirrors may have the same. 1 to 65535. Default: 6694.

*rate* = _NUMBER_
	Bytes a second that go to each other server at most, such as 2M, so that a slow link has room for heartbeats and clients. From
	10K on; 0 is no limit. While more is changed than that, copies fall behind: see *loss*. Default: 0.

*receivers* = _LIST_
	Names of up to 16 servers that are no nodes of the cluster, and have the files, too: *haven-mirror*(8). Default: none.

*start-timeout* = _TIME_
	When its start counts as failed. 1s to 1h. Default: 30s.

*stop-timeout* = _TIME_
	When its stop counts as failed. Before the group moves, all nodes that are heard get everything; a third of this time is
	waited for that. 1s to 1h. Default: 30s.

## check mirror

The files of a *mirror* on a server are as new as its owner's: in a *pool*, a server whose files lag gets no clients. The
haven-mirror there is asked, in clear; it says numbers, and no names. So whoever reaches its port can find out whether a directory
is mirrored there, and how far it is. Where that matters let nobody else reach it: *haven firewall* (*haven*(8)) makes the rules, where no
*receivers* are named. The owner's own files are never behind, so one server is always left.

*address* = _HOST_
	Of the server: the first one of its node. Required.

*port* = _NUMBER_
	Of the mirror. In a pool it is not the server's. 1 to 65535. Default: 6694.

*path* = _PATH_
	The mirrored directory. Required.

*behind* = _TIME_
	For how long something may be missing there, or the owner not be heard. 0s to 720h. Default: 10s.

*files* = _NUMBER_
	So many missing files do not count, however long they are missing. 0 to 1000000000. Default: 0.

## gluster

*gluster* _VOLUME_ in a group is for whom one writer is not enough: a volume of GlusterFS, which every node has mounted and may write
all the time. It takes three nodes, and the package _glusterfs-server_ on each. Those that are the first three of the group when the
volume is made have a copy of each file; two of them have to be there for reading and writing. Each write waits for all copies that are there, and a small file takes a
hundredth of a second or more: for large files that are mostly read, and not for databases.

```
group shared {
	nodes = {alpha, beta, gamma}
	everywhere = yes
	gluster pictures { }
}
```

The first time all nodes of the group have to be there: the first of them makes the pool and the volume. haven starts glusterd where
nobody else does, so *systemctl disable --now glusterd* is as good as leaving it on. *haven status* names copies that are away, files that
are being healed, and files that differ and of which nobody knows which is right.

Before a node goes (*haven standby*, a stop of havend, a shutdown) it waits until all other copies are there and healed, for two thirds of
_stop-timeout_: who upgrades one node after the other loses neither files nor the volume. Then it goes all the same, and *haven
events* says what was missing.

A node that was installed anew, with its name, its address, the packages, the configuration and the key, is a copy again after
*haven init* and *systemctl enable --now havend*: haven has the others let it in and fill it. Its _brick_ has to be empty, and most of the
others have to know it; else *haven events* there says what to do. Until it has everything, it counts as being healed.

Where only the disk below _brick_ is new, haven cannot know whether it is the right one. Mount it, and type on that node, with its
address:

```
gluster volume reset-brick pictures 10.0.0.3:/var/lib/gluster/pictures start
gluster volume reset-brick pictures 10.0.0.3:/var/lib/gluster/pictures \
	10.0.0.3:/var/lib/gluster/pictures commit force
```

When a node falls silent, who writes waits for as long as the cluster's *dead*, in whole seconds, two at least (_network.ping-timeout_).
Files travel in clear: give the nodes a network of their own, and let nobody else reach ports 24007 and 49152 to 60999 there.

*mount* = _PATH_
	Where each node has it. Default: /srv/ and its name.

*brick* = _PATH_
	Directory for this node's copy, on a disk of its own. Nobody else may write there. Counts when the volume is made.
	Default: /var/lib/gluster/ and its name.

*arbiter* = _YES_
	Whether the third node has the names of the files alone, and no contents. Counts when the volume is made. Default: no.

*monitor-interval* = _TIME_
	How often it is looked at. 1s to 24h. Default: 30s.

*monitor-timeout* = _TIME_
	When one look counts as failed; two in a row are a failure. 1s to 1h. Default: 2m.

*start-timeout* = _TIME_
	When its start counts as failed. 1s to 1h. Default: 5m.

*stop-timeout* = _TIME_
	When its stop counts as failed. A stop of havend ends all after 90s: where healing takes longer, *haven standby* comes first.
	1s to 1h. Default: 1m.

# WHO MAY WRITE

The node that has the group. Everywhere else the directory is read-only, also for root, as long as another node has the group:
haven mounts it over itself. When havend stops there, it is as before. A program that had a file
open for writing goes on; *haven status* names it, and what it writes is kept aside.

Where something else is mounted inside the directory, or its name is a link, it stays writable, and what is changed there is kept aside
all the same.

# THE FIRST TIME

A tree begins as what its first owner has, once all nodes of the group have said that none has a copy. Who has files goes before
who has none. Files that another node had in the same place, and that are different, are kept aside there.

# WHAT IS KEPT ASIDE

Nothing that somebody has written is thrown away: what was changed on a node that was not the owner, and what a former owner had
not told yet when it failed, lies in _.haven_ beside the directory, or in it where that is a mount of its own. *haven files*
lists it. It never goes by itself.

# WHAT ONLY A PERSON KNOWS

A mirrored directory bears a mark. One that has lost it is no copy any more: a disk that is not mounted must not empty the others.
If it is a new disk, *haven files --force* _DIRECTORY_ has it filled again.

A new release of all files may be renamed into the place of the directory where that is no mount: made by *cp -a* of it, it has the mark,
too. What is not in it is deleted on the other nodes.

When the node with the newest files will not come back, *haven files --accept-loss* _DIRECTORY_, typed on another node, has the
group go on with that node's files.

A node alone knows of no owner after itself. When all nodes were off, start the one first that had the group last, or all of them.

# VIRTUAL MACHINES

The disk of a virtual machine that runs is never the same twice while it is read, so it is not copied before the machine has stopped:
*haven status* and *haven check* name it. Until then the other nodes keep what they have of it, from when it was stopped last, and a node
that takes over goes on with that.

A machine that is to go on elsewhere needs its disk where all nodes see it (*haven-filesystem*(5)), or on one that DRBD keeps alike
(_drbd_ in *haven-databases*(5)).

So it is with QEMU, and with libvirt and all others that use it, whatever the format. Disks of other hypervisors are copied whenever they
can be read whole. While that is not so, *haven status* names them, and no copy is whole.

# LIMITS

Databases, devices, sockets, FIFOs and what is mounted inside the directory are left as they are on each node, and so are _.haven_ and
_lost+found_ in it.

Databases are the directories of PostgreSQL and MariaDB. Those that haven runs (*haven-databases*(5)) have to be elsewhere, for where
the others follow, the directory is read-only. A file of SQLite is copied as any other, and so perhaps from amid a transaction:
have *sqlite3 shop.db ".backup shop-copy.db"* write a second one that the next owner can begin with.

# SEE ALSO

*haven*(8), *haven-mirror*(8), *haven.conf*(5), *haven-databases*(5), *haven-filesystem*(5)
