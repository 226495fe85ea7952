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

This page and *haven status* call the data on one node a "copy". In JSON output, the role "leads" means primary, and the role "follows"
means replica. For each node's copy, the JSON output also has a boolean field named "counts", which is true for the primary and for each
synchronous replica. The JSON fields "asynchronous", "never_promoted" and "delay_us" reflect the settings *asynchronous*, *never-promote*
and *delay*.

The paths on this page are those of PostgreSQL 15 (Debian 12). On Debian 13, replace 15 with 17 in these paths.

# SECTIONS

## postgresql

A *postgresql* _NAME_ { } section in a group defines a PostgreSQL server. All nodes of the group must have the same PostgreSQL version, 13
or later (tested with the version of the Debian release, and with PostgreSQL 18). The server runs on every node of the group: as the
primary on the node that runs the group, and as a replica on the others. Each node stores its own copy of the data. No shared disk is used,
and replication needs no manual setup. haven starts the servers, sets up replication, performs failover, and resynchronizes a node that
returns after an absence.

A write is acknowledged to the client when all synchronous replicas have it, so the failure of one node loses no acknowledged write. If a
replica fails or falls behind, the cluster first records that the replica is no longer synchronous. Until the cluster has recorded this,
commits on the primary keep waiting for that replica. *haven status* shows which replicas are synchronous and how far the others lag. haven
brings up the virtual IP of the group as soon as the primary is ready to accept writes.

A group can contain at most one database. haven starts the database before the group's other resources, regardless of the order in which
they are listed. Because haven starts the server, disable its *systemd*(1) unit with *systemctl disable --now postgresql*.

A cluster with an even number of nodes requires a quorum tiebreaker that prevents split brain. Configure the tiebreaker in an *arbiter*
section of the type witness, disk, etcd or fence; haven calls these types "strong arbiters". If the group has the setting *accept-split*,
haven allows the database to run without a tiebreaker of these types. Without such a tiebreaker, a network partition causes split brain:
both sides accept writes, and the writes of one side are lost. See also *REPLICATION AND FAILOVER*. *haven-postgresql*(5) describes the
parameters that haven overrides, and how haven treats the server's data.

*data* = _PATH_
	The data directory of the server. The path is the same on every node. If one node has data there before the first start, that data is
	copied to all other nodes. If no node has data, haven creates an empty database. Required.

*port* = _NUMBER_
	The TCP port of the server. 0 selects the port in the server's configuration, or 5432 if none is set there.
	Range: 0 to 65535. Default: 0.

*config* = _PATH_
	The server's configuration file. Default: _/etc/postgresql/VERSION/NAME/postgresql.conf_ if *data* is
	_/var/lib/postgresql/VERSION/NAME_ and that file exists; otherwise _postgresql.conf_ in the data directory.

*programs* = _PATH_
	The directory that contains the server's executables, such as _/usr/lib/postgresql/15/bin_. Default: the installation that matches the
	version of the data, or else the newest one.

*user* = _NAME_
	The user that runs the server and owns the data. Default: postgres.

*replication-tls* = *prefer*|*require*|*verify*
	Encryption of the connections between the nodes' servers. With *prefer*, TLS is used if the primary offers it. With *require*, a
	connection without TLS is refused. With *verify*, the replica also checks the primary's certificate. The certificate must be issued by
	an authority in *replication-ca*, and must contain the primary's IP address. Default: prefer.

*replication-ca* = _PATH_
	The file with the trusted certificates for *replication-tls = verify*, in PEM format. The account that runs the database server must be
	able to read this file. Default: none.

*asynchronous* = _LIST_
	Nodes whose replicas are asynchronous. Commits never wait for these replicas, and haven never promotes them automatically. See
	*Asynchronous, delayed and never-promoted replicas*. Default: none.

*delay* = _LIST_
	Entries of the form *"NODE=TIME"*, such as *{"gamma=1h"}*. The replica on _NODE_ applies each transaction only when _TIME_ has passed
	since the commit on the primary. A delayed replica is always asynchronous. _TIME_ is a whole number of seconds from 1s to 336h.
	Default: none.

*never-promote* = _LIST_
	Nodes that haven never makes the primary automatically. Commits still wait for the replicas on these nodes. Default: none.

*synchronous-strict* = *yes*|*no*
	With *yes*, no commit completes while there is no synchronous replica. See *Strict mode*. Default: no.

*hang-timeout* = _TIME_
	A primary that does not respond, or refuses clients, for this long is killed, and a synchronous replica takes over. A server that is
	only busy is not killed (see *Hung primary*). 0s disables this failover. Range: 0s to 1h. Default: 20s.

