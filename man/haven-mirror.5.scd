haven-mirror(5)

# NAME

haven-mirror - replication of directories to every node of a group

# DESCRIPTION

A *mirror* section replicates a directory asynchronously from the group's owner, the primary. Not even _fsync_(2) waits for a replica. No
shared disk or fencing is required. _mirror.md_ is the guide.

Each file is replaced atomically on a replica, except as described under *TRANSFER*. Permissions, owners, timestamps, links, ACLs and user
extended attributes are replicated with the file. Changes that span several files are not atomic, so a mirror cannot replicate a database
other than SQLite; see *haven-databases*(5).

The primary learns of changes from kernel notifications. A periodic scan on every node finds the rest, such as writes through an outside
hard link or to an open memory-mapped file. The scan runs once a minute in small trees, and every half hour with a million files; the
interval is longer only if a scan takes more than three minutes. A read error causes a scan within a second.

# SECTIONS

## mirror

A *mirror* _DIRECTORY_ section replicates that directory tree, which must exist on every node of the group.

*loss* = _TIME_
	The greatest lag at which a replica takes over automatically. The lag is the time from when the replica last had all changes to the
	primary's last heartbeat or the stop of its services; see also *BUSY FILES*. Of several eligible replicas, the one with the newest files
	takes over. Range: 0s to 720h. Default: 5s.

*port* = _NUMBER_
	The TCP port of the primary. Replicas use the first heartbeat link on which it answers. All mirrors can share one port.
	Range: 1 to 65535. Default: 6694.

*rate* = _NUMBER_
	The bandwidth limit for each replica, in bytes per second, such as 2M. It leaves capacity for heartbeats on a slow link, but can
	increase the lag. Range: 10K or more, or 0 for no limit. Default: 0.

*receivers* = _LIST_
	The names of up to 16 servers that receive the files but are not cluster nodes. See *haven-mirror*(8). Default: none.

*exclude* = _LIST_
	Patterns of paths that each server keeps for itself (see *EXCLUDED PATHS*). The setting can be repeated. Up to 512 patterns of
	8 kB in total are allowed. Default: none.

*scrub* = _TIME_
	The interval between the starts of two background verifications of the files (see *VERIFICATION*). The first verification starts within
	ten minutes. Range: 1s to 365d, or *off*. Default: 7d.

*scrub-rate* = _NUMBER_
	The number of bytes per second that the background verification reads, or 0 for no limit. Each file that is opened counts as 16K toward
	this limit. Default: 10M.

*keep-deleted* = _TIME_
	The time for which replicas keep deleted files; see *DELETED FILES*. It begins again if the clock steps forward, or
	if havend starts and finds a file that expired more than an hour ago. Range: 1s to 365d, or *off*. Default: 1d.

*keep-deleted-size* = _NUMBER_
	The space, in bytes, that deleted files can use on each replica. Default: 1G.

*on-change* = _COMMAND_
	A command that runs as root on each replica and receiver after it has applied changes. *HAVEN_MIRROR* contains the directory, and
	*HAVEN_NODE* the server's name. Only one run is active at a time, and a run is killed after five minutes. A failed run is reported, and
	repeated at intervals that grow from 10 seconds to ten minutes. Default: none.

*on-change-delay* = _TIME_
	The time without further changes after which the *on-change* command runs. If the changes never pause, the command runs after 15 times
	this delay. Range: 0s to 1h. Default: 2s.

*owners* = _KEYWORD_
	Whether owners, groups and the IDs in ACLs are replicated by *number* or by *name*. With *number*, *haven health* reports an owner whose
	ID differs or is missing on a replica. With *name*, each replica uses its own ID for the name, and updates its files when a user is
	created or renumbered. An ID stays unchanged if it has no name on the primary, or if the replica lacks the name, which is reported.
	Replication pauses while the name service does not answer for a new name. haven tracks 65536 IDs; the files of further IDs might be
	updated only when the replica reconnects. Default: number.

