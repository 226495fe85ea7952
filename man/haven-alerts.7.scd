haven-alerts(7)

# NAME

haven-alerts - host monitoring and alert notifications in haven

# DESCRIPTION

In *haven.conf*(5), a *watch* section defines hosts and services to monitor, and an *alert* section defines where notifications are sent.

# SERVICE STATES

A watched service has a separate state on each host. It is *down* when any of its checks is down, *up* when all are up, and *unknown* before
it has been checked. While a check has no result and none is down, the service keeps its state.

When another node takes over the checks of a *watch*, a service that was down stays down, with its original failure time. The other services
are unknown until their checks succeed.

A service becomes *unknown* again if a check cannot be run *fall* times in a row, for example because its plugin is missing. That causes a
notification.

# INCIDENTS

An incident is a failure with its consequences. It begins with a problem in *haven health*, with the failure of a node or a group, however
brief, or with the failure of a watched service. An alert reports the beginning once. While the incident is not acknowledged, *failing*
follows at the interval *every*. An alert with *unacknowledged* reports only an incident that has lasted that long. *haven ack* causes
*acknowledged*, and *haven silence* postpones the report. The end is sent to each alert that has reported the beginning.

The failure of a node, a group, a real server or a virtual service is reported as *down* and *up*. A lost quorum is reported as *quorum*,
and any other problem as *problem*; both end with *resolved*. So does a failure whose object was stopped, drained or removed.

*Beginning.* haven waits until the failover has ended, for at most 30 s, so that one message has the failure and the *moved* groups. Its
subject line names the most severe failure, and says whether clients are served:

```
[shop] web1 is offline; shop now runs on web2
[shop] virtual service tcp 10.0.0.111:80 is down; lb is not serving clients
```

An incident that becomes more severe is reported again. A restart of havend or a change of leader repeats nothing.

*Consequences.* A problem is not reported if *haven health* lists it under a cause, or if it is a symptom of the failure of a node or its
network in the preceding two minutes. It is reported if it outlasts the cause by 40 s. An outage or an offline node is never a consequence.

*Planned work.* Starts, switchovers and failbacks are not reported, nor is the restart of a resource that has just been added to a running
group. A check with *everywhere* that has not passed yet may be down for 20 s. While the cluster has a quorum, the witness may be
unreachable for 5 minutes. The following are reported only when they have lasted 10 minutes:

- A node that is in standby, detached or shut down is offline, or has another problem.
- A standby has stopped a real server, or has left a group unable to fail over. If the standby has a duration, haven waits for its end.
- Maintenance is on, or a group or resource in maintenance has failed. If the maintenance has a duration, haven waits for its end.
- A new node has not joined yet, a new group is still starting, or a new cluster has no quorum or no usable replica yet.
- A volume is being set up or filled, or a compose project is unusable on a node, differs there, or runs an unlisted service.

*End.* The problem must be absent for 5 s, or 40 s for most warnings. That time does not run while the recovery cannot be observed: while
the node is offline, its readiness checks have no result, or the group or virtual service is down.

*Flapping.* A second failure within 5 minutes is reported together with *flapping*. Further failures are reported only if they last a
minute. The incident ends when the object has been up for twice the time between its failures, or for 5 minutes. Failures that are too
brief to be problems prolong the incident by at most an hour.

# WATCHED SERVICES

An alert sends one *down* notification for the failure of a watched service, as soon as all of these conditions hold:

- The alert's *after* and *unacknowledged* delays have passed.
- The time is within the *period* of both the service and the alert.
- Nothing that the service *depends* on is failing.
- The failure is not silenced, disabled or acknowledged.
- The service is not *flapping*.

A notification also waits until the slowest check of any dependency could have failed, and after a dependency's recovery until the service's
checks could have succeeded. If another node takes over the monitoring, the delay starts again.

An *unknown* notification is subject to the same conditions as *down*. *up* or *down* follows when the service can be checked again.

