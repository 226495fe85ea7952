haven-apply(8)

# NAME

haven-apply - change the configuration or the key on all nodes, and collect a report from them

# SYNOPSIS

*haven edit* [*--confirm* _DURATION_] [*--force*] [*--replace-files*] [*-y*|*--yes*] [*--json*]

*haven apply* [*--dry-run*] [*--confirm* _DURATION_] [*--force*] [*--no-wait*] [*--replace-files*] [*--json*]
\[_FILE_ | *--restore* _VERSION_]

*haven apply --remove-node* _NODE_ [*--dry-run*] [*--force*] [*--json*]

*haven apply --list* [*--json*]

*haven rotate-key* [*--json*]

*haven report* [*--json*] [_FILE_]

# DESCRIPTION

These commands can be run on any node. They require root, and do not use SSH. The exit statuses are those of *haven*(8).

# CHANGING THE CONFIGURATION

*haven apply* installs _FILE_ and the files that it includes as the configuration of every node, and reloads every node. _FILE_ defaults to
this node's own configuration file, so you can edit that file in place. The cluster must have a leader, and every online node must be
reachable.

*haven edit* opens a copy of this node's file in *$VISUAL* or *$EDITOR*. It validates the copy, shows the changes and their effects, asks
unless you give *--yes*, and continues as *haven apply* does. A copy that is not applied is kept, and the command prints its name.

First, every online node checks the configuration as *haven check* and *haven reload* would. If any node refuses it or cannot store it,
nothing is changed. The same applies if a running group would have no node, given the constraints and the present state of the nodes, or if
a new or changed check fails against the running service. Otherwise the command prints the changes, their expected effects and each node's
warnings, and installs the files. If the files are already in effect everywhere, the command reports that and succeeds.
See *reload* in *haven*(8) for what a change restarts.

The command then waits until the groups that were running have started again and their checks have passed, and until a new witness, disk or
etcd answers this node. If that fails, it restores the previous version, waits for the groups again, and exits with status 1. A program that
runs but fails its check, for example because of a wrong port, counts as failed only after the longest *start-timeout* in its group. A group
that was down before the change causes no rollback.

The command also waits for added groups to start, for at most 30 seconds, or for as long as a group's volume is being created. With
*--confirm*, it waits at most a quarter of that duration. If a group has failed, is blocked or was refused, the exit status is 1, but the
configuration stays in effect.

A node that is offline receives the change from any other node when it returns. If the command is interrupted, the nodes finish or abandon
the change by themselves. *--list* shows the outcome.

Included files keep their paths relative to the main file, or their absolute paths. Files that are no longer included are deleted. A
replaced file keeps its owner, and a symbolic link remains a link. The files can have at most 16 MiB in total.

Files under _/etc/haven_ that the configuration names, such as scripts and password files, are copied with their owner and mode to the
online nodes that lack them. A file that differs is reported. The cluster key and symbolic links are not copied, and a rollback does not
affect the copied files.

A missing directory is created with the owner and mode of the original. If the original is private, and the node has that directory with
another owner or mode, the copied file is made private instead.

*--dry-run*
	Checks the configuration on all online nodes and prints the changes, but changes nothing.

*--confirm* _DURATION_
	Restores the previous files on all nodes unless you run *haven confirm* on any node within _DURATION_ (at least 1s). The rollback stops
	the groups that the change added. If a node reboots before you confirm, or its havend is stopped and started, the rollback happens at
	once. Meanwhile, no other change can be applied, and *haven status* shows the remaining time. Changes to the list of nodes, the
	heartbeat links or the arbiter cannot be combined with this option.

*--force*
	Applies the change although a group is predicted to stop or to lose data in a move, overwrites files that were edited locally on online
	nodes, and undoes a newer version. The rollback still takes place.

*--no-wait*
	Returns as soon as the change is installed, and never rolls it back.

*--replace-files*
	Also replaces named files that differ from those on this node.

*--list*
	Lists the last 20 versions of the configuration, and shows which version each node has. Each applied change creates a numbered version.
	A replaced configuration that was installed without *haven apply* is listed with the state _found_.

*--restore* _VERSION_
	Applies the files of that version again, as a new version.

