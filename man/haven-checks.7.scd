haven-checks(7)

# NAME

haven-checks - health check types of haven and their settings

# DESCRIPTION

A health check tests a service repeatedly, and each test is a _probe_. Checks are written inside other sections of *haven.conf*(5):

```
check KIND { setting = value }
```

Checks run concurrently in the unprivileged process _haven-checker_. A response is limited to 64 KiB of headers and 1 MiB of body.

## States

A check starts as _unknown_. It is _up_ after *rise* consecutive successes, and _down_ after *fall* consecutive failures.

A _local error_, such as a lack of file descriptors or a missing source address, prevents a probe but is not a failure of the service. After
*fall* of them in a row, the check is _unknown_. A probe that fails while the checker itself stalls is repeated once.

After a group has started, no failure counts until the check has been up once, or for the longest *start-timeout* of its *service*,
*process*, *script* and *ocf* resources. Until then, haven assumes that a service that does not answer is still loading its data. With a
lower *start-timeout*, haven recovers the group, or undoes a bad switchover, sooner. Health is critical if a check is still failing 25s after the
outage began. With *report-only*, only a refused connection or a late response is ignored.

If a failed check has caused a restart, only those two failures are ignored for that long. Any other counts again after twice the time that
the checks needed to pass at the previous start, so a restart that does not help delays the failover little.

A switchover has succeeded when the programs have run for a second and the checks have passed. No waiting time could rule out a later crash,
which is handled like any other failure. Use a check that exercises the application.

## Slow services

Without a *timeout* setting, a correct response within 10s is a success. If responses keep taking longer than the default timeout, haven
reports the warning *check-slow*. This does not apply to *icmp* and *trap* checks, or in a *watch*.

A long probe also counts for the probes that were skipped during it, so a hung service is down after 10s to 12s with the default *interval*
and *fall*. A second attempt must fail too, so one stuck request is not enough.

A check _stalls_ when a probe of a service that was prompt has waited as long as *fall* timeouts would take, by default 5s. haven then
switches to a running alternative that still responds: another server of the *pool*, or another node for a check with *everywhere*, a check
of a *node* without *penalty*, or a check of an *everywhere* group. An *anycast* address is then withdrawn.

## Hung programs

When a group's check stalls, haven examines the processes and sockets of the group's *service* and *process* resources. If the check then
goes down, the hung program is killed unless it stops within 2s. Every other program keeps its *stop-timeout*.

- haven begins with the program that listens on the check's port or *socket*. That program is hung if it is suspended, or if it is not
  waiting for another server.
- A program such as a proxy can be waiting for a back end in the group. haven then examines the back end instead, provided that the back end
  leaves requests unread, or has been silent since it received two or more over TCP.
- Unless that leads to a suspended program, the hung programs are those whose processes are all suspended, if there are any.

Otherwise no program loses its *stop-timeout*. That is the case if the program might be waiting for a server outside the group, if the port
is forwarded into a container, or with a *command* check. To inspect the programs of other users, havend needs CAP_SYS_PTRACE.

Even a hung program keeps its *stop-timeout* if you have raised that, or if the program follows a file system in the group. This does not
apply with *warm = yes*. The event *program-killed* names each program that is killed, after a hang or in any other stop.

## Unread requests

The kernel completes connections for a hung server, which therefore passes a plain *tcp* check. With or without a check, haven examines the
queues of the listening sockets of each *service*, *process*, *script* and *ocf* resource, and of each container of a *compose*
resource, every 2s. While requests are waiting:

- A program that has been suspended or deadlocked for 14s has failed, even during its start, and is stopped as a hung program. A program is
  deadlocked if its threads wait only for each other.
- If more requests arrive, and the program accepts, reads and answers nothing on that port for 22s, haven reports *service-unresponsive*.
- Such a program has failed after 60s in which it had no connected client, did not wait for a disk, and used at most 2% of a processor. This
  does not apply within *start-timeout* of a start or reload, or if the program has another port at which nobody is waiting.

Only the first rule applies to Unix sockets, to UDP ports in ip_local_port_range, and to UDP sockets that were never read or that deliver
timestamps. The others need Linux 5.6 for UDP. haven enters no other network namespaces than those of a *compose* resource.

A hung container is restarted alone, unless it is paused. A promotable resource is examined on every node, except while its role changes.
A hung instance fails as it does in the agent's action *monitor*.

## Maintenance and restarts

In these cases, a check is reported as down, but haven restarts and moves nothing. A group's check becomes a problem after 20s.

