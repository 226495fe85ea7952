haven(8)

# NAME

haven - monitor and administer a haven high-availability cluster

# SYNOPSIS

*haven* [*-s* _SOCKET_] _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

*haven* queries and controls the cluster through the local *havend*(8), on any node. Some commands prepare a node or its configuration and
do not need the daemon. _concepts.md_ explains the terms, and _operations.md_ has procedures and examples. A _DURATION_ is written as in
*haven.conf*(5).

# OPTIONS

*-s*, *--socket* _SOCKET_
	Path of the control socket of havend. Default: *HAVEN_SOCKET*, or else _/run/haven/haven.sock_.

*-h*, *--help*
	Lists the commands. *haven* _COMMAND_ *--help* describes one command and gives examples.

*--version*
	Prints the version, without the git revision.

# STATUS AND HEALTH CHECKS

*status* [*--json*] [*--links*] [*-v*|*--verbose*]
	Prints the problems, the groups, the nodes and the quorum. Problems do not affect the exit status. *--verbose* adds the leader, the
	timing, the lease filter, and the details of each node, address and check even if nothing is wrong with them. *--links* shows the state
	of each heartbeat link in both directions.

*health* [*--json*] [*--timeout* _DURATION_]
	Prints a summary line and the problems of the whole cluster, as _problems.md_ describes. The exit status is that of a Nagios plugin.

	The command waits up to _DURATION_ (default: 8s) to see whether a new problem lasts.

	*--json* prints the members *health*, *problems*, *unconfirmed* and *problems_omitted* (see *haven-socket*(7)), and *error* if the list
	cannot be obtained. Output that does not go to a terminal has a broken bar for each vertical bar, which Nagios would take for
	performance data.

*watch* [*--json*]
	Displays the status and this node's directors continuously; *q* quits. If the output is not a terminal, it prints one line for each
	change. With *--json*, it prints the status object after each change and every second.

*wait* _CONDITION_ [*--timeout* _DURATION_]
	Waits until this node has quorum and _CONDITION_ is true, even while havend is not running yet. If _DURATION_ (default: 10m) expires,
	the command reports what is missing and exits with 1, or with 3 if havend is not running. With *--timeout 0*, the condition is tested
	once. The conditions are:

	- *group* _GROUP_ *started* [*on* _NODE_]: the group has started, on any node or on _NODE_.
	- *group* _GROUP_ *stopped*: the group is assigned to no node, and has finished stopping on all reachable nodes.
	- *node* _NODE_ *online*: the node is reachable and not in standby.
	- *node* _NODE_ *standby*: the node is in standby, and all groups have finished stopping there.
	- *node* _NODE_ *offline*: the node sends no heartbeats.
	- *quorum*: this node has quorum; nothing else is required.
	- *healthy*: *haven health* would exit with status 0.

*events* [_GROUP_|_NODE_] [*-f*|*--follow*] [*--json*] [*-n*|*--count* _NUMBER_]
	Prints the last 20 events of this node, or the last _NUMBER_ (at most 1000), optionally only those about one group or node. *-f*
	continues with new events, even across restarts of havend. See _events-and-metrics.md_.

*events* *-a*|*--all* [_GROUP_|_NODE_] [*--json*] [*-n*|*--count* _NUMBER_]
	Merges at most 200 events of all reachable nodes, sorted by the clock of the node that recorded each. Nodes that do not respond are
	listed on standard error.

*explain* _GROUP_
	Explains the group's placement, with each node's eligibility and capacity, and the constraints. Only the leader shows that a
	database's primary has exited on a node in the last 30 s, which makes *move* refuse that node.

*checks* [*--json*]
	Lists the checks of every group and of this node, and the watched services on each host, with their states and ages. It also shows each
	*ack*, *silence* or *disable* with its comment. If another node runs a *watch*, the age and message appear only for a failure.

	With *--json*, the array *others* lists the checks of the other nodes and their groups. Each element has the members *node*, *group*
	(null for a check of the node), *name*, *state*, *age_us* and *text* (only for a failure). The state is *unknown* if the node is offline.

