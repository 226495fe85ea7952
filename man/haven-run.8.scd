haven-run(8)

# NAME

haven-run - run a command together with a group, or under a cluster-wide lock

# SYNOPSIS

*haven run* [_OPTION_...] _GROUP_ *--* _COMMAND_...

*haven lock* [_OPTION_...] _NAME_ *--* _COMMAND_...

# DESCRIPTION

These commands run a job on only one node at a time. _applications.md_ has examples. For *--json*, see *haven-scripts*(7).

# COMMANDS

*run* [*-w*|*--wait*] [*--grace* _DURATION_] [*-u*|*--user* _USER_] [*-E*|*--conflict-exit-code* _NUMBER_] _GROUP_ *--* _COMMAND_...
	Runs _COMMAND_ only while the group is running on this node. With *--wait*, it first waits for that. Only root can use *run*.

	*--user* runs _COMMAND_ as _USER_, with the groups of that user, and sets *HOME*, *USER* and *LOGNAME*. Do not use *runuser*(1) or
	*su*(1) for this purpose: they kill their command 2 s after SIGTERM, regardless of *--grace*.

	Before the group leaves the node by *haven move*, *haven standby* or a stop of havend, _COMMAND_ and the processes that it started
	receive SIGTERM, and then SIGKILL after the *--grace* time (default: 10s). The group keeps serving until they have exited, and
	*haven status* shows that wait. If this node hangs or loses contact with the cluster, the processes are killed before another node is
	allowed to start the group.

	A SIGTERM to *haven run* is passed on to all these processes. They get the *--grace* time even if _COMMAND_ exits at once, as a shell
	script does. If _COMMAND_ exits without a preceding SIGTERM, its remaining processes are killed immediately. If you start *haven run*
	with a signal ignored, such as SIGHUP under *nohup*(1), that signal stays ignored, except for SIGTERM and SIGCHLD.

	_COMMAND_ runs in a cgroup that havend controls. The calling unit's cgroup limits, such as *MemoryMax=*, therefore do not apply.
	Inherited limits, such as *LimitAS=* and *Nice=*, do.

	_COMMAND_ receives the environment variables *HAVEN_GROUP* (the group name), *HAVEN_EPOCH* (the epoch) and *HAVEN_TOKEN* (the epoch as
	one increasing integer). The processes that haven starts for the group also receive *HAVEN_GROUP* and, unless they have *resumable =
	yes*, *HAVEN_EPOCH*.

	The exit status is that of _COMMAND_, or 128 plus the signal that terminated it. These statuses have a special meaning:

	- *124*: _COMMAND_ was terminated because the group has left this node.
	- *125*: _COMMAND_ was not run, because the group is not running on this node or because of an error.
	- *126*: _COMMAND_ cannot be executed.
	- *127*: _COMMAND_ was not found.

	With *--conflict-exit-code*, the exit status is _NUMBER_ (0 to 255) instead of 125 if this node has quorum and the group is assigned to
	another node, or is still starting or stopping on this node. Status 125 then always indicates a fault: no quorum, no havend, no
	permission, or a group that runs nowhere. Use *-E 0* for a timer that starts the job on all nodes.

*lock* [*-w*|*--wait* _SECONDS_] [*--grace* _DURATION_] [*-u*|*--user* _USER_] [*-E*|*--conflict-exit-code* _NUMBER_] _NAME_ *--* _COMMAND_...
	Acquires the cluster-wide exclusive lock _NAME_, runs _COMMAND_, and releases the lock when _COMMAND_ exits. _NAME_ needs no
	declaration, and consists of up to 30 letters, digits, '.', '\_' and '-'. A free lock is granted to the first program that requests it,
	on any node. Waiting nodes take turns, in a fixed order.

	If another program already holds the lock, *haven lock* exits without running _COMMAND_. With *--wait*, it waits for up to a number of
	seconds or a duration such as _5m_. A nonzero time is raised to at least one second, because even a free lock takes time to grant.

	Without *--wait*, it also exits if another node has the lock's _turn_, because that node has probably run the same job. A node gets the
	turn when it acquires the lock while no other node has the turn, and keeps it until 90 s after its last acquisition. A job that runs
	every minute therefore stays on one node, and is skipped once if that node fails. *--wait 0* ignores the turn, and does not wait.

	When the lock is revoked, or this node leaves the cluster, hangs or loses contact, _COMMAND_ is terminated as with *haven run*, before
	the lock is granted to another program.

	havend kills _COMMAND_ through its cgroup, even if *haven lock* is killed or suspended. In a container without cgroups, only the *haven
	lock* or *haven run* process can kill _COMMAND_, and it prints a warning.

	_COMMAND_ receives the environment variables *HAVEN_LOCK* (the lock name) and *HAVEN_TOKEN*, which increases with each grant.

	*--user* and the exit statuses are as for *haven run*. A lock that another program holds, or another node's turn, counts as a conflict.

	*haven lock* is available to root and to the users in the *operators* and *lockers* settings of *haven.conf*(5).

# SEE ALSO

*haven*(8), *haven.conf*(5), *flock*(1)