*security-attributes* = _KEYWORD_
	Whether to *report* or to *replicate* extended attributes in the _security_ namespace, such as SELinux labels and Samba's
	_security.NTACL_. With *report*, *haven health* reports a problem, and *haven mirror list* shows up to 1000 such files. File
	capabilities are always replicated. _security.ima_, _security.evm_ and the attributes of symbolic links are never replicated.
	With SELinux, set *replicate*, or a replica's files get the label of its work area. Default: report.

*check-from* = _LIST_
	Up to 16 addresses and networks, besides those of the nodes, from which *check mirror* can query the nodes and receivers. List a load
	balancer of another cluster, or a node's address that is on no heartbeat link. The log names the first refused address. Default: none.

*start-wait* = _TIME_
	With a weak arbiter, how long a former primary that boots alone waits for the other nodes. Range: 0s to 1h. Default: 45s.

*start-timeout* = _TIME_
	Time allowed for a node to become the primary; see also *SWITCHOVER*. Range: 1s to 1h. Default: 30s.

*stop-timeout* = _TIME_
	Time for which a stop may make no progress. A stopping primary waits a third of this time for its replicas. In a switchover, it waits
	for the target for as long as the transfer does not stall for that third, and then one second for the others. Range: 1s to 1h.
	Default: 30s.

## check mirror

This health check verifies that a server's copy of a *mirror* is up to date, for example in a load balancer's *pool*. The primary always
passes.

A node answers only the addresses of the cluster's nodes, and a receiver only those in its _owners_. List other addresses in the mirror's
*check-from*. The query is not encrypted, and contains no file names.

*address* = _HOST_
	The address of the server. If the server is a cluster node, use the first address that is listed in its *node* section. Required.

*port* = _NUMBER_
	The mirror's *port*, even in a pool. Range: 1 to 65535. Default: 6694.

*path* = _PATH_
	The mirrored directory. Required.

*behind* = _TIME_
	The check fails if the server has been out of date, or without contact to the primary, for longer than this. Range: 0s to 720h.
	Default: 10s.

*files* = _NUMBER_
	The number of files that can be missing for longer than *behind*. Range: 0 to 1000000000. Default: 0.

## gluster

A *gluster* _VOLUME_ section defines a GlusterFS volume, to which every node can write at any time. The group needs *everywhere = yes* and
at least three nodes, each with the package _glusterfs-server_.

The first three nodes at the creation of the volume each store every file, and two of them must be available. Every write waits for all
available replicas, and writing a small file takes 10 ms or more. The volume is therefore suited to large files that are mostly read, and
not to databases.

All nodes must be online at the first start, when the first node creates the trusted storage pool and the volume. haven starts glusterd if
it is not running. *haven status* reports offline replicas, and files that are being healed or are in split brain.

Before a node stops using the volume, as in standby or at shutdown, it waits until the other replicas are online and healed. The wait is
limited to two thirds of *stop-timeout*, after which *haven events* names the replicas that were not ready.

Replace a node as _operations.md_ describes, with the same address. The node is refilled automatically if its *brick* is empty and a
majority of the other nodes still list it in the volume. Otherwise, *haven events* on that node explains what to do.

If you replaced only the disk of a *brick*, haven cannot know whether the right disk is mounted. Mount it, and run these commands with that
node's address:

```
gluster volume reset-brick pictures 10.0.0.3:/var/lib/gluster/pictures start
gluster volume reset-brick pictures 10.0.0.3:/var/lib/gluster/pictures \
	10.0.0.3:/var/lib/gluster/pictures commit force
```

When a node stops responding, writes block for GlusterFS's _network.ping-timeout_. haven sets it to the failure timeout, rounded up to whole
seconds, and at least two seconds.

GlusterFS traffic is not encrypted. Give the nodes a private network, and block access from other hosts to ports 24007 and 49152 to 60999.

