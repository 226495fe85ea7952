haven-web(5)

# NAME

haven-web - HTTP dashboard, health check endpoints and metrics of a haven cluster

# SYNOPSIS

```
web {
	address = {127.0.0.1, 10.0.0.1, 10.0.0.2}
	trusted = 10.0.0.9
}
```

# DESCRIPTION

If *haven.conf*(5) contains a *web* section, every node answers HTTP requests from browsers, load balancers and monitoring systems. The
server is *haven-web*, a separate unprivileged process. It does not run without this section.

The dashboard at _http://NODE:6942/_ shows whether the cluster is healthy, where each group runs and since when, the events of all nodes,
and where groups would move if a node failed. It updates as the cluster changes and loads nothing from other sites.

The dashboard is read-only unless *users* is set. A user who has logged in over TLS can move groups, put nodes in standby and start
maintenance, and the dashboard previews the effect of each command before running it. Each command is recorded in *haven events* with the
user's name.

# SECTIONS

## web

The *web* { } section has no name and may appear once. Changes take effect with *haven reload*.

*address* = _LIST_
	Addresses to listen on. Because all nodes share one file, list an address of each node. It is not an error if a node does not have one
	of the addresses. The node starts to listen on that address if it acquires the address later. The default allows only local connections.
	At most 8 addresses. Default: 127.0.0.1.

*port* = _NUMBER_
	TCP port for HTTP. Range: 1 to 65535. Default: 6942.

*hosts* = _LIST_
	Additional host names that clients may use to reach the server. Numeric addresses, *localhost* and the node names are always accepted. Any
	other name is rejected, because a foreign web page could otherwise read the server's responses under its own host name (DNS rebinding).
	Default: none.

*trusted* = _LIST_
	Client addresses that may read the metrics and the status, in addition to the local machine. Other clients can only find out whether a node
	or a group is healthy. At most 16 addresses. Default: none.

*certificate* = _PATH_
	PEM file containing the server certificate and its chain. If it is set, the dashboard and all other paths are also available over TLS. The
	file is read again when it changes. If the new certificate is unusable, the previous certificate stays in effect. Default: none.

*key* = _PATH_
	File containing the private key of the certificate. It only needs to be readable by root. Default: the *certificate* file.

*tls-port* = _NUMBER_
	TCP port for HTTPS. Plain HTTP remains available on *port*. Range: 1 to 65535. Default: 6943.

*users* = _PATH_
	File of users who may log in, and can then read everything and give commands. It contains one _NAME:HASH_ line per user, as printed by
	*haven password* or *htpasswd -B*. The file is read again when it changes, and a user whose line has changed must log in again. A
	session ends one hour after its last dashboard page was closed, and at the latest after twelve hours. Sessions survive *haven reload*
	and a restart of havend. This setting requires *certificate*. Without a users file, no commands are accepted over HTTP. Default: none.

# PATHS

Every path accepts *GET*, *HEAD* and *OPTIONS* (the method that HAProxy uses), and returns the same status code for all three.

## Health checks for load balancers

These paths are available to all clients. They return one line of text with status *200* if the condition is true, *503* if it is false, or
*404* if the group does not exist.

*/group/*_NAME_*/active*
	The group is running on this node. The result is the same as that of *haven active* (see *haven*(8)). It remains correct while havend
	restarts, for example for an upgrade, and after havend has crashed.

*/group/*_NAME_*/replica*
	This node has a replica of the group's database that is replicating from the primary and has all acknowledged writes. Use this path to
	route read queries.

*/node*
	This node is online, is not in standby, and has quorum.

## Dashboard, metrics and status

These paths are available only to the local machine, to *trusted* addresses, and to users who have logged in over TLS.

*/*
	The dashboard. If *users* is set, any client can load the page over TLS in order to log in.

*/metrics*
	Metrics for Prometheus. Their names begin with *haven_*, and each has a help text.

*/status*
	The output of *haven status --json*.

*/events*
	The last 100 events of this node, as a list of the objects that *haven events --json* prints.

*/timeline*, */checks*, */lvs*, */foresee*, */explain?group=*_NAME_
	The information shown by *haven events --all* (*/timeline*), *haven checks*, *haven lvs* and *haven explain*. The path */foresee* reports,
	for each node, where groups would move if that node failed. See *haven-socket*(7) for these and other queries.

*/live*
	A stream of server-sent events that carries each response to the *watch* and *events* queries of *haven-socket*(7) as it arrives. Up to 64
	clients can be connected at a time.

# EXAMPLES

Create a self-signed certificate for testing and a user who can give commands from the dashboard. The last line belongs in _haven.conf_:

```
openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=alpha -keyout /etc/haven/web.pem -out /etc/haven/web.pem
haven password anna >>/etc/haven/web-users

web { address = {10.0.0.1, 10.0.0.2}  certificate = /etc/haven/web.pem  users = /etc/haven/web-users }
```

Configure HAProxy to send connections to the node that runs the group *db*. With *address* set as in the synopsis, HAProxy can run its
health checks from any host:

```
backend db
	option httpchk OPTIONS /group/db/active
	http-check expect status 200
	default-server port 6942 inter 1s fall 2 rise 1 on-marked-down shutdown-sessions
	server alpha 10.0.0.1:5432 check
	server beta 10.0.0.2:5432 check
```

Configure Prometheus to scrape the nodes. The address of the Prometheus server must be listed in *trusted*. Use a separate job for each
cluster. The directory _docs/examples_ contains alert rules and a Grafana dashboard.

```
scrape_configs:
  - job_name: haven
    static_configs: [{targets: ["alpha:6942", "beta:6942"]}]
```

# SEE ALSO

*haven.conf*(5), *haven*(8), *haven-socket*(7)
