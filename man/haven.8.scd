haven(8)

# NAME

haven - monitor and administer a haven high-availability cluster

# SYNOPSIS

*haven* [*-s* _SOCKET_] _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

*haven* queries the state of the cluster from the local *havend*(8) and sends commands to it. You can run queries and commands on any node
of the cluster. Some commands prepare a node or its configuration and do not need the daemon.

A _group_ is a set of resources, such as virtual IPs and services, that run together. The node that runs a group is its _owner_. The
_leader_ is the node that makes decisions for the cluster; it need not be the primary of a database.

# OPTIONS

*-s*, *--socket* _SOCKET_
	Path of the control socket of havend, which accepts 32 clients at a time. Default: the environment variable *HAVEN_SOCKET* if it is
	set, otherwise _/run/haven/haven.sock_.

*-h*, *--help*
	Lists the commands. *haven* _COMMAND_ *--help* describes one command and gives examples.

*--version*
	Prints the version, without the git revision.

# STATUS AND HEALTH CHECKS

*status* [*--json*] [*--links*]
	Prints an overview of the cluster: the leader, whether there is a quorum and what the quorum guarantees, every node, and every group
	with the time at which it started on its current node. For each problem, the output gives the cause and the command that fixes it. In
	maintenance mode, it also shows who enabled the mode and why.

	*--links* shows in which directions each link works. *--json* prints machine-readable output; see *JSON*.

*watch*
	Displays the status and the state of this node's directors (see *lvs*), and updates them continuously. Press *q* to quit. If the output
	is not a terminal, the command prints one line for each change instead.

*events* [_GROUP_|_NODE_] [*-f*|*--follow*] [*--json*] [*-n*|*--count* _NUMBER_]
	Prints the last 20 events of this node, or the last _NUMBER_ (at most 1000), each with its time and cause. With a name, prints only
	the events about that group or node. *-f* continues to print new events, even across restarts of havend. *--json* prints one object
	per line. The document _events-and-metrics.md_ lists all event kinds. These need explanation:

	- *timing*: the cluster has automatically adjusted the heartbeat interval (the *heartbeat* setting) and the failure timeout (the *dead*
	  setting).
	- *held*: haven was busy with its own work and delayed its heartbeats by a quarter of the lease duration.
	- *disk-down*: a node cannot write its persistent state because the disk is full, read-only or broken. The node cannot vote or be the
	  leader until a *disk-up* event reports that the disk works again.

*events* *-a*|*--all* [_GROUP_|_NODE_] [*--json*] [*-n*|*--count* _NUMBER_]
	Merges the events of all reachable nodes into one timeline of at most 200 events, ordered by the nodes' own clocks. Each event names
	the node that recorded it. Nodes that do not respond are listed on standard error. Such a node is either down or runs a release that
	cannot send its events to other nodes.

*explain* _GROUP_
	Explains why the group runs on its current node, or why it is not running. The output shows the eligibility and the capacity of each of
	the group's nodes. It also lists the groups that this group must run with, run apart from, or wait for.

*checks* [*--json*]
	Lists the health checks of every group, with the state of each check and how long it has been in that state. The checks of this node
	itself follow. The command then lists every service of every monitored host, together with operators' comments and anything that
	suppresses alerts for the service. *unknown* is a separate state, which means that there is no result yet. For checks that run on
	another node, the output shows only failures.

*checks* *--try* _CHECK_ [*--json*]
	Runs a health check once and prints the result. _CHECK_ is written as described in *haven-checks*(7). havend need not be running. The
	exit status is 1 if the check fails. Example: haven checks --try 'http { url = http://10.0.0.111/ }'

*agents* [_AGENT_] [*--json*]
	Lists the resource agents on this machine, or describes one agent with its parameters, timeouts and intervals. havend need not be
	running.

*agents* *--try* _SECTION_ [*--yes*] [_FILE_]
	Tests whether a resource agent behaves as a cluster requires (see *haven-agents*(5)). The command starts, monitors and stops the
	resource, twice each. _SECTION_ is an *ocf* section, or the name of an *ocf* section in _FILE_. A resource that is already running, on
	this machine or in the cluster, is left alone. The exit status is 1 if the agent fails the test. Example: haven agents --try 'ocf web {
	agent = heartbeat:nginx }'

