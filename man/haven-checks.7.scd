haven-checks(7)

# NAME

haven-checks - health check types of haven and their settings

# DESCRIPTION

A health check probes a service repeatedly to find out whether it works. Checks are written inside other sections of *haven.conf*(5):

```
check KIND { setting = value }
```

All checks of a node run in one unprivileged process, _haven-checker_, except that each director has a separate process for its checks. No check waits for another. Responses are parsed only in the checker
process. A response is limited to 64 KiB of headers and 1 MiB of body, and must arrive within the check's *timeout*.

## States

A check starts in the state _unknown_. It becomes _up_ after the number of consecutive successes given by the *rise* setting, and _down_
after the number of consecutive failures given by the *fall* setting.

A local error, such as no free file descriptor, a missing source address or a checker that is not running, is not a failure of the service and leaves the state unchanged. When the number of consecutive
local errors reaches the *fall* setting, the check becomes _unknown_. A probe is repeated if the node itself hung while the probe was running.

When a group has just started, a refused connection does not count as a failure of the group. This grace period ends when the check is up for the first time, or when the longest *start-timeout* of the
group's services expires.

## Failure reasons

*haven status* shows the state of a check, the reason, and what the probe observed. All check types share these reasons, named as in JSON:

- Success: *works*.
- Connection: *refused* (nothing is listening), *no-connection* (not connected within the timeout), *unreachable*, *reset*, *closed* (before the response was complete).
- Name resolution: *no-lookup* (the name servers did not respond), *name-not-found*.
- Response: *silent* (nothing was received at all), *no-answer* (connected, but the response is incomplete), *bad-status*, *mismatch* (valid, but not the expected response), *bad-answer* (not the
  expected protocol).
- TLS and login: *tls* (no TLS session), *certificate* (the certificate is not acceptable), *denied* (the login was rejected).
- Thresholds and objects: *limit* (the service works but exceeds a configured limit), *missing* (a file or process does not exist).
- Commands: *failed* (exit status), *killed* (by a signal), *unfinished* (timed out).
- No result: *not-yet* (not probed yet), *local* (local error), *no-checker* (the checker is not running).

## Host names

A _HOST_ is an IP address or a host name. A name is resolved before each probe, within *timeout*, according to the system configuration (_/etc/hosts_, _/etc/resolv.conf_). If *source* is set, only
addresses of the same family are used. If the name has several addresses, they are tried in turn until one accepts the connection. Each address gets a share of the remaining time. The connectionless checks
*icmp*, *dns*, *sip* and *radius* try the next address only if the previous one is unreachable.

The check fails if the name has no address (*name-not-found*) or the name servers do not respond (*no-lookup*), even though the service itself may be healthy. Use IP addresses to avoid this dependency.

## Regular expressions

A _REGEX_ is an extended regular expression; see *regex*(7). *^* and *$* match at the start and end of each line, whether lines end in LF or CRLF. UTF-8 text is matched by character, so "St.rung" matches
Störung.

An expression that begins with *(\*PERL)* uses Perl syntax instead; see *pcre2pattern*(3). *^* and *$* then match at the start and end of the whole text. For example, "(\*PERL)(?i)ready" ignores case, and
"(\*PERL)(?s)^(?!.\*error)" matches text that does not contain "error".

## File access

Checks access files as the checker user, which is _haven_, or _nobody_ if there is no user _haven_. This user must be able to read the files named by *ca*, *certificate*, *key* and *password-file*. If a
*ca* file or a *password-file* is unreadable, the check is _unknown_.

# CHECK TYPES

## check

These settings apply to all check types.

*name* = _NAME_
	Name that distinguishes the check from others in the same section. Default: the check type.

*penalty* = _NUMBER_
	For checks in a *node* section only. While the check is down, the node remains eligible to run groups, but its *preference* in each
	group is lowered by this amount. With the value 0, a check that is down makes the node ineligible instead. Range: 0 to 1000. Default: 0.

*interval* = _TIME_
	Time between probes. A probe may be delayed by up to 5% of the interval, but by no more than 100ms, so that many probes can start together. Range: 50ms to 24h. Default: 1s.

