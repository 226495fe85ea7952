haven-compose(5)

# NAME

haven-compose - failover of a Docker Compose project

# DESCRIPTION

A *compose* resource runs an unchanged compose file on one node of its group. _compose.md_ is the guide.

Every node of the group needs Compose, cgroup version 2, and a Docker engine that runs as root, starts at boot and listens on
_/run/docker.sock_. The tests use Docker 20.10 with Compose 1.29, and Docker 26 with Compose 2.26.

# SECTIONS

## compose

In *compose* _NAME_, _NAME_ must be the name that Compose gives the project: that of the file's directory, unless the file has *name*, or
_.env_ has *COMPOSE_PROJECT_NAME*. A project can have up to 40 services.

*file* = _LIST_
	The compose file, or up to eight that Compose merges. If the only file has a default name, such as _compose.yaml_, an override file
	beside it is merged too. Compose runs as root, and gets no variables from your shell, so put them in _.env_; that includes
	*COMPOSE_PROFILES*. A file cannot be in a volume or on a shared disk. Required.

*start-timeout* = _TIME_
	Time for the containers to become healthy. Range: 1s to 1h. Default: 5m.

*stop-timeout* = _TIME_
	Time after which all remaining containers are killed. Range: 1s to 1h. Default: 1m.

# STARTING AND STOPPING

The first start keeps the containers that are running. Before it, haven does not touch the project on any node, and waits while another
node runs it.

Later starts neither pull nor build an image. On the node where the project last ran, they keep the existing containers, as a reboot does.
Elsewhere, outdated containers are recreated. Compose 1.29 cannot do that with Docker 26 or later, so haven then removes the stopped ones.
The project has started when every container runs and passes its health check, if it has one. A container may instead exit with 0, unless
its restart policy is *always* or *unless-stopped*.

A stop follows *depends_on*, *stop_signal* and *stop_grace_period*, and is complete when the containers' cgroups are empty. It works while
the engine hangs. The containers are not removed, so their logs remain. If the node loses its lease, the containers are frozen or killed at
once.

haven sets the restart policy of each container to *no*, so that Docker cannot start it at boot. On a node that does not run the group,
haven kills each container that has the project's label as soon as Docker creates its cgroup. In maintenance, haven neither stops nor
restarts a container.

# FAILURES

haven restarts a container that exits with an error, or whose health check passed and now fails. Five seconds after your own last command
on a container, haven starts those that are stopped or missing. The group's checks cause no restart meanwhile.

haven also restarts a container that leaves its clients waiting, even if it has no health check; see *Unread requests* in *haven-checks*(7).
UDP replies from another address than the virtual IP are reported, for the host's network and for the first 16 UDP ports that a container
publishes.

If a check of the group fails, haven first runs the containers' health checks, and restarts only the containers that fail or take more than
10 s. If there are none, it restarts the project.

If a container has kept exiting for 30 s, stays unhealthy after its restart, or hangs three times without working for two minutes in
between, haven restarts the project once, and then moves the group once. If the container still fails, the others keep running, and health
reports *compose-service-failing*. These remedies become available again when the project has worked for 30 s, and two minutes have passed
since the last hang or move.

After a restart of the engine, haven at once starts the containers that their restart policies would have started.

haven does not start an engine that you have stopped, even if _docker.socket_ is active.
An engine that hangs or is stopped causes no action while the containers run and the group's checks pass. Otherwise the group moves after a
minute. The engine is also the containers' name server, so give the group a check. An engine that is only slow to start a container has the
whole *start-timeout*.

# PATHS

haven derives these paths from the file. *haven check* lists them.

Data
	Named volumes of the driver *local*, and writable bind mounts of directories. A *volume* without *paths* holds them, and adds a new one
	when a container first uses it, which restarts the project once. A *mirror*, a *filesystem* or the setting *paths* can hold them too.

Files
	The compose files, _.env_, the files that they name, secrets, configs, read-only mounts, and mounts of single files. They are compared
	and copied like the paths of *same*, so a change by a container needs *haven copy* too.

Ignored
	Sockets, devices, network file systems, and what belongs to the machine, such as _/etc/localtime_, _/proc_, _/run_ and _/tmp_.

An anonymous volume, a writable directory that contains the compose file, and a read-only mount that exceeds 16 MiB or 10,000 entries are
neither data nor files. Neither is a single writable file that is an SQLite database, or is open for writing and not named _\*.log_; mount
its directory instead. If any of these, or data that nothing replicates, contains a file, health reports *state-not-replicated*, and
*no other node takes over*. To allow that anyway, add the problem to the cluster's *accept* setting, as in "state-not-replicated
cache:/data".

# IMAGES

The cluster records the image ID and the writable mounts with which each service last ran. A node that lacks such an image or a mounted
file, or whose compose file has other mounts, reports *compose-differs* and does not start the project. If the node has the image, but its
name belongs to another one, a planned move is refused, and a failover gives the recorded image its name back.

*haven copy* transfers the files and the images that the containers use. An image that the file names by its digest must be pulled on each
node instead.

If the active node is lost, *haven move* _GROUP_ _NODE_ *--accept-loss* starts the project with the images and files of _NODE_.

# REMOVING THE RESOURCE

Removing the section stops the containers. On the node where they last ran, they get their restart policies back.

# SEE ALSO

*haven.conf*(5), *haven-groups*(5), *haven-volume*(5), *haven-apply*(8)