*start-timeout* = _TIME_
	Time allowed for the server to become the primary. If the server does not accept writes within this time, its start has failed. This
	setting also limits how long a switchover waits for the replica to catch up. That wait never exceeds 60 seconds.
	Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Time allowed for this resource to stop. If stopping takes longer, haven treats the stop as failed. Range: 1s to 1h. Default: 1m.

## mariadb

A *mariadb* _NAME_ { } section in a group defines a MariaDB server (tested with 10.11.19 and 11.8.9). The description of the *postgresql*
section above also applies to MariaDB, with the following differences.

The primary has one synchronous replica at a time. Any further replicas are asynchronous. If the synchronous replica fails or becomes the
primary, another replica becomes synchronous. Replicas apply changes with four threads, unless the server's own configuration sets
*slave_parallel_threads*.

haven overrides the server options that could make a failover lose data. Only InnoDB tables are fully protected against data loss. The
section *MARIADB* below lists the overridden options and the limits of the other storage engines.

MySQL and Percona Server are not supported. haven recognizes their programs and data directories, and refuses them without changing
anything. Run these servers with the OCF agent *heartbeat:mysql* instead (see *haven-agents*(5)).

*data* = _PATH_
	The data directory, such as _/var/lib/mysql_. Required.

*port* = _NUMBER_
	The TCP port of the server. 0 selects the port in the server's configuration, or 3306 if none is set there.
	Range: 0 to 65535. Default: 0.

*config* = _PATH_
	The server's configuration file. Default: the option file that MariaDB reads when none is specified.

*programs* = _PATH_
	The directory of the server's executables. Default: detected automatically.

*user* = _NAME_
	The user that runs the server and owns the data. Default: mysql.

*replication-tls* = *prefer*|*require*|*verify*
	Encryption of the connections between the nodes' servers. With *prefer*, TLS is used if the primary offers it. With *require*, a
	connection without TLS is refused. With *verify*, the replica also checks the primary's certificate. The certificate must be issued by
	an authority in *replication-ca*, and must contain the primary's IP address. Default: prefer.

*replication-ca* = _PATH_
	The file with the trusted certificates for *replication-tls = verify*, in PEM format. The account that runs the database server must be
	able to read this file. Default: none.

*asynchronous* = _LIST_
	Nodes whose replicas are asynchronous. Commits never wait for these replicas, and haven never promotes them automatically. See
	*Asynchronous, delayed and never-promoted replicas*. Default: none.

*delay* = _LIST_
	Entries of the form *"NODE=TIME"*, such as *{"gamma=1h"}*. The replica on _NODE_ applies each transaction only when _TIME_ has passed
	since the commit on the primary. A delayed replica is always asynchronous. _TIME_ is a whole number of seconds from 1s to 336h.
	Default: none.

*never-promote* = _LIST_
	For MariaDB, this setting has the same effect as *asynchronous*. MariaDB has only one synchronous replica, so haven reserves that role
	for a node that may become the primary. Default: none.

*synchronous-strict* = *yes*|*no*
	With *yes*, no commit completes while there is no synchronous replica. See *Strict mode*. Default: no.

*hang-timeout* = _TIME_
	A primary that does not respond, or refuses clients, for this long is killed, and a synchronous replica takes over. A server that is
	only busy is not killed (see *Hung primary*). 0s disables this failover. Range: 0s to 1h. Default: 20s.

*start-timeout* = _TIME_
	Time allowed for the server to become the primary. If the server does not accept writes within this time, its start has failed. This
	setting also limits how long a switchover waits for the replica to catch up. That wait never exceeds 60 seconds.
	Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Time allowed for this resource to stop. If stopping takes longer, haven treats the stop as failed. Range: 1s to 1h. Default: 1m.

## drbd

A *drbd* _NAME_ { } section in a group of two nodes defines a disk that DRBD replicates between the two nodes. Both nodes need the DRBD
kernel module and the package _drbd-utils_. haven is tested with DRBD 8.4, as in Debian 12. For DRBD 9, the tests verify only that the DRBD
utilities correctly interpret the resource file that haven generates.

The node that runs the group is the primary. The primary writes to the DRBD device, usually through a *filesystem* resource in the same
group (see *EXAMPLES*). A write completes only when the block is on both disks.

haven generates the DRBD resource file _/etc/drbd.d/NAME.res_, sets up the device on both nodes, and promotes the device on the node that
runs the group. haven also acts as the *fence-peer* handler, which DRBD calls when DRBD loses the connection to the other node. After losing
the connection, DRBD suspends writes on the primary until the haven cluster has recorded that the other node's disk is out of date.

Unless the group sets *accept-split*, haven never makes both nodes primary. If an operator causes split brain manually, haven keeps the data
of the node that runs the group, and overwrites the other node's disk with that data. DRBD has the same quorum requirement as PostgreSQL: a
cluster with an even number of nodes needs a tiebreaker that prevents split brain.

