haven(8)

# NAME

haven - monitor and administer a haven high-availability cluster

# SYNOPSIS

*haven* [*-s* _SOCKET_] _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

*haven* queries the state of the cluster from the local *havend*(8) and sends commands to it. You can run queries and commands on any node
of the cluster. Some commands prepare a node or its configuration and do not need the daemon.

_concepts.md_ explains the terms, and _operations.md_ has the procedures.

# OPTIONS

*-s*, *--socket* _SOCKET_
	Path of the control socket of havend. The socket accepts up to 32 clients at a time. Default: the environment variable *HAVEN_SOCKET* if
	it is set, otherwise _/run/haven/haven.sock_.

*-h*, *--help*
	Lists the commands. *haven* _COMMAND_ *--help* describes one command and gives examples.

*--version*
	Prints the version, without the git revision.

# STATUS AND HEALTH CHECKS

*status* [*--json*] [*--links*]
	Prints an overview of the cluster. The output begins with the cluster's current problems, in the format of *haven health*. Problems do
	not affect the exit status of *haven status*. The output then shows the leader and whether the cluster has quorum. The word "strong"
	next to the quorum means that the configuration rules out split brain, and "weak" means that split brain is possible. The output also
	lists every node, and every group with the time at which the group started on its current node. In maintenance mode, the output also
	shows who enabled the mode and why.

	*--links* shows for each heartbeat link whether heartbeats get through in both directions or in only one. *--json* prints
	machine-readable output; see *JSON*.

*health* [*--json*] [*--timeout* _DURATION_]
	Prints a summary line and the problems of the whole cluster, the most severe first. For each problem, the output gives its severity,
	what is affected (such as a node or a service), its age, an identifying code, the cause and the remedy. The document _problems.md_
	describes all codes. The command can be used as a Nagios plugin. Its exit status is:

	- *0* (OK): there is no problem, and all periodic tests of whether a failover would work (readiness checks) have passed.
	- *1* (WARNING): there is a warning, or redundancy is lost.
	- *2* (CRITICAL): a service is down.
	- *3* (UNKNOWN): the only problems are new ones that might be transient (see below). The status is also 3 if the command failed, if
	  havend is not running, or if the havend release is too old to list problems.

	A new problem is _unconfirmed_ until it has lasted for some time, as is normal for a few seconds after havend starts or a group moves.
	The command waits up to _DURATION_ (default: 8s) to see whether such a problem lasts.

	*--json* prints the members *health*, *problems*, *unconfirmed* and *problems_omitted* (see *haven-socket*(7)), and *error* if the list
	cannot be obtained. Nagios treats a vertical bar as the start of performance data, so text that does not go to a terminal has a broken
	bar in its place.

*watch* [*--json*]
	Displays a continuously updated view of the cluster status and of the directors on this node; see *status* and *lvs*.
	Press *q* to quit. If the output is not a terminal, the command prints one line for each change instead. With *--json*, it prints the
	object of *haven status --json* on one line after each change and every second.

*wait* _CONDITION_ [*--timeout* _DURATION_]
	Waits until this node has quorum and _CONDITION_ is true. The command also waits while havend is not running, so you can use it right
	after a reboot. If _DURATION_ (default: 10m) expires, the command reports what is still missing and exits with status 1, or with
	status 3 if havend is not running. With *--timeout 0*, the condition is tested once. The conditions are:

	- *group* _GROUP_ *started* [*on* _NODE_]: the group has started, on any node or on _NODE_.
	- *group* _GROUP_ *stopped*: the group is assigned to no node, and has finished stopping on all reachable nodes.
	- *node* _NODE_ *online*: the node is reachable and not in standby.
	- *node* _NODE_ *standby*: the node is in standby, and all groups have finished stopping there.
	- *node* _NODE_ *offline*: the node sends no heartbeats.
	- *quorum*: this node has quorum; nothing else is required.
	- *healthy*: *haven health* would exit with status 0.

*events* [_GROUP_|_NODE_] [*-f*|*--follow*] [*--json*] [*-n*|*--count* _NUMBER_]
	Prints the last 20 events of this node, or the last _NUMBER_ (at most 1000), each with its time and cause. If you give a _GROUP_ or
	_NODE_, the command prints only the events about that group or node. *-f* continues to print new events, even across restarts of havend.
	*--json* prints one object per line. The document _events-and-metrics.md_ lists all event kinds.

*events* *-a*|*--all* [_GROUP_|_NODE_] [*--json*] [*-n*|*--count* _NUMBER_]
	Merges at most 200 events of all reachable nodes, sorted by the clock of the node that recorded each. Nodes that do not respond, because
	they are down or their release is too old, are listed on standard error.