- An *http* check gets status 503 with a Retry-After header. This applies for ten minutes, whatever the value of the header. Meanwhile,
  a failback waits, and a switchover is refused unless forced. A switchover or a change of the configuration is undone if the page
  appears with it. A *pool* still prefers its other servers, and an *anycast* address its other nodes.
- The failure began during a restart, reload or package upgrade of a *service*. This applies until *start-timeout* after the restart, to the
  checks of the unit's group and of the groups that run *with* or *after* it.

## Failure reasons

All check types use these reasons, which have the following names in JSON:

- Success: *works*.
- Connection: *refused* (nothing is listening), *no-connection* (not connected within the timeout), *unreachable*, *reset*, *closed* (the
  server closed the connection before the response was complete).
- Name resolution: *no-lookup* (the name servers did not respond), *name-not-found*.
- Response: *silent* (nothing was received at all), *no-answer* (connected, but the response is incomplete), *bad-status*, *mismatch* (the
  response is valid but is not the expected one), *bad-answer* (the response does not follow the expected protocol).
- TLS and login: *tls* (a TLS session could not be established), *certificate* (the certificate is not acceptable), *denied* (the login was
  rejected).
- Thresholds and objects: *limit* (the service works but exceeds a configured limit), *missing* (a file or process does not exist).
- Commands: *failed* (the exit status reports a failure), *killed* (a signal terminated the command), *unfinished* (the command timed out).
- No result: *not-yet* (not probed yet), *local* (local error), *no-checker* (the checker is not running).

## Host names

A _HOST_ is an IP address or a host name. A name is resolved before each probe, within the *timeout*, and only to the IP version of any
*source*. Several addresses are tried in turn, each with a share of the remaining time; the *icmp*, *dns*, *sip* and *radius* checks go on
only if an address is unreachable. A failed lookup fails the check, so use an IP address to be independent of DNS.

## Regular expressions

A _REGEX_ is an extended regular expression; see *regex*(7). *^* and *$* match at the start and end of each line, whether lines end in LF or
CRLF. In UTF-8 text, a dot matches a whole character.

An expression that begins with *(\*PERL)* uses Perl syntax instead; see *pcre2pattern*(3). With Perl syntax, *^* and *$* match at the start
and end of the whole text. For example, "(\*PERL)(?i)ready" ignores case, and "(\*PERL)(?s)^(?!.\*error)" matches text that does not contain
"error".

## File access

Checks open files as the _checker user_: _haven_, or _nobody_ if that account does not exist. This user must be able to read *ca*,
*certificate*, *key* and *password-file*. If a *ca* file or a *password-file* is unreadable, the check is _unknown_.

The same user must be able to write to a *socket*, or else the check is _unknown_. The user's supplementary groups do not apply. A socket
that does not exist counts as a refused connection.

# CHECK TYPES

## check

These settings apply to all check types.

*name* = _NAME_
	Name that distinguishes the check from others in the same section. Default: the check type.

*penalty* = _NUMBER_
	For a check in a *node* section, the amount that is subtracted from the node's *preference* scores while the check is down. With 0, the
	node then runs a group only if no healthy node can. Range: 0 to 1000. Default: 0.

*everywhere* = yes|no
	For a check in a group: with *yes*, the check runs on all nodes of the group, for a service that runs there without haven. A node on
	which the check is not up runs the group only if no other node can. A failure restarts nothing, and is not recorded. Default: no.

*report-only* = yes|no
	For a check in a group: with *yes*, a failure is reported, but does not restart or move the group, undo a switchover, or withdraw an
	address. Default: no.

*strict* = yes|no
	For a check in a pool: with *yes*, a server that fails the check is not used even if all servers fail. Use it for a check that
	selects a database role; see *haven-director*(5). Default: no.

*interval* = _TIME_
	Time between probes. To start many together, haven can delay a probe by 5% of this time, and at most 100ms. Range: 50ms to 24h.
	Default: 1s.

*quick* = _TIME_
	A shorter time between probes, which applies while the state is unknown or the last probe contradicts it. The value must not exceed
	*interval*; in a *pool*, a longer value is ignored. Range: 50ms to 24h. Default: the value of *interval*.

*timeout* = _TIME_
	A probe fails if it has not finished within this time. The timeout must not exceed *interval*, except in a *pool* or *node* section,
	where a probe is skipped while the previous one is still running. Range: 10ms to 1h. Default: 1s. If *interval* is shorter than 1s, the
	default is *interval*. A probe that exceeds the default is only slow; see *Slow services*.