A replica that was promoted outside haven, for example with *drbdadm primary*, may have lost acknowledged writes, so haven does not promote
it until it has been resynchronized. The replica stays disconnected until the other node has been promoted, because DRBD could otherwise
overwrite that node's disk.

If the backing disk (setting *disk*) is a logical volume, haven preserves the data on the disk that is overwritten after a split brain.
Before anything is overwritten, haven creates an LVM snapshot of the volume. The name of the snapshot contains the date and the group's
epoch, a number that changes each time the cluster assigns the group to a node. haven also creates a snapshot on the other node after
an operator has chosen one node's data with *--accept-loss*. *haven files* lists the snapshots, with the commands to inspect and to remove
each one. A snapshot takes up space and slows down writes until you remove it.

If the backing disk is not a logical volume, no snapshot is possible. Without a snapshot, resynchronization after a split brain would
destroy the writes that exist only on the replica's disk. haven therefore leaves that diverged disk unchanged. Until you start the
resynchronization manually, the group runs without a replica. If you need the data on the diverged disk, first copy that disk elsewhere.
Then run *drbdadm invalidate NAME* on the node that does not run the group, to overwrite its disk with the primary's data. If the *drbd*
section has *keep = no*, haven overwrites the diverged disk automatically, without waiting for you to run *drbdadm invalidate*.

To restore a backup, write the backup to the DRBD device (setting *device*) on the node that runs the group. If the backing disk is reverted
to an older state while DRBD is down, DRBD does not notice and treats that state as up to date. If a node's backing disk has been reverted,
run *drbdadm invalidate NAME* on that node to force a full resynchronization.

haven does not initialize a disk that contains data. haven considers a disk empty if its first and last megabyte contain only zeros. haven
initializes an empty disk for DRBD and, on first use, creates an empty file system on it. The type of that file system is taken from the
*type* setting of the *filesystem* section, and is ext4 if no type is set. If the disk is not empty, *haven status* shows the command that
initializes it, *drbdadm create-md NAME*. That command explains what will happen to the existing data before it writes anything. DRBD needs
a few megabytes at the end of the disk for its metadata.

*disk* = _PATH_
	The backing partition or logical volume on both nodes. If the disks of the two nodes differ in size, the smaller disk determines the
	size of the DRBD device. After you change the setting *disk* or *device*, run *systemctl restart havend* on one node. Wait until that
	node is a synchronous replica again, and then restart havend on the other node. Required.

*device* = _PATH_
	The DRBD device. Mount this device, not the backing disk. Each *drbd* section needs its own device. Default: /dev/drbd0.

*port* = _NUMBER_
	The TCP port for replication. Each device needs its own port. Range: 1 to 65535. Default: 7789.

*link* = _NUMBER_
	Selects which of each node's addresses DRBD uses for replication. Each *node* section has an *address* list, and *link* is a position in
	that list. For example, 2 selects the second address, which might belong to a direct cable between the nodes. Range: 1 to 8. Default: 1.

*keep* = *yes*|*no*
	Whether haven must take a snapshot before a resynchronization overwrites data that exists on only one node. With *yes*, haven does not
	resynchronize a node until there is space for the LVM snapshot, and reports the lack of space meanwhile. With *no*, haven creates no
	snapshot, and the resynchronization discards the data that existed only on the overwritten node. Default: yes.

*start-timeout* = _TIME_
	Time allowed for the node to become the DRBD primary. If the device is not writable within this time, its start has failed.
	Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Time allowed for this resource to stop. If stopping takes longer, haven treats the stop as failed. Range: 1s to 1h. Default: 1m.

# REPLICATION AND FAILOVER

## First start

What happens when the group starts for the first time depends on how many nodes have data in their data directory:

- If one node has data, the other nodes copy it. Clients are served during the copy.
- If no node has data, haven creates an empty database.
- If several nodes have data, the group does not start (its state is *blocked*), because haven cannot know which node has the correct data.
  *haven status* lists these nodes, and shows the command with which you choose the node whose data is used (*haven move* with
  *--accept-loss*).

## Synchronous replicas and failover

A replica is synchronous if the primary waits for that replica to confirm each write before acknowledging the write to the client. When the
primary fails, a synchronous replica takes over. If no synchronous replica is reachable, the group does not start (its state is *blocked*)
until a synchronous replica returns or an operator accepts the data loss. *haven status* shows how much data would be lost.

In a two-node cluster that uses fencing as its quorum tiebreaker (*arbiter fence*), one node alone cannot restart the database after both
nodes were down. If one node boots while the other node is powered off, the database does not start (its state is *blocked*). The booted
node cannot know whether the other node accepted writes in the meantime.