Acknowledging or silencing a watched service also removes its failure from *haven health*.

# EVENTS

An alert that lists types in *on* receives every such event at once, including consequences and planned work, unless the subject is
silenced. With both *down* and *problem*, it can report one failure twice. Reminders and acknowledgments apply as above, and so does
flapping if the list has that type. With *unacknowledged*, the alert reports incidents instead of events.

The text of a *problem* begins with the code and the severity, and ends with the remedy if it fits in 500 bytes. The subject is the affected
watched service (_WATCH_:_SERVICE_) or group, or else the node. A problem of the whole cluster has no subject, so an alert with *for* does
not report it.

# BATCHING AND RATE LIMITS

Only *mail* and a *webhook* without *body* combine notifications into one message; see *gather*.

Notifications are sent in the following order, except that those about one object keep their sequence:

. An outage, its acknowledgment and its end. The rate limit *most* does not delay these.
. Lost redundancy. Beyond the limit, one such message is sent each minute.
. Other failures, and reminders. Beyond the limit, they wait.
. The informational types *up*, *moved*, *acknowledged* and *resolved*, which can use only three quarters of the limit. With a template
  that resolves its keys (see *TEMPLATES*), these are neither limited nor counted.

# DELIVERY, RETRIES AND FAILOVER

A notification is stored on disk until it has been delivered, and is copied to the other nodes in network heartbeats. The leader delivers.
If it fails, or has no connection after 4 s, each other online node tries in turn. If all fail, the leader retries after one second, and
doubles the delay up to 15 minutes. A new outage ends that delay. *haven status* shows the undelivered notifications with the reason.

If a webhook replies with Retry-After, all nodes wait for that time, even with an outage. The wait ends after an hour, or at a reload.

A new leader waits at least one second, so that the previous leader can report what it has delivered. Serial and disk links do not carry
notifications. A node that has had no network link to a leader for ten seconds reports what it sees itself. Once the link works again,
the leader reports the end of those incidents as usual.

A receiver rejects the content of a message with a 5xx reply after the body of a mail, or with an HTTP status such as 400 or 413. haven then
splits the message to find the offending notification, and sends a reference to *haven events* in its place. If that is rejected too, haven
retries as above: an open incident until it is accepted, and other notifications for five days. Rejections appear in the log and as events.

A notification that is rejected, or for which a program fails, does not block the others: each retry also tries one of them. For 15 minutes,
a failure holds back the later notifications of its incident. If one of those is accepted afterwards, it replaces the failure.

If a mail server temporarily rejects one recipient, the others still receive the mail, and haven retries that recipient for five days.

If the leader fails within about one heartbeat interval after a delivery, the next leader delivers the notification again. The duplicate has
the same Message-ID or *HAVEN_ID*.

A node that takes over the monitoring continues the counts and times for *after*, *every*, *most* and *flapping*. The times are wall-clock
times, so a reminder comes early or late if the clocks differ.

At most 512 notifications can be pending. When the queue is full, the alert with the most notifications loses a mail that waits only for one
recipient, or else the oldest of its least urgent notifications. Each drop is logged, and counted in *HAVEN_DROPPED*.

# READINESS CHECKS

Any node may have to deliver, so every node tests each alert at startup, after a reload, and every 35 s. The test sends no notification.
If it fails, *haven health* lists the problem *alert-not-ready*. The test verifies the following:

- *exec* and *mon*: the program and its interpreter are executable. The program is not run.
- *mail*: the server accepts the connection, TLS, the login, the sender and each recipient with an ASCII address. With *user*, the test goes
  beyond TLS only at startup, after a reload, and once an hour. A failure at or after the login doubles the interval, up to 15 minutes.
- *webhook*: the host accepts a connection and, for https, has a valid certificate. No request is sent, so a wrong path or token is not
  detected. For http through a *proxy*, only the connection to the proxy is tested.
- *journal*: the journal or syslog is listening.

