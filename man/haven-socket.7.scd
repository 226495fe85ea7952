haven-socket(7)

# NAME

haven-socket - control socket protocol and JSON formats of havend

# DESCRIPTION

*havend*(8) listens on three Unix domain stream sockets in _/run/haven_. Each request and each response is one line that contains a JSON
object. A request is either a query, which changes nothing, or a command that changes the cluster. The settings *operators*, *viewers* and
*lockers* in *haven.conf*(5) control access.

_haven.sock_
	Accepts commands and queries from root and from the users in the *operators* setting. If *operators* is set, the users in the *viewers*
	setting can also send queries to _haven.sock_. If *operators* is not set, the users in *viewers* must send their queries to _view.sock_.

_view.sock_
	Accepts queries but no commands, even from root. Root and the users in the *viewers* and *operators* settings can connect to this
	socket.

_locks.sock_
	Accepts lock requests from root and from the users in the *lockers* and *operators* settings. See *LOCKS*.

On all three sockets, members of the group with ID 0 have the same access as root.

_haven.sock_ and _view.sock_ each serve up to 32 clients at a time. A client that neither sends a request nor reads a response for 30 s is
disconnected. This timeout does not apply to a client that has read everything and is waiting for more output from havend. An example is a
client that waits for status updates after a *watch* query. The requests of each client are answered in order.

A program that only needs to know whether a group is active on this node does not need a socket. It can use *haven active* (see *haven*(8))
or the libhaven library (_haven.h_).

# REQUESTS

A request is an object with the member *command* and the members that the command requires. If a request contains an unknown member, the
whole request is rejected. In the tables, optional members are shown in brackets.

## Queries