*lvs* [*--json*]
	Prints the load-balancing tables of this node's directors (see *haven-director*(5)). For each virtual service, it lists the real
	servers with their weights, connections and rates, and the reason why a server is not in use. It also reports where the kernel's table
	differs from the desired one. On a standby node, it shows the entries that the kernel has ready for a failover.

	For large tables and for tables in nftables, the counters can be up to two seconds old. With *--json*, *read_ms_ago* gives their age.

*version*
	Prints the version of the installed *haven* and of the *havend* that is running on this node, each with its git revision if that was
	recorded at build time. The revision ends in *-dirty* if the source had uncommitted changes. After you install a new release, the two
	versions differ until you run *haven restart*. This command and *status* report the difference.

# ACKNOWLEDGING AND SILENCING ALERTS

_WHAT_ selects monitored services (see *watch* in *haven.conf*(5)). It has the form _WATCH_, _WATCH_:_SERVICE_, _WATCH_:_SERVICE_@_HOST_ or
@_HOST_. These commands apply to the whole cluster, and their effect survives restarts and failovers. _TEXT_, here and in *maintenance*, is
a single line of at most 63 bytes. A non-ASCII character takes two to four bytes.

*ack* _WHAT_ [_TEXT_]
	Acknowledges the current failures of _WHAT_. No further alerts are sent for these failures until they have ended. Recipients who were
	alerted are notified of the acknowledgment and of who made it.

*silence* _DURATION_ _WHAT_... [_TEXT_]
	Suppresses alerts during planned work. If a failure still exists when _DURATION_ ends, the alert is sent at that time. The last argument
	is taken as the reason if it contains a space.

*disable* _WHAT_ [_TEXT_]
	Suppresses alerts as *silence* does, but without a time limit.

*enable* _WHAT_
	Cancels an earlier *disable*, *silence* or *ack* command. _WHAT_ must be exactly the same as in that command.

# APPLICATIONS AND LOCKS

*active* _GROUP_
	Tests whether the group is running on this node. The exit status is 0 if it is, 1 if it is not, and 3 if havend is not running on this
	node. An unknown group name produces an error message and status 2; otherwise nothing is printed. The command sends no request and
	returns immediately, even while havend is being replaced. Use it in timers, scripts and systemd units, for example
	*ExecCondition=haven active shop*.

*run* [*-w*|*--wait*] [*--grace* _DURATION_] _GROUP_ *--* _COMMAND_...
	Runs _COMMAND_ only while the group is running on this node. With *--wait*, the command first waits for the group to run here. Only
	root can use *run*. To run _COMMAND_ as another user, use: haven run shop -- runuser -u www-data -- php worker.php

	Before the group leaves the node in an orderly way (*move*, *standby*, or a stop of havend), _COMMAND_ and the processes that it
	started receive SIGTERM, followed by SIGKILL after _DURATION_ (default: 10s). The group does not move until these processes have exited,
	so _COMMAND_ cannot start on another node while it is still running on this node. If this node loses its lease because it is cut off or
	hangs, the processes are killed before another node may take the group. Processes that _COMMAND_ leaves behind are terminated when it
	exits.

	The environment contains *HAVEN_GROUP* and *HAVEN_EPOCH*, as for the processes of a group. The epoch identifies one period of ownership
	of the group. *HAVEN_TOKEN* is the epoch expressed as a single number, which increases each time the group gets a new owner.

	The exit status is normally that of _COMMAND_. If a signal terminated _COMMAND_, the status is 128 plus the signal number. These
	statuses have a special meaning:

	- *124*: the group has left this node.
	- *125*: _COMMAND_ was not run because the group is not on this node.
	- *126*: _COMMAND_ cannot be executed.
	- *127*: _COMMAND_ was not found.