*mount* = _PATH_
	The mount point on every node. Default: /srv/ followed by the name of the volume.

*brick* = _PATH_
	The directory that stores the node's replica, on a local disk. Only GlusterFS is allowed to write to this directory. The setting takes
	effect only when the volume is created. Default: /var/lib/gluster/ followed by the name of the volume.

*arbiter* = _YES_
	Whether the third node is a GlusterFS arbiter, which stores file names but no contents. The setting takes effect only when the
	volume is created. Default: no.

*options* = _TEXT_
	Additional mount options, separated by commas (see *mount.glusterfs*(8)). Use _acl_ to enable POSIX ACLs. If you change this setting,
	*haven reload* unmounts the volume and mounts it again. Default: none.

*monitor-interval* = _TIME_
	The interval between health checks. A check that finds a new fault is repeated after at most 15s, to confirm the fault.
	Range: 1s to 24h. Default: 30s.

*monitor-timeout* = _TIME_
	As for *filesystem* in *haven-filesystem*(5). Range: 1s to 1h. Default: 2m.

*start-timeout* = _TIME_
	Time allowed for the volume to start. Range: 1s to 1h. Default: 5m.

*stop-timeout* = _TIME_
	Time allowed for the volume to stop. Range: 1s to 1h. Default: 1m.

# COMMANDS

Run *haven mirror* as root on any node of the mirror's group. _PATH_ is a mirrored directory, or a file or directory inside one. Without
_PATH_, an operation applies to all mirrors. The exit status is 1 if the operation fails or a node does not answer, and 3 if this machine
does not run the mirror. With *--json*, each line is one JSON object with the members *mirror* and *changed* (*haven-scripts*(7)). For a
name that is not printable UTF-8, *path* has a printable form and *path_hex* the exact bytes. Specify *-s* if havend runs with *--run-dir*.

*haven mirror list* [_PATH_...] [*--json*]
	Lists the files that are not replicated, with the node and the reason. A file is *pending* if it will be replicated without
	intervention, *failed* if an attempt has failed, and *skipped* if haven does not replicate files of its kind. The JSON members are
	*state*, *node*, *path*, *reason* and *since* (seconds since 1970, or null).

*haven mirror wait* [_PATH_...] [*--timeout* _DURATION_] [*--json*]
	Waits until all nodes and receivers have on disk everything that was written to the whole mirror before the call. The primary first
	scans the whole directory. The command fails if _DURATION_ (default: 5m) expires, if a replica is disconnected for 10 seconds, if the
	primary changes, or if the primary skips files at or below _PATH_ (see *LIMITS*). It does not wait for the *on-change* command. The JSON
	members are *node*, *current* and *text*.

*haven mirror deleted* [_PATH_...] [*--since* _DURATION_] [*--json*]
	Lists the deleted files that the nodes keep, with the time of the deletion, the size and the node. *--since* selects the files that were
	deleted within _DURATION_. The JSON members are *path*, *type* (*file*, *directory* or *link*), *size*, *node* and *deleted* (seconds
	since 1970).

*haven mirror quarantined* [_PATH_...] [*--since* _DURATION_] [*--json*]
	Lists the quarantined files of all nodes, in the format of *haven mirror deleted*. The time is that of the move into the quarantine.