*checks* *--try* _CHECK_ [*--json*]
	Runs a health check once and prints the result. _CHECK_ is written as described in *haven-checks*(7). havend need not be running. The
	exit status is 1 if the check fails.

*agents* [_AGENT_] [*--json*]
	Lists the resource agents on this machine, or describes one agent with its parameters, timeouts and intervals. havend need not be
	running.

*agents* *--try* _SECTION_ [*--yes*] [_FILE_]
	Runs an agent's start, monitor and stop actions twice each, and exits with 1 if the agent misbehaves. _SECTION_ is the text of an *ocf*
	section, or its name in _FILE_. A resource that is already running in the cluster is neither started nor stopped.

*lvs* [*--json*]
	Prints the tables of this node's directors (*haven-director*(5)): each real server's weight, connections and rates, or why it is not in
	use, and any differences from the kernel's table. A standby node shows what it has prepared. With a large table or nftables, the
	counters can be two seconds old (*read_ms_ago* in JSON).

*version*
	Prints the versions of the installed *haven* and the running *havend*, which differ after an installation until *haven restart*. A
	recorded git revision follows, with *-dirty* if the source had uncommitted changes.

# ACKNOWLEDGING AND SILENCING ALERTS

_WHAT_ selects incidents (*haven-alerts*(7)): those of a node, a group, a real server (@_ADDRESS_[:_PORT_]), a current problem code or the
whole cluster, or watched services as _WATCH_, _WATCH_:_SERVICE_, _WATCH_:_SERVICE_@_HOST_ or @_HOST_. These commands apply on all nodes,
and their effect survives restarts and failovers. The comment _TEXT_, here and in *haven maintenance*, is one line of at most 63 bytes.

*ack* _WHAT_ [_TEXT_]
	Suppresses alerts about the current failures of _WHAT_ until they have ended, and tells the recipients who acknowledged them.

*silence* _DURATION_ _WHAT_... [_TEXT_]
	Suppresses alerts about _WHAT_ for _DURATION_. A failure that still exists then is reported. The last argument is the comment if it
	contains a space.

*disable* _WHAT_ [_TEXT_]
	Suppresses alerts as *silence* does, but without a time limit.

*enable* _WHAT_
	Cancels a *disable*, *silence* or *ack* with exactly the same _WHAT_.

*test-alert* [_ALERT_]
	Sends a test notification from this node through each alert, or through _ALERT_, and prints the result. The notification has the type
	*problem* and the event kind *test*, and ignores *on*, *for* and *most*. Exits with 1 if a delivery fails; it is not retried.

# APPLICATIONS AND LOCKS

*active* _GROUP_
	Exits with 0 if the group is running on this node, 1 if it is not, 2 if there is no such group, and 3 if havend is not running. The
	command does not contact havend, so it answers even during a restart.

*run* [*-w*|*--wait*] [*--grace* _DURATION_] [*-u*|*--user* _USER_] [*-E*|*--conflict-exit-code* _NUMBER_] _GROUP_ *--* _COMMAND_...
	Runs _COMMAND_ only while the group is running on this node. See *haven-run*(8).

*lock* [_OPTION_...] _NAME_ *--* _COMMAND_...
	Runs _COMMAND_ while it holds the cluster-wide exclusive lock _NAME_. See *haven-run*(8).

*unlock* _NAME_
	Revokes a lock. Its holder is asked to exit, and then killed.

# MIRRORED FILES

*files* [*--json*] [*--accept-loss* _DIRECTORY_|*--force* _DIRECTORY_]
	Lists this node's quarantined files (*haven-mirror*(5)) and the LVM snapshots of diverged DRBD disks (*haven-databases*(5)).

	*--accept-loss* lets the group run with this node's outdated copy of _DIRECTORY_. For *--force*, see *MANUAL RECOVERY* in
	*haven-mirror*(5).

*files* *--receiver* _NAME_
	Prints the configuration file of the receiver _NAME_. See *haven-mirror*(8).

