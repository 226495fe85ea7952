haven-alerts(7)

# NAME

haven-alerts - host monitoring and alert notifications in haven

# DESCRIPTION

In *haven.conf*(5), a *watch* section defines hosts and services to monitor, and an *alert* section defines where notifications are sent.
This page describes how a failure becomes a notification, and then lists the settings of both sections.

# SERVICE STATES

A watched service has a separate state on each host. The service is *down* when any of its health checks is down, and *up* when all of its
checks are up. While one of the checks has no result and none of the others is down, the service keeps its previous state. A service that
has not been checked is *unknown*.

One node runs the checks of a *watch* section. When another node takes over these checks, each watched service is shown as unknown until its
checks succeed on the new node. However, a service that the previous node had found to be down is still shown as down, with its original
failure time. It stays down until its checks succeed on the new node.

A service also changes from *up* to *unknown* if haven is repeatedly unable to run one of its checks. The check's *fall* setting specifies
how many attempts in a row must give no result before the service becomes unknown. A check cannot be performed, for example, when a plugin
returns UNKNOWN or has been uninstalled, or when a certificate file is unreadable. haven sends a notification when a service becomes
unknown, because a failure of the service would now go unnoticed.

# WHEN NOTIFICATIONS ARE SENT

An alert sends one *down* notification for the failure of a watched service, as soon as all of these conditions hold:

- The alert's delays have passed (see the *after* and *unacknowledged* settings).
- The current time is within the reporting hours (the *period* setting) of both the service and the alert.
- No dependency of the service (see the *depends* setting) is failing.
- Alerts for the service are not suppressed by *haven silence* or *haven disable*, and nobody has acknowledged the failure.
- The service is not flapping, that is, changing state repeatedly (see the *flapping* setting).

When a dependency such as a router fails, the check of a service behind the router might fail before the check of the router does. To avoid
a false alert, haven delays the notification for a service that has dependencies. This delay is long enough for the slowest health check of
any dependency to detect a failure. When a failed router or other dependency recovers, the services behind it stay marked as down until
their own checks succeed again. After the dependency recovers, haven therefore gives those checks time to succeed before it sends a *down*
notification for any of these services. If another node takes over the monitoring while a notification is being delayed, the delay starts
again from the beginning.

After a *down* notification, the alert can send these follow-up notifications:

- *failing*, as a reminder at the interval given by the *every* setting, until the failure is acknowledged.
- *acknowledged*, when an operator acknowledges the failure.
- *up*, when the service recovers, provided that this alert reported the failure and that the alert's *on* setting includes *up*. The *up*
  notification is sent even outside the reporting hours, and even while a dependency is failing. Silencing, disabling or acknowledging the
  service does not suppress it either.

If haven can no longer check a service, the alert sends an *unknown* notification. Any condition that would hold back a *down* notification,
such as being outside the reporting hours, also holds back an *unknown* notification. An *up* or *down* notification follows when the
service can be checked again.

The conditions that delay or suppress a notification apply only to services that a *watch* section monitors. Events that concern the
cluster's own nodes and groups are reported as soon as they occur. These events are reported with the notification types *down*, *up*,
*moved*, *split*, *blocked*, *fenced* and *quorum*. An alert that has the *unacknowledged* setting is called an escalation alert. An
escalation alert does not report events that concern the cluster's own nodes and groups, such as a failover.

# PROBLEMS

haven keeps a list of the cluster's current problems, which *haven health* prints (see *haven*(8)). An alert with *on = {problem, resolved}*
sends a notification when a problem appears in this list and when the problem disappears. haven regularly tests whether everything that a
failover needs would work. These tests are called readiness checks. The list of problems includes the faults that they find, such as a wrong
password for a fence device. No notification type other than *problem* reports such faults. Most failures that cause another type of
notification, such as *down*, also appear in the list of problems. An alert whose *on* setting lists both *problem* and *down* can therefore
send two notifications for one failure.

