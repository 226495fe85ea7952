haven-setup(8)

# NAME

haven-setup - turn a running server into a pair

# SYNOPSIS

*haven setup* _NODE_ [_UNIT_...] [*--witness*] [_OPTION_...]

*haven setup* [_NODE_ [_UNIT_...]] *--print* [_OPTION_...]

*haven setup* _NODE_ *--config* _FILE_ [*--drill*] [*--yes*]

# DESCRIPTION

*haven setup* examines the server on which it runs, and proposes a configuration for a pair with the server whose host name is _NODE_. After
one confirmation, the command invites _NODE_ and the witness, and hands the services over to haven. _quickstart.md_ is the guide.

The command requires root and systemd. Both servers must be in one network. *haven teardown* undoes a complete or an incomplete set-up; see
*haven*(8).

# OPTIONS

At a terminal, the command asks for each value that it needs and cannot determine. Otherwise a missing value is an error, and nothing is
changed. A host name can stand for an address.

*--witness*
	Makes a third machine the witness. A database or a Compose project implies this option. Without it, the arbiter is a ping of the
	gateway, which permits split brain and excludes a volume.

*--witness-address* _IP_
	The address of the witness. Implies *--witness*.

*--node-address* _IP_
	The address of _NODE_. Default: the address of that host name.

*--address* _IP_
	The virtual IP: either an address of this server, or an unused one. Default: this server's address, if it has only one in the network
	of _NODE_, and that does not come from DHCP.

*--own-address* _IP_
	The address of this node. Default: an address of this server other than the virtual IP. If there is none, give an unused one.

*--name* _NAME_
	The name of the cluster and its group. Default: the host name without its number.

*--check* _URL_
	A page that only a working application can deliver. It replaces the checks that haven would choose, and is requested at the virtual IP.

*--mail* _RECIPIENT_, *--mail-server* _HOST_
	Adds an alert. The server can also be a URL, as in *haven-alerts*(7). It must accept mail from both nodes, and cannot be one of them.

*--print*
	Prints the proposal, asks nothing, and changes nothing. A word in capitals stands for each missing value.

*-c*, *--config* _FILE_
	Uses this configuration instead of a proposal. The file must define this node and _NODE_, and include no other file.

*--drill*
	Ends with *haven drill*.

*-y*, *--yes*
	Asks nothing. For *haven join*, see *haven*(8).

*--json*
	Prints a line with the members *address* and *token* for each invitation, and then the result; see *haven-scripts*(7).

# THE PROPOSAL

The proposal is an ordinary *haven.conf*(5). Comments give the reason for each line, what a power cut can lose, the cron jobs that would run
twice, and what you should verify. haven has no list of applications; it uses the inventory of _inventory.md_.

## Services

A running service belongs to the application if it listens on a port, keeps data, runs software that no package has, or uses or is used by
such a service. If you name units, only those and the services that they use belong to it. A service starts after those that it uses.

The services of the machine are left out: those for logins, time, logs, hardware, networks, updates and monitoring, and container engines.
So are a local resolver, and a mail server that only relays beside another application. You can name any of them.

A service gets a *start-timeout* if its last start took more than 30s, or if its unit's TimeoutStartSec= is finite and above systemd's
default of 90s. The value is such a limit or twice the duration of the last start, whichever is longer, rounded up to minutes and at most 1h.

Each Compose project with running containers is included; see *haven-compose*(5). An argument can also name a project.

A timer is included if no package has it, or if its package has a directory of the application. Cron files are listed in *same* if they
name an account or a path of the application, or come from its packages. haven does not edit them; see *haven-run*(8).

## Data

[[ *Data*
:[ *Replication*
|  PostgreSQL, MariaDB, MySQL
:  A database section. A second database, or one beside a volume, gets its own group.
|  Directories that a service or container writes
:  A volume. A mirror without a witness, DRBD or enough space, and for a mount point or a home with SSH keys.
|  Code and documents that no package has
:  A mirror, or *same* for a file. Code that contains data is replicated with the data.
|  Configuration and local units
:  *same*. A mirror if a timer maintains the directory, as with certificates.

## Address

If the present address becomes the virtual IP, the clients need no change, and the address remains the source of outgoing connections. haven
adds the node's own address and removes the virtual IP from the *src* of routes, both only at run time. It
prints the change that you must make in the network's configuration. Until then, the server
briefly claims the virtual IP at each boot, which disturbs the clients of the other node.

## Checks

haven tries checks on up to eight TCP ports of each service, and proposes the best that passes: a page or a reply in the port's protocol,
then a redirect, a refusal such as status 401, the web server's default page, and finally a connection. The server's log can show these
attempts.

# THE HANDOVER

. haven records the state of the units, installs the tools for replication, adds the node's address, and opens its ports in the firewall.
. _NODE_ and the witness join. _second-server.md_ describes what *haven join* does.
. havend starts with the groups in maintenance, and _NODE_ in standby. The services are not affected.
. The maintenance ends. The virtual IP is briefly absent. With a database, the database and the services restart, and _NODE_ is
  in maintenance meanwhile.
. If the groups do not start or their checks do not pass, the server returns to its former state, as with *haven teardown*.
. haven disables the units, and copies the data to _NODE_ while this node serves. A volume restarts the services once.
. The alerts take effect. The command prints the cluster's health, and offers a drill.

Steps 3 to 5 are completed even if the command is killed. After any other interruption, repeat the command to continue. Until all machines
have joined, options or units in the repeated command lead to a new proposal. On a finished pair, the command changes nothing.

# EXIT STATUS

0 if the groups run and can fail over, and any drill has passed; 1 otherwise; 2 after a usage error.

# FILES

_/var/lib/haven/setup_
	The accepted configuration and the progress, until the set-up is complete. Meanwhile, _/etc/haven/haven.conf_ is provisional.

_/etc/systemd/system/havend.service.d/own-address.conf_
	Adds the node's own address at boot, for as long as the network's configuration assigns the virtual IP instead.

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-groups*(5), *haven-databases*(5), *haven-volume*(5), *haven-mirror*(5)
