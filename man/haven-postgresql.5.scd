haven-postgresql(5)

# NAME

haven-postgresql - how haven configures a PostgreSQL server and treats its data

# DESCRIPTION

This page supplements *haven-databases*(5), which describes the *postgresql* section. _DATA_ is the data directory.

# CONFIGURATION

## Files

haven starts the server with the file _haven_postgresql.conf_ in the data directory. That file includes your _postgresql.conf_, sets the
overrides, and includes _haven_replication.conf_, which has the parameters that depend on the role. haven generates both files; do not edit
them. Settings made with ALTER SYSTEM stay in effect; haven overrides such a setting on the server's command line.

The data directory always contains _standby.signal_, so that a server that is started outside haven is read-only.

## Parameters that haven overrides

*haven check*, run as root, lists the overrides on this node, with the file and line of your own value.

*synchronous_standby_names*, *primary_conninfo*, *primary_slot_name*
	Managed by haven. haven removes these parameters from _postgresql.auto.conf_.

*synchronized_standby_slots* (PostgreSQL 17 and later)
	haven lists the slots of the synchronous replicas; see *Logical replication slots*. Names in _postgresql.conf_ that do not begin with
	_haven\__ are kept. haven removes the parameter from _postgresql.auto.conf_, and logs an event.

*listen_addresses*
	haven adds the node's address, the group's virtual IPs unless *local* is set, and those of groups that read from this database
	(*reads*). It preloads _haven-freebind.so_ into the postmaster, so that the server can listen on an address that the node lacks.

*port*
	Overridden only if _haven.conf_ sets *port*. You must set it there if the port is not 5432 and _postgresql.conf_ is in the data
	directory, because a new node does not have that file yet.

*unix_socket_directories*
	If the list is empty, haven uses the data directory.

*hot_standby*, *wal_log_hints*, *full_page_writes*, *fsync*, *synchronous_commit*
	Set to on. *synchronous_commit = remote_apply* is kept.

*wal_level*, *max_wal_senders*, *max_replication_slots*
	Raised to at least replica, the number of nodes plus 2, and the number of nodes, respectively.

*wal_keep_size*
	Raised to 2% of the disk size, but at least 128 MB and at most 1 GB. A value that was set with ALTER SYSTEM is kept.

*max_slot_wal_keep_size*
	If you have not set it: 10% of the disk size, but at least 256 MB and at most 64 GB. The limit applies to your own slots too.

*wal_receiver_timeout*, *wal_receiver_status_interval*, *wal_retrieve_retry_interval*
	Set to 5s, 1s and 1s. haven's replication connections use a *wal_sender_timeout* of 5s; other connections keep your value.

*restore_command*
	Cleared when a former primary starts, because a slow command would hide the end of the local WAL, which haven must compare with the
	primary's. Your command takes effect again the next time the server restarts as a replica.

*wal_init_zero*
	Off for the first seconds after a start, which makes a promotion faster.

*recovery_target* and its variants, *promote_trigger_file*
	Cleared, because values that a restore has left would prevent a promotion. *recovery_target_timeline* is set to latest. If a target is
	set and _recovery.signal_ exists, haven does not start the server until you complete the recovery, for example with *haven database
	adopt*.

*log_statement*, *log_duration*, *log_min_duration_statement*, *pgaudit.log*
	Lowered only in the session that polls the server, so that its SELECT statements and durations are not logged.

## Incompatible settings

*haven check* prints *incompatible:* for each of these conditions, without changing its exit status. Run it while PostgreSQL is still
running.

- PostgreSQL rejects a configuration file, or a preloaded library or TLS file is missing on this node.
- The server gets a parameter from its command line, which haven does not use.
- *data_directory* differs from haven's *data* setting, or a point-in-time recovery is unfinished.
- *replication-tls* requires TLS, but *ssl* is off.
- *recovery_min_apply_delay* is set. Use haven's *delay* setting instead.
- No superuser has the name in *user*, or the database *postgres* does not allow connections.

## Limits that a replica shares with its primary

PostgreSQL requires *max_connections*, *max_worker_processes*, *max_wal_senders*, *max_prepared_transactions* and
*max_locks_per_transaction* to be at least as high on a replica as on the primary. haven raises these limits on a replica to the primary's
values, and restarts the replica when the primary's values change. To lower one of the limits, change it on all nodes and run *haven
database restart*. Alternatively, restart a replica and switch over to it. In either case, the new primary restarts once with the lower
value before clients can connect. A failover does not apply the lower value, nor does a switchover to a node with an invalid configuration.
Until the lower value is in effect, *haven health* reports *data-restart-pending*.

