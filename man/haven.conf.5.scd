haven.conf(5)

# NAME

haven.conf - the configuration of a haven cluster

# SYNOPSIS

_/etc/haven/haven.conf_

# DESCRIPTION

One file, the same on every node. It names the cluster, its nodes, and groups of resources, each of which is to run on
one node. *havend*(8) refuses to start on any mistake in it, and *haven reload* then changes nothing; *haven check*
reports them, 100 at most, each with its file and line. *haven check --print* prints it in full, with every default.

# SYNTAX

The file is made of sections, and settings in them:

```
kind name {
	word  = value
	other = {value, value}
}
```

Ends of lines mean no more than blanks. What follows *#* or *//* up to the end of the line is a comment, and so is what
stands between */\** and *\*/*. Every word may stand once in its section. What order sections stand in means nothing,
but for the resources of a group. While what a reload has read takes the old one's place, no heartbeat leaves the node: for
a tenth of a second with a thousand virtual services of ten servers each. *haven check* says when that is much for *dead*.

The file is UTF-8; a byte-order mark is skipped. Outside of quotes, typographic quotes and blanks that only look like one
are refused: editors and web pages put such in by themselves. A file that everybody may write is refused, included ones as
well: root does what they say.

*Values.* A value that holds a blank or one of *= , ; # { } ( ) + \** stands in double quotes. In them, *\\"* is a quote,
*\\\\* a backslash, *\\$* a dollar sign. Between single quotes, *\\'* and *\\\\* alone are not what they are. Variables are not
replaced.

*Lists.* Several values stand in braces, parted by commas. A list of one may leave out the braces.

*Times.* A number and a unit: *us*, *ms*, *s*, *m*, *h*, *d*. Examples: 500ms, 90s, 1.5h. Only 0 needs no unit.

*Addresses.* IPv4 or IPv6, in numbers. Names are not looked up: an address must be known when nothing else works.

*Names.* Letters, digits, '.', '\_' and '-', a letter or digit first; 31 characters at most.

*Commands.* An absolute path and its arguments, parted by blanks. Single and double quotes and backslashes work as in a
shell, but no shell reads it: variables, pipes and redirections are refused. Where they are wanted, call a shell:
"/bin/sh -c 'date > /run/started'".

*include("*_FILE_*")* outside of all sections reads another file as if it stood there; a relative path begins where the
including file lies. A pattern, as in *include("conf.d/\*.conf")*, is all files that fit, by name; none may fit, but the
directory must be there. 64 files at most, each once.

# SECTIONS

## cluster

*cluster* _NAME_ is there once. Its settings are the same for all nodes. *warn*, *start-wait*, *gate* and *ungated-wait*
change with *haven reload*; *heartbeat* and *dead* too, but only together on all nodes (below), and nodes come and go
the key changes in three steps and the links of a node one by one (all: *reload* in *haven*(8)); the others and the kind of
arbiter change while havend is stopped on all of them.

*key* = _PATH_
	The file with the cluster's key, made by *haven keygen*. It is read when havend starts, and at each *haven reload*. It may
	hold two keys, a line each: all is sealed with the first, and both are accepted. Default: /etc/haven/key.

*profile* = *default*|*fast*|*wan*|*auto*
	Sets *heartbeat* and *dead* together where they are not given: *default* is 100ms and 500ms, *fast* 20ms and
	100ms, *wan* 500ms and 5s. A new cluster whose file names none of *profile*, *heartbeat*, *dead* and *warn* has *auto*; not so
	one that was founded with times, or by an earlier release. Default: default.

	Such a new cluster, too, has 100ms and 500ms for as long as one node's file names these, or a node runs an earlier release.

	With *auto* the cluster finds both by itself, from 170ms (*dead-least*) to 1s for *dead*; it begins with what is given, or the default.
	Each node notes for eight days how late others are heard on each link, how late it wakes itself, and how late a
	witness answers. *dead* goes down by a step a minute for as long as something so late that it would be a death is
	expected less than once in ten years; it goes up at once when anything comes later than that allows. *haven status*
	says what keeps it from being shorter, *haven events* each change. It stays at 500ms or more with *arbiter disk*,
	*etcd* or *fence*, with a *fence* or *watchdog* section, and with databases; and as it is while a node is offline.

*heartbeat* = _TIME_
	How often each node tells all others that it lives. 10ms to 10s. Default: 100ms.

*dead* = _TIME_
	Silence on all links for so long counts as death. At least three heartbeats, better five: a busy machine is
	late now and then, and below 100ms it needs a core to spare. 30ms to 5m. Default: 500ms.

	The cluster has one *heartbeat* and one *dead*, whatever the files say. A file that says another proposes it: once
	all nodes are online and have reloaded the same file, the leader brings it into force, in steps and with nothing
	interrupted; less *dead* takes as long as the old one lasts. Until then *haven status* shows both, and *haven
	events* for which node it waits.

*dead-least* = _TIME_
	With *profile = auto*: how short *dead* may become, from 30ms on, and not below 500ms where *auto* stays there. A *dead* of
	30ms wants more than a hundred heartbeats a second, 80ms as many as *fast*. 0s stands for 170ms, for which ten a second are
	enough; with more than some 170 addresses for more, up to 500ms, so that a restarted core adopts them in time. 0s to 1s.
	Default: 0s.

*warn* = _TIME_
	Silence of one link that is warned of, between *heartbeat* and *dead*. 1ms to 5m. Default: 60% of *dead*.

*start-wait* = _TIME_
	With a weak arbiter, or none: how long a node that starts waits for the others before it goes on alone.
	0s to 1h. Default: 10s.

*port* = _NUMBER_
	The UDP port of the heartbeat. 1 to 65535. Default: 694.

*multicast-group* = _LIST_
	What multicast links are sent to: one group for IPv4, one for IPv6, or both. Clusters may share a group.
	Default: 239.255.6.94 and ff12::694, of those that a node needs.

*multicast-ttl* = _NUMBER_
	How many networks multicast may come through: 1 stays in its own, each router on the way takes one more. 1 to 255.
	Default: 1.

*operators* = _LIST_
	Who may order, beside root: users, groups as _@ops_, or numbers, and *@* before a group's; for those of a directory
	service, numbers. Each order stands in the events, with who gave it. Default: root alone.

*viewers* = _LIST_
	Who may look (*haven-socket*(7)), beside the operators; or *everybody* on the machine. Default: nobody else.

*lockers* = _LIST_
	Who may take locks (*haven lock* in *haven*(8)), beside the operators; or *everybody* on the machine. Default: nobody else.

*gate* = *try*|*require*|*off*
	The lease gate: a program in the kernel (eBPF) that drops what is sent to a floating address, asks for it or
	comes from it as soon as this node's lease is over, also when nothing of haven runs any more. *try* uses it
	where the kernel permits it; elsewhere the address goes by its lifetime in the kernel, which counts whole
	seconds, and a node of which all haven processes stand still may answer up to 2 s too long; *haven status*
	says which it is. With *require* a node takes no address without it. See havend(8). Default: try.

*ungated-wait* = _TIME_
	For clusters in which the gate may be missing: how long, after the lease of a silent node is over, another node waits
	before it takes its groups, so that nobody answers any more in their addresses' name. 2.5s is enough and the least; with
	0s nobody waits. Not with *gate = require*, where there is nothing to wait for. 0s to 1m. Default: 0s.

## node

*node* _NAME_, one for each machine, 16 at most. The name is that of the host, with or without its domain, or
what *havend -n* says.

A node may have *check* sections, as a group has (*haven-checks*(7)): its own health, looked at by itself. While one of
them is down, nothing is placed on the node that can be elsewhere, and what it runs moves; what no other node can
run better stays. So what fails on all nodes at once moves nothing. That node's *haven status* names the check.

By what the nodes hear each other: a node has *address* or one of the settings after it, better two of them that share no
cable and no switch. 8 links at most in all. *haven status* shows each.

*address* = _LIST_
	The machine's own addresses, one for each link: the first addresses of all nodes make the first link, the
	second ones the second. So all nodes name as many, in the same order. 8 at most. Default: none.

	From the second on they may be link-local, such as fe80::5054:ff:fe12:3456 of a cable that has no other: on whichever
	interface has it, which must be one alone. Such a link is for heartbeats; files, databases and invitations go by the first.

*multicast* = _LIST_
	The machine's own addresses on the interfaces where heartbeats go to *multicast-group*. Paired as *address* is,
	and the same address may stand there. Of use where a network carries multicast better than unicast: what is said
	is no shorter, since each node is told what concerns it alone. 8 at most. Default: none.

*broadcast* = _LIST_
	The same by IPv4 broadcast: addresses with the prefix of their network, such as 192.168.7.1/24. 8 at most. Default: none.

*serial* = _LIST_
	Ends of serial lines, each a device, its speed if that is not 115200, and the node at its other end where it does
	not follow: with one other node that has a serial line it does. As in "/dev/ttyS0", "/dev/ttyS0 38400" or
	"/dev/ttyUSB0 115200 gamma". A cable of three wires does (a null modem); no modem line is looked at. A second line
	between two nodes is paired with the second one there. No getty may run on it:
	*systemctl disable --now serial-getty@ttyS0*. At a speed at which two heartbeats do not fit into *dead* the file
	is refused, and *haven check* says how much of the line a heartbeat takes. 8 at most. Default: none.

*capacity* = _NUMBER_
	The sum of *load* that it carries; 0 is without limit. See *ROOM*. 0 to 1000000. Default: 0.

## arbiter none

Where nothing is said. An odd number of nodes needs no arbiter: whoever has a majority decides. Of two nodes, the
survivor goes on when all links are silent; a network split can then run a group twice.

## arbiter ping

For an even number of nodes. Where the votes are even, those go on who reach the targets. This makes a split less
harmful and does not rule out that both sides go on.

*target* = _LIST_
	Addresses that answer a ping while the network is well, such as the router's; no node's and no floating one.
	8 at most. Required.

## arbiter disk

For an even number of nodes that share a disk. A small area of it, made once by *haven disk init*, holds a third vote:
of two nodes that do not hear each other at most one gets it, so no group ever runs twice. Losing the disk alone changes
nothing while the nodes hear each other.

The disk is asked when a voter is missing. The first time it then has to be written and read within what the nodes'
lease has left after one and a half *heartbeat*, 290 ms by default, or what runs stops until it answers. From then on it
has timing of its own: each writing and reading may take up to 2.4 s by default, for the *dead* of the disk is longer than
that of the cluster. *haven check* says both figures, *haven disk measure* how long the device takes. It is read
once in each *heartbeat*, by a process of its own, _haven-disk_, that nothing else waits for.

Nodes may come and go while the cluster runs as far as the area has room: *haven disk init --nodes*.

*device* = _PATH_
	The block device, by a name that is the same after each boot, such as _/dev/disk/by-id/..._; or a file on a file
	system that all nodes mount and that knows direct I/O. Required.

*dead* = _TIME_
	For how long what a leader has written there binds the others. Longer, and paths may take longer to fail over while
	a node is missing; but who follows a leader that lived by the disk, and died too, takes its groups only after that
	time. What fails first is taken over within the cluster's *dead* all the same. No less than that; 0s stands for 5s,
	or the cluster's *dead* where that is longer. Cannot change while the cluster runs. 0s to 1h. Default: 0s.

*link* = yes|no
	Whether the nodes hear each other over the disk, too: then they stay one cluster when every network between them
	is gone. Default: yes.

## arbiter witness

For an even number of nodes: a third machine votes that runs nothing of the cluster (*haven-witness*, see
*havend*(8)). This is a strong arbiter: whatever happens to the network, no group runs twice. Losing the witness alone
changes nothing; *haven status* then says that the next failure stops the service. A new cluster begins once a
majority of its nodes has met: of two, both.

*address* = _LIST_
	The witness's addresses. Several are several ways to the same witness, not several witnesses. 8 at most. Required.

*port* = _PORT_
	Its UDP port, 1 to 65535. Default: 6941.

## arbiter etcd

For an even number of nodes where an etcd cluster of version 3.4 or later runs elsewhere: one key of it holds the third
vote, swapped only by whoever saw it last. This is a strong arbiter. It is asked by a process of its own, _haven-etcd_,
that has no privileges. Deleting the key takes the vote away until a leader that does not need it has written it anew; an older copy of
it that is put back counts as deleted, once a node asks that was told more. While a node is down the vote stands in a second
key for most of the time, with _!_ behind the name. An etcd with authentication (users and roles) cannot be used. One that is
full cannot give a new vote: let it compact itself (_--auto-compaction-retention_).

*endpoint* = _LIST_
	URLs of members of one etcd cluster, such as https://10.0.0.9:2379. They are tried in turn. Required.

*key-prefix* = _TEXT_
	What the key's name begins with; the cluster's name follows. Default: /haven/.

*ca* = _PATH_
	With https: certificates that may have signed the members'. Default: the system's.

*cert* = _PATH_
	This node's certificate, where etcd wants one. Default: none.

*cert-key* = _PATH_
	Its private key. Default: none.

## watchdog

*watchdog* { } makes every node hold a watchdog (*softdog*, or better a chip such as iTCO_wdt): a device that resets the
machine when it is not fed. It is fed while the node's lease holds or nothing is held that must not be twice. So a
frozen node is reset, and the others, who know that its watchdog was armed, may start *exclusive = data* elsewhere once two
times *timeout* and *reset* are over, with a margin for clocks: two times, for Linux feeds a watchdog once more when its
holder is killed. Some drivers disarm it then: *haven status* says so, the others do not count on it, and *nowayout=1* as an
option of the driver's module mends it. With a weak arbiter, or none, its time proves nothing, for the
other side of a split goes on feeding it. A watchdog cannot change while havend runs. Once armed, only a clean end of
havend disarms it.

*device* = _PATH_
	The device. No other program may hold it: check RuntimeWatchdogSec in *systemd-system.conf*(5). Default: /dev/watchdog.

*timeout* = _TIME_
	Unfed for so long, it resets the machine. Whole seconds; the device may know only some. A node that lost its lease
	has so long to stop its data, too: longer stops end in a reset. Data starts elsewhere the sooner the shorter this is.
	1s to 1h. Default: 10s.

*reset* = _TIME_
	How long the reset itself may take until nothing of the machine reaches disk or network. 0s to 1h. Default: 5s.

## fence

*fence* _NAME_ is a device that switches the power of nodes, and the agent that speaks to it: a program of the
fence-agents' convention, which reads *KEY=VALUE* lines from its standard input, with the action among them. A node that
falls silent while it may hold *exclusive = data* is powered off, and the group starts elsewhere when that is certain:
*off* said that it worked, and a *status* query after it says off. Nodes not heard since havend's own start are left alone
with a weak arbiter, and for *start-wait* otherwise. One node is powered off three times within ten minutes at most,
then only by *haven fence*. 64 devices at most.

*agent* = _PROGRAM_
	Its name, found in /usr/sbin, or an absolute path; or *disk*, the poison pill below. Required.

*node* = _LIST_
	The nodes whose power it switches. Required.

*level* = _NUMBER_
	A node's devices of level 1 are used all together, as two power supplies have to be; when one of them fails, those
	of the next level are tried. 1 to 9. Default: 1.

*option* = _LIST_
	*KEY=VALUE* for the agent, in quotes, such as *"ip=192.168.7.21"* or *"lanplus=1"*. Its manual names them. Default: none.

*plug* = _LIST_
	*NODE=PLUG*: which plug, port or virtual machine of the device is the node's. Default: none, for devices that have
	one only.

*password-file* = _PATH_
	Its first line is given to the agent as *password*. It must belong to root, and nobody else may read it. Default: none.

*user* = _NAME_
	The agent runs as this user, without any privilege; *nobody* will do for those that only use the network. Default: root.

*timeout* = _TIME_
	A call that has not ended by then counts as failed. 1s to 1h. Default: 60s.

*delay* = _TIME_
	With a weak arbiter two nodes may power each other off: the one without data, then the one further down in the
	order of names, waits this long before; the first in that order, if it is without data, twice as long. 0s to 1h.
	Default: 5s.

*action* = *reboot*|*off*
	*reboot* switches it on again once it was off for certain. Default: reboot.

*confirm* = *yes*|*no*
	*no* believes *off* without a status query, for devices that know none. Default: yes.

With *agent* = *disk*, nodes that share a disk reset each other by it, as sbd does: who wants a node off writes a pill for
it on the disk of *arbiter disk*, or on that of *option* = *{"device=/dev/disk/by-id/..."}*, prepared with *haven disk
init*. A process of its own, _haven-pill_, reads there once a second, and goes on when the network is cut or the core is
frozen; it has the machine reset at once. That is believed when the node has said on the disk that it took the pill, and
its own *watchdog*, which is not fed any more, has had its time, or when it shows that it has booted since. A node that
does not read its pills, for it is dead or cut off from the disk too, is not off by that: the next *level* is tried, and
what its *watchdog* frees is freed all the same. A pill is for one boot of the machine: nobody has to clear it. It takes
*watchdog*, a *timeout* of two times the watchdog's, its *reset* and ten seconds, and no more than the disk: of *option*
only *device* counts. Neither *action* = off nor *arbiter fence* can rest on it, for the node comes back.

## arbiter fence

For two nodes that can both be powered off (*fence*). When one is silent, the other has its power switched off, and goes
on once that is certain: no split ever runs anything twice. The price: after any loss of the other node everything
stops until its power is off. After a cut of all links the node that led is the faster one, by *delay*. A node that
starts alone waits for the other, or for *haven confirm-off*. It takes no settings.

## group

*group* _NAME_ holds resources and checks. Its resources run together on one node, are started in the order in which
they stand and stopped in reverse. 64 groups at most, with 32 resources and 8 checks each.

*nodes* = _LIST_
	The nodes that may run it, in order of preference. Required.

*preference* = _LIST_
	By how much each of *nodes* is preferred, in their order, less the *penalty* of its checks that are down: the highest number
	gets the group, and gets it back as *failback* says. 0 to 10000 each. Default: none, all are 0, and the order counts.

*failback* = *auto*|*manual*|*"after* _TIME_*"*
	Whether it returns to a better node that is well again: at once, never by itself, or when the node has been
	well for so long. Default: auto.

*restart* = *"*_NUMBER_ *in* _TIME_*"*
	How often a resource that failed is started again in place before the group moves. 0 to 100 times. Default: 3 in 5m.

*forgive* = _TIME_
	When a node on which the group failed may run it again. 0s is never, until *haven clear*. 0s to 8760h. Default: 0s.

*exclusive* = *address*|*data*
	What must never be there twice. *address*: it harms nobody when its services run on two nodes for a moment.
	*data*: it does, as with a database or a disk. After a silent death such a group starts elsewhere only once the
	node was powered off, reset by its watchdog, or *haven confirm-off* says so. Refused where a network split could
	run it twice: with an even number of nodes it takes *fence* for all of them, or *accept-split*. Default: address.

*accept-split* = *yes*|*no*
	Takes the risk that a split runs exclusive data twice. Default: no.

*on-stop-failure* = *block*|*reset*
	What follows when it cannot be stopped. *block*: it stays where it is, is started nowhere else, and stopping is
	tried again. *reset*: the node resets itself, at once through the kernel and by its watchdog if that fails, so that
	the group starts elsewhere; everything else on the node goes down with it. Default: block.

*load* = _NUMBER_
	What it takes of its node's *capacity*, in whatever unit suits: cores, gigabytes, hundredths of a machine.
	0 to 65535. Default: 1.

*priority* = _NUMBER_
	Who gets room first where it is scarce: the higher number. See *ROOM*. 0 to 1000. Default: 0.

*with* = _LIST_
	Groups that it shares a node with. All that are joined so are one unit: they move together, by the list of nodes,
	the failback and the wishes of the one that names no other; where one of them fails, none of them stays. A
	group that is stopped with *haven stop* leaves the unit until it is started. Named may also be a group that
	runs *everywhere*: then this one goes only where that one has not failed. Default: none.

*apart* = _LIST_
	Groups that it never shares a node with, not even where one of them then cannot run at all. It holds for both,
	whoever names it. Default: none.

*after* = _LIST_
	Groups that must be started, on whatever node, before it is started; of one that runs *everywhere*, on the same
	node. They are stopped after it: *haven stop* of one of them stops it too, first. It orders starts and stops and
	nothing else: when the other fails and starts again elsewhere, this one goes on meanwhile. Default: none.

*everywhere* = *yes*|*no*
	It runs on all of *nodes* at once, except those in standby, and needs no majority to do so. No address may be in
	it, and nothing that is exclusive. For what each node needs for itself, and for services that stand by warm
	for a group that goes *with* it. To change it, *haven stop* the group, *haven reload* on all nodes, *haven start* it:
	where it ran everywhere it is started only when every node has been heard to run none of it. A node that is gone
	is taken out of the files, and then said to be off (*haven confirm-off*); with the file of before it would run the
	group by itself when it is switched on again. Default: no.

*notify* = _COMMAND_
	Called as root on each of *nodes* when its part in the group changes, as keepalived calls its own, with four words more:
	INSTANCE, the group's name, MASTER, BACKUP, FAULT (it cannot serve) or STOP (havend leaves), and the node's *preference*.
	Nothing waits for it, and the last call says what is; a new core may say it again. Default: none.

*reads* = _NAME_
	A group with a database (*haven-databases*(5)): this one runs where a copy of it can be read, and where it is written only if
	there is no other. Default: none.

*lag* = _TIME_
	By how much that copy may be behind. 5s to 1h. Default: 10s.

## address

*address* _ADDRESS_*/*_PREFIX_ in a group is a floating address. The node that runs the group has it, and tells the
neighbours. What the node itself begins comes from its own addresses, as long as it has one there: an IPv6 address is made
deprecated for that (RFC 4862). When it leaves a node by plan, TCP connections to it are ended first, so that clients with a
request under way are told at once, where the kernel can do that (CONFIG_INET_DIAG_DESTROY). No more than 1024 may come to
one node, whatever fails (*LIMITS*).

