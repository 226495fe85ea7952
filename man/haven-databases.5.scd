haven-databases(5)

# NAME

haven-databases - replication and failover of PostgreSQL, MariaDB and DRBD disks

# SYNOPSIS

```
group shop-db {
	nodes = {alpha, beta}
	address 10.0.0.100/24 { }
	postgresql main { data = /var/lib/postgresql/15/main }
}
```

# DESCRIPTION

A *postgresql* or *mariadb* section in a group of *haven.conf*(5) runs a replicated database on the nodes of that group. The node that
runs the group is the primary and accepts writes. The other nodes are replicas. When the primary fails, a replica takes over with all
writes that were acknowledged to clients. A *drbd* section provides the same replication and failover for a whole disk, regardless of what
is stored on it.

The data on one node is called a "copy". In JSON output, the role of the primary is "leads", the role of a replica is "follows", and the
member "counts" is true for the primary and for each synchronous replica.

The paths on this page are those of PostgreSQL 15 (Debian 12). On Debian 13, replace 15 with 17 in these paths.

# SECTIONS

## postgresql

*postgresql* _NAME_ { } in a group defines a PostgreSQL server. All nodes of the group must have the same version, 13 or later (tested
with 13.23, 14.23, 15.18, 16.14, 17.10, 18.6 and a prerelease of 19). The server runs on every node of the group: as the primary on the
node that runs the group, and as a replica on the others. Each node stores its own copy of the data. No shared disk is used, and
replication needs no manual setup. haven starts the servers, sets up replication, performs failover, and resynchronizes a node that
returns after an absence.

A write is acknowledged to the client when all synchronous replicas have it, so the failure of one node loses no acknowledged write. If a
replica fails or falls behind, the cluster first records that the replica is no longer synchronous. Only then does the primary stop waiting
for that replica. *haven status* shows which replicas are synchronous and how far the others lag. The virtual IP of the group is brought up
when the primary accepts writes.

A group can contain at most one database. The database starts first, regardless of its position in the group. Because haven starts the
server, disable its *systemd*(1) unit with *systemctl disable --now postgresql*.

A cluster with an even number of nodes requires a strong arbiter (quorum tiebreaker), unless the group sets *accept-split*. With
*accept-split*, a network partition causes split brain: both sides accept writes, and the writes of one side are lost. See also
*REPLICATION AND FAILOVER*.

*data* = _PATH_
	The data directory, which has the same path on every node. If one node has data there before the first start, that data is
	copied to all other nodes. If no node has data, haven creates an empty database. Required.

*port* = _NUMBER_
	The TCP port of the server. 0 selects the port in the server's configuration, or 5432 if none is set there.
	Range: 0 to 65535. Default: 0.

*config* = _PATH_
	The server's configuration file. Default: _/etc/postgresql/VERSION/NAME/postgresql.conf_ if *data* is
	_/var/lib/postgresql/VERSION/NAME_ and that file exists; otherwise _postgresql.conf_ in the data directory.

*programs* = _PATH_
	The directory of the server's executables, such as _/usr/lib/postgresql/15/bin_. Default: the installation that matches the
	version of the data, or else the newest one.

*user* = _NAME_
	The user that runs the server and owns the data. Default: postgres.

*start-timeout* = _TIME_
	Timeout for becoming the primary. The start fails if the server does not accept writes within this time.
	Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Timeout for stopping. The stop fails if it takes longer. Range: 1s to 1h. Default: 1m.

## mariadb

*mariadb* _NAME_ { } in a group defines a MariaDB server (tested with 10.11.19 and 11.8.9). The description of *postgresql* applies,
with the following differences.

The primary has one synchronous replica at a time. Any further replicas are asynchronous, and one of them becomes the synchronous replica
when the primary or the synchronous replica fails. Replicas apply changes with four threads, unless the server's own configuration sets
*slave_parallel_threads*.

haven overrides the server options that could make a failover lose data, and only InnoDB tables are fully protected. See *MARIADB*.

*data* = _PATH_
	The data directory, such as _/var/lib/mysql_. Required.

*port* = _NUMBER_
	The TCP port of the server. 0 selects the port in the server's configuration, or 3306 if none is set there.
	Range: 0 to 65535. Default: 0.

