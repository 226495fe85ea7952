haven-databases(5)

# NAME

haven-databases - replication and failover of PostgreSQL, MariaDB, MySQL and DRBD disks

# DESCRIPTION

A *postgresql*, *mariadb* or *mysql* section in a group of *haven.conf*(5) runs a replicated database, and a *drbd* section a replicated
disk. The group's owner is the primary. haven starts the servers, sets up replication, and resynchronizes a node that returns.

A group can contain one database, which starts before its other resources. A cluster with an even number of nodes needs an arbiter of the
type witness, disk, etcd, fence or majority. With *accept-split*, the group runs without one, and a network partition can lose the writes of
one side.

*haven status* calls the data on one node a "copy". In JSON, the role "leads" means primary and "follows" means replica, and "counts" is
true for the primary and each synchronous replica. The members "asynchronous", "never_promoted" and "delay_us" reflect the settings.

# SECTIONS

## postgresql

A *postgresql* _NAME_ { } section defines a PostgreSQL server. All nodes of the group must have the same PostgreSQL version, 13 or later
(the test suite runs 15, a reboot with 14 and 18, and replication, slots and a power cut with 18). See also *haven-postgresql*(5).

*data* = _PATH_
	The data directory, which has the same path on every node. See *First start*. Required.

*port* = _NUMBER_
	The TCP port. 0 selects the server's configured port, or else 5432. Range: 0 to 65535. Default: 0.

*config* = _PATH_
	The server's configuration file. Default: _/etc/postgresql/VERSION/NAME/postgresql.conf_ if *data* is
	_/var/lib/postgresql/VERSION/NAME_ and that file exists; otherwise _postgresql.conf_ in the data directory.

*programs* = _PATH_
	The directory that contains the server's executables, such as _/usr/lib/postgresql/15/bin_. Default: the installation that matches the
	version of the data, or else the newest one.

*user* = _NAME_
	The user that runs the server and owns the data. Default: postgres.

*replication-tls* = *prefer*|*require*|*verify*
	TLS between the nodes' servers, in addition to IPsec (_networks.md_). *prefer* uses TLS if the primary offers it, and *require* refuses
	other connections. With *verify*, the primary's certificate must also come from an authority in *replication-ca*, and contain the
	primary's IP address. Default: prefer.

*replication-ca* = _PATH_
	The PEM file of trusted certificates for *replication-tls = verify*, which *user* must be able to read. Default: none.

*asynchronous* = _LIST_
	Nodes whose replicas commits never wait for, and that haven never promotes automatically. Default: none.

*delay* = _LIST_
	Entries of the form *"NODE=TIME"*, such as *{"gamma=1h"}*. The replica on _NODE_ applies each transaction _TIME_ after its commit. A
	delayed replica is always asynchronous. _TIME_ is a whole number of seconds from 1s to 336h. Default: none.

*never-promote* = _LIST_
	Nodes that haven never makes the primary automatically. Commits still wait for the replicas on these nodes. Default: none.

*synchronous-strict* = *yes*|*no*
	With *yes*, no commit completes while there is no synchronous replica. See *Strict mode*. Default: no.

*hang-timeout* = _TIME_
	A primary that does not respond, or refuses clients, for this long is killed; see *Hung primary*. 0s disables this failover.
	Range: 0s to 1h. Default: 20s.

*local* = *yes*|*no*
	With *yes*, the server does not listen on the group's virtual IPs, but only on the addresses in its own configuration and on the node's
	address, which replication needs. *haven setup* sets this for a server that accepts only local connections. A change takes effect
	when the server restarts. Default: no.

*manual-restart* = *yes*|*no*
	With *yes*, haven only reports a server that needs a restart after a package upgrade. See *Package upgrades*. Default: no.

*start-timeout* = _TIME_
	Time allowed for the server to accept writes as the primary. It also limits a switchover's wait for the replica. See *Slow start*.
	Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Time allowed for the resource to stop. Range: 1s to 1h. Default: 1m.

## mariadb

A *mariadb* _NAME_ { } section defines a MariaDB server (the test suite runs 10.11). The settings have the same meaning as for *postgresql*.
See also the section *MARIADB*.

*data* = _PATH_
	The data directory, such as _/var/lib/mysql_. Required.

*port* = _NUMBER_
	0 selects the server's configured port, or else 3306. Range: 0 to 65535. Default: 0.

*config* = _PATH_
	Default: the option file that MariaDB reads when none is specified.

*programs* = _PATH_
	Default: detected automatically.

*user* = _NAME_
	Default: mysql.

*replication-tls* = *prefer*|*require*|*verify*
	A full copy is always encrypted, with a key that is derived from the cluster key. Default: prefer.

*replication-ca* = _PATH_
	Default: none.

*asynchronous* = _LIST_
	Default: none.

*delay* = _LIST_
	Default: none.

*never-promote* = _LIST_
	As for *postgresql*, but these replicas are asynchronous, because the only synchronous replica must be able to take over. Default: none.

