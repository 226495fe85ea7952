haven(8)

# NAME

haven - look at and operate a haven cluster

# SYNOPSIS

*haven* [*-s* _SOCKET_] _COMMAND_ [_ARGUMENT_...]

# DESCRIPTION

*haven* asks the *havend*(8) of this machine what is and why, and gives it orders. Any node of the cluster may be
asked and may take an order. Some commands prepare a node or its configuration and need no daemon.

# OPTIONS

*-s*, *--socket* _SOCKET_
	Where havend listens, to 32 clients at once. Default: the environment variable *HAVEN_SOCKET*, or else
	_/run/haven/haven.sock_.

*-h*, *--help*
	Lists the commands. *haven* _COMMAND_ *--help* says more on one of them and gives examples.

*--version*
	Prints the version, without the git revision.

# LOOKING

*status* [*--json*] [*--links*]
	The cluster at a glance: who leads, whether there is a quorum and what it promises, every node and every
	group, and since when it is there. What is not well says why, and names the command that cures it. While maintenance
	is on, who wanted it, and why. With *--links*, which way each link works: who hears whom. With *--json*, for
	programs; see *JSON*.

*watch*
	The same, live, and with it what this node's directors do (*lvs*). *q* ends it. When its output is no terminal, it
	prints one line for each change instead.

*events* [_GROUP_|_NODE_] [*-f*|*--follow*] [*--json*] [*-n*|*--count* _NUMBER_]
	What happened, when, and why: the last 20 events of this node, or the last _NUMBER_ (1000 at most); with a name, those
	about that group or node. With
	*-f*, and all that follow, over restarts of havend. With *--json*, one object a line. *timing*: the cluster has changed *heartbeat* and *dead* by
	itself. *held*: work of haven's own kept heartbeats waiting for a quarter of the lease. After *disk-down* a node cannot
	write its state, for the disk is full, read-only or broken: it has no vote and leads nobody until *disk-up*.

*events* *-a*|*--all* [_GROUP_|_NODE_] [*--json*] [*-n*|*--count* _NUMBER_]
	The events of all nodes that can be reached, as one timeline, by the clocks of the nodes: each with the node that
	wrote it. 200 at most. Nodes that do not answer are named on standard error: those that are off, and those of a
	release that cannot tell its events to others.

*explain* _GROUP_
	Why the group is where it is, or nowhere: what each of its nodes is to it and has room for, and which groups it
	goes with, keeps apart from or waits for.

*checks* [*--json*]
	Every check of every group, its state and how old that is, then those of this node itself, then every service of
	every host that is watched, with what keeps it from being told, and what people said. *unknown* is a state of its
	own: nothing has been measured yet. What another node runs is known here by its failures.

*checks* *--try* _CHECK_ [*--json*]
	Looks once, by a check as *haven-checks*(7) describes it, and says what it saw; havend need not run. Exit status 1:
	it does not work. Example: haven checks --try 'http { url = http://10.0.0.111/ }'

*agents* [_AGENT_] [*--json*]
	The resource agents of this machine, or what one of them does, its parameters and times; havend need not run.

*agents* *--try* _SECTION_ [*--yes*] [_FILE_]
	Starts, looks at and stops what an *ocf* section describes, twice each, to see whether the agent does what a cluster
	relies on (*haven-agents*(5)). _SECTION_ is such a section, or the name of one in _FILE_. What runs already, here or in
	the cluster, is left alone. Exit status 1: it does not. Example: haven agents --try 'ocf web { agent = heartbeat:nginx }'

*lvs* [*--json*]
	The tables of this node's directors, see *haven-director*(5): each virtual service, its servers with their weights,
	connections and rates, why a server is not used, and where the kernel's table is not as it is wanted; on a node that
	may take over, what its kernel has ready. Of large tables, and those in nftables, counters are up to two seconds old;
	*read_ms_ago* says it with *--json*.

*version*
	Prints the version of the installed *haven* and of the *havend* that is running on this node, each with its git revision if
	the build knew it. The revision ends in *-dirty* if the source had uncommitted changes. The two versions differ between the
	installation of a release and *haven restart*; this command and *status* then report the difference.

# FAILURES