When a failed node returns, it catches up with the primary and then becomes a synchronous replica again. Writes that exist only on the
returning node are rolled back. The rolled-back writes were never acknowledged to a client.

## Data that an operator did not choose

After *haven database adopt* or *haven move --accept-loss*, the other nodes may have the only complete copy of some data. None of them
therefore rewinds, overwrites or deletes its data without keeping all of it, even if the node was offline during the command. A database
replica that can continue to replicate does so, and keeps its data when it next needs to be resynchronized.

- PostgreSQL keeps the data directory as _DATA.haven-old_, with its tablespaces and WAL (*haven-postgresql*(5)).
- MariaDB keeps the data in _DATA/.haven_ (see *Preserved data*). A delayed or lagging replica also does so, together with its relay log, if
  that log has transactions that the chosen data lacks.
- DRBD keeps an LVM snapshot that is as large as the volume, unless *keep* is *no*.

Only an operator removes these copies. A node that has no room for the copy waits, and its status names the remedies. To return to a kept
database, stop the group, move the kept directory into the place of the data directory, and run *haven database adopt*.

## Asynchronous, delayed and never-promoted replicas

haven never automatically promotes a node that is named in *asynchronous*, *delay* or *never-promote*. *haven move* to such a node is
refused unless you add *--accept-loss*. *haven status*, *haven health* and *haven prove* do not count such a node as a failover target when
they predict whether the database would survive a failure. After a failover or switchover, such a node replicates from the new primary. The
settings *asynchronous*, *delay* and *never-promote* must leave at least one node of the group that can become the primary. *haven reload*
applies changes to these three settings. If you add the current primary to one of them, that node remains the primary until the next
failover or switchover.

If all nodes that could take over are lost, you can promote an asynchronous, delayed or never-promoted replica with *haven move* _GROUP_
_NODE_ *--accept-loss*. Writes that the replica has not received are lost. Before it is promoted, a delayed replica applies everything that
it has received. *haven move* requires a quorum. If too few nodes remain for a quorum, you must set up the remaining nodes as a new cluster.
On each remaining node, stop havend, and remove the lost nodes and the settings *asynchronous*, *delay* and *never-promote* from the
configuration. Then run *haven init --force*, and start havend (see *First start*). Never start havend on a lost node again while that node
still has its state from the old cluster.

haven always reports the lag of a delayed replica as at least the configured delay. The delay is accurate only if the clocks of the nodes
are synchronized. A new delayed replica starts with the primary's current data, so its data is not yet as old as the delay. A delayed
replica's data is also newer than the delay suggests if haven has had to rewind the replica, or to copy its data again, after a failover.

After a failover or a restart, a delayed PostgreSQL replica replays the WAL that it already has before it connects to the primary. This
replay can take as long as the configured delay, and the replica receives no new WAL meanwhile. After a failover or a restart, a delayed
MariaDB replica downloads its unapplied transactions from the primary again. With either database, the primary must keep its WAL or binary
log for longer than the delay. Check *max_slot_wal_keep_size* for PostgreSQL, and *binlog_expire_logs_seconds* for MariaDB.

## Strict mode

By default, the primary continues to commit writes without a replica when its last synchronous replica fails. With *synchronous-strict =
yes*, commits wait until a replica has become synchronous and has confirmed them. Commits wait even if a replica that is configured as
asynchronous has received them. Queries that only read continue. *haven health* reports the problem *writes-suspended*. To continue without
a replica, set *synchronous-strict = no* and reload.

In strict mode, commits also wait at the first start and after a failover or switchover, until the new primary has a synchronous replica. To
keep accepting writes while one node is down, a group in strict mode needs three nodes, not counting asynchronous replicas.

A transaction that is waiting for a replica's confirmation is already stored on the primary. If its client cancels the wait or loses the
connection, the transaction can take effect although it was never acknowledged. With MariaDB, a commit in strict mode could wait forever in
two cases. In the first case, the commit holds locks that prevent a new replica from copying the primary's data, so that replica never
becomes synchronous. In the second case, a replica received the transaction before it became synchronous, and therefore never confirms that
transaction. In both cases, haven ends the wait by disconnecting the clients of the primary, and logs an event.

## Hung primary

Every 5 seconds, haven probes each PostgreSQL and MariaDB server. The probe opens a new connection and runs a query. It then reads one block
from the data directory, and writes one block to an unnamed temporary file there. For PostgreSQL, the probe also reads and writes one block
in _pg_wal_ and in each tablespace. A slow answer counts as a response, and so does an error that means "busy": too many connections, a
lock or a timeout. If a probe gets no response, *haven health* reports the problem *data-server-hung*. If the probes keep failing with any
other error of the server, or find a read-only or failed file system, the problem is *data-server-refusing*. The report appears after 10
seconds or half of *hang-timeout*, whichever is shorter.