*mirror* *list*|*verify*|*wait*|*deleted*|*quarantined*|*restore*|*discard* [_PATH_...] [*--repair*] [*--timeout* _DURATION_] [*--since* _DURATION_] [*--quarantined*] [*--force*] [*--json*]
	Lists, verifies and restores mirrored files. See *COMMANDS* in *haven-mirror*(5).

# SWITCHOVER, FENCING AND MAINTENANCE

*move* _GROUP_ [_NODE_] [*--no-wait*] [*--accept-loss*] [*--force*]
	Moves the group, and the groups that must run with it, to _NODE_. Without _NODE_, the target is the node that the group would fail over
	to. The target must have enough free capacity. The group does not fail back from there until it fails, leaves that node, or you
	run *haven clear*. A move that has failed has no further effect, and the target of an earlier move is preferred again,
	unless the leader has changed meanwhile. A move that maintenance delays happens afterward.

	The commands *move*, *drill* and *standby* are refused if they would stop a running group, unless you give *--force*. That is the case
	if the target has a problem that would make the start fail, if it lacks a file of the setting *same*, or if the checks that run there
	have not passed within 5 s. They are also refused if the switchover would lose data; see _problems.md_. Even with *--force*, *move*
	does not accept a target that *haven status* shows as unable to take over. *standby* does, if no other node is left.

	The command waits until the group has started on the target and its checks have passed. If a resource fails there, or a check has not
	passed within *start-timeout*, the group returns and the command fails.
	With *--no-wait*, it returns as soon as the cluster has recorded the request.

	*--accept-loss* continues a database with the data on _NODE_ when its latest writes are only on unreachable nodes. It is refused if an
	available server has all writes. For promotable resources, see *haven-agents*(5).

*switchover*
	Another name for *move*.

*database* *status*|*pause*|*replay*|*resume*|*restart*|*rebuild*|*adopt* _GROUP_ [_NODE_] [*--accept-loss*] [*--force*] [*--json*]
	Pauses, restarts or rebuilds a PostgreSQL, MariaDB or MySQL server, or starts the group with restored data. See *haven-database*(8).

*volume* *verify*|*rebuild* _GROUP_ [_NODE_] [*--accept-loss*] [*--json*]
	Compares the two copies of a volume or a DRBD disk, or replaces the replica with a new copy. See *haven-volume*(8).

*drill* _GROUP_ [*-p*|*--port* _PORT_] [*--force*]
	Tests a failover; run it on the active node. It simulates a failure of the group, measures the outage, and moves the group back. Alerts
	are sent as for a real failure, and *haven status* shows the result of the last drill. After a real crash, the failure timeout adds to
	the outage.

	The test client connects to the group's first virtual IP, on _PORT_ or on the port of the first *tcp* or *tls* check, or else of
	another check of that address. Without a port, a refused connection counts as a response; if a firewall drops it, no outage is measured.

	If the other node cannot run the group, the drill moves it back at once, and clears the recorded failures. If a resource cannot be
	stopped, the drill names it. A drill is refused in maintenance mode, if no other node is eligible and free of recorded failures, or if
	the group has moved within the last 10 s.

*stop* _GROUP_ [*-w*|*--wait*] [*--timeout* _DURATION_]
	Stops the group and keeps it stopped, even across reboots, until you run *haven start*.

	The commands *stop*, *start*, *standby* and *online* return when the cluster has recorded the request or, with *--wait*, when it has
	taken effect. *--timeout* limits the wait (default: 10m), and implies *--wait*. The exit status is 1 if the time expires or an operator
	must act; the request stays in effect.

*start* _GROUP_ [*-w*|*--wait*] [*--timeout* _DURATION_]
	Allows a stopped group to run again. For a group that has failed, use *haven clear*.

*clear* _GROUP_
	Clears the group's recorded failures, after you have fixed their cause, and cancels an earlier *haven move*.

*standby* _NODE_ [*for* _DURATION_] [*-w*|*--wait*] [*--timeout* _DURATION_] [*--force*] [*--dry-run*]
	Moves all groups off the node, and keeps them off for _DURATION_ or until *haven online*. The node still votes.

	With *--wait*, the command returns when the groups have started on other nodes and their checks have passed. If one fails there, the
	command undoes the standby and fails. With *--force*, a group for which no other node is available stays stopped, and nothing is undone.
	The command also waits for the connections that the node keeps (*keep-connections* in *haven-groups*(5)), and shows their number.

	*--dry-run* prints where each group would go, and fails if the command would be refused. With *--json*, *stops* lists the groups that
	are the reason.