_WHAT_ is something watched (*haven.conf*(5), *watch*): _WATCH_, _WATCH_:_SERVICE_, _WATCH_:_SERVICE_@_HOST_ or @_HOST_. What
is said to one node all know, and it outlives restarts and takeovers. A _TEXT_, here and of *maintenance*, is a line of 63
bytes at most; letters beyond ASCII take two to four.

*ack* _WHAT_ [_TEXT_]
	Somebody takes care of it: its failures are told no more until they are over. Whoever was told of them is told
	that, and by whom.

*silence* _DURATION_ _WHAT_... [_TEXT_]
	For planned work: what fails meanwhile is told to nobody, and told when the time is over, if it still fails. A last
	word with a blank in it is the reason.

*disable* _WHAT_ [_TEXT_]
	As *silence*, without an end.

*enable* _WHAT_
	Ends what *disable*, *silence* and *ack* began for just this.

# APPLICATIONS

*active* _GROUP_
	Whether the group runs on this node: exit status 0 yes, 1 no, 3 no, for havend does not run here. Prints nothing, asks
	nobody and answers at once, also while havend is being replaced. For timers and scripts, and for units of systemd:
	*ExecCondition=haven active shop*. A name that is no group's is told, with status 2.

*run* [*-w*|*--wait*] [*--grace* _DURATION_] _GROUP_ *--* _COMMAND_...
	Runs _COMMAND_ only while the group runs on this node. Before the group leaves in good order (*move*, *standby*, a stop
	of havend), _COMMAND_ and what it has started get SIGTERM, after _DURATION_ (10s) SIGKILL, and the group waits for that:
	so no other node begins before this one has ended. When this node loses its right to the group (it is cut off, or
	stands still), they are killed before another node may have it. What _COMMAND_ leaves running ends with it. With
	*--wait*, waits until the group is here. For root; to run as somebody else: haven run shop -- runuser -u www-data --
	php worker.php

	In the environment: *HAVEN_GROUP*, *HAVEN_EPOCH* as the processes of a group have it, and *HAVEN_TOKEN*, the same as
	one number, which is higher with each new owner. Exit status: that of _COMMAND_, 128 + its signal; *124* the group has
	left; *125* not run, the group is not here; *126* _COMMAND_ cannot be run; *127* it is not there.

*lock* [*-w*|*--wait* _SECONDS_] [*--grace* _DURATION_] _NAME_ *--* _COMMAND_...
	Takes the lock _NAME_, which one has in the whole cluster, runs _COMMAND_, and gives it back when that has ended. No file
	knows _NAME_ (up to 30 letters, digits, '.', '_', '-'): who asks first has it, on whichever node; those who wait get it in
	the order of the nodes. If another has it _COMMAND_ is not run; *--wait* waits for it, so many seconds, or _5m_, _2h_. What
	is said of *run* is true of _COMMAND_ here too: when the lock is taken away, or this node leaves, it gets SIGTERM, after
	_DURATION_ SIGKILL; when this node is cut off or stands still, it is killed before another may have the lock.

	In the environment: *HAVEN_LOCK*, and *HAVEN_TOKEN*, which is higher with each holder: what is written to should refuse a
	lower one than it has seen. Exit statuses are those of *run*; *125* also says that another has it. For root, the
	*operators* and the *lockers* of *haven.conf*(5). *status* lists locks, *events* tells who had them.

*files* [*--json*] [*--accept-loss* _DIRECTORY_|*--force* _DIRECTORY_]
	Lists the files of mirrored directories that are kept aside on this node: changed here while another node was the owner, or
	not told by a former owner before it failed. With *--accept-loss* the group goes on with the files of this node although newer
	ones are lost; *--force* says that the directory is on a new disk, which is to be filled. See *haven-mirror*(5). Snapshots of
	disks that DRBD copies are listed, too: *haven-databases*(5).

*files* *--receiver* _NAME_
	Prints the file by which the server _NAME_, which is no node of the cluster, has mirrored directories: *haven-mirror*(8).

*unlock* _NAME_
	Takes a lock away: the program that has it is told to end, and killed if it does not; then the next one gets it.

# OPERATING

