haven-databases(5)

# NAME

haven-databases - PostgreSQL, MariaDB and DRBD disks with a copy on every node

# SYNOPSIS

	group shop-db {
		nodes = {alpha, beta}
		address 10.0.0.100/24 { }
		postgresql main { data = /var/lib/postgresql/15/main }
	}

# DESCRIPTION

A section *postgresql* or *mariadb* in a group of *haven.conf*(5) makes a database of the group's nodes: one is written, the others
keep copies, and when the one is gone another goes on with all that clients were told to be done. A section *drbd* does that for a
whole disk, whatever is stored on it.

# SECTIONS

## postgresql

*postgresql* _NAME_ { } in a group is a PostgreSQL server, version 13 or later, the same on all nodes of the group (tried:
13.23, 14.23, 15.18, 16.14, 17.10, 18.6, and 19 before its release). It runs on each of them: on the one that runs the group
it is written, on the others it follows. Each has the data for itself; no disk is shared, and nothing is set up by hand.
haven starts the server, replicates, lets another take over, and brings back who was away. A write is confirmed to the client when all copies that are
in step have it, so the failure of a node loses none; one that fails or falls behind is waited for no longer once the cluster
has taken note of that. What is in step, and how far the others are behind, stands in *haven status*. The address of the
group is taken when the server there can be written.

One database at most stands in a group, and its place in it means nothing: it starts first. Its unit of *systemd*(1) is
disabled (*systemctl disable --now postgresql*), since haven starts it. With an even number of nodes it takes a strong
arbiter, or *accept-split*, with which a network split lets both sides write and what one of them wrote is lost. See *COPIES*.

*data* = _PATH_
	The directory of its data, the same on every node. What one node has there before the first start is what all get;
	if none has anything, an empty database is made. Required.

*port* = _NUMBER_
	TCP port of the server. 0 to 65535. Default: 0. That is what its configuration says, or 5432.

*config* = _PATH_
	Its configuration file. Default: _/etc/postgresql/VERSION/NAME/postgresql.conf_ for data in
	_/var/lib/postgresql/VERSION/NAME_ where that is there, else postgresql.conf in *data*.

*programs* = _PATH_
	The directory of the server's programs, such as _/usr/lib/postgresql/15/bin_. Default: found by the version of the
	data, or the newest.

*user* = _NAME_
	The server runs as this user, to whom the data belongs. Default: postgres.

*start-timeout* = _TIME_
	When a copy that is to be written and cannot be yet counts as failed. 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	When its stop counts as failed. 1s to 1h. Default: 1m.

## mariadb

*mariadb* _NAME_ { } in a group is a MariaDB server (tried: 10.11.19, 11.8.9), as *postgresql*. Two nodes at a time are in step, the one
that is written and one more; others follow beside them, and take the place of one that is gone. They execute what they receive
with four threads, unless *slave_parallel_threads* stands in the server's own files. What would leave something out of a copy there counts for nothing:
*replicate_do_db* and its like, *slave_skip_errors*, and *binlog_format* = STATEMENT, for which it is MIXED. With *binlog_do_db* or
*binlog_ignore_db* some changes never leave the node that is written; the status says so.

*data* = _PATH_
	The directory of its data, such as _/var/lib/mysql_. Required.

*port* = _NUMBER_
	TCP port of the server. 0 to 65535. Default: 0. That is what its configuration says, or 3306.

*config* = _PATH_
	Its configuration file. Default: the one that the server finds by itself.

*programs* = _PATH_
	The directory of the server's programs. Default: found.

*user* = _NAME_
	The server runs as this user, to whom the data belongs. Default: mysql.

*start-timeout* = _TIME_
	As of *postgresql*. 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	As of *postgresql*. 1s to 1h. Default: 1m.

## drbd