*haven mirror restore* _PATH_... [*--since* _DURATION_] [*--quarantined*] [*--force*] [*--json*]
	Restores the deleted and quarantined files at and below _PATH_ on the primary, from whichever node keeps them. *--quarantined* leaves
	out the deleted files. Files get back their owner, mode, modification time and extended attributes. Of several versions, the latest is
	restored.

	An existing file is replaced only with *--force*, and is then quarantined on the primary. An empty file never replaces a file with
	content. Lock files are restored only if _PATH_ names them: files named _\*.lock_ in a Git directory, and empty files named _\*.lock_ or
	_\*.lck_.

	To restore a quarantined file, or any file with *--force*, haven stops the resources after the mirror and the groups that start after its
	group on that node. Addresses, mirrors and databases stay up. The resources start again when the restore ends, is interrupted or stalls
	for a minute. In maintenance, such a restore is refused until you have stopped them.

	The command fails if nothing was restored, if any file could not be restored or was not kept, if a node did not answer, or if the
	resources did not start again. The JSON members are *path*, *node*, *state* (*restored*, *exists*, *skipped* or *failed*), *reason* and
	*replaced* (the modification time of the replaced file, in seconds since 1970).

	A missing parent directory gets the attributes that it had at the deletion. If no node has recorded them, it is accessible only to root.

	With *owners = name*, a file gets the present IDs of the names that were recorded at its deletion. It is not restored if such a name is
	missing on the primary, if an unnamed ID has got a name, or if two owners were mapped to its ID on the replica. Create the user or
	group, or copy the file manually (see *DELETED FILES*).

*haven mirror discard* _PATH_... [*--json*]
	Permanently deletes the quarantined files at and below _PATH_ on all nodes. The JSON members are *path*, *node* and *state*
	(*discarded*).

*haven mirror verify* [_PATH_...] [*--repair*] [*--json*]
	Compares the files of all nodes by checksum. See *VERIFICATION*.

# SWITCHOVER

A planned move loses no files, whether by *haven move*, failback, *haven standby* or stopping havend:

. The primary serves until the target has all changes that were known at the beginning. After *start-timeout* or one minute, whichever is
  shorter, *haven move* fails, and the group stays. In standby or at shutdown, the primary proceeds instead.
. The primary stops the group, scans the whole directory, and sends the remaining changes, including files that were too busy to read.
. A replica that has all of these changes starts the group; *loss* does not apply. If there is none, the group starts on the former primary
  again, or waits for it.

*haven stop* also sends the last changes, within the limit of *stop-timeout*. The final scan is skipped when the group restarts on the same
node or stops after a failure. Stopping havend in maintenance mode is not a switchover: when the maintenance ends, a replica takes over only
within *loss*.

# BUSY FILES

A change that the primary cannot read counts as lag on all replicas. So does the time since the last scan, after a read error or if kernel
notifications are unavailable. For large new files, see *ORDER OF CHANGES*.

A growing file, such as a log, is sent at intervals of ten times its last reading time, and at least one second. If the writer keeps the
file open for appending, haven usually reads only the new part; otherwise it reads the whole file.

A file that is rewritten in place is sent as it was at one moment. If it changes faster than it can be sent, the primary makes a snapshot.
On XFS and btrfs, that is a reflink. On ext4, it is a copy, which needs a pause in the writes and free space of up to twice the file's size.

An SQLite database is sent as one file with only committed transactions, without being locked. Its _-wal_, _-shm_ and _-journal_ files are
recognized by their content and skipped, and are excluded with the database; empty files with such names are skipped too. In WAL mode, the
copy needs no pause in the writes, but its snapshot stays for as long as the _-wal_ file exists. A transaction over attached databases is
not atomic.

In the journal modes WAL and DELETE, the primary reads only the changed pages of a database of 2 MiB or more. This applies to 32 databases
with 4 GiB in total, if three times a database's size is free. Until half an hour after the last commit, the primary needs 1/16 of the size
in memory and, on ext4, twice the size on disk.

# TRANSFER

Replication is encrypted with XChaCha20-Poly1305, or with AES-256-GCM for large files on a fast connection if both servers have AES
instructions. When a file of 1 MiB or more changes, only the differences are sent. Without a *rate*, a replica fetches a large new file
while it is still being written. The file becomes visible when its checksum matches.

A replica writes no content for a rename, a new hard link or a change of attributes. It writes appended data in place (twice, if it exceeds
1 MiB), unless the file is smaller than 32 KiB or has grown more than fourfold; an append that a power failure interrupts is undone. For
other changes, it writes the changed blocks on XFS and btrfs.

