haven-checks(7)

# NAME

haven-checks - health check types of haven and their settings

# DESCRIPTION

A health check tests a service repeatedly to find out whether the service works. Each single test is called a _probe_. Checks are written
inside other sections of *haven.conf*(5):

```
check KIND { setting = value }
```

The checks of a node run in one unprivileged process, _haven-checker_ (the _checker_). Each director has its own additional
checker process. *command* checks that have a *user* setting also run in a separate checker process. Checks run concurrently, so a slow
check does not delay the others. Only the checker parses the responses of the checked services. A response is limited to 64 KiB of headers
and 1 MiB of body, and must arrive within the check's *timeout*.

## States

A check starts in the state _unknown_. It becomes _up_ after the number of consecutive successes given by the *rise* setting, and _down_
after the number of consecutive failures given by the *fall* setting.

A _local error_ is a problem on the checking node that prevents a probe, such as no free file descriptor, a missing source address, or a
checker that is not running. A local error is not treated as a failure of the service, and the check keeps its state. However, the state of
the check becomes _unknown_ after as many consecutive local errors as the *fall* setting specifies. On an overloaded machine, the process
that runs the checks can itself stall. If a probe fails during such a stall, haven discards the result and repeats the probe once.

A service might need some time to open its port after its group has started. For a grace period after the start of the group, haven
therefore does not treat a refused connection as a failure of the group. The grace period ends as soon as the check is up for the first
time. At most, it lasts for the longest *start-timeout* among the group's *service*, *process*, *script* and *ocf* resources.

## Failure reasons

*haven status* shows the state of a check, the reason for that state, and what the probe observed. All check types use the following
reasons, which are listed here by their names in the JSON output:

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

A _HOST_ is an IP address or a host name. A host name is resolved before each probe, and the lookup must finish within the check's
*timeout*. The lookup follows the system configuration (_/etc/hosts_, _/etc/resolv.conf_). If the check has a *source* setting, haven uses
only those addresses of the host that have the same IP version (IPv4 or IPv6) as the source address. If the name has several addresses, they
are tried in turn until one accepts the connection. Each address gets a share of the time that remains of the check's *timeout*, so that one
unresponsive address cannot use up all of it. The *icmp*, *dns*, *sip* and *radius* checks open no connection. They try a host's next IP
address only if the previous address is unreachable.

The check fails if the name has no address (*name-not-found*) or the name servers do not respond (*no-lookup*), even though the service
itself might be healthy. To make a check independent of DNS, use an IP address.

## Regular expressions

A _REGEX_ is an extended regular expression; see *regex*(7). *^* and *$* match at the start and end of each line, whether lines end in LF or
CRLF. In UTF-8 text, a dot matches a whole character even if the character has several bytes, so "St.rung" matches Störung.

An expression that begins with *(\*PERL)* uses Perl syntax instead; see *pcre2pattern*(3). With Perl syntax, *^* and *$* match at the start
and end of the whole text. For example, "(\*PERL)(?i)ready" ignores case, and "(\*PERL)(?s)^(?!.\*error)" matches text that does not contain
"error".

## File access

A health check opens files with the permissions of the _checker user_. That user is the account _haven_ or, if that account does not exist,
the account _nobody_. This user must be able to read the files named in the settings *ca*, *certificate*, *key* and *password-file*. If a
*ca* file or a *password-file* is unreadable, the check is _unknown_.

# CHECK TYPES

## check

These settings apply to all check types.

*name* = _NAME_
	Name that distinguishes the check from others in the same section. Default: the check type.

*penalty* = _NUMBER_
	For a check in a *node* section: while the check is down, the penalty is subtracted from the node's *preference* score in every group.
	With 0, a check that is down overrides the scores, and the node runs a group only if no healthy node can. Range: 0 to 1000. Default: 0.

*interval* = _TIME_
	Time between probes. haven might start a probe slightly late, so that it can start the probes of many checks together. This delay is at
	most 5% of the interval, and at most 100ms. Range: 50ms to 24h. Default: 1s.

*quick* = _TIME_
	A shorter time between probes, which applies while the state is unknown or the last probe contradicts it. The value must not exceed
	*interval*; in a *pool*, a longer value is ignored. Range: 50ms to 24h. Default: the value of *interval*.

*timeout* = _TIME_
	A probe fails if it has not finished within this time. The timeout must not exceed *interval*, except in a *pool* or *node* section,
	where a probe is skipped while the previous one is still running. Range: 10ms to 1h. Default: 1s. If *interval* is shorter than 1s, the
	default is *interval*.

