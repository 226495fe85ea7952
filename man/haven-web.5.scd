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

If *haven.conf*(5) contains a *web* section, the unprivileged process *haven-web* answers HTTP requests on every node. The dashboard is at
_http://NODE:6942/_, and loads nothing from other sites. _dashboard.md_ is the guide.

The dashboard is read-only unless the *users* setting names a file of user accounts. A user who has logged in over TLS can give the
commands *move*, *stop*, *start*, *clear*, *standby*, *online*, *maintenance*, *ack*, *enable*, *drain* and *undrain* of *haven*(8). The
dashboard shows the expected effect of each command before it runs the command. Each command is recorded in *haven events* with the user's
name.

# SECTIONS

## web

The *web* { } section has no name and may appear once. Changes to this section take effect when you run *haven reload*.

*address* = _LIST_
	Addresses to listen on, at most 8. List an address of each node. A node ignores the addresses that it does not have, and starts to
	listen when it acquires one, such as a virtual IP. Default: 127.0.0.1.

*port* = _NUMBER_
	TCP port for HTTP. Range: 1 to 65535. Default: 6942.

*hosts* = _LIST_
	Additional host names that clients may use to reach the server. Numeric addresses, *localhost* and the node names are always accepted.
	Requests for any other host name are rejected. This prevents DNS rebinding, in which a malicious web site points its own host name at
	the node in order to read the responses. Default: none.

*trusted* = _LIST_
	Addresses and networks, such as 10.0.0.0/24, whose clients may read the metrics and the status without a login. Other clients can use
	only the health check paths, which report whether a node or a group is healthy. At most 16 entries. Default: none.

*trust-local* = *yes*|*no*
	Whether clients on the node itself are treated as if they were listed in *trusted*. With *yes*, any local user can read the status over
	HTTP, even a user to whom the *viewers* setting in *haven.conf*(5) does not grant access. A request that has a *Forwarded*,
	*X-Forwarded-\**, *X-Real-IP* or *Via* header is assumed to have come through a proxy, and never counts as local. Default: yes.

*proxies* = _LIST_
	Addresses and networks from which reverse proxies connect. See *REVERSE PROXIES*. At most 16 entries. Default: none.

*certificate* = _PATH_
	PEM file containing the server certificate and its chain. If a certificate is configured, the dashboard and all other paths are also
	available over TLS. The file is read again when it changes. If the new certificate is unusable, the previous certificate stays in
	effect. Default: none.

*key* = _PATH_
	File containing the private key of the certificate. The key file does not have to be readable by any user other than root. Default: the
	*certificate* file.

*tls-port* = _NUMBER_
	TCP port for HTTPS. Plain HTTP remains available on the port in the *port* setting. Range: 1 to 65535. Default: 6943.

*users* = _PATH_
	File of the user accounts and API tokens. The file contains one _NAME:HASH_ line per account, as printed by *haven password*, *haven
	token* or *htpasswd -B*. An account can read all information and give commands. If its line ends with *:read-only*, the account cannot
	give commands. The file is read again when it changes, and a user whose password has changed must log in again. A login session ends one
	hour after the user has closed the last dashboard page, and in any case twelve hours after the login. Sessions survive *haven reload*
	and a restart of havend. This setting requires the *certificate* or the *proxies* setting. Without a users file, no commands are
	accepted over HTTP. Default: none.

# PATHS