*synchronous-strict* = *yes*|*no*
	Default: no.

*hang-timeout* = _TIME_
	Range: 0s to 1h. Default: 20s.

*local* = *yes*|*no*
	Default: no.

*manual-restart* = *yes*|*no*
	Default: no.

*start-timeout* = _TIME_
	Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Range: 1s to 1h. Default: 1m.

## mysql

A *mysql* _NAME_ { } section defines a server of MySQL 8.0, from 8.0.27 on, or of MySQL 8.4 (the test suite runs 8.0.33 and 8.4.2). All
nodes need the same version, or a full copy can fail. The settings have the same meaning as for *postgresql*. See also the section *MYSQL*.

*data* = _PATH_
	The data directory, such as _/var/lib/mysql_. Required.

*port* = _NUMBER_
	0 selects the server's configured port, or else 3306. Range: 0 to 65535. Default: 0.

*config* = _PATH_
	Default: _/etc/mysql/my.cnf_, or else _/etc/my.cnf_.

*programs* = _PATH_
	Default: detected automatically.

*user* = _NAME_
	Default: mysql.

*replication-tls* = *prefer*|*require*|*verify*
	MySQL always replicates with TLS, so *prefer* and *require* are equivalent. With *verify*, the replica checks the primary's certificate
	as for *postgresql*; a full copy checks its issuer, but not its address. Default: prefer.

*replication-ca* = _PATH_
	Default: none.

*asynchronous* = _LIST_
	Default: none.

*delay* = _LIST_
	Default: none.

*never-promote* = _LIST_
	As for *mariadb*. Default: none.

*synchronous-strict* = *yes*|*no*
	Default: no.

*hang-timeout* = _TIME_
	Range: 0s to 1h. Default: 20s.

*local* = *yes*|*no*
	Default: no.

*manual-restart* = *yes*|*no*
	Default: no.

*start-timeout* = _TIME_
	Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Range: 1s to 1h. Default: 1m.

## drbd

A *drbd* _NAME_ { } section in a group of two nodes defines a disk that DRBD replicates. Both nodes need the kernel module and _drbd-utils_.
haven is tested with DRBD 8.4; for DRBD 9, the tests verify only that its utilities accept the resource file. See also the section *DRBD*.

*disk* = _PATH_
	The backing partition or logical volume on both nodes. The smaller disk determines the size of the device. To change *disk* or *device*,
	see _data.md_. Required.

*device* = _PATH_
	The DRBD device. Mount this device, not the backing disk. Each *drbd* section needs its own device. Default: /dev/drbd0.

*port* = _NUMBER_
	The TCP port for replication. Each device needs its own port. Range: 1 to 65535. Default: 7789.

*link* = _NUMBER_
	The position, in each node's *address* list, of the address that DRBD uses. For example, 2 can select a direct cable. Range: 1 to 8.
	Default: 1.

*keep* = *yes*|*no*
	With *yes*, a resynchronization that would overwrite data that exists on only one node waits until there is space for an LVM snapshot.
	With *no*, that data is discarded. Default: yes.

*start-timeout* = _TIME_
	Time allowed for the device to become writable. Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Time allowed for the resource to stop. Range: 1s to 1h. Default: 1m.

# REPLICATION AND FAILOVER

## First start

If one node has data, the others copy it while clients are served. If none has data, haven creates an empty database. If several have data,
the group is *blocked* until you choose one with *haven move --accept-loss*.

A PostgreSQL directory counts as empty only if its server was shut down cleanly, and no object was ever created in it. haven does not
overwrite an unrelated PostgreSQL database, even after your choice: stop havend on that node, move the directory away, and start havend.

## Synchronous replicas and failover

A write is acknowledged when all synchronous replicas have it. If a replica fails or falls behind, commits wait until the cluster has
recorded that it is no longer synchronous. When the primary fails, a synchronous replica takes over. If none is reachable, the group is
*blocked* until one returns or an operator accepts the loss, whose size *haven status* shows.

Replication uses the first address of each node. If only that link fails, commits wait for up to 12 seconds, while the nodes find out which
of them has lost its network. If it is the primary, the replica takes over.

With *arbiter fence*, the group is also blocked if a node boots alone, because the other might have newer writes.

A node that returns rolls back its unacknowledged writes, catches up, and becomes synchronous again.

## Data that an operator did not choose

After *haven database adopt* or *haven move --accept-loss*, the other nodes may have the only complete copy of some data. Each of them
therefore keeps all of its data when it is next resynchronized, even if it was offline during the command; see *haven-postgresql*(5),
*Preserved data* and *Diverged disks*. So does a delayed or lagging MariaDB or MySQL replica, together with its relay log, if that log has
transactions that the chosen data lacks. Unless *keep* is *no*, DRBD keeps a snapshot as large as the volume.

Only an operator removes these copies. A node that has no room for the copy waits, and its status names the remedies. To return to a kept
database, stop the group, move the kept directory into the place of the data directory, and run *haven database adopt*.