For hosts whose IPv6 router this is, the address may be link-local, such as fe80::1/64 with its *device*: the router that
they know then moves with it. Each interface takes another one.

*device* = _INTERFACE_
	The network interface to put it on, by its name or an alternative one (altname in *ip address*). Default: the one that
	has an address in the same network.

*verify* = _LIST_
	Neighbours that are asked after a move whether they have learned of it. 8 at most. Default: none.

*label* = _NAME_
	IPv4: what *ip address* shows behind the interface's name, as in eth0:web. Both together have 15 characters at most. A
	new label counts from the next taking on. Default: none.

*route* = _LIST_
	Routes that are there as long as the address is, over its interface and with the address as their source: "NETWORK via
	GATEWAY", "NETWORK" for neighbours, *default* for all networks. Where others lead there too, the smaller metric is
	taken: "NETWORK via GATEWAY metric NUMBER"; without it, the route is the first. So with "default via 10.0.0.254" what
	the node begins comes from the floating address. A route that cannot be set is told in *haven events* and tried again;
	the address stays. 16 at most. Default: none.

*table* = _NUMBER_
	The routes stand in this routing table, and what comes from the address goes by it first (*ip rule*, priority 32000): answers
	leave through the router of their own network, while the node keeps its default route. Without *route*, the table is one
	that you fill. 1 to 2147483647, and not 253 to 255. Default: the main table.

