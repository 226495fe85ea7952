haven-database(8)

# NAME

haven database - pause, restart, rebuild or restore a PostgreSQL or MariaDB server

# SYNOPSIS

*haven database status* _GROUP_ [_NODE_]

*haven database pause* _GROUP_ _NODE_ [*for* _DURATION_]

*haven database resume* _GROUP_ _NODE_

*haven database restart* _GROUP_ [_NODE_]

*haven database rebuild* _GROUP_ _NODE_ [*--accept-loss*]

*haven database adopt* _GROUP_ _NODE_ *--accept-loss*

# DESCRIPTION

*haven database* runs a routine operation on the database server of _GROUP_ on _NODE_, prints its progress, and returns when the operation
has finished. You can run the command on any node that has a network link to _NODE_. To run any operation except *status*, you must be root,
in group ID 0, or listed in the *operators* setting of *haven.conf*(5). These operations are recorded in *haven events*.

Each server runs one operation at a time. If you interrupt *haven database*, the step that is already running on a server completes, but no
further step begins. For example, if you interrupt *haven database adopt*, the group is not started.

# OPERATIONS

*status* _GROUP_ [_NODE_]
	Shows what each server is doing, and whether a restart is pending.

*pause* _GROUP_ _NODE_ [*for* _DURATION_]
	Stops applying changes on a replica. The replica still receives and acknowledges every write, so it stays synchronous and a failover to
	it loses nothing. A failover to a paused replica takes longer than usual, because the replica must first apply its backlog. *haven
	health* reports the pause as a problem. A PostgreSQL replica cannot be paused if *synchronous_commit* is *remote_apply*, because commits
	would wait for the replica. A MariaDB replica that is not synchronous cannot become synchronous until its pause ends.

	Without a _DURATION_, the pause has no time limit. haven ends a pause early if the primary fails or another node becomes the primary.
	The pause also ends if the replica's disk is almost full, or if haven must restart the replica or its replication.

	If you run *pg_wal_replay_pause()* or *STOP SLAVE SQL_THREAD* on a replica yourself, haven treats that as a pause without a time limit.
	A plain *STOP SLAVE* would also keep the replica from acknowledging writes. haven therefore starts replication again after *STOP SLAVE*,
	except in maintenance mode.

*resume* _GROUP_ _NODE_
	Ends a pause. If a pause that you began with *haven database pause* has expired or was ended early, the next *resume* fails and says why
	the pause ended. The failure warns you that a backup taken during the pause might be inconsistent.

*restart* _GROUP_ [_NODE_]
	Restarts the server on _NODE_, or all servers in turn. The configuration of each server is checked before any server stops. haven
	restarts the replicas first, and waits until each one is replicating again before it stops the next server. When a synchronous replica
	stops, commits on the primary block for about the cluster's failure timeout (setting *dead*). Finally, haven switches over to another
	node as *haven move* does, and restarts the former primary as a replica.

	PostgreSQL does not allow a replica to have a lower *max_connections*, or a lower value of a similar limit, than its primary. If you
	have lowered such a limit, the new primary applies the value during the switchover. Only then can the replicas use the lower value, so
	haven restarts them a second time.

*rebuild* _GROUP_ _NODE_ [*--accept-loss*]
	Replaces a replica's data with a new copy of the primary's data, and waits until the replica is back in service. If the disk has room
	for both the old data and the new copy, the old data stays in place until the copy is complete. haven then keeps or deletes the old data
	as described in *haven-postgresql*(5) and *haven-databases*(5).

	If the new copy does not fit next to the old data, haven must delete the old data first. haven does so only if it can verify that the
	primary has every change in the old data, or if you give *--accept-loss*. Otherwise, *rebuild* fails. After its old data is deleted, the
	node has no usable data until the copy is complete. Rebuilding a delayed replica always requires *--accept-loss*, because the replica
	might still have data that has been deleted on the primary.

*adopt* _GROUP_ _NODE_ *--accept-loss*
	Starts the group with _NODE_ as the primary, using whatever data is in that node's data directory. Use this operation for point-in-time
	recovery. First run *haven stop*, and wait until *haven database status* shows that the servers have stopped. Then restore the data
	directory on one node, and run *adopt* for that node. The other nodes become replicas of _NODE_. Writes that are newer than the restored
	data disappear from the database, but the other nodes keep their old data; see *Data that an operator did not choose* in
	*haven-databases*(5).

	For PostgreSQL, haven first runs *pg_verifybackup* on the database files if the backup has a _backup_manifest_. It then recovers the
	backup in single-user mode. If you have created _recovery.signal_, haven afterwards comments out *restore_command* and the recovery
	target in _postgresql.auto.conf_. For MariaDB, run *mariadb-backup --prepare* and replay any binary logs yourself, before you move the
	backup into the data directory.

	The data becomes the group's data only after the server has started on it once, read-only. If a step fails, *adopt* prints the reason,
	and the group stays stopped. Either restore again and repeat *adopt*, or run *haven start* to continue with the data of a synchronous
	node. _NODE_ then keeps the rejected data and takes a new copy.

*restart* and *rebuild* are refused in maintenance mode, and on a paused replica. *restart* is also refused on a replica that haven is
copying or rewinding. With *synchronous-strict*, commits wait for as long as the only synchronous replica is being restarted or rebuilt.

# OPTIONS

*--accept-loss*
	With *rebuild*, allows haven to delete old data that might contain changes that the primary lacks. With *adopt*, confirms that the
	database loses every write that is not in the data directory on _NODE_.

*--json*
	Prints one JSON object per line. Each JSON object that reports progress has the members *operation*, *group*, *node* (null for the whole
	group), *state* and *text*. *state* is *running*, except in the last line, where it is *done* or *failed*.

	*haven database status* prints one JSON object for each node, with the members *node*, *role*, *text*, *paused*, *restart_pending* and
	*operation*. *role* has the same values as in *haven status --json*. *operation* is null if no operation is running.

# EXIT STATUS

0 if the operation has finished, 1 if it was refused or has failed, 2 for a usage error, and 3 if havend is not running.

# SEE ALSO

*haven*(8), *haven-databases*(5), *haven-postgresql*(5)
