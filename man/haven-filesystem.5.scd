haven-filesystem(5)

# NAME

haven-filesystem - failover of file systems on shared disks, and of NFS servers

# SYNOPSIS

```
group files {
	nodes = {alpha, beta}
	filesystem /srv/data { device = /dev/disk/by-id/wwn-0x5000c500a1b2c3d4 }
	service smbd { }
	address 10.0.0.111/24 { }
}
```

# DESCRIPTION

A *filesystem* section manages a file system on shared storage, such as a disk array that is attached to two servers. The node that runs
the group (the active node) mounts the file system. Another node mounts it only after the active node has released it or is confirmed to
be powered off. The file system is never mounted on two nodes at once.

# SECTIONS

## filesystem

*filesystem* _PATH_ in a group defines a file system that is mounted at _PATH_. haven creates the mount point if it does not exist.
Remove the file system from _/etc/fstab_, or give it the *noauto* option there. See *NESTED MOUNT POINTS* if one mount point is below
another.

*device* = _PATH_
	The block device. Use a name that is the same on all nodes and after every boot, such as one in /dev/disk/by-id or
	/dev/disk/by-uuid, or an LVM logical volume in the form /dev/GROUP/NAME (see *LVM AND ENCRYPTION*). haven waits up to 30 seconds
	for the device to appear. Required.

*type* = _TEXT_
	The file system type, such as ext4, xfs or btrfs. Default: detected from the device.

*options* = _TEXT_
	Options for *mount*(8), such as "noatime,discard". Default: none.

*guard* = _WORD_
	Selects how haven prevents writes from a node that is presumed to have failed. With *cluster*, another node mounts the file system only
	after the failed node is confirmed to be powered off. With *reservation*, the disk itself rejects the failed node's writes. With
	*lease*, haven requires the same confirmation as with *cluster*, and also uses a disk heartbeat. See
	*FENCING AND SPLIT BRAIN PROTECTION*. Default: cluster.

*lease* = _PATH_
	The partition for the disk heartbeat of *guard = lease*. It must be empty, at least one megabyte in size, and visible to all
	nodes. Default: none.

*key* = _PATH_
	The key file of a disk or volume that is encrypted with LUKS, in the format that *cryptsetup --key-file* accepts. The file must
	be the same on all nodes and readable only by root. Default: none.

*key-command* = _COMMAND_
	An alternative to *key*: a command that prints the passphrase on one line, such as a client of a key server. Only cryptsetup
	reads the output. Default: none.

*monitor-interval* = _TIME_
	The interval between health checks. A check verifies that the file system is mounted read-write, that no other mount hides it,
	that the kernel has not shut it down, and that its disk responds. Range: 1s to 24h. Default: 10s.

*monitor-timeout* = _TIME_
	Timeout for one health check. The file system counts as failed after two consecutive checks that time out or give no clear
	result. Range: 1s to 1h. Default: 20s.

*start-timeout* = _TIME_
	Timeout for mounting. The start fails if it takes longer. A file system check (fsck) is not subject to this timeout.
	Range: 1s to 1h. Default: 5m.

*stop-timeout* = _TIME_
	Timeout for unmounting. The stop fails if it takes longer, but haven keeps waiting as long as cached data is still being written
	to the disk. Range: 1s to 1h. Default: 1m.

## nfs

*nfs* _NAME_ in a group defines an NFS server for protocol versions 4.0 to 4.2. The server moves with the group. During a failover,
clients wait for a few seconds and then continue with their open files and locks intact.

Place the *nfs* section after the file system and immediately before the virtual IP (see *EXAMPLES*), because clients must be able to
reconnect within 30 seconds of the server's start. Clients mount the export through the virtual IP of the group. Do not use the *soft*
mount option, which turns a failover into I/O errors.

Install the packages _nfs-ganesha_ and _nfs-ganesha-vfs_ on every node, and disable their own service with
*systemctl disable --now nfs-ganesha*. Users are identified by numeric ID, so the IDs must match on the server and the clients.

*export* = _LIST_
	The directories that clients may mount. They must be on a file system of the group. A missing directory is created and is owned
	by root. Required.

*clients* = _LIST_
	The addresses and networks that may mount the exports, such as 10.0.0.0/24. Default: any host that can reach the server.

*read-only* = yes|no
	Whether the directories are exported read-only. Default: no.

*squash* = _WORD_
	Which client users are mapped to the user nobody: *root*, *all* or *none*. Default: root.