Undelivered notifications are retried as soon as this test succeeds again, and at each reload. *haven test-alert* sends a real notification.

# JSON

A webhook with *style* = haven receives this object:

```
{ cluster, id,
  alerts: [{ alert, event, subject, watch, service, host, text, node, time }] }
```

- _id_ identifies the message and stays the same when delivery is retried.
- _alert_ is the notification type; see *on*.
- _subject_ is a node, a group, or WATCH:SERVICE@HOST, whose parts are also in _watch_, _service_ and _host_.
- _node_ is the node that observed the event, and _time_ is the time of the event, in UTC.

An HTTP status from 200 to 299 confirms the delivery.

# TEMPLATES

A webhook with *body* sends one request for each notification. The summary replaces the *moved* notifications of an incident. haven fills in
these placeholders:

- *{{summary}}*: the subject line.
- *{{alert}}*, *{{event}}*, *{{subject}}*, *{{text}}*, *{{node}}*, *{{time}}*, *{{cluster}}* and *{{id}}*: as in *JSON*.
- *{{incident}}*: a key that is the same for a failure and its recovery.
- *{{action}}*: *trigger*, *acknowledge* or *resolve*.
- *{{severity}}*: *critical* for an outage, *error* for lost redundancy, *info* for a recovery, and otherwise *warning*.

The values are escaped for JSON strings. With another Content-Type in *header*, they are escaped for a form
(application/x-www-form-urlencoded), for XML or HTML, or else not at all. *haven check* rejects a template for JSON that is not valid JSON,
and a placeholder in *url* or *header*. See *EXAMPLES*.

A template with both *{{action}}* and *{{incident}}* resolves every key that it has triggered. Such an alert always reports incidents
instead of events, and *on* selects their types. A *split*, *blocked* or *fenced* event has its own key, which is resolved when the group or
node has no problem of that severity left. If one node has triggered a key and another has resolved it, the first repeats the end after
30 s, because it cannot know which arrived last.

# SETTINGS

## watch

Defines hosts to monitor, which need not be cluster nodes. One node runs the checks.

*hosts* = _LIST_
	Hosts on which each service is checked, as IP addresses or, if all checks of the watch support them, host names. Required.

*on* = _PLACE_
	Node that runs the checks: *leader* for the cluster leader, or *"group NAME"* for the node that runs that group. Default: leader.

*depends* = _LIST_
	Watched services, such as the ping of a router, during whose failure this watch's failures are not reported. Write
	_WATCH_:_SERVICE_@_HOST_, or _WATCH_:_SERVICE_ for a service that must be down on all of its hosts. Dependencies are transitive.
	Default: none.

## watch service

A *service* section in a watch contains checks (*haven-checks*(7)) that run against every host. Omit their target, such as *address*. In
other settings, *%h* stands for the host, as in url = "http://%h/health"; an IPv6 address gets its brackets.

*period* = _LIST_
	Times at which failures are reported, in the node's local time. Each entry consists of days of the week, a time range, or both, as in
	"mon-fri 8:00-18:00", "sat sun" or "22:00-6:00". A failure outside these times is reported when the next period begins, if it still
	exists. Default: always.

*depends* = _LIST_
	As in *watch*, for this service only. Default: none.

*flapping* = "_NUMBER_ in _TIME_"
	A service that changes state this often is flapping. haven sends one *flapping* notification, and no others until the state has been
	stable for _TIME_. Range of _NUMBER_: 1 to 16. Default: 6 in 10m.

## alert

Defines a destination for notifications, of the type *exec*, *mail*, *webhook*, *mon* or *journal*. The following settings apply to all
types.

*name* = _NAME_
	Name of the alert in status output and in the log. Default: the alert type, with a number if there are several of that type.

