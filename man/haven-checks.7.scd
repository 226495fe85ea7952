haven-checks(7)

# NAME

haven-checks - the kinds of checks of haven, and what each asks

# DESCRIPTION

A check looks again and again whether a service serves. It stands in a section of *haven.conf*(5) as

```
check KIND {
	word = value
}
```

All checks of a node run in one process without privileges, _haven-checker_, those of each director in one of its own: none waits for another. What a
service answers is read there alone, within fixed bounds: 64 KiB of headers, 1 MiB of a body, and the time of *timeout*.

A check is _unknown_ until *rise* successes in a row make it _up_ or *fall* failures in a row make it _down_. Where the node itself could
not look (no free descriptor, no such source address, no checker), that is not the service's failure: it leaves the state alone, and *fall* of
it in a row make it _unknown_. A look in whose time this node itself stood still is repeated. That nobody listens is no failure of a group that has
just been started, until the check has been up once or the longest *start-timeout* of the group's services is over.

*haven status* shows state, reason, and what was seen. The reasons are the same for all kinds, and short words in JSON:
*works*, *refused* (nobody listens), *no-connection* (within the timeout), *no-answer* (connected, but the answer is not
complete), *silent* (nothing came back at all), *no-lookup* (the name servers did not answer), *reset*, *closed* (before a
complete answer), *unreachable*, *bad-status*, *mismatch* (a proper answer, not the expected one), *bad-answer* (not the
protocol that was asked for), *name-not-found*, *tls* (no session), *certificate* (one that is not good), *limit* (works,
beyond a limit that was set), *denied* (the login), *missing* (a file or process), *failed*, *killed*, *unfinished* (a
command), *not-yet*, *local* (this node could not look), *no-checker*.

_REGEX_ is an extended regular expression, see *regex*(7). *^* and *$* stand for the lines of what is matched, whether they
end in LF or CRLF, and what is UTF-8 there is matched by letters: "St.rung" finds Störung. One that
begins with *(\*PERL)* is read by Perl's rules instead, *pcre2pattern*(3), and *^* and *$* stand for the whole:
"(\*PERL)(?i)ready" finds capitals, too, and "(\*PERL)(?s)^(?!.\*error)" what has no error in it.

# KINDS

## check

The settings that all kinds have.

*name* = _NAME_
	Tells checks that stand beside each other apart. Default: its kind.

*penalty* = _NUMBER_
	Of a node's own checks: while it is down the node stays fit, and is by so much less preferred than its *preference* in a group
	says. 0 makes it unfit. 0 to 1000. Default: 0.

*interval* = _TIME_
	From one look to the next. 50ms to 24h. Default: 1s. A look may begin late by a twentieth of it, 100ms at most,
	so that many begin together.

*quick* = _TIME_
	The same while the newest look disagrees with the state, or there is none yet, so that a change is seen sooner
	than *fall* or *rise* intervals take; not longer than *interval*. 50ms to 24h. Default: that of *interval*.

*timeout* = _TIME_
	When one look counts as failed; not longer than *interval*. 10ms to 1h. Default: 1s. Where *interval* is shorter, that.

*fall* = _NUMBER_
	Failures in a row that make it down. 1 to 64. Default: 3.

*rise* = _NUMBER_
	Successes in a row that make it up. 1 to 64. Default: 2.

*source* = _ADDRESS_
	The address of this node that it speaks from. Default: the kernel's choice.

_HOST_ is an address, or a name: then it is looked up before each look, within *timeout*, as this system looks up names
(_/etc/hosts_, _/etc/resolv.conf_). Of several addresses, those of the family of *source* where that is set, one after the other is
tried, each within its share of the time that is left, until one takes the connection; of *icmp*, *dns*, *sip* and *radius*, which have none, the
next is tried only where the first cannot be reached. A name that has none is a failure, *name-not-found*, and so is silence of the name servers, *no-lookup*: a service that is
well is down then. With addresses, a check depends on itself alone.

## check tcp

A connection is made, something said and heard where that is wanted, and closed.

*address* = _HOST_
	To connect to. Required.

*port* = _NUMBER_
	To connect to. 1 to 65535. Required.

*send* = _TEXT_
	What is said once connected. \\r, \\n, \\t and \\xHH stand for bytes; between single quotes they can be written
	as they are, as in 'QUIT\\r\\n'. Default: nothing.

*expect* = _REGEX_
	An expression that what is heard must match, within its first 4 KiB. Nothing
	more is read once it does. Default: a connection is enough.