## Asynchronous, delayed and never-promoted replicas

Nodes in *asynchronous*, *delay* or *never-promote* do not count when haven predicts a failover. The settings must leave at least one node
that can become the primary. A primary that is added to one of them remains the primary until the group next moves.

While the nodes' files differ, the primary chooses the synchronous replicas and strict mode, the leader chooses the replica to promote, and
each replica applies its own delay. A new primary whose file lacks *delay* makes a delayed PostgreSQL replica catch up at once. If you use
*haven reload*, begin with the primary's node.

*haven move* _GROUP_ _NODE_ switches over without loss to a node that only *asynchronous* names. The replica first becomes synchronous, so
commits wait for it during the move. All other cases require *--accept-loss*; see _replicas.md_.

If only a never-promoted PostgreSQL replica, or one in standby, has all acknowledged writes, another replica fetches the missing WAL from it
and is then promoted without loss. If that WAL has been removed, the replica takes a full copy first. The group is *blocked* meanwhile.

haven always reports the lag of a delayed replica as at least the configured delay. The delay is accurate only if the clocks are
synchronized. A replica that is new, was rewound or was copied again starts with current data, and reaches its delay only later.

After a failover or a restart, a delayed PostgreSQL replica replays its own WAL before it connects to the primary, which can take as long as
the delay. A delayed MariaDB replica downloads its unapplied transactions again, and needs a full copy if the new primary's binary logs do
not reach back far enough.

## Strict mode

With *synchronous-strict = yes*, commits wait until a replica has become synchronous and has confirmed them; a replica that is configured as
asynchronous does not count. Commits thus also wait at the first start and after each move. Reads continue, and *haven health* reports
*writes-suspended*.

A waiting transaction can take effect even if its client cancels it or disconnects. With MariaDB, a commit could wait forever: its locks can
block the copy to a new replica, and a replica never confirms what it received before it became synchronous. haven then disconnects the
primary's clients, and logs an event.

## Slow start

haven does not kill a server that is slow to start, to recover or to upgrade its data. After *start-timeout*, *haven health* reports
*data-server-failing*, and a synchronous replica takes over if there is one. Otherwise the group starts when the server is ready.

A stop of the group or of havend waits for a starting MariaDB or MySQL server, and *stop-timeout* begins afterwards. PostgreSQL is asked
for a fast shutdown, without a time limit. *haven database adopt* also waits. To end a start that makes no progress, kill the server.

## Hung primary

Every 5 seconds, haven opens a new connection to each server and runs a query. It then reads a block and writes a temporary block in the
data directory and, for PostgreSQL, in _pg_wal_ and each tablespace. A slow answer counts as a response, and so does an error that means
"busy": too many connections, a lock or a timeout. After 10 seconds or half of *hang-timeout*, whichever is shorter, *haven health* reports
*data-server-hung* or, after any other error, *data-server-refusing*.

After *hang-timeout* without a response, haven kills the primary, and a synchronous replica takes over. Processes that are stuck in disk I/O
do not delay the failover, because they cannot acknowledge a write without the replica. haven does not kill the primary in maintenance mode,
or if no replica without a known problem can take over. A replica keeps its synchronous status while the primary hangs.

A primary whose probes fail is treated in the same way, but only if the replica's probes have succeeded for a further 8 seconds after the
report. If all servers have the error, the primary keeps serving its existing sessions. If the group returns to a node and the same error
appears there at once, the next failover waits for 10 minutes. A PostgreSQL server whose shared memory was removed is killed even if it is a
replica, or no replica can take over, because a restart repairs it.

If a primary hangs while haven is stopping it, haven kills it as soon as *data-server-hung* is reported, provided that a replica can take
over.

A frozen file system (*fsfreeze*(8)) counts as a hang, so set *hang-timeout* higher than the longest suspension by a snapshot. Commits that
wait for a replica or a lock do not count, but *haven health* reports *writes-suspended* while a global lock keeps all commits of MariaDB or
MySQL waiting. The probe does not cover MariaDB's tables and logs outside the data directory.

## Unreadable files

While haven cannot read one of its files in the data directory, such as _haven.mark_, the state of that copy is unknown. A primary keeps
serving, and a replica keeps its present connection. haven does not start, promote or replace the copy until the file can be read again.
*haven health* names the file in *data-promotion-blocked*, or in *data-server-failing* if the server is stopped.

## Full disk

When less than 24 MB is free for the primary's data or transaction log, haven switches over to a synchronous replica that has enough space,
if there is one. The node is healthy again when 64 MB is free.

## Read replicas

A group with *reads* (*haven-groups*(5)) stays where it is if there is neither a primary nor a replica that is replicating within its *lag*.
The lag is the time since the replica had last applied all changes that the primary had sent.

## Switchover and manual operation

The database's own tools work as usual, but use *systemctl*, *haven stop*, *haven move* and *haven-database*(8) to stop, promote or restart
a server. haven starts a server again that was stopped by other means, except in maintenance mode.