## Client authentication

The server reads _haven_hba.conf_, which haven generates from your _pg_hba.conf_ whenever that file changes. haven adds these rules:

- The role *haven_replica* is admitted with a password from the addresses of the group's nodes, and rejected from all other addresses. To
  admit other addresses, for example behind NAT, write a rule whose user field contains only *haven_replica*.
- If your rules do not let the server's operating system user connect through the Unix socket without a password, haven adds a *peer* rule
  for that user.

## Errors in the configuration files

If PostgreSQL cannot load a configuration file (*data-config-invalid*), a failover still works, with the last valid settings, but haven does
not start a stopped server.

*data-settings-differ* ignores *search_path*, *synchronous_commit*, and node-specific parameters, such as addresses and file names.

# DATA

## Commits that do not wait for a replica

With ALTER SYSTEM, haven turns on *fsync*, and a server-wide *synchronous_commit* of off, local or remote_write. It logs an event for each
change. It does not override the value of a role, database or extension, but *haven status* reports a value with which a failover can lose
commits. A session's own value cannot be detected.

haven also turns on *synchronous_commit* for each logical replication subscription that has the default, off. A failover could otherwise
lose rows that the publisher considers delivered. To accept that risk, set the value to local.

## UNLOGGED tables

PostgreSQL does not replicate the contents of UNLOGGED tables and sequences, and empties them after a crash. While the primary has any,
haven reports *data-tables-unprotected* and refuses planned switchovers; see _problems.md_. The contents are kept when haven takes control
of a server, and when the primary restarts in place; their GiST indexes are then rebuilt. To replicate a table, run ALTER TABLE SET LOGGED.

## WAL archiving

A new primary does not archive the WAL that it received as a replica. haven therefore keeps a former primary's unarchived files in
_pg_wal/pgsql_tmp.haven-unarchived_ (during a rewind or copy, in _DATA.haven-unarchived_), and runs *archive_command* for each until it
succeeds. *haven status* on that node shows what remains. While that node is down, the archive might have a gap, about which the new primary
warns. If the former primary does not return, take a new base backup.

- haven cannot run an *archive_library*. Archive and remove the files yourself, or switch back to the node.
- After a crash, a kept file might already be archived. If your command refuses duplicates, compare the files and remove the kept one.
- If two nodes were promoted independently and chose the same timeline ID, the former primary's files of that timeline are not archived.
  They remain in _DATA.haven-old_.

## Comparison with the primary

A primary that was restored from a backup can reuse a timeline number for different WAL, and PostgreSQL does not detect that. haven
therefore compares a replica's timeline history, WAL position and last WAL page with the primary's before the replica connects: at each
start and, unless the replica is synchronous, after each promotion of another node. The replica first replays all of its local WAL, with its
configured delay. A replica that has diverged is rewound or copied again.

A replica that accepts no connections 20 seconds after its start might need the primary's WAL to become consistent, and connects before the
comparison. So does a server that keeps running while havend is down.

## Data that haven keeps

haven never rewinds or deletes a data directory that might contain the only copy of some data: one that was restored from a backup, was
written outside haven, has commits that no synchronous replica confirmed, or dates from before an operator chose another node's data. If
such a directory has diverged, haven renames it to _DATA.haven-old_ and copies the database again, so the disk needs room for both. An
earlier directory of that name becomes _DATA.haven-old.N_. Only *haven database rebuild --accept-loss* deletes protected data.

Before haven rewinds or deletes any other data directory, it saves the configuration files and the WAL that only this node has in
_DATA.haven-saved/TIME_. Read that WAL with *pg_waldump*. *haven events* shows the path of each kept directory; remove it when you no longer
need it.

## Tablespaces and WAL on separate disks

When haven copies the database to a node, each part goes to the disk that this node uses for it:

- If _DATA_ is a symbolic link, haven replaces its target, and keeps old data next to the target. The parent directory must be writable by
  *user*. A data directory that is a mount point, has one at its top level, or contains a tablespace is not replaced.
- The WAL goes to the target of this node's link _pg_wal_, which haven remembers even if the data directory is lost. Without a link, it goes
  into the data directory. Prepare a new node with *initdb --waldir*.
- A tablespace goes to the directory that the node already uses for it, or else to the same path as on the primary.
- Other symbolic links at the top of the data directory are created again.

The WAL and tablespace directories must be writable by *user*, and can be mount points. haven checks permissions and free space before it
copies, and removes a partial copy from all disks.