When a probe of the primary has had no response for *hang-timeout*, haven kills the server, and a synchronous replica takes over. If server
processes are stuck in disk I/O and cannot exit, the failover proceeds anyway. This is safe, because the former primary cannot acknowledge a
write without the replica's confirmation. haven does not kill the primary in maintenance mode, or if no replica can take over. A replica
keeps its synchronous status while the primary hangs.

A primary whose probes fail is treated in the same way, but only if the replica's probes have succeeded for a further 8 seconds after the
report. If all servers have the error, the primary keeps serving its existing sessions. If the group returns to a node and the same error
appears there at once, the next failover waits for 10 minutes.

A primary can also hang while haven is stopping it, for example in a switchover. In that case, haven does not wait for the whole
*hang-timeout*. haven kills the server as soon as the problem *data-server-hung* is reported, provided that a replica can take over. haven
does not fail over from a hung primary to a node that has a known problem with running the group, such as a missing program.

A frozen file system (*fsfreeze*(8)) counts as a hang. If a snapshot or a backup freezes the file system or suspends the server's
processes, set *hang-timeout* higher than the longest suspension. The probe does not write to any database, so commits that wait for a
replica or for a lock do not count as a hang. The probe does not cover MariaDB's tables and logs outside the data directory.

## Full disk

When less than 24 MB is free on the file system that holds the primary's data or transaction log, haven switches the database over to a
synchronous replica that has enough space. If no synchronous replica has enough space, no switchover takes place. The node with the full
disk counts as healthy again when 64 MB is free on that file system.

## Growing a disk

To enlarge a DRBD device while the group is running, first enlarge the backing disk on both nodes, for example with *lvextend*(8). When
*haven status* shows a synchronous replica, run *drbdadm resize NAME* on the primary. Then grow the file system, for example with
*resize2fs*(8).

DRBD stores its metadata at the end of the backing disk. The metadata is no longer at the end if you enlarged the disk while DRBD was down,
or if the node rebooted before you ran *drbdadm resize*. haven then runs *drbdadm check-resize*, which moves the metadata to the new end of
the disk. *drbdadm check-resize* needs the disk's previous size, which DRBD records in a file in _/var/lib/drbd_. If that file is lost,
haven reports that the disk has no metadata. Do not run *drbdadm create-md* if no other disk has the current data: with new metadata, DRBD
no longer considers the disk up to date. Instead, restore the file in _/var/lib/drbd_ from a backup, or shrink the disk to exactly its
previous size.

DRBD refuses a replacement disk that is smaller than the device. *haven status* on the primary then gives the reason, and *haven health*
reports *data-connection-refused*. Enlarge the replacement disk, and restart havend on the node that has this disk.

## Read replicas

To take read-only load off the primary, define a separate group with its own virtual IP and the settings *reads* and *lag* (see
*EXAMPLES* and *haven-groups*(5)). The *reads* setting names the database's group. This read-only group runs on a node with a suitable
replica: one that is replicating, and whose lag does not exceed the *lag* setting. If no replica is replicating within the *lag* limit, the
read-only group runs on the primary. haven moves the read-only group automatically when a replica stops replicating, exceeds the *lag*
limit, or catches up again. If no replica is replicating within the *lag* limit and there is no primary either, the read-only group stays on
its current node.

The lag of a replica is the time that has passed since the replica was last fully caught up with the changes sent by the primary.

## Switchover and manual operation

The database's own tools work as usual, but use haven to start, stop or promote the server. If the server is killed or stopped by other
means, haven starts it again.

- *haven stop* stops the database.
- *haven move* performs a switchover: it makes another node the primary. Before the switchover, a PostgreSQL primary runs a checkpoint for
  up to 10 seconds, and continues to serve clients during that time.
- *haven maintenance* suspends haven's control of the server, so that you can work on the server manually.
- The command *haven database* pauses, restarts or rebuilds a server. It can also start the group from a restored backup. See
  *haven-database*(8).

In a switchover, the primary continues to serve clients until the replica has caught up. A replica counts as caught up when it needs at most
2 seconds to apply all the changes that it has received. haven waits for the replica for *start-timeout* or 60 seconds, whichever is
shorter. If the replica still lags after that time, *haven move* fails and the primary keeps running. Groups that must run on the same node
as the database do not move either. After such a failed switchover, *haven health* shows the problem *data-replica-lagging* until the
replica has caught up. The lagging replica can still take over if the primary fails. If no node other than the lagging replica can run the
group, haven does not cancel the switchover when the time is up, but proceeds despite the lag.