In a switchover, the primary serves clients until the replica needs at most 2 seconds to apply what it has received. A PostgreSQL primary
also runs a checkpoint for up to 10 seconds. If the replica still lags after *start-timeout* or 60 seconds, whichever is shorter, *haven
move* fails, and the primary and the groups that depend on it keep running. *haven health* then reports *data-replica-lagging*; the replica
can still take over after a failure. If no other node can run the group, the switchover proceeds despite the lag. If the replica fails
meanwhile, the switchover is canceled, and even a primary in standby keeps serving until a replica can take over. For failover slots, see
*haven-postgresql*(5).

If the services that use the database have not stopped after 2 seconds, haven ends the client sessions, for which a connection pooler might
be waiting.

While a MariaDB primary runs a long *ALTER TABLE* or a transaction of 100,000 rows or more, or replicates from a server outside the cluster,
a failback waits and a command is refused. After *--force*, haven cancels the write and waits for its rollback.

## Sessions that delay a role change

haven ends database sessions that would delay a promotion or a shutdown, and logs an event:

- Before it promotes a PostgreSQL replica, haven ends the sessions whose locks or snapshots block WAL replay. *max_standby_streaming_delay*
  does not apply.
- Before it promotes a MariaDB or MySQL replica, haven ends all client sessions if a lock blocks replication or would block writes. *FLUSH
  TABLES WITH READ LOCK*, *BACKUP STAGE* and *LOCK INSTANCE FOR BACKUP* take such locks.
- When a PostgreSQL server shuts down, replication clients outside the cluster have 2 seconds to confirm the last WAL. haven then closes
  their connections.

A failover ends the blocking sessions at once, and a switchover after half a second.

# THE SERVER'S PACKAGE

## The server's unit

The server runs in the systemd unit that has its data directory: _postgresql@VERSION-NAME_ in Debian's layout, a unit _postgresql\*_ with
that *PGDATA*, and _mariadb_, _mysql_ or _mysqld_ for the *datadir* of the default option file. haven's drop-in
_/etc/systemd/system/UNIT.d/zz-haven.conf_ replaces *ExecStart*, *ExecStartPost*, *ExecStop*, *Restart*, *TimeoutStartSec*, the stop signals
and, for PostgreSQL, *KillMode* and *TimeoutStopFailureMode*. It adds haven's directory in _/var/lib/haven-data_ to *ReadWritePaths*, and
starts the companion unit _haven-announces-UNIT_. Its commands run as the server's user. The unit's other settings apply, as do
*MYSQLD_OPTS* and Debian's file _environment_. Options in _pg_ctl.conf_ do not, and *haven check* reports them. The unit may be enabled or
disabled. Tested with Debian 12's and 13's units, and for MySQL with one that follows Ubuntu's.

*systemctl start*
	Returns when the server accepts connections, and fails if the server cannot start, or if havend or the group is stopped. The command
	waits for up to 15 minutes while haven needs a primary or a full copy first. At boot, units that require the database wait likewise.

*systemctl restart*
	A primary returns as the primary, and is never read-only in between. The group's other resources keep running, and its checks are
	excused. If the start fails or exceeds *start-timeout*, a synchronous replica takes over. So does one if the server had to be killed.

	If the server's configuration is invalid, haven cancels the restart, and the server keeps running. systemctl reports a canceled job,
	and *systemctl status* of the server's unit shows the reason.

*systemctl stop*
	A primary switches over as for *haven move*, and serves meanwhile. A stop cannot be refused, so the primary waits at most 60 seconds
	for a long write, and as long for a lagging replica or a failover slot. If no switchover has begun after 5 seconds, the primary stops
	in place, and the rest of its group keeps running. If a switchover would lose data, the primary stops in place at once, and no replica
	takes over.

	The server stays stopped until *systemctl start*, or until the group or havend is stopped and started. If a package manager is running
	at the time of the stop, haven starts the server 5 seconds after that program has exited.

As without haven, Debian's _postgresql.service_ neither waits until its instances have stopped nor fails if they cannot start.

In maintenance mode, no replica takes over, and a stopped primary returns as the primary, unless it was killed, its data has changed or
havend was stopped meanwhile. *haven health* reports *data-server-failing* for a server that has been stopped for 15 seconds.

A commit that waits for its replica fails when the unit stops, even if havend is dead or hung. Do not send SIGINT to PostgreSQL's backends,
as *systemctl kill --signal=INT* does: like a cancel request, that signal ends the wait and reports success.

*pg_lsclusters* shows a primary as "online,recovery", because haven keeps _standby.signal_ there against a start outside haven.

haven stops _mariadb.socket_, which would hold the server's port, and keeps it from starting while the drop-in exists.

To use the unit without haven, stop havend, delete the drop-in, and run *systemctl daemon-reload*. Nothing then keeps a MariaDB or MySQL
replica from accepting writes.