*--json*
	Prints an object with the members *changed*, *dry_run*, *version* (the new number, or null), *differences* (a text for each node),
	*effects*, *notes* (which include the warnings), *waiting* (the nodes that receive the change later) and *added*. Each element of
	*effects* has the members *group*, *text* and *effect*, which is "added", "removed", "moves", "restarts" or "stays". *added* lists the
	new groups that were to be started, each with *group*, *state* and *text*. With *--list*, the object has the arrays *versions* and
	*nodes*. After a failure, it has *error*, and *reverted* if a rollback was attempted.

## Local edits

If a node's configuration files have a local edit that the change would overwrite, even if only in a comment, *haven apply* names the node
and changes nothing. Merge the edit into your file, and repeat the command with *--force*. Contents that no version stores are first saved
in the same directory as _.NAME.before-VERSION_, which is reported.

A node whose files were edited while it was offline keeps them, logs an error that *--list* also shows, and retries at least once a minute.
Undo the edit, or run *haven apply --force*.

A file that would undo the whole current version is refused if that version came from another user or node, because the file is probably an
edit of an old copy. To undo the version deliberately, use *--restore* or *--force*.

# ADDING AND REMOVING NODES

_operations.md_ has the procedures. With *--remove-node*, the command deletes the node's section, its entries in groups and fence devices,
and the devices that serve no other node from the main file, and applies the result.

If the result would be invalid, for example because an included file names the node, nothing is changed; edit the files yourself. An unknown
node is not an error.

A node that is removed from a pair keeps its vote, and a pair with an arbiter refuses the removal. To turn a pair into a single node, stop
havend on both nodes, and disable it on the node that leaves. On the other node, delete that node and the arbiter from the file, run
*haven init --force*, and start havend.

# CHANGING THE ARBITER

Set up the new arbiter, change the *arbiter* section, and run *haven apply*. No group moves. All nodes that stay in the cluster must be
online, and none may run a release that lacks this feature. The change raises the feature level to 8.

No arbiter votes from the first node's reload until all configured nodes are online with the new file. If half of the nodes fail in that
time, the groups stop. They start again when the nodes return, or after *haven confirm-off*.

After such a change, the cluster also needs all nodes to complete one that you make while havend is stopped.

# ROTATING THE KEY

*haven rotate-key* takes all nodes through the three steps of *keygen --rotate* in *haven*(8). All nodes must be online, and none may have
configuration changes that are not in effect. If the command is interrupted, the cluster keeps working; run the command again.

A witness must be online too. The command waits after each step until the witness has saved its new voting key; see *WITNESS* in
*havend*(8). After the rotation, each receiver of a mirror needs a new _mirror.conf_ from *haven files --receiver*.

With *--json*, the output has *changed* and *complete*, which are both true.

# COLLECTING A REPORT

*haven report* writes a tar archive to _FILE_, which must not exist. The default is _haven-report-DATE-TIME.tar_ in the current directory.
For each node, the archive has the configuration in effect, the status, the links, the problems, the health checks, the last 1000 events,
the last 10000 lines of havend's journal, the IP addresses, and the versions of haven, the kernel and the distribution. The command names
the nodes that it cannot reach, and still succeeds. With *--json*, it prints the members *file* (the path of the archive) and *missing* (the
nodes that sent no report).

The secrets that *haven check --print* hides are hidden in all files of the archive, except for words of fewer than four letters or digits.
The key and password files are not read. haven cannot recognize other secrets that your programs write to the log, so review the archive
before you share it.

# NETWORK AND SECURITY

The commands connect to the nodes' heartbeat addresses, on the TCP port above the heartbeat port (695 by default). A node opens the port
only for 30 seconds after another node has asked for it in a heartbeat. The client must connect from a node's address and prove that it has
the key, and all data is encrypted. Serial links cannot be used, and NAT only with *local-address*.

Through the configuration, root on one node can run commands as root on all nodes. So can anyone who has the cluster key and can use a
node's address, for example root on a witness in the same network. To prevent this, set *apply = no* in the *cluster* section. *haven
report* then covers only the local node.

# SEE ALSO

*haven*(8), *haven.conf*(5)
