haven-alerts(7)

# NAME

haven-alerts - host monitoring and alert notifications in haven

# DESCRIPTION

In *haven.conf*(5), a *watch* section defines hosts and services to monitor, and an *alert* section defines where notifications are sent.
This page describes how a failure becomes a notification, and then lists the settings of both sections.

# SERVICE STATES

A watched service has a separate state on each host. The service is *down* when any of its health checks is down, and *up* when all of them
are up. In any other case, the service keeps its previous state. A service that has not been checked is *unknown*.

When a node takes over a watch, that node shows each service as unknown until its own checks find the service up. A service that was down
stays down, with its original failure time, until it is found to be up.

A service that was up also becomes *unknown* when a check cannot be performed several times in a row. The check's *fall* setting gives the
number of times. This happens, for example, when a plugin returns UNKNOWN or has been uninstalled, or when a certificate file is unreadable.
haven sends a notification in this case, because a failure of the service would now go unnoticed.

# WHEN NOTIFICATIONS ARE SENT

An alert sends one *down* notification for the failure of a watched service, as soon as all of these conditions hold:

- The failure has lasted as long as the alert's *after* and *unacknowledged* settings require.
- The current time is within a *period* of the service and within a *period* of the alert.
- No dependency of the service (see the *depends* setting) is failing.
- The service is neither silenced nor disabled, and nobody has acknowledged the failure.
- The service is not *flapping*.

The failure of a dependency may be detected later than the failure of the service. The notification is therefore delayed for as long as the
slowest check of the dependencies needs to detect a failure. When a dependency recovers, the notification is delayed for as long as the
checks of the dependent service need to find that service up. If the watch moves to another node during either delay, the delay starts again
on the new node.

After *down*, the alert sends these notifications:

- *failing*, as a reminder at the interval given by the *every* setting, until the failure is acknowledged.
- *acknowledged*, when an operator acknowledges the failure.
- *up*, when the service recovers, provided that the alert reported the failure and its *on* setting includes *up*. Periods, dependencies,
  silencing, disabling and acknowledgements do not suppress this notification.

A service that becomes unknown causes an *unknown* notification under the same rules. An *up* or *down* notification follows when the
service can be checked again.

Events of nodes and groups are reported when they occur: *down*, *up*, *moved*, *split*, *blocked*, *fenced* and *quorum*. An alert that
sets *unacknowledged* does not report these events.

# BATCHING AND RATE LIMITS

One mail or webhook request contains all notifications that arrive within the batching window (the *gather* setting). A failed network
switch therefore causes one message, even if no *depends* setting describes the dependency. Programs are called once for each notification,
and the system log receives one entry for each notification.

When an alert has sent as many messages as its rate limit (the *most* setting) allows, further notifications wait and are then combined into
one message. Informational notifications (*up*, *moved* and *acknowledged*) may use only three quarters of the limit, and failures are sent
first. As a result, the many notifications at the startup of a large cluster cannot delay the report of a later failure.

# DELIVERY, RETRIES AND FAILOVER

A pending notification is written to disk and replicated to the other nodes with the next heartbeats. It is not replicated over serial or
disk links. The cluster leader delivers the notification and then informs the other nodes.

If delivery fails, for example because the mail server is down or the program fails, the current leader retries. The delay starts at one
second and doubles up to 15 minutes. *haven status* shows what is pending and why.

A new leader waits at least one second, so that the previous leader can report what it has delivered. A node that has seen no leader for ten
seconds delivers those pending notifications that exist only on that node.

A message that is rejected permanently is not sent again in the same form. A permanent rejection is a 5xx reply from a mail server after the
message body, or a 4xx status from a webhook that concerns the message itself. haven sends the other notifications without the rejected one,
and then sends the rejected notification separately, without its text.

If a mail server temporarily rejects one recipient, for example because the mailbox is full, the other recipients still receive the mail.
haven retries that recipient separately for five days. Both kinds of rejection appear in the log and as events.

A duplicate is possible if the leader fails after the mail server has accepted a mail but before the other nodes are informed. This window
is about one heartbeat interval long. The next leader then sends the mail again with the same Message-ID. Programs can recognize a duplicate
by *HAVEN_ID*.

After a failover, counters and timers continue where the previous node left off, based on the clocks of both nodes. This applies to the
count of consecutive failures (the *after* setting), the reminder interval (*every*), the rate limit (*most*), and the count of state
changes (*flapping*).

At most 512 notifications can be pending. When the queue is full, each new notification causes a queued notification to be dropped. Retries
for a single recipient are dropped first, then the oldest informational notifications, then the oldest failures. Each drop is logged, and
*HAVEN_DROPPED* gives the number of dropped notifications.

# JSON

A webhook with *style* = haven receives this object:

```
{ cluster, id,
  alerts: [{ alert, event, subject, watch, service, host, text, node, time }] }
```

- _id_ identifies the message and stays the same when delivery is retried.
- _alert_ is the notification type, one of the values of the alert's *on* setting.
- _subject_ is a node, a group, or WATCH:SERVICE@HOST. In the last case, _watch_, _service_ and _host_ contain the three parts.
- _node_ is the node that observed the event, and _time_ is when it did so, in UTC.

A response status of 200 to 299 counts as successful delivery.

# SETTINGS

These sections are written in *haven.conf*(5).

## watch

Defines hosts to monitor. They need not belong to the cluster. One node runs the checks. When another node takes over, it continues with the
same state: which services have failed and since when, who acknowledged the failures, and which notifications were sent. *haven checks*
lists all watched services. See also *WHEN NOTIFICATIONS ARE SENT*.

*hosts* = _LIST_
	Hosts to monitor. Each service is checked on each host. A host is given by its IP address. A host name is allowed if the checks accept
	names, as the *url* setting of an HTTP check does. Required.

*on* = _PLACE_
	Node that runs the checks: *leader* for the cluster leader, or *"group NAME"* for the node that runs that group. Default: leader.

*depends* = _LIST_
	Services that must work for these hosts to be reachable, such as a router, each written as _WATCH_:_SERVICE_ or
	_WATCH_:_SERVICE_@_HOST_. Failures in this watch are not reported while a dependency is failing. A dependency is failing if it is down
	on all of its hosts (or on the named host), or if one of its own dependencies is failing. Default: none.

## watch service

A *service* section in a watch defines one service that each host provides. The service is *down* when any of its checks is down.

The checks are the same as in a group (see *haven-checks*(7)), but are written once for all hosts. Omit the setting that names the host to
connect to. In any other value, *%h* is replaced by the host, as in url = "http://%h/health". In a URL, an IPv6 address is enclosed in
brackets automatically.

*period* = _LIST_
	Times at which failures are reported, in the node's local time. Each entry gives days, then times, as in "mon-fri 8:00-18:00", "sat sun"
	or "22:00-6:00". The last example ends on the next day. A failure outside all periods is reported when the next period begins, if it
	still persists. Default: always.

*depends* = _LIST_
	Dependencies of this service only. The syntax and effect are those of *depends* in *watch*. Default: none.

*flapping* = "_NUMBER_ in _TIME_"
	Flap detection. A service that changes state _NUMBER_ times within _TIME_ is flapping. Flapping is reported once. Nothing more is
	reported until the state has been stable for _TIME_. Range of _NUMBER_: 1 to 16. Default: 6 in 10m.

## alert

Defines a destination for notifications. There can be several alerts, of the types *exec*, *mail*, *webhook*, *mon* and *journal*. The
leader delivers the notifications, so that each is sent once. Every node keeps undelivered notifications, and delivery is retried until it
succeeds; see *DELIVERY, RETRIES AND FAILOVER*. The following settings apply to all types.

*name* = _NAME_
	Name of the alert in status output and in the log. Default: the alert type, with a number if there are several of that type.

*on* = _LIST_
	Notification types to send:

	- *down*: a node, a service of a group, or a watched service has failed.
	- *up*: the node or service has recovered.
	- *moved*: a group has moved to another node.
	- *split*: a split brain, or a second holder of an address, was detected.
	- *blocked*: an operator must intervene.
	- *failing*: a reported failure persists (see *every*).
	- *flapping*: a service keeps failing and recovering.
	- *fenced*: a node was powered off.
	- *quorum*: quorum was lost.
	- *acknowledged*: an operator has acknowledged a failure.
	- *unknown*: a watched service cannot be checked.

	Default: all types.

*for* = _LIST_
	Restricts the alert to these subjects. Each is a watch, a watched service (_WATCH_:_SERVICE_), a group or a node. Default: all subjects.

*period* = _LIST_
	Times at which failures of watched services are reported. The syntax is that of *period* in *watch service*. Default: always.

*after* = _NUMBER_, _TIME_ or *"*_NUMBER_ *in* _TIME_*"*
	Threshold for reporting the failure of a watched service. It has three forms:

	- _NUMBER_ (1 to 1000): one of the service's checks has failed this many times in a row. Individual probes are counted. A value below
	  the check's *fall* setting has the same effect as that setting.
	- _TIME_: the failure has lasted this long.
	- "_NUMBER_ in _TIME_" (1 to 16 failures): the failures need not be consecutive. With *"3 in 30m"*, a failing service is reported once
	  it has failed three times within half an hour, like *alertafter 3 30m* in mon. This count restarts when another node takes over the
	  watch.

	Default: 1.