## service

*service* _UNIT_ in a group is a unit of *systemd*(1), by any of its names; ".service" may be left out. It should not be
enabled: haven starts it. Name the unit that runs the server: Debian's _postgresql_ only starts others, and stays active when
_postgresql@15-main_ dies. One unit may stand in several groups only if these have no node in common.

A unit that dies is started again as *restart* of the group says; one that somebody stops, too: use *haven stop* or *haven
maintenance*. Where systemd restarts it itself (Restart=), it is given *start-timeout* to be up for good. A unit that somebody
starts where its group is not is told in *haven events* and *haven status*; with *exclusive = data* it is stopped again, but
not under *haven maintenance*.

*warm* = *yes*|*no*
	It may run on the new node before the old one has stopped it, which makes a planned move shorter. Default: no.

*start-timeout* = _TIME_
	When its start counts as failed. 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	When its stop counts as failed. 10ms to 1h. Default: 60s.

## process

*process* _NAME_ in a group is a program that stays in the foreground. haven starts it and notices when it ends.
No script or ocf of the group has its name.

*command* = _COMMAND_
	The program and its arguments. Required.

*user* = _NAME_
	Run as this user and with its groups. Default: root.

*directory* = _PATH_
	Its working directory. Default: /.

*environment* = _LIST_
	Settings "NAME=VALUE" for it. Default: none.