*explain* _GROUP_
	Explains why the group runs on its current node, or why it is not running. The output shows whether each of the group's nodes could run
	the group, and how much of the node's *capacity* limit is in use. The output also lists the placement constraints: the groups that must
	run on the same node, the groups that must run on a different node, and the groups that must start first.

*checks* [*--json*]
	Lists the checks of every group and of this node, and the watched services on each host, with their states and ages. It also shows each
	*ack*, *silence* or *disable* with its comment. *unknown* means that a check has no result yet. If another node runs a *watch*, the age
	and message appear only for a failure.

	With *--json*, the array *others* lists the checks of the other nodes and their groups. Each element has the members *node*, *group*
	(null for a check of the node), *name*, *state*, *age_us* and *text* (only for a failure). The state is *unknown* if the node is offline
	or its release is too old.

*checks* *--try* _CHECK_ [*--json*]
	Runs a health check once and prints the result. _CHECK_ is written as described in *haven-checks*(7). havend need not be running. The
	exit status is 1 if the check fails. Example: haven checks --try 'http { url = http://10.0.0.111/ }'

*agents* [_AGENT_] [*--json*]
	Lists the resource agents on this machine, or describes one agent with its parameters, timeouts and intervals. havend need not be
	running.

*agents* *--try* _SECTION_ [*--yes*] [_FILE_]
	Tests whether a resource agent behaves as a cluster requires (see *haven-agents*(5)). The command runs the agent's start, monitor and
	stop actions, twice each. _SECTION_ is either the complete text of an *ocf* section, or the name of an *ocf* section in the
	configuration file _FILE_. If the resource is already running on this machine or elsewhere in the cluster, the command neither starts
	nor stops it. The exit status is 1 if the agent fails the test. Example: haven agents --try 'ocf web { agent = heartbeat:nginx }'

*lvs* [*--json*]
	Prints the load-balancing tables of this node's directors (see *haven-director*(5)). For each virtual service, it lists the real servers
	with their weights, connections and rates, and, for a server that is not in use, the reason. The command also reports any differences
	between the table in the kernel and the table that haven intends to set up. On a standby node, the command shows the virtual services
	that haven has set up in advance to prepare for a failover.

	If the table is large, or if the director uses nftables, the connection counters can be up to two seconds old. With *--json*, the member
	*read_ms_ago* gives the age of the counters in milliseconds.

*version*
	Prints the version of the installed *haven* and of the *havend* that is running on this node. Each version includes the git revision, if
	the revision was recorded at build time. The revision ends in *-dirty* if the source had uncommitted changes. After you install a new
	release, the old havend keeps running until you run *haven restart*. *haven version* and *haven status* both tell you if the running
	release is not the installed one.

# ACKNOWLEDGING AND SILENCING ALERTS

In the following commands, the argument _WHAT_ selects services that a *watch* section monitors (see *haven-alerts*(7)). _WHAT_ is _WATCH_
(all services of that section), _WATCH_:_SERVICE_ (one service on all hosts), _WATCH_:_SERVICE_@_HOST_ (one service on one host) or @_HOST_
(all services of one host). These commands apply to the whole cluster, and their effect survives restarts and failovers. The argument _TEXT_
is a comment. In these commands and in *haven maintenance*, the comment must be a single line of at most 63 bytes (a non-ASCII character
takes two to four bytes).

*ack* _WHAT_ [_TEXT_]
	Acknowledges the current failures of _WHAT_. haven sends no further alerts about these failures until the services have recovered.
	Everyone who received an alert is told that the failure was acknowledged, and by whom.

*silence* _DURATION_ _WHAT_... [_TEXT_]
	Suppresses alerts about _WHAT_ for _DURATION_, for example during planned work. If a failure still exists when _DURATION_ ends, the
	alert is sent at that time. haven treats the last argument as the comment (_TEXT_) if it contains a space, and otherwise as one more
	service to silence.

*disable* _WHAT_ [_TEXT_]
	Suppresses alerts as *silence* does, but without a time limit.

*enable* _WHAT_
	Cancels an earlier *disable*, *silence* or *ack* command. _WHAT_ must be written exactly as in the command that you want to cancel.

# APPLICATIONS AND LOCKS

*active* _GROUP_
	Tests whether the group is running on this node. The exit status is 0 if the group is running here, 1 if the group is not running here,
	and 3 if havend is not running on this node. An unknown group name produces an error message and status 2; otherwise nothing is printed.
	The command does not contact havend, so it returns immediately even while havend is being restarted or upgraded. Use the command in
	timers, scripts and systemd units, for example *ExecCondition=haven active shop*.

*run* [*-w*|*--wait*] [*--grace* _DURATION_] [*-u*|*--user* _USER_] [*-E*|*--conflict-exit-code* _NUMBER_] _GROUP_ *--* _COMMAND_...
	Runs _COMMAND_ only while the group is running on this node. See *haven-run*(8).

