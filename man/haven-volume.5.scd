haven-volume(5)

# NAME

haven-volume - synchronous replication of existing directories

# DESCRIPTION

A *volume* replicates directories between the two nodes of a group. haven creates a backing store on each node, joins the two with DRBD,
creates an ext4 file system, and mounts each directory from it on the active node. _data.md_ is the guide.

A failover loses no write that a program has synced. haven flushes all other writes once a second, so they reach the replica within 5 s
unless they exceed the speed of the disks or the link; the problem *volume-lagging* reports that.

Both nodes need _drbd-utils_ and the kernel module *drbd*, so a volume does not work in a container. The cluster needs a witness or another
strong arbiter, but no fence device. The rules for DRBD in *haven-databases*(5) apply to a volume.

# SECTIONS

## volume

A group can have one *volume* _NAME_ section, which starts before its other resources. Such a group has no *filesystem*, *drbd* or database
section: a database server on a volume is a *service*. _NAME_ must be unique on each node.

*paths* = _LIST_
	Up to 32 directories. They must not overlap, lead through a symbolic link, be a mount point or contain one. Each becomes a mount
	point, so a file cannot be renamed or linked from one to another. A missing directory is created. Without this setting, a volume holds
	the data of its group's *compose* projects, and keeps a path that a project no longer uses. Default: none.

*empty* = *yes*|*no*
	Whether all paths are moved out of the volume, whatever *paths* and the projects say. Default: no.

*size* = _SIZE_
	The size of the backing store on each node, at least 32M. Raising the value grows the volume without an interruption, as soon as both
	nodes are online. With 0, a new volume gets twice the size of its data, rounded up to whole gigabytes, and grows by itself; see
	*GROWTH*. A volume never shrinks. Default: 0.

*volume-group* = _TEXT_
	An LVM volume group, in which haven creates the logical volumes *haven-*_NAME_ and *haven-*_NAME_*+meta*. Without it, the backing
	store is a preallocated file, whose file system must support direct I/O. Only a logical volume can keep diverged data in a snapshot. A
	backing store that exists stays where it is. Default: none.

*accept-unencrypted* = *yes*|*no*
	Whether data of an encrypted disk may move to an unencrypted one; see *PROTECTION*. Default: no.

*accept-no-quotas* = *yes*|*no*
	Whether a path may move into the volume although its file system enforces quotas. A volume has none. Default: no.

*port* = _NUMBER_
	The TCP port for replication. Range: 1 to 65535. Default: a port from 7800 to 7899 that depends on _NAME_.

*link* = _NUMBER_
	The position, in each node's *address* list, of the address that DRBD uses. Range: 1 to 8. Default: 1.

*start-timeout* = _TIME_
	Time allowed for the promotion, and again for mounting. Copying has no time limit. Range: 1s to 1h. Default: 2m.

*stop-timeout* = _TIME_
	Time allowed for unmounting, and again for the demotion. haven waits longer while cached data is being written. Range: 1s to 1h.
	Default: 1m.

# ADDING A PATH

A new volume starts from the files of the node that runs the group or ran it last. For a new group, that is the first node in *nodes* that
has files in the paths. A path that is added later starts from the files of the active node.

haven copies the directory while the services run, and then stops them once to copy the remainder. The copy keeps owners, modes, times,
links, holes, ACLs, extended attributes, and the flags *a*, *A*, *d*, *D*, *i* and *S* of *chattr*(1). *haven apply* does not wait for the
copy. Until the copy is complete, *haven health* reports *volume-incomplete*, and the group runs only on that node. If that node is lost
while a further path is being added, remove the path from *paths* to run the group without its files.

No path is moved while *haven apply* verifies the change that has added the volume. With *--confirm*, none is moved until a minute after
*haven confirm*. For a new group, *haven apply* waits until the backing stores have been created and the group has started.

If the files do not fit, or a process outside the group writes to them, the services keep using the original directory. haven reports
*volume-failing*, and tries again. A power cut at any step loses nothing.

Each node then moves its own directory to *.*_BASENAME_*.haven/original-*_TIME_ in the parent directory, where only root can reach it. haven
never deletes these originals.

# PROTECTION

A path keeps the mount options *nosuid*, *nodev*, *noexec* and *nosymfollow* that it had when it was added, on both nodes. To change them,
remove the path from the volume, change the options of its disk, and add the path again.

A path that has encrypted files moves into the volume only if the backing stores of both nodes are encrypted. A path leaves an encrypted
backing store only for an encrypted disk, and a lost backing store is created again only on an encrypted disk if the other node's is
encrypted. haven recognizes dm-crypt, also below LVM and RAID, and fscrypt. A path whose file system enforces quotas of users, groups or
projects is not moved either.

In these cases, the data stays where it is, and *volume-failing* names the setting that accepts the loss. *haven check* and *haven setup*
examine the local node in advance.

# THE STANDBY

On the standby, each path is an empty directory with its former owner and mode. The directory is writable, so that packages can be
upgraded. Files that are written there never reach the volume, and *volume-written-on-standby* reports them. Before haven mounts the volume,
it stops the group's services that were started by hand, and kills other processes that write to the directory.

The volume stores numeric owners. *volume-owners-differ* reports a user or group that has another ID on the standby. haven compares about 30
accounts that own files, those with the lowest IDs.

# GROWTH

A volume without *size* grows when two thirds of its blocks or inodes are in use, or when an added path does not fit. It grows toward twice
the size of its files, in steps of at most 8 GB, and only while both nodes are online. Each node keeps a tenth of its disk or volume group
free for itself, but at least 2 GB or a quarter, whichever is less. It keeps a tenth of the volume's size free too, for snapshots.

New space is usable when both nodes have filled it with zeros. Before a bulk write of more than a third of the volume, set *size*.

# DAMAGE

haven copies the primary's data again to a node that was reverted to a snapshot, whose backing files were replaced, truncated or emptied,
or whose replica has lost its superblock. If that happens to the primary, the group fails over first.

A backing file that is deleted while it is in use keeps working until the node reboots, and *volume-store-lost* reports that. haven gives
the standby a new file, and moves the group if the primary needs one too.

Other damage is found by a regular comparison of the copies; see *haven-volume*(8).

# REMOVING A PATH OR THE VOLUME

When a path is removed from *paths*, haven copies its current data back to the own disk of the active node, in the same two steps. The
directory on the standby stays empty. The group must be running. If you list the path again before the copy is complete, the partial
copy remains in *.*_BASENAME_*.haven/returning*, and can be deleted.

haven refuses to remove or rename a volume, or its group, while the volume holds a path. First set *empty = yes* while both nodes
are online, and wait until *haven status* shows the volume as *empty*. The backing store remains after the section is removed, and is used
again if the section returns; delete it on both nodes to start with a new one. haven itself cannot be uninstalled while a volume holds a
path, and purging it deletes no backing store.

# FILES

_/var/lib/haven-data/GROUP.NAME/volume.img_, _volume.meta_
	The backing files. Exclude them from backups, and back up the paths on the active node instead. Never write to them or mount them;
	*haven-volume*(8) shows how to read a copy.

_/var/lib/haven-data/GROUP.NAME/volume-in-use_
	Exists while the volume holds a path. Delete this file on a node that was offline while the volume was emptied and removed.

_/run/haven-volumes/NAME_
	The links to the backing devices, and the mount point of the whole file system.

# SEE ALSO

*haven-volume*(8), *haven.conf*(5), *haven-databases*(5), *haven-mirror*(5), *haven-filesystem*(5)
