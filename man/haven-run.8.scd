haven-run(8)

# NAME

haven-run - run a command together with a group, or under a cluster-wide lock

# SYNOPSIS

*haven run* [_OPTION_...] _GROUP_ *--* _COMMAND_...

*haven lock* [_OPTION_...] _NAME_ *--* _COMMAND_...

# DESCRIPTION

These commands of *haven*(8) make sure that a job, such as a cron job or a worker, runs on only one node of the cluster at a time.
With *--json*, they print the outcome as a JSON object; see *haven-scripts*(7).

# COMMANDS

*run* [*-w*|*--wait*] [*--grace* _DURATION_] [*-u*|*--user* _USER_] [*-E*|*--conflict-exit-code* _NUMBER_] _GROUP_ *--* _COMMAND_...
	Runs _COMMAND_ only while the group is running on this node. With *--wait*, it first waits for that. Only root can use *run*.

	*--user* runs _COMMAND_ as _USER_, with the groups of that user, and sets *HOME*, *USER* and *LOGNAME*. Do not use *runuser*(1) or
	*su*(1) for this purpose: they kill their command 2 s after SIGTERM, regardless of *--grace*.

	Before the group leaves the node by *haven move*, *haven standby* or a stop of havend, _COMMAND_ and the processes that it started
	receive SIGTERM, and then SIGKILL after the *--grace* time (default: 10s). The group does not stop until they have exited. If this node
	hangs or loses contact with the cluster, the processes are killed before another node is allowed to start the group.

	A SIGTERM to *haven run* is passed on to all these processes. They get the *--grace* time even if _COMMAND_ exits at once, as a shell
	script does. If _COMMAND_ exits without a preceding SIGTERM, its remaining processes are killed immediately. If you start *haven run*
	with a signal ignored, such as SIGHUP under *nohup*(1), that signal stays ignored, except for SIGTERM and SIGCHLD.

	_COMMAND_ runs in a cgroup that havend controls. The resource limits of the calling systemd unit, such as *MemoryMax=*, therefore do not
	apply to _COMMAND_. Limits that processes inherit, such as *LimitAS=* and *Nice=*, do apply.

	_COMMAND_ receives the environment variables *HAVEN_GROUP* (the group name), *HAVEN_EPOCH* (the epoch) and *HAVEN_TOKEN* (the epoch as
	one increasing integer). The processes that haven starts for the group also receive *HAVEN_GROUP* and, unless they have *resumable =
	yes*, *HAVEN_EPOCH*.

	The exit status is normally that of _COMMAND_. If a signal terminated _COMMAND_, the status is 128 plus the signal number. These
	statuses have a special meaning:

	- *124*: _COMMAND_ was terminated because the group has left this node.
	- *125*: _COMMAND_ was not run, because the group is not running on this node or because of an error.
	- *126*: _COMMAND_ cannot be executed.
	- *127*: _COMMAND_ was not found.

	*--conflict-exit-code* lets you distinguish a job that was skipped normally from a fault. With this option, the exit status is _NUMBER_
	(0 to 255) instead of 125 if this node has quorum and the group is assigned to another node, or is still starting or stopping on this
	node. Status 125 then always indicates a fault: no quorum, no havend, no permission, or a group that runs nowhere. If a systemd timer
	starts the job on all nodes, use *-E 0* so that the nodes that skip the job do not report a failure.

*lock* [*-w*|*--wait* _SECONDS_] [*--grace* _DURATION_] [*-u*|*--user* _USER_] [*-E*|*--conflict-exit-code* _NUMBER_] _NAME_ *--* _COMMAND_...
	Acquires the cluster-wide exclusive lock _NAME_, runs _COMMAND_, and releases the lock when _COMMAND_ exits. _NAME_ needs no
	declaration, and consists of up to 30 letters, digits, '.', '\_' and '-'. A free lock is granted to the first program that requests it,
	on any node. If programs on several nodes are waiting, the nodes take turns to get the lock, in a fixed order.

	If another program already holds the lock, *haven lock* exits without running _COMMAND_. With *--wait*, it waits for the lock for up to
	the given time, which is a number of seconds or a duration such as _5m_ or _2h_. *--wait 0* is the same as no *--wait*. A nonzero time
	of less than one second is rounded up to one second, because the cluster needs some time to grant even a free lock.

	When the lock is revoked, or this node leaves the cluster, hangs or loses contact, _COMMAND_ is terminated as with *haven run*, before
	the lock is granted to another program.

	_COMMAND_ runs in a cgroup that havend controls, as with *haven run*, so havend can kill it even if the *haven lock* process is killed
	or suspended. In a container without cgroups, only the *haven lock* or *haven run* process can kill _COMMAND_, and it prints a warning.

	_COMMAND_ receives the environment variables *HAVEN_LOCK* (the lock name) and *HAVEN_TOKEN*, a fencing token that increases each time
	the lock is granted; _applications.md_ shows its use.

	*--user* and the exit statuses are the same as for *haven run*. If another program holds the lock, *haven lock* exits with status *125*,
	or with the _NUMBER_ of *--conflict-exit-code*.

	*haven lock* is available to root and to the users in the *operators* and *lockers* settings of *haven.conf*(5).

# EXAMPLES

Send invoices from the node that runs the group *shop*. The same line succeeds without doing anything on the other nodes:

```
haven run -E 0 --user www-data shop -- php /srv/shop/invoices.php
```

Wait up to five minutes for a lock:

```
haven lock --wait 5m schema -- ./migrate
```

# SEE ALSO

*haven*(8), *haven.conf*(5), *flock*(1)