*config* = _PATH_
	The server's configuration file. Default: the file that the server finds by itself.

*programs* = _PATH_
	The directory of the server's executables. Default: detected automatically.

*user* = _NAME_
	The user that runs the server and owns the data. Default: mysql.

*start-timeout* = _TIME_
	Timeout for becoming the primary. The start fails if the server does not accept writes within this time.
	Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Timeout for stopping. The stop fails if it takes longer. Range: 1s to 1h. Default: 1m.

## drbd

*drbd* _NAME_ { } in a group of two nodes defines a disk that is replicated between them by DRBD. It requires the DRBD kernel module and
the package _drbd-utils_. haven is tested with DRBD 8.4, as in Debian 12. For DRBD 9, the tests verify only that the DRBD utilities
correctly interpret the resource file that haven generates.

The node that runs the group is the primary. It writes to the device, usually through a *filesystem* in the same group (see
*EXAMPLES*). A write completes only when the block is on both disks.

haven generates the DRBD resource file _/etc/drbd.d/NAME.res_, sets up the device on both nodes, and promotes it on the node that runs
the group. haven is also the *fence-peer* handler, which DRBD calls when it loses the connection to the other node. Writes are suspended
until the cluster has recorded that the other copy is out of date, and then resume.

Unless the group sets *accept-split*, haven never makes both nodes primary.
If an operator causes split brain manually, haven keeps the data of the node that runs the group, and resynchronizes the other node (the
losing node) from that data. A cluster with an even number of nodes requires a strong arbiter, as for *postgresql*.

If *disk* is a logical volume, haven preserves the data that only the losing node had. Before anything is overwritten, haven creates an
LVM snapshot of the volume, named after the epoch (the number that identifies one period of ownership of the group) and the date. haven
also creates a snapshot on a node whose newest writes were abandoned with *--accept-loss*. *haven files* lists the snapshots, with the
commands to inspect and to remove each one. A snapshot takes up space and slows down writes until you remove it.

If *disk* is not a logical volume, no snapshot is possible. haven then leaves the losing node's data untouched and does not resynchronize
that node. The group runs without a replica in the meantime. Copy the disk elsewhere if you need its data, and then run
*drbdadm invalidate NAME* on that node. Set *keep = no* to resynchronize without waiting.

To restore a backup, write it to *device* on the node that runs the group. If the backing disk is reverted to an older state while DRBD
is down, DRBD does not notice and treats that state as up to date. In that case, run *drbdadm invalidate NAME* on the affected node to
force a full resynchronization.

haven does not initialize a disk that contains data. A disk counts as empty if its first and last megabyte contain only zeros. haven
initializes such a disk and, on first use, creates an empty file system on it. The file system has the *type* given in the *filesystem*
section, or ext4 if there is none. If the disk is not empty, *haven status* shows the command that initializes it, *drbdadm create-md NAME*.
That command explains what will happen to the existing data. DRBD needs a few megabytes at the end of the disk for its metadata.

*disk* = _PATH_
	The backing partition or logical volume on both nodes. If the two differ in size, the smaller one determines the size of the
	device. To apply a change of *disk* or *device*, run *systemctl restart havend* on one node, wait until that node is synchronous
	again, and then restart the other. Required.

*device* = _PATH_
	The DRBD device, which is mounted instead of *disk*. Each *drbd* section needs its own device. Default: /dev/drbd0.

*port* = _NUMBER_
	The TCP port for replication. Each device needs its own port. Range: 1 to 65535. Default: 7789.

*link* = _NUMBER_
	Selects the network for replication by its position in the *address* list of each *node*. For example, 2 selects the second
	address, which might belong to a direct cable between the nodes. Range: 1 to 8. Default: 1.

*keep* = *yes*|*no*
	Whether a snapshot is required before data that only one node has is overwritten. With *yes*, a node that has no space for the
	snapshot is not resynchronized until there is space, and the node reports the lack of space. With *no*, haven creates no snapshot and
	discards the data that only this node has. Default: yes.

*start-timeout* = _TIME_
	Timeout for becoming the primary. The start fails if the device is not writable within this time.
	Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Timeout for stopping. The stop fails if it takes longer. Range: 1s to 1h. Default: 1m.