*every* = _TIME_
	Interval between reminders (*failing*) while a failure persists and is not acknowledged. 0s disables reminders. Range: 0s to 8760h.
	Default: 0s.

*unacknowledged* = _TIME_
	Escalation delay. The alert reports only failures that have lasted this long without being acknowledged, and the recovery from those
	failures. Range: 0s to 8760h. Default: 0s.

*most* = "_NUMBER_ in _TIME_"
	Rate limit: at most _NUMBER_ messages are sent within _TIME_. Further notifications wait and are then combined into one message. Range
	of _NUMBER_: 1 to 1000. Default: 60 in 1h.

*timeout* = _TIME_
	Delivery timeout. An attempt that takes longer is aborted and retried later. Range: 100ms to 1h. Default: 30s.

## alert exec

Runs a program for each notification. Exit status 0 counts as successful delivery. The program runs as root with full privileges, as do the
scripts of *alert mon*. To run it as another user, prefix the command with *runuser*(1).

The program receives these variables in its environment, and also on standard input as NAME=value lines:

- *HAVEN_ALERT*: the notification type, one of the values of *on*.
- *HAVEN_EVENT*: the event kind.
- *HAVEN_SUBJECT*: the node, the group, or WATCH:SERVICE@HOST.
- *HAVEN_TEXT*: the message text.
- *HAVEN_CLUSTER*: the cluster name.
- *HAVEN_NODE*: the node that observed the event.
- *HAVEN_TIME*: the time of the event, in UTC.
- *HAVEN_ID*: an identifier that stays the same when delivery is retried.
- *HAVEN_DROPPED*: the number of earlier notifications that were dropped without being delivered.

*command* = _COMMAND_
	The program and its arguments. Required.

## alert mail

Sends notifications by SMTP.

*to* = _LIST_
	Recipients, such as "ops@example.org" or "Night Shift <night@example.org>". Required.

*from* = _ADDRESS_
	Sender address. Default: the user haven at the fully qualified host name of the sending node. The node also uses that host name in its
	SMTP greeting.

*server* = _URL_
	Mail server, as smtp://HOST[:PORT], or as smtps://HOST[:PORT] for TLS from the first byte. Default: smtp://localhost.

*tls* = _WORD_
	Whether STARTTLS is used. *try* encrypts the connection if the server supports it, without verifying the certificate. *require* requires
	encryption and a valid certificate. *off* does not use STARTTLS. Default: try.

*user* = _NAME_
	User name for SMTP authentication. Requires *password-file*. Default: no authentication.

*password-file* = _PATH_
	File whose first line is the password. With an smtp:// server, this requires *tls* = require. Default: none.

*ca* = _PATH_
	File of trusted CA certificates for verifying the server. Default: the system's certificates.

*gather* = _TIME_
	Batching window. Notifications that arrive within this time are sent in one mail. Range: 0s to 1h. Default: 5s.

## alert webhook

Sends notifications as JSON in an HTTP POST request; see *JSON*.

*url* = _URL_
	The http or https URL to post to. Required.

*style* = *haven*|*slack*|*mattermost*|*teams*|*discord*|*google-chat*
	Payload format. *haven* is the format described under *JSON*. The other values send a text message to the incoming webhook of that chat
	service; *teams* sends a card to a Workflows webhook. Default: haven.

*header* = _LIST_
	Additional request headers, such as "X-Team: ops". Default: none.

*proxy* = _URL_
	Proxy for the request, such as http://proxy.example.org:3128. Proxy settings in the environment are not used. Default: none.

*token-file* = _PATH_
	File whose first line is sent as the bearer token. Requires an https *url*. Default: none.

*ca* = _PATH_
	File of trusted CA certificates for verifying the server. Default: the system's certificates.

*gather* = _TIME_
	Batching window. Notifications that arrive within this time are sent in one request. Range: 0s to 1h. Default: 1s.

## alert mon

Runs a *mon*(8) alert script with mon's calling convention. The script receives the options -s, -g, -h and -t, plus -u for a recovery or -a
for an acknowledgement. Its own arguments follow these options. The MON\_ variables are set in its environment. Its standard input begins
with the names of the failed hosts.

*command* = _COMMAND_
	The script and its own arguments. Required.

## alert journal

Writes each notification to the systemd journal or, if there is no journal, to syslog. The notification counts as delivered when either has
accepted it. Journal entries have fields with the same names and values as the variables of *alert exec*, except *HAVEN_DROPPED*. For
example, *journalctl HAVEN_ALERT=down* lists the failures. This alert type has no settings of its own.

# EXAMPLES

Monitor two web servers behind a router. While the router is down, failures of the web servers are not reported. The operators receive a
reminder every four hours, and a failure that nobody acknowledges within 30 minutes is escalated.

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