*lock* [*-w*|*--wait* _SECONDS_] [*--grace* _DURATION_] _NAME_ *--* _COMMAND_...
	Acquires the cluster-wide exclusive lock _NAME_, runs _COMMAND_, and releases the lock when _COMMAND_ exits. Locks are not declared in
	the configuration. _NAME_ consists of up to 30 letters, digits, '.', '\_' and '-'. The lock is granted to the first request, on any
	node. Waiting requests are granted in the order of the nodes.

	If the lock is already held, _COMMAND_ is not run. *--wait* waits for the lock for a number of seconds, or for a duration such as _5m_
	or _2h_.

	_COMMAND_ is terminated in the same way as with *run*. When the lock is revoked or this node leaves the cluster, _COMMAND_ receives
	SIGTERM, followed by SIGKILL after _DURATION_. When this node is cut off or hangs, _COMMAND_ is killed before another program may
	acquire the lock.

	_COMMAND_ runs in a cgroup of havend, regardless of which user starts it. This allows havend to kill _COMMAND_ if the *haven* process
	itself is killed or suspended. The resource limits of the caller's own cgroup therefore do not apply to _COMMAND_. If havend has no
	cgroup, as in some containers, *lock* and *run* print a warning, and _COMMAND_ is terminated only by *haven* itself.

	The environment contains *HAVEN_LOCK* and the fencing token *HAVEN_TOKEN*, which increases each time the lock is granted. A system that
	_COMMAND_ writes to should reject any token that is lower than the highest token that it has seen. The exit statuses are those of *run*;
	*125* also means that another program holds the lock.

	The command is available to root and to the *operators* and *lockers* of *haven.conf*(5). *status* lists the locks, and *events* shows
	who held them.

*unlock* _NAME_
	Revokes a lock. The program that holds the lock is asked to exit, and is killed if it does not exit. The lock then passes to the next
	waiting program.

# MIRRORED FILES

*files* [*--json*] [*--accept-loss* _DIRECTORY_|*--force* _DIRECTORY_]
	Lists the quarantined files of the mirrored directories on this node. A file is quarantined if it was changed on this node while
	another node was the owner, or if a former owner failed before it had replicated the change. See *haven-mirror*(5). Snapshots of DRBD
	disks are also listed; see *haven-databases*(5).

	*--accept-loss* lets the group continue with the files on this node, even though newer files that exist only elsewhere are lost.
	*--force* declares that the directory is on a new disk, so that haven copies the files to it again.

*files* *--receiver* _NAME_
	Prints the configuration file with which the server _NAME_, which is not a cluster node, receives mirrored directories. See
	*haven-mirror*(8).

# SWITCHOVER, FENCING AND MAINTENANCE

*move* _GROUP_ [_NODE_] [*--no-wait*] [*--accept-loss*]
	Performs a switchover: moves the group, and the groups that must run with it, to _NODE_. Without _NODE_, the target is the node that
	the group would fail over to. The command is refused if the target node does not have enough free capacity. The request remains in
	effect until the next failure or until *clear*; it leaves no permanent constraint.

	The command waits until the group has started on the target, or reports why it will not start. With *--no-wait*, it returns as soon as
	the cluster has recorded the request.

	*--accept-loss* is for a database whose latest writes exist only on unreachable nodes (see *haven-databases*(5)). The database
	continues with the data that _NODE_ has, and the missing writes are lost. The option is refused while an instance of the database that
	has all writes is in service.

*switchover* _GROUP_ [_NODE_] [*--no-wait*] [*--accept-loss*]
	Another name for *move*.

*drill* _GROUP_ [*-p*|*--port* _PORT_]
	Tests a failover. Run the command on the node that runs the group. It makes the group fail, measures how long a client gets no
	response until another node serves the group, and then moves the group back. Alerts are sent as for a real failure. *status* shows the
	time, the nodes and the result of the last drill.

	The test client opens TCP connections to the first virtual IP of the group. It uses _PORT_, or else the port of the group's first
	*tcp* or *tls* check. If there is no such port, any response from the node counts as success. The measured time does not include the
	failure timeout (the *dead* setting). When a node fails without warning, the outage is longer by that timeout.

	A drill is refused, and nothing is changed, in these cases:

	- No other node is eligible for the group.
	- The cluster is in maintenance mode.
	- The group has moved within the last 10 s.

*stop* _GROUP_
	Stops the group and keeps it stopped, even across reboots, until you run *haven start*.

*start* _GROUP_
	Allows a stopped group to run again.

*clear* _GROUP_
	Clears the record of the nodes on which the group has failed, and cancels any *move* request. Use it after you have fixed the cause of
	the failure.

*standby* _NODE_ [*for* _DURATION_]
	Moves all groups off the node and prevents groups from starting there. The node continues to vote. The standby state ends after
	_DURATION_, if given, or when you run *haven online*.

*online* _NODE_
	Allows a node in the standby state to run groups again.