[[ *command*
:[ *members*
:[ *response*
|  status
:  none
:  { ok, *view* }: the cluster status, as printed by *haven status --json*
|  watch
:  none
:  { *view* }, sent immediately, after each change, and every second
|  events
:  [count, after, follow, all]
:  One { *event* } per event, then { ok }. With follow: true, new events continue to be sent instead of { ok }.
|  explain
:  group
:  { ok, *text* }
|  foresee
:  [node, group]
:  { ok, *cases* }: a simulation, described below
|  checks
:  none
:  { ok, *checks* }, as printed by *haven checks --json*
|  lvs
:  none
:  { ok, *lvs* }, as printed by *haven lvs --json*

In an *events* query, the member *count* is the number of most recent events to return (0 to 1000, default 20). The member *after* is an
event's sequence number: havend returns only the events that came after that event. If *all* is true, the events of all nodes are returned.
An *events* query that has the member *all* cannot also have the member *follow* or *after*.

The *foresee* query simulates changes to the cluster, and reports which groups would move to which nodes, and why. In the response, the
array *cases* has one object for each simulated change. In each of these objects, the member *what* names the simulated change: "loss",
"standby" or "move". The members *node* and *group* of the request select what is simulated:

- With only *node*, the query simulates two cases: the node fails (*what* is "loss"), and the node is put in standby (*what* is "standby").
- With neither *node* nor *group*, the query simulates these two cases for each node in turn.
- With both *group* and *node*, the query simulates moving the group to that node (*what* is "move"). If the simulated move is not possible,
  its object in the array *cases* has two additional members: *refused*, a message that gives the reason, and *code*, the error code.

## Commands

These requests correspond to the commands of the same name in *haven*(8). havend responds with { ok, *text* } when it has accepted the
command. For *move*, *stop*, *start*, *clear*, *standby* and *online*, the response means only that a quorum has stored the request. The
groups might still be stopping or starting; use a *status* or *watch* query to see when they have finished. If the requested state was
already in effect, the response also has the member *changed* with the value false.

[[ *command*
:[ *members*
|  move
:  group, [node, accept\_loss, who]
|  stop, start, clear
:  group, [who]
|  unlock
:  group (the name of the lock)
|  standby
:  node, [for, who]
|  online
:  node, [who]
|  maintenance
:  on, [group, resource, node, for, text, who]
|  reload
:  [for]
|  confirm
:  none
|  restart
:  [group, resource] (both, or neither)
|  detach
:  none
|  fence, confirm-off
:  node, [text]
|  ack, disable
:  about, [text, who]
|  silence
:  about, for, [text, who]
|  enable
:  about, [who]
|  drain, undrain
:  server, [who]
|  drill
:  group, [text, for, who]
|  database
:  group, operation, [node, for, accept\_loss]
|  admin
:  operation, [for]; used internally by *haven-apply*(8)

The member *for* is a duration such as "2h". If a *reload* request has the member *for*, havend returns to the previous configuration after
that time, unless it has received a *confirm* command. The Boolean member *on* turns maintenance mode on or off. The Boolean member
*accept_loss* corresponds to the option *--accept-loss* of *haven move*. The member *who* names the person who gives the command. The member
*about* names the monitored service that the command applies to, such as "web:http". The member *server* is the address of a real server,
with an optional port.

A *maintenance* request applies to the whole cluster, unless it has the member *group*, the members *group* and *resource*, or the member
*node*.

A *database* request begins an operation of *haven-database*(8) on the database server of one node. The default is the node that receives
the request. The member *operation* is "pause", "resume", "restart" (of a replica), "rebuild", "adopt", "check" (which tests whether the
server can be restarted) or "status". "adopt" requires *accept_loss*, and prepares the node's data directory for use as the primary. Unlike
the command *haven database adopt*, the request does not move or start the group. The operation "status" is a query; all other operations
require permission to send commands. havend responds with { ok, *database* } as soon as the operation has begun. The object *database* has
the members *role*, *text*, *paused* and *restart_pending*. It also describes the server's latest operation, if there was one, with the
members *id*, *operation*, *state* ("running", "done" or "failed") and *error*. To find out when an operation has finished, poll with the
operation "status".

# RESPONSES

A successful response has *ok*: true. The response to a failed request has *ok*: false and the members *error* and *code*. Every response,
whether it reports success or failure, ends with the member *version*, which gives the release of havend that sent it.

*error* is a message that gives the reason and what to do. Its wording may change between releases. *code* is a machine-readable identifier
for the error that does not change between releases, such as *unknown-command*, *permission-denied*, *not-found* or *no-leader*. The objects
that describe events, nodes, groups and the quorum also have a *code* member. The document _events-and-metrics.md_ lists all codes. Old
releases of havend send no codes, and later releases might add new codes, so a client must tolerate a missing or unknown code.

The response to a *status* query also has the member *api*, which gives the protocol version. The current version is 1. Within a protocol
version, members may be added, but they are never renamed and their meaning never changes. Clients should ignore members that they do not
know.

# STATUS AND EVENT OBJECTS

*haven status --json* prints the following object, which is also the member *view* in the response to a *status* query. Its members are
never renamed, but new members might be added.

```
{ version, revision, cluster, self, leader, term, document, promise, timing, timing_pending,
  speed:       { heartbeat_us, dead_us, held_us, chosen, least_us, could_us, without_us, cause, late_us, wall_us,
                 restart_least_us, restart_cause },
  quorum:      { held, code, arbiter, arbiter_code, strength, text, age_us, votes, needed, survives, stops },
  gate:        { state, text },
  unavailable: [{ name, text }],
  maintenance: { on, text, who, why },
  nodes:  [{ name, state, code, text, watchdog, power, self, config_differs, boot, core,
             links: [{ name, state, silent_us }] }],
  groups: [{ name, state, node, epoch, code, text, failed_on, failure, since_us, age_us,
             survives, failover_node, survives_text, survives_unverified,
             freeze_configured, freeze_possible, freeze_text,
             eligibility: [{ node, code }],
             resources: [{ name, kind, state, text }],
             checks:    [{ name, state, text, age_us }],
             everywhere: [{ node, state, since_us, age_us }] }],
  locks:   [{ name, node, token, waiting }],
  watches: [{ name, node, up, down, unknown, text }],
  alerts: { waiting, text },
  refused: [{ reason, count, last_from }],
  health, problems_omitted,
  problems:    [{ code, severity, object, group, node, since_us, cause, remedy }],
  unconfirmed: [{ code, severity, object, group, node, since_us, cause, remedy }] }
```

*maintenance* of a node or group
	Present only if an individual node, group or resource was put in maintenance, as opposed to the whole cluster. For a node, the value is
	true. For a group, the value says what is in maintenance: "group" (this group, or a group that the setting *with* ties to it), "node"
	(the group's node) or "resource" (one of the group's resources).

*health*
	*ok*, *warning*, *critical* or *unknown*; see *health* in *haven*(8). Old releases of havend send neither *health* nor *problems*.

*problems*, *unconfirmed*, *problems_omitted*
	*problems* lists the problems of the whole cluster, the most severe first. *unconfirmed* lists the faults that have not yet lasted long
	enough to count as problems. *severity* is *service-down*, *redundancy-lost* or *warning*. *object* gives the type and the name of the
	affected object, such as "service nginx". *group* and *node* are empty if the problem does not belong to one group or node. *since_us*
	is the time at which haven first observed the fault. The document _problems.md_ lists the values of *code*. *problems* and *unconfirmed*
	together have at most 256 entries; *problems_omitted* is the number of entries that were left out.

*version*, *revision*
	The release of the havend that answered the query, and its git revision, if known.

*state*
	For a node: *online*, *standby*, *offline* or *leaving* (havend is stopping on the node).

	For a heartbeat link: *up*, *late* (no heartbeat for the time in the *warn* setting), *one-way-in* (this node receives from the peer,
	but the peer does not receive from this node), *one-way-out* (the reverse) or *down*.

	For a group: *started*, *starting*, *stopping*, *stopped*, *failed*, *blocked* (haven cannot start the group safely, for example
	because an unreachable node might still be running it) or *unknown* (havend on the group's node was stopped with *haven detach*; see
	*haven-maintenance*(7)).

	For the object *gate*, which describes the lease filter: *in-force* (active), *incomplete* (not attached to every interface),
	*impossible* (unavailable on this node) or *off* (disabled in the configuration).

*code*, *arbiter_code*
	A stable identifier for the condition of a node, a group, the quorum or the arbiter, or empty. _events-and-metrics.md_ lists the codes.
	The member *text* describes the same condition in words, which can change between releases.

*running_on*
	The reachable nodes on which the group is starting, running or stopping, separated by spaces. During a move, the list includes the
	previous node until that node has stopped the group, whereas the member *node* names only the node that the group is assigned to.
	*running_on* is absent if the list would be empty.

*failure*
	The cause of the group's last failure on the node that answers the query. The member *failed_on* lists the nodes on which the group has
	failed. *failure* is empty if the answering node is not in that list, or if the cause is unknown.

*timing_pending*
	True if the configuration sets a heartbeat interval (*heartbeat*) or failure timeout (*dead*) that the cluster has not applied yet.

*unavailable*
	The protections and features that this node lacks the privileges for. *text* gives the cause and the remedy. *RUNNING IN A CONTAINER* in
	*havend*(8) lists the values of *name*.

*survives*, *stops*
	In the object *quorum*, the member *survives* is a message that says which further failures the cluster can tolerate. Keeping quorum
	after a node failure does not guarantee that every group can fail over. If a group is configured for several nodes but could not fail
	over, the message says that failover is not assured, and includes the text of *stops*. The member *stops* names the groups that no other
	node is allowed to take over. These groups would stop after a node failure even if the cluster kept its quorum. *stops* is empty if no
	group would stop.

*survives*, *failover_node*, *survives_text*
	For a group, *survives* is true if the group would continue after a failure of its active node, and false if it would stop. *survives*
	is null if the group is not running. It is also null while the node that would take over is still checking whether it can run the group
	(its readiness checks). *failover_node* is the node that would take over, or empty. If *survives* is false or null for a running group,
	*survives_text* explains why.

*survives_unverified*
	A semicolon-separated list of the requirements for the group's failover that haven cannot test in advance. For example, haven cannot
	test whether a fence device with *confirm* = no works. The value of *survives* assumes that these requirements are met. The list is
	empty if there are no such requirements, or if *failover_node* is empty. The document _problems.md_ lists the cases.

*freeze_configured*, *freeze_possible*, *freeze_text*
	*freeze_possible* is true if a short disturbance would freeze the group on its active node instead of restarting it. Otherwise
	*freeze_text* gives the reason. *freeze_configured* is true if the group's own settings and resource types allow freezing.

*restart_least_us*, *restart_cause*
	With automatic tuning, the lower limit of the failure timeout that follows from the restart time of a group that cannot be frozen, and a
	description of the cause. The values are 0 and empty if there is no such limit.

*power*
	*off* if the node was fenced or is confirmed to be off, *fencing* while it is being fenced, and empty otherwise.

*silent_us*, *age_us*
	Elapsed times in microseconds. *silent_us* is the time since the last heartbeat on the link. For a group, *age_us* is the time since the
	group started. For a health check, *age_us* is the time since the check changed its state. In the object *quorum*, *age_us* is the time
	since the arbiter last replied. An elapsed time is -1 if the event has not happened yet or its time is unknown.

*since_us*
	For a group, the time at which it started on its current node, in microseconds since 1970. The value is 0 if the group is not running
	or the time is unknown.

*leader*, *node*, *epoch*
	*leader* is empty if there is no leader. In a group's object, *node* is the owner. *node* and *epoch* are empty if the group is not
	assigned.

*everywhere*
	The state of the group on each node. This member is present only for groups that have the setting *everywhere = yes*.

*drill*
	An object { since_us, age_us, outage_us, from, to } that describes the last failover test. This member is present only for groups that
	have been tested with *haven drill*.

*locks*
	The cluster-wide locks that are in use. In each entry, *node* names the node on which a program holds the lock. *waiting* names the
	nodes on which other programs are waiting for it. If the node that answers the query has no quorum, the lock's members *node* and
	*waiting* might be outdated.

*haven events --json* prints objects of the form { number, wall_us, kind, code, subject, text }. *number* is the sequence number of the
event on the node that recorded it. *wall_us* is the time in microseconds since 1970. *code* is a machine-readable identifier for what
happened, which does not change between releases. Events that an old release of haven recorded have no *code* member.
*subject* is the name of the node or group that the event is about, or is empty. With *haven events --all*, each object also has the member
*node*, which names the node that recorded the event.

# LOCKS

On _locks.sock_, each connection represents one request for one lock. Up to 128 clients can be connected at a time. Closing the connection
cancels the request and releases the lock. If a program crashes, the kernel closes its connection, so its lock is released too. To request a
lock, send:

```
{"lock": "reports"}
```

The optional member *grace* is the number of milliseconds that the program needs to finish its work if the lock is revoked. The maximum is
one hour, and the default is 10000. havend responds with { lock, state }, where *state* is one of the following:

*waiting*
	The lock has not been granted yet. The member *node* names the node on which another program holds the lock, or is "" if the lock is
	free.

*held*
	The program holds the lock. The member *token* is the fencing token: a number, encoded as a JSON string, that increases with each grant.

*leaving*
	The lock is being revoked. The program must finish its work within its *grace* time and close the connection.

On an error, havend sends { ok: false, error, code } and closes the connection. After a restart of havend, a program that holds a lock must
reconnect within 5 s to keep the lock. After reconnecting, the program sends its lock request again. The request must include the member
*token*, with the value that havend returned when it granted the lock.

A process that must not outlive a lock can ask havend to kill the process if this node loses the lock. The process opens a separate
connection and sends the request { *confine*: "@_NAME_" }. _NAME_ is the name of a lock that a program on this node holds. havend then moves
the process into the cgroup of that lock. havend kills all processes in that cgroup before the lock can pass to another holder. In a
*confine* request, a client that runs as root can name a resource group instead of a lock. havend then moves the client's process into the
cgroup of that resource group. The response to a *confine* request is { ok, confine }, with the additional member *error* if the request
failed. The commands *haven lock* and *haven run* send a *confine* request if they cannot create a cgroup themselves.

A lock expires unless havend keeps renewing it. The expiry time is published only in shared memory, from which *haven_lock()* of libhaven
reads it. If havend hangs, a program that uses only the socket might continue after its lock has expired, so it should send *token* with
each write; see _applications.md_.

# EXAMPLES

List each group and its node from a shell, using *socat*(1):

```
echo '{"command": "status"}' | socat - UNIX-CONNECT:/run/haven/view.sock | jq -r '.view.groups[] | .name + " " + .node'
```

Print each event as it occurs, in Python:

```
import json, socket

havend = socket.socket(socket.AF_UNIX)
havend.connect("/run/haven/view.sock")
havend.sendall(b'{"command": "events", "follow": true, "count": 0}\n')
for line in havend.makefile():
    event = json.loads(line)["event"]
    print(event["kind"], event["subject"], event["text"])
```

# SEE ALSO

*haven*(8), *haven.conf*(5)