*on* = _LIST_
	Notification types to send:

	- *down*: a node, a service of a group, a real server, a virtual service or a watched service has failed.
	- *up*: the node or service has recovered.
	- *moved*: a group has moved to another node.
	- *split*: haven has detected split brain, or has found that another machine uses one of its virtual IPs.
	- *blocked*: the cluster cannot proceed until an operator intervenes.
	- *failing*: a reported failure persists (a reminder; see the *every* setting).
	- *flapping*: an object keeps failing and recovering.
	- *fenced*: a node was powered off by fencing.
	- *quorum*: quorum was lost.
	- *acknowledged*: an operator has acknowledged a failure.
	- *unknown*: a watched service cannot be checked.
	- *problem*: *haven health* has a new problem; see *EVENTS*.
	- *resolved*: that problem has cleared.

	The single value *incidents* selects the *INCIDENTS*, and the types *split*, *blocked* and *fenced*.

	Default: the incidents and, for *alert exec*, every start and move of a group. A list of all types except *problem* and *resolved*
	means the same.

*for* = _LIST_
	Restricts the alert to the listed watches, services (_WATCH_:_SERVICE_), groups and nodes. Default: all subjects.

*period* = _LIST_
	As in *watch service*, and only for watched services. Default: always.

*after* = _NUMBER_, _TIME_ or *"*_NUMBER_ *in* _TIME_*"*
	How often or how long a watched service must fail before this alert reports it:

	- _NUMBER_ (1 to 1000): a check has failed this many times in a row, and at least *fall* times.
	- _TIME_: the failure has lasted this long.
	- "_NUMBER_ in _TIME_" (1 to 16 failures): this many failures, not necessarily consecutive, have occurred within _TIME_, as with
	  *alertafter* in mon. If another node takes over the monitoring, this count starts again.

	Default: 1.

*every* = _TIME_
	Interval between reminders (*failing*) while a failure persists and is not acknowledged. 0s disables reminders. Range: 0s to 8760h.
	Default: 0s.

*unacknowledged* = _TIME_
	Escalation delay: the alert reports only a failure that has lasted this long without being acknowledged. Range: 0s to 8760h.
	Default: 0s.

*most* = "_NUMBER_ in _TIME_"
	The rate limit for messages; see *BATCHING AND RATE LIMITS*. Range of _NUMBER_: 1 to 1000. Default: 60 in 1h.

*timeout* = _TIME_
	Delivery timeout. An attempt that takes longer is aborted and retried later. Range: 100ms to 1h. Default: 30s.

## alert exec

Runs a program as root for each notification, which is delivered if the program exits with status 0. Use *runuser*(1) to change the user.

