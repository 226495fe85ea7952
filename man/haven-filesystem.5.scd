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

A *filesystem* section manages a file system on shared storage, such as a disk array that is attached to two servers. The active node mounts
the file system. Another node mounts it only after the active node has unmounted it or is confirmed to be powered off. The file system is
never mounted on two nodes at once.

# SECTIONS

## filesystem

A *filesystem* _PATH_ section in a group defines a file system that is mounted at _PATH_. haven creates the mount point if it does not
exist. Remove the file system from _/etc/fstab_, or give it the *noauto* option there. See *NESTED MOUNT POINTS* if one mount point is below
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
	How haven prevents writes from a node that is presumed to have failed. With *cluster*, another node mounts the file system only when the
	failed node is confirmed to be off. With *reservation*, the disk rejects the failed node's writes. *lease* adds a disk heartbeat to
	*cluster*. See *FENCING AND SPLIT BRAIN PROTECTION*. Default: cluster.

*lease* = _PATH_
	The partition to which the active node writes its disk heartbeat when *guard = lease* is set. The partition must be empty, at least one
	megabyte in size, and visible to all nodes. Default: none.

*key* = _PATH_
	The key file of a disk or volume that is encrypted with LUKS, in the format that *cryptsetup --key-file* accepts. The file must
	be the same on all nodes and readable only by root. Default: none.

*key-command* = _COMMAND_
	A command that prints the LUKS passphrase on one line, such as the client program of a key server. Use it instead of the *key* setting.
	The output of the command is passed only to cryptsetup. Default: none.

*monitor-interval* = _TIME_
	The interval between health checks. A check verifies that the file system is mounted read-write, that nothing is mounted over it, that
	the kernel has not shut the file system down after an error, and that its disk responds. Range: 1s to 24h. Default: 10s.

*monitor-timeout* = _TIME_
	Timeout for one health check. haven treats the file system as failed after two consecutive checks that time out or give no clear
	result. Range: 1s to 1h. Default: 20s.

*start-timeout* = _TIME_
	Time allowed for mounting the file system. A mount that takes longer is treated as a failed start. A file system check (fsck) is not
	subject to this timeout.
	Range: 1s to 1h. Default: 5m.

*stop-timeout* = _TIME_
	Time allowed for unmounting the file system. An unmount that takes longer is treated as a failed stop. However, haven waits beyond this
	time as long as cached data is still being written to the disk. Range: 1s to 1h. Default: 1m.

## nfs

An *nfs* _NAME_ section in a group defines an NFS server for protocol versions 4.0 to 4.2, and optionally version 3. The server moves with
the group. During a failover, clients wait for a few seconds and then continue with their open files and locks intact.

Place the *nfs* section after the file system and immediately before the virtual IP (see *EXAMPLES*), because clients must be able to
reconnect within 30 seconds of the server's start. Clients mount the export through the virtual IP of the group. Do not use the *soft*
mount option, which turns a failover into I/O errors.

Install the packages _nfs-ganesha_ and _nfs-ganesha-vfs_ on every node, and disable the systemd service that these packages install, with
*systemctl disable --now nfs-ganesha*. Users are identified by numeric ID, so the IDs must match on the server and the clients.

*export* = _LIST_
	The directories that clients may mount. The directories must be on a file system that belongs to the same group. If a directory does not
	exist, haven creates it with root as the owner. An export path can contain symbolic links, as long as they point to a location on the
	group's file systems. Required.

*clients* = _LIST_
	The addresses and networks that may mount the exports, such as 10.0.0.0/24. Default: any host that can reach the server.
	haven's health check connects from the NFS server's own address (the *address* setting, or 127.0.0.1). haven therefore always allows
	that address to access the exports. The health check can only read file attributes and list directories, as the user nobody.

*nfsv3* = yes|no
	With *yes*, clients may also use NFS version 3. After a failover, haven asks each client that held a lock to reclaim it. Default: no.

	An NFSv3 server cannot tell when all clients have reclaimed their locks. After every start, the server therefore waits for the whole
	grace period (see *lease*). During that period, it grants no new locks, and NFSv4 clients cannot open files. Reading and writing
	continue. NFSv3 locks do not expire: the locks of a client that has crashed are released when that client has rebooted.

	Every node must run rpcbind (*systemctl enable --now rpcbind*). haven runs its own rpc.statd, from the package _nfs-common_, so the
	node's own rpc.statd must not run (*systemctl mask --now rpc-statd*). Without that service, the node itself can mount NFSv3 exports only
	with the option *nolock*. A node can run only one NFSv3 server. The group must have a virtual IP, and *address* must not be set.

	Clients must be able to reach the TCP and UDP ports 111, 4045, 4046 and 20048 in addition to the NFS port (the *port* setting).
	Connections from the virtual IP must be able to reach rpcbind, rpc.statd and the lock manager of each client. A client that does not
	receive haven's request to reclaim its locks within the grace period loses its locks.