*fall* = _NUMBER_
	Number of consecutive failures after which the check is down. Range: 1 to 64. Default: 3.

*rise* = _NUMBER_
	Number of consecutive successes after which the check is up. Range: 1 to 64. Default: 2.

*source* = _ADDRESS_
	Local source address of the probes. Default: chosen by the kernel.

## check tcp

Connects to a TCP port or a Unix socket, optionally sends data and matches the response, and closes the connection.

*address* = _HOST_
	Server to connect to. Required. With *socket*, omit this setting.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Required. With *socket*, omit this setting.

*socket* = _PATH_
	Unix stream socket to connect to, such as HAProxy's statistics socket; see *File access*. *source* is then not allowed. Default: none.

*send* = _TEXT_
	Data to send after connecting, with the escape sequences \\r, \\n, \\t and \\xHH. In single quotes, the backslashes need not be doubled,
	as in 'QUIT\\r\\n'. Default: nothing.

*expect* = _REGEX_
	Expression that the first 4 KiB of the response must match. Default: none; connecting is sufficient.

## check http

Fetches a URL, using a new connection for each probe. The check does not decompress a compressed response.

*url* = _URL_
	The http or https URL to fetch, which can contain a user and password. Required.

*address* = _ADDRESS_
	IP address to connect to, regardless of the host in *url*. Default: the host in *url*.

*socket* = _PATH_
	Unix stream socket to connect to, regardless of the host in *url*; see *File access*. *address* and *source* are then not allowed.
	Default: none.

*proxy-protocol* = yes|no
	Whether each connection begins with a header of the PROXY protocol, version 1, as HAProxy's _accept-proxy_ requires. The header has the
	addresses of the connection itself. Default: no.

*method* = *GET*|*HEAD*|*OPTIONS*|*POST*
	Request method. Default: GET.

*host* = _NAME_
	Value of the Host header. Default: the host in *url*.

*header* = _LIST_
	Request headers, each written as "Name: value". At most 16. Default: none.

*body* = _TEXT_
	Body of the request, which selects the method POST. Give its Content-Type in *header*. Default: none.

*status* = _LIST_
	Accepted status codes, each a code such as 200 or a range such as 200-399. At most 8. Default: 200-399.

*expect* = _REGEX_
	Expression that the first MiB of the body must match. Except with Perl syntax, a match in the first 64 KiB ends the reading.
	Default: any body is accepted.

*digest* = _HEX_
	Digest that the whole body, of any size, must have: 64 hexadecimal digits for SHA-256, or 32 for MD5. A failure reports the actual
	digest. Default: none.

*redirect* = *stay*|*follow*
	With *stay*, the check evaluates a redirect itself. With *follow*, it follows up to 5 redirects. Default: stay.

*version* = *1.1*|*2*
	HTTP version. With *2*, the server must respond with HTTP/2, negotiated by ALPN for https and without negotiation for http.
	Default: 1.1.

*verify* = yes|no
	For https, whether the server certificate must be valid for the host in *url*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates. Default: the system's certificates.

*certificate* = _PATH_
	Client certificate file, for a server that requires one. Default: none.

*key* = _PATH_
	File with the private key of *certificate*, without a passphrase. Default: the key is read from the certificate file.

## check icmp

Sends ICMP echo requests (ping) and counts the replies.

*address* = _HOST_
	Host to ping, over IPv4 or IPv6. Required.

*packets* = _NUMBER_
	Number of requests per probe. The last request is sent when half of the check's *timeout* has passed. Range: 1 to 20. Default: 1.

*loss* = _NUMBER_
	The probe fails if more than this percentage of the requests gets no reply. Range: 0 to 99. Default: 0.

*rtt* = _TIME_
	Maximum mean round-trip time. 0s means no limit. Range: 0s to 1m. Default: 0s.

*size* = _NUMBER_
	Payload of each packet, in bytes. Range: 16 to 8192. Default: 56.

## check tls

Performs a TLS handshake and inspects the server certificate. A certificate that has expired or is not yet valid always fails the check.

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 443.

*server-name* = _NAME_
	Server name to request (SNI). Default: *address* if that is a host name, otherwise none.

*days* = _NUMBER_
	The check fails if the server certificate expires in fewer than this number of days. Range: 0 to 1000. Default: 0.

*verify* = yes|no
	Whether the certificate must be valid for *server-name*, or else for *address*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates. Default: the system's certificates.