Without *on* and *unacknowledged*, the program is also called at once for every move of a group (*moved*) and every start (*up* with the
event *group-started*, where *HAVEN_NODE* is the group's node). A silence does not withhold these calls. Set *on = incidents* for a program
that notifies a person.

The program receives these variables in its environment, and also on standard input as NAME=value lines:

- *HAVEN_ALERT*: the notification type, such as *down* or *up* (see the *on* setting).
- *HAVEN_EVENT*: the kind of the event that caused the notification, as *haven events* shows it.
- *HAVEN_SUBJECT*: a node, a group, or WATCH:SERVICE@HOST.
- *HAVEN_TEXT*: the message text.
- *HAVEN_CLUSTER*: the cluster name.
- *HAVEN_NODE*: the node that observed the event.
- *HAVEN_TIME*: the time of the event, in UTC.
- *HAVEN_ID*: an identifier that stays the same when delivery is retried.
- *HAVEN_DROPPED*: the number of earlier notifications that were dropped without being delivered.

*command* = _COMMAND_
	The program and its arguments. Required.

## alert mail

Sends notifications by SMTP. haven cannot log in with OAuth. If your provider accepts no password, use its relay for known IP addresses, a
local mail server that supports OAuth, or a webhook.

*to* = _LIST_
	Recipients, such as "ops@example.org" or "Night Shift <night@example.org>". Required.

*from* = _ADDRESS_
	Sender address. Default: haven@_HOST_, where _HOST_ is the fully qualified host name of the sending node.

*server* = _URL_
	Mail server, as smtp://HOST[:PORT], or as smtps://HOST[:PORT] for TLS from the first byte. Default: smtp://localhost.

*tls* = _WORD_
	With *try*, haven uses STARTTLS if the server offers it, without verifying the certificate. *require* insists on encryption and a valid
	certificate. *off* disables STARTTLS. Default: try.

*user* = _NAME_
	User name for SMTP authentication. Requires *password-file*. Default: no authentication.

*password-file* = _PATH_
	File whose first line is the password. With smtp://, this requires *tls = require*. Default: none.

*ca* = _PATH_
	File of trusted CA certificates for verifying the server. Default: the system's certificates.

*gather* = _TIME_
	Time for which notifications are collected into one mail. Range: 0s to 1h. Default: 5s.

## alert webhook

Sends notifications by HTTP POST.

*url* = _URL_
	The http or https URL to post to. Required.

*style* = *haven*|*slack*|*mattermost*|*teams*|*discord*|*google-chat*
	Payload format: haven's own (see *JSON*), or a text message for the named chat service. *teams* sends a card to a Microsoft Teams
	Workflows webhook. Default: haven.

*body* = _LIST_
	Template for the request, one value per line; see *TEMPLATES*. Cannot be combined with *style*. Default: none.

*header* = _LIST_
	Additional request headers, such as "X-Team: ops". Default: none.

*proxy* = _URL_
	Proxy for the request, such as http://proxy.example.org:3128. Proxy settings in the environment are not used. Default: none.

*token-file* = _PATH_
	File whose first line is sent as the bearer token. Requires an https *url*. Default: none.

*ca* = _PATH_
	File of trusted CA certificates for verifying the server. Default: the system's certificates.

*gather* = _TIME_
	Time for which notifications are collected into one request. Range: 0s to 1h. Default: 1s.

## alert mon

Runs an alert script of *mon*(8) as root. Before its own arguments, the script gets -s (service), -g (watch), -h (hosts) and -t (time),
plus -u for a recovery or -a for an acknowledgment. It also gets mon's environment variables, and the failed hosts on standard input.

*command* = _COMMAND_
	The script and its own arguments. Required.

## alert journal

Writes each notification to the systemd journal or, if there is no journal, to syslog. The variables of *alert exec*, except
*HAVEN_DROPPED*, become fields, so *journalctl HAVEN_ALERT=down* lists the failures. There are no further settings.

# EXAMPLES

_health-checks.md_ has examples of watches. These alerts send reminders, and escalate an unacknowledged failure:

```
alert mail { to = ops@example.org  server = smtp://mail.example.org  every = 4h }
alert mail { name = boss  to = boss@example.org  unacknowledged = 30m }
```

These webhooks use the Events API v2 of PagerDuty, the Bot API of Telegram, and ntfy. They are tested against imitations of those APIs.
Replace the words in capitals, and run *haven test-alert*. In PagerDuty, resolve the test's incident yourself.

```
alert webhook {
    name = pagerduty
    url  = https://events.pagerduty.com/v2/enqueue
    body = {'{"routing_key": "KEY", "event_action": "{{action}}",',
            ' "dedup_key": "{{incident}}", "payload": {',
            '   "summary": "{{summary}}", "source": "{{cluster}}",',
            '   "severity": "{{severity}}", "timestamp": "{{time}}",',
            '   "custom_details": {"text": "{{text}}"} } }'}
}
alert webhook {
    name = telegram
    url  = https://api.telegram.org/botTOKEN/sendMessage
    body = '{"chat_id": "CHAT", "text": "{{summary}}\\n{{text}}"}'
}
alert webhook {
    name = ntfy
    url  = https://ntfy.sh/
    body = '{"topic": "TOPIC", "title": "{{summary}}", "message": "{{text}}"}'
}
```

# SEE ALSO

*haven.conf*(5), *haven*(8), *haven-checks*(7)
