haven-socket(7)

# NAME

haven-socket - control socket protocol and JSON formats of havend

# DESCRIPTION

*havend*(8) listens on three Unix domain stream sockets in _/run/haven_. Each request and each response is one line that contains a JSON
object. A request is a query, which changes nothing, or a command. Root and group ID 0 have full access, and the settings *operators*,
*viewers* and *lockers* in *haven.conf*(5) admit other users.

_haven.sock_
	Commands and queries from the *operators*. If that setting is present, also queries from the *viewers*.

_view.sock_
	Only queries, from the *viewers* and *operators*.

_locks.sock_
	Lock requests from the *lockers* and *operators*; see *LOCKS*.

_haven.sock_ and _view.sock_ each serve up to 32 clients, and answer each client's requests in order. A client that neither sends nor reads
for 30 s is disconnected, unless it is waiting for more output, as after *watch*.

# REQUESTS

A request has the member *command* and the members in the tables, where brackets mark optional ones. An unknown member is an error.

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

In *events*, *count* is the number of most recent events (0 to 1000, default 20), and *after* is the sequence number after which they begin.
*all* selects the events of all nodes, and excludes *follow* and *after*.

*foresee* reports which groups would move where, and why. Each object in *cases* has the member *what*:

- With *node*, there are two cases: the node fails ("loss"), and it is put in standby ("standby"). Without members, there are these two for
  each node.
- With *group* and *node*, the case is a "move". If that is not possible, the object has the reason in *refused* and *code*.
- If a standby or move would be refused without *force*, the object has the reason in *refused*, and the affected groups in *stops*.
- An entry of *moves* has *leaves\_behind* if the group has directories with data that nothing replicates.

## Commands

These requests correspond to the commands of the same name in *haven*(8). The response { ok, *text* } means that the command was accepted;
the groups might still be stopping or starting. If the requested state was already in effect, the response has *changed*: false.

