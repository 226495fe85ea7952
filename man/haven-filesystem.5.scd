haven-filesystem(5)

# NAME

haven-filesystem - failover of file systems on shared disks, and of NFS servers

# DESCRIPTION

A *filesystem* section manages a file system on shared storage. _shared-disk.md_ and _file-server.md_ are the guides.

# SECTIONS

## filesystem

A *filesystem* _PATH_ section in a group mounts a file system at _PATH_, which is created if necessary. Remove the file system from
_/etc/fstab_, or give it the *noauto* option there.

*device* = _PATH_
	The block device. Use a name that is the same on all nodes and after every boot, such as one in /dev/disk/by-id or
	/dev/disk/by-uuid, or an LVM logical volume in the form /dev/GROUP/NAME (see *LVM AND ENCRYPTION*). haven waits up to 30 seconds
	for the device to appear. Required.

*type* = _TEXT_
	The file system type, such as ext4, xfs or btrfs. Default: detected from the device.

*options* = _TEXT_
	Options for *mount*(8), such as "noatime,discard". Default: none.

*guard* = _WORD_
	What prevents writes from a node that is presumed to have failed: the confirmation that it is off (*cluster*), the disk itself
	(*reservation*), or the confirmation and a disk heartbeat (*lease*). See *FENCING AND SPLIT BRAIN PROTECTION*. Default: cluster.

*lease* = _PATH_
	The partition for the disk heartbeat of *guard = lease*. It must be empty, at least one megabyte in size, and visible to all nodes.
	Default: none.

*key* = _PATH_
	The LUKS key file, as for *cryptsetup --key-file*. The file must be the same on all nodes and readable only by root. Default: none.

*key-command* = _COMMAND_
	Instead of *key*, a command that prints the LUKS passphrase on one line, such as the client of a key server. Default: none.

*monitor-interval* = _TIME_
	The interval between health checks. A check verifies that the file system is mounted read-write, that nothing is mounted over it, that
	the kernel has not shut the file system down after an error, and that its disk responds. Range: 1s to 24h. Default: 10s.

*monitor-timeout* = _TIME_
	Timeout for one health check. Two consecutive checks that time out or give no clear result are a failure, unless the disk has
	completed writes in between. Range: 1s to 1h. Default: 20s.

*start-timeout* = _TIME_
	Time allowed for mounting, not counting a file system check. Range: 1s to 1h. Default: 5m.

*stop-timeout* = _TIME_
	Time allowed for unmounting. haven waits longer while cached data is still being written. Range: 1s to 1h. Default: 1m.

## nfs

An *nfs* _NAME_ section in a group runs NFS-Ganesha for NFS 4.0 to 4.2, and optionally version 3. Clients of a *mirror* must mount again
after every move. Changes of *export*, *clients*, *read-only* and *squash* need no restart.

Place the section after the file system and immediately before the virtual IP, because clients must be able to reconnect within 30 seconds
of the server's start.

*export* = _LIST_
	The directories that clients may mount, which must be on the group's file systems, also through symbolic links. A missing directory is
	created with root as its owner. Required.

*clients* = _LIST_
	The addresses and networks that may mount the exports, such as 10.0.0.0/24. The server's own address (*address*, or 127.0.0.1) may
	always read attributes and list directories as the user nobody, for the health check. Default: any host that can reach the server.

*nfsv3* = yes|no
	With *yes*, clients may also use NFS version 3. After a failover, haven asks each client that held a lock to reclaim it. Default: no.

	If any client is recorded, the grace period (see *lease*) then never ends early. The NFSv3 locks of a crashed client last until it has
	rebooted.

	Every node must run rpcbind. haven runs its own rpc.statd from the package _nfs-common_, so mask the unit _rpc-statd_; the node itself
	can then mount NFSv3 only with *nolock*. A node can run only one NFSv3 server. The group must have a virtual IP, and *address* must not
	be set.

	_ports-and-files.md_ lists the further ports. The virtual IP must reach rpcbind, rpc.statd and the lock manager of each client, or the
	client loses its locks in a failover.

*read-only* = yes|no
	Whether the directories are exported read-only. Default: no.

*squash* = _WORD_
	Which client users are mapped to the user nobody: *root*, *all* or *none*. Default: root.

*address* = _ADDRESS_
	The only address on which the server listens, so that several NFS servers can share a node. List that virtual IP before the *nfs*
	section. Default: all addresses.

*port* = _NUMBER_
	The port on which the server listens. Range: 1 to 65535. Default: 2049.

*state* = _PATH_
	The directory of the client recovery records, on storage that fails over with the group.
	Default: .nfs-NAME on the group's first file system.

*lease* = _TIME_
	How long a disconnected client keeps its locks. A value below 10s is treated as 10s, and a value above 2m as 2m. Range: 5s to 1h.
	Default: 30s.

	Each start begins a grace period, which *haven status* shows on the active node. Clients can use open files, but cannot open, lock or
	remove any. The period ends within ten seconds after the last client has reconnected, which an idle one does within *lease*. A missing
	or NFS 4.0 client extends it to *lease* plus 30 seconds.

*monitor-interval* = _TIME_
	The interval between health checks. A check looks up each export as a client does, and verifies that there is free space for the client
	recovery records. The server has failed if it exits, which is noticed at once, or if none of its exports is available. Other findings
	are only reported. Range: 1s to 24h. Default: 10s.

*monitor-timeout* = _TIME_
	The time within which the server must answer a health check. Range: 1s to 1h. Default: 20s.