## check dns

Queries a name server. The query is repeated if no response arrives within a third of the check's *timeout*. If the response is truncated,
the query is repeated over TCP.

*address* = _HOST_
	Name server to query. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 53.

*query* = _NAME_
	Domain name to look up. Required.

*type* = *A*|*AAAA*|*CNAME*|*MX*|*NS*|*PTR*|*SOA*|*SRV*|*TXT*
	Record type. Default: A.

*expect* = _LIST_
	Accepted answers; any other answer fails the check. Write each answer as in a zone file: an address, a name, "10 mail.example.org" for
	MX, "0 5 5060 sip.example.org" for SRV, the serial number for SOA, or the first string for TXT. At most 16.
	Default: any answer is accepted, but there must be one.

*others* = yes|no
	With *yes*, one answer that is listed in *expect* is enough, as for an SPF record among other TXT records. Default: no.

## check command

Runs a Nagios plugin, a *mon*(8) monitor, or any other program that reports its result by exit status. The command runs in the directory
_/_, with standard input from _/dev/null_. Unless *user* is set, it runs as the checker user and can gain no privilege except CAP_NET_RAW,
so *fping*(8) works but *sudo*(8) does not. Keep passwords in a file, because other processes of that user can read the arguments and the
environment.

The first line of standard output, or else of standard error, is the check's message; *style = mon* merges both. Up to 16 MiB of further
output is discarded. At the *timeout*, the command's session gets SIGTERM, and SIGKILL one second later. Children that outlive the command
are killed. If a command cannot be killed, the check starts no new command until the old one has exited.

At most 512 commands run at once, and one that cannot start is a local error. On a busy machine, a command seldom finishes within the
default *timeout* of one second, so set a longer timeout.

*command* = _COMMAND_
	Absolute path of the program, followed by its arguments. No shell is involved. Required.

*style* = *exit*|*nagios*|*mon*
	How the exit status is interpreted:

	- *exit*: 0 is success, and any other status is failure.
	- *nagios*: 0 is success, 1 is WARNING (see *warning*), 3 (UNKNOWN) is a local error, and any other status is failure. Performance data
	  is shown after the message.
	- *mon*: like *exit*. The command gets *hosts* as arguments, and prints the failed ones in its first line.

	A *mon* monitor also receives these environment variables:

	- MON_LAST_SUMMARY and MON_LAST_OUTPUT (up to 4 KiB), which contain the output of the previous probe.
	- MON_LAST_FAILURE, MON_FIRST_FAILURE, MON_LAST_SUCCESS and MON_FIRST_SUCCESS, which are Unix times, and are reset when the checker
	  starts.
	- MON_STATEDIR, MON_LOGDIR and MON_CFBASEDIR, which have the same values as in Debian's mon package.
	- MON_GROUP, which is the first host passed to the command, and MON_SERVICE, which is the program name up to the first dot.
	- MON_DESCRIPTION and MON_DEPEND_STATUS, which are empty.

	Default: exit.

*hosts* = _LIST_
	Hosts to append to the arguments, at most 64. In a *watch* or *pool*, haven appends the host that is being checked, unless the command
	contains *%h*. With *style = mon*, the host is appended even then. *hosts = {}* appends nothing. Default: none.

*warning* = *works*|*fails*
	Whether the WARNING status of a Nagios plugin is a success (*works*), or a failure with the reason *limit* (*fails*). Default: works.

*environment* = _LIST_
	Up to 32 environment variables as NAME=VALUE, in addition to PATH and LANG. Default: none.

*weight* = *yes*|*no*
	For a check in a *pool*: whether a percentage at the start of the output, such as _75%_, scales the weight of the real server. At 0%,
	the server receives no new connections, but the check does not fail. If several checks report a weight, the lowest applies. Default: no.

*user* = _USER_[:_GROUP_]
	Runs the command as this user, with its supplementary groups and with HOME, USER and LOGNAME. _GROUP_ replaces the user's primary group.
	Both are names, not numbers. The command can use *sudo*(8) and setuid programs. Make sure that no less privileged user can modify the
	program, because haven does not test that.

	havend must run as root. A failed lookup of the user is a local error. Default: the checker user.

## check file

Checks that a file exists and, optionally, that it is recent and large enough. Without permission to access the file, the check is
_unknown_.

*path* = _PATH_
	File or directory to check. Required.

