haven-alerts(7)

# NAME

haven-alerts - what haven watches, and whom it tells

# DESCRIPTION

*haven.conf*(5) names what is watched (*watch*) and who is told (*alert*). This page says what happens in between, and
then all their settings.

# STATES

A service of a host is *down* when one of its checks is, *up* when all are, and otherwise stays what it was; *unknown*
is what nobody has looked at. A node that takes a watch over shows as unknown what it has not seen to be up itself; what
was down stays down, since when it was, until it is seen to be up.

What was up becomes *unknown*, too, when a check cannot look any more, *fall* times in a row: a plugin says UNKNOWN or
was uninstalled, a file with certificates cannot be read. That is told, since nobody would learn now that it fails.

# WHO IS TOLD

An alert is told *down* of a failure once, when all of this has come true:

- it has lasted as long as the alert's *after* and *unacknowledged* say;
- it lies within a *period* of the service, and of the alert;
- nothing that it *depends* on fails. Since that may be found out later than the failure, a failure behind something
  else is told only when the slowest check of what it depends on would have failed too; and when that is well again,
  what is behind it has the time of its own checks to be found well. If the watch moves meanwhile, the next node
  waits as long again;
- it is neither silenced nor disabled, and nobody has acknowledged it;
- it is not *flapping*.

It is told *failing* whenever *every* has passed since, until it is acknowledged; *acknowledged* when that happens; and
*up* when it is over, if it was told of the failure and asks for *up*, whatever holds by then.

Of what has become unknown it is told *unknown*, by the same rules, and *up* or *down* when somebody has looked again.

Of nodes and groups, things are told when they happen: *down*, *up*, *moved*, *split*, *blocked*, *fenced*, *quorum*. An
alert with *unacknowledged* is not told of them.

# ONE MESSAGE FOR MANY THINGS

A mail, a request or an entry of the log holds all that came within *gather*, so that a dead switch is one message even
where no *depends* says so; programs are called for each thing. When *most* messages have gone in their time, what comes
on top waits and becomes one message. News (*up*, *moved*, *acknowledged*) may use three quarters of them, and failures
are told first, so that the start of a large cluster does not silence what fails after it.

# NONE LOST, NONE TWICE

What is to be told is written to the disk, and handed to the other nodes with the next heartbeats (over links by serial
line or disk it is not). The leader tells it, and tells the others that it has. What cannot be told, because the mail
server is down or the program fails, is tried again after a second, two, four, up to a quarter of an hour, by whoever
leads then. *haven status* says what waits and why. A new leader leaves the one before a second to say what it has told.
A node that has seen no leader for ten seconds tells what no other node has.

What is refused for good (a mail server's 5xx after the mail, a webhook's 4xx that is about the message) is not sent again:
the rest is told without it, and it in bare words. An address that a mail server cannot take now, as that of a full
mailbox, does not keep the mail from the others; it is tried alone for five days. Log and events name both.

Should the leader die in the moment between being told by a mail server that it has the mail and telling the others,
about a heartbeat, the next one sends the mail again, with the same Message-ID; programs find the same in *HAVEN_ID*.

What is counted and timed (failures in a row for *after*, *every*, *most*, changes for *flapping*) goes on where the node before
stopped, by the clocks of both. Of 512 waiting things one is dropped for the next, old news first; the log says so, and *HAVEN_DROPPED* how many.

# JSON

```
{ cluster, id,
  alerts: [{ alert, event, subject, watch, service, host, text, node, time }] }
```

_alert_ is a word of *on*; _subject_ a node, a group, or WATCH:SERVICE@HOST, whose parts _watch_, _service_ and _host_
are; _node_ saw it, at _time_ (UTC). _id_ is the same when a message is tried again. A status of 200 to 299 means that
it was told.

# SETTINGS

These sections stand in *haven.conf*(5).

## watch

Machines that are watched, whether they belong to the cluster or not. One node runs the checks, and another goes on
where it stopped: what failed since when, who has acknowledged it and what has been told move along. *haven checks*
lists all that is watched; *WHO IS TOLD* above says when.

*hosts* = _LIST_
	Addresses in numbers; names where its checks take names, as a url does. Each service is checked on each of them.
	Required.

*on* = _PLACE_
	Which node runs the checks: *leader*, or *"group NAME"*, the node that runs that group. Default: leader.

*depends* = _LIST_
	What the hosts are reached through, as _WATCH_:_SERVICE_ or _WATCH_:_SERVICE_@_HOST_: nothing of this watch is told
	while that fails on all its hosts, or on the one that is named, or while that depends itself on something that
	fails. Default: nothing.

## watch service

One thing that each host does; it is *down* when one of its checks is.

*period* = _LIST_
	When failures are told: days, then times, as in "mon-fri 8:00-18:00", "sat sun" or "22:00-6:00" (which ends on the
	next day), in the time of the node. What fails outside of all of them, and still does when one begins, is told
	then. Default: always.

*depends* = _LIST_
	As for the whole watch, for this service. Default: nothing.

*flapping* = "_NUMBER_ in _TIME_"
	So many changes count as flapping: that is told once, and nothing more until it has been quiet for as long. The
	number is 1 to 16. Default: 6 in 10m.

Its checks are those of a group (*haven-checks*(7)), except that they are written once for all hosts: the word that
says what to connect to is left out, and *%h* in any other value is replaced by the host, as in
url = "http://%h/health" (an IPv6 address gets its brackets).

## alert

Somebody is told. There may be several alerts, of these kinds: *exec*, *mail*, *webhook*, *mon* and *journal*. The
leader tells, so that each thing is told once; what cannot be told is kept, by every node, and tried again until it can,
see *NONE LOST, NONE TWICE*.