Without such a unit, or if the unit is masked when havend starts, haven starts the server directly. Output that does not go to _/var/log_
is kept beside the replication state, in two files of up to 10 MB.

## Removal of haven

Removing haven's package, or *make uninstall*, stops the servers and returns their units. It starts no server, and prints the remaining
steps. A database accepts writes afterwards only if this node was the primary and no other node was synchronous, so remove haven from one
node at a time. A node does not know of an *--accept-loss* that was given while it was offline.

Any other copy stays read-only. PostgreSQL keeps _standby.signal_. MariaDB and MySQL get options in _zz-haven.cnf_, or at the end of
_my.cnf_ if that file does not end with *!includedir*. If haven started one of these two directly, the removal only prints a warning.

PostgreSQL loses haven's replication slots. Your settings apply again, except those that would make the last primary read-only, make it wait
for a replica, or promote a replica. haven's accounts and marker files stay, so that haven can be installed again.
*haven teardown* removes them too; see *haven*(8).

## Mounts

The server does not start, and haven creates or copies no data, while one of these is not mounted:

- The file system that last held the data. To continue without it, run *haven database rebuild*.
- An entry of _/etc/fstab_ that contains the data directory.

## Package upgrades

When the program of a running server has been replaced and the package manager has exited, haven restarts the server. The replicas restart
in turn. The primary switches over to a synchronous replica that needs no restart, and then restarts as a replica. Clients lose their
connections once, or twice if the nodes are upgraded at different times or the group fails back.

The restart waits during maintenance mode, a pause of replay and a long write, and while the server's configuration is invalid, no replica
can take over, or a switchover would lose data. *haven health* then reports *data-restart-pending*. A replaced library causes the same
report, but no restart.

haven neither restarts nor starts a MariaDB or MySQL program of a later release series until you delete _DATA/.haven/series_ on that node,
because the upgrade is irreversible. For MariaDB, haven then runs *mariadb-upgrade* after the server has started.

# MARIADB

## Synchronous replica

The primary has one synchronous replica at a time. haven hands the role to another replica for a switchover or failback to that replica, and
when the synchronous replica shuts down or could not take over, as in standby. One replica is synchronous throughout, and commits wait until
the successor has reconnected, for at most about 5 seconds. If the synchronous replica fails, commits continue without one until another
has caught up.

In a failover, the new primary first fetches the transactions that only another replica has received, so that this replica needs no full
copy. That takes at most 1.3 seconds, plus the time to apply them. Replicas apply changes with four threads, unless you set
*slave_parallel_threads*.

## Options that haven overrides

haven overrides these options without editing the option files. *haven check* shows the values that they replace.

*binlog_format*
	Set to ROW, because a statement can have a different result on a replica. Give every large table a primary key, because a replica
	otherwise has to search the table for each changed row.

*sync_binlog*, *innodb_flush_log_at_trx_commit*, *flush*
	Set to 1, so that each change to an InnoDB or MyISAM table is on disk before it is acknowledged.
	*debug_no_sync* and the values nosync and littlesync of *innodb_flush_method* are ignored.

*binlog_do_db*, *binlog_ignore_db*, *replicate_rewrite_db*
	Disabled. MariaDB has no argument that turns them off, so the server reads a copy of the option files without them. *haven status*
	reports any binary log filter that is being ignored.

*replicate_do_db*, *replicate_ignore_db*, the corresponding table filters, *replicate_events_marked_for_skip*
	Disabled. A filter that is set on a running replica causes a full copy from the primary.

*slave_skip_errors*, *slave_exec_mode*, *slave_run_triggers_for_rbr*
	Set to OFF, STRICT and NO, respectively.

*gtid_strict_mode*
	Set to ON on the primary. It is OFF while a replica replicates, because a local *FLUSH* would otherwise stop replication.

*log_slave_updates*, *skip_slave_start*, *slave_net_timeout*
	Set to ON, ON and 5 seconds, respectively.

*relay_log*, *relay_log_index*, *relay_log_info_file*, *master_info_file*
	Set to _haven-relay_, _haven-relay.index_, _relay-log.info_ and _master.info_, respectively, in the data directory.

*relay_log_recovery*
	Set to OFF, because relay log recovery would discard transactions that the replica has acknowledged but not yet applied.

*server_id*, *read_only*, *init_rpl_role*, *event_scheduler*, the semi-synchronous replication options
	Set according to the node's role. An enabled event scheduler runs on the primary only.

*datadir*, *port*, *pid_file*, *socket*
	*datadir* and *port* are taken from the *mariadb* section. The PID file is _haven.pid_ in the data directory. The socket becomes
	_haven.sock_ there if the option files have another *datadir*, or put the socket in a directory that is not writable.

*bind_address*, *skip_networking*
	haven adds the node's address, the group's virtual IPs unless *local* is set, and those of groups that read from this database
	(*reads*). With *skip_networking*, the server listens only on these. A virtual IP that is added later requires a restart
	(*data-restart-pending*).