*lock* [*-w*|*--wait* _SECONDS_] [*--grace* _DURATION_] [*-u*|*--user* _USER_] [*-E*|*--conflict-exit-code* _NUMBER_] _NAME_ *--* _COMMAND_...
	Runs _COMMAND_ while it holds the cluster-wide exclusive lock _NAME_. See *haven-run*(8).

*unlock* _NAME_
	Revokes a lock. The program that holds the lock is asked to exit, and is killed if it does not exit. The lock then passes to the next
	waiting program.

# MIRRORED FILES

*files* [*--json*] [*--accept-loss* _DIRECTORY_|*--force* _DIRECTORY_]
	Lists the quarantined files of the mirrored directories on this node. A quarantined file is a local version that haven has set aside
	because it conflicts with the mirrored data. haven sets a file aside if someone changed it on this node while another node was running
	the group. haven also sets a file aside if the active node failed before its change to the file had reached the other nodes. See
	*haven-mirror*(5). For DRBD disks, the command lists the LVM snapshots in which haven has saved data that conflicts with the other
	node's data; see *haven-databases*(5).

	*--accept-loss* lets the group run with this node's copy of _DIRECTORY_, even though that copy is outdated. Newer changes that exist
	only on other nodes are lost. Use *--force* after you have replaced the disk that holds _DIRECTORY_: haven then copies all files from
	the active node again. Both options also resolve diverged files; see *haven-mirror*(5).

*files* *--receiver* _NAME_
	Prints a configuration file for the server _NAME_, which is outside the cluster and receives copies of mirrored directories. See
	*haven-mirror*(8).

*mirror* *list*|*verify*|*wait*|*deleted*|*quarantined*|*restore*|*discard* [_PATH_...] [*--repair*] [*--timeout* _DURATION_] [*--since* _DURATION_] [*--quarantined*] [*--force*] [*--json*]
	Operates on a mirrored directory. *list* shows the files that are not replicated, *verify* compares all copies by checksum, and *wait*
	waits until all replicas are up to date. *deleted* and *quarantined* list the files that the nodes keep, *restore* restores them, and
	*discard* deletes quarantined files. See *COMMANDS* in *haven-mirror*(5).

# SWITCHOVER, FENCING AND MAINTENANCE

*move* _GROUP_ [_NODE_] [*--no-wait*] [*--accept-loss*]
	Performs a switchover: moves the group, and the groups that must run with it, to _NODE_. Without _NODE_, the target is the node that the
	group would fail over to. The command is refused if the target node does not have enough free capacity. The group stays on the target
	node until the next failure, or until you run *haven clear*. The move does not create a permanent placement constraint.

	A resource with *live-migration* = yes moves without a restart (see *haven-agents*(5)).

	The command waits until the group has started on the target, or reports why it will not start. With *--no-wait*, it returns as soon as
	the cluster has recorded the request.

	*--accept-loss* is for a database whose latest writes exist only on unreachable nodes (see *haven-databases*(5)). The database continues
	with the data that _NODE_ has, and the missing writes are lost. If an available database server still has all writes, no data needs to
	be lost, and haven refuses *--accept-loss*.

*switchover* _GROUP_ [_NODE_] [*--no-wait*] [*--accept-loss*]
	Another name for *move*.

*database* *status*|*pause*|*resume*|*restart*|*rebuild*|*adopt* _GROUP_ [_NODE_] [*--accept-loss*] [*--json*]
	Pauses, restarts or rebuilds a PostgreSQL or MariaDB server, or starts the group with restored data. See *haven-database*(8).

*drill* _GROUP_ [*-p*|*--port* _PORT_]
	Tests a failover. Run the command on the active node. It simulates a failure of the group, measures the outage, and moves the group
	back. Alerts are sent as for a real failure, and *haven status* shows the result of the last drill. After a real crash, the failure
	timeout adds to the outage.

	The test client connects to the group's first virtual IP, on _PORT_ or on the port of the first *tcp* or *tls* check. Without either,
	even a refused connection counts as a response.

	A drill is refused, and nothing is changed, in these cases:

	- No other node is eligible to run the group.
	- The cluster is in maintenance mode.
	- The group has moved within the last 10 s.

*stop* _GROUP_ [*-w*|*--wait*] [*--timeout* _DURATION_]
	Stops the group and keeps it stopped, even across reboots, until you run *haven start*.

	Without *--wait*, the commands *stop*, *start*, *standby* and *online* return as soon as the cluster has recorded the request, while
	services might still be stopping or starting. With *--wait*, *haven stop* returns when the group has stopped.

	*--timeout* limits the wait, and implies *--wait*. Default: 10m. The exit status is 1 if the time expires, or as soon as it is clear
	that an operator must act, for example because a resource has failed or maintenance mode is on. In both cases, only the wait ends: the
	requested stop, start or change of the standby state is not canceled.