*online* _NODE_ [*-w*|*--wait*] [*--timeout* _DURATION_]
	Ends a standby. *--wait* waits for immediate failbacks to the node; for a delayed one, use *haven wait group* _GROUP_ *started on*
	_NODE_.

*fence* _NODE_ [*-y*, *--yes*]
	Makes the leader power off the node (*haven-fencing*(5)), and waits until it is confirmed to be off. The command asks for confirmation
	unless *--yes* is given. To fence the leader, run the command on another node.

*confirm-off* _NODE_ [*-y*, *--yes*]
	Tells the cluster that an unreachable node is powered off, so that its resources count as stopped until it sends heartbeats again. *If
	the node is still running, two nodes might write to the same data and destroy it.* The command is refused while heartbeats arrive from
	the node. An event records who gave the confirmation.

	Without a quorum, the command waits 5 s for a leader, and then records the confirmation on this node only, until the node is heard or
	havend restarts. When all missing nodes are confirmed, the remaining nodes become the only voters, and start the groups. *Start a
	missing node only when it can reach a remaining node*; see _operations.md_. The quorum cannot be forced on a node without a cluster
	state, or against an arbiter whose vote would complete the quorum.

*drain* _SERVER_
	Stops the directors of all nodes from sending new connections to a real server, which is an address with or without a port. Existing
	connections continue, and *haven lvs* shows how many remain.

*undrain* _SERVER_
	Cancels *haven drain*.

*maintenance* *on* [_DURATION_] [_TEXT_] | *off*
	Turns maintenance mode on or off for the whole cluster.

*maintenance* *group* _GROUP_|*node* _NODE_|*resource* _GROUP_ _RESOURCE_ *on* [_DURATION_] [_TEXT_] | *off*
	The same for one group, node or resource. See *haven-maintenance*(7).

# RELOAD AND RESTART

*edit* [_OPTION_...]
	Opens the configuration in an editor, and applies it. See *haven-apply*(8).

*apply* [*--dry-run*] [*--confirm* _DURATION_] [*--force*] [*--no-wait*] [*--replace-files*] [_FILE_ | *--restore* _VERSION_ | *--remove-node* _NODE_ | *--list*]
	Changes the configuration of all nodes. See *haven-apply*(8).

*copy* [*--dry-run*] [*-y*|*--yes*] [*--force*] [*--if-missing*] [_PATH_...]
	Makes the paths of the setting *same* on the other nodes equal to this node's. See *EQUAL FILES* in *haven-groups*(5).
	Also sends the files of compose projects and, without _PATH_, their images; see *haven-compose*(5).

*rotate-key*
	Replaces the cluster key on all nodes. See *haven-apply*(8).

*report* [_FILE_]
	Collects the configuration, status and logs of all nodes into an archive. See *haven-apply*(8).

*reload* [*--confirm* _DURATION_]
	Reloads the configuration and the key file. Nothing changes if the file has an error, or a change that is impossible while the cluster
	runs.

	If a resource is changed, added, removed or reordered, haven restarts the resources after it in the group, so add a new resource at the
	end. An unchanged virtual IP stays up, and a changed one does not restart databases, mirrors or load balancers. A change of a timeout,
	an interval or a reloadable OCF parameter restarts nothing.

	Groups on the same node that name the changed group in *after* are stopped for the change, unless only virtual IPs have changed. They
	fail if the changed group fails to start again.

	If such a group fails to stop, the change is postponed, and the other dependent groups start again. The changed group keeps its old
	configuration meanwhile, and is marked as failed instead of restarted if a resource fails.

	With *--confirm*, the previous configuration is restored automatically unless you run *haven confirm* within _DURATION_. Changes to an
	ldirectord file are not undone.

*confirm*
	Keeps the configuration of a *reload* or *apply* with *--confirm*.

