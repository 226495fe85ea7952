haven-volume(8)

# NAME

haven-volume - compare or rebuild the copies of a volume

# SYNOPSIS

*haven volume verify* _GROUP_

*haven volume rebuild* _GROUP_ _NODE_ [*--accept-loss*]

# DESCRIPTION

*haven volume* runs an operation on the volume (*haven-volume*(5)) or the *drbd* disk of _GROUP_, prints its progress, and returns when it has
finished. The group must be running, and is not interrupted. Permissions and the option *--json* are as in *haven-database*(8). If you
interrupt the command, the operation continues.

# OPERATIONS

*verify* _GROUP_
	Compares the two copies block by block, and fails if they differ. While the service writes, the comparison runs for a fifteenth of
	the time, and otherwise for half of it, at up to 100 MB/s.

	haven compares the copies of a volume by itself whenever the replica has become synchronous or the group has moved, and then once a
	week. A *drbd* disk is compared only by this command, because its swap space and discarded blocks can differ without harm.

*rebuild* _GROUP_ _NODE_ [*--accept-loss*]
	Overwrites the replica on _NODE_ with the primary's data, and waits until the replica is synchronous. The group cannot fail over
	meanwhile. A copy that might have writes which the primary lacks is overwritten only with *--accept-loss*.

# COPIES THAT DIFFER

A difference does not show which copy is wrong, so haven reports *data-copies-differ* and repairs nothing. Look for errors of either disk in
*dmesg* and *smartctl*, let the application check its data, or compare the files of both copies. The kernel's log has the sectors that
differ.

If the replica is damaged, rebuild it. If the primary is damaged, run *haven standby* _NODE_ *--force* for its node, rebuild that copy, and
run *haven online* _NODE_. Do that before either node reboots: when DRBD next resynchronizes, it overwrites the differing blocks of the
replica with those of the primary.

# READING A COPY

To read a replica that is not connected, or a volume while haven is not running, mount a copy of its backing store:

```
cp --sparse=always /var/lib/haven-data/GROUP.NAME/volume.img /var/tmp/copy.img
mount -o loop /var/tmp/copy.img /mnt
```

The files are below _/mnt/paths_. For a logical volume or a *drbd* disk, copy the device instead. Never mount the backing store itself.
Replaying its journal would change it, and without the journal, the latest synced writes are missing.

# EXIT STATUS

As in *haven*(8).

# SEE ALSO

*haven*(8), *haven-volume*(5), *haven-databases*(5)