*start* _GROUP_ [*-w*|*--wait*] [*--timeout* _DURATION_]
	Allows a stopped group to run again. With *--wait*, the command returns when the group has started. If the group is down because it has
	failed, and not because you stopped it, *haven start* fails; use *haven clear* instead.

*clear* _GROUP_
	Clears the recorded failures of the group, so that the nodes on which it failed are eligible to run it again. The command also cancels
	any earlier *haven move* request for the group. Use the command after you have fixed the cause of the failure.

*standby* _NODE_ [*for* _DURATION_] [*-w*|*--wait*] [*--timeout* _DURATION_]
	Moves all groups off the node and prevents groups from starting there. The node still votes in the quorum. The standby state ends after
	_DURATION_, if given, or when you run *haven online*.

	With *--wait*, the command returns when all groups have stopped on the node and have started on other nodes, so that you can reboot the
	node. The command fails if one of these groups fails to start. A group for which no other node is available stays stopped, which is not
	an error.

*online* _NODE_ [*-w*|*--wait*] [*--timeout* _DURATION_]
	Allows a node in the standby state to run groups again. With *--wait*, the command returns when the node is online and every immediate
	failback to the node is complete. The command does not wait for a delayed failback, such as the failback to a node on which havend has
	just started. Use *haven wait group* _GROUP_ *started on* _NODE_ to wait for such a failback.

*fence* _NODE_ [*-y*, *--yes*]
	Makes the leader power off the node through its fence devices (see *haven-fencing*(5)), and waits until the node is confirmed to be off.
	Its groups then start on other nodes. The command asks for confirmation unless *--yes* is given. *haven status* on the leader shows
	whether the node has been powered on again. To fence the leader, run the command on another node; a new leader is then elected first.

*confirm-off* _NODE_ [*-y*, *--yes*]
	Tells the cluster that an unreachable node is powered off. Make sure that the node really is off before you run the command. If the node
	is still running, two nodes might write to the same data and destroy it. After *haven confirm-off*, the cluster treats all resources on
	the node as stopped, until the node sends heartbeats again. The command is refused if the cluster still receives heartbeats from the
	node. An event records who gave the confirmation.

*drain* _SERVER_
	Stops this node's directors from sending new connections to a real server, in every virtual service that uses that server. _SERVER_ is
	an address, with or without a port. Existing connections continue, and *haven lvs* shows how many remain. The server stays drained until
	you run *haven undrain* or until this node reboots. The command does not affect other nodes. Run the command on the other nodes as well,
	so that the server stays drained after a failover.

*undrain* _SERVER_
	Cancels *haven drain*, so that the real server receives new connections again.

*maintenance* *on* [_DURATION_] [_TEXT_] | *off*
	Turns maintenance mode on or off. In maintenance mode, the cluster does not start, stop or move anything on any node, even after a
	failure. With _DURATION_, the mode ends automatically. _TEXT_ and the user who enabled the mode appear in the status of every node and
	are recorded in an event.

*maintenance* *group* _GROUP_|*node* _NODE_|*resource* _GROUP_ _RESOURCE_ *on* [_DURATION_] [_TEXT_] | *off*
	Turns maintenance mode on or off for one group, node or resource. haven keeps managing everything else. *haven-maintenance*(7)
	describes all forms of maintenance mode, the cases in which haven stops resources nevertheless, and what happens when the mode ends.

# RELOAD AND RESTART

*apply* [*--dry-run*] [*--confirm* _DURATION_] [*--force*] [_FILE_ | *--restore* _VERSION_ | *--remove-node* _NODE_ | *--list*]
	Changes the configuration of all nodes. See *haven-apply*(8).

*rotate-key*
	Replaces the cluster key on all nodes. See *haven-apply*(8).

*report* [_FILE_]
	Collects the configuration, status and logs of all nodes into an archive. See *haven-apply*(8).