*move* _GROUP_ [_NODE_] [*--no-wait*] [*--accept-loss*]
	Moves the group, and those that go with it, to _NODE_, or to the node that it would go to if its owner failed, and
	waits until it is started there, or says why it will not be. A node that has no room for it is refused. The
	wish lasts until the next failure or until *clear*; it leaves no constraint behind. With *--no-wait*, returns
	as soon as the cluster knows the wish. *--accept-loss* is for a database whose newest writes are on nodes that
	cannot be reached (*haven-databases*(5)): it goes on with what _NODE_ has. Refused while a copy that has all serves.

*drill* _GROUP_ [*-p*|*--port* _PORT_]
	Tries a failover: on the node that runs the group, makes it fail on purpose, measures how long a client has no answer
	until another node serves it, and brings it back. *status* shows when that was last tried, between which nodes, and with
	which result. It is refused, and nothing is touched, while no other node may take the group, during maintenance, and
	within 10 s after the group has moved. Alerts go out as for a failure. The client opens TCP connections to the group's
	first address, at _PORT_ or that of its first *tcp* or *tls* check; without either, any answer of the node counts. A node
	that dies silently is missed only after *dead*, which is not in the measured time.

*stop* _GROUP_
	Stops the group and keeps it stopped, over reboots too, until *start*.

*start* _GROUP_
	Lets a stopped group run again.

*clear* _GROUP_
	Forgets on which nodes the group has failed and where *move* wanted it, once the cause is mended.

*standby* _NODE_ [*for* _DURATION_]
	Moves all groups off the node and keeps it empty; it stays a voter. With a duration it comes back by itself,
	otherwise with *online*.

*online* _NODE_
	Lets a standby node run groups again.

*fence* _NODE_ [*-y*, *--yes*]
	Has the leader switch off the node's power through its fence devices (*fence* in *haven.conf*(5)) and waits until a
	status query says off. Asks before, unless *--yes* is given. What the node held then starts elsewhere.

*confirm-off* _NODE_ [*-y*, *--yes*]
	Says that a silent node is off, after somebody has looked: what it may have held is free, until the node is heard
	again. A node that is heard is refused. Who said so is among the events.

*drain* _SERVER_
	A real server, by its address, with or without a port, gets no new connections from this node's directors, wherever
	it stands; what it has begun it may end, and *haven lvs* shows what is left. It lasts until *undrain*, or a reboot of
	this node. The other nodes hear nothing of it: type it there, too, for when they take over.

*undrain* _SERVER_
	Ends it.

*maintenance* *on* [_DURATION_] [_TEXT_] | *off*
	While maintenance is on, nothing is started, stopped or moved on any node, whatever happens. With a duration
	it ends by itself. _TEXT_ and who ordered it are shown in the status of every node, and an event tells both.

*reload* [*--confirm* _DURATION_]
	Reads the configuration again. A file with mistakes changes nothing; what is equal goes on untouched. With
	*--confirm* the old configuration returns by itself unless *confirm* comes in time; ldirectord's files stay as they are now. *heartbeat* and *dead* change
	once all nodes have reloaded; what cannot change while the cluster runs is refused.

	To add a node, give it the file and the key, start *havend* there, without *haven init*, and reload on the
	others, in any order. To take one out, stop *havend* there, and reload without it on the others. Votes change
	once all who stay are online and have the same file; the events say so. At least two nodes must stay. With the
	arbiter disk, there must be room for them (*haven disk init --nodes*); with arbiter fence, nodes change only
	while all are stopped.

	To change a node's own address, or the cables by which nodes hear each other, change one link at a time: give the machine its new
	address beside the old one, write the new one into the file, and reload on all nodes. Meanwhile they hear each other
	by another link, and a file that leaves none is refused. Where there is only one, give each machine a further address first, behind
	the first in *address* of every node, and reload on all; take these out again in the end, in the same way. What runs stays where it is.

	The key file is read again each time. To change the key while all runs, type *keygen --rotate* on one node, copy the
	file to every other, and reload everywhere; three times. By hand, that is: the new key as a second line, so that both are
	accepted; then the two lines change places, and the new one seals; then the old line goes. A node is heard as long as
	it has a key in common with the other, also when it got the new one first. A witness reads its key files when it starts: restart it before the second step, before the third
	and after it; nobody misses it meanwhile. With the arbiter disk, the third step wants all nodes up for a second
	after the second one: each seals anew what it has on the disk.

*confirm*
	Keeps what *reload --confirm* took over.