*drbd* _NAME_ { } in a group of two nodes is a disk that both keep alike, by DRBD in the kernel (8.4, as in Debian 12; with 9 only what its
own programs make of haven's file was tried) and the package drbd-utils. The group's node writes it, usually through a
*filesystem* of the same group; each block is on both disks before it counts as written:

	group files {
		nodes = {alpha, beta}
		drbd files { disk = /dev/vg0/files }
		filesystem /srv/files { device = /dev/drbd0 }
		address 10.0.0.111/24 { }
	}

haven writes DRBD's resource file, _/etc/drbd.d/NAME.res_, sets the device up on both nodes and makes it writable on the one that has the group.
It is what DRBD asks when it loses the other node (its *fence-peer*): writes wait until the cluster has noted that the other copy does not
count, and only then go on. Two nodes that write are out of the question; if people bring it about, the one that has the group wins, and the
other takes over its blocks. With an even number of nodes it takes a strong arbiter, as *postgresql* does.

What only the other one had is kept where *disk* is a logical volume: as a snapshot beside it, named by epoch and date, before anything is
overwritten. So is what a node has whose newest writes were given up by *--accept-loss*. *haven files* lists them, with the commands to look at one and to
remove it; as long as it is there it takes room, and makes writes slower.

A backup is put back through *device*, on the node that has the group. DRBD does not notice when the disk below is replaced by an older
state of itself while it is down, and takes that for what was in step: *drbdadm invalidate NAME*, typed there, copies all anew.

Nothing is done to a disk that holds anything. One that begins and ends with a megabyte of zeros is prepared by haven, and the first time an
empty file system is made on it, of the *type* of the *filesystem*, or ext4. For any other the status names the command that prepares it,
*drbdadm create-md NAME*, which says what becomes of what is there; DRBD needs some megabytes at the end for itself.

*disk* = _PATH_
	The partition or logical volume below it, on both nodes, of which the smaller one counts. Another one, or another *device*, is
	taken with *systemctl restart havend*: first on one node, and when that is in step again, on the other. Required.

*device* = _PATH_
	What is mounted instead of it. Several need one each. Default: /dev/drbd0.

*port* = _NUMBER_
	TCP port over which the nodes copy; several devices need one each. 1 to 65535. Default: 7789.

*link* = _NUMBER_
	Over which of the nodes' addresses: 2 is the second in *address* of each *node*, such as a cable between them. 1 to 8. Default: 1.

*keep* = *yes*|*no*
	Whether there has to be such a snapshot. A node that has no room for it takes over nothing, and says what is missing, until
	there is; with *no* what only it has is given up. Without LVM nothing is kept. Default: yes.

*start-timeout* = _TIME_
	As of *postgresql*. 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	As of *postgresql*. 1s to 1h. Default: 1m.

# COPIES

*First start.* One node has data in *data*: the others copy it, and clients are served meanwhile. None has: an empty database
is made. Several have: the group is *blocked*, for haven cannot know which one counts, and its status names them and the
order that chooses (*haven move* with *--accept-loss*).

*In step* are the copies without whose confirmation no write is confirmed to a client. One of them takes over when the node
that is written is gone. Where none of them can be reached, the group is *blocked* until one is back, or until somebody
accepts the loss: the status says how large it is. So is a group with *arbiter fence* whose node was
away and is then started alone: it cannot know what the other wrote meanwhile. A copy that was away first gets what it lacks, then counts again.
What it has and nobody else, which is never more than what no client was told to be done, is taken back.

*Full disk.* When less than 24 MB are left where the data or its log lies, the database moves to a copy in step that has room. If none
has, it stays. The node counts as well again when 64 MB are free.

*Reading elsewhere.* A group of its own takes clients that only read to a copy, and leaves the written one to the others:

	group shop-read {
		nodes = {alpha, beta}
		reads = shop-db
		lag = 10s
		address 10.0.0.101/24 { }
	}

It runs on a node whose copy follows and is behind by *lag* at most, on the one that is written if there is no such node, and
goes elsewhere by itself when that changes. Where no copy can be read so, and none is written, it stays where it is. Behind means: so
long ago the copy had all that the written one had sent.

*By hand.* The server's own tools work as ever; but it is *haven stop* that stops it, *haven move* that has another node written
(a PostgreSQL server first writes out its pages, for 10 seconds at most, while clients are served), and *haven maintenance* that leaves it alone. A server that somebody kills or stops is started again.

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-checks*(7)