*reload* [*--confirm* _DURATION_]
	Reloads the configuration and the key file. If the file contains errors, nothing is changed. Resources whose configuration has not
	changed keep running. Changes to the *heartbeat* and *dead* settings take effect once all nodes have reloaded. haven refuses a reload
	that changes a setting that cannot be changed while the cluster is running.

	A reload respects the start order of the resources in a group. If a resource is changed, added, removed or reordered, haven first stops
	the resources that are listed after it, in reverse order. haven starts those resources again after the change. An unchanged virtual IP
	stays up, even if it is listed after a changed resource. If you change a virtual IP, the databases, mirrored directories and load
	balancers that are listed after it keep running. To add a resource without interrupting the others, put the new resource at the end of
	the group. Changing a timeout or an interval does not restart any resource. Neither does changing a parameter that an OCF agent
	declares as reloadable (see *haven-agents*(5)).

	A reload also affects dependent groups: groups on the same node that name the changed group in their *after* setting. haven stops the
	dependent groups, applies the change, and then starts the dependent groups again. If only virtual IPs have changed, the dependent groups
	keep running. If the group that you changed fails to start again, the groups that depend on it fail as well.

	If a dependent group fails to stop, haven postpones your change until that dependent group has stopped. While the change is postponed,
	the group that you changed keeps running with its old configuration. If haven has already stopped other dependent groups for the reload,
	it starts them again in the meantime. If a resource of the changed group fails while the reload is postponed, haven does not restart the
	resource, and marks the group as failed.

	With *--confirm*, the previous configuration is restored automatically unless you run *haven confirm* within _DURATION_. If a load
	balancer (director) reads an ldirectord configuration file, the rollback does not undo changes to that file.

*confirm*
	Confirms the configuration that *haven reload --confirm* or *haven apply --confirm* has loaded, and cancels the automatic rollback.

*restart*
	Replaces the havend that is running on this node with the havend program that is currently installed. You can use the command both to
	upgrade havend and to restart the same release. Resources keep running and no group moves. See *UPGRADING* in *havend*(8).

	*haven restart* first tests whether the installed havend could take over from the running one. If the test fails, the command reports
	the reason and changes nothing. The possible reasons include:

	- The new havend cannot use the configuration, or cannot read the state that the running havend keeps on disk or in shared memory.
	- The state directory is not writable, for example because its file system has become read-only.
	- A group that runs on this node is missing from the configuration file.
	- A database has been renamed in the configuration file.
	- An ldirectord configuration file is invalid.
	- The other node is offline, so this node needs the vote of etcd (*arbiter etcd*) for its quorum, but etcd's storage is full.

*detach*
	Stops havend on this node and leaves the node's groups running. The groups are not monitored and do not fail over until you start havend
	again. See *haven-maintenance*(7) for the conditions, and for what to do if the node fails in the meantime.

*restart* _GROUP_ _RESOURCE_
	Restarts one resource, and waits until the group is running again. Run the command on the node where the group is running. _RESOURCE_
	is the name of a *service*, *process*, *script*, *ocf*, *filesystem* or *nfs* section; promotable agents are not supported. For a
	database server, see *haven-database*(8).

	haven also restarts the resources that are listed after _RESOURCE_ in the group, and the groups on the same node that name _GROUP_ in
	their *after* setting. Virtual IPs stay up. Groups that name _GROUP_ in their *restart-with* setting are restarted too, regardless of
	the node on which they run. The restart does not count toward the group's *restart* limit. If the resource does not stop or does not
	start again, the command reports the error, and haven handles it like any other failure. The command is refused if a resource that it
	would stop is in maintenance.

## Nodes, addresses and keys

_operations.md_ describes how to add and remove nodes, change their addresses, and rotate the key. A new list of nodes takes effect for the
quorum when all nodes in it are online and have the same configuration; *haven events* shows this. A reload is refused if the nodes would
have no heartbeat link in common.

# VALIDATING AND IMPORTING A CONFIGURATION

*check* [*--print* [*--secrets*]] [_FILE_]
	Validates a configuration. _FILE_ defaults to _/etc/haven/haven.conf_, and *-* means standard input. Each error is reported with
	_FILE_:_LINE_, the problem and the correction. The command also validates the ldirectord files that the directors use, the key file and
	any password files, if you have permission to read those files.

	For a valid configuration, the command summarizes what each group runs, what each *watch* section monitors, and how the directors handle
	connections. It also warns about settings that are valid but might be mistakes. Lines on standard error that begin with *on this
	machine* list the addresses, interfaces, units and files that the configuration requires but that this machine currently lacks. On a
	cluster node, the command also pings the targets of *arbiter ping*, and warns if one does not answer within a second.

	*--print* prints the complete configuration, including all defaults. Passwords, and values that might contain a password, are replaced
	by three asterisks so that the output can be shared. If you add *--secrets*, the passwords are printed, and the output is a usable
	configuration file. Note that the output contains explicit *heartbeat* and *dead* settings. In a configuration file, explicit
	*heartbeat* and *dead* settings stop haven from tuning these two values automatically, unless the file also contains *profile = auto*.

*check* *--validate-agents* [*-n*|*--node* _NODE_] [_FILE_]
	Validates the configuration, and then runs the action *validate-all* of the agent of each *ocf* resource that this node may run. The
	exit status is 1 if an agent rejects its parameters or is not installed. Requires root. See *haven-agents*(5).