# REPLICATION AND FAILOVER

## First start

The first start depends on how many nodes have data in the directory *data*:

- If one node has data, the other nodes copy it. Clients are served during the copy.
- If no node has data, haven creates an empty database.
- If several nodes have data, the group is *blocked*, because haven cannot know which node has the correct data. The status of the group
  lists these nodes and the command that selects one of them (*haven move* with *--accept-loss*).

## Synchronous replicas and failover

A replica is synchronous if no write is acknowledged to a client before that replica has confirmed it. When the primary
fails, a synchronous replica takes over. If no synchronous replica is reachable, the group is *blocked* until one returns or an operator
accepts the data loss. The status shows how large the loss would be.

With *arbiter fence*, the group is also *blocked* if a node that was down is started while the other node is off. That node cannot know what
the other node wrote in the meantime.

A node that returns first catches up and then becomes synchronous again. Writes that exist only on that node are rolled back. Such
writes were never acknowledged to a client.

## PostgreSQL commits that do not wait for a replica

If *fsync* is off, or *synchronous_commit* is off, local or remote_write for the whole server, haven changes that setting to on with ALTER
SYSTEM. haven also sets *synchronous_commit* to on for each subscription that has the default value, off. Each change is logged as an event.

A weaker *synchronous_commit* for one role, database, subscription or extension stays in effect. *haven status* reports each such setting,
because a failover can lose those commits. haven cannot detect a session that changes the setting for itself.

## PostgreSQL UNLOGGED tables

The contents of UNLOGGED tables and sequences are not replicated. *Every failover and every switchover empties them*, and so does a crash.
They are kept when haven takes over an existing server, and across a clean restart after which the same node is the primary.
*haven status* on the primary names these tables. *haven check* names them if it is run as root while the server is running.

## PostgreSQL WAL archiving

A former primary might have WAL files that it has not archived. haven keeps them in _pg_wal/pgsql_tmp.haven-unarchived_, and runs
*archive_command* for each file until the command succeeds. While the node is being rewound or is taking a new copy of the database, the
files are kept in _DATA.haven-unarchived_. *haven status* on that node shows how many remain. haven cannot run an *archive_library*. If the
server uses one, the files stay until you archive and remove them, or until the node is the primary again. While the former primary is down,
the archive might have a gap, and the status of the new primary warns about this. If the former primary does not return, take a new base
backup.

## PostgreSQL data that haven keeps

haven never rewinds or deletes a data directory that might contain the only copy of some data. This applies if the directory was restored
from a backup, was written outside haven's control, or acknowledged commits without a synchronous replica. If the server cannot start
replicating from the primary with that directory unchanged, haven keeps the directory as _DATA.haven-old_ and takes a new copy from the
primary. An earlier directory of that name is renamed to _DATA.haven-old.N_.

Before haven rewinds or deletes any other directory, it saves the WAL that only this node has, and the directory's configuration files, in
_DATA.haven-saved/TIME_. haven never removes the _haven-old_ or _haven-saved_ directories. An event reports the path of each directory that
is kept.

## Full disk

When less than 24 MB is free on the file system that holds the data or its log, the database moves to a synchronous replica that has
enough space. If there is no such replica, the database stays where it is. The node counts as healthy again when 64 MB is free.

## Read replicas

To take read-only load off the primary, define a separate group with its own virtual IP and the settings *reads* and *lag* (see
*EXAMPLES* and *haven.conf*(5)). This group runs on a node whose replica is replicating and lags by no more than the *lag* setting. If there
is no such node, the group runs on the primary. The group moves automatically when these conditions change. If there is neither a suitable
replica nor a primary, the group stays where it is.

The lag of a replica is the time since it last had everything that the primary had sent.

## Switchover and manual operation

The database's own tools work as usual, but use haven to control the server. If the server is killed or stopped by other means, haven
starts it again.

- *haven stop* stops the database.
- *haven move* performs a switchover: it makes another node the primary. A PostgreSQL primary first runs a checkpoint for up to 10
  seconds, during which it continues to serve clients.
- *haven maintenance* makes haven leave the server alone.

# MARIADB

## Options that haven overrides

