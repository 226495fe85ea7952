haven-postgresql(5)

# NAME

haven-postgresql - how haven configures a PostgreSQL server and treats its data

# DESCRIPTION

This page describes the changes that haven makes to a PostgreSQL server, and what happens to the server's data in a failover or a
resynchronization. *haven-databases*(5) describes the *postgresql* section of the configuration file, replication and failover. _DATA_ is
the data directory, which the setting *data* names.

# CONFIGURATION

## Files

haven starts the server with the configuration file _haven_postgresql.conf_ in the data directory. That file includes your _postgresql.conf_
and then sets the parameters that haven overrides. It also includes _haven_replication.conf_, which has the parameters that differ between a
primary and a replica. haven generates both files; do not edit them. Settings made with ALTER SYSTEM stay in effect. If haven must override
a parameter that you have set with ALTER SYSTEM, haven passes its own value on the server's command line.

Your own configuration files do not include the files that haven generates. A backup that is restored without haven therefore starts as an
ordinary server, once you have removed _standby.signal_.

Earlier releases of haven wrote their overrides to _postgresql.auto.conf_. The current release removes these old overrides at the next start
of the server, with two exceptions. haven keeps *wal_level* and limits such as *max_connections*, because you might have set them yourself.
haven also keeps *listen_addresses*, because clients might be using any of the node's addresses. haven logs an event if it leaves
*listen_addresses* or a limit in _postgresql.auto.conf_. To make your value in _postgresql.conf_ take effect, run ALTER SYSTEM RESET for
that parameter on each node.

## Parameters that haven overrides

*haven check*, run as root, lists the overrides that apply to the server on this node. You can run *haven check* both before and after haven
has taken control of the server. See also *Incompatible settings* below.

*synchronous_standby_names*, *primary_conninfo*, *primary_slot_name*
	Managed by haven. haven removes these parameters from _postgresql.auto.conf_.

*synchronized_standby_slots* (PostgreSQL 17 and later)
	haven lists the slots of the synchronous replicas; see *Logical replication slots*. Names in _postgresql.conf_ that do not begin with
	_haven\__ are kept. haven removes the parameter from _postgresql.auto.conf_, and logs an event.

*listen_addresses*
	haven adds the node's address, the group's virtual IPs, and the virtual IPs of groups that read from this database (setting *reads*).
	haven preloads the library _haven-freebind.so_ into the postmaster, so that PostgreSQL can listen on an address that the node does not
	have yet. Examples are a virtual IP that is on another node, and the address of an interface that comes up late.

*port*
	haven overrides PostgreSQL's port only if you set *port* in the *postgresql* section of _haven.conf_. You must set it there if the port
	is not 5432 and _postgresql.conf_ is in the data directory. The reason is that a node with an empty data directory then has no
	_postgresql.conf_ from which to read the port.

*unix_socket_directories*
	If the list is empty, haven uses the data directory.

*hot_standby*, *wal_log_hints*, *full_page_writes*, *fsync*, *synchronous_commit*
	Set to on. *synchronous_commit = remote_apply* is kept.

*wal_level*, *max_wal_senders*, *max_replication_slots*
	haven raises *wal_level* to at least replica, *max_wal_senders* to at least the number of nodes plus 2, and *max_replication_slots* to
	at least the number of nodes.

*wal_keep_size*
	Raised to 2% of the disk size, but at least 128 MB and at most 1 GB. A value that was set with ALTER SYSTEM is kept.

*max_slot_wal_keep_size*
	If you have not set it: 10% of the disk size, but at least 256 MB and at most 64 GB. The limit applies to your own slots too. If you
	have set *max_slot_wal_keep_size* yourself, haven keeps your value, even -1 (no limit).

*wal_receiver_timeout*, *wal_receiver_status_interval*, *wal_retrieve_retry_interval*
	Set to 5s, 1s and 1s. haven's replication connections use a *wal_sender_timeout* of 5s; other connections keep your value.

*restore_command*
	Cleared when a former primary starts. haven can compare that server's WAL with the current primary's only after the server has reached
	the end of its local WAL, and a slow *restore_command* would keep haven from detecting that point. Your command takes effect again the
	next time the server restarts as a replica.

*wal_init_zero*
	haven turns this parameter off for the first seconds after the server starts, which makes a promotion faster.

*recovery_target* and its variants, *promote_trigger_file*
	haven clears these parameters, and sets *recovery_target_timeline* to latest. Values that a restore tool has left in these parameters
	would otherwise prevent a promotion. If a recovery target is set and _recovery.signal_ exists, a point-in-time recovery is unfinished.
	haven does not start such a server until you complete the recovery, for example with *haven database adopt*.