*stop-signal* = _SIGNAL_
	What asks it to end, such as INT or QUIT. Within *start-timeout* of its start it is asked again, after
	1s, 2s, 4s and so on, since a program may miss a signal while it begins. Default: TERM.

*ready-after* = _TIME_
	It counts as started when it has lived so long. 0s to 1h. Default: 100ms.

*warm* = *yes*|*no*
	As of a service. Default: no.

*start-timeout* = _TIME_
	As of a service. 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	After this, it is killed. 10ms to 1h. Default: 60s.

## script

*script* _NAME_ in a group is a program that is called to start something, to stop it, and to tell whether it runs.

*command* = _COMMAND_
	The script, and in heartbeat's style its leading arguments. Required.

*style* = *lsb*|*heartbeat*
	*lsb*: called with the action alone, as those in _/etc/init.d_; what its exit status means is said by the Linux Standard
	Base. *heartbeat*: called with its arguments, then the action, as those in _/etc/ha.d/resource.d_. Default: lsb.

*status-interval* = _TIME_
	How often its status is asked. 0s is never. 0s to 24h. Default: 10s.

*status-timeout* = _TIME_
	When one look at its status counts as failed. 10ms to 1h. Default: 20s.

*warm* = *yes*|*no*
	As of a service. Default: no.