*fall* = _NUMBER_
	Number of consecutive failures after which the check is down. Range: 1 to 64. Default: 3.

*rise* = _NUMBER_
	Number of consecutive successes after which the check is up. Range: 1 to 64. Default: 2.

*source* = _ADDRESS_
	Local source address of the probes. Default: chosen by the kernel.

## check tcp

Opens a TCP connection, optionally sends data and matches the response, and closes the connection.

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Required.

*send* = _TEXT_
	Data to send after connecting. The escape sequences \\r, \\n, \\t and \\xHH stand for a carriage return, a line feed, a tab and a byte
	in hexadecimal. If you enclose the text in single quotes, you do not have to double the backslashes, as in 'QUIT\\r\\n'.
	Default: nothing.

*expect* = _REGEX_
	Expression that the first 4 KiB of the response must match. The check stops reading as soon as the expression matches. Without this
	setting, the probe succeeds when the connection is established. Default: none; connecting is sufficient.

## check http

Fetches a URL, using a new connection for each probe. The check does not decompress a compressed response.

*url* = _URL_
	The http or https URL to fetch. If the URL contains a password, as in http://anna:secret@10.0.0.7/, haven sends the password to the
	server but does not display it. Required.

*address* = _ADDRESS_
	IP address to connect to, regardless of the host in *url*. Default: the host in *url*.

*method* = *GET*|*HEAD*|*OPTIONS*|*POST*
	Request method. Default: GET.

*host* = _NAME_
	Value of the Host header. Default: the host in *url*.

*header* = _LIST_
	Request headers, each written as "Name: value". At most 16. Default: none.

*body* = _TEXT_
	Body of the request. Setting a body selects the method POST. Specify the content type in the *header* setting, as in "Content-Type:
	application/json". Default: none.

*status* = _LIST_
	Accepted status codes, each a code such as 200 or a range such as 200-399. At most 8. Default: 200-399.

*expect* = _REGEX_
	Expression that the first MiB of the body must match. If the expression matches within the first 64 KiB, the check does not read the
	rest of the body. If the expression uses Perl syntax, the check reads the body (up to 1 MiB) even if its beginning already matches.
	Default: any body is accepted.

*digest* = _HEX_
	Digest that the whole body must have: 64 hexadecimal digits for SHA-256, or 32 for MD5. To compute the value, run *curl -s* _URL_ *|
	sha256sum*. The check reads the body to its end, regardless of its size. If the digest differs, the check fails and reports the digest
	of the body that it received. Default: none.

*redirect* = *stay*|*follow*
	With *stay*, the check does not follow a redirect, and evaluates the redirect response. With *follow*, the check follows up to 5
	redirects and evaluates the final response. Default: stay.

*version* = *1.1*|*2*
	HTTP version. With *2*, the check negotiates HTTP/2 by ALPN for an https URL, and sends HTTP/2 without negotiation for an http URL. In
	both cases, the check fails if the server does not respond with HTTP/2. Default: 1.1.

*verify* = yes|no
	For https, whether the server certificate must be valid for the host in *url*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates, readable by the user that runs the checks (see *File access*). Default: the system's certificates.

*certificate* = _PATH_
	Client certificate file, for a server that requires one. The user that runs the checks must be able to read the file. Default: none.

*key* = _PATH_
	File with the private key of *certificate*, without a passphrase. Default: the key is read from the certificate file.

## check icmp

Sends ICMP echo requests (ping) and counts the replies. A reply does not prove that any service on the host works.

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
	Whether the check verifies the server certificate. The certificate must then be valid for the name in the *server-name* setting or, if
	that setting is omitted, for the host in the *address* setting. Default: no.

*ca* = _PATH_
	File of trusted CA certificates, readable by the user that runs the checks (see *File access*). Default: the system's certificates.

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
	With *yes*, the check succeeds if at least one answer is listed in the *expect* setting, and ignores all other answers. Use this
	setting, for example, to check the SPF record of a domain that also has other TXT records. Default: no.

## check command

Runs a Nagios plugin, a *mon*(8) monitor, or any other program that reports its result by exit status. The command runs in the directory
_/_, with standard input from _/dev/null_. Unless *user* is set, the command runs as _haven_ or _nobody_ (the checker user), and cannot gain
any privilege except CAP_NET_RAW, so *sudo*(8) does not work. Programs whose executable file grants CAP_NET_RAW, such as *fping*(8) and
check_icmp, can still send pings. Every process that runs as the same user can read the command's arguments and environment, so put
passwords in a file that the command reads.