*restart*
	Replaces this node's havend by the one that is installed now, or by itself, while all it runs goes on and
	nothing moves; see *UPGRADING* in *havend*(8). The new one is tried first: where it cannot go on from here
	(its configuration, the node's state, the ledger of the running one; a group that runs here and is no longer in the
	file; a database by another name; a wrong file of ldirectord's; a full etcd while the other node is away), *restart* says why
	and changes nothing.

# PREPARING

*check* [*--print* [*--secrets*]] [_FILE_]
	Reads a configuration, by default _/etc/haven/haven.conf_, or standard input for *-*, and reports every mistake as _FILE_:_LINE_, what is
	wrong, and what would be right, those of the files of ldirectord that its directors follow too, and of the key and the
	files with passwords that it names, as far as they may be read. Of a good one it says in words what its groups and
	watches do, what becomes of connections through its directors, and what may have been meant otherwise. With
	*--print* it prints the configuration in full, with every default, and three asterisks for each password and what may
	be one: to be shown to others. With *--secrets*, too, it prints a file that can be read back; that
	names *heartbeat* and *dead*, so they stay as they are unless it has *profile = auto*. Lines on standard error
	that begin with *on this machine* name what the file wants and this machine lacks now: addresses, interfaces, units, files.

*check* *--against-running* [*-n*|*--node* _NODE_] [_FILE_]
	Compares the file with what this machine has now, by whichever program, such as keepalived, heartbeat or ldirectord: whether
	each group is where haven would have it, with the same addresses, prefixes and interfaces, and the same table of IPVS; and
	which addresses here are in no group. Exit status 1: something differs. Nothing is changed, and havend need not run.

*prove* [*--json*] [_FILE_]
	Plays every failure of one node, and of two one after the other, by the rules that havend places by, from the state
	in which all is well: a line for each says which node then runs each group, how much of its capacity each node
	then carries, which groups stop, and why. Where it matters who fails first, there is a line for either order.
	Of what has data, it says what has to be certain before another node may write it, and whether that takes a person.
	Strong arbiters are taken to be there. The exit status is 1 if the failure of a single node, or none, leaves a
	group without a node.

*import* *keepalived* _NODE_=_FILE_... [*-o*|*--output* _NEW_]
	Prints a _haven.conf_ that does what another program's files say, or writes it into _NEW_, which must not be there yet.
	keepalived has a file for each node: all are named, each with the host name of its node; their priorities give the order.
	What became something else, what is not carried over and why, and what is left to write is told on standard
	error, with file and line. Addresses of nodes that the files lack are taken from _/etc/hosts_ and this machine's
	interfaces; where they are not known either, *haven check* points at the place. Exit status 1: something is left to write,
	or a file could not be read. Passwords of the other program are not taken. See _docs/from-keepalived.md_.

*import* *heartbeat* [_DIR_] [*-o*|*--output* _NEW_]
	The same of _ha.cf_ and _haresources_ in _DIR_, by default _/etc/ha.d_. Best on one of the nodes, for the files do not name its
	own addresses.

*import* *mon* _FILE_ [*-o*|*--output* _NEW_]
	Hosts, services, periods and alerts of _mon.cf_ as *watch* and *alert* sections. A file that defines macros goes through
	*m4*(1) first, which may run no programs there.

*import* *ldirectord* _FILE_... [*-o*|*--output* _NEW_]
	Virtual services of ldirectord in the words of *haven-director*(5).

*import* *pacemaker* _FILE_ [_COROSYNC_] [_NAME.res_...] [*-o*|*--output* _NEW_]
	Resources, groups, clones, constraints and fence devices of a _cib.xml_, of what *crm configure show* prints, or of a script
	of *crm configure* commands. Agents stay agents: *haven-agents*(5); but a disk of DRBD becomes a *drbd* section of the group that
	uses it. Where the nodes are says their _corosync.conf_, and which disk it is DRBD's _NAME.res_: this machine's, unless others are named.

*firewall* [*-n*|*--node* _NODE_] [*--remove*] [_FILE_]
	Prints rules for *nft*(8) that let only the cluster's nodes reach the heartbeat on this node's link addresses, its
	multicast groups and broadcast addresses among them, ping them, and ask for mirrored files. They live in a table of their own, *inet haven*,
	which is replaced as a whole, so that loading them again is safe; no other traffic is touched. Where another
	table drops what comes to the heartbeat's port, it must be opened there: nftables lets one table not overrule
	another's drop. With *--remove*, prints what takes the table away.

*keygen* [_FILE_]
	Writes a new random key, by default to _/etc/haven/key_, readable by root alone. A key that is there is never
	overwritten. Every node needs the same one.

*keygen* *--rotate* [_FILE_]
	Takes the next of the three steps to a new key, while all runs: the new one is accepted too; it seals, and the old one
	is still accepted; the old one is gone. After each, copy the file to every node and *reload* there, in any order and at
	any time. Go on when all have it.

*password* _NAME_
	Asks for a password, or reads it from its input, and prints a line for the file of *users* of *haven-web*(5).

*init* [*-n*|*--node* _NODE_] [*--state-dir* _DIR_] [*--force*]
	Creates the node's memory, by default in _/var/lib/haven_. Once, before havend first starts: a node without it
	waits until the others have readmitted it, for it may have forgotten a promise. *--force* also where there is
	one already, while no havend runs by it. The data of its databases stays, and counts as if it had been there before
	haven.

*invite* [*--within* _DURATION_] [*-n*|*--node* _NODE_]
	Lets a new server join. Prints one line to type there, *haven join* with an address and a word, and waits for it, ten
	minutes or _DURATION_, an hour at most. Whoever types it gets the configuration, with the files that it includes, and the
	key, if its host name is that of a node which is not in the cluster at the time. Then this says what is left to do here.
	The cluster's first key is made where there is none. *-n* names this server's own node.

*invite* _NODE_ [_ADDRESS_...]
	The same for that node alone. One that the configuration lacks is written into it with its addresses, one for each
	link, and last into each group that may run on all nodes: once it has joined, and not before. A *havend* that runs here
	reloads; the other nodes need the new file too, and *invite* prints the command for each. A pair with an arbiter becomes
	three while *havend* is stopped on both, for three have none and the arbiter stays while it runs: *invite* says so first.

*join* _ADDRESS_ [_WORD_]
	On the new server: fetches all that from where *invite* waits, puts it where it belongs, checks it as *check* does, and says
	what to type next. What was here before, a key, a configuration, the memory of a node of another cluster, is kept as
	_FILE_.before-join. Where anything is wrong, nothing is changed. Without _WORD_ it is read from standard input.

	The word is good once; five wrong ones end the invitation. It never travels: both sides prove that they know it, and agree
	on keys (X25519) that seal what follows, so that nobody between them learns or changes anything. Only while somebody
	is invited does a program without privileges, _haven-join_, listen on the first address of this node, on TCP port 694
	(the *port* of the configuration; another where that is taken, which stands in the line then). Firewalls must let the
	new server through to it.

*disk* *init* _DEVICE_ [*-c*|*--config* _FILE_] [*--nodes* _NUMBER_] [*--force*]
	Makes _DEVICE_, a block device that all nodes share or a file on a file system that they share, the area of
	this cluster's disk arbiter (see *haven.conf*(5)). Once, on one node, while havend is stopped on all of them:
	what nodes have promised there is forgotten. A file that is not there is made. It takes 64 KiB and 576 KiB for
	each node. *--nodes* makes room for more of them than the configuration has, 16 at most, so that some may come
	while the cluster runs; a number is never given twice, so that of a node that went is not free again. What is
	mounted, too small, or being written to by a node is refused; a file system, a partition table, the area of a
	cluster and anything else that is not empty only with *--force*.

*disk* *show* _DEVICE_ [*--json*]
	Prints whose area it is, and for each node what it last wrote there: a ballot or a renewal, its term, number
	and age, and the version of the document with it.

*disk* *measure* _DEVICE_ [*-c*|*--config* _FILE_] [*--json*]
	Writes and reads there as the arbiter does, 200 times or for ten seconds, in a block of its own: nodes may be
	using it. Prints how long that took (half of them, 99 of 100, the slowest), and whether *heartbeat* and *dead*
	of the configuration, and *dead* of its arbiter, leave so much time; if not, which would. Paths that fail over
	are slower than what is measured while they work: take one away meanwhile. Fails where the time is too short.

*disk* *clear* _DEVICE_ _NUMBER_ [*-c*|*--config* _FILE_]
	Takes back the poison pills (*agent = disk* in *haven.conf*(5)) that wait there for the node of that number, as
	*disk show* has it. A pill is void once its machine has booted again, and one that is not taken is taken back by
	who gave it; this is for when that one died meanwhile. No node should be giving one to it now.

*help* [_COMMAND_]
	The same as *--help*.

# DURATIONS

A number and a unit: *us*, *ms*, *s*, *m*, *h*, *d*. Examples: 500ms, 90s, 1.5h.

# JSON

*status --json* prints one object. Its members are never renamed; new ones may come.

```
{ version, revision, cluster, self, leader, term, document, promise, timing,
  speed:       { heartbeat_us, dead_us, held_us, chosen, least_us, could_us, without_us, cause, late_us, wall_us },
  quorum:      { held, arbiter, strength, text, age_us, votes, needed, survives, stops },
  gate:        { state, text },
  unavailable: [{ name, text }],
  maintenance: { on, text, who, why },
  nodes:  [{ name, state, text, watchdog, power, self, config_differs, boot, core,
             links: [{ name, state, silent_us }] }],
  groups: [{ name, state, node, epoch, text, failed_on, since_us, age_us,
             resources: [{ name, kind, state, text }],
             checks:    [{ name, state, text, age_us }],
             everywhere: [{ node, state, since_us, age_us }] }],
  locks:   [{ name, node, token, waiting }],
  watches: [{ name, node, up, down, unknown, text }],
  alerts: { waiting, text },
  refused: [{ reason, count, last_from }] }
```

States of a node are *online*, *standby*, *offline* and *leaving*; of a link *up*, *late*, *one-way-in* (we hear them,
they do not hear us), *one-way-out* and *down*; of a group *started*, *starting*, *stopping*, *stopped*, *failed* and
*blocked*; of this node's lease gate *in-force*, *incomplete* (not on every interface), *impossible* and *off*.
*unavailable* lists the protections and features that this node lacked the privileges for when its core started. *text* gives
the cause and the remedy; the names are listed under RUNNING IN A CONTAINER in *havend*(8).
*survives* is what the votes bear; *stops* says which groups would stop all the same, for no other node may run them,
and is empty when there are none.
*power* is *off* when the node was powered off for certain, *fencing* while that is under way, else empty.
*silent_us* and *age_us* are microseconds, -1 if never. *since_us* of a group is when it was started where it is, as
*wall_us* below; 0 if it is nowhere, or nobody knows. *leader*, *node* and *epoch* are empty where there is none.
*everywhere* is there for groups that run *everywhere* alone. *drill* { since_us, age_us, outage_us, from, to }
is there for groups that have had one. *node* of a lock is where the program is that has it, *waiting* the names of nodes where
others wait. *version* is the release of the havend that answers, and *revision* its git revision, if known.

*events --json* prints objects { number, wall_us, kind, subject, text }: *number* counts up per node, *wall_us* is
microseconds since 1970, *subject* a node, a group or empty; with *--all* also *node*, which wrote it.

# EXIT STATUS

*0*
	Done.

*1*
	Not done; a line on standard error says why and what to do.

*2*
	Wrong usage.

*3*
	No havend listens.

*run* has more, as above.

# ENVIRONMENT

*HAVEN_SOCKET*
	Path of the socket on which havend listens.

*HAVEN_CONFIG*
	The configuration that *check*, *prove*, *firewall*, *init*, *invite* and *disk* read, and *join* writes, where no _FILE_ is given, in place of
	_/etc/haven/haven.conf_. *havend* does not look at it.

*NO_COLOR*
	If set and not empty, no colours on a terminal either; nor where *TERM* is dumb or missing.

# EXAMPLES

From one server to two, while it runs:

```
haven invite web2 192.168.0.2
```

Empty a node for two hours of work:

```
haven standby beta for 2h
```

Let only the cluster's nodes reach the heartbeat:

```
haven firewall | nft -f -
haven import keepalived web1=keepalived.conf web2=web2.conf -o haven.conf
```

Try a new configuration, and have the old one back if this locks you out:

```
haven check && haven reload --confirm 60s
haven status && haven confirm
```

# SEE ALSO

*haven.conf*(5), *haven-agents*(5), *haven-checks*(7), *haven-alerts*(7), *haven-director*(5), *havend*(8), *nft*(8)