haven does not change the option files. It overrides these options when it starts the server:

*binlog_format*
	ROW. A statement can have a different result on a replica, and the difference would go undetected. Give every large table a primary key,
	because a replica otherwise has to search the table for each changed row.

*sync_binlog*, *innodb_flush_log_at_trx_commit*, *flush*
	1, so that each change to an InnoDB or MyISAM table is on disk before it is acknowledged.
	*debug_no_sync* and the values nosync and littlesync of *innodb_flush_method* are ignored.

*binlog_do_db*, *binlog_ignore_db*, *replicate_rewrite_db*
	Ignored. The command line cannot cancel these options, so haven starts the server with a generated copy of the option files that
	omits them. *haven status* names an ignored binary log filter.

*replicate_do_db*, *replicate_ignore_db*, the corresponding table filters, *replicate_events_marked_for_skip*
	Ignored. A replica on which a filter is set at run time takes a full copy of the data.

*slave_skip_errors*, *slave_exec_mode*, *slave_run_triggers_for_rbr*
	OFF, STRICT and NO.

*gtid_strict_mode*, *log_slave_updates*, *skip_slave_start*, *slave_net_timeout*
	ON, ON, ON and 5 seconds.

*relay_log*, *relay_log_index*, *relay_log_info_file*, *master_info_file*
	_haven-relay_, _haven-relay.index_, _relay-log.info_ and _master.info_ in the data directory.

*relay_log_recovery*
	OFF. Relay log recovery discards transactions that the replica has acknowledged but not yet applied.

*server_id*, *read_only*, *init_rpl_role*, *event_scheduler*, the semi-synchronous replication options
	Set according to the node's role. If the option files enable the event scheduler, it runs on the primary only.

*datadir*, *port*, *pid_file*, *socket*
	*datadir* and *port* are taken from the *mariadb* section. The PID file is _haven.pid_ in the data directory. The socket is _haven.sock_
	in the data directory if the option files describe another data directory, or if the socket directory that they specify is not writable.

*bind_address*, *skip_networking*, *skip_name_resolve*
	The server always accepts TCP connections. If *bind_address* is a loopback address, the server listens on all addresses instead. The
	server does not resolve host names, so accounts must name IP addresses.

*log_bin*, *log_bin_index*, *log_basename* and the expiry of binary logs remain in effect. By default, the binary logs are named
_haven-bin_, are stored in the data directory, and expire after three days. haven refuses *wsrep_on* and *binlog_storage_engine*.

If *SET GLOBAL* changes *binlog_format*, *sync_binlog*, *innodb_flush_log_at_trx_commit*, *gtid_strict_mode* or *slave_exec_mode*, haven
resets the variable and logs an event. haven cannot prevent a privileged session from changing its own *binlog_format* or *sql_log_bin*.
The replica might then differ from the primary without an error. Do not grant SUPER or BINLOG ADMIN to applications.

## Non-transactional tables

MariaDB cannot keep MyISAM, Aria, CSV, ARCHIVE and MEMORY tables consistent with its binary log across a crash. *haven check* lists such
tables, even before haven controls the server, and so does *haven status* on the primary. To avoid the following limits, convert each
table with *ALTER TABLE* _NAME_ *ENGINE=InnoDB*.

- If the data contains such tables (other than MEMORY tables), a server that crashed takes a full copy before it replicates again.
- If a server that crashed becomes the primary, as after a power failure of all nodes, these tables might contain the effects of a partly
  executed statement. Tables that the server does not sync after each statement, such as CSV tables, might also lack acknowledged changes.
  haven logs an event that names the tables, and every replica takes a full copy. haven records this in the table _mysql.haven_recovery_.
- A MEMORY table is empty on a replica after each restart and after a full copy. Rows that were written before that restart or copy are lost
  in a failover or switchover. Other tables are not affected. When a change to a MEMORY table does not match the rows on the replica, haven
  sets *slave_exec_mode* to IDEMPOTENT until the replica has caught up.

## When a replica stops being synchronous

If a replica's machine crashed (unless *sync_relay_log* is 1), or if its relay log cannot be read, the replica cannot be promoted until it
has caught up again.