*check* *--against-running* [*-n*|*--node* _NODE_] [_FILE_]
	Compares the configuration with what is currently running on this machine. Use it before you migrate from another program, such as
	keepalived, heartbeat or ldirectord, that still manages the machine. The command determines which groups haven would run on this
	machine. It then verifies that the machine already has the addresses, prefix lengths, interfaces and IPVS table that those groups
	specify. It also lists the local IP addresses that are not part of any group. The exit status is 1 if there is a difference. Nothing is
	changed, and havend need not be running.

*prove* [*--json*] [_FILE_]
	Simulates the failure of each node, and of each pair of nodes one after the other. The simulation starts from a healthy cluster and
	places the groups as havend would. The simulation assumes that the arbiter does not fail.

	For each case, one line shows which node runs each group, how much of each node's capacity is used, and which groups stop and why. If
	the order of two failures matters, there is a line for each order. For a group with *exclusive = data*,
	the output states how haven makes sure that a failed node has stopped writing, for example by fencing. The output also states whether
	the failover is automatic, or whether an operator must first confirm that the node is off.

	The simulation takes dependencies into account. If group A cannot run, groups with *after = A* cannot start, and groups with
	*restart-with = A* stop. In the output of *--json*, a group with *everywhere = yes* has the member *instances*, which lists the nodes
	that run the group. A group with replicated data has the member *replicas*, which lists the group's online nodes other than the active
	node.

	The exit status is 1 if a group cannot run on any node, either in the healthy cluster or after the failure of a single node.

*import* *keepalived* _NODE_=_FILE_... [*-o*|*--output* _NEW_]
	Converts a keepalived configuration to an equivalent _haven.conf_. The result is written to standard output or, with *-o*, to the file
	_NEW_, which must not exist yet. keepalived has one configuration file per node. Give one _NODE_=_FILE_ argument for each file, where
	_NODE_ is the host name of the node. The VRRP priorities in the files determine the order in which each group prefers the nodes. See
	_from-keepalived.md_. A file with more than 2048 VRRP instances is refused.

	The command prints a conversion report on standard error; each entry names the input file and line that it refers to. The report lists
	the settings that behave differently after the conversion, the settings that were omitted and why, and what you must still add.
	Passwords are not imported. Node addresses that the files do not contain are taken from _/etc/hosts_ and from this machine's interfaces.
	If a node's address is still unknown, you must add it to the generated file; *haven check* shows where.

	The exit status is 1 if an input file could not be read, or if the generated configuration is incomplete or less safe than the original.
	"Less safe" means that a resource, a virtual IP or a mandatory constraint was not converted, or that fencing or quorum is weaker. The
	command writes the generated configuration even if it is incomplete or less safe.

*import* *heartbeat* [_DIR_] [*-o*|*--output* _NEW_]
	Converts _ha.cf_ and _haresources_ in _DIR_ (default: _/etc/ha.d_) from Linux-HA Heartbeat. The output and the exit status are as for
	*import keepalived*. If possible, run the command on one of the Heartbeat nodes: the files do not contain the addresses of the local
	node, so haven must look them up on the machine.

*import* *mon* _FILE_ [*-o*|*--output* _NEW_]
	Converts the hosts, services, periods and alerts in _mon.cf_ to *watch* and *alert* sections. If the file defines macros, haven first
	expands them with *m4*(1). Macros that run other programs are disabled.

*import* *ldirectord* _FILE_... [*-o*|*--output* _NEW_]
	Converts the virtual services of ldirectord to the syntax of *haven-director*(5).

*import* *pacemaker* _FILE_ [_COROSYNC_] [_NAME.res_...] [_sbd_] [_ha.cf_] [*-o*|*--output* _NEW_]
	Converts Pacemaker resources, groups, clones, constraints and fence devices. _FILE_ is a _cib.xml_, the output of *crm configure show*,
	or a script of *crm configure* commands. The generated configuration uses the same resource agents (see *haven-agents*(5)). The
	exception is DRBD: a DRBD resource becomes a *drbd* section in the group that uses the disk. The node addresses are read from
	_corosync.conf_, the DRBD disk settings from DRBD's _NAME.res_, and the SBD fencing disks from the configuration file _sbd_. If you do
	not name these files on the command line, haven reads the ones that are installed on this machine. If Pacemaker runs on Heartbeat, also
	name _ha.cf_, which contains the ping targets. A file with more than 2048 top-level resources (groups, clones, and primitives outside of
	them) is refused.

	For a two-node cluster that uses fencing, the generated configuration uses *arbiter fence*.
	Secret parameters of fence agents, such as passwords, are never written to standard output. With *-o*, haven includes these secrets and
	creates the output file with mode 600. After the conversion, the command compares the generated configuration with the input, and
	reports every resource, constraint and fencing setting that was not converted. See _from-pacemaker.md_.

# SETTING UP NODES