Notification types other than *problem* and *resolved* are sent independently of the list of problems, for three reasons. First, *moved* and
*fenced* report completed actions, which are not problems: a cluster can be healthy again immediately after a failover. Second, the failure
of a node or group is reported as *down* at once, whereas a problem is reported only after it has lasted for some time. A short outage
therefore causes a *down* notification but possibly no *problem* notification. Third, each alert applies its own *after*, *period* and
*every* settings to a watched service, whereas the list of problems is the same for all alerts.

Many faults are normal for a short time, for example during a switchover. haven sends a *problem* notification as soon as a fault has lasted
too long to be such a transient condition. The cluster sends one notification, not one per node. Another notification is sent if the problem
becomes more severe. The notification is not repeated when havend restarts or another node becomes the cluster leader. The text of the
notification begins with the problem's code, such as *alert-not-ready*, and its severity. The suggested remedy is appended unless that would
make the text longer than 255 bytes. If the problem affects a watched service (_WATCH_:_SERVICE_) or a group, the notification names that
service or group as its subject. Otherwise the subject is the affected node. For a problem of the whole cluster, the notification names no
subject. The *for* setting selects notifications by their subject, so an alert with that setting does not report cluster-wide problems.

A *resolved* notification is sent 5 seconds after a problem has disappeared from the list. If the problem had the severity "warning", the
*resolved* notification is sent after 40 seconds instead. haven postpones the *resolved* notification while it cannot tell whether the
problem still exists. This is the case while the affected node is offline, or while that node's readiness checks have no result yet. If an
operator acknowledges or silences the failure of a watched service, that failure is removed from the list of problems even though the
service is still down.

The alert settings *period*, *after* and *every* have no effect on notifications about problems, nodes and groups. Escalation alerts (alerts
with the *unacknowledged* setting) do not report problems.

# BATCHING AND RATE LIMITS

One mail or webhook request contains all notifications that arrive within the batching window (the *gather* setting). If a network switch
fails and many hosts become unreachable, you therefore receive one message, even without a *depends* setting. Other alert types do not
batch: an alert program is called once for each notification, and the system log receives one entry for each notification.

When an alert has sent as many messages as its rate limit (the *most* setting) allows, further notifications wait and are then combined into
one message. Informational notifications (*up*, *moved*, *acknowledged* and *resolved*) can use only three quarters of the messages that the
rate limit allows. The last quarter is reserved for notifications about failures. When notifications are waiting, haven sends those about
failures first. A burst of informational notifications, as at the startup of a large cluster, therefore cannot delay the report of a later
failure.

# DELIVERY, RETRIES AND FAILOVER

Until a notification is delivered, it is stored on disk. It is also copied to the other nodes, as part of the heartbeat messages that the
nodes exchange over the network. Heartbeats that travel over a serial cable or through a shared disk do not carry notifications. The cluster
leader delivers the notification and then tells the other nodes that it was delivered.

If delivery fails, for example because the mail server is down or the program fails, the current leader retries. The delay between attempts
starts at one second and doubles after each attempt, up to 15 minutes. *haven status* shows the undelivered notifications and the reason for
the delay.

A newly elected leader waits at least one second before it delivers notifications. During this pause, the previous leader can report which
notifications it has already delivered, so that the new leader does not send them again. If a node has had no contact with a leader for ten
seconds, for example because it is cut off from the network, the node delivers notifications itself. To avoid duplicates, the isolated node
skips any notification of which another node already has a copy.

If the receiving server permanently rejects a message, haven does not send the same message again. For mail, a permanent rejection is a 5xx
reply after the message body was sent. For a webhook, a permanent rejection is a 4xx status which means that the content of the message is
unacceptable, such as 400 or 413. If the rejected message contained several notifications, haven resends them in smaller batches to find the
one that causes the rejection. In place of the rejected notification, haven then sends a separate message that refers the reader to *haven
events* for the original text.

If a mail server temporarily rejects one recipient, for example because the mailbox is full, the other recipients still receive the mail.
haven retries that recipient separately for five days. Permanent and temporary rejections both appear in the log and as events.

A mail can be delivered twice if the leader fails after the mail server has accepted the mail, but before the leader has informed the other
nodes. Informing the other nodes takes roughly one heartbeat interval. If the leader fails within that time, the next leader does not know
of the delivery, and sends the mail again with the same Message-ID. An alert program can likewise be called twice for one notification. The
program can recognize the duplicate by the variable *HAVEN_ID*, which has the same value in both calls.