haven keeps your settings for *log_bin*, *log_bin_index*, *log_basename* and the expiry of binary logs. By default, the binary logs are
named _haven-bin_, are stored in the data directory, and expire after three days. A node never reuses the name of a binary log: after a
full copy or a restore, the numbers continue after a gap. Only your own *RESET MASTER*, or the loss of _/var/lib/haven-data_ together with
the logs, starts them again.

If *skip_name_resolve* is off and the nodes are not in _/etc/hosts_, haven limits the server's reverse lookups to one second for each name
server, so that replication works while DNS is down.

If *SET GLOBAL* changes *binlog_format*, *sync_binlog*, *innodb_flush_log_at_trx_commit*, *gtid_strict_mode* or *slave_exec_mode*, haven
resets the variable. A privileged session can still change its own *binlog_format*, *sql_log_bin* or *server_id*, after which the replica
might differ without any error. Do not grant SUPER or BINLOG ADMIN to applications.

## Incompatible options

*haven check* reports the following as "incompatible". haven neither takes control of such a server nor stops it.

- Option files that the server rejects, for example because of a misspelled option.
- *wsrep_on*, *binlog_storage_engine*, *skip_grant_tables*, *innodb_read_only*, *transaction_read_only* and *innodb_force_recovery*.
- *innodb_data_home_dir*, *innodb_log_group_home_dir*, *innodb_undo_directory* or *aria_log_dir_path* outside the data directory.
- InnoDB tables that were created with DATA DIRECTORY. Do not create such tables later either.
- *replication-tls* = *require* or *verify* for a server without a certificate.
- Before MariaDB 10.11, *skip_networking* or a *bind_address* that excludes the node's address or a virtual IP. These versions cannot listen
  on a list of addresses.

Until haven has taken control, *haven check* also takes a temporary server in _/var/tmp_ through both roles, which needs a few seconds. That
server has your options, except those for files, storage engines and the network. Correct a failure that it shows before you start havend.

## Accounts

haven creates the accounts _haven:confirm:NODE_ and _haven:follow:NODE_ for each node, and creates them again if they are dropped or
changed. They accept logins only from the address of _NODE_; if the node connects from another of its addresses, haven allows that too and
logs an event. Their password is derived from the cluster key, and is exempt from validation and expiry. haven manages the local server as
_USER@localhost_ with Unix socket authentication.

haven queries the server several times a second. If the audit plugin records such queries, haven adds _USER_ and _haven:follow:NODE_ to
*server_audit_excl_users*, and logs an event. The audit log then has the logins of these accounts, but none of their statements. haven
changes nothing if *server_audit_incl_users* is set, and does not add _USER_ if that name also has an account for another host.

So that *max_connect_errors* cannot lock out a node, haven runs *FLUSH HOSTS* every 20 seconds while a node fails to connect.

## Readiness checks

Every 10 seconds, haven checks each running server for faults that would show only at its next start or promotion. Besides invalid option
files, it reports these:

*data-promotion-blocked*
	*tx_read_only*, *innodb_read_only* or *innodb_force_recovery* is set, or the certificate that *replication-tls* requires is missing.

*data-settings-differ*
	A replica differs from the primary in its loaded plugins or in a variable that clients notice, such as *sql_mode*, *time_zone*,
	*character_set_server*, *max_connections* or *max_allowed_packet*.

## Non-transactional tables

MariaDB cannot keep MyISAM, Aria, CSV, ARCHIVE and MEMORY tables consistent with its binary log across a crash. *haven check* and *haven
status* list them. They have these limits:

- Except for MEMORY tables, a server that crashed needs a full copy before it replicates again.
- If a crashed server becomes the primary, these tables might contain a partly executed statement, and CSV tables might lack acknowledged
  changes. haven logs their names, and every replica takes a full copy.
- A MEMORY table is empty on a replica after each restart or full copy, and lacks those rows after a promotion. If a replicated change fails
  for that reason, haven sets *slave_exec_mode* to IDEMPOTENT until the replica has caught up. haven refuses planned switchovers while the
  primary has such a table; see _problems.md_.

## When a replica stops being synchronous

A crash of a replica's machine can lose acknowledged transactions from its relay log, unless *sync_relay_log* is 1. Such a replica, or one
whose relay log cannot be read, must catch up before it can be promoted.

A replica can be promoted only while its GTID history (*gtid_binlog_state*) is contained in the primary's. haven compares the histories
twice a second, and checks before a promotion that no client has written to the replica. A replica takes a full copy if it has a
transaction of its own, if a client has replayed a binary log on it, or if it cannot apply a transaction. Any other change made
with *sql_log_bin* = 0, or under the primary's *server_id*, can go undetected. After three full copies less than 30 minutes apart, a
replica stops replicating until 30 minutes after the third.

_Maintenance statements_ are exempt, because they change no data: every form of *FLUSH*, and *ANALYZE* and *OPTIMIZE* of tables or
partitions. *REPAIR TABLE* is not among them. The replica's binary log then has a sequence number twice. Give *mariadb-binlog* the option
*--skip-gtid-strict-mode* for such a log, and turn *gtid_strict_mode* off on external replicas.