*fence* _NODE_ [*-y*, *--yes*]
	Makes the leader power off the node through its fence devices (see *fence* in *haven.conf*(5)), and waits until a status query
	confirms that the node is off. The node's groups then start on other nodes. The command asks for confirmation unless *--yes* is given.
	A storage or fabric agent only disconnects the node and does not power it off. *haven status* on the leader shows whether the fence
	device has switched the node on again.

*confirm-off* _NODE_ [*-y*, *--yes*]
	Declares that an unreachable node is powered off. Verify this first: if the node is still running, data can be destroyed. Until the node
	sends heartbeats again, the cluster assumes that it has released all of its resources. The command is refused for a node whose
	heartbeats are arriving. An event records who gave the confirmation.

*drain* _SERVER_
	Stops this node's directors from sending new connections to a real server, in every virtual service that contains it. _SERVER_ is an
	address, with or without a port. Existing connections continue, and *haven lvs* shows how many remain. The server stays drained until
	*undrain* or until this node reboots. The command does not affect other nodes. Run the command on the other nodes as well, so that the
	server stays drained after a failover.

*undrain* _SERVER_
	Cancels *drain*.

*maintenance* *on* [_DURATION_] [_TEXT_] | *off*
	Turns maintenance mode on or off. In maintenance mode, the cluster does not start, stop or move anything on any node, even after a
	failure. With _DURATION_, the mode ends automatically. _TEXT_ and the user who enabled the mode appear in the status of every node and
	are recorded in an event.

	In maintenance mode, a node refuses a reload that changes the resources of one of its groups. If the automatic rollback of
	*reload --confirm* would change these resources, the rollback is postponed until maintenance ends. haven still stops resources in three
	cases, because the other nodes rely on this behavior to prevent split brain:

	- havend is stopped. A node that leaves the cluster guarantees to the other nodes that it runs no resources, so it must stop its groups.
	  The groups start again when maintenance ends. To replace havend while resources keep running, use *restart*.
	- A node loses its lease, for example because it has no quorum. The node stops its exclusive groups.
	- havend starts, or a reload adds a group. If resources of a group that havend did not previously manage are already running on the
	  node, havend stops them.

	When maintenance ends, every node probes the groups that it may run. A resource that was started manually on a standby node is stopped
	there, and a file system is unmounted. Systemd units and *warm* resources are exempt unless the group has *exclusive = data*. The active
	node restarts stopped resources only after the other online nodes have confirmed that the group is not running there.

	If another node cannot stop a resource, the active node reports this and starts neither that resource nor the resources that follow it
	in the group. Turning maintenance mode on again does not end this wait. Until the resource has stopped on the other node, a switchover
	to a third node does not begin, and the active node refuses a reload that changes the resources of the group. Resources that have been
	running on the active node since maintenance ended are still restarted there after a failure. Nodes that are offline are not probed.

# RELOAD AND RESTART

*reload* [*--confirm* _DURATION_]
	Reloads the configuration and the key file. If the file contains errors, nothing is changed. Unchanged parts of the configuration
	continue to run undisturbed. Changes to the *heartbeat* and *dead* settings take effect once all nodes have reloaded. Changes that
	cannot be made while the cluster is running are refused.

	A reload respects the start order of the resources in a group. If a resource is changed, added, removed or moved, the resources after it
	are stopped first, in reverse order, and started again afterwards. Unchanged addresses stay up, and a change to an address does not
	restart databases, mirrors or directors. To add a resource without interrupting the others, put it last. Changes to timeouts and
	intervals restart nothing.

	A reload also affects dependent groups: groups on the same node that name the changed group in their *after* setting. Unless only
	addresses have changed, the dependent groups are stopped before the changed group and started again after it. If the changed group does
	not start again, the dependent groups fail as well. If a dependent group cannot be stopped, the change is postponed until that group has
	stopped. In the meantime, the changed group keeps its previous resources, and the other dependent groups are started again. If the
	changed group breaks while the change is postponed, it is marked as failed and is not restarted.

	With *--confirm*, the previous configuration is restored automatically unless *confirm* is run within _DURATION_. ldirectord
	configuration files are not rolled back.

*confirm*
	Keeps the configuration that *reload --confirm* applied.