*start-timeout* = _TIME_
	As of a service. 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	As of a service. 10ms to 1h. Default: 60s.

## filesystem, gluster, mirror, nfs, ocf, drbd, postgresql, mariadb

*filesystem* _PATH_ in a group is on a disk that all its nodes see, and *nfs* _NAME_ serves it: *haven-filesystem*(5); *mirror* _DIRECTORY_ has its files on
each node, and *gluster* _VOLUME_ lets each of them write: *haven-mirror*(5); *ocf* _NAME_ is run by a resource
agent, as under Pacemaker: *haven-agents*(5); *drbd* _NAME_ is a disk that two nodes keep alike, and *postgresql* _NAME_ and *mariadb*
_NAME_ have a copy on each node: *haven-databases*(5).

## director, realserver

*director* _NAME_ { } in a group balances load over pools of real servers, and *realserver* _ADDRESS_ { } makes the node one of
them: *haven-director*(5), with all settings of both.

## check, watch, alert, web

*check* _KIND_ in a group looks from the node that runs it whether it serves: *haven-checks*(7). *watch* _NAME_ names machines
that are looked at, whether they belong to the cluster or not, and *alert* _KIND_ who is told of what happens:
*haven-alerts*(7).
*web* { } makes every node answer load balancers and monitoring: *haven-web*(5).