A switchover of PostgreSQL also waits for the replica's copies of failover slots; see *haven-postgresql*(5).

## Sessions that delay a role change

haven ends database sessions that would delay a promotion or a shutdown, and logs an event:

- Before it promotes a PostgreSQL replica, haven ends the sessions whose locks or snapshots block WAL replay. haven does so regardless of
  *max_standby_streaming_delay*.
- Before it promotes a MariaDB replica, haven ends all client sessions if a lock blocks replication or would block writes. *FLUSH TABLES
  WITH READ LOCK* and *BACKUP STAGE* take such locks.
- When a PostgreSQL server shuts down, replication clients outside the cluster have 2 seconds to confirm the last WAL. haven then closes
  their connections.

In a failover, haven ends the blocking sessions on the replica at once. In a switchover, haven first gives these sessions half a second to
finish.

# MARIADB

## Options that haven overrides

haven does not edit MariaDB's option files. Instead, haven overrides the following options when it starts the server. If you run *haven
check* before haven has taken control of the server, the command shows each override together with the value that it replaces.

*binlog_format*
	Set to ROW. With statement-based logging, a statement can have a different result on a replica, and the difference would go undetected.
	Give every large table a primary key, because a replica otherwise has to search the table for each changed row.

*sync_binlog*, *innodb_flush_log_at_trx_commit*, *flush*
	Set to 1, so that each change to an InnoDB or MyISAM table is on disk before it is acknowledged.
	*debug_no_sync* and the values nosync and littlesync of *innodb_flush_method* are ignored.

*binlog_do_db*, *binlog_ignore_db*, *replicate_rewrite_db*
	haven disables these options. MariaDB has no command-line argument that turns them off. haven therefore generates a copy of the option
	files without these options, and starts the server with that copy. *haven status* reports any binary log filter that is being ignored.

*replicate_do_db*, *replicate_ignore_db*, the corresponding table filters, *replicate_events_marked_for_skip*
	haven disables these options. If you set a replication filter on a running replica, haven copies all data from the primary to that
	replica again (a full copy).

*slave_skip_errors*, *slave_exec_mode*, *slave_run_triggers_for_rbr*
	*slave_skip_errors* is set to OFF, *slave_exec_mode* to STRICT, and *slave_run_triggers_for_rbr* to NO.

*gtid_strict_mode*, *log_slave_updates*, *skip_slave_start*, *slave_net_timeout*
	*gtid_strict_mode*, *log_slave_updates* and *skip_slave_start* are set to ON. *slave_net_timeout* is set to 5 seconds.

*relay_log*, *relay_log_index*, *relay_log_info_file*, *master_info_file*
	Set to the files _haven-relay_, _haven-relay.index_, _relay-log.info_ and _master.info_, respectively, in the data directory.

*relay_log_recovery*
	Set to OFF, because relay log recovery would discard transactions that the replica has acknowledged but not yet applied.

*server_id*, *read_only*, *init_rpl_role*, *event_scheduler*, the semi-synchronous replication options
	haven sets these options according to whether the node is the primary or a replica. If the option files enable the event scheduler, it
	runs on the primary only.

*datadir*, *port*, *pid_file*, *socket*
	*datadir* and *port* are taken from the *mariadb* section. The PID file is _haven.pid_ in the data directory. haven changes the server's
	Unix socket to _haven.sock_ in the data directory in two cases: if the *datadir* in MariaDB's option files differs from haven's *data*
	setting, or if the option files put the socket in a directory that is not writable.

*bind_address*, *skip_networking*
	haven adds the node's own address and the group's virtual IPs to *bind_address*, unless the option already covers them. haven also adds
	the virtual IPs of groups that read from this database (setting *reads*). If your option files set *skip_networking*, the server listens
	only on the addresses that haven adds. If you add a virtual IP later, the server listens on it only after a restart.

haven does not override your settings for *log_bin*, *log_bin_index*, *log_basename* and the expiry of binary logs. By default, the binary
logs are named _haven-bin_, are stored in the data directory, and expire after three days.

haven leaves *skip_name_resolve* as you have set it. If *skip_name_resolve* is off, the server does a reverse DNS lookup for each replica
that connects. If the nodes' addresses are not in _/etc/hosts_, haven limits these lookups to one second for each name server. This limit
keeps replication working while DNS is down.

If *SET GLOBAL* changes *binlog_format*, *sync_binlog*, *innodb_flush_log_at_trx_commit*, *gtid_strict_mode* or *slave_exec_mode*, haven
resets the variable and logs an event. haven cannot prevent a privileged session from changing its own *binlog_format* or *sql_log_bin*.
After such a session has written data, the replica might differ from the primary, and no error is reported. Do not grant SUPER or BINLOG
ADMIN to applications.