*read-only* = yes|no
	Whether the directories are exported read-only. Default: no.

*squash* = _WORD_
	Which client users are mapped to the user nobody: *root*, *all* or *none*. Default: root.

*address* = _ADDRESS_
	Restricts the server to listening on this address. Use this setting if several groups with an NFS server can run on the same node. If
	you use this setting, list the group's virtual IP (its *address* section) before the *nfs* section. Default: all addresses.

*port* = _NUMBER_
	The port on which the server listens. Range: 1 to 65535. Default: 2049.

*state* = _PATH_
	The directory in which the server stores its client recovery records. The directory must be on storage that fails over with the group.
	Default: .nfs-NAME on the group's first file system.

*lease* = _TIME_
	The NFS lease time: how long a disconnected client keeps its locks. After a failover, the server grants no new locks until all clients
	have reclaimed theirs, or until the grace period of *lease* plus 30 seconds has passed. A value below 10s is treated as 10s, because
	clients renew their leases no more often, and a value above 2m as 2m. Range: 5s to 1h. Default: 30s.

*monitor-interval* = _TIME_
	The interval between health checks. A check looks up each export as a client does, and verifies that there is free space for the client
	recovery records. haven treats the NFS server as failed only if none of its exports is available. Less serious problems that the check
	finds are only reported, in *haven health*. If the NFS server process exits, haven notices immediately, without waiting for the next
	check. Range: 1s to 24h. Default: 10s.

*monitor-timeout* = _TIME_
	The time within which the server must answer a health check. Range: 1s to 1h. Default: 20s.

*start-timeout* = _TIME_
	Time allowed for the NFS server to start. A start that takes longer is treated as failed. Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Time allowed for the NFS server to stop. A stop that takes longer is treated as failed. Range: 1s to 1h. Default: 1m.

# FENCING AND SPLIT BRAIN PROTECTION

A group with a file system on a shared disk always has *exclusive = data*, and cannot use *accept-split*. With an even number of nodes, it
requires fence devices or a strong arbiter. A watchdog or a fence device confirms that an unresponsive node is off (see *haven-fencing*(5)).
Without either, an operator must verify that, and run *haven confirm-off*.

## SCSI reservations

With *guard = reservation*, haven uses SCSI-3 persistent reservations, so that the disk accepts writes only from the active node. A failover
therefore does not have to wait for confirmation that the unresponsive node is powered off. A machine that hangs and later resumes cannot
write to the disk. Fibre Channel, SAS and iSCSI arrays can provide these reservations. *haven status* shows this mode as "protected by a
SCSI reservation".

- A two-node cluster needs a strong arbiter. With *arbiter ping* or *arbiter none*, the nodes would keep taking the reservation from each
  other, so haven behaves as with *guard = cluster*.
- A reservation covers a whole disk, so the group needs a disk of its own. Several file systems of the group can be on its logical volumes;
  the disk stays reserved until the last is unmounted.
- A multipath device is reserved over all its paths, including paths that appear later.
- All of the group's data must be on file systems with *guard = reservation*. With any other file system, or a volume that an agent
  activates, a failover still waits for confirmation that the node is off.
- A node that loses its reservation stops the group immediately.
- The reservation also blocks writes from a machine on which someone has mounted the disk manually.
- If the group stops while an unresponsive node might have the disk mounted, the disk stays reserved until that node has rejoined or you
  have run *haven confirm-off*. The node that next starts the group takes over the reservation.
- Change *guard* only while the group is stopped, and all nodes run a release that supports the new value.

haven never preempts the reservation of a machine outside the cluster. If such a machine has reserved the disk, the file system fails to
start, and the error shows that machine's reservation key.

## Disk heartbeat

With *guard = lease*, the active node writes a heartbeat to a separate partition four times per second. A node mounts the file system only
if no other machine has written there for 1.5 seconds. This also works between two haven clusters that share the disk.

Use the disk heartbeat for disks without SCSI reservations, and for file systems without multiple mount protection, such as xfs. It does not
stop a failed node from writing, so a failover still waits as with *guard = cluster*. If the heartbeat cannot be written, the file system
stays mounted, and an event reports it as degraded.

## Multiple mount protection in ext4

An ext4 file system can also protect itself against manual mounts and against machines outside the cluster. To enable multiple mount
protection (MMP), run this command while the file system is unmounted:

	tune2fs -O mmp -E mmp_update_interval=1 _DEVICE_

Before mounting, haven watches the MMP block for two seconds, and refuses a disk that another machine has mounted. If the last writer is
confirmed to be off, haven resets the block, so that the kernel skips its own check, which takes ten times as long. *haven status* shows
whether a file system is protected by MMP, a reservation or a disk heartbeat.

