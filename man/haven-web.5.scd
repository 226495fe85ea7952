haven-web(5)

# NAME

haven-web - HTTP dashboard, health check endpoints and metrics of a haven cluster

# DESCRIPTION

If *haven.conf*(5) contains a *web* section, the unprivileged process *haven-web* answers HTTP requests on every node. The dashboard is at
_http://NODE:6942/_, and loads nothing from other sites. _dashboard.md_ is the guide.

One of the *users* who has logged in over TLS can give the commands *move*, *stop*, *start*, *clear*, *standby*, *online*, *maintenance*,
*ack*, *enable*, *drain* and *undrain* of *haven*(8). Each command is recorded in *haven events* with the user's name.

# SECTIONS

## web

The *web* { } section has no name and may appear once.

*address* = _LIST_
	Addresses to listen on, at most 8. List an address of each node. A node ignores the addresses that it does not have, and starts to
	listen when it acquires one, such as a virtual IP. Default: 127.0.0.1.

*port* = _NUMBER_
	TCP port for HTTP. Range: 1 to 65535. Default: 6942.

*hosts* = _LIST_
	Host names under which clients may reach the server, besides numeric addresses, *localhost* and the node names. Other names are
	rejected, to prevent DNS rebinding. Default: none.

*trusted* = _LIST_
	Up to 16 addresses and networks whose clients may read the metrics and the status without a login. Default: none.

*trust-local* = *yes*|*no*
	Whether clients on the node itself count as *trusted*, even users who are not *viewers*. A request with a *Forwarded*, *X-Forwarded-\**,
	*X-Real-IP* or *Via* header never counts as local. Default: yes.

*proxies* = _LIST_
	Addresses and networks from which reverse proxies connect. See *REVERSE PROXIES*. At most 16 entries. Default: none.

*certificate* = _PATH_
	PEM file with the server certificate and its chain, which enables TLS. It is read again when it changes, unless it is then unusable.
	Default: none.

*key* = _PATH_
	File with the certificate's private key, which only root needs to read. Default: the *certificate* file.

*tls-port* = _NUMBER_
	TCP port for HTTPS. Plain HTTP remains available on *port*. Range: 1 to 65535. Default: 6943.

*users* = _PATH_
	File of accounts and API tokens, with one _NAME:HASH_ line each, from *haven password*, *haven token* or *htpasswd -B*. A line that ends
	with *:read-only* cannot give commands. The file is read again when it changes, and a user whose password has changed must log in again.
	A session ends one hour after its last page was closed, or twelve hours after the login, and survives a restart of havend. This setting
	requires the *certificate* or the *proxies* setting. Default: none.

# PATHS

Every path accepts *GET*, *HEAD* and *OPTIONS*, and returns the same status code for all three.

## Health checks for load balancers

These paths are available to all clients. They return one line of text, with the status *200* if the condition is true, *503* if it is
false, or *404* if the group does not exist.

*/group/*_NAME_*/active*
	The group is running on this node. The answer remains correct while havend restarts or hangs.

*/group/*_NAME_*/replica*[*?lag=*_LIMIT_]
	This node has a quorum and a synchronous replica of the group's database, whose lag is known and within _LIMIT_. An *asynchronous*
	replica qualifies only if the URL has the parameter *lag*, and a replica with a *delay* only if *lag* is a longer duration. An invalid
	limit returns *400*. Default: 30s.

	A duration, such as *5s*, limits the age of the data that a query sees. Time in which the replica has received or reported nothing
	counts as lag. Even an idle replica can therefore show 3 s, so do not use a limit below *5s*.

	An amount limits the missing transaction log: bytes for PostgreSQL, optionally with *kB*, *MB*, *GB* or *TB* (powers of 1024), and
	transactions for MariaDB and MySQL. The limit of 30 seconds then applies as well.

*/group/*_NAME_*/read-only*[*?lag=*_LIMIT_]
	*/active* or */replica* is true.

*/node*
	This node is online, is not in standby, and has quorum.

The paths */node*, */metrics*, */status* and */replica* return 503 if havend does not respond within one second. So does */read-only* on a
replica.

## Dashboard, metrics and status

These paths require a local or *trusted* client, a login over TLS, or an API token.

*/*
	The dashboard. With *users*, any client can load this page over TLS in order to log in.

*/metrics*
	Metrics for Prometheus; see _events-and-metrics.md_.

*/status*
	The output of *haven status --json*.

*/events*
	The last 100 events of this node, as a list of the objects that *haven events --json* prints.

*/timeline*, */checks*, */lvs*, */foresee*, */explain?group=*_NAME_
	The results of *haven events --all*, *haven checks*, *haven lvs*, the query *foresee* of *haven-socket*(7), and *haven explain*.

*/live*
	Server-sent events with the data of the requests *watch* and *events* of *haven-socket*(7), for up to 64 clients. A stream ends with its
	login session.

# API TOKENS

A program authenticates over TLS with the header *Authorization: Bearer* _TOKEN_, from *haven token*. To revoke a token, delete its line
from the users file. An unknown token results in status *401*.

To give one of the dashboard's commands, *POST* its JSON request (*haven-socket*(7)) to */order*. The response has status 200, and its
member *ok* tells whether the command was accepted. A read-only account gets status *403*.

# REVERSE PROXIES

List the address of every reverse proxy in *proxies*. *All clients of an unlisted proxy on the node itself that adds no forwarding headers
count as local and can read the status*, unless *trust-local* is *no*.

A request from an address in *proxies* never counts as local. haven-web reads the following headers of such a request:

*X-Forwarded-For*
	The address of the client, which is compared with *trusted* and written to the log. If the header lists several addresses, haven-web
	uses the last one that is not in *proxies*. Without this header, the client is not trusted.

*X-Forwarded-Proto*
	With *https*, logins and API tokens are accepted over the proxy's plain connection. A proxy on another machine should connect to
	*tls-port*.

*X-Forwarded-Host*
	Checked against *hosts* instead of the *Host* header, if present.

The proxy must set *X-Forwarded-For* and *X-Forwarded-Proto* in every request, because it would otherwise pass on values that the client has
chosen. Any other process that can connect from an address in *proxies* can set these headers too, and can thus pose as a trusted client.

The dashboard uses relative URLs, so the proxy can publish it under any path prefix that ends with a slash. The proxy must remove that
prefix from the request, and must not buffer the response of */live*. nginx needs no setting for that.

# LOGGING

Logins, logouts and failed logins go to the log of havend, without the name of an unknown user, which might be a password. At most five
rejected API tokens are logged per second.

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

havend restarts haven-web if it exits or does not respond for 20 s, with a delay that doubles from 50 ms to 20 s, and reports
*web-server-failed*.

# EXAMPLES

HAProxy sends connections to the node that runs the group *db*:

```
backend db
	option httpchk OPTIONS /group/db/active
	http-check expect status 200
	default-server port 6942 inter 1s fall 2 rise 1 on-marked-down shutdown-sessions
	server alpha 10.0.0.1:5432 check
	server beta 10.0.0.2:5432 check
```

Prometheus, whose address must be *trusted*, scrapes each cluster in a separate job:

```
scrape_configs:
  - job_name: haven
    static_configs: [{targets: ["alpha:6942", "beta:6942"]}]
```

# SEE ALSO

*haven.conf*(5), *haven*(8), *haven-socket*(7)