## Incompatible options

*haven check* reports the options and conditions in the following list as "incompatible". If a server has one of them, haven neither takes
control of the server nor stops it.

- Option files that the server rejects, for example because of a misspelled option.
- *wsrep_on*, *binlog_storage_engine*, *skip_grant_tables*, *innodb_read_only*, *transaction_read_only* and *innodb_force_recovery*.
- *innodb_data_home_dir*, *innodb_log_group_home_dir*, *innodb_undo_directory* or *aria_log_dir_path* outside the data directory.
- InnoDB tables that were created with DATA DIRECTORY. Do not create such tables later either.
- *replication-tls* = *require* or *verify* for a server without a certificate.
- Before MariaDB 10.11, *skip_networking* or a *bind_address* that excludes the node's address or a virtual IP. These versions cannot listen
  on a list of addresses.

## Accounts

haven creates the accounts _haven:confirm:NODE_ and _haven:follow:NODE_ for each node. These replication accounts accept logins only from
the address of _NODE_. Their password is derived from the cluster key. If a node connects for replication from another of its addresses,
haven allows logins from that address too, and logs an event. Password validation plugins and password expiry do not apply to the
replication accounts. To manage the local server, haven logs in as _USER@localhost_ with Unix socket authentication, where _USER_ is the
value of the *user* setting.

Earlier releases of haven allowed the replication accounts to log in from any host. haven restricts the accounts to the nodes' addresses
only when all nodes of the group have been upgraded. If you later downgrade haven on a node, drop the replication accounts on that node in a
session with *sql_log_bin* = 0. Then restart havend on that node.

MariaDB blocks a host after *max_connect_errors* failed connections. To keep this from locking out a node permanently, haven runs *FLUSH
HOSTS* every 20 seconds while a node is disconnected and connection attempts are failing.

If haven's replication accounts are dropped or changed, for example by restoring a dump of all databases, haven creates them again within a
few seconds.

## Readiness checks

Every 10 seconds, haven checks each running server for faults that would otherwise show only at its next start or promotion. *haven health*
reports them as these problems:

*data-config-invalid*
	The server would not start with the present option files.

*data-promotion-blocked*
	The server would not work if it became the primary. Either *tx_read_only*, *innodb_read_only* or *innodb_force_recovery* is set, or the
	server lacks the certificate that *replication-tls* requires.

*data-settings-differ*
	A replica differs from the primary in its loaded plugins or in a variable that clients notice, such as *sql_mode*, *time_zone*,
	*character_set_server*, *max_connections* or *max_allowed_packet*.

*data-restart-pending*
	A virtual IP was added to the configuration after the server started. The server must be restarted to listen on that address.

## Non-transactional tables

MariaDB cannot keep MyISAM, Aria, CSV, ARCHIVE and MEMORY tables consistent with its binary log across a crash. *haven check* lists the
tables that use these engines, even before haven controls the server. *haven status* on the primary also lists them. Such tables have the
limitations listed below, which you can avoid by converting each table with *ALTER TABLE* _NAME_ *ENGINE=InnoDB*.

- If the database has MyISAM, Aria, CSV or ARCHIVE tables, a server that crashed must copy all data from the primary (a full copy) before it
  replicates again.
- A server that crashed can become the primary, for example after a power failure of all nodes. Its non-transactional tables might then
  contain the effects of a partly executed statement. Tables that the server does not sync after each statement, such as CSV tables, might
  also lack acknowledged changes. When a crashed server becomes the primary, haven logs an event that names its non-transactional tables,
  and every replica copies all data from the primary again. The replicas learn from the table _mysql.haven_recovery_ that the primary has
  crashed and that they must copy its data (see *FILES*).
- A MEMORY table is empty on a replica after each restart and after a full copy. If that replica later becomes the primary, its MEMORY
  tables lack the rows that were written before the restart or the full copy. Tables of the other storage engines keep their rows when a
  replica restarts or makes a full copy. A replicated change to a MEMORY table can fail on the replica, because the replica's table has
  different rows. After such a failure, haven sets *slave_exec_mode* to IDEMPOTENT until the replica has caught up. In that mode, the
  replica ignores errors about missing or duplicate rows.

## When a replica stops being synchronous

If a replica's machine crashes, its relay log might lose transactions that the replica has already acknowledged. haven therefore does not
promote that replica until it has caught up with the primary again. This restriction does not apply with *sync_relay_log* = 1, which makes
the replica sync each transaction to disk before acknowledging it. A replica whose relay log cannot be read must also catch up before it can
be promoted.