*restart*
	Replaces this node's havend with the currently installed one, which may be the same version. Resources keep running and no group
	moves. See *UPGRADING* in *havend*(8).

	The new havend is tested first. If it cannot take over, *restart* reports the reason and changes nothing. The possible reasons include:

	- The new havend cannot use the configuration, the node's persistent state, or the shared memory state of the running havend.
	- A group that runs on this node is missing from the configuration file.
	- A database has been renamed in the configuration file.
	- An ldirectord configuration file is invalid.
	- The storage of the etcd arbiter is full, and the other node is offline.

## Adding and removing nodes

To add a node, copy the configuration and the key to it and start *havend* there, without *haven init*. Then reload on the other nodes, in
any order. To remove a node, stop *havend* on it, delete it from the configuration, and reload on the other nodes. At least two nodes must
remain. The set of voting nodes changes once all remaining nodes are online and have the same configuration. An event reports the change.

With *arbiter disk*, the disk area must have room for the new nodes (see *haven disk init --nodes*). With *arbiter fence*, you can add or
remove nodes only while all nodes are stopped.

## Changing node addresses and links

To change a node's own address, or the network that carries heartbeats, change one link at a time. Add the new address to the machine
alongside the old one, put the new address in the configuration, and reload on all nodes. During the change, the nodes communicate over
another link. A configuration that would leave the nodes without a common link is refused. Running groups stay where they are.

If the cluster has only one link, first add a temporary link. Give each machine an additional address, add that address as the second entry
of the node's *address* setting, and reload on all nodes. Remove the temporary addresses in the same way when you are done.

## Key rotation

To change the key while the cluster is running, run *keygen --rotate* on one node, copy the key file to all other nodes, and reload on every
node. Do this three times. To rotate the key manually, edit the key file as follows, and distribute and reload it after each step:

. Add the new key as a second line. Both keys are now accepted.
. Swap the two lines. The new key is now used to encrypt and authenticate.
. Delete the line with the old key.

Two nodes can communicate as long as they have one key in common, regardless of which node received the new key first.

A witness reads its key files only at startup. Restart the witness before the second step, before the third step, and after the third step.
The cluster does not need the witness during these restarts. With *arbiter disk*, wait at least one second between the second and the third
step, with all nodes up, because each node rewrites its data on the disk with the new key.

# VALIDATING AND IMPORTING A CONFIGURATION

*check* [*--print* [*--secrets*]] [_FILE_]
	Validates a configuration. _FILE_ defaults to _/etc/haven/haven.conf_, and *-* means standard input. Each error is reported with
	_FILE_:_LINE_, the problem and the correction. The command also validates the ldirectord files that the directors use, the key file and
	any password files, as far as it has permission to read them.

	For a valid configuration, the command summarizes what the groups and watches do and how the directors handle connections. It also
	points out settings that may be unintended. Lines on standard error that begin with *on this machine* list the addresses, interfaces,
	units and files that the configuration requires but that this machine currently lacks.

	*--print* prints the complete configuration, including all defaults. Each password, and each value that might be one, is replaced by
	three asterisks so that the output can be shared. With *--secrets* as well, the output is a usable configuration file. The printed file
	contains explicit *heartbeat* and *dead* settings, so the timing stays fixed unless the file also contains *profile = auto*.

*check* *--against-running* [*-n*|*--node* _NODE_] [_FILE_]
	Compares the configuration with the current state of this machine, which may be managed by another program such as keepalived,
	heartbeat or ldirectord. It verifies that each group is where haven would place it, with the same addresses, prefixes, interfaces and
	IPVS table. It also lists the local addresses that belong to no group. The exit status is 1 if there is a difference. Nothing is
	changed, and havend need not be running.

*prove* [*--json*] [_FILE_]
	Simulates every failure of one node, and every failure of two nodes in succession. The simulation starts from a healthy cluster and uses
	the placement rules of havend. Strong arbiters are assumed to be available.

	For each case, one line shows which node runs each group, how much of each node's capacity is used, and which groups stop and why. If
	the order of two failures matters, there is a line for each order. For groups with exclusive data, the output states what must be
	confirmed before another node may write the data, and whether an operator must give that confirmation.

	The exit status is 1 if a group cannot run on any node, either in the healthy cluster or after the failure of a single node.