*firewall* [*-n*|*--node* _NODE_] [*--remove*] [_FILE_]
	Prints *nft*(8) firewall rules that protect the addresses of this node's heartbeat links. With these rules, only cluster nodes can send
	heartbeats to these addresses, ping them, or connect to them for mirrored files or *haven apply*. The rules also protect the multicast
	and broadcast addresses to which heartbeats are sent. No other traffic is affected.

	The rules are in a separate table, *inet haven*. Loading the rules replaces that whole table, so you can safely load them more than
	once. If another table drops traffic to the heartbeat port, you must open the port in that table, because one nftables table cannot
	override a drop in another. *--remove* prints the commands that delete the table *inet haven*.

*keygen* [*--if-missing*] [_FILE_]
	Writes a new random cluster key to _FILE_ (default: _/etc/haven/key_), readable only by root. An existing key is never overwritten.
	All nodes need the same key. With *--if-missing*, a file that already contains a valid key is not an error.

*keygen* *--rotate* [_FILE_]
	Changes the key file for the next of the three steps of a rotation. After each step, copy the file to every node and run *haven reload*
	there, in any order and without a time limit. Also copy it to the witness, and restart the witness. Two nodes can communicate as long as
	they have one key in common. The steps are:

	. A new key is added as the second line. Both keys are accepted.
	. The lines are swapped, so the nodes send with the new key.
	. The old key is deleted. With *arbiter disk*, all nodes must first have been up for a second, to rewrite their records with the new
	  key.

*password* [*--read-only*] _NAME_
	Prompts for a password, or reads it from standard input, and prints a line with the user name _NAME_ and the password hash. Add that
	line to the users file of the dashboard (the *users* setting in *haven-web*(5)). With *--read-only*, the user can see everything but
	cannot give commands.

*token* [*--read-only*] _NAME_
	Generates a token for the HTTP API, shows it on standard error, and prints a line with _NAME_ and the hash of the token. Add that line
	to the same users file. The token is not stored, so it cannot be shown again. See *API TOKENS* in *haven-web*(5).

*init* [*-n*|*--node* _NODE_] [*--state-dir* _DIR_] [*--force*|*--if-missing*]
	Creates the node's persistent state in _DIR_ (default: _/var/lib/haven_). Run it once, before havend starts for the first time. The
	state files record how the node has voted in leader elections, so that the node never votes twice in one election. A node that starts
	without these files is not allowed to vote until the other nodes have a quorum without it. They then readmit the node automatically.
	With *--if-missing*, existing state is left as it is and is not an error.

	*--force* overwrites existing state files, provided that no havend is using them. *--force* does not delete the files of a replicated
	database on the node. However, haven no longer knows that it has managed those database files. *First start* in *haven-databases*(5)
	describes how haven handles data that it finds on a node.

*invite* [*--within* _DURATION_] [*-n*|*--node* _NODE_]
	Allows a new server to join the cluster. The command prints a *haven join* command line, with an address and a one-time token, to run on
	that server. The command then waits for the new server to join, for at most _DURATION_ (default: ten minutes; maximum: one hour). Use
	*-n* to specify the node name of the server on which you run *invite*. If there is no cluster key yet, the command creates one.

	The new server receives the configuration file, all included files, and the key. The host name of the new server must match a *node*
	section in the configuration, and no active cluster member may have that name. Afterwards, *invite* prints what you still have to do on
	the local server.

*invite* _NODE_ [_ADDRESS_...]
	Invites only the specified node. If the configuration has no section for the node, haven adds one with the given addresses, one for each
	heartbeat link. haven also appends the node to the *nodes* setting of each group that lists all existing nodes. The configuration is
	changed only after the node has joined.

	After the node has joined, *invite* runs *haven apply* if havend is running. If *haven apply* fails, *invite* reloads only the local
	configuration, and prints the command to run for each of the other nodes.

	If a two-node cluster has an *arbiter* section, havend must be stopped on both nodes before a third is added. *haven invite* says so
	before it invites the node.

*join* _ADDRESS_ [_WORD_]
	Run this command on the new server. It fetches the configuration and the key from the server on which *invite* is waiting, installs
	them, validates them as *check* does, and prints the next steps. _WORD_ is the one-time token; if it is omitted, it is read from
	standard input. If the server already has a key, a configuration or persistent state from another cluster, haven keeps the old files and
	appends .before-join to their names. If there is any error, nothing is changed.

	The token can be used once, and five wrong tokens cancel the invitation. The token itself is never sent over the network; instead, each
	server proves to the other that it knows the token. The two servers also negotiate session keys (X25519) that encrypt and authenticate
	the transfer, so a third party can neither read nor modify the data.

	On the inviting node, the unprivileged program _haven-join_ accepts connections, but only while an invitation is open. haven-join
	listens on the first address in the node's *address* setting. The TCP port of haven-join has the same number as the UDP heartbeat port
	(the *port* setting, default: 694). If that port is in use, haven-join chooses another port, which then appears in the printed command
	line. Firewalls must allow the new server to reach this port.