*age* = _TIME_
	Maximum time since the last modification, in whole seconds. 0s means no limit. Range: 0s to 8784h. Default: 0s.

*size* = _NUMBER_
	Minimum size in bytes. Range: 0 to 2147483647. Default: 0.

## check heartbeat

Detects a program that hangs. The program must regularly update the modification time of a file, with _haven_beat()_ from libhaven or with
*touch*(1).

*path* = _PATH_
	File that the program updates, preferably on a memory file system, such as _/run/shop/alive_. Required.

*age* = _TIME_
	The probe fails if the file has not been updated for this long. Choose several times the interval of the updates. Range: 100ms to 24h.
	Default: 10s.

## check disk

Checks the free space of a file system.

*path* = _PATH_
	Path of any file or directory on the file system to check. Default: /.

*free* = _NUMBER_
	Minimum space available to unprivileged users, in percent. Range: 0 to 100. Default: 5.

*inodes* = _NUMBER_
	Minimum free inodes, in percent. This limit is ignored for a file system that does not report a number of inodes. Range: 0 to 100.
	Default: 0.

*space* = _BYTES_
	Minimum free space, with the suffix K, M, G or T for powers of 1024. It applies in addition to *free*. Default: 0.

## check load

Checks the load average of the local machine.

*percent* = _NUMBER_
	Highest acceptable load average, as a percentage of the number of CPUs. Range: 1 to 100000. Required.

*minutes* = *1*|*5*|*15*
	Period of the load average, in minutes. Default: 5.

## check process

Checks that a program is running on the local machine. Zombie processes are ignored.

*program* = _NAME_
	Process name as *ps*(1) shows it, or the file name or path of the executable or script that was started. Required.

*least* = _NUMBER_
	Minimum number of matching processes. Range: 1 to 100000. Default: 1.

## check systemd

Checks that a systemd unit of the local machine is active or reloading. Any other state fails the probe with the reason *mismatch*, and an
unknown unit with *missing*. The check reads the state over the system bus (D-Bus), and is _unknown_ without that bus. An active unit can
still hang, so prefer a check that uses the service.

*unit* = _NAME_
	Name or alias of the unit. A name without a suffix such as _.socket_ means a service. Required.

## check interface

Checks that a local network interface is up and has carrier.

*device* = _INTERFACE_
	Name or alternative name of the interface. Required.

*speed* = _NUMBER_
	Minimum link speed in Mbit/s. 0 accepts any speed. Range: 0 to 1000000. Default: 0.

## check trap

A passive check: another program sends its result as a _trap_, a UDP message in the format of *mon*(8) (see *EXAMPLES*). Each probe
evaluates the latest trap, whose _sta_ field is 0 for success, and whose _sum_ field is the message. Traps, including the password, are not
encrypted, and the sender address of a UDP datagram can be forged.

Send traps to all nodes, or to the virtual IP of the group that the *watch* names in its *on* setting.

The check has no result until the first trap arrives. The latest trap and its time survive a restart of the checker and a change of the
node. *haven checks --try* waits for a trap for the *timeout*.

*group* = _NAME_
	The required value of the trap's _grp_ field. Required.

*service* = _NAME_
	The required value of the _svc_ field. Required.

*address* = _HOST_
	Sender from which traps are accepted; in a *watch*, the monitored host. Default: any sender.

*port* = _NUMBER_
	Local UDP port, on the address in *source* if that is set. Range: 1 to 65535. Default: 2583.

*user* = _NAME_
	The required value of the _usr_ field. Default: any.

*password* = _TEXT_
	The required value of the _pas_ field. Default: any.

*within* = _TIME_
	The check fails if no trap has arrived for this long. 0s means no limit. Range: 0s to 8784h. Default: 0s.

*lasts* = _TIME_
	Time after which a reported failure is cleared. With 0s, the failure remains until the next trap. Range: 0s to 8784h. Default: 0s.

## Checks of other application protocols

*haven-protocol-checks*(7) describes *ftp*, *smtp*, *imap*, *pop3*, *ldap*, *redis*, *postgresql*, *mysql*, *sip* and *radius*.

# EXAMPLES

_health-checks.md_ has examples of checks. This bash command sends a trap; *cat* joins its lines into one datagram.

```
printf 'grp=backup\\nsvc=nightly\\nsta=0\\nsum=done\\n' | cat > /dev/udp/10.0.0.111/2583
```

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-protocol-checks*(7), *haven-alerts*(7), *haven-director*(5), *haven-mirror*(5) for *check mirror*