## Incompatible settings

*haven check* prints a line that contains *incompatible:* for each of the following conditions. Correct them before haven takes control of
the server. An *incompatible:* line does not change the exit status of *haven check*. Run *haven check* while PostgreSQL is running, because
it must connect to the server to check for the superuser and the *postgres* database.

- PostgreSQL rejects a configuration file, or a preloaded library or TLS file is missing on this node.
- The server gets its port or another parameter from its command line. Such a parameter would be lost, because haven does not use the
  server's systemd unit or init script.
- *data_directory* differs from haven's *data* setting, or a point-in-time recovery is unfinished.
- *replication-tls* requires TLS, but *ssl* is off.
- *recovery_min_apply_delay* is set. This parameter would keep the replica from catching up for a switchover. To get a delayed replica, use
  haven's *delay* setting instead.
- PostgreSQL has no superuser whose name is the value of haven's *user* setting. haven also needs a database named *postgres* that allows
  connections.

## Limits that a replica shares with its primary

PostgreSQL requires *max_connections*, *max_worker_processes*, *max_wal_senders*, *max_prepared_transactions* and
*max_locks_per_transaction* to be at least as high on a replica as on the primary. haven raises these limits on a replica to the primary's
values, and restarts the replica when the primary's values change. To lower one of the limits, change it on all nodes and run *haven
database restart*. Alternatively, restart a replica and then switch over to it. During that switchover, haven restarts the new primary once
with the lower value, before clients can connect to the virtual IP. A failover does not apply the lower value. Neither does a switchover to
a node whose PostgreSQL configuration has an error (*data-config-invalid* in *haven health*). Until the lower value is in effect,
*haven health* reports *data-restart-pending*.

## Client authentication

The server reads _haven_hba.conf_ in the data directory. haven generates that file from your _pg_hba.conf_, and regenerates it and reloads
the server whenever your file changes. haven adds these rules:

- The role *haven_replica* is admitted with a password from the addresses of the group's nodes, and rejected from all other addresses. If
  replication connections come from other addresses, for example because of NAT, allow these addresses in your _pg_hba.conf_. Use a rule
  whose user field contains only *haven_replica*.
- If your rules do not let the server's operating system user connect through the Unix socket without a password, haven adds a *peer* rule
  for that user. *haven check* shows which rule in your _pg_hba.conf_ is overridden by this *peer* rule.

## Errors in the configuration files

*haven health* reports the problem *data-config-invalid* if PostgreSQL cannot load a configuration file, and names the file and the line.
PostgreSQL ignores a reload if a file has a syntax error or an unknown parameter. A failover still works despite such an error, because
haven makes the server reload its last valid settings when its role changes. However, haven does not start a stopped server until you have
corrected the configuration file.

Each replica compares its parameters, access rules and available extensions with those of the primary, and reports differences as
*data-settings-differ*. Parameters that belong to one node, such as addresses and file names, are not compared.

## OOM killer

The postmaster runs with an *oom_score_adj* of -900, if havend has the privilege to set that value. Its child processes run with 0. When
memory is exhausted, the kernel therefore ends a backend and not the postmaster.

# DATA

## Commits that do not wait for a replica

haven corrects two server-wide settings with ALTER SYSTEM. If *fsync* is off, haven sets it to on. If *synchronous_commit* is off, local or
remote_write, haven sets it to on. haven also sets *synchronous_commit* to on for each logical replication subscription that has the default
value, off. haven logs an event each time it changes *fsync* or *synchronous_commit*.

If *synchronous_commit* is lowered only for one role, database, subscription or extension, haven does not override that weaker value. *haven
status* reports each such setting, because a failover can lose the commits that are made with the weaker value. haven cannot detect that a
client lowers *synchronous_commit* for its own session.

## UNLOGGED tables

The contents of UNLOGGED tables and sequences are not replicated. *Every failover and every switchover empties them*, and so does a crash.
UNLOGGED tables keep their contents when haven takes control of an existing server. The contents also survive a clean restart, provided that
the same node is the primary afterward. On the primary, *haven status* lists the UNLOGGED tables. *haven check* also lists them if you run
it as root while the server is running.

## WAL archiving