*name* = _NAME_
	What status and log call it. Default: its kind, with a number where there are several.

*on* = _LIST_
	What is told: *down*, a node, a group's service or something watched failed; *up*, it is back; *moved*, a group has
	another owner; *split*, a split or a second holder of an address was seen; *blocked*, something waits for a
	person; *failing*, what was told to be down still is (see *every*); *flapping*, it comes and goes; *fenced*, a
	node was powered off; *quorum*, it was lost; *acknowledged*, somebody takes care of it; *unknown*, nobody can look
	at something watched any more. Default: all of them.

*for* = _LIST_
	Only what is about these: a watch, a service of one as _WATCH_:_SERVICE_, a group, a node. Default: everything.

*period* = _LIST_
	When failures of what is watched are told, as in *watch service*. Default: always.

*after* = _NUMBER_, _TIME_ or *"*_NUMBER_ *in* _TIME_*"*
	A failure of what is watched is told after so many failures in a row of one of its checks (its *fall* is the least),
	seen one by one, or when it has lasted so long. With *"3 in 30m"* the failures need not be in a row: what fails
	is told once it has failed three times within half an hour, as mon's *alertafter 3 30m* has it; 1 to 16, and counted anew
	by the node that looks after another. Default: 1.

*every* = _TIME_
	How often a failure that lasts is told again (*failing*), until it is acknowledged; 0s is never. 0s to 8760h.
	Default: 0s.

*unacknowledged* = _TIME_
	Escalation: only failures are told that have lasted so long and that nobody has acknowledged by then, and their
	ends. 0s to 8760h. Default: 0s.

*most* = "_NUMBER_ in _TIME_"
	No more messages than this; what comes on top waits and then becomes one. The number is 1 to 1000.
	Default: 60 in 1h.

*timeout* = _TIME_
	After this, a delivery is given up, and tried again later. 100ms to 1h. Default: 30s.

## alert exec

A program is called for each thing that is told. Its environment, and its standard input as lines NAME=value, say what:
*HAVEN_ALERT* (one word of *on*), *HAVEN_EVENT*, *HAVEN_SUBJECT* (the node, group, or WATCH:SERVICE@HOST), *HAVEN_TEXT*,
*HAVEN_CLUSTER*, *HAVEN_NODE* (which saw it), *HAVEN_TIME* (UTC), *HAVEN_ID* (the same whenever it is tried again) and
*HAVEN_DROPPED* (how many before it could never be told). It has been told when the program's exit status is 0. It runs as
root, with all that root may do, as those of *alert mon* do; *runuser*(1) in front of it changes that.

*command* = _COMMAND_
	The program and its arguments. Required.

## alert mail

*to* = _LIST_
	Addresses, as "ops@example.org" or "Night Shift <night@example.org>". Required.

*from* = _ADDRESS_
	The sender. Default: haven at the whole host name of the node that sends, which is also its greeting.

*server* = _URL_
	Who takes the mail: smtp://HOST[:PORT], or smtps://HOST[:PORT] where TLS comes first. Default: smtp://localhost.

*tls* = _WORD_
	Whether the connection becomes encrypted (STARTTLS): *try*, where the server can, without a look at its
	certificate; *require*, with a certificate that is right; *off*. Default: try.

*user* = _NAME_
	For the login. Default: no login.

*password-file* = _PATH_
	Its first line is the password. Default: none.

*ca* = _PATH_
	A file with the certificates that may have signed the server's. Default: those of the system.

*gather* = _TIME_
	What comes within this time becomes one mail. 0s to 1h. Default: 5s.

## alert webhook

JSON is posted; see *JSON*.

*url* = _URL_
	Where to; http or https. Required.

*style* = *haven*|*slack*|*mattermost*|*teams*|*discord*|*google-chat*
	What reads it: *haven* is the JSON of this page; the others are services for teams, whose incoming webhook gets a
	text (*teams*: one of Workflows gets a card). Default: haven.

*header* = _LIST_
	Headers to add, as "X-Team: ops". Default: none.

*proxy* = _URL_
	What the request goes through, as http://proxy.example.org:3128. The environment names none. Default: none.

*token-file* = _PATH_
	Its first line is sent as the bearer token. Default: none.

*ca* = _PATH_
	A file with the certificates that may have signed the server's. Default: those of the system.

*gather* = _TIME_
	What comes within this time becomes one request. 0s to 1h. Default: 1s.

## alert mon

An alert script of *mon*(8) is called as mon calls it: with -s, -g, -h, -t, -u for a recovery and -a for an
acknowledgement, its own arguments behind them, and MON_ variables. Its standard input begins with the names of the
hosts that fail.

*command* = _COMMAND_
	The script and its own arguments. Required.

## alert journal

An entry in the system's log: in systemd's journal, with fields that have the names and values of the variables of *alert
exec* but *HAVEN_DROPPED*, so that *journalctl HAVEN_ALERT=down* finds them; where there is none, by syslog. It has been told when one of the
two has taken it. It takes no settings of its own.

# EXAMPLE

```
watch routers {
	hosts = {10.0.0.254}
	service ping { check icmp { } }
}

watch farm {
	hosts   = {10.1.0.11, 10.1.0.12}
	depends = routers:ping
	service http { check http { url = "http://%h/health"  interval = 5s } }
}

alert mail { to = ops@example.org  server = smtp://mail.example.org  every = 4h }
alert mail { name = boss  to = boss@example.org  unacknowledged = 30m }
```

# SEE ALSO

*haven.conf*(5), *haven*(8), *haven-checks*(7)