# QUORUM DISK

*disk* *init* _DEVICE_ [*-c*|*--config* _FILE_] [*--nodes* _NUMBER_] [*--force*]
	Formats _DEVICE_ for *arbiter disk* (see *haven-arbiters*(5)). _DEVICE_ is a block
	device that all nodes share, or a file on a shared file system. A file that does not exist is created. Run the command once, on one
	node, while havend is stopped on all nodes, because formatting erases the quorum data that running nodes keep on the disk.

	haven uses 64 KiB of the device, plus one slot of 576 KiB per node. To be able to add nodes later without stopping the cluster, use
	*--nodes* to reserve slots for up to 16 nodes. Each node that you add to the cluster takes one of the spare slots. If you remove a node,
	its slot on the disk does not become available to another node.

	*haven disk init* refuses to format a device that is mounted or too small, or to which a cluster node is currently writing. If the
	device contains a file system, a partition table, the data of an earlier *haven disk init* or any other data, the command overwrites it
	only with *--force*.

*disk* *show* _DEVICE_ [*--json*]
	Prints the cluster to which _DEVICE_ belongs, and the last record of each node: its type, age, sequence number, term, and version of the
	cluster state. A *ballot* requests the disk's vote in an election, and a *renewal* keeps the vote.

*disk* *measure* _DEVICE_ [*-c*|*--config* _FILE_] [*--json*]
	Measures the latency of writing and reading the device, for 200 rounds or ten seconds. It uses a spare block, so the cluster can keep
	running. The command prints the median, the 99th percentile and the maximum. If the device is too slow for the configured timing, the
	command suggests other values and fails. To measure the worst case of multipath storage, disconnect one path during the test.

*disk* *clear* _DEVICE_ _NUMBER_ [*-c*|*--config* _FILE_]
	Removes the poison pills for the node with the _NUMBER_ that *haven disk show* lists; see *haven-fencing*(5). This is needed only if the
	sender failed before it could remove a pill that its target has not taken. Do not run the command while a node is trying to fence the
	target.

# HELP

*help* [_COMMAND_]
	The same as *--help*.

# DURATIONS

A duration is a number followed by one of the units *us*, *ms*, *s*, *m*, *h* or *d*. Examples: 500ms, 90s, 1.5h.

# JSON

*haven status --json* prints one object, and *haven events --json* prints one object per event. Later releases might add members (keys) to
these objects, but never rename existing ones. *STATUS AND EVENT OBJECTS* in *haven-socket*(7) describes the members.

Every command accepts *--json*. A script can tell from the JSON output whether the command has changed anything; see *haven-scripts*(7).

# EXIT STATUS

*0*
	Success.

*1*
	Failure. A line on standard error gives the reason and what to do.

*2*
	Usage error.

*3*
	havend is not listening on the socket.

*haven health* uses different exit statuses, which are described above. *haven-run*(8) describes those of *haven run* and *haven lock*.

# ENVIRONMENT

*HAVEN_SOCKET*
	Path of the control socket of havend.

*HAVEN_CONFIG*
	The configuration file to use instead of _/etc/haven/haven.conf_ when no _FILE_ is given. The commands *check*, *prove*, *firewall*,
	*init*, *invite* and *disk* read this file, and *join* writes it. *havend* ignores the variable.

*NO_COLOR*
	If set and not empty, disables colored output on a terminal. Color is also disabled if *TERM* is dumb or unset.

# FILES

_/usr/share/doc/haven_
	The documentation directory, with the files that the manual pages name, such as _problems.md_. _README.md_ is its index. After
	*make install*, the directory is _/usr/local/share/doc/haven_.

# EXAMPLES

Add a second node to a running one-node cluster:

```
haven invite web2 192.168.0.2
```

Move all groups off a node for two hours of maintenance:

```
haven standby beta for 2h
```

Accept heartbeats only from cluster nodes:

```
haven firewall | nft -f -
```

Convert a keepalived configuration:

```
haven import keepalived web1=keepalived.conf web2=web2.conf -o haven.conf
```

Apply a new configuration, with an automatic rollback in case the new configuration cuts off your access to the node:

```
haven check && haven reload --confirm 60s
haven status && haven confirm
```

# SEE ALSO

*haven.conf*(5), *haven-agents*(5), *haven-checks*(7), *haven-alerts*(7), *haven-database*(8), *haven-director*(5), *haven-fencing*(5),
*haven-maintenance*(7), *haven-run*(8), *haven-scripts*(7), *haven-socket*(7), *havend*(8), *nft*(8)