*import* *keepalived* _NODE_=_FILE_... [*-o*|*--output* _NEW_]
	Converts a keepalived configuration to an equivalent _haven.conf_. The result is printed, or written to _NEW_, which must not exist.
	keepalived has one file per node. Specify all of them, each with the host name of its node. The priorities in the files determine the
	order of the nodes. See _docs/from-keepalived.md_.

	Standard error lists, with file and line, which settings were converted to something that behaves differently, what was omitted and why,
	and what you must still add. Passwords are not imported. Node addresses that the files do not contain are taken from _/etc/hosts_ and
	from this machine's interfaces. If an address is still unknown, *haven check* reports the place in the result where you must add it. The
	exit status is 1 if a file could not be read, if the result is incomplete, or if it is less safe than the original. The result is less
	safe if a resource, a virtual IP or a mandatory constraint is lost, or if fencing or quorum is weaker. An incomplete or less safe result
	is still written.

*import* *heartbeat* [_DIR_] [*-o*|*--output* _NEW_]
	Converts _ha.cf_ and _haresources_ in _DIR_ (default: _/etc/ha.d_) in the same way. Run the command on one of the nodes if possible,
	because the files do not contain that node's own addresses.

*import* *mon* _FILE_ [*-o*|*--output* _NEW_]
	Converts the hosts, services, periods and alerts in _mon.cf_ to *watch* and *alert* sections. A file that defines macros is first
	processed by *m4*(1), which is not allowed to run other programs.

*import* *ldirectord* _FILE_... [*-o*|*--output* _NEW_]
	Converts the virtual services of ldirectord to the syntax of *haven-director*(5).

*import* *pacemaker* _FILE_ [_COROSYNC_] [_NAME.res_...] [*-o*|*--output* _NEW_]
	Converts Pacemaker resources, groups, clones, constraints and fence devices. _FILE_ is a _cib.xml_, the output of *crm configure show*,
	or a script of *crm configure* commands. Resource agents are kept (see *haven-agents*(5)), except that a DRBD disk becomes a *drbd*
	section in the group that uses it. The node addresses are read from _corosync.conf_, and the DRBD disk settings are read from DRBD's
	_NAME.res_. This machine's copies of these files are used unless you specify others.

	A two-node cluster that uses fencing is given *arbiter fence*. Secret parameters of fence agents are never printed: they are copied only
	with *-o*, which then creates _NEW_ with mode 600. Finally, the result is compared with the input, and every resource, constraint and
	fencing setting that is missing from the result is reported. See _docs/from-pacemaker.md_.

# SETTING UP NODES

*firewall* [*-n*|*--node* _NODE_] [*--remove*] [_FILE_]
	Prints *nft*(8) rules that allow only cluster nodes to send heartbeats to this node's link addresses, to ping these addresses, and to
	request mirrored files. The rules also cover the multicast groups and broadcast addresses of the links. No other traffic is affected.

	The rules are in a separate table, *inet haven*. The table is replaced as a whole, so it is safe to load the rules again. If another
	table drops traffic to the heartbeat port, you must open the port in that table, because one nftables table cannot override a drop in
	another. *--remove* prints the commands that delete the table.

*keygen* [_FILE_]
	Writes a new random cluster key to _FILE_ (default: _/etc/haven/key_), readable only by root. An existing key is never overwritten.
	All nodes need the same key.

*keygen* *--rotate* [_FILE_]
	Performs the next of the three steps that replace the key in a running cluster. The first step adds a new key, which is accepted
	alongside the old one. The second step makes the nodes encrypt and authenticate with the new key, while they still accept the old one.
	The third step removes the old key. After each step, copy the file to every node and run *reload* there, in any order and without a
	time limit. Continue only when all nodes have the file. See *Key rotation* above.

*password* _NAME_
	Prompts for a password, or reads it from standard input, and prints a line for the *users* file of *haven-web*(5).

*init* [*-n*|*--node* _NODE_] [*--state-dir* _DIR_] [*--force*]
	Creates the node's persistent state in _DIR_ (default: _/var/lib/haven_). Run it once, before havend starts for the first time. A node
	without persistent state might have lost the record of its earlier votes and commitments, so it waits until the other nodes have
	readmitted it.

	*--force* replaces existing state, provided that no havend is using it. The data of the node's databases is kept, and is treated as
	data that existed before haven was set up.

*invite* [*--within* _DURATION_] [*-n*|*--node* _NODE_]
	Allows a new server to join the cluster. The command prints a *haven join* command line, with an address and a one-time token, to run
	on that server. It then waits for _DURATION_ (default: ten minutes; maximum: one hour). *-n* specifies the node name of the local
	server. If the cluster has no key yet, one is created.

	The server that runs the printed command receives the configuration, the files that it includes, and the key. Its host name must be the
	name of a configured node that is not currently in the cluster. Afterwards, *invite* prints the steps that remain on the local server.