*restart*
	Replaces the running havend with the installed one. Resources keep running and no group moves. See _upgrading.md_.

	The command first tests whether the new havend could take over, and otherwise changes nothing. It refuses, for example, if:

	- the new havend cannot use the configuration, an ldirectord file or the present state, or the state directory is not writable;
	- a group that runs on this node is missing from the configuration, or a database has been renamed;
	- this node needs etcd's vote for its quorum, but etcd's storage is full.

*detach*
	Stops havend on this node and leaves its groups running, without monitoring or failover. See *haven-maintenance*(7).

*restart* _GROUP_ _RESOURCE_
	Restarts one resource, and waits until the group is running again. Run the command on the active node. _RESOURCE_ is as in
	*haven-maintenance*(7). For a database server, see *haven-database*(8).

	haven also restarts the resources after _RESOURCE_, the groups on this node that name _GROUP_ in *after*, and all groups that name it in
	*restart-with*. Virtual IPs stay up. The restart does not count toward the group's *restart* limit. The command is refused if a resource
	that it would stop is in maintenance. Failures are handled as usual.

## Nodes, addresses and keys

_operations.md_ has the procedures. A new list of nodes takes effect for the quorum when all nodes in it are online and have the same
configuration; *haven events* shows this. A reload can change the heartbeat links of a node only if at least one working link stays
unchanged.

# VALIDATING AND IMPORTING A CONFIGURATION

*check* [*--print* [*--secrets*]] [_FILE_]
	Validates a configuration, and the ldirectord, key and password files that you can read. _FILE_ defaults to _/etc/haven/haven.conf_, and
	*-* means standard input.

	For a valid configuration, the command prints a summary, and warns about likely mistakes. Lines that begin with *on this machine* list
	the addresses, interfaces, units and files that are missing here. On a node, it also pings the targets of *arbiter ping*.

	*--print* prints the complete configuration with all defaults. Passwords are masked, unless you add *--secrets*. If you use the output
	as a configuration, its explicit *heartbeat* and *dead* turn off automatic tuning unless it also has *profile = auto*.

*check* *--validate-agents* [*-n*|*--node* _NODE_] [_FILE_]
	Also runs *validate-all* for each *ocf* resource that this node may run, and exits with 1 if an agent rejects its parameters or is
	missing. Requires root. See *haven-agents*(5).

*check* *--against-running* [*-n*|*--node* _NODE_] [_FILE_]
	Verifies, before a migration from another program, that this machine already has the addresses, prefix lengths, interfaces and IPVS
	table of the groups that haven would run here. It also lists the addresses that no group has. The exit status is 1 if there is a
	difference. Nothing is changed, and havend need not be running.

*prove* [*--json*] [_FILE_]
	Simulates the failure of each node, and of each pair of nodes in each order that matters, in a healthy cluster whose arbiter does not
	fail. One line for each case shows where the groups run, the capacity in use, and which groups stop and why, including dependent groups.
	For *exclusive = data*, it says what proves that the failed node has stopped, and whether an operator must confirm it.

	In JSON, a group with *everywhere = yes* lists its nodes in *instances*, and a replicated group its other online nodes in *replicas*.

	The exit status is 1 if a group cannot run on any node, either in the healthy cluster or after the failure of a single node.

*import* *keepalived* _NODE_=_FILE_... [*-o*|*--output* _NEW_]
	Converts the keepalived configuration of each node, whose host name is _NODE_, and writes a _haven.conf_ to standard output or to the
	new file _NEW_. A file can have at most 2048 VRRP instances. See _from-keepalived.md_.

	Every import has the same output. _migrating.md_ describes its report and exit status; the status is also 1 if a file cannot be read.

*import* *heartbeat* [_DIR_] [*-o*|*--output* _NEW_]
	Converts _ha.cf_ and _haresources_ in _DIR_ (default: _/etc/ha.d_) from Linux-HA Heartbeat. Run the command on a Heartbeat node, because
	the files lack that node's addresses.

*import* *mon* _FILE_ [*-o*|*--output* _NEW_]
	Converts the hosts, services, periods and alerts in _mon.cf_ to *watch* and *alert* sections. If the file defines macros, haven first
	expands them with *m4*(1). Macros that run other programs are disabled.