A former primary might have WAL files that it has not archived. haven keeps them in _pg_wal/pgsql_tmp.haven-unarchived_, and runs
*archive_command* for each file until the command succeeds. While the node is being resynchronized (by a rewind or by a new copy of the
database), the files are kept in _DATA.haven-unarchived_, where DATA is the data directory. *haven status* on that node shows how many files
remain to be archived. haven cannot run an *archive_library*. If the server uses an archive library, the unarchived files stay until you
archive and remove them, or until the node is the primary again. While the former primary is down, the archive might have a gap, and *haven
status* on the new primary warns about this gap. If the former primary does not return, take a new base backup.

## Comparison with the primary

A primary that was restored from a backup can reuse a timeline number for different WAL, and PostgreSQL does not detect that. haven
therefore compares a replica's timeline history, its WAL position (LSN) and its last WAL page with the primary's before the replica
connects. haven makes this comparison each time the replica starts. For a replica that is not synchronous, haven also makes it each time
another node is promoted. The comparison is complete only when the replica has replayed all of its local WAL. A delayed replica replays that
WAL with its configured delay, and keeps its existing data in the meantime. A replica that has diverged is rewound, or replaced by a new
copy (see *Data that haven keeps*).

If a replica still does not accept client connections 20 seconds after its start, it might need WAL from the primary to become consistent.
haven then lets it connect to the primary before the WAL has been compared. A server that keeps running while havend is down on its node
also reconnects before the comparison.

## Data that haven keeps

haven never rewinds or deletes a data directory that might contain the only copy of some data. This protection applies to a data directory
that was restored from a backup, was written outside haven's control, contains commits that no synchronous replica confirmed, or dates from
before an operator chose another node's data with *haven database adopt* or *--accept-loss*. If a
protected data directory has diverged from the primary, it cannot be used for a replica. haven then keeps the old data by renaming the
directory to _DATA.haven-old_. haven then copies the database from the primary again. If _DATA.haven-old_ already exists, haven first
renames it to _DATA.haven-old.N_, where N is a number. Only *haven database rebuild --accept-loss* can make haven delete a protected data
directory.

haven may rewind or delete any other data directory to resynchronize a node. Before it does so, haven saves two things in
_DATA.haven-saved/TIME_: the WAL that exists only on this node, and the configuration files from the data directory. haven never removes the
_haven-old_ or _haven-saved_ directories. *haven events* shows the path of each directory that is kept.

## Tablespaces and WAL on separate disks

When haven copies the database to a node, the data, the WAL and the tablespaces go to the disks that this node already uses for them. If the
data directory is a symbolic link, haven keeps the link and replaces the directory that it points to. Any old data that haven keeps
(_DATA.haven-old_) is then next to that directory, not next to the link. If the node's _pg_wal_ is a symbolic link, haven copies the WAL to
the directory that the link points to. haven remembers this WAL directory, and uses it even if the data directory is lost. A tablespace is
copied to the directory that the node already uses for that tablespace, or else to the same path as on the primary. Other symbolic links at
the top of the data directory, such as links to certificates, are created again in the copy.

The WAL directory and the tablespace directories must be writable by the account that runs the server (setting *user*), and can be mount
points. haven refuses to replace a data directory that is a mount point, contains a mount point at its top level, or contains a tablespace.

In the following list, _DIR_ stands for a WAL directory or a tablespace directory. haven normally creates the listed directories next to
_DIR_. If _DIR_ is a mount point or its parent is not writable, haven creates them inside _DIR_ instead, with names such as
_DIR/contents.haven-old_.

_DIR.haven-new.N_, _DIR.haven-discarded.N_
	The _haven-new_ directory receives the files while haven copies the database from the primary. The _haven-discarded_ directory holds
	replaced files that are no longer needed. haven removes these directories.

_DIR.haven-old_, _DIR.haven-old.N_
	The WAL or tablespace files that belong to an old data directory which haven has kept as _DATA.haven-old_. The symbolic links in that
	old data directory point to these directories. haven never removes these directories.

_DIR.haven-N_
	The server's current WAL or tablespace files. haven puts them here if _DIR_ is still occupied by the files of an earlier data directory.
	Do not remove this directory. If you remove the old files from _DIR_, haven moves the current files to _DIR_ at the next start of the
	server.

## Replication slots

haven manages the physical slots whose names begin with _haven\__ for its own replicas. If you create a physical slot on the primary, for
example for *pg_receivewal*, haven creates a copy of that slot on each replica. The program that uses the slot can therefore continue after
a failover. About every 10 s, haven advances each copied slot to the WAL position of the original. If you drop the slot on the primary,
haven drops its copies. Set *max_replication_slots* high enough to include the copied slots. In maintenance mode, haven still advances the
copied slots, but does not create or drop any. haven leaves a slot on a replica unchanged if you created it there, or if a client is
connected to it.