*quick* = _TIME_
	Shorter time between probes, used while the check has no state yet or while the latest result differs from the current state. A state change is then detected sooner than at the normal interval. The value
	must not exceed *interval*. In a director's pool, a longer value is accepted but has no effect. Range: 50ms to 24h. Default: the value of *interval*.

*timeout* = _TIME_
	Time after which a probe fails. It must not exceed *interval*, except in a director's pool. Range: 10ms to 1h. Default: 1s. If *interval* is shorter than 1s, the default is *interval*.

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
	Data to send after connecting. \\r, \\n, \\t and \\xHH represent bytes. Inside single quotes they need no further escaping, as in 'QUIT\\r\\n'. Default: nothing.

*expect* = _REGEX_
	Expression that the first 4 KiB of the response must match. Reading stops at the match. Default: none; connecting is sufficient.

## check http

Fetches a URL, using a new connection for each probe. The response is not decompressed.

*url* = _URL_
	The http or https URL to fetch. A password in it, as in http://anna:secret@10.0.0.7/, is disclosed only to the server. Required.

*address* = _ADDRESS_
	IP address to connect to, regardless of the host in *url*. Default: the host in *url*.

*method* = *GET*|*HEAD*|*OPTIONS*|*POST*
	Request method. Default: GET.

*host* = _NAME_
	Value of the Host header. Default: the host in *url*.

*header* = _LIST_
	Request headers, each written as "Name: value". At most 16. Default: none.

*body* = _TEXT_
	Request body; implies the method POST. Give its type in *header*, as in "Content-Type: application/json". Default: none.

*status* = _LIST_
	Accepted status codes, each a code such as 200 or a range such as 200-399. At most 8. Default: 200-399.

*expect* = _REGEX_
	Expression that the first MiB of the body must match. If the first 64 KiB already match, the rest of the body is not read, unless the expression uses Perl syntax. Default: any body is accepted.

*redirect* = *stay*|*follow*
	With *stay*, the check does not follow a redirect, and evaluates the redirect response. *follow* follows up to 5 redirects and evaluates the final response. Default: stay.

*version* = *1.1*|*2*
	HTTP version. *2* is negotiated by ALPN for https and used directly for http; the check then fails if the server responds with another version. Default: 1.1.

*verify* = yes|no
	For https, whether the server certificate must be valid for the host in *url*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates, readable by the checker user (see *File access*). Default: the system's certificates.

*certificate* = _PATH_
	Client certificate file, for a server that requires one. The checker user must be able to read it. Default: none.

*key* = _PATH_
	File with the private key of *certificate*, without a passphrase. Default: the key is read from the certificate file.

## check icmp

Sends ICMP echo requests (ping) and counts the replies. A reply does not prove that any service on the host works.

*address* = _HOST_
	Host to ping, over IPv4 or IPv6. Required.

*packets* = _NUMBER_
	Number of requests per probe. The last one is sent when half of *timeout* has passed. Range: 1 to 20. Default: 1.

*loss* = _NUMBER_
	Maximum packet loss, in percent. Range: 0 to 99. Default: 0.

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
	Minimum number of days until the certificate expires. Range: 0 to 1000. Default: 0.

*verify* = yes|no
	Whether the server certificate must be valid for *server-name* or, if that is not set, for *address*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates, readable by the checker user (see *File access*). Default: the system's certificates.

## check dns

Queries a name server. The query is repeated if no response arrives within a third of *timeout*. If the response is truncated, the query is repeated over TCP.

*address* = _HOST_
	Name server to query. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 53.

*query* = _NAME_
	Domain name to look up. Required.

*type* = *A*|*AAAA*|*CNAME*|*MX*|*NS*|*PTR*|*SOA*|*SRV*|*TXT*
	Record type. Default: A.

*expect* = _LIST_
	Accepted answers; any other answer fails the check. Write them as in a zone file: an address, a name, "10 mail.example.org" for MX, "0 5 5060 sip.example.org" for SRV, the serial number for SOA, or the
	first string for TXT. At most 16. Default: any answer is accepted, but there must be one.

*others* = yes|no
	Whether the response may contain additional answers, as long as one answer is listed in *expect*. For example, an SPF record is one of several TXT records. Default: no.

## check command