*import* *ldirectord* _FILE_... [*-o*|*--output* _NEW_]
	Converts the virtual services of ldirectord to the syntax of *haven-director*(5).

*import* *pacemaker* _FILE_ [_COROSYNC_] [_NAME.res_...] [_sbd_] [_ha.cf_] [*-o*|*--output* _NEW_]
	Converts Pacemaker resources, groups, clones, constraints and fence devices, with at most 2048 top-level resources. _FILE_ is the CIB.
	_corosync.conf_, DRBD's files and _sbd_ default to those of this machine.

	Passwords are not copied. Other secrets are written only with *-o*, to a file with mode 600. See _from-pacemaker.md_.

# SETTING UP NODES

*firewall* [*-n*|*--node* _NODE_] [*--remove*] [_FILE_]
	Prints *nft*(8) rules with which only cluster nodes can send heartbeats to this node's link addresses, ping them, or connect to them for
	mirrors, volumes, DRBD or *haven apply*. The multicast and broadcast addresses of heartbeats are protected too. No other traffic is
	affected, nor is the port of a mirror with *receivers* or *check-from*.

	Loading the rules replaces the table *inet haven*, and *--remove* prints the commands that delete it. The rules cannot override a drop
	in another table.

*firewall* *--open* _FIREWALL_ [_FILE_]
	Prints what makes an existing firewall admit the nodes to the ports of heartbeats, *haven invite*, *haven apply* and replication.
	_FIREWALL_ is *nftables*, for rules in the chain *inet filter input*, or *iptables*, *ufw* or *firewalld*, for shell commands. Those for
	firewalld change all active zones. The output is the same on all nodes. The ports that clients use are not included.

*keygen* [*--if-missing*] [_FILE_]
	Writes a new random cluster key to _FILE_ (default: _/etc/haven/key_), readable only by root. An existing key is never overwritten. With
	*--if-missing*, an existing valid key is not an error.

*keygen* *--rotate* [_FILE_]
	Performs the next of three steps of a manual key rotation. After each step, copy the file to every node and run *haven reload* there.
	Two nodes can communicate as long as they have one key in common. A witness follows by itself if it is online between the steps.

	. A new key is added as the second line. Both keys are accepted.
	. The lines are swapped, so the nodes send with the new key.
	. The old key is deleted. With *arbiter disk*, all nodes must first have been up for a second, to rewrite their records with the new
	  key.

*keygen* *--witness* _FILE_
	Writes the voting key for the witness of this node's cluster to the new file _FILE_. See *WITNESS* in *havend*(8).

*password* [*--read-only*] _NAME_
	Reads a password, and prints a line with _NAME_ and its hash for the dashboard's *users* file (*haven-web*(5)). A *--read-only* user
	cannot give commands.

*token* [*--read-only*] _NAME_
	Generates a token for the HTTP API, shows it once on standard error, and prints its line for the same file.

*init* [*-n*|*--node* _NODE_] [*--state-dir* _DIR_] [*--force*|*--if-missing*]
	Creates the node's persistent state in _DIR_ (default: _/var/lib/haven_), before the first start of havend. A node without it has no
	vote until the other nodes readmit it. With *--if-missing*, existing state is not an error.

	*--force* overwrites the state, unless havend is using it. A database's files stay, but are treated as at the *First start* in
	*haven-databases*(5).

*setup* _NODE_ [_UNIT_...] [*--witness*] [*--print*|*--config* _FILE_] [*--drill*] [*--yes*]
	Turns this running server into a pair. *--address*, *--own-address*, *--node-address*, *--witness-address*, *--name*, *--check*,
	*--mail* and *--mail-server* answer its questions in advance. See *haven-setup*(8).

*invite* [*--within* _DURATION_] [*-n*|*--node* _NODE_]
	Prints a *haven join* command with a one-time token, and waits for a new server to run it, for at most _DURATION_ (default: ten minutes;
	maximum: one hour). *-n* names the local node. If there is no cluster key yet, the command creates one.

	The new server receives the configuration file, all included files, and the key. Its host name must match a *node* section that is not
	an active member.