[[ *command*
:[ *members*
|  move
:  group, [node, accept\_loss, who, force]
|  stop, start, clear
:  group, [who]
|  unlock
:  group (the name of the lock)
|  standby
:  node, [for, who, force]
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
|  enable, test-alert
:  about, [who]
|  drain, undrain
:  server, [who]
|  drill
:  group, [text, for, who, force]
|  database
:  group, operation, [node, for, until, accept\_loss]
|  admin
:  operation, [for]; used internally by *haven-apply*(8)

*for* is a duration such as "2h"; in *reload*, it is that of *--confirm*. *on*, *accept_loss* and *force* are Boolean.
The member *takes_force* of the status is always true. *who* names the person who
gives the command, *about* a watched service such as "web:http", and *server* a real server's address with an optional port.

Without *group* or *node*, *maintenance* applies to the whole cluster.

*database* begins an operation of *haven-database*(8) on one node, by default the local one: "pause", "resume", "restart" (of a replica),
"rebuild", "adopt", "check" (whether the server can be restarted), or the query "status". "adopt" requires *accept_loss*, and only prepares
the data directory. The response { ok, *database* } comes as soon as the operation has begun; poll with "status". The object *database* has
the members *role*, *text*, *paused* and *restart_pending*. It also describes the server's latest operation, if there was one, with the
members *id*, *operation*, *state* ("running", "done" or "failed") and *error*. The operation "replay" requires *until*, in Unix time.

# RESPONSES

A response has *ok*: true, or *ok*: false with a message in *error* and an identifier in *code*. It ends with *version*, the release of
havend. _events-and-metrics.md_ lists the codes. A client must tolerate a missing or unknown code.

The response to *status* also has the protocol version in *api*, currently 1. Within a protocol version, members may be added, but they are
never renamed and their meaning never changes. Clients should ignore members that they do not know.

# STATUS AND EVENT OBJECTS

*haven status --json* prints this object, which is also the *view* of a *status* query:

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
  groups: [{ name, state, node, epoch, code, text, failed_on, failure, since_us, age_us, verification, placement,
             survives, failover_node, survives_text, survives_unverified, failover_loss, switchover_loses,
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
  problems:    [{ code, severity, object, group, node, since_us, cause, remedy,
                  caused_by: { code, object, group, node } }],
  unconfirmed: [{ code, severity, object, group, node, since_us, cause, remedy }] }
```

*maintenance* of a node or group
	Absent unless a single node, group or resource is in maintenance. For a node, the value is true. For a group, it says which is in
	maintenance: "group" (also one that *with* links to it), "node" or "resource".

*health*
	*ok*, *warning*, *critical* or *unknown*.

*problems*, *unconfirmed*, *problems_omitted*
	The confirmed and the unconfirmed problems of the cluster (_problems.md_), at most 256 together, and the number of those left out.
	*object* is a type and a name, such as "service nginx". *group* and *node* can be empty. *since_us* is when the fault was first
	observed.

*version*, *revision*
	The release of the havend that answered the query, and its git revision, if known.

*state*
	For a node: *online*, *standby*, *offline* or *leaving* (havend is stopping on the node).

	For a heartbeat link: *up*, *late* (no heartbeat for the time in the *warn* setting), *one-way-in* (this node receives from the peer,
	but the peer does not receive from this node), *one-way-out* (the reverse) or *down*.

	For a group: *started*, *starting*, *stopping*, *stopped*, *failed*, *blocked*, or *unknown* on a detached node.

	For the object *gate*, which describes the lease filter: *in-force* (active), *incomplete* (not attached to every interface),
	*impossible* (unavailable on this node) or *off* (disabled in the configuration).

*code*, *arbiter_code*
	The identifier of the condition that *text* describes, or empty.

*running_on*
	The reachable nodes on which the group is starting, running or stopping, separated by spaces, or absent. During a move, it includes the
	previous node.

*wait_node*, *wait_text*, *wait_left_us*
	The node on which a start, stop or move of the group waits, the condition that ends the wait, and the time until haven continues or
	cancels the operation, or -1 if there is no limit. All are absent without a wait. They follow its beginning and end within 2 s.

*kept_connections*, *kept_on*
	The number of connections that continue on former nodes of the group (*keep-connections*), and the names of those nodes, separated by
	spaces. Both are absent if there are none. A number of 1000 or more is a lower bound.

*failure*
	The cause of the group's last failure on the answering node, if that node is in *failed_on* and the cause is known.

*placement*
	*manual* while a *haven move* of the group is in effect, otherwise *automatic*. Absent if unknown.

*timing_pending*
	True if the configured timing is not in effect yet.

*unavailable*
	The protections and features that this node lacks the privileges for. *text* gives the cause and the remedy. *RUNNING IN A CONTAINER* in
	*havend*(8) lists the values of *name*.

*survives*, *stops*
	In *quorum*, *survives* is a message about the further failures that the cluster tolerates. *stops* names the groups with several nodes
	that would stop after a node failure nevertheless.

*survives*, *failover_node*, *survives_text*
	For a group, *survives* says whether it would continue after a failure of its active node. It is null if the group is not running, or a
	readiness check has no result yet. *failover_node* is the node that would take over, or empty. If *survives* is false or null for a
	running group, *survives_text* explains why.

*verification*
	For a started group, whether its resources are up and its checks have passed: "passed", "pending" or "failed".

*survives_unverified*
	The preconditions of the failover that haven cannot test (_problems.md_), separated by semicolons. The list is empty if *failover_node*
	is.

*failover_loss*, *switchover_loses*
	The data that a failover would lose, and whether a switchover would lose it too and is therefore refused. Both are absent if no such
	data is known.

*freeze_configured*, *freeze_possible*, *freeze_text*
	*freeze_possible* is true if a short disturbance would freeze the group on its active node instead of restarting it. Otherwise
	*freeze_text* gives the reason. *freeze_configured* is true if the group's own settings and resource types allow freezing.

*restart_least_us*, *restart_cause*
	The lower limit of the failure timeout that a slowly restarting group imposes (_disturbances.md_) and its cause, or 0 and empty.

*power*
	*off* if the node was fenced or is confirmed to be off, *fencing* while it is being fenced, and empty otherwise.

*silent_us*, *age_us*
	Microseconds since the last heartbeat on a link, the start of a group, the last change of a check, or the arbiter's last reply; -1 if
	there was none or the time is unknown.

*since_us*
	For a group, the time at which it started on its current node, in microseconds since 1970. The value is 0 if the group is not running
	or the time is unknown.

*leader*, *node*, *epoch*
	*leader* is empty if there is no leader. In a group's object, *node* is the owner. *node* and *epoch* are empty if the group is not
	assigned.

*everywhere*
	The state on each node, only for a group with *everywhere = yes*.

*drill*
	The last *haven drill* of a group, if any: { since_us, age_us, outage_us, from, to }.

*locks*
	The locks in use, with the holder's *node* and the *waiting* nodes. Without a quorum, these might be outdated.

*haven events --json* prints objects of the form { number, wall_us, kind, code, subject, text }. *number* is the sequence number of the
event on the node that recorded it. *wall_us* is the time in microseconds since 1970. With *--all*, each object also has the recording
*node*.

# LOCKS

On _locks.sock_, each of up to 128 connections requests one lock, and closing it releases the lock. To request a lock, send:

```
{"lock": "reports"}
```

The optional member *grace* is the number of milliseconds that the program needs to finish its work if the lock is revoked. The maximum is
one hour, and the default is 10000. havend responds with { lock, state }, where *state* is one of the following:

*waiting*
	The lock has not been granted yet. *node* is the holder's node, or "" if the lock is free.

*held*
	The program holds the lock. The member *token* is the fencing token: a number, encoded as a JSON string, that increases with each grant.

*leaving*
	The lock is being revoked. The program must finish its work within its *grace* time and close the connection.

On an error, havend sends { ok: false, error, code } and closes the connection. After a restart of havend, a holder must reconnect within
5 s, and repeat its request with its *token*.

A process that must not outlive a lock can send { *confine*: "@_NAME_" } on a separate connection. havend moves it into the cgroup of that
lock, whose processes it kills before the lock passes on. Root can name a group instead. The response is { ok, confine }, with *error* after
a failure. *haven lock* and *haven run* send this request if they cannot create a cgroup themselves.

After these commands have killed a job, they send { *killed*: "@_NAME_ _PROGRAM_" } on a separate connection, and havend logs the event
*program-killed*. Root can name a group instead of @_NAME_.

The response to { *turn*: "_NAME_" } on a separate connection is { ok, node }. *node* is the other node that has the lock's turn
(*haven-run*(8)), or "". havend grants a lock regardless of the turn.

A lock expires unless havend keeps renewing it. The expiry time is published only in shared memory, from which *haven_lock()* of libhaven
reads it. If havend hangs, a program that uses only the socket might continue after its lock has expired, so it should send *token* with
each write; see _applications.md_.

# EXAMPLES

List each group and its node from a shell, using *socat*(1):

```
echo '{"command": "status"}' | socat - UNIX-CONNECT:/run/haven/view.sock | jq -r '.view.groups[] | .name + " " + .node'
```

# SEE ALSO

*haven*(8), *haven.conf*(5)