*start-timeout* = _TIME_
	Time allowed for the NFS server to start. Range: 1s to 1h. Default: 1m.

*stop-timeout* = _TIME_
	Time allowed for the NFS server to stop. Range: 1s to 1h. Default: 1m.

# FENCING AND SPLIT BRAIN PROTECTION

A group with a file system on a shared disk always has *exclusive = data*, and cannot use *accept-split*. With an even number of nodes, it
requires fence devices or a strong arbiter. See *haven-groups*(5).

## SCSI reservations

With *guard = reservation*, the disk accepts writes only from the active node, by a SCSI-3 persistent reservation. That also blocks writes
through a manual mount. A failover then needs no confirmation that the other node is off. Fibre Channel, SAS and iSCSI arrays can provide
these reservations.

- A two-node cluster needs a strong arbiter. With a weak one, haven behaves as with *guard = cluster*.
- A reservation covers a whole disk, so the group needs a disk of its own. Several file systems of the group can be on its logical volumes;
  the disk stays reserved until the last is unmounted.
- A multipath device is reserved over all its paths, including paths that appear later.
- All of the group's data must be on such file systems. Otherwise a failover still waits for the confirmation.
- A node that loses its reservation stops the group immediately.
- If the group stops while an unresponsive node might have the disk mounted, the disk stays reserved until that node has rejoined, is
  confirmed to be off, or the group starts again.
- Change *guard* only while the group is stopped.

haven never preempts the reservation of a machine outside the cluster. The start fails instead, and the error shows that machine's key.

## Disk heartbeat

With *guard = lease*, the active node writes a heartbeat to a separate partition four times per second. A node mounts the file system only
if no other machine has written there for 1.5 seconds. This also works between two haven clusters that share the disk.

Use the disk heartbeat for disks without SCSI reservations, and for file systems without multiple mount protection, such as xfs. It does not
stop a failed node from writing, so a failover still waits as with *guard = cluster*. If the heartbeat cannot be written, the file system
stays mounted, and haven reports the fault.

## Multiple mount protection in ext4

Multiple mount protection (MMP) guards against manual mounts and machines outside the cluster. Enable it while the file system is unmounted:

	tune2fs -O mmp -E mmp_update_interval=1 _DEVICE_

Before mounting, haven watches the MMP block for two seconds, and refuses a disk that another machine has mounted. If the last writer is
confirmed to be off, haven resets the block, so that the kernel skips its own, slower check.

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

If *device* has the form /dev/GROUP/NAME, haven activates the logical volume, with the metadata that is then on the disk, only while it is
mounted. A volume with any other path must already be active. Prevent LVM from activating the volume on every machine at boot:

	vgchange --setautoactivation n _GROUP_

With a system ID (*lvmsystemid*(7)), LVM itself allows only one machine to use the volume group, and haven changes the ID when the group
moves. Set *system_id_source = "uname"* in _/etc/lvm/lvm.conf_ on all nodes, and run *vgchange --systemid* _NODE_ _GROUP_ once.

All volumes of a volume group must belong to the same haven group. If LVM uses a devices file, as on Red Hat systems, add the disk to that
file on every node with *lvmdevices --adddev* _DISK_.

## LUKS encryption

haven keeps an encrypted device unlocked, as /dev/mapper/haven-..., for as long as its file system is mounted. Every node needs the package
_cryptsetup-bin_. No entry in _/etc/crypttab_ is needed; an unused device that such an entry has unlocked is locked and unlocked again.

A standby node tests a key that is a regular file, without unlocking the device, after each boot and each change of the file or the LUKS
header. The test needs as much time and memory as unlocking, so only one runs at a time. If cryptsetup fails for another reason than a wrong
key, the test is repeated every minute.

*key-command* runs only when a node takes over, so a key server must remain reachable when the active node fails. Unlocking adds a second or
two to a failover.

# ERRORS AND UNMOUNTING

## File system errors

haven never mounts a file system read-only, and treats one as failed that the kernel has made read-only or shut down.

Errors in an ext4 file system that stays writable are reported. A file system that is marked as needing a check gets _e2fsck -p_ before the
next mount.

If errors remain, the group is blocked on that node, with its DRBD device, logical volume and LUKS mapping open. *haven status* there shows
the _e2fsck_ command. No node checks or mounts the file system until you run *haven clear* _GROUP_, even if havend restarts or the node
fails.

## Busy file systems

Before haven unmounts a file system, it removes whatever keeps the file system busy, and reports each step in *haven events*:

- Mounts below the mount point are unmounted, and not restored later. The source of a bind mount stays mounted.
- Processes that have an open or mapped file, a working or root directory, or a Unix socket there get SIGTERM, and SIGKILL five seconds
  later. This applies even after *umount -l*.
- Loop devices whose file is on the file system are unmounted and detached, after their users have been terminated.
- The file system is also unmounted in containers and services that have their own mount namespace.

haven does not remove swap files, exports of the kernel's NFS server, sockets that systemd holds, loop devices whose file is on another file
system, or mapped devices on top of a loop device. If another group manages a mount below the mount point, haven waits ten seconds for that
group to unmount it, and the stop then fails.

A file system that remains busy blocks the group, and *haven status* shows what is using it.

## Manual mounts

*haven events* and *haven status* report a manual mount on a node that does not run the group. haven removes it only when havend starts or
maintenance ends. While the mount is writable, no other node mounts the file system or starts the resources after it, except to restart
those that it already runs.

# SEE ALSO

*haven*(8), *haven.conf*(5), *mount*(8), *tune2fs*(8)