*invite* _NODE_ [_ADDRESS_...]
	Invites only the specified node. If the node is not in the configuration, it is added with its addresses, one for each link. It is
	also appended to the node list of each group that may run on all nodes. The configuration is changed only after the node has joined.

	If *havend* is running on the local server, it reloads the configuration. The other nodes also need the new configuration file, and
	*invite* prints the command to run for each of them.

	To grow a two-node cluster with an arbiter to three nodes, *havend* must be stopped on both nodes. A three-node cluster has no arbiter,
	and the arbiter cannot be removed while the cluster is running. *invite* reports this before it begins.

*join* _ADDRESS_ [_WORD_]
	Run this command on the new server. It fetches the configuration and the key from the server on which *invite* is waiting, installs
	them, validates them as *check* does, and prints the next steps. _WORD_ is the one-time token; if it is omitted, it is read from
	standard input. An existing key, configuration, or persistent state from another cluster is saved as _FILE_.before-join. If there is
	any error, nothing is changed.

	The token can be used once, and five wrong tokens cancel the invitation. The token is never transmitted. Both sides prove that they know
	the token. They also agree on keys (X25519) that encrypt and authenticate the transfer, so a third party can neither read nor modify the
	data.

	The unprivileged program _haven-join_ listens only while an invitation is open. It listens on the first address of the inviting node,
	on the TCP port given by *port* in the configuration (default: 694). If that port is in use, haven-join chooses another port, which then
	appears in the printed command line. Firewalls must allow the new server to reach this port.

# QUORUM DISK

*disk* *init* _DEVICE_ [*-c*|*--config* _FILE_] [*--nodes* _NUMBER_] [*--force*]
	Formats _DEVICE_ as the area of this cluster's disk arbiter (see *haven.conf*(5)). _DEVICE_ is a block device that all nodes share, or
	a file on a shared file system. A file that does not exist is created. Run the command once, on one node, while havend is stopped on
	all nodes, because formatting erases the votes and commitments that nodes have recorded there.

	The area takes 64 KiB, plus 576 KiB per node. *--nodes* reserves room for more nodes than the configuration has, up to 16, so that
	nodes can be added while the cluster is running. Node numbers are never reused, so removing a node does not free its slot.

	The command refuses a device that is mounted, too small, or being written to by a node. It requires *--force* to overwrite a file
	system, a partition table, the area of a cluster, or any other content.

*disk* *show* _DEVICE_ [*--json*]
	Prints which cluster the area belongs to, and the last record that each node wrote. For each record, the output shows its type (election
	ballot or lease renewal), its election term, its number, its age, and the version of the replicated state that it contains.

*disk* *measure* _DEVICE_ [*-c*|*--config* _FILE_] [*--json*]
	Measures the latency of the device by writing and reading as the arbiter does, 200 times or for ten seconds. The test uses a separate
	block, so nodes can use the area at the same time.

	The command prints the median, the 99th percentile and the maximum. It reports whether the timing settings allow for this latency:
	*heartbeat* and *dead* in the *cluster* section, and *dead* in the *arbiter* section. If they do not, the command suggests values and
	exits with an error. Storage is slower while it fails over between paths than in normal operation, so disconnect one storage path during
	the measurement.

*disk* *clear* _DEVICE_ _NUMBER_ [*-c*|*--config* _FILE_]
	Removes the pending poison pills (see *agent = disk* in *haven.conf*(5)) for the node with that number, as shown by *disk show*. A
	pill becomes invalid once its target has rebooted, and the sender withdraws a pill that the target does not act on. Use this command if
	the sender failed before it could withdraw the pill. Do not run it while a node is sending a pill to that target.

# HELP

*help* [_COMMAND_]
	The same as *--help*.

# DURATIONS

A duration is a number followed by one of the units *us*, *ms*, *s*, *m*, *h* or *d*. Examples: 500ms, 90s, 1.5h.

# JSON

*status --json* prints one object. Its members are never renamed, but new members may be added.