Runs a Nagios plugin, a *mon*(8) monitor, or any other program that reports its result by exit status. The command runs unprivileged as the checker user, in the directory _/_, with standard input from
_/dev/null_. The only privilege that it can gain from its executable file is CAP_NET_RAW, as *fping*(8) and check_icmp do; *sudo*(8) does not work. Every process of the same user can read the arguments and
the environment, so put passwords in a file that the command reads.

haven shows the first line of standard output or, if there is none, of standard error. For *mon* monitors the two streams are merged. Further output is read and discarded, up to a limit of 16 MiB. When
*timeout* expires, the command's session receives SIGTERM, and SIGKILL one second later. Processes that a command leaves behind are killed.
If a command cannot be killed, the check starts no new command until the old one has exited.

At most 512 commands run at the same time. Exceeding this limit is a local error, and so is a program that cannot be started. On a busy machine, a command seldom finishes within the default *timeout* of
one second, so set a longer one.

*command* = _COMMAND_
	Absolute path of the program, followed by its arguments. No shell is involved. Required.

*style* = *exit*|*nagios*|*mon*
	How the exit status is interpreted. With *exit*, 0 is success and any other status is failure. With *nagios*, 0 is success, 1 is WARNING, 3 (UNKNOWN) is a local error, and any other status is failure;
	performance data is kept after the text. With *mon*, the status is interpreted as for *exit*, the first line of output names the failed hosts, and *hosts* is appended to the arguments. A *mon* monitor
	also receives these variables: MON_LAST_SUMMARY, MON_LAST_OUTPUT (up to 4 KiB), MON_LAST_FAILURE, MON_FIRST_FAILURE, MON_LAST_SUCCESS and MON_FIRST_SUCCESS (all since the checker started);
	MON_STATEDIR, MON_LOGDIR and MON_CFBASEDIR (Debian's values); MON_GROUP (the first host); MON_SERVICE (the program name up to the first dot); MON_DESCRIPTION and MON_DEPEND_STATUS (both empty).
	Default: exit.

*hosts* = _LIST_
	Hosts to append to the arguments. In a *watch* or a pool, if *hosts* is not set, the host being checked is appended, unless the command contains *%h*. With *style* = mon, that host is appended even if the
	command contains *%h*. Write {} to append nothing. At most 64. Default: none.

*warning* = *works*|*fails*
	How a Nagios WARNING counts. *works*: as a success, with its message shown. *fails*: as a failure (reason *limit*). Default: works.

*environment* = _LIST_
	Environment variables, each as NAME=VALUE. They are added to PATH and LANG, and can override both. At most 32. Default: none.

*weight* = *yes*|*no*
	Whether the command sets the weight of a real server; ignored outside a director. The first line of output begins with a percentage of the server's configured weight, such as _75%_. The rest of the
	line is informational. 0% stops new connections to the server but is not a failure. If several checks report a weight, the lowest
	applies. If the output does not begin with a number, or if this setting is *no*, the server has its full weight. Default: no.

## check file

Checks that a file exists and, optionally, that it is recent and large enough. The check is _unknown_ if the checker user is denied access.

*path* = _PATH_
	File or directory to check. Required.

*age* = _TIME_
	Maximum time since the last modification, in whole seconds. 0s means no limit. Range: 0s to 8784h. Default: 0s.

*size* = _NUMBER_
	Minimum size in bytes. Range: 0 to 2147483647. Default: 0.

## check heartbeat

Detects a program that hangs. The monitored program must regularly update the modification time of a file, with _haven_beat()_ from libhaven, *touch*(1) or any other method. If the updates stop for too
long, the check is down and its group is restarted or moved, even though the process exists and its port is open. The file is examined as the checker user.

*path* = _PATH_
	File that the program updates, preferably on a memory file system, such as _/run/shop/alive_. Required.

*age* = _TIME_
	Maximum time since the last update. Use several times the program's update interval. Range: 100ms to 24h. Default: 10s.

## check disk

Checks the free space of a file system.

*path* = _PATH_
	Any path on the file system. Default: /.

*free* = _NUMBER_
	Minimum space available to unprivileged users, in percent. Range: 0 to 100. Default: 5.

*inodes* = _NUMBER_
	Minimum free inodes, in percent. A file system that does not count inodes always passes. Range: 0 to 100. Default: 0.

*space* = _BYTES_
	Minimum free space as an absolute size. The suffixes K, M, G and T are powers of 1024. The percentage in the *free* setting applies as well. Set *free = 0* to use only the absolute limit. Default: 0.

## check load

Checks the load average of the local machine.

*percent* = _NUMBER_
	Maximum number of processes that are running or waiting for a CPU or a disk, as a percentage of the number of CPUs. 100 means one process per CPU. Range: 1 to 100000. Required.

*minutes* = *1*|*5*|*15*
	Period of the load average, in minutes. Default: 5.

## check process

Checks that a program is running on the local machine. Zombie processes do not count.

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

## check ftp

Logs in to an FTP server. If *path* is set, the file is downloaded over a passive data connection; otherwise no data connection is opened. If the server permits no login, check its greeting instead: use
*check tcp* with port = 21 and expect = "^220".

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 21.

*user* = _NAME_
	User to log in as. Default: anonymous.

*password* = _TEXT_
	Password of *user*. It is stored in the configuration, so use an account without privileges. Default: none.

*tls* = *none*|*starttls*|*tls*
	Encryption mode: *none* for no encryption, *starttls* to start TLS after the greeting, or *tls* for TLS from the first byte. With the value *tls*, set *port* to the server's TLS port. Default: none.

*server-name* = _NAME_
	Server name to request in TLS (SNI). Set it if *address* is an IP address or differs from the name of the server. Default: none.

*days* = _NUMBER_
	Minimum number of days until the certificate expires. Range: 0 to 1000. Default: 0.

*verify* = yes|no
	Whether the server certificate must be valid for *server-name* or, if that is not set, for *address*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates, readable by the checker user (see *File access*). Default: the system's certificates.

*path* = _PATH_
	File to download, relative to the login directory or, with a leading _/_, to the server's root. A file that does not exist or is unreadable gives the reason _missing_. Default: none.

*expect* = _REGEX_
	Expression that the first 64 KiB of the file must match. Default: any content is accepted.

## check smtp

Checks that a mail server sends its greeting and responds to EHLO and NOOP. No mail is sent. If *user* is set, the check logs in with the strongest mechanism that the server offers, and falls back to PLAIN
if that login is rejected.

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 25.

*user* = _NAME_
	User to log in as. Default: no login.

*password* = _TEXT_
	Password of *user*. It is stored in the configuration, so use an account without privileges. Default: none.

*tls* = *none*|*starttls*|*tls*
	Encryption mode: *none* for no encryption, *starttls* to start TLS after the greeting, or *tls* for TLS from the first byte. With the value *tls*, set *port* to the server's TLS port. Default: none.

*server-name* = _NAME_
	Server name to request in TLS (SNI). Set it if *address* is an IP address or differs from the name of the server. Default: none.

*days* = _NUMBER_
	Minimum number of days until the certificate expires. Range: 0 to 1000. Default: 0.

*verify* = yes|no
	Whether the server certificate must be valid for *server-name* or, if that is not set, for *address*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates, readable by the checker user (see *File access*). Default: the system's certificates.

## check imap

Checks that an IMAP server sends its greeting and responds to NOOP.

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 143.

*user* = _NAME_
	User to log in as. Default: no login.

*password* = _TEXT_
	Password of *user*. It is stored in the configuration, so use an account without privileges. Default: none.

*tls* = *none*|*starttls*|*tls*
	Encryption mode: *none* for no encryption, *starttls* to start TLS after the greeting, or *tls* for TLS from the first byte. With the value *tls*, set *port* to the server's TLS port. Default: none.

*server-name* = _NAME_
	Server name to request in TLS (SNI). Set it if *address* is an IP address or differs from the name of the server. Default: none.

*days* = _NUMBER_
	Minimum number of days until the certificate expires. Range: 0 to 1000. Default: 0.

*verify* = yes|no
	Whether the server certificate must be valid for *server-name* or, if that is not set, for *address*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates, readable by the checker user (see *File access*). Default: the system's certificates.

## check pop3

Checks that a POP3 server sends its greeting and responds to CAPA. The server need not support CAPA. If the server offers only APOP and plain text, the check logs in with APOP; a server that rejects APOP
then gives the reason _denied_.

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 110.

*user* = _NAME_
	User to log in as. Default: no login.

*password* = _TEXT_
	Password of *user*. It is stored in the configuration, so use an account without privileges. Default: none.

*tls* = *none*|*starttls*|*tls*
	Encryption mode: *none* for no encryption, *starttls* to start TLS after the greeting, or *tls* for TLS from the first byte. With the value *tls*, set *port* to the server's TLS port. Default: none.

*server-name* = _NAME_
	Server name to request in TLS (SNI). Set it if *address* is an IP address or differs from the name of the server. Default: none.

*days* = _NUMBER_
	Minimum number of days until the certificate expires. Range: 0 to 1000. Default: 0.

*verify* = yes|no
	Whether the server certificate must be valid for *server-name* or, if that is not set, for *address*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates, readable by the checker user (see *File access*). Default: the system's certificates.

## check ldap

Queries an LDAP server for one entry, which must exist.

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 389.

*user* = _NAME_
	Distinguished name (DN) to log in as. Default: no login.

*password* = _TEXT_
	Password of *user*. It is stored in the configuration, so use an account without privileges. Default: none.

*tls* = *none*|*starttls*|*tls*
	Encryption mode: *none* for no encryption, *starttls* to start TLS with a StartTLS request, or *tls* for TLS from the first byte. The value *tls* needs a different *port*, usually 636. *starttls* is
	rejected if haven was built with libcurl 7.87 to 8.5 (Debian 12), because StartTLS for LDAP is broken in these versions. Default: none.

*server-name* = _NAME_
	Server name to request in TLS (SNI). Set it if *address* is an IP address or differs from the name of the server. Default: none.

*verify* = yes|no
	Whether the server certificate must be valid for *server-name* or, if that is not set, for *address*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates, readable by the checker user (see *File access*). Default: the system's certificates.

*base* = _DN_
	Distinguished name of the entry. Default: the server's root DSE.

## check redis

Checks that a Redis server responds to PING with PONG. The check fails if the server is still loading its data, or if it requires a password that was not given.

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 6379.

*user* = _NAME_
	User to log in as. Default: none; *password* alone logs in as the default user.

*password* = _TEXT_
	Password of *user*. It is stored in the configuration, so use an account without privileges. Default: none.

*tls* = *none*|*tls*
	Encryption: none, or TLS from the first byte. Default: none.

*server-name* = _NAME_
	Server name to request in TLS (SNI). Set it if *address* is an IP address or differs from the name of the server. Default: none.

*verify* = yes|no
	Whether the server certificate must be valid for *server-name* or, if that is not set, for *address*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates, readable by the checker user (see *File access*). Default: the system's certificates.

*certificate* = _PATH_
	Client certificate file, for a server that requires one. The checker user must be able to read it. Default: none.

*key* = _PATH_
	File with the private key of *certificate*, without a passphrase. Default: the key is read from the certificate file.

## check postgresql

Logs in to a PostgreSQL server and runs a query. Each probe runs in a separate process that uses libpq. *source* cannot be set, because libpq leaves the source address to the kernel. A server that is still
starting or has no free connection slot fails with the reason *mismatch* and the server's error message.

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 5432.

*user* = _NAME_
	User to log in as. Default: haven.

*password* = _TEXT_
	Password of *user*. It is stored in the configuration, so use an account without privileges. Default: none.

*password-file* = _PATH_
	File whose first line is the password, readable by the checker user (see *File access*). Default: none.

*database* = _NAME_
	Database to connect to. Default: postgres.

*tls* = *none*|*starttls*
	Whether the connection is encrypted with TLS. Default: none.

*verify* = yes|no
	Whether the server certificate must be valid for *address*. Requires *tls*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates. Required with *verify*, because libpq does not use the system's certificates. On Debian, those are in /etc/ssl/certs/ca-certificates.crt. Default: none.

*query* = _SQL_
	Query to run. Default: SELECT 1.

*expect* = _REGEX_
	Expression that the first column of the first result row must match. Default: any result is accepted.

## check mysql

Logs in to a MariaDB or MySQL server and runs a query. Each probe runs in a separate process that uses libmariadb. A server that has no free connection slot fails with the reason *mismatch* and the
server's error message.

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 3306.

*user* = _NAME_
	User to log in as. Default: haven.

*password* = _TEXT_
	Password of *user*. It is stored in the configuration, so use an account without privileges. Default: none.

*password-file* = _PATH_
	File whose first line is the password, readable by the checker user (see *File access*). Default: none.

*database* = _NAME_
	Database to connect to. Default: none.

*tls* = *none*|*starttls*
	Whether the connection is encrypted with TLS. Default: none.

*verify* = yes|no
	Whether the server certificate must be valid for *address*. Requires *tls*. Default: no.

*ca* = _PATH_
	File of trusted CA certificates, readable by the checker user (see *File access*). Default: the system's certificates.

*query* = _SQL_
	Query to run. Default: SELECT 1.

*expect* = _REGEX_
	Expression that the first column of the first result row must match. Default: any result is accepted.

## check trap

A passive check: another program does the monitoring and reports the result in a *mon*(8) trap, for example with mon's trap.alert or from *bash*(1) (see *EXAMPLES*). Each probe evaluates the latest trap.
The value 0 in the trap's _sta_ field means success, and any other value means failure. The _sum_ field is shown as the message. Traps must
reach the node that runs the check, so send them to all nodes, or to the virtual IP of the group that the *watch* runs with.

There is no result before the first trap. The latest trap survives a restart of the checker. In a *watch*, the latest trap is also passed to the next node that runs the watch, so the timers of the *within*
and *lasts* settings continue. *haven checks --try* waits up to *timeout* for a trap. Traps, including the password, are not encrypted, and the sender address of a UDP datagram can be forged.

*group* = _NAME_
	Group that the trap must name (_grp_). Required.

*service* = _NAME_
	Service that the trap must name (_svc_). Required.

*address* = _HOST_
	Sender from which traps are accepted. In a *watch*, the watched host is used if *address* is not set. Default: any sender.

*port* = _NUMBER_
	Local UDP port to listen on. If *source* is set, the check listens only on that address. Range: 1 to 65535. Default: 2583.

*user* = _NAME_
	User that the trap must name (_usr_). Default: any.

*password* = _TEXT_
	Password that the trap must contain (_pas_). Default: any.

*within* = _TIME_
	The check fails if no trap has arrived for this long. 0s means no limit. Range: 0s to 8784h. Default: 0s.

*lasts* = _TIME_
	Time after which a reported failure expires if no further trap arrives. 0s means never. Range: 0s to 8784h. Default: 0s.

## check sip

Sends a SIP OPTIONS request, which every server answers without a login (RFC 3261). Over UDP, the request is retransmitted after 500 ms, 1 s and 2 s, and then every 4 s. Responses to other requests are
ignored.

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 5060.

*transport* = *udp*|*tcp*
	Transport protocol. Default: udp.

*uri* = _URI_
	Request URI, such as sip:monitor@example.org. Default: the server itself, sip:ADDRESS:PORT.

*status* = _LIST_
	Accepted status codes, each a code such as 200 or a range such as 200-399. A working server may respond with 404 if it does not know the user, or with 401 if it requires a login. At most 8.
	Default: 200-299.

## check radius

Checks that a RADIUS server accepts a password login (PAP, RFC 2865). The request is retransmitted after 500 ms, 1 s and 2 s, and then every 4 s. The server must list this node's address as a client. The
request is signed (Message-Authenticator), and the response must be signed too. If no correctly signed response arrives, but other responses
do, the probe ends with the reason *bad-answer*. Most servers ignore a client with the wrong secret, which gives the reason *silent*.

*address* = _HOST_
	Server to connect to. Required.

*port* = _NUMBER_
	Port of the server. Range: 1 to 65535. Default: 1812.

*user* = _NAME_
	User to log in as. Required.

*password* = _TEXT_
	Password of *user*. It is stored in the configuration, so use an account without privileges. Default: an empty password.

*secret* = _TEXT_
	Secret that this node shares with the server. Required.

# EXAMPLES

Check the web server of a group, and report a successful backup to a *trap* check. *cat* makes bash send one datagram instead of one per line.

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

*haven*(8), *haven.conf*(5), *haven-alerts*(7), *haven-director*(5), *haven-mirror*(5) for *check mirror*