A replica takes a full copy if it cannot apply a transaction, or if a statement was logged on the replica itself. Logged statements include
*FLUSH PRIVILEGES* and *ANALYZE TABLE*. On a replica, use *FLUSH LOCAL* and *ANALYZE LOCAL* instead. After three full copies for these
reasons in short succession, the replica stops replicating for 30 minutes.

MariaDB accepts the acknowledgement of any semi-synchronous replica. While an external replica with *rpl_semi_sync_slave_enabled* is
connected, no node of the group is synchronous, and there is no automatic failover. When such a replica connects, haven pauses writes
until the cluster has recorded that no node is synchronous. A commit can be lost if the primary fails within about a second after the
external replica connects. Set *rpl_semi_sync_slave_enabled* = 0 on all external replicas.

## Preserved data

haven keeps replaced data in the subdirectory _.haven_ of the data directory, and logs an event with its location. Except for _before_,
these entries remain until you delete them. If these entries leave too little disk space for a full copy, the replica reports the lack of
space and waits.

_before_
	The data that the last full copy replaced. The next full copy deletes this directory if the primary had all of the transactions in it.
	Otherwise, the directory is renamed to _kept-TIME_. Changes that were made with *sql_log_bin* = 0 are not detected. Binary logs that
	were outside the data directory remain on their file system, in the directory to which the link _haven.binlog_ points.

_found-TIME_
	Data that never belonged to the group.

_unreplicated-TIME_
	The transactions at the end of a crashed primary's binary log that the new primary does not have. They were not acknowledged to a
	client, unless an operator used *--accept-loss*. Read the file with *mariadb-binlog*.

_relay-log-TIME_
	A relay log that could not be applied when the node was promoted with *--accept-loss*.

# FILES

haven records the history of a data directory in the following marker files. Do not create, edit or delete them. A directory from an
earlier release has none of them, which does not cause a full copy.

## PostgreSQL marker files

These files are in the data directory. The first four contain the name of the node that created them, followed by a newline. A file that
names another node came with a copy of the data and is ignored. An empty or unreadable file applies to this node.

_haven.foreign_
	The server ran as a primary outside haven's control. The directory is never rewound or deleted.

_haven.unique_
	The data was found or restored, or has commits that no replica confirmed. The directory is never rewound or deleted.

_haven.promoted_
	The server was promoted. Before it replicates again, haven compares its WAL with the primary's.

_haven.promoting_
	A promotion is in progress, so a missing _standby.signal_ does not mean that the server ran outside haven's control.

_haven.unlogged_
	The position of the shutdown checkpoint to which the preserved UNLOGGED tables belong, as a decimal number. Their files are in
	_pgsql_tmp.haven-unlogged_ in the directory of each database.

## MariaDB marker files

These files are in the subdirectory _.haven_ of the data directory. The first three are empty.

_running-BOOT_
	The server was started, and its files have not been synced since. _BOOT_ is the first 8 characters of the kernel's boot ID.

_stopped_
	The server shut down cleanly, and its files were synced.

_crashed_
	The server crashed while it had non-transactional tables.

_before/haven.redundant_
	The primary had all transactions in _before_, so the next full copy deletes that directory.

The table _mysql.haven_recovery_ has no rows. Its comment is a random ID of 16 hexadecimal digits, which changes when a server with
non-transactional tables becomes the primary after a crash. A replica whose ID differs from the primary's takes a full copy.

# EXAMPLES

A PostgreSQL primary and replica, with a second virtual IP for clients that only read:

```
group shop-db {
	nodes = {alpha, beta}
	postgresql main { data = /var/lib/postgresql/15/main }
	address 10.0.0.100/24 { }
}

group shop-read {
	nodes = {alpha, beta}
	reads = shop-db
	lag = 10s
	address 10.0.0.101/24 { }
}
```

A MariaDB primary and replica:

```
group blog-db {
	nodes = {alpha, beta}
	mariadb main { data = /var/lib/mysql }
	address 10.0.0.102/24 { }
}
```

A file system on a disk that DRBD replicates:

```
group files {
	nodes = {alpha, beta}
	drbd files { disk = /dev/vg0/files }
	filesystem /srv/files { device = /dev/drbd0 }
	address 10.0.0.111/24 { }
}
```

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-checks*(7)