*address* = _ADDRESS_
	Restricts the server to listening on this address. Set it when several groups with an NFS server can run on the same node. The
	group's *address* section must then precede *nfs*. Default: all addresses.

*port* = _NUMBER_
	The port on which the server listens. Range: 1 to 65535. Default: 2049.

*state* = _PATH_
	The directory in which the server stores its client recovery records. It must be on storage that moves with the group.
	Default: .nfs-NAME on the group's first file system.

*lease* = _TIME_
	The NFS lease time: how long a disconnected client keeps its locks. When the lease expires, programs that hold the locks get errors.
	After a failover, the server grants new locks once all clients have reclaimed theirs. If a client does not return, the server waits for
	the lease time plus 30 seconds (the grace period). A value below 10s is treated as 10s, because clients do not renew their leases more
	often. A value above 2m is treated as 2m. Range: 5s to 1h. Default: 30s.

*monitor-interval* = _TIME_
	The interval between health checks. If the server exits, haven notices immediately. Range: 1s to 24h. Default: 10s.

*monitor-timeout* = _TIME_
	The time within which the server must answer a health check. Range: 1s to 1h. Default: 20s.

*start-timeout* = _TIME_
	Timeout for starting. The start fails if it takes longer. Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Timeout for stopping. The stop fails if it takes longer. Range: 1s to 1h. Default: 1m.

# FENCING AND SPLIT BRAIN PROTECTION

A group with a file system on a shared disk implicitly has *exclusive = data*. A cluster with an even number of nodes requires a strong
arbiter (quorum tiebreaker) or fence devices, and *accept-split* is rejected.

When the active node stops responding, another node mounts the disk only after the unresponsive node is confirmed to be powered off. A
*watchdog* or *fence* section provides this proof (see *haven.conf*(5)). Otherwise an operator must provide it with *haven confirm-off*.

## SCSI reservations

With *guard = reservation*, haven uses SCSI-3 persistent reservations, so that the disk accepts writes only from the active node. No
other proof is needed that an unresponsive node is off, and failover does not wait for one. A machine that hangs and later resumes cannot
write to the disk. Fibre Channel, SAS and iSCSI arrays can provide these reservations. *haven status* shows this mode as "protected by
a SCSI reservation".

- A two-node cluster needs a third vote to fail over with reservations alone (*arbiter* witness, disk, etcd or fence). With a weak arbiter,
  the two sides of a network partition would keep taking the disk from each other. With a weak arbiter, haven therefore powers off an
  unresponsive node first, as with *guard = cluster*.
- The file system needs a disk of its own, because a reservation covers the whole disk and not a partition.
- A multipath device is reserved over all its paths, including paths that appear later.
- Everything that the group writes must be on file systems with a reservation. If the group also contains a file system with another
  *guard*, or a volume that a resource agent activates, failover still requires proof that the unresponsive node is off.
- A node that loses its reservation stops the group immediately.
- A machine on which the disk was mounted manually is locked out as well.
- If the group stops while there is no proof that an unresponsive node has released the disk, the disk stays reserved, and no other
  machine can write to it. The node that next starts the group takes over the reservation. Stopping the group releases the reservation only
  after the unresponsive node has returned, or after *haven confirm-off*.
- All nodes must run a release that supports *guard = reservation* before you add it to the configuration. Change the setting only while
  the group is stopped.

haven never preempts the reservation of a machine outside the cluster. The start fails instead, and the error shows that machine's
reservation key.

## Disk heartbeat

With *guard = lease*, the node that has the file system mounted writes a heartbeat to a small, separate partition four times per second.
Before a node of this or another cluster mounts the file system, it watches that partition for 1.5 seconds. It refuses to mount while
another machine is writing heartbeats.

This mode is meant for disks without reservations and for file systems without multiple mount protection, such as xfs. It does not make the
disk reject writes from any machine. Proof that an unresponsive node is off is required, as with *guard = cluster*. If the heartbeat cannot
be written, the file system stays mounted, and an event reports it as degraded.

## Multiple mount protection in ext4

An ext4 file system can also protect itself against manual mounts and against machines outside the cluster. To enable multiple mount
protection (MMP), run this command while the file system is unmounted:

	tune2fs -O mmp -E mmp_update_interval=1 _DEVICE_

haven then watches the MMP block for two seconds and refuses to mount a disk that another machine has mounted. If the MMP block was last
written by a node that is confirmed to be off, haven clears the block. Without this step, the kernel would wait ten times as long before
mounting. *haven status* shows which protections are in effect.

# NESTED MOUNT POINTS