haven creates the following directories next to a WAL or tablespace directory _DIR_. If _DIR_ is a mount point or its parent is not
writable, they are inside it, with names such as _DIR/contents.haven-old_.

_DIR.haven-new.N_, _DIR.haven-discarded.N_
	The incoming copy, and the replaced files. haven removes both.

_DIR.haven-old_, _DIR.haven-old.N_
	The files that belong to _DATA.haven-old_, whose links point here. haven never removes them.

_DIR.haven-N_
	The current files, while _DIR_ is occupied by those of an earlier data directory. Do not remove this directory. Once you have removed
	the old files, haven moves the current ones to _DIR_ at the next start.

## Replication slots

haven manages the physical slots whose names begin with _haven\__. It never drops another slot on the primary. Each replica has a copy of
your own physical slots, so that a consumer such as *pg_receivewal* can continue after a failover; allow for the copies in
*max_replication_slots*. haven advances a copy about every 10 s, and drops it with the original. In maintenance mode, it creates and drops
none. haven leaves a slot on a replica unchanged if you created it there, or if a client is connected to it.

To clear the problem *data-slot-stale*, restart the consumer, or run *pg_drop_replication_slot()* on the node that the problem names.

## Logical replication slots

A logical slot survives a change of the primary only if it has the *failover* option of PostgreSQL 17 and later. All nodes need
*sync_replication_slots* and *hot_standby_feedback*. These rules apply to such failover slots:

- A consumer receives a transaction only after all synchronous replicas have it, so a failover never discards a transaction that a consumer
  has received. In strict mode without a synchronous replica, consumers wait as commits do.
- A switchover or failback waits until the target has a persistent copy of each slot. The wait is limited like that for a lagging replica
  (*haven-databases*(5)). If the time runs out, the switchover is canceled.
- After *haven standby*, the primary keeps serving until the target has the copies or you run *haven online*. When the time has run out,
  *haven health* reports *data-switchover-waiting*, and *haven standby --wait* fails. A stop of havend or of the server's unit does not
  wait beyond that time, and the lost slots are reported as *data-slot-lost*.
- A returning replica joins the synchronous set when it has the copies, or after 30 s.
- PostgreSQL can create a copy only while the consumer advances the slot. Until then, *haven health* reports *data-slot-missing*, and a
  failover would lose the slot. This also applies to a replica that was rewound or copied again. The database need not have any writes.
- On a former primary, haven drops a slot that the new primary has, so that PostgreSQL can replace it with a copy. After a switchover, this
  works even while the consumer is stopped.

While the primary has any other logical slot, haven reports *data-slot-missing* and refuses planned switchovers; see _problems.md_. After a
failover or a forced switchover, *haven health* reports *data-slot-lost* until you create a slot of the same name, or delete the name from
_haven.expected-slots_ on the primary. Reload the slot's consumer, which may have received transactions that the failover discarded.

# FILES

Do not create, edit or delete these files. Each of the first four contains the name of the node that created it and a newline. A file that
names another node came with a copy and is ignored; an empty or unreadable file counts as this node's.

_DATA/haven.foreign_
	The server ran as a primary outside haven. The data is protected, and a replica cannot be promoted until it has been copied again.

_DATA/haven.unique_
	The directory might hold the only copy of some data; see *Data that haven keeps*.

_DATA/haven.promoted_
	The server was promoted, so its WAL must be compared with the primary's before it replicates again.

_DATA/haven.promoting_
	haven is promoting the server, so a missing _standby.signal_ does not mean that the server ran outside haven.

_DATA/haven.unlogged_
	The decimal WAL position of the shutdown checkpoint at which haven preserved the UNLOGGED tables. Their files are in the subdirectory
	_pgsql_tmp.haven-unlogged_ of each database.

_DATA/haven.expected-slots_
	Names of logical slots, one on each line. On a replica, these are the slots that the server should have after a promotion. On the
	primary, they are the slots that were lost.

_DATA/haven.moving.NAME_
	A symbolic link that exists while haven moves the WAL or a tablespace to another directory. After a crash, haven completes the move
	before it starts the server.

_DATA/pg_replslot/SLOT/haven.copy_, _DATA/pg_replslot/SLOT/haven.primary_
	The slot was copied from the primary, or existed while this node was the primary.

_STATE_DIR-data/GROUP.RESOURCE/wal-directory_
	The last target of the link _pg_wal_, which is used if the link is missing. _STATE_DIR_ is _/var/lib/haven_ by default.

_STATE_DIR-data/GROUP.RESOURCE/temporary-\*_
	The paths of temporary directories on other disks that haven must still remove.

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-databases*(5)