## check http

A page is fetched, over a connection of its own each time. Nothing is decompressed.

*url* = _URL_
	What is fetched; http or https. A password in it, as in http://anna:secret@10.0.0.7/, is told to the server alone.
	Required.

*address* = _ADDRESS_
	To connect to, whatever the url's host is. Default: the url's host.

*method* = *GET*|*HEAD*|*OPTIONS*|*POST*
	Of the request. Default: GET.

*host* = _NAME_
	The Host header. Default: that of the url.

*header* = _LIST_
	Sent with the request, each as "Name: value". 16 at most. Default: none.

*body* = _TEXT_
	What is posted; the method is POST then. Its kind is said by a *header*, as "Content-Type: application/json".
	Default: none.

*status* = _LIST_
	The status codes that are good, each as 200 or 200-399. 8 at most. Default: 200-399.

*expect* = _REGEX_
	An expression that the body must match, or its first MiB: no more of it than 64 KiB is read if they match. Default: any body is
	good.

*redirect* = *stay*|*follow*
	Whether the answer is judged as it is, or what it leads to, over 5 redirects at most. Default: stay.

*version* = *1.1*|*2*
	Of HTTP. *2* is asked for by ALPN with https, at once with http, and nothing else is good then. Default: 1.1.

*verify* = yes|no
	https: whether the certificate must be valid for the url's host. Default: no.

*ca* = _PATH_
	A file with the certificates that may have signed it, which user _haven_, or _nobody_ where there is none, must be able
	to read: where it cannot, the check is _unknown_. Default: those of the system.

*certificate* = _PATH_
	A file with this node's own certificate, for a server that wants one; read by the same user. Default: none.

*key* = _PATH_
	A file with the key of that certificate, without a password. Default: it is in the certificate's file.

## check icmp

Echo requests are sent ("ping"), and the replies counted. A machine that answers may still serve nothing.

*address* = _HOST_
	That must answer, by IPv4 or IPv6. Required.

*packets* = _NUMBER_
	Sent in one look, the last at half of *timeout*. 1 to 20. Default: 1.

*loss* = _NUMBER_
	Percent of them that may be lost. 0 to 99. Default: 0.

*rtt* = _TIME_
	How long the mean round trip may be; 0s is any. 0s to 1m. Default: 0s.

*size* = _NUMBER_
	Bytes of data in each packet. 16 to 8192. Default: 56.

## check tls

A TLS session is begun, and the certificate looked at. One that has ended, or is not valid yet, is never good.

*address* = _HOST_
	To connect to. Required.

*port* = _NUMBER_
	To connect to. 1 to 65535. Default: 443.

*server-name* = _NAME_
	The name that is asked for (SNI). Default: none, or *address* where that is a name.

*days* = _NUMBER_
	Days that the certificate must still last. 0 to 1000. Default: 0.

*verify* = yes|no
	Whether it must be good for *server-name*, or without one for *address*. Default: no.

*ca* = _PATH_
	A file with the certificates that may have signed it, which user _haven_, or _nobody_ where there is none, must be able
	to read: where it cannot, the check is _unknown_. Default: those of the system.

## check dns

A name server is asked, again where nothing comes within a third of *timeout*, and by TCP where the answer is too long.

*address* = _HOST_
	Of the name server. Required.

*port* = _NUMBER_
	Of the name server. 1 to 65535. Default: 53.

*query* = _NAME_
	The name that is asked for. Required.

*type* = *A*|*AAAA*|*CNAME*|*MX*|*NS*|*PTR*|*SOA*|*SRV*|*TXT*
	Of the record. Default: A.

*expect* = _LIST_
	What the server may answer; anything else is a failure. As written in a zone: an address, a name, "10 mail.example.org"
	for MX, "0 5 5060 sip.example.org" for SRV, the serial number for SOA, the first string of TXT. 16 at most. Default: any
	answer is good, none is not.

*others* = yes|no
	Whether other answers may stand beside one of *expect*: an SPF record is one TXT among several. Default: no.

## check command

A command is run: a plugin of Nagios, a monitor of *mon*(8), or anything that tells by its exit status. It runs as user
_haven_, or _nobody_ where there is none, without privileges, in _/_, with standard input from _/dev/null_. A program's
own file may grant it CAP_NET_RAW, as that of *fping*(8) or check_icmp does, and nothing else: *sudo*(8) does not work.
Each process of that user can read its arguments and its environment: a password belongs into a file that it reads.