A mount hides everything below its mount point, including other mounts. Within a group, list _/srv/data_ before _/srv/data/db_.

If two groups have a node in common, *haven check* reports an error when a mount point of one group is below a mount point of the other
group. The rule covers *filesystem*, *gluster* and the agent heartbeat:Filesystem. There are two exceptions:

- The group with the inner mount point names the other group in both *with* and *after*. If the other group runs *everywhere*, *after*
  is sufficient.
- The *apart* setting keeps the two groups on different nodes.

A mount point also must not contain a directory in which another group keeps data on each of its nodes: a *mirror*, the *data* directory
of a database, or a Gluster brick.

Symbolic links are resolved only on the node itself. haven therefore checks again at run time, and does not mount a *filesystem* if that
would hide an existing mount. The node is not eligible for the group until the existing mount is removed. Kernel interfaces that hold no
data, such as rpc_pipefs, nfsd and proc, are exempt.

A *filesystem* that another mount hides counts as failed. It cannot be unmounted, so the group is blocked until you
unmount the file system that hides it.

# LVM AND ENCRYPTION

## Logical volumes

If *device* has the form /dev/GROUP/NAME, the logical volume is active only on the node that runs the group. haven activates the volume
before mounting it, using the LVM metadata that is on the disk at that time, and deactivates the volume after unmounting it. A volume that
is specified by any other name must already be active. Prevent LVM from activating the volume on every machine at boot:

	vgchange --setautoactivation n _GROUP_

If the volume group has a system ID (see *lvmsystemid*(7)), LVM itself restricts it to one machine. To use this protection, set
*system_id_source = "uname"* in the *global* section of _/etc/lvm/lvm.conf_ on all nodes, and run *vgchange --systemid* _NODE_ _GROUP_
once. haven transfers the system ID when the group moves.

All volumes of a volume group must belong to the same haven group. If LVM uses a devices file, as on Red Hat systems, add the disk to that
file on every node with *lvmdevices --adddev* _DISK_.

## LUKS encryption

An encrypted device is open, as /dev/mapper/haven-..., while its file system is mounted. Every node needs the package _cryptsetup-bin_.

The device needs no entry in _/etc/crypttab_. If such an entry has opened the device at boot, haven closes that mapping, unless it is in
use, and then opens its own mapping. An event identifies the entry.

The key is fetched when a node takes over, so a key server must remain available when the active node fails. By design, LUKS takes a
second or two to process a passphrase.

# ERRORS AND UNMOUNTING

## File system errors

haven never mounts a file system read-only. A file system that the kernel has made read-only or has shut down after an error counts as
failed.

If the kernel continues despite errors (ext4), *haven events* reports the errors, and the next start repairs them. A file system that is
marked as needing a check is checked with _e2fsck -p_ before it is mounted. *haven status* shows the progress. If the check cannot repair
the file system, the group moves to another node or waits for an operator.

## Busy file systems

When a file system must be unmounted, haven lists the processes that have files open on it in *haven events*. It sends them SIGTERM, and
SIGKILL five seconds later. Other processes are not affected. haven also terminates processes that still use the file system after a lazy
unmount (*umount -l*). haven also unmounts the file system in containers and services that have their own mount namespace.

If the file system remains busy, the group is *blocked*, and the reason shows what is using the file system.

## Manual mounts

If the disk is mounted manually on a node that does not run the group, *haven events* and *haven status* report it, but haven leaves the
mount in place. A file system is destroyed if two machines write to it. As long as the manual mount is writable, no other node starts this
file system or the resources that follow it in the group. A node on which these resources are already running may still restart them. Manual
mounts on standby nodes are unmounted when havend starts and when maintenance ends.

# EXAMPLES

An NFS server on a shared disk:

```
group files {
	nodes = {alpha, beta}
	filesystem /srv/data { device = /dev/disk/by-id/wwn-0x5000c500a1b2c3d4 }
	nfs home { export = /srv/data/home  clients = 10.0.0.0/24 }
	address 10.0.0.111/24 { }
}
```

A client mounts the export through the virtual IP:

```
mount -t nfs4 10.0.0.111:/srv/data/home /home
```

An encrypted disk that is protected by SCSI reservations:

```
group archive {
	nodes = {alpha, beta}
	filesystem /srv/archive {
		device = /dev/disk/by-id/wwn-0x5000c500a1b2c3d5
		guard = reservation
		key = /etc/haven/archive.key
	}
}
```

# SEE ALSO

*haven*(8), *haven.conf*(5), *mount*(8), *tune2fs*(8)