*invite* _NODE_ [_ADDRESS_...]
	Invites only the specified node. If the configuration has no section for the node, haven adds one with the given addresses, one for each
	heartbeat link. haven also appends the node to the *nodes* setting of each group that lists all existing nodes. The configuration is
	changed only after the node has joined. The command then runs *haven apply* if havend is running. If that fails, it reloads this node,
	and prints the commands for the others.

	For a pair with an arbiter, see "Adding a node" in _operations.md_.

*invite* [_NODE_ [_ADDRESS_...]] *--witness*
	Invites the machine that the section *arbiter witness* names. With _NODE_, invites that node first. On the witness, *haven join* stores
	a voting key as _/etc/haven/CLUSTER.key_, adds the cluster to _witness.conf_, and enables and restarts *haven-witness.service*. It refuses
	to replace another key, unless *haven setup* has invited it and no node uses that key.

*join* [*-y*|*--yes*] _ADDRESS_ [_WORD_]
	Fetches the configuration and the key from the inviting server, validates and installs them, and prints the next steps. The token _WORD_
	is read from standard input if it is omitted. Files of another cluster are kept with the suffix .before-join. If there is any error,
	neither the configuration nor the key is changed. The command first provides the needs of the services; see *PREPARING A NEW NODE*.
	Install the same release on both servers.

	The token can be used once, and five wrong tokens cancel the invitation. Each server proves that it knows the token without sending it,
	and the transfer is encrypted and authenticated with X25519 session keys. With an invitation by *haven setup*, the same address can use
	the token until it has joined or the ten minutes have passed, and the command also starts havend.

	While the invitation is open, the unprivileged _haven-join_ listens on the node's first address, on the TCP port with the number of the
	heartbeat port. If that port is in use, the printed command has another.

# PREPARING A NEW NODE

If both servers run systemd, *haven join* lists what the new one lacks for the groups, and asks once. *--yes* confirms without a terminal.
The needs come from the configuration and from the inventory of the services (_inventory.md_), so these should be running on the inviting
node. The command can be interrupted and repeated. It makes these changes:

Accounts
	The users and groups of the services, and the owners of their files, are created with the same IDs and without passwords. If an ID is in
	use, the new account gets another. If a volume, a file system or a mirror replicates the ID, the other account and its files get a new ID instead,
	which fails while that account has processes.

Packages
	apt installs the packages of the services and the resources, and the libraries and tools that were installed manually on the inviting
	node. No package is removed, and no unit is started. The command fails if a service's own package is unavailable, and names any other.
	The output is in _/var/log/haven-packages.log_. The inviting node's locales are generated.

Units
	The units of the groups are stopped and disabled. Another new unit stays enabled only if it is enabled on the inviting node. A unit
	outside the groups that a service connects to is started, and so is Docker for a compose project.

Files
	The services' configuration, the paths of *same*, unit files, local certificate authorities, and programs that no package has are
	copied. A path in _/etc_ becomes equal to the inviting node's, and replaced files go to a new directory in _/var/backups/haven-join_.
	A mail server also gets _/etc/mailname_ and _/etc/aliases_. Elsewhere, no file is replaced. Missing directories are
	created. The contents of replicated directories are not copied, and neither are the files of the machine, such as its network
	configuration, firewall rules, host keys and _/etc/hosts_.

	Access control lists are translated by name. If one names a user or group that this machine lacks, the path is not changed and the
	command fails; create the account, and repeat the command. The temporary files that *haven copy* ignores are left out.

Ports
	If nftables, iptables, ufw or firewalld drops packets by default, haven's ports are opened as with *haven firewall --open*. The rules
	for nftables are also added to _/etc/nftables.conf_, if the unit *nftables* is enabled. Those for iptables are added to
	_/etc/iptables/rules.v4_ and _rules.v6_. No other line of these files changes. A witness opens its port with *--yes*, and for
	*haven setup*.

# GOING BACK TO ONE SERVER