A server that was started outside haven can have changed the data without a trace. A replica then cannot be promoted until it has taken a
full copy. The last primary can be promoted again, in which case the replicas take a full copy. The replaced data is preserved.

MariaDB completes a commit as soon as any semi-synchronous replica acknowledges it, even one outside the cluster. When such a replica
connects, haven pauses writes until the cluster has recorded that no node is synchronous. It then reports *data-external-replica*, and
neither fails over nor switches over. Leave *rpl_semi_sync_slave_enabled* off on external replicas; see also _known-faults.md_.

## Preserved data

haven keeps replaced data in the subdirectory _.haven_ of the data directory, and logs the location. Only _before_ is ever deleted
automatically. If the old data leaves too little space for a full copy, the replica reports that and waits.

_before_
	The data from before the last full copy. The next full copy deletes it if the primary had all of its transactions, and otherwise renames
	it to _kept-TIME_. Maintenance statements do not count, nor do transactions that were saved in
	_unreplicated-TIME_ after a crash with non-transactional tables, nor changes that bypassed the binary log. Binary logs outside the data
	directory stay on their file system, and the link _before/haven.binlog_ points to them.

_found-TIME_
	Data that haven found in the data directory, but that was never part of the group's replicated database.

_unreplicated-TIME_
	The transactions at the end of a crashed primary's binary log that the new primary does not have. These transactions were never
	acknowledged to a client, unless an operator forced the failover with *--accept-loss*. Read the file with *mariadb-binlog*.

_relay-log-TIME_
	A relay log that could not be applied when the node was promoted with *--accept-loss*.

# MYSQL

The subsections *Synchronous replica*, *Readiness checks* and *Preserved data* of *MARIADB* apply to MySQL too, and so do the rules for
external replicas, for a lost or unusable relay log, and for a server that was started outside haven. However, a new MySQL primary does not
fetch transactions from another replica.

## Options that haven overrides in MySQL

*datadir*, *port*, *pid_file*, *socket*, *bind_address*, *skip_networking* and the replication filters are treated as in MariaDB.

*gtid_mode*, *enforce_gtid_consistency*, *log_bin*, *log_replica_updates*, *binlog_order_commits*, *skip_replica_start*
	Enabled. The binary log keeps its name and its expiry. As in MariaDB, a node never reuses the number of a log.

*sync_binlog*, *innodb_flush_log_at_trx_commit*, *binlog_format*, *replica_exec_mode*
	Set to 1, 1, ROW and STRICT, respectively. haven also undoes a *SET GLOBAL* of these variables.

*binlog_error_action*, *replica_skip_errors*, *replica_net_timeout*, *relay_log*, *relay_log_recovery*
	Set to ABORT_SERVER, OFF, 5 seconds, _haven-relay_ and OFF, respectively.

*disabled_storage_engines*
	Set to MyISAM, MRG_MYISAM, MEMORY, ARCHIVE and CSV, because a full copy has such tables without their rows.

*server_id*, *read_only*, *super_read_only*, *event_scheduler*, the semi-synchronous replication options
	Set according to the node's role. haven turns *read_only* off again on the primary.

haven loads the plugins auth_socket, clone, semisync_source and semisync_replica. A value of *SET PERSIST* would override haven's option, so
haven removes those variables from _mysqld-auto.cnf_ before each start, and logs an event. That file and the _.pem_ files in the data
directory belong to the node: they are not replicated, and a full copy leaves them in place.

## What haven refuses in MySQL

The following are "incompatible", with the same effect as in MariaDB:

- A table that does not use InnoDB. *haven database adopt* refuses such data too.
- Option files that the server rejects.
- *skip_grant_tables*, *innodb_read_only*, *transaction_read_only*, *innodb_force_recovery*, Group Replication, options for the plugins
  semisync_master and semisync_slave, and options that disable TLS.
- *innodb_directories*, and InnoDB's files outside the data directory.
- A node whose first address is an IPv6 address.
- Options with which haven's statements fail on a temporary server, as for MariaDB.

## MySQL accounts

haven maintains the same accounts as in MariaDB, and _haven:clone_ for full copies. A node name of more than 18 characters may be shortened
in them. Their password is subject to validation. It has 32 characters, with at least three capitals, two small letters, two digits and
three other characters.

## Full copies in MySQL

MySQL cannot roll back a transaction that is in its binary log. A replica therefore takes a full copy if it has any transaction that the
primary lacks. haven compares the GTID sets before a replica connects, and then twice a second. Such transactions come from:

- Commits that were waiting for the replica when a primary crashed. A former primary shows their rows until its copy begins.
- A failover to a replica that had received less than this one.
- Writes on the replica while *super_read_only* is off.

haven saves these transactions in _unreplicated-TIME_, which *mysqlbinlog* reads, and the next full copy may then delete the old data. If
the binary log is encrypted, haven keeps the old data instead. Every replica also takes a full copy after *--accept-loss*.

