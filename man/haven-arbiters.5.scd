haven-arbiters(5)

# NAME

haven-arbiters - quorum tiebreakers of a haven cluster

# DESCRIPTION

This page describes the *arbiter* section of *haven.conf*(5). For an introduction to quorum, see *QUORUM AND SPLIT BRAIN* in that page. For
*arbiter fence*, see *haven-fencing*(5).

# SECTIONS

## arbiter none

The cluster has no quorum tiebreaker. This is the default. A cluster with an odd number of nodes needs no arbiter, because the majority
decides. In a two-node cluster, a node that receives no heartbeats on any link assumes that the other node has failed, and runs the groups
itself. A network partition can therefore cause a group to run on both nodes.

## arbiter majority

Prevents split brain in a cluster of four or more nodes without a tiebreaker. Groups run only while more than half of the nodes can
communicate, as in a cluster with an odd number of nodes. If exactly half of the nodes fail, or the network splits the cluster into equal
halves, the groups stop on all nodes. A four-node cluster therefore tolerates the failure of one node; with *arbiter witness*, it would
tolerate the failure of two nodes. *arbiter majority* has no settings.

## arbiter ping

A quorum tiebreaker for an even number of nodes. If a partition splits the cluster into two equal halves, the nodes that can ping the
*target* addresses continue to run groups. This reduces the risk of split brain, but if both halves can reach the targets, both might run
the same group.

*target* = _LIST_
	Addresses that answer ping while the network is healthy, such as the router's. Node addresses and virtual IPs are not allowed. At most 8
	addresses. Required. Every node pings each target every 20 seconds. If a target does not answer, *haven health* reports a problem.

## arbiter disk

A quorum tiebreaker that prevents split brain, for an even number of nodes that share a disk. A small area of the disk, initialized once
with *haven disk init*, provides the tie-breaking vote. If two nodes cannot communicate, at most one of them obtains this vote, so a group
never runs on both. A failure of the disk does not affect the groups as long as the nodes can communicate with each other.

The disk's tie-breaking vote is used only while a node is unreachable. To obtain the vote, the leader writes to the disk and then reads from
it. With the default timing, the disk has 290 ms to complete both operations. If the disk takes longer, the nodes' lease (their time-limited
permission to run groups) expires, and the groups stop until the disk responds. With any timing, the write and the read must finish within
the duration of the lease minus 1.5 heartbeat intervals.

To keep the tie-breaking vote, the leader repeatedly writes to the disk and reads from it. With the default timing, each such renewal of the
vote may take up to 2.4 s. A renewal is allowed more time than obtaining the vote, because the disk reserves the vote for the leader for 5s
by default (see this section's *dead* setting below). *haven check* reports the time limits for obtaining and for
renewing the vote, and *haven disk measure* reports the latency of the device. A separate process, _haven-disk_, reads the disk once per
heartbeat interval, so a slow disk blocks no other haven process.

Nodes can be added and removed while the cluster runs, as long as the arbiter's area on the disk has room for the new nodes; see
*haven disk init --nodes*.

*device* = _PATH_
	Path of the shared block device. Use a name that does not change across reboots, such as _/dev/disk/by-id/..._. Instead of a block
	device, you can give a file on a file system that all nodes mount and that supports direct I/O. Required.

*dead* = _TIME_
	How long the disk's tie-breaking vote stays reserved for the leader (the disk lease). The leader records the reservation on the disk, and
	no other node can obtain the vote until it expires. With a longer reservation, the leader keeps the vote through a longer disk outage,
	such as a path switch of multipath storage.

	However, a longer reservation can slow the failover after a second node failure. Suppose that one node is already down, and the leader
	is using the disk's vote. If the leader then fails too, the next leader cannot take over the groups until the reservation has expired.
	When only one node fails, the failover still occurs within the cluster's failure timeout (the *dead* setting in the *cluster* section).

	*dead* in *arbiter disk* must be at least as long as *dead* in the *cluster* section. With 0s, haven uses 5s or the cluster's failure
	timeout, whichever is longer. This setting cannot be changed while the cluster runs. Range: 0s to 1h. Default: 0s.

*link* = yes|no
	Whether the disk also serves as a heartbeat link. With *yes*, the nodes stay in contact through the disk even when all networks between
	them fail. Default: yes.

## arbiter witness

A quorum tiebreaker for an even number of nodes. The witness is a third machine that votes but runs none of the cluster's resources (see
*WITNESS* in *havend*(8)). With a witness, no network failure can cause a group to run on two nodes at once. If only the witness fails, the
groups keep running, and *haven status* warns that a further failure would stop them. A new cluster starts its groups only after a majority
of its nodes have contacted each other. In a two-node cluster, both nodes must therefore be up for the first start.

*address* = _LIST_
	Addresses of the witness. All addresses must belong to the same witness machine; haven uses them as alternative network paths. At most 8
	addresses. Required.

*port* = _PORT_
	UDP port of the witness. Range: 1 to 65535. Default: 6941.

## arbiter etcd

A quorum tiebreaker that prevents split brain with an even number of nodes, using an external etcd cluster (3.4 or later). The tie-breaking
vote is stored in an etcd key. The key is updated by compare-and-swap, so a node can change the key only if the node has read the key's
latest value. A separate unprivileged process, _haven-etcd_, communicates with etcd. While a node is down, the leader keeps the vote by
rewriting the key, and each write makes etcd's storage grow. After 600 writes in a row, the leader therefore moves the vote to a second key,
which it only has to read to keep the vote. The second key's name is the first key's name with _!_ appended.

If haven's key is deleted from etcd, etcd cannot break a tie until haven has recreated the key. The leader can recreate the key only while
more than half of the nodes are online. Restoring etcd from a backup brings back an outdated value of the key. haven notices this when a
node reads an older value than it has read before. etcd then cannot break a tie until the leader has recreated the key. haven does not
support etcd authentication (users and roles). An etcd cluster whose storage is full cannot grant a new vote, so enable automatic compaction
(_--auto-compaction-retention_).

*endpoint* = _LIST_
	URLs of members of one etcd cluster, such as https://10.0.0.9:2379. haven tries the URLs one after another. Required.

*key-prefix* = _TEXT_
	Prefix of the etcd key that stores the vote. The full key name is this prefix followed by the cluster name. Default: /haven/.

*ca* = _PATH_
	With https, the file of CA certificates used to verify the etcd members. Default: the system's CA certificates.

*cert* = _PATH_
	This node's client certificate, if etcd requires one. Default: none.

*cert-key* = _PATH_
	Private key of the client certificate. Default: none.

# SEE ALSO

*haven.conf*(5), *haven-fencing*(5), *havend*(8)