On ext4, a replica overwrites the changed blocks of a file of 1 MiB or more in place, if they are at most a quarter of it and 256 MiB, and
the file is not open and has no hard links. Otherwise it writes the whole file. _open_(2) waits during the write, or fails with
*O_NONBLOCK*. If haven-mirror dies during the write, the process _haven-undo_ restores the old blocks before _open_(2) returns. After a
power failure, _haven-mirror-recover.service_ does so early in the boot, before ordinary services start. Without that unit, or on a disk
that is mounted later, haven-mirror does so when it starts. The resources of all groups except addresses wait up to 30 seconds for that, and
on a receiver, _haven-mirror.service_ becomes active only afterward.

# ORDER OF CHANGES

A directory arrives before its files, and a symbolic link after the earlier files at or below its target. Nothing is deleted while such a
link waits.

New files pass a file of 1 MiB or more whose transfer takes longer than about 0.1 s. Deletions and changes to existing files wait for it, so
a failover during a compaction such as *git gc* finds the old data. A change that waits counts as lag. A deletion does not, and a failover
undoes it. A replica whose disk is full applies deletions at once. Rule M15 in _internals/mirror-rules.md_ has the details.

If a program refers to an unfinished file, or to a large file from a new one, the reference can arrive first; run *haven mirror wait* in
between to prevent that.

Up to eight large files do not count as lag if the replica has less than a quarter of their size. Neither does a new file whose size was set
in advance, while it is being filled at 100 kB/s or more. A failover takes place without these files, and its event names them; a switchover
waits for them.

Other changes pass a large *chown -R*, *chmod -R* or *touch*, which counts as lag until it has been sent.

# WRITE PROTECTION ON REPLICAS

While a node runs the group, the directory is read-only on all other nodes, even for root, through a bind mount onto itself. When havend
stops on a replica, the directory becomes writable again.

A program that already had a file open can continue to write, and *haven status* reports it. The directory also stays writable if it
contains a mount point, if its path is a symbolic link, and with some *EXCLUDED PATHS*. Changed files are then quarantined.

A program that was started on a replica might still see the read-only mount after a promotion. If it is a systemd service with the directory
in *ReadWritePaths=* or *BindPaths=*, haven restores its access with *systemctl bind* (systemd 248), unless that would hide another mount or
override *NoExecPaths=*.

