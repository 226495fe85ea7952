haven-socket(7)

# NAME

haven-socket - control socket protocol of havend

# DESCRIPTION

*havend*(8) listens on three Unix domain stream sockets in _/run/haven_. In both directions, each line is one JSON object. A request is
either a query, which changes nothing, or a command that changes the cluster. The settings *operators*, *viewers* and *lockers* in
*haven.conf*(5) control access.

_haven.sock_
	Accepts commands and queries from root and the *operators*. If *operators* is set, the *viewers* may also send queries here.

_view.sock_
	Accepts only queries, regardless of the user. It is available to the *viewers*, the operators and root.

_locks.sock_
	Accepts lock requests from the *lockers*, the operators and root. See *LOCKS*.

_haven.sock_ and _view.sock_ each serve up to 32 clients at a time. A client that neither sends a request nor reads a response for 30 s is
disconnected. This does not apply to a client that has read all responses and is waiting for havend to send more. The requests of each
client are answered in order.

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

For *events*, *count* is the number of most recent events to return (0 to 1000, default 20), and *after* excludes events up to and including
the given event number. If *all* is true, the events of all nodes are returned; this cannot be combined with *follow* or *after*.

The *foresee* query reports which groups would move to which nodes, and why. With *node* alone, it simulates the failure of that node
(*what* is "loss") and putting the node in standby (*what* is "standby"). If the request has neither member, the query simulates both cases
for every node. With both *group* and *node*, it simulates moving the group to that node (*what* is "move"). If the move is not possible,
the case has two additional members: *refused*, which contains a message, and *code*.

## Commands

These requests correspond to the commands of the same name in *haven*(8). havend responds with { ok, *text* } when the command is done.

[[ *command*
:[ *members*
|  move
:  group, [node, accept\_loss, who]
|  stop, start, clear
:  group
|  unlock
:  group (the name of the lock)
|  standby
:  node, [for, who]
|  online
:  node, [who]
|  maintenance
:  on, [for, text, who]
|  reload
:  [for]
|  confirm, restart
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
:  server
|  drill
:  group, [text, for, who]

The member *for* is a duration such as "2h"; in a *reload* request, it is the time within which the *confirm* command must follow. The
members *on* and *accept_loss* are Booleans. The member *who* names the person who gives the command, *about* names a monitored object such
as "web:http", and *server* is an address with an optional port.

# RESPONSES

A successful response has *ok*: true. A failed one has *ok*: false and the members *error* and *code*. Both types of response end with the
member *version*, the release of the responding havend.

*error* is a message that gives the reason and what to do. Its wording may change between releases. *code* is a stable name for the error,
such as *unknown-command*, *permission-denied*, *not-found* or *no-leader*. Events, nodes, groups and the quorum have a *code* too. The
document _events-and-metrics.md_ lists all codes. Earlier releases send no codes, and later releases might add new codes, so a client must
tolerate a missing or unknown code.

The response to *status* also has *api*, the protocol version, which is 1. Within a protocol version, members may be added, but they are
never renamed and their meaning never changes. Clients should ignore members that they do not know.

# LOCKS

On _locks.sock_, each connection represents one request for one lock. Up to 128 clients can be connected at a time. Closing the connection
cancels the request and releases the lock. If a program dies, the kernel closes its connection. To request a lock, send:

```
{"lock": "reports"}
```

The optional member *grace* is the number of milliseconds that the program needs to finish its work if the lock is revoked. The maximum is
one hour, and the default is 10000. havend responds with { lock, state }, where *state* is one of the following:

*waiting*
	The lock has not been granted yet. The member *node* names the node that holds it, or is "" if no node does.

*held*
	The program holds the lock. The member *token* is the fencing token, a number encoded as a JSON string. The token increases each time
	the lock is granted.

*leaving*
	The program must finish its work and close the connection.

On an error, havend sends { ok: false, error, code } and closes the connection. After a restart of havend, a program that holds a lock
must reconnect within 5 s and add the *token* to its request.

On a separate connection, the request { *confine*: "@_NAME_" } moves the process that sends it into the cgroup of a lock that is held on
this node. havend kills all processes in that cgroup before the lock can pass to another holder. A client that runs as root can also give
the name of a group instead of a lock. The response is { ok, confine }, with *error* on failure. *haven lock* and *haven run* use this
request if they cannot create a cgroup.

The protocol does not report when the lock expires. That time is published in shared memory, which *haven_lock()* in libhaven reads (see
_haven.h_). If havend hangs, a program that relies only on the socket might therefore continue to work after its lock has expired. The
only
protection in that case is the fencing token, which the program's data store should check.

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