# ROOM

No node carries more *load* than its *capacity*, whatever fails. All groups are placed together, in this order: higher
*priority* first; among equals those that are on a fit node before those that are on none; then by name. Each keeps its
node, returns to a better one as its *failback* says, or goes to the first node of its list that is fit and has room.
Who finds no room takes that of groups of lower priority; who finds none even so is *stopped*, and *haven explain* says
what each node lacks. For the sake of a failback, of *haven move*, or of a group that matters as much, nobody is
disturbed. *haven prove* shows beforehand where everything goes when one or two nodes fail.

# LIMITS

What is more is refused, with its line: 8 MiB of a file, 64 files; 64 groups, each with 32 resources and 8 checks; 64 fence
devices; 16 alerts; 64 watches, each with 256 hosts and 16 services, 4096 services of hosts in all; in a director 1024 pools,
1024 virtual services and 1024 servers in a pool, 16384 servers in all. A witness votes for 256 clusters.

*Floating addresses.* 1024 may come to one node when others fail: those of all groups that have it in *nodes*, as far as its
*capacity* has room for them. What is to be *apart* counts in full.

# EXAMPLE

Two web servers, one of them serving. Clients know 10.0.0.111 only. The machines hear each other over the clients'
network and over a cable of their own; should both fail, whoever still reaches the router goes on. When nginx fails more
than three times in five minutes, or alpha dies, beta takes over; alpha gets the group back when it has been well for a
minute.

```
cluster shop { profile = auto }
node alpha { address = {10.0.0.1, 192.168.7.1} }
node beta  { address = {10.0.0.2, 192.168.7.2} }
arbiter ping { target = {10.0.0.254} }
group web {
	nodes    = {alpha, beta}
	failback = "after 60s"
	address 10.0.0.111/24 { device = eth0 }  service nginx { }
	check http { url = http://10.0.0.111/ }
}
alert exec { command = /usr/local/bin/page-me  on = {down, split, blocked} }
```

More stand in _docs/examples_: two that take over from each other; with a witness, a disk, fence devices; a director.

# FILES

_/etc/haven/haven.conf_, _/etc/haven/key_

# SEE ALSO

*haven-agents*(5), *haven-alerts*(7), *haven*(8), *havend*(8), *haven-checks*(7), *haven-databases*(5), *haven-director*(5), *haven-filesystem*(5), *haven-mirror*(5)