```
{ version, revision, cluster, self, leader, term, document, promise, timing, timing_pending,
  speed:       { heartbeat_us, dead_us, held_us, chosen, least_us, could_us, without_us, cause, late_us, wall_us },
  quorum:      { held, code, arbiter, arbiter_code, strength, text, age_us, votes, needed, survives, stops },
  gate:        { state, text },
  unavailable: [{ name, text }],
  maintenance: { on, text, who, why },
  nodes:  [{ name, state, code, text, watchdog, power, self, config_differs, boot, core,
             links: [{ name, state, silent_us }] }],
  groups: [{ name, state, node, epoch, code, text, failed_on, failure, since_us, age_us,
             eligibility: [{ node, code }],
             resources: [{ name, kind, state, text }],
             checks:    [{ name, state, text, age_us }],
             everywhere: [{ node, state, since_us, age_us }] }],
  locks:   [{ name, node, token, waiting }],
  watches: [{ name, node, up, down, unknown, text }],
  alerts: { waiting, text },
  refused: [{ reason, count, last_from }] }
```

*version*, *revision*
	The release of the havend that responds, and its git revision, if known.

*state*
	For a node: *online*, *standby*, *offline* or *leaving*.

	For a link: *up*, *late*, *one-way-in* (this node receives from the peer, but the peer does not receive from this node),
	*one-way-out* (the reverse) or *down*.

	For a group: *started*, *starting*, *stopping*, *stopped*, *failed* or *blocked*.

	For *gate*, the eBPF lease filter of this node: *in-force*, *incomplete* (not attached to every interface), *impossible* or *off*.

*code*, *arbiter_code*
	A stable name for the cause that *text* describes, or empty if there is nothing to explain. Programs should compare codes, because
	messages change between releases. The document _events-and-metrics.md_ lists all codes.

*failure*
	The cause of the group's last failure on this node, if *failed_on* includes this node and the cause is known.

*timing_pending*
	True if the configuration has *heartbeat* and *dead* values that are not in effect yet.

*unavailable*
	The protections and features that are unavailable because this node lacked the necessary privileges when the haven-core process started.
	*text* gives the cause and the remedy; the names are listed under RUNNING IN A CONTAINER in *havend*(8).

*survives*, *stops*
	*survives* describes the failures that the quorum can tolerate. *stops* names the groups that would stop nevertheless, because no
	other node may run them. It is empty if there are no such groups.

*power*
	*off* if the node was fenced or is confirmed to be off, *fencing* while it is being fenced, and empty otherwise.

*silent_us*, *age_us*
	Elapsed times in microseconds, or -1 for never.

*since_us*
	For a group, the time at which it started on its current node, in microseconds since 1970. The value is 0 if the group is not running
	or the time is unknown.

*leader*, *node*, *epoch*
	Empty if there is none.

*everywhere*
	Present only for groups that run *everywhere*.

*drill*
	An object { since_us, age_us, outage_us, from, to }, present only for groups that have had a drill.

*locks*
	*node* is the node of the program that holds the lock. *waiting* names the nodes on which other programs are waiting for it.

*events --json* prints objects of the form { number, wall_us, kind, code, subject, text }. *number* is a sequence number per node.
*wall_us* is the time in microseconds since 1970. *code* is a stable name for what happened; it is absent from events that earlier releases
recorded. *subject* is a node, a group, or empty. With *--all*, the additional member *node* names the node that recorded the event.

# EXIT STATUS

*0*
	Success.

*1*
	Failure. A line on standard error gives the reason and what to do.

*2*
	Usage error.

*3*
	havend is not listening on the socket.

*run* and *lock* have additional exit statuses, which are described above.

# ENVIRONMENT

*HAVEN_SOCKET*
	Path of the control socket of havend.

*HAVEN_CONFIG*
	The configuration file to use instead of _/etc/haven/haven.conf_ when no _FILE_ is given. *check*, *prove*, *firewall*, *init*,
	*invite* and *disk* read this file, and *join* writes it. *havend* ignores the variable.

*NO_COLOR*
	If set and not empty, disables colored output on a terminal. Color is also disabled if *TERM* is dumb or unset.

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

Apply a new configuration, with an automatic rollback in case it locks you out:

```
haven check && haven reload --confirm 60s
haven status && haven confirm
```

# SEE ALSO

*haven.conf*(5), *haven-agents*(5), *haven-checks*(7), *haven-alerts*(7), *haven-director*(5), *havend*(8), *nft*(8)