haven shows the first line of the command's standard output as the result of the check. If standard output is empty, haven shows the first
line of standard error. With *style = mon*, standard output and standard error are merged. After the first line, haven reads up to 16 MiB of
further output and discards it. When the check's *timeout* expires, haven sends SIGTERM to the command and the other processes in its
session, and SIGKILL one second later. When a command exits, haven kills any of its child processes that are still running. If a command
cannot be killed, the check starts no new command until the old one has exited.

At most 512 commands run at the same time. A command might fail to start, for example because of this limit. haven counts a command that
does not start as an error on the checking node, not as a failure of the service (see *States*). On a busy machine, a command seldom
finishes within the default *timeout* of one second, so set a longer timeout.

*command* = _COMMAND_
	Absolute path of the program, followed by its arguments. No shell is involved. Required.

*style* = *exit*|*nagios*|*mon*
	How the exit status is interpreted:

	- *exit*: 0 is success, and any other status is failure.
	- *nagios*: 0 is success, 1 is WARNING (see the *warning* setting), 3 (UNKNOWN) is an error of the check rather than of the service (a
	  local error), and any other status is failure. haven shows the plugin's performance data after the plugin's message.
	- *mon*: 0 is success, and any other status is failure. haven appends the hosts in the *hosts* setting to the command's arguments. The
	  command is expected to print the names of the failed hosts in its first line of output.

	A *mon* monitor also receives these environment variables:

	- MON_LAST_SUMMARY and MON_LAST_OUTPUT (up to 4 KiB), which contain the output of the previous probe.
	- MON_LAST_FAILURE, MON_FIRST_FAILURE, MON_LAST_SUCCESS and MON_FIRST_SUCCESS, which are the Unix times of the last and first failure
	  and of the last and first success since the checker process started.
	- MON_STATEDIR, MON_LOGDIR and MON_CFBASEDIR, which have the same values as in Debian's mon package.
	- MON_GROUP, which is the first host passed to the command, and MON_SERVICE, which is the program name up to the first dot.
	- MON_DESCRIPTION and MON_DEPEND_STATUS, which are empty.

	Default: exit.

*hosts* = _LIST_
	Hosts to append to the arguments, at most 64. In a *watch* or *pool*, haven appends the host that is being checked, unless the command
	contains *%h*. With *style = mon*, the host is appended even then. *hosts = {}* appends nothing. Default: none.

*warning* = *works*|*fails*
	How the WARNING status of a Nagios plugin is treated. With *works*, the probe succeeds, and haven shows the warning message. With
	*fails*, the probe fails with the reason *limit*. Default: works.

*environment* = _LIST_
	Environment variables, each as NAME=VALUE. The command always receives PATH and LANG as well; an entry in this list can override either
	of them. At most 32. Default: none.

*weight* = *yes*|*no*
	For a check in a *pool*: whether a percentage at the start of the output scales the weight of the real server. _75%_ gives three
	quarters of the configured weight. At 0%, the server receives no new connections, but the check does not fail. Without a number, the
	server has its full weight. If several checks report a weight, the lowest applies. Default: no.

*user* = _USER_[:_GROUP_]
	Runs the command as this user, such as *root* or *mysql*, with the user's supplementary groups. _GROUP_ replaces the user's primary
	group. Both are names, not numbers. The command also receives HOME, USER and LOGNAME, unless *environment* sets them. The command can
	use *sudo*(8) and setuid programs. haven does not test who can modify the program, so make sure that no less privileged user can write
	to the program or its directories.

	Such checks run in a separate checker process, which probes no network service, with a helper that keeps root privileges in order to
	switch the user. havend must run as root. If the user or group cannot be looked up within *timeout*, the probe is a local error (see
	*States*). Every node that might run the check also looks the user up every 20 s, and reports the problem *user-missing*.
	Default: the checker user.

## check file

Checks that a file exists and, optionally, that it is recent and large enough. If the user that runs the checks (_haven_ or _nobody_) has no
permission to access the file, the state of the check is _unknown_.

*path* = _PATH_
	File or directory to check. Required.

*age* = _TIME_
	Maximum time since the last modification, in whole seconds. 0s means no limit. Range: 0s to 8784h. Default: 0s.

*size* = _NUMBER_
	Minimum size in bytes. Range: 0 to 2147483647. Default: 0.

## check heartbeat

Detects a program that hangs. The monitored program must regularly update the modification time of a file, with _haven_beat()_ from
libhaven, *touch*(1) or any other method. If the updates stop for too long, the check is down and its group is restarted or moved, even if
the program is still running and its port is open. The user that runs the checks must be able to access the file (see *File access*).