The first line of its standard output is shown, or where there is none that of its error output, which monitors of *mon*
have joined; other output is read and thrown away; 16 MiB of it are the end. At *timeout* its
session gets SIGTERM, a second later SIGKILL, and what a command leaves behind when it ends is killed. While one that
cannot be killed is still there, no other is run for the same check. 512 commands run at one moment at most; more than that,
and a program that cannot be started, are this node's own trouble. A command seldom ends within the default *timeout*
of a second on a busy machine: give it more.

*command* = _COMMAND_
	The program, by its absolute path, and its arguments. No shell reads it. Required.

*style* = *exit*|*nagios*|*mon*
	What it means by its exit status. *exit*: 0 is good, anything else is not. *nagios*: 0 is good, 1 is a WARNING, 3
	(UNKNOWN) says that it could not look, anything else is bad; performance data stays behind the text. *mon*: as
	*exit*, the first line names the hosts that fail; *hosts* are appended to the arguments, and the environment has
	MON_LAST_SUMMARY, MON_LAST_OUTPUT (4 KiB of it), MON_LAST_FAILURE, MON_FIRST_FAILURE, MON_LAST_SUCCESS and
	MON_FIRST_SUCCESS since the checker started, MON_STATEDIR, MON_LOGDIR and MON_CFBASEDIR as Debian has them, MON_GROUP
	(the first host), MON_SERVICE (the program's name up to a dot), MON_DESCRIPTION and MON_DEPEND_STATUS (empty).
	Default: exit.

*hosts* = _LIST_
	Appended to the arguments. In a *watch* or a pool where this is not set, that is the host that is looked at, unless
	*%h* stands in the command; with *style* = mon it is appended in any case. {} appends none. 64 at most. Default: none.

*warning* = *works*|*fails*
	*nagios*: whether a WARNING counts as a success, whose words are shown, or as a failure (*limit*). Default: works.

*environment* = _LIST_
	NAME=VALUE, set for it beside PATH and LANG, or in their place. 32 at most. Default: none.

*weight* = *yes*|*no*
	In a director: the first line begins with how much of its weight the server can take, as _75%_, and what else stands
	there is for people. 0% keeps new connections away from it and is no failure. Of several such checks the least
	counts. Without a number, and with *no*, it gets all of its weight. Elsewhere it means nothing. Default: no.

## check file

A file is there and, where that is wanted, new and large enough. Who looks is user _haven_ or _nobody_: where it may not,
the check is _unknown_.

*path* = _PATH_
	Of the file, or a directory. Required.

*age* = _TIME_
	How long ago it may have been changed, in whole seconds; 0s is any. 0s to 8784h. Default: 0s.

*size* = _NUMBER_
	How many bytes it must have at least. 0 to 2147483647. Default: 0.

## check heartbeat

A program says again and again that it lives: it sets the time of a file, by _haven_beat()_ of libhaven, by *touch*(1) or however it
likes. When it has been silent for too long the check is down, and the group it stands in is restarted or moved, though the
process is there and its port is open. Who looks is user _haven_ or _nobody_.

*path* = _PATH_
	Of the file, best in memory, as _/run/shop/alive_. Required.

*age* = _TIME_
	How long the program may be silent: several times as long as it lets pass between two beats. 100ms to 24h. Default: 10s.

## check disk

A file system has space left.

*path* = _PATH_
	Anything on it. Default: /.

*free* = _NUMBER_
	Percent of its space that must be left for ordinary users. 0 to 100. Default: 5.

*inodes* = _NUMBER_
	Percent of its inodes that must be left. A file system that does not count them is always good. 0 to 100. Default: 0.

*space* = _BYTES_
	How much must be left, whatever percentage that is: a number, with K, M, G or T behind it 1024 of the unit before. *free*
	holds as well: with *free = 0* this alone counts. Default: 0.

## check load

The load of this machine is bearable.

*percent* = _NUMBER_
	How many processes may run or wait for a processor or a disk, in percent of the processors: 100 is one for each.
	1 to 100000. Required.

*minutes* = *1*|*5*|*15*
	What it is the mean of. Default: 5.

## check process

A program runs on this machine. Those that are dead and not yet waited for do not count.

*program* = _NAME_
	As *ps*(1) names it, the file name or path it was started by, or that of a script. Required.

*least* = _NUMBER_
	How many of it must run. 1 to 100000. Default: 1.

## check interface

A network interface of this machine is up and has carrier: its cable is in, and the other end lives.

*device* = _INTERFACE_
	By its name or an alternative one. Required.

*speed* = _NUMBER_
	The Mbit/s that it must have come to at least; 0 is any. 0 to 1000000. Default: 0.

## check ftp

A session with an FTP server is begun and one logs in, as anonymous where no user is given. Where a file is named it is
fetched, over a passive data connection; else none is made. Where nobody may log in, the greeting
says that the server lives: *check tcp* with port = 21 and expect = "^220".

*address* = _HOST_
	To connect to. Required.

*port* = _NUMBER_
	To connect to. 1 to 65535. Default: 21.

*user* = _NAME_
	Who logs in. Default: anonymous.

*password* = _TEXT_
	Of the user. It stands in the configuration: let the user have no rights. Default: none.

*tls* = *none*|*starttls*|*tls*
	Whether the session is protected: not, after the greeting, or from the first byte, for which *port* is another then.
	Default: none.

*server-name* = _NAME_
	The name that is asked for in TLS (SNI), where *address* is another or a number. Default: none.

*days* = _NUMBER_
	Days that the certificate must still last. 0 to 1000. Default: 0.

*verify* = yes|no
	Whether the certificate must be good for *server-name*, or without one for *address*. Default: no.

*ca* = _PATH_
	A file with the certificates that may have signed it, which user _haven_, or _nobody_ where there is none, must be able
	to read: where it cannot, the check is _unknown_. Default: those of the system.

*path* = _PATH_
	A file that is fetched, from where the login leads to, or with _/_ before it from the root of the server. One that is not
	there, or that may not be read, is _missing_. Default: none.

*expect* = _REGEX_
	An expression that the file must match, or its first 64 KiB. Default: any file is good.

## check smtp

A mail server greets, and answers EHLO and NOOP. No mail is sent. A user logs in by the strongest way that the server
offers, and where that is refused by PLAIN.

*address* = _HOST_
	To connect to. Required.

*port* = _NUMBER_
	To connect to. 1 to 65535. Default: 25.

*user* = _NAME_
	Who logs in. Default: nobody.

*password* = _TEXT_
	Of the user. It stands in the configuration: let the user have no rights. Default: none.

*tls* = *none*|*starttls*|*tls*
	Whether the session is protected: not, after the greeting, or from the first byte, for which *port* is another then.
	Default: none.

*server-name* = _NAME_
	The name that is asked for in TLS (SNI), where *address* is another or a number. Default: none.

*days* = _NUMBER_
	Days that the certificate must still last. 0 to 1000. Default: 0.

*verify* = yes|no
	Whether the certificate must be good for *server-name*, or without one for *address*. Default: no.

*ca* = _PATH_
	A file with the certificates that may have signed it, which user _haven_, or _nobody_ where there is none, must be able
	to read: where it cannot, the check is _unknown_. Default: those of the system.

## check imap

An IMAP server greets, and answers NOOP.

*address* = _HOST_
	To connect to. Required.

*port* = _NUMBER_
	To connect to. 1 to 65535. Default: 143.

*user* = _NAME_
	Who logs in. Default: nobody.

*password* = _TEXT_
	Of the user. It stands in the configuration: let the user have no rights. Default: none.

*tls* = *none*|*starttls*|*tls*
	Whether the session is protected: not, after the greeting, or from the first byte, for which *port* is another then.
	Default: none.

*server-name* = _NAME_
	The name that is asked for in TLS (SNI), where *address* is another or a number. Default: none.

*days* = _NUMBER_
	Days that the certificate must still last. 0 to 1000. Default: 0.

*verify* = yes|no
	Whether the certificate must be good for *server-name*, or without one for *address*. Default: no.

*ca* = _PATH_
	A file with the certificates that may have signed it, which user _haven_, or _nobody_ where there is none, must be able
	to read: where it cannot, the check is _unknown_. Default: those of the system.

## check pop3

A POP3 server greets, and answers CAPA, though it may not know it. A user logs in by APOP where the server
offers no other way but that and plain text: one that refuses APOP is _denied_.

*address* = _HOST_
	To connect to. Required.

*port* = _NUMBER_
	To connect to. 1 to 65535. Default: 110.

*user* = _NAME_
	Who logs in. Default: nobody.

*password* = _TEXT_
	Of the user. It stands in the configuration: let the user have no rights. Default: none.

*tls* = *none*|*starttls*|*tls*
	Whether the session is protected: not, after the greeting, or from the first byte, for which *port* is another then.
	Default: none.

*server-name* = _NAME_
	The name that is asked for in TLS (SNI), where *address* is another or a number. Default: none.

*days* = _NUMBER_
	Days that the certificate must still last. 0 to 1000. Default: 0.

*verify* = yes|no
	Whether the certificate must be good for *server-name*, or without one for *address*. Default: no.

*ca* = _PATH_
	A file with the certificates that may have signed it, which user _haven_, or _nobody_ where there is none, must be able
	to read: where it cannot, the check is _unknown_. Default: those of the system.

## check ldap

A directory server is asked for one entry, which must be there.

*address* = _HOST_
	To connect to. Required.

*port* = _NUMBER_
	To connect to. 1 to 65535. Default: 389.

*user* = _NAME_
	Who logs in, by the whole name (DN). Default: nobody.

*password* = _TEXT_
	Of the user. It stands in the configuration: let the user have no rights. Default: none.

*tls* = *none*|*starttls*|*tls*
	Whether the session is protected: not, after a first word, or from the first byte, for which *port* is another then, 636
	mostly. *starttls* is refused where haven is built with libcurl 7.87 to 8.5 (Debian 12), which breaks it. Default: none.

*server-name* = _NAME_
	The name that is asked for in TLS (SNI), where *address* is another or a number. Default: none.

*verify* = yes|no
	Whether the certificate must be good for *server-name*, or without one for *address*. Default: no.

*ca* = _PATH_
	A file with the certificates that may have signed it, which user _haven_, or _nobody_ where there is none, must be able
	to read: where it cannot, the check is _unknown_. Default: those of the system.

*base* = _DN_
	The whole name of the entry. Default: the server's own (root DSE).

## check redis

A Redis server answers PING with PONG: one that still loads its data, or asks for a password it was not given, is not good.

*address* = _HOST_
	To connect to. Required.

*port* = _NUMBER_
	To connect to. 1 to 65535. Default: 6379.

*user* = _NAME_
	Who logs in. Default: nobody; *password* alone is that of the default user.

*password* = _TEXT_
	Of the user. It stands in the configuration: let the user have no rights. Default: none.

*tls* = *none*|*tls*
	Whether the session is protected, from the first byte. Default: none.

*server-name* = _NAME_
	The name that is asked for in TLS (SNI), where *address* is another or a number. Default: none.

*verify* = yes|no
	Whether the certificate must be good for *server-name*, or without one for *address*. Default: no.

*ca* = _PATH_
	A file with the certificates that may have signed it, which user _haven_, or _nobody_ where there is none, must be able
	to read: where it cannot, the check is _unknown_. Default: those of the system.

*certificate* = _PATH_
	A file with this node's own certificate, for a server that wants one; read by the same user. Default: none.

*key* = _PATH_
	A file with the key of that certificate, without a password. Default: it is in the certificate's file.

## check postgresql

A PostgreSQL server is logged into and asked, in a program of its own that ends with the look, by libpq, which leaves *source* to the
kernel: it cannot be set. A server that still starts, or has no place for one more client, is not good: *mismatch*, with
its own words.

*address* = _HOST_
	To connect to. Required.

*port* = _NUMBER_
	To connect to. 1 to 65535. Default: 5432.

*user* = _NAME_
	Who logs in. Default: haven.

*password* = _TEXT_
	Of the user. It stands in the configuration: let the user have no rights. Default: none.

*password-file* = _PATH_
	Its first line is the password. User _haven_, or _nobody_ where there is none, must be able to read it: where it
	cannot, the check is _unknown_. Default: none.

*database* = _NAME_
	That is opened. Default: postgres.

*tls* = *none*|*starttls*
	Whether the session is protected. Default: none.

*verify* = yes|no
	Whether the certificate must be good for *address*; only with *tls*. Default: no.

*ca* = _PATH_
	A file with the certificates that may have signed it, which user _haven_, or _nobody_ where there is none, must be able
	to read: where it cannot, the check is _unknown_. Required with *verify*: libpq does not ask the
	system; its certificates are /etc/ssl/certs/ca-certificates.crt in Debian. Default: none.

*query* = _SQL_
	What is asked. Default: SELECT 1.

*expect* = _REGEX_
	An expression that the first value of the first row of the answer must match. Default: any answer is
	good.

## check mysql

A MariaDB or MySQL server is logged into and asked, in a program of its own that ends with the look, by libmariadb. A server that has no place for one more
client is not good: *mismatch*, with its own words.

*address* = _HOST_
	To connect to. Required.

*port* = _NUMBER_
	To connect to. 1 to 65535. Default: 3306.

*user* = _NAME_
	Who logs in. Default: haven.

*password* = _TEXT_
	Of the user. It stands in the configuration: let the user have no rights. Default: none.

*password-file* = _PATH_
	Its first line is the password. User _haven_, or _nobody_ where there is none, must be able to read it: where it
	cannot, the check is _unknown_. Default: none.

*database* = _NAME_
	That is opened. Default: none.

*tls* = *none*|*starttls*
	Whether the session is protected. Default: none.

*verify* = yes|no
	Whether the certificate must be good for *address*; only with *tls*. Default: no.

*ca* = _PATH_
	A file with the certificates that may have signed it, which user _haven_, or _nobody_ where there is none, must be able
	to read: where it cannot, the check is _unknown_. Default: those of the system.

*query* = _SQL_
	What is asked. Default: SELECT 1.

*expect* = _REGEX_
	An expression that the first value of the first row of the answer must match. Default: any answer is
	good.

## check trap

Nobody is asked: somebody else looks, and says what he sees by a trap of *mon*(8), as its trap.alert sends them, or *bash*(1):
printf 'grp=backup\\nsvc=nightly\\nsta=0\\nsum=done\\n' | cat > /dev/udp/10.0.0.111/2583. (It is one datagram: without *cat*
each line would be one.) A look is at the last trap: _sta_ 0 is good, anything else is not, and _sum_ is shown. It is sent to
the node that runs the check: to all, or to the address of the group that a *watch* runs with. Before the first one nothing
is known; what the last one said outlives the checker, and in a *watch* it is known to whichever node runs that next, so that
*within* and *lasts* go on. *haven checks --try* waits for one, for as long as *timeout* says. Everything in it, the password
too, goes unprotected, and senders of UDP can be forged.

*group* = _NAME_
	That it names (_grp_). Required.

*service* = _NAME_
	That it names (_svc_). Required.

*address* = _HOST_
	Whom it is taken from. In a *watch* that names none, the host that is looked at. Default: anybody.

*port* = _NUMBER_
	Of this node, UDP. With *source*, at that address alone. 1 to 65535. Default: 2583.

*user* = _NAME_
	That it must name (_usr_). Default: any.

*password* = _TEXT_
	That it must hold (_pas_). Default: any.

*within* = _TIME_
	How long ago the last one may have come; 0s is any. 0s to 8784h. Default: 0s.

*lasts* = _TIME_
	How long a failure lasts that nobody takes back; 0s is for ever. 0s to 8784h. Default: 0s.

## check sip

A SIP server is asked by OPTIONS what it can do, which every one answers without a login (RFC 3261). By UDP it is asked
again after 500 ms, 1 s, 2 s, and then every 4 s. Answers that are not to this question do not count.

*address* = _HOST_
	Of the server. Required.

*port* = _NUMBER_
	Of the server. 1 to 65535. Default: 5060.

*transport* = *udp*|*tcp*
	How it is asked. Default: udp.

*uri* = _URI_
	Whom it is asked for, as sip:monitor@example.org. Default: the server itself, sip:ADDRESS:PORT.

*status* = _LIST_
	The status codes that are good, each as 200 or 200-399. A server that knows nobody of that name, or wants a login, says
	404 or 401, and is alive. 8 at most. Default: 200-299.

## check radius

A user logs in at a RADIUS server, by password (PAP, RFC 2865), and is accepted. It is asked again after 500 ms, 1 s, 2 s,
and then every 4 s; the server must have this node's address among its clients. The question is signed
(Message-Authenticator), and so must be the answers: of others it is said in the end that they were *bad-answer*. Most
servers are *silent* to who has another secret.

*address* = _HOST_
	Of the server. Required.

*port* = _NUMBER_
	Of the server. 1 to 65535. Default: 1812.

*user* = _NAME_
	Who logs in. Required.

*password* = _TEXT_
	Of the user. It stands in the configuration: let the user have no rights. Default: an empty one.

*secret* = _TEXT_
	That this node shares with the server. Required.

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-alerts*(7), *haven-director*(5), *haven-mirror*(5) with *check mirror*
