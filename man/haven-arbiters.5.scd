haven-arbiters(5)

# NAME

haven-arbiters - quorum tiebreakers of a haven cluster

# DESCRIPTION

This page describes the *arbiter* section of *haven.conf*(5). _arbiters.md_ explains how to choose an arbiter. For *arbiter fence*, see
*haven-fencing*(5).

# SECTIONS

## arbiter none

The default. An odd number of nodes needs no arbiter. In a two-node cluster, a node that receives no heartbeats runs the groups itself, so a
network partition causes split brain.

## arbiter majority

Prevents split brain in a cluster with an even number of four or more nodes, by running groups only while more than half of the nodes can
communicate. Four nodes therefore tolerate one failure; with *arbiter witness*, they would tolerate two. There are no settings.

## arbiter ping

A weak arbiter. If a partition splits the cluster into equal halves, each half that can ping the *target* addresses continues to run groups.

*target* = _LIST_
	Addresses that answer ping while the network is healthy, such as the router's. Node addresses and virtual IPs are not allowed. At most 8
	addresses. Required.

## arbiter disk

A strong arbiter on a shared disk, which is initialized once with *haven disk init*.

To obtain the vote, the leader writes to the disk and then reads from it. Both must finish within the lease minus 1.5 heartbeat intervals,
which is 290 ms with the default timing. Otherwise the groups stop until the disk responds. Each later renewal may take up to 2.4 s with the
default *dead* of this section. *haven check* reports both limits, and *haven disk measure* the latency of the device.

*device* = _PATH_
	Path of the shared block device. Use a name that does not change across reboots, such as _/dev/disk/by-id/..._. Instead of a block
	device, you can give a file on a file system that all nodes mount and that supports direct I/O. Required.

*dead* = _TIME_
	How long the disk's vote stays reserved for the leader. A longer time bridges a longer disk outage, such as a path switch, but delays
	the next leader if this one fails while it uses the vote. The value must be at least the cluster's failure timeout. 0s means 5s or that
	timeout, whichever is longer. This setting cannot be changed while the cluster runs. Range: 0s to 1h. Default: 0s.

*link* = yes|no
	Whether the disk also serves as a heartbeat link. With *yes*, the nodes stay in contact through the disk even when all networks between
	them fail. This setting cannot be changed while the cluster runs. Default: yes.

## arbiter witness

A strong arbiter on a third machine; see *WITNESS* in *havend*(8). It has no vote in a new cluster's first election.

*address* = _LIST_
	Addresses of one witness, which haven uses as alternative network paths. At most 8 addresses. Required.

*port* = _PORT_
	UDP port of the witness. Range: 1 to 65535. Default: 6941.

## arbiter etcd

A strong arbiter whose vote is a key in an external etcd cluster (3.4 or later), updated by compare-and-swap. haven also uses a second key,
whose name ends in _!_.

If the key is deleted, or a node reads an older value than before, as after a restore, etcd cannot vote until the leader has recreated the
key. That requires more than half of the nodes. Enable _--auto-compaction-retention_, and protect the key as _arbiters.md_ describes.

*endpoint* = _LIST_
	URLs of members of one etcd cluster, such as https://10.0.0.9:2379. haven tries the URLs one after another. Required.

*key-prefix* = _TEXT_
	The name of the etcd key is this prefix followed by the cluster name. Default: /haven/.

*ca* = _PATH_
	With https, the file of CA certificates used to verify the etcd members. Default: the system's CA certificates.

*cert* = _PATH_
	This node's client certificate, if etcd requires one. Default: none.

*cert-key* = _PATH_
	Private key of the client certificate. Default: none.

# SEE ALSO

*haven.conf*(5), *haven-fencing*(5), *havend*(8)