*path* = _PATH_
	File that the program updates, preferably on a memory file system, such as _/run/shop/alive_. Required.

*age* = _TIME_
	The probe fails if the file has not been updated for this long. Choose a value that is several times as long as the interval at which
	the program updates the file. Range: 100ms to 24h. Default: 10s.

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
	Minimum free space as an absolute size. The suffixes K, M, G and T are powers of 1024. The file system must satisfy both this limit and
	the percentage in the *free* setting. Set *free = 0* to use only the absolute limit. Default: 0.

## check load

Checks the load average of the local machine.

*percent* = _NUMBER_
	Highest acceptable load average, as a percentage of the number of CPUs. For example, 100 allows a load average of 4 on a machine with
	four CPUs. The load average is the number of processes that are running or are waiting for a CPU or a disk. Range: 1 to 100000.
	Required.

*minutes* = *1*|*5*|*15*
	Period of the load average, in minutes. Default: 5.

## check process

Checks that a program is running on the local machine. Zombie processes are ignored.

*program* = _NAME_
	Process name as *ps*(1) shows it, or the file name or path of the executable or script that was started. Required.

*least* = _NUMBER_
	Minimum number of matching processes. Range: 1 to 100000. Default: 1.

## check interface

Checks that a local network interface is up and has carrier, which means that the cable is connected and the other end is active.

*device* = _INTERFACE_
	Name or alternative name of the interface. Required.

*speed* = _NUMBER_
	Minimum link speed in Mbit/s. 0 accepts any speed. Range: 0 to 1000000. Default: 0.

## check trap

This check is passive: another program does the monitoring and sends its result to haven as a _trap_, a UDP message in the format of
*mon*(8). You can send traps with mon's trap.alert or from *bash*(1) (see *EXAMPLES*). Each probe evaluates the most recently received trap.
The value 0 in the trap's _sta_ field means success, and any other value means failure. haven shows the trap's _sum_ (summary) field as the
check's message.

Traps must reach the node that currently runs the check, so send them to all nodes. The setting *on = "group NAME"* in a *watch* section
makes the check run on the node that runs that group. With this setting, it is sufficient to send the traps to the group's virtual IP.

The check has no result until the first trap arrives. The latest trap is not lost when the process that runs the checks is restarted. When
another node takes over the checks of a *watch* section, that node also receives the latest trap. Neither a restart nor a change of node
resets the *within* and *lasts* timers: they count from the trap's original arrival. When you test a trap check with *haven checks --try*,
the command waits for a trap for at most the check's *timeout*. Traps, including the password, are not encrypted, and the sender address of
a UDP datagram can be forged.

*group* = _NAME_
	The check accepts only traps whose _grp_ field (the mon host group) has this value. Required.

*service* = _NAME_
	The check accepts only traps whose _svc_ field (the mon service) has this value. Required.

*address* = _HOST_
	Sender from which traps are accepted. If you omit this setting in a *watch* section, traps are accepted only from the monitored host.
	Default: any sender.

*port* = _NUMBER_
	Local UDP port to listen on. If the check has a *source* setting, it listens only on the address in that setting. Range: 1 to 65535.
	Default: 2583.

*user* = _NAME_
	The check accepts only traps whose _usr_ field (the user name) has this value. Default: any.

*password* = _TEXT_
	The check accepts only traps whose _pas_ field (the password) has this value. Default: any.

*within* = _TIME_
	The check fails if no trap has arrived for this long. 0s means no limit. Range: 0s to 8784h. Default: 0s.

*lasts* = _TIME_
	A failure that a trap has reported is cleared after this time, unless another trap arrives. With 0s, the failure remains until the next
	trap. Range: 0s to 8784h. Default: 0s.

## Checks of other application protocols

The check types *ftp*, *smtp*, *imap*, *pop3*, *ldap*, *redis*, *postgresql*, *mysql*, *sip* and *radius* are described in
*haven-protocol-checks*(7).

# EXAMPLES

The first example checks the web server of a group. The second example is a bash command that reports a successful backup to a *trap* check.
The pipe through *cat* makes bash send the whole trap in one datagram instead of one datagram per line.

```
group web {
	nodes = {alpha, beta}
	service nginx { }
	address 10.0.0.111/24 { }
	check http { url = http://10.0.0.111/health  expect = ok  interval = 2s }
}
```

```
printf 'grp=backup\\nsvc=nightly\\nsta=0\\nsum=done\\n' | cat > /dev/udp/10.0.0.111/2583
```

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-protocol-checks*(7), *haven-alerts*(7), *haven-director*(5), *haven-mirror*(5) for *check mirror*