When another node takes over monitoring, that node continues where the previous node stopped. The new node knows how many times in a row
each service has failed (for the *after* setting) and when the last reminder was sent (for *every*). Messages that were sent before the
change still count toward the rate limit (*most*). For flap detection (*flapping*), the new node knows how often each service has changed
state. The nodes exchange timestamps, such as the time of the last reminder, in wall-clock time. If the clock of the new monitoring node
differs from that of the previous one, the next reminder or other timed action therefore comes early or late.

At most 512 notifications can be pending. When the queue is full, each new notification causes a queued notification to be dropped. The
first to be dropped are mails that remain queued only because the mail server temporarily rejected one of their recipients. If there are no
such mails, haven drops the oldest informational notification, such as *up*. Only as a last resort does haven drop the oldest notification
about a failure. Each dropped notification is logged, and alert programs receive the number of dropped notifications in the variable
*HAVEN_DROPPED*.

# READINESS CHECKS

A readiness check tests whether a node would be able to deliver the notifications of an alert. Only the cluster leader normally delivers
notifications, but every node runs these checks, because any node can become the leader. The readiness checks run when havend starts, after
a reload, and then every 35 s. A readiness check does not send a notification. If a readiness check fails, *haven health* lists the problem
*alert-not-ready*. Depending on the alert type, the readiness check verifies the following:

- *exec* and *mon*: the program and its interpreter are executable. The program is not run.
- *mail*: the server accepts the connection, TLS, the login, the sender and each recipient. The check ends the SMTP session before the DATA
  command, so no mail is sent. Mail addresses with non-ASCII characters are not checked. Each time the mail server refuses the login, haven
  doubles the interval before it tests the server again, up to 15 minutes.
- *webhook*: the host accepts a connection and, for https, has a valid certificate. No request is sent, so a wrong path or token is not
  detected. If the webhook has an http URL and a *proxy* setting, haven checks only that the proxy accepts a connection.
- *journal*: the journal or syslog is listening.

As soon as a readiness check finds that an alert's destination works again, haven retries the undelivered notifications of that alert.
*haven reload* also causes an immediate retry.

# JSON

A webhook with *style* = haven receives this object:

```
{ cluster, id,
  alerts: [{ alert, event, subject, watch, service, host, text, node, time }] }
```

- _id_ identifies the message and stays the same when delivery is retried.
- _alert_ is the notification type, such as *down* or *up* (see the *on* setting).
- _subject_ is a node, a group, or WATCH:SERVICE@HOST. For a watched service, the members _watch_, _service_ and _host_ also contain the
  three parts of the subject separately.
- _node_ is the node that observed the event, and _time_ is the time of the event, in UTC.

The delivery is successful if the webhook responds with an HTTP status from 200 to 299.

# SETTINGS

The *watch* and *alert* sections belong in the configuration file; see *haven.conf*(5).

## watch

Defines hosts to monitor. The hosts do not have to be cluster nodes. One cluster node runs the checks. When another node takes over the
checks, it keeps the monitoring state: which services have failed and since when, who acknowledged the failures, and which notifications
were sent. *haven checks* lists all watched services. See also *WHEN NOTIFICATIONS ARE SENT*.

*hosts* = _LIST_
	Hosts to monitor. Each service is checked on each host. Write each host as an IP address or a host name. You can use host names only if all
	checks in this *watch* section support host names. An HTTP check, for example, accepts a host name in its *url* setting. Required.

*on* = _PLACE_
	Node that runs the checks: *leader* for the cluster leader, or *"group NAME"* for the node that runs that group. Default: leader.

*depends* = _LIST_
	Watched services, such as the ping of a router, that must work for the hosts of this watch to be reachable. Write each dependency as
	_WATCH_:_SERVICE_ or _WATCH_:_SERVICE_@_HOST_. Failures in this watch are not reported while a dependency is failing. A dependency
	written with @_HOST_ is failing if the service is down on that host. A dependency written as _WATCH_:_SERVICE_, without a host, is
	failing only if _SERVICE_ is down on every host that _WATCH_ monitors. A dependency is also failing if one of its own dependencies is
	failing. Default: none.