Every URL path accepts the HTTP methods *GET*, *HEAD* and *OPTIONS* (the default of HAProxy's health checks), and returns the same status
code for all three methods.

## Health checks for load balancers

These paths are available to all clients. Each path tests one condition and returns one line of text. The status is *200* if the condition
is true, *503* if the condition is false, or *404* if the group does not exist.

*/group/*_NAME_*/active*
	Returns 200 if the group is running on this node, as *haven active* reports it. haven-web reads the lease from shared memory, so the
	answer remains correct while havend restarts or hangs.

*/group/*_NAME_*/replica*[*?lag=*_LIMIT_]
	Returns 200 if this node has a quorum and a synchronous replica of the group's database, whose lag is known and does not exceed _LIMIT_.
	An *asynchronous* replica qualifies only if the URL has the parameter *lag*, and a replica with a *delay* only if *lag* is a longer
	duration. An invalid limit returns *400*. Default: 30s.

	A duration, such as *5s*, limits the age of the data that a query sees. Time in which the replica has received or reported nothing
	counts as lag. Even an idle replica can therefore show 3 s, so do not use a limit below *5s*.

	An amount limits the missing transaction log: bytes for PostgreSQL, optionally with *kB*, *MB*, *GB* or *TB* (powers of 1024), and
	transactions for MariaDB. The limit of 30 seconds then applies as well.

*/group/*_NAME_*/read-only*[*?lag=*_LIMIT_]
	Returns 200 if the group's */active* path or its */replica* path would return 200 on this node. Use this path to spread read queries
	over the primary and the replicas.

*/node*
	Returns 200 if this node is online, is not in standby, and has quorum.

The paths */node*, */metrics*, */status* and */replica* return 503 if havend does not respond within one second. So does */read-only* on a
replica.

## Dashboard, metrics and status

These paths are available only to the local machine, to the addresses in the *trusted* setting, to users who have logged in over TLS, and
to clients with an API token.

*/*
	The dashboard. If the *users* setting is present, any client can load this page over TLS in order to log in, even if its address is not
	in the *trusted* setting.

*/metrics*
	Metrics for Prometheus. The name of each metric begins with *haven_*, and each metric has a help text.

*/status*
	The output of *haven status --json*.

*/events*
	The last 100 events of this node, as a list of the objects that *haven events --json* prints.

*/timeline*, */checks*, */lvs*, */foresee*, */explain?group=*_NAME_
	*/timeline* returns the merged events of all reachable nodes, as *haven events --all* does. */checks*, */lvs* and */explain* correspond
	to *haven checks*, *haven lvs* and *haven explain*. The path */foresee* reports, for each node, where groups would move if that node
	failed. See *haven-socket*(7) for these and other queries.

*/live*
	A live stream of status updates and cluster events, in the server-sent events format. The stream carries the same data that a program
	gets by sending the *watch* and *events* requests to havend's control socket; see *haven-socket*(7). Up to 64 clients can be connected
	at a time. If a client had to log in to open the stream, the stream ends when that login session ends.

# API TOKENS

A program authenticates with the header *Authorization: Bearer* _TOKEN_. Create the token with *haven token* (see *haven*(8)). To revoke a
token, delete its line from the users file. Tokens are accepted only over TLS. An unknown token results in status *401*.

To give a command, send a *POST* request to the path */order*. The body is a JSON request object, as described in *haven-socket*(7). The
path accepts the same commands as the dashboard; they are listed under *DESCRIPTION*. The response has status 200 and contains the response
object of havend, whose member *ok* tells whether the command was accepted. A read-only account gets status *403*.

```
curl -H "Authorization: Bearer $TOKEN" -d '{"command": "move", "group": "web", "node": "beta"}' https://alpha:6943/order
```

# REVERSE PROXIES

List the address of every reverse proxy in *proxies*. If a proxy runs on the node itself, is not listed and adds no forwarding headers,
haven-web cannot distinguish it from a local client. *All clients of such a proxy count as local and can read the
status*, unless *trust-local* is *no*.

A request from an address in *proxies* never counts as local. haven-web reads the following headers of such a request:

*X-Forwarded-For*
	The address of the client, which is compared with *trusted* and written to the log. If the header lists several addresses, haven-web
	uses the last one that is not in *proxies*. Without this header, the client is not trusted.

*X-Forwarded-Proto*
	With the value *https*, logins and API tokens are accepted even though the proxy connects over plain HTTP. If the proxy reaches
	haven-web over a network, configure the proxy to connect to *tls-port* instead, so that passwords and tokens are not sent unencrypted.

*X-Forwarded-Host*
	Optional. haven-web checks the host name in this header instead of the one in the *Host* header, so the name must be listed in the
	*hosts* setting.

The proxy must set *X-Forwarded-For* and *X-Forwarded-Proto* in every request, because it would otherwise pass on values that the client has
chosen. Any other process that can connect from an address in *proxies* can set these headers too, and can thus pose as a trusted client.

The dashboard uses relative URLs, so the proxy can publish it under any path prefix that ends with a slash. The proxy must remove that
prefix from the request, and must not buffer the response of */live*. nginx turns off buffering for that response automatically.

# LOGGING

haven-web writes logins, logouts and failed logins to the log of havend. The name of an unknown user is not logged, because the user might
have typed a password into the name field. At most five rejected API tokens are logged per second.

```
web: login from 10.0.0.50: user anna
web: logout from 10.0.0.50: user anna
web: failed login from 10.0.0.51: wrong password for user anna
web: failed login from 10.0.0.51: unknown user
web: failed login from 10.0.0.51: unknown API token
```

# RESTARTS AND FAILURES

When havend restarts or a reload changes the *web* section, the old haven-web keeps answering until the new one listens, for at most 10 s. A
connection at that moment can be reset, and the paths that need havend return 503 for about a second. Configure load balancers to take a
node out of service only after two consecutive failures.

havend restarts haven-web if it exits or does not respond for 20 s. The first restart follows after 50 ms, and the delay doubles up to 20 s
if haven-web keeps failing. After such a failure, *haven health* lists the problem *web-server-failed* until haven-web has been running with
all its ports open for 10 s.

# EXAMPLES

Create a self-signed certificate for testing and a user who can give commands from the dashboard. Run the first two lines in a shell, and
add the last line to _haven.conf_:

```
openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=alpha -keyout /etc/haven/web.pem -out /etc/haven/web.pem
haven password anna >>/etc/haven/web-users

web { address = {10.0.0.1, 10.0.0.2}  certificate = /etc/haven/web.pem  users = /etc/haven/web-users }
```

Configure HAProxy to send connections to the node that runs the group *db*. HAProxy can run on any host, provided that haven-web listens on
the nodes' network addresses and not only on 127.0.0.1 (see the *address* setting under SYNOPSIS):

```
backend db
	option httpchk OPTIONS /group/db/active
	http-check expect status 200
	default-server port 6942 inter 1s fall 2 rise 1 on-marked-down shutdown-sessions
	server alpha 10.0.0.1:5432 check
	server beta 10.0.0.2:5432 check
```

Configure Prometheus to scrape the nodes. The address of the Prometheus server must be listed in the *trusted* setting. Use a separate job
for each cluster. The documentation's directory _examples_ contains alert rules and a Grafana dashboard.

```
scrape_configs:
  - job_name: haven
    static_configs: [{targets: ["alpha:6942", "beta:6942"]}]
```

# SEE ALSO

*haven.conf*(5), *haven*(8), *haven-socket*(7)