*haven health* reports the problem *data-slot-missing* if a replica lacks a slot of the primary. It reports *data-slot-stale* for a slot
that is left over on a former primary, that PostgreSQL has invalidated or is about to invalidate, or that is unused and retains more WAL
than *max_wal_size*.

## Logical replication slots

A logical slot survives a change of the primary only if it is a failover slot, that is, if it has the *failover* option of PostgreSQL 17 and
later. All nodes need *sync_replication_slots* and *hot_standby_feedback*. The following rules apply to failover slots:

- A consumer receives a transaction only after all synchronous replicas have it, so a failover never discards a transaction that a consumer
  has received. In strict mode without a synchronous replica, consumers wait as commits do.
- A switchover or failback waits until the target has a persistent copy of each slot. The wait is limited like that for a lagging replica
  (*haven-databases*(5)). If the time runs out, the switchover is canceled, unless the primary's node is being shut down or put on standby.
- A returning replica joins the synchronous set when it has the copies, or after 30 s.
- PostgreSQL can create a copy only while the consumer advances the slot. Until then, *haven health* reports *data-slot-missing*, and a
  failover would lose the slot. The database need not have any writes.
- On a former primary, haven drops a slot that the new primary has, so that PostgreSQL can replace it with a copy. After a switchover, this
  works even while the consumer is stopped.

Any other logical slot is reported as *data-slot-missing* in advance. A failover or switchover loses such a slot, and its consumer may have
received transactions that a failover discards. *haven health* then reports *data-slot-lost* until you create a slot of the same name, or
delete the name from _haven.expected-slots_ on the primary.

# FILES

haven records the history of a data directory in the following marker files. Do not create, edit or delete them. A data directory that was
last used by an earlier release of haven has no marker files. haven can use such a data directory: missing marker files alone do not cause a
new copy of the database from the primary.

## Marker files

These files are in the data directory. Each marker file except _haven.unlogged_ contains the name of the node that created the file,
followed by a newline. haven ignores a marker file that names another node, because the file arrived with a copy of that node's data and
does not describe the local server. If a marker file is empty or unreadable, haven assumes that the local node created it, and does not
ignore it.

_haven.foreign_
	The server ran as a primary outside haven's control. While this file exists, haven never rewinds or deletes the data directory on its
	own. A replica that has run as a primary cannot be promoted until it has copied the data again.

_haven.unique_
	This data directory might hold the only copy of some data. haven creates _haven.unique_ in three cases: haven found data in the
	directory that it had not put there, the data was restored from a backup, or the server has commits that no replica confirmed. While
	this file exists, haven never rewinds or deletes the data directory on its own.

_haven.promoted_
	The server has been promoted to primary. Before this server replicates again, haven compares its WAL with the current primary's WAL to
	find out whether the two have diverged.

_haven.promoting_
	This file exists while haven promotes the server. PostgreSQL removes _standby.signal_ during a promotion. Without _haven.promoting_,
	haven would take the missing _standby.signal_ as a sign that the server had run as a primary outside haven's control.

_haven.unlogged_
	haven has preserved the files of the UNLOGGED tables after a clean shutdown of the server. _haven.unlogged_ contains the WAL position of
	the shutdown checkpoint, as a decimal number. The directory of each database has a subdirectory _pgsql_tmp.haven-unlogged_ with the
	preserved files of its UNLOGGED tables.

## Other files

_DATA/haven.expected-slots_
	Names of logical slots, one on each line. On a replica, these are the slots that the server should have after a promotion. On the
	primary, they are the slots that were lost.

_DATA/haven.moving.NAME_
	A symbolic link that exists while haven moves the WAL or a tablespace to another directory. After a crash, haven completes the move
	before it starts the server.

_DATA/pg_replslot/SLOT/haven.copy_, _DATA/pg_replslot/SLOT/haven.primary_
	_haven.copy_ marks a replication slot that haven has copied from the primary. _haven.primary_ marks a slot that existed while this node
	was the primary.

_STATE_DIR-data/GROUP.RESOURCE/wal-directory_
	This file records the directory that the symbolic link _pg_wal_ last pointed to. haven reads the file only if _pg_wal_ is missing from
	the data directory. _STATE_DIR_ is havend's state directory, by default _/var/lib/haven_.

_STATE_DIR-data/GROUP.RESOURCE/temporary-\*_
	These files record the paths of temporary directories that haven has created on other disks and must still remove.

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-databases*(5)