## watch service

A *service* section in a watch defines one service that each host provides. The service is *down* when any of its checks is down.

The checks are the same as in a group (see *haven-checks*(7)), but each check is written once and runs against every host of the watch. In
these checks, omit the setting that names the target host, such as *address*: haven sets it to each host of the watch in turn. In all other
settings, haven replaces *%h* with the host that is being checked, as in url = "http://%h/health". When *%h* in a URL stands for an IPv6
address, haven adds the required brackets.

*period* = _LIST_
	Times at which failures are reported, in the node's local time. Each entry consists of days of the week, a time range, or both, as in
	"mon-fri 8:00-18:00", "sat sun" or "22:00-6:00". A range such as "22:00-6:00" ends on the next day. A failure that occurs outside these
	times is reported when the next period begins, if the service is still down. Default: always.

*depends* = _LIST_
	Other watched services that must work for this service to be reachable. Failures of this service are not reported while one of the
	listed services is failing. The other services of the watch are not affected. For the syntax, see *depends* in the *watch* section.
	Default: none.

*flapping* = "_NUMBER_ in _TIME_"
	Flap detection. A service that changes state _NUMBER_ times within _TIME_ is flapping. haven sends one *flapping* notification, and then
	sends no further notifications about the service until its state has been stable for _TIME_. Range of _NUMBER_: 1 to 16.
	Default: 6 in 10m.

## alert

Defines a destination for notifications. There can be several alerts, of the types *exec*, *mail*, *webhook*, *mon* and *journal*. The
leader delivers the notifications, so that each notification is sent only once and not by every node. Every node keeps undelivered
notifications, and delivery is retried until it succeeds; see *DELIVERY, RETRIES AND FAILOVER*. The following settings apply to all types.

*name* = _NAME_
	Name of the alert in status output and in the log. Default: the alert type, with a number if there are several of that type.

*on* = _LIST_
	Notification types to send:

	- *down*: a node, a service of a group, or a watched service has failed.
	- *up*: the node or service has recovered.
	- *moved*: a group has moved to another node.
	- *split*: haven has detected split brain, or has found that another machine uses one of its virtual IPs.
	- *blocked*: the cluster cannot proceed until an operator intervenes.
	- *failing*: a reported failure persists (a reminder; see the *every* setting).
	- *flapping*: a service keeps failing and recovering.
	- *fenced*: a node was powered off by fencing.
	- *quorum*: quorum was lost.
	- *acknowledged*: an operator has acknowledged a failure.
	- *unknown*: a watched service cannot be checked.
	- *problem*: a fault has lasted long enough to count as a problem in *haven health*; see *PROBLEMS*.
	- *resolved*: that problem has cleared.

	Default: all types except *problem* and *resolved*.

*for* = _LIST_
	Restricts the alert to notifications about the listed services, groups and nodes. Each entry names a *watch* section, one service in
	such a section (_WATCH_:_SERVICE_), a group or a node. Default: all subjects.

*period* = _LIST_
	Times at which failures of watched services are reported. The syntax is the same as for the *period* setting under *watch service*
	above. Default: always.

*after* = _NUMBER_, _TIME_ or *"*_NUMBER_ *in* _TIME_*"*
	Specifies how often or for how long a watched service must fail before this alert reports it. The value has one of three forms:

	- _NUMBER_ (1 to 1000): the alert is sent when one of the service's health checks has failed this many times in a row. If the check's
	  *fall* setting is larger than _NUMBER_, the alert waits for *fall* failures instead, because the check does not count as down until
	  then.
	- _TIME_: the alert is sent when the failure has lasted this long.
	- "_NUMBER_ in _TIME_" (1 to 16 failures): the alert is sent when this many failures, not necessarily consecutive, have occurred within
	  _TIME_. With *"3 in 30m"*, a failing service is reported once it has failed three times within half an hour. The monitoring daemon mon
	  has the same feature as *alertafter 3 30m*. If another node takes over the monitoring, this count of recent failures starts again from
	  zero.

	Default: 1.

