haven-database(8)

# NAME

haven-database - pause, restart, rebuild or restore a PostgreSQL, MariaDB or MySQL server

# SYNOPSIS

*haven database status* _GROUP_ [_NODE_]

*haven database pause* _GROUP_ _NODE_ [*for* _DURATION_]

*haven database replay* _GROUP_ _NODE_ *until* _TIME_

*haven database resume* _GROUP_ _NODE_

*haven database restart* _GROUP_ [_NODE_] [*--force*]

*haven database rebuild* _GROUP_ _NODE_ [*--accept-loss*]

*haven database adopt* _GROUP_ _NODE_ *--accept-loss*

# DESCRIPTION

*haven database* runs an operation on the database server of _GROUP_ on _NODE_, prints its progress, and returns when it has finished. Run
it on any node that has a network link to _NODE_. Except for *status*, it requires root, group ID 0 or an entry in *operators*, and is
recorded in *haven events*.

Each server runs one operation at a time. If you interrupt the command, the current step completes, but no further step begins.

# OPERATIONS

*status* _GROUP_ [_NODE_]
	Shows what each server is doing, and whether a restart is pending.

*pause* _GROUP_ _NODE_ [*for* _DURATION_]
	Stops applying changes on a replica, which *haven health* reports as a problem. The replica still acknowledges every write and stays
	synchronous, but a failover must first apply its backlog. A PostgreSQL replica cannot be paused if *synchronous_commit* is
	*remote_apply*, because commits would wait for the replica. A MariaDB replica that is not synchronous cannot become synchronous until
	its pause ends.

	A pause ends after _DURATION_, if given. It ends early if the primary fails or changes, if the replica's disk is almost full, or if
	haven must restart the replica or its replication.

	*pg_wal_replay_pause()* and *STOP SLAVE SQL_THREAD* count as a pause without a limit. After a plain *STOP SLAVE*, haven starts
	replication again, except in maintenance mode.

*replay* _GROUP_ _NODE_ *until* _TIME_
	Lets a delayed replica apply the transactions before _TIME_ at once, and stops before the first later one. _TIME_ has the form
	"2025-06-01 14:00:00", and is local time unless "UTC" or an offset such as "+02" follows. The replica must have received a later
	transaction, and must not have applied one. Repeat the command to advance further.

	The replica stays readable at that point until *resume*, which restarts the server, or until its promotion. Failovers and restarts do
	not end this pause, and neither does a failure of the command.

	PostgreSQL restarts for the replay. If the next transaction locks a table, as *DROP TABLE* and *TRUNCATE* do, haven ends recovery to
	release the lock. The replica then cannot advance further, and takes a full copy after *resume*.

	MariaDB and MySQL record when the last statement of a transaction began, so _TIME_ must precede the start of the mistaken statement. An
	encrypted relay log is not supported.

*resume* _GROUP_ _NODE_
	Ends a pause. If a pause of *haven database pause* has already ended, the command fails and says why, because a backup that was taken
	meanwhile might be inconsistent.

*restart* _GROUP_ [_NODE_]
	Restarts the server on _NODE_, or all servers in turn, after checking the configuration of each. haven restarts the replicas one by one,
	switches over, waits for the group's checks, and restarts the former primary. Naming the primary as _NODE_ also causes that switchover.
	When a synchronous replica stops, commits block for about the failure timeout.

	If you have lowered a limit such as PostgreSQL's *max_connections*, the replicas restart a second time; see *haven-postgresql*(5).

*rebuild* _GROUP_ _NODE_ [*--accept-loss*]
	Replaces a replica's data with a copy of the primary's, and waits until the replica is back in service. If the disk has room, the old
	data stays until the copy is complete, and is then kept or deleted as *haven-postgresql*(5) and *haven-databases*(5) describe.

	Otherwise, haven must delete the old data first. It does so only if it can verify that the primary has every change, or with
	*--accept-loss*. Rebuilding a delayed replica always requires that option.

*adopt* _GROUP_ _NODE_ *--accept-loss*
	Starts the group with the data that is on _NODE_, for a point-in-time recovery. The group's servers must be stopped; _backup.md_ has the
	procedures. The other nodes become replicas, and keep their old data (*haven-databases*(5)).

	For PostgreSQL, haven first runs *pg_verifybackup* on the database files if the backup has a _backup_manifest_. It then recovers the
	backup in single-user mode. If you have created _recovery.signal_, haven afterwards comments out *restore_command* and the recovery
	target in _postgresql.auto.conf_. For MariaDB, you must prepare the backup and replay the binary logs.

	The data becomes the group's data only after the server has started on it once, read-only. If a step fails, *adopt* prints the reason,
	and the group stays stopped. Either restore again and repeat *adopt*, or run *haven start* to continue with the data of a synchronous
	node. _NODE_ then keeps the rejected data and takes a new copy.

*restart* and *rebuild* are refused in maintenance mode, and on a paused replica. *restart* is also refused on a replica that haven is
copying or rewinding. With *synchronous-strict*, commits wait for as long as the only synchronous replica is being restarted or rebuilt.

# OPTIONS

*--force*
	With *restart*, proceeds although the switchover is predicted to cause an outage or to lose data; see *move* in *haven*(8).

*--accept-loss*
	Gives up the writes that the primary lacks (*rebuild*), or that the data on _NODE_ lacks (*adopt*).

*--json*
	Prints one JSON object per line, with the members *operation*, *group*, *node* (null for the whole group), *state* and *text*. *state*
	is *running*, except in the last line, where it is *done* or *failed*.

	*haven database status* prints one JSON object for each node, with the members *node*, *role*, *text*, *paused*, *restart_pending* and
	*operation*. *role* has the same values as in *haven status --json*. *operation* is null if no operation is running.

# EXIT STATUS

As in *haven*(8).

# SEE ALSO

*haven*(8), *haven-databases*(5), *haven-postgresql*(5)