# NESTED MOUNT POINTS

A mount hides everything below its mount point, including other mounts. Within a group, list _/srv/data_ before _/srv/data/db_.

If two groups have a node in common, a mount point of one must not be below a mount point of the other. This applies to *filesystem*,
*gluster* and the OCF agent heartbeat:Filesystem, with two exceptions:

- The inner group names the outer group in *after*, and also in *with* unless the outer group has *everywhere = yes*.
- *apart* keeps the two groups on different nodes.

A file system must not hide another group's mirrored directory, database directory or GlusterFS brick either.

*haven check* cannot see nesting through a symbolic link, so each node checks again before mounting. A node that has something mounted below
the mount point cannot run the group until you remove that mount. Pseudo file systems such as rpc_pipefs, nfsd and proc do not count. If
another mount hides a *filesystem* resource, the resource has failed and cannot be unmounted, so the group is blocked until you remove that
mount.

# LVM AND ENCRYPTION

## Logical volumes

If *device* has the form /dev/GROUP/NAME, the logical volume is active only on the node that runs the group. haven activates the volume
before mounting it, using the LVM metadata that is on the disk at that time, and deactivates the volume after unmounting it. If *device*
refers to a logical volume by any other path, haven does not activate the volume, so the volume must already be active. Prevent LVM from
activating the volume on every machine at boot:

	vgchange --setautoactivation n _GROUP_

If the volume group has a system ID (see *lvmsystemid*(7)), LVM itself allows only one machine to use the volume group. To use this
protection, set *system_id_source = "uname"* in the *global* section of _/etc/lvm/lvm.conf_ on all nodes, and run *vgchange --systemid*
_NODE_ _GROUP_ once. When the haven group moves, haven changes the system ID to that of the new node.

All volumes of a volume group must belong to the same haven group. If LVM uses a devices file, as on Red Hat systems, add the disk to that
file on every node with *lvmdevices --adddev* _DISK_.

## LUKS encryption

haven keeps an encrypted device unlocked, as /dev/mapper/haven-..., for as long as its file system is mounted. Every node needs the package
_cryptsetup-bin_.

The device needs no entry in _/etc/crypttab_. If such an entry has unlocked the device and it is not in use, haven locks it, unlocks it
under its own name, and logs an event.

A standby node tests its key file without unlocking the device, once after each boot and after each change of the file or the LUKS header.
If the key is wrong, *haven health* lists the problem *filesystem-key-unusable*. A standby node does not test the key if the device is a
logical volume or a DRBD device, or if the key comes from *key-command*. *haven status* shows such a key as "not verified".

A node runs *key-command* only when it takes over the group and has to unlock the device. If you use a key server, that server must
therefore remain reachable when the active node fails. Unlocking the device adds a second or two to a failover, because LUKS is designed to
process a passphrase slowly.

# ERRORS AND UNMOUNTING

## File system errors

haven never mounts a file system read-only. If the kernel makes a file system read-only or shuts it down after an error, haven treats the
file system as failed.

If the kernel keeps an ext4 file system writable despite errors, *haven events* reports the errors, and haven repairs them before the next
mount. A file system that is marked as needing a check is checked with _e2fsck -p_ before it is mounted. *haven status* shows the progress.
If the check cannot repair the file system, the group moves to another node or waits for an operator.

## Busy file systems

Before haven unmounts a file system, it removes whatever keeps the file system busy, and reports each step in *haven events*:

- Mounts below the mount point, such as a tmpfs or the /proc of a chroot, are unmounted. If such a mount is a bind mount, its source stays
  mounted. haven does not restore these mounts later.
- Processes that use the file system or a mount below it get SIGTERM, and then SIGKILL five seconds later. A process uses a file system if
  it has a file open or mapped there, has its working or root directory there, or has bound a Unix socket there. This includes processes
  that still use the file system after a lazy unmount (*umount -l*). Other processes are not affected.
- Loop devices that are backed by a file on the file system are detached, wherever they are mounted. Before it detaches a loop device, haven
  unmounts the device and terminates the processes that use it.
- The file system is also unmounted in containers and services that have their own mount namespace.

haven does not remove swap files, exports of the kernel's NFS server, sockets that systemd holds, loop devices whose file is on another file
system, or mapped devices on top of a loop device. If another group manages a mount below the mount point, haven waits ten seconds for that
group to unmount it, and the stop then fails.

If the file system remains busy, the group cannot move (its state is *blocked*), and *haven status* shows what is using the file system.

## Manual mounts

*haven events* and *haven status* report a manual mount on a node that does not run the group. haven removes it only when havend starts or
maintenance ends. While the mount is writable, no other node mounts the file system or starts the resources after it, because two writers
would destroy the file system. A node that is already running those resources can still restart them.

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