A replica can be promoted only while its GTID history (*gtid_binlog_state*) is contained in the primary's. haven compares the histories
twice a second, and checks before a promotion that each GTID domain ends with a replicated transaction. A replica that has a transaction of
its own, or that cannot apply a transaction, copies all data from the primary again (a full copy). Even *FLUSH PRIVILEGES* and *ANALYZE
TABLE* are such transactions; on a replica, use *FLUSH LOCAL* and *ANALYZE LOCAL* instead. A change made with *sql_log_bin* = 0 has no GTID,
and is not detected. After three full copies less than 30 minutes apart, a replica stops replicating until 30 minutes after the third.

A server that was started outside haven can have changed the data without a trace. A replica then cannot be promoted until it has taken a
full copy. The last primary can be promoted again, in which case the replicas take a full copy. The replaced data is preserved.

A MariaDB primary completes a commit as soon as any semi-synchronous replica acknowledges it, including a replica outside the cluster. A
completed commit might then be missing on all of the cluster's own replicas. While an external replica with *rpl_semi_sync_slave_enabled* is
connected, haven therefore treats no node of the group as synchronous, and there is no automatic failover. When such an external replica
connects, haven pauses writes on the primary until the cluster has marked all of its own replicas as not synchronous. A commit can be lost
if the primary fails within about a second after the external replica connects. Set *rpl_semi_sync_slave_enabled* = 0 on all external
replicas.

## Preserved data

When haven replaces data on a node, it keeps the old data in the subdirectory _.haven_ of the data directory, and logs an event with the
location. The entries in that subdirectory are listed below. The only entry that haven ever deletes automatically is _.haven/before_. If the
old data leaves too little disk space for a full copy from the primary, the replica reports the lack of space and waits.

_before_
	The data that this node had before its last full copy from the primary. The next time this node copies all data from the primary, haven
	deletes the directory _.haven/before_, provided that the primary had every transaction in it. If the directory holds a transaction that
	the primary lacked, haven keeps the directory and renames it to _kept-TIME_. There are two exceptions. haven can delete the directory if
	the primary lacked only *FLUSH*, *ANALYZE TABLE* or *OPTIMIZE TABLE* statements. After a crash with non-transactional tables, haven can
	also delete the directory if it has saved the transactions in _unreplicated-TIME_. haven finds the transactions by reading the binary
	log, so it cannot detect changes that were made with *sql_log_bin* = 0. If the old binary logs were stored outside the data directory,
	they stay on their own file system, and the link _before/haven.binlog_ points to them.

_found-TIME_
	Data that haven found in the data directory, but that was never part of the group's replicated database.

_unreplicated-TIME_
	The transactions at the end of a crashed primary's binary log that the new primary does not have. These transactions were never
	acknowledged to a client, unless an operator forced the failover with *--accept-loss*. Read the file with *mariadb-binlog*.

_relay-log-TIME_
	A relay log that could not be applied when the node was promoted with *--accept-loss*.

# FILES

haven uses the following marker files to record what has happened to a data directory, such as a crash or a restore. Do not create, edit or
delete them. A data directory that was last used by an earlier release of haven has no marker files. haven can use such a data directory:
missing marker files alone do not cause a new copy of the database from the primary. *haven-postgresql*(5) lists the files for PostgreSQL.

## MariaDB marker files

These files are in the subdirectory _.haven_ of the data directory. _running-BOOT_, _stopped_, _crashed_ and _outside_ are empty files.

_running-BOOT_
	The server was started, and its files have not been synced to disk since that start. _BOOT_ is the first 8 characters of the kernel's
	boot ID.

_stopped_
	The server shut down cleanly, and its files were synced.

_crashed_
	The server crashed while it had non-transactional tables.

_outside_
	A server that haven did not start has used the data.

_last-run_
	The state in which haven's own server left the files. haven detects a run outside haven by comparing the files with this record.

_history_
	The result of the last comparison of the GTID history with the primary's.

_restored_
	An operator has run *haven database adopt* to start the group from this data directory. When this server becomes the primary, every
	replica copies all data from it again.

_before/haven.redundant_
	This file records that the old data in _.haven/before_ is redundant, because the primary had all of its transactions (see *Preserved
	data*). haven therefore deletes that directory the next time this node copies all data from the primary, unless an operator has chosen
	the group's data in the meantime.

haven uses the table _mysql.haven_recovery_ to tell replicas that the primary has crashed. The table has no rows; haven stores a random ID
of 16 hexadecimal digits in the table's COMMENT. haven changes the ID when a server with non-transactional tables becomes the primary after
a crash. If the ID in a replica's _mysql.haven_recovery_ table differs from the ID on the primary, the replica copies all data from the
primary again.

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

*haven*(8), *haven.conf*(5), *haven-checks*(7), *haven-database*(8), *haven-postgresql*(5)