Any other such program raises *mirror-program-read-only*. Restart it, and preferably make it a resource of the group. If it must run on all
nodes, list the parent directory in *ReadWritePaths=*, or bind-mount the parent with _rslave_. Without systemd, a *process* with
*warm = yes* needs *mount --make-rshared /*.

## Upgrading packages

A package can ship files in a mirrored directory, or change it in a script. While dpkg runs on a replica, and for 5 s afterward, the hook
_/etc/dpkg/dpkg.cfg.d/haven_ therefore has the directory covered with a writable overlay in memory. Everything that is written there is
discarded, except in excluded directories. The mirrored files change when the package is upgraded on the active node. If a package ships
files in the directory, upgrade or reinstall it once on that node.

For rpm, _/usr/lib/rpm/macros.d/macros.haven_ does the same when rpm expands *%\_netsharedpath*. If you define that macro yourself, append
the value from this file. The hook acts for *rpm*, *dnf*, *yum* and *zypper*, except in their usual queries, and is tested with rpm 4.18
alone. With another program that uses librpm, move the group to the node before the upgrade.

Replication continues below the overlay, but local programs might see older files, and *haven mirror* cannot verify or restore files on that
node. If the node takes over, the overlay is removed at once, and the installation might have to be repeated. A program that has kept the
overlay raises *mirror-program-read-only*. The overlay requires overlayfs, and is not used on a receiver.

# EXCLUDED PATHS

The patterns of the *exclude* setting follow the rules of *gitignore*(5), with the mirrored directory as the top level. Write each pattern
in double quotes. *haven check* warns of a malformed pattern, and of one that begins with the path of the mirror.

```
exclude = {"\*.log", "!audit.log"}
exclude = "/cache/\*"
```

An excluded directory is not created on the replicas, so exclude only the contents of one that an application needs.

Excluded paths are writable on replicas and receivers. The other paths stay read-only if every pattern covers one whole directory:
"/cache/\*", or "/cache/" once that directory exists on the replica. The directory is then a mount point there. Any other pattern turns the
write protection off, which *haven check* and the log report. The replica then undoes local changes to replicated paths, and quarantines the
changed files.

When you add a pattern, each node keeps the matching files that it has. When you remove a pattern, the primary's files are replicated, and
the replicas quarantine their own files where these differ. A replica cannot take over until it has received the files that are no longer
excluded. While the patterns of two nodes differ, a path that either excludes is left alone.

When the primary deletes or renames a directory, each replica quarantines its excluded files in that directory. A directory stays if it
contains a mount point, a database directory or a special file.

# INITIAL SYNCHRONIZATION

If a group has run without the mirror, the node that ran it last is the first primary, even if its directory is empty. This includes a
changed path, and a mirror that is added again. *haven apply* names the node. A running group waits for no other node, and a stopped one for
all. To start from another node's files, stop the group, add the mirror, and run *haven files --accept-loss* _DIRECTORY_ on that node.

The mirror of a new group starts when every node has reported whether it has files. A node with files is preferred as the first primary.

The other nodes quarantine their differing files. *haven status* shows the progress and the remaining time.

# DELETED FILES

Replicas and receivers keep deleted files in _/srv/.haven/www/deleted_ for _/srv/www_, or in _/srv/www/.haven/deleted_ if the directory is a
mount point or a subvolume. *haven mirror restore* does not reach receivers. Renamed files and overwritten contents are not kept. A file
above 4 MiB with another hard link is kept only where reflinks are available. Kept files count toward their owner's quota. If a user other
than root can write to their directory, it is quarantined and no longer used.

At *keep-deleted-size*, haven removes the oldest files of the largest share, which is one user's files in one top-level directory; two
shares are occasionally counted as one. A file is not kept if it exceeds the limit, or if another share would have to become smaller than
that file. Kept files are also removed while less than 5% of the file system's space (at most 8 GiB) or inodes is free, and when replication
needs the space.

A replica reports *mirror-mass-deletion* if the directory shrinks within ten minutes by more than a third (at least 50 files), by 90% (at
least 10 files), or by 100,000 files. Replication continues. The problem ends when 90% of that number are back, or after an hour or
*keep-deleted*, whichever is shorter. Files that were added in the last 10 to 20 minutes do not count. A mirror whose directory has the
sticky bit and is writable by everyone, such as PHP's session directory, never has this problem. For another directory that is emptied
regularly, add "mirror-mass-deletion _DIRECTORY_" to the cluster's *accept* setting.

# QUARANTINED FILES

haven neither merges nor discards changes that conflict with the primary's files: those that were made on a replica, and those that a former
primary had not sent. It moves the files into quarantine on the node that has them.

The quarantine is the directory _aside_ next to _deleted_ (see *DELETED FILES*), and is never emptied automatically. Its files raise
*mirror-files-quarantined*, or *mirror-receiver-warning* on a receiver, where you must remove them manually. A node that has no space to
quarantine a file leaves the file in place, and reports the change as failed.

Only root can enter the directory that holds the deleted and quarantined files, even after a recursive *chown* or *chmod*.
If another user could write to the directory, haven logs a warning and moves its contents to a subdirectory _untrusted-NUMBER_. Copy the
files that you need from there, and remove the subdirectory.

# VERIFICATION

Every node and receiver records each file's checksum in its manifest. A background scrub, which resumes after a restart, compares the files
with these checksums and repairs mismatches. Files that are being written have no checksum yet, and are skipped.

*haven mirror verify* runs the same check at full speed on one node after another, but not on receivers, and repairs only with *--repair*.
The exit status is 0 only if every node was verified, no difference remains, and no node skips files at or below _PATH_ (see *LIMITS*). A
file that cannot be opened or read is listed with the state *unverified*, and makes the command fail.

With *--json*, each object has the members *node* and *type*. An object of type *file* also has *path*, *state*,
*reason* and *repaired*. An object of type *summary* also has *primary*, *files*, *bytes*, *skipped*, *mismatches*, *repaired*, *compared*
(false if a replica was not connected), *missing* (files that a replica has not received) and *last_scrub* (seconds since 1970, or 0).

A repair always quarantines the version that it replaces. Until a file is repaired, *haven health* and *haven mirror list* report it, and
its content is not replicated. A mismatch has one of these states:

*damaged*, *unreadable*
	The content has changed on ext4 or XFS although no program wrote to the file, or the disk reports an error. A replica fetches the file
	from the primary, and the primary fetches it from a node that has an intact copy. If there is no intact copy, restore the file from a
	backup. To accept the content as it is, copy the file on the primary and rename the copy to the original name.

*unrecorded*
	The checksums of btrfs prove that the file is intact, so the manifest is wrong (see _upgrading.md_). A primary replicates the file
	again. A replica probably has the correct version from its time as the primary, so the scrub leaves it. Copy that version to the
	primary, or replace it with *haven mirror verify --repair*.

*ambiguous*
	The file is either damaged or was written without a new timestamp. haven cannot tell which while the file is open for writing, on btrfs
	without data checksums, on ext4 with 128-byte inodes, or on other file systems than ext4, XFS and btrfs. A replica is repaired from the
	primary. On the primary, you must decide: *touch* the file to replicate its content, or overwrite it with the copy from a replica.

btrfs with data checksums never replicates damage. Elsewhere, if only a file's name, mode or owner changes, haven recognizes and repairs
the damage on Linux 5.17 and later. If it cannot rule out a write, it replicates the content; after a change of mode or owner, the replicas
then quarantine their versions.

When a program appends to or touches a file that has been at rest for an hour, haven verifies the old content, provided that it is at least
one page and is not in the page cache. The replicas quarantine their versions if that content has changed.

They also do so if a file that is known to be damaged is changed or deleted, or if the existing part of an open log of 1 MiB or more
changes, which is checked every five minutes. Replication then waits for a full scan.

In rare cases, a write at the moment of a repair ends up in the quarantined version.

A damaged manifest is rebuilt from the files, without a failover or a new copy; see rule M28 in _internals/mirror-rules.md_.

# MANUAL RECOVERY

## Unmounted or replaced disk

haven marks each mirrored directory with an extended attribute, and does not replicate a directory without it, such as an empty mount point.
If you have replaced the disk, run *haven files --force* _DIRECTORY_ to copy the files from the primary again.

## Deployments with rsync or tar

*rsync -X* and *tar --xattrs* can remove the mark. haven restores it at once, or at its next start if the directory's file system, inode and
creation time are unchanged. If _.haven_ is inside the directory, run *rsync --delete* with *--exclude=/.haven*, or the quarantined and
deleted files are lost.

## Replacing the whole directory

Unless the mirrored directory is a mount point, you can rename another directory to its path. Create that directory with *cp -a*, which
preserves the mark. Files that are not in the new directory are deleted on the other nodes.

## Starting after all nodes were down

With *arbiter ping* or *arbiter none*, a node that starts alone cannot know whether another node has been the primary in the meantime. A
former primary therefore waits for *start-wait*. A former replica waits for the former primary or for *haven files --accept-loss*.

If no online node has the newest files of all mirrors of the group, the nodes first fetch the missing files from each other.

A former primary that has lost unsynced files in a power failure waits for the other nodes. The node with the newest files on disk becomes
the primary, and the others quarantine what it lacks.

If that is the former primary, for example because the replicas were lagging, it first spends up to 15 s fetching the files that the power
failure has emptied. A file whose last version no replica has gets a replica's earlier version, which the log names. Any other file stays
as it is, and a replica quarantines its own version.

## Diverged files

A returning node does not give up the changes that it made as the primary if the present primary started without knowing of them. If the
present primary has not changed any file since, the group moves to the returning node. Otherwise both nodes keep their files, replication
between them pauses, and *haven health* reports *mirror-diverged*.

_mirror.md_ shows how to choose a copy. *haven files --force* _DIRECTORY_ on the node that does not replicate gives up that node's changes.

## Failed file system

A replica whose disk is full can restart and take over, as long as its lag is within *loss*.

If the file system of the directory returns I/O errors or becomes read-only, the mirror fails on that node, and the group fails over.
Replication resumes when you have repaired and mounted the file system.

# DATABASES

haven skips the data directories of PostgreSQL (with _PG_VERSION_, _base_ and _global_), and of MariaDB and MySQL (with _ibdata1_ and
_mysql_). While the primary has one, no other node is eligible, and planned moves are refused. The same applies if the mirrored directory is
itself a data directory, or if a local disk that is mounted in it has one in its top two levels.

Replicate the database with a resource of *haven-databases*(5) outside the mirror, or keep it in a *haven-volume*(5). If its node is lost,
*haven files --accept-loss* _DIRECTORY_ on another node starts the group without the database.

A directory that another resource replicates or mounts prevents no failover. Neither does an excluded one, so exclude a database only if
something else provides it on every node.

# VIRTUAL MACHINES

The disk image of a running QEMU machine is not replicated until the machine stops, so a failover finds the image of its last stop. *haven
status* and *haven check* report such images. With other hypervisors, haven replicates the image whenever it manages to read all of it, and
no replica is up to date until then.

A virtual machine that must fail over needs shared storage (*haven-filesystem*(5)) or DRBD (*haven-databases*(5)).

# LIMITS

haven skips the following, and *haven mirror list* shows each skipped path:

- Mounted file systems and files. While the primary has one, a switchover is postponed, but a failover is possible.
- Data directories; see *DATABASES*.
- Paths of more than 4095 bytes below the mirrored directory.
- Device files, sockets, FIFOs, _.haven_ and _lost+found_.

The first three, and a skipped disk image, raise *mirror-path-skipped* until the path is excluded. Except for an overlong path, they also
make *haven mirror wait* and *haven mirror verify* fail. A replica that has a mount point, a database directory or a special file at a
replicated path cannot take over.

A file that is truncated and rewritten can be replicated while it is incomplete. Write a new file and rename it instead.

A file's extended attributes and ACLs are replicated up to 32 KiB in all, the user attributes last. A file with more raises
*mirror-attributes-too-large*, and a switchover then needs *--force*. If a replica's file system does not support an attribute, the file is
stored without it, and *haven health* reports *mirror-attributes-unsupported*. The next full scan adds the attribute once the file system
supports it.

File flags (*chattr*(1)) are not replicated. If the immutable or append-only flag keeps a replica from applying a change, haven removes the
flag on that replica and logs a warning.

Hard links between symbolic links are replicated as separate symbolic links. Hard links whose deletions reach the replica separately are
restored as separate files.

btrfs subvolumes are replicated as ordinary directories, and quota project IDs are not replicated. A replica keeps its own. Updating a file
in such a subvolume or project is slower, and briefly uses a temporary name that begins with _.haven-_.

# SEE ALSO

*haven*(8), *haven-mirror*(8), *haven.conf*(5), *haven-databases*(5), *haven-filesystem*(5)