Maintenance statements on a replica, such as *FLUSH PRIVILEGES*, cause no full copy. The primary commits an empty transaction under the GTID
of each, so that all nodes have the same GTIDs again.

A replica that lacks a transaction of the primary's *gtid_purged* is not synchronous, and takes a full copy.

All replicas take a full copy after a session on the primary has set *sql_log_bin*, if an account with that privilege has written at about
the same time. Until the session has ended, haven reports *data-writes-unlogged* and refuses planned switchovers. haven finds such sessions
through the Performance Schema, so leave that enabled.

A full copy uses the clone plugin, and needs about 100 MB for a temporary server. With *synchronous-strict*, commits that wait for a replica
would block its copy. haven then disconnects all clients once, and holds a global read lock until the copy has ended.

## Acknowledgments in MySQL

A server that shuts down reports success for commits that the replica has not received. haven therefore preloads _haven-preload-mysql.so_,
which disconnects all clients before any shutdown begins, and lets the server listen on an address that the node does not have yet. An
AppArmor or SELinux policy must let the server load that library from _/usr/lib/haven_. An installation outside _/usr_ uses the copy in its
directory _libexec/haven_. A server with file capabilities ignores the library; remove them with *setcap -r*.

Never turn *rpl_semi_sync_source_enabled* off yourself.

# DRBD

haven generates _/etc/drbd.d/NAME.res_, sets up the device on both nodes, and promotes it on the node that runs the group. A write completes
when it is on both disks. haven is DRBD's *fence-peer* handler: when the connection is lost, writes wait until the cluster has recorded that
the other disk is out of date.

If the protocol or the fencing policy of a running device is changed by hand, haven restores it within about 10 s and logs an event.

## Initialization

A disk whose first and last megabyte contain only zeros is empty. haven initializes it and, on first use, creates the *type* of the
*filesystem* section on it, by default ext4. Initialize any other disk with *drbdadm create-md NAME*; _file-server.md_ shows how to make
room for the metadata.

## Diverged disks

Unless the group sets *accept-split*, haven never makes both nodes primary. If an operator does, haven keeps the data of the node that runs
the group. Before it overwrites the other disk, in this case or after *--accept-loss*, it creates an LVM snapshot whose name contains the
date and the epoch. *haven files* lists the snapshots, which take up space and slow down writes until you remove them.

A diverged disk that is not a logical volume is left unchanged, unless *keep* is *no*, and the group runs without a replica. See
_split-brain.md_.

haven recognizes a machine that was reverted to a snapshot, and copies the whole disk again. If you revert only the backing disk, for example
by merging an LVM snapshot, run *haven volume rebuild* for that node (*haven-volume*(8)).

A replica that was promoted outside haven, for example with *drbdadm primary*, may have lost acknowledged writes, so haven does not promote
it until it has been resynchronized. The replica stays disconnected until the other node has been promoted, because DRBD could otherwise
overwrite that node's disk.

## Growing a disk

_data.md_ has the procedure, which requires a synchronous replica.

If the disk grew while DRBD was down, or the node rebooted before the resize, haven moves the metadata to the new end with *drbdadm
check-resize*. That needs the previous size, which DRBD records in _/var/lib/drbd_. If the record is lost, restore it or shrink the disk to
exactly its previous size. Do not run *drbdadm create-md* on the only current disk, because DRBD would no longer consider it up to date.

# FILES

These files are in the subdirectory _.haven_ of a MariaDB or MySQL data directory. Do not create, edit or delete them. _running-BOOT_,
_stopped_, _crashed_, _outside_ and _new-copy_ are empty files.

_running-BOOT_
	The server was started, and its files have not been synced since. _BOOT_ is the first 8 characters of the kernel's boot ID.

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
	*haven database adopt* has chosen this data, so every replica takes a full copy.

_series_
	The release series that last ran on the data, such as "10.11".

_new-copy_
	MySQL has not yet finished its first start on a full copy. If that start keeps failing, the replica takes another copy.

_disabled-events_
	The scheduled events that are disabled on the MySQL primary, separated by commas. Each is _DATABASE.EVENT_, with hexadecimal names.

_before/haven.redundant_
	The primary had all transactions of _before_, so the next full copy may delete it, unless an operator has chosen the group's data
	meanwhile.

The COMMENT of the empty table _mysql.haven_recovery_ is a random ID of 16 hexadecimal digits. haven changes it when a crashed server with
non-transactional tables becomes the primary. A replica with another ID takes a full copy. MySQL instead gets a GTID whose
UUID begins with 68617665-6e00 in *gtid_purged*, when data that an operator has chosen, or that was used outside haven, becomes the primary.
It does the same after a dump has bypassed the binary log.

# EXAMPLES

See _databases.md_, _mariadb.md_, _mysql.md_, _replicas.md_ and _data.md_.

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-checks*(7), *haven-database*(8), *haven-postgresql*(5)