*every* = _TIME_
	Interval between reminders (*failing*) while a failure persists and is not acknowledged. 0s disables reminders. Range: 0s to 8760h.
	Default: 0s.

*unacknowledged* = _TIME_
	Escalation delay. The alert reports a failure only if the failure has lasted this long and no operator has acknowledged it. The alert
	reports a recovery only if it has reported the failure. Range: 0s to 8760h. Default: 0s.

*most* = "_NUMBER_ in _TIME_"
	Rate limit: at most _NUMBER_ messages are sent within _TIME_. Further notifications wait and are then combined into one message. Range
	of _NUMBER_: 1 to 1000. Default: 60 in 1h.

*timeout* = _TIME_
	Delivery timeout. An attempt that takes longer is aborted and retried later. Range: 100ms to 1h. Default: 30s.

## alert exec

Runs a program for each notification. The notification is considered delivered if the program exits with status 0. The programs of both
*alert exec* and *alert mon* run as root with full privileges. To run a program as another user, prefix the command with *runuser*(1).

The program receives these variables in its environment, and also on standard input as NAME=value lines:

- *HAVEN_ALERT*: the notification type, such as *down* or *up* (see the *on* setting).
- *HAVEN_EVENT*: the kind of the event that caused the notification, as *haven events* shows it.
- *HAVEN_SUBJECT*: the node or group that the notification is about, or WATCH:SERVICE@HOST for a watched service.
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
	Sender address. Default: haven@_HOST_, where _HOST_ is the fully qualified host name of the sending node. The node also identifies
	itself to the mail server with its fully qualified host name.

*server* = _URL_
	Mail server, as smtp://HOST[:PORT], or as smtps://HOST[:PORT] for TLS from the first byte. Default: smtp://localhost.

*tls* = _WORD_
	Whether STARTTLS is used. With *try*, haven encrypts the connection if the server supports STARTTLS, but does not verify the
	certificate. With *require*, haven sends mail only over an encrypted connection to a server with a valid certificate. With *off*, haven
	does not use STARTTLS. Default: try.

*user* = _NAME_
	User name for SMTP authentication. Requires *password-file*. Default: no authentication.

*password-file* = _PATH_
	File whose first line is the password. If the server URL begins with smtp://, you must also set *tls = require*, so that the password is
	never sent unencrypted. Default: none.

*ca* = _PATH_
	File of trusted CA certificates for verifying the server. Default: the system's certificates.

*gather* = _TIME_
	Batching window. Notifications that arrive within this time are sent in one mail. Range: 0s to 1h. Default: 5s.

## alert webhook

Sends notifications as JSON in an HTTP POST request; see *JSON*.

*url* = _URL_
	The http or https URL to post to. Required.

*style* = *haven*|*slack*|*mattermost*|*teams*|*discord*|*google-chat*
	Payload format. The value *haven* selects haven's own format, which the section *JSON* describes. The other values are names of chat
	services. With one of these values, haven sends a text message in the format that the chat service expects. With *teams*, haven sends a
	card to a Microsoft Teams Workflows webhook. Default: haven.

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

Runs an alert script that was written for the monitoring daemon *mon*(8), and calls the script in the same way as mon does. For a watched
service, the script receives the options -s (service name), -g (watch name), -h (hosts of the watch) and -t (time of the event), plus -u for
a recovery or -a for an acknowledgment. haven passes these options to the script first, followed by the arguments from the *command*
setting. haven also sets mon's environment variables, whose names begin with MON\_. The script's standard input begins with the names of the
failed hosts.

*command* = _COMMAND_
	The script and its own arguments. Required.

## alert journal

Writes each notification to the systemd journal or, if there is no journal, to syslog. The notification is considered delivered as soon as
the journal or syslog has accepted it. Each environment variable that an *alert exec* program would receive, except *HAVEN_DROPPED*, becomes
a field of the journal entry. For example, *journalctl HAVEN_ALERT=down* lists the failures. This alert type has no settings of its own.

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