*teardown* [*-y*|*--yes*] [*--force*] [*--if-last*]
	Ends the cluster, and leaves the services on the node on which the command runs. The command moves all groups there, and copies the
	volumes back to that node's own disks, which restarts their services. It then stops havend on all reachable nodes, adds the
	virtual IPs until the next boot, and starts the services. If the command is interrupted, repeat it.

	The units are enabled and started as they were before *haven setup*. Any other unit of a group is enabled and started, and compose
	projects get their own restart policies back. Resources without a unit, such as a *process* or a *director*, stop.
	The command refuses a *drbd*, *filesystem* or *gluster* section.

	The databases lose haven's accounts, slots, files and binary logs. On the other nodes, each database's directory is renamed, so that no
	server starts on outdated data. The configuration, the key, the state and the quarantines of mirrors are renamed too. All these names
	end with .before-teardown. The backing stores of volumes and haven's firewall rules are deleted.

	The node needs a quorum. *--force* accepts this node's data for a group that is stopped or in maintenance, and a node that is offline in
	a cluster with a weak arbiter. It also allows a move that loses data.

	With *--if-last*, the command does nothing unless *haven setup* has made the pair, this node runs all groups, and the other nodes are
	offline. The removal of haven's package uses this option.

# QUORUM DISK

*disk* *init* _DEVICE_ [*-c*|*--config* _FILE_] [*--nodes* _NUMBER_] [*--force*]
	Formats a shared block device, or a file on a shared file system, for *arbiter disk* (*haven-arbiters*(5)). To format the disk of a
	running cluster again, first stop havend on all nodes.

	haven uses 64 KiB of the device, plus one slot of 576 KiB per node. *--nodes* reserves slots for up to 16 nodes, so that you can add
	nodes without stopping the cluster. The slot of a removed node is not reused.

	A device that is mounted, too small or in use by a node is refused. One that contains any data requires *--force*.

*disk* *show* _DEVICE_ [*--json*]
	Prints the cluster to which _DEVICE_ belongs, and the last record of each node: its type, age, sequence number, term, and version of the
	cluster state. See _internals/protocol-arbiters.md_.

*disk* *measure* _DEVICE_ [*-c*|*--config* _FILE_] [*--json*]
	Measures the device's latency on a spare block, for 200 rounds or ten seconds, while the cluster can keep running. If the device is too
	slow for the configured timing, the command suggests other values and fails.

*disk* *clear* _DEVICE_ _NUMBER_ [*-c*|*--config* _FILE_]
	Removes the poison pills for the node with the _NUMBER_ that *haven disk show* lists; see *haven-fencing*(5). This is needed only if the
	sender failed before it could remove a pill that its target has not taken. Do not run the command while a node is trying to fence the
	target.

# HELP

*help* [_COMMAND_]
	The same as *--help*.

# JSON

Every command accepts *--json*. *haven-socket*(7) describes the status and event objects, and *haven-scripts*(7) the other output.

# EXIT STATUS

*0*
	Success.

*1*
	Failure. A line on standard error gives the reason and what to do.

*2*
	Usage error.

*3*
	havend is not listening on the socket.

*health*, *active*, *run* and *lock* have their own exit statuses.

# ENVIRONMENT

*HAVEN_SOCKET*
	The default for *-s*.

*HAVEN_CONFIG*
	The default configuration file of *check*, *prove*, *firewall*, *init*, *invite*, *join* and *disk*. *havend* ignores the variable.

*NO_COLOR*
	If set and not empty, disables colored output on a terminal. Color is also disabled if *TERM* is dumb or unset.

# FILES

_/usr/share/doc/haven_
	The documentation directory, with the files that the manual pages name, such as _problems.md_. _README.md_ is its index. After
	*make install*, the directory is _/usr/local/share/doc/haven_.

# SEE ALSO

*haven.conf*(5), *haven-agents*(5), *haven-checks*(7), *haven-alerts*(7), *haven-database*(8), *haven-director*(5), *haven-fencing*(5),
*haven-maintenance*(7), *haven-run*(8), *haven-scripts*(7), *haven-setup*(8), *haven-socket*(7), *havend*(8), *nft*(8)
