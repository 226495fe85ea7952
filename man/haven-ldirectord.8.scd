haven-ldirectord(8)

# NAME

haven-ldirectord - standalone load balancer that reads ldirectord.cf files

# SYNOPSIS

*haven-ldirectord* [*-d*] [*--*] [_CONFIG_] *start*|*stop*|*restart*|*try-restart*|*reload*|*force-reload*|*status*

# DESCRIPTION

*haven-ldirectord* is a replacement for *ldirectord*(8) with the same command line. It uses the load balancer (director) of *havend*(8),
but needs no cluster. It sets up the kernel's table of virtual services (IPVS), runs health checks on the real servers, and takes failed
servers out of service.

Anything that calls ldirectord, such as a line in _haresources_ or an init script, can call *haven-ldirectord* instead. To switch, make
_/etc/ha.d/resource.d/ldirectord_ a link to *haven-ldirectord*. _docs/from-ldirectord.md_ describes how to do this without downtime, and
how to replace heartbeat as well.

_CONFIG_ is searched for as _/etc/ha.d/CONFIG_, _/etc/ha.d/conf/CONFIG_ and _CONFIG_, in that order. The default is _ldirectord.cf_. Every
command reads the file. Each configuration file is served by its own daemon, so one file can be changed without affecting the others.

# INTERACTION WITH HAVEND

If a director of *havend*(8) uses the same file (the *ldirectord* setting in *haven-director*(5)), *haven-ldirectord* does not interfere
with that director:

- *status* reports the name of the director and whether it is active on this node.
- *start* and *stop* succeed if the director is already in the requested state. Otherwise they are refused, with a message that names the
  *haven* commands to use instead.
- If havend is starting, *haven-ldirectord* waits for it. If havend is running but does not answer, all commands are refused.

A *haven-ldirectord* daemon that started before havend, for example at boot, exits within one check interval (*checkinterval*), and havend
takes over the table. The daemon keeps running if havend maintains no table on this node, because the group is stopped or can never run
there.

# OPTIONS

*-d*, *--debug*
	Stay in the foreground and log to standard error.

*-h*, *-?*, *--help*
	Print a usage message.

*-v*, *--version*
	Print the version.

# COMMANDS

*start*
	Start the daemon if it is not running. The command returns when the table is set up, so a virtual IP address can be added immediately
	afterwards. If the kernel rejects part of the table, the command returns anyway, and the daemon retries every 3 seconds.

*stop*
	Stop the daemon. Its virtual services are removed from the table, except those with *cleanstop = no*. Unlike in ldirectord, the command
	works even if the configuration file is invalid: it prints the error and stops the daemon anyway.

*restart*, *try-restart*
	Stop the daemon and start it again. *try-restart* does so only if the daemon is running.

*reload*, *force-reload*
	Make the daemon read the file again. Only the differences are applied. If the file is invalid, the location of the error is reported
	and the previous table stays in effect.

*status*
	Report the state of the daemon: on standard error if it is running, and on standard output if it is not.

# EXIT STATUS

0
	Success. For *status*, the daemon is running.

1
	Failure: the file does not exist, *reload* found no running daemon, the command is invalid, or the kernel has no IPVS. For *status*,
	the process named in _/run/ldirectord.NAME.pid_ is dead, or havend did not respond when asked whether one of its directors uses the
	file.

2
	The file is invalid, and the command is not *stop*. "Error [PID] reading file FILE at line N: ..." is printed on standard error.

3
	For *status*, the daemon is not running.

# CONFIGURATION FILE

The file is parsed as ldirectord parses it, including the quirks that existing files rely on. An empty line ends a section. Within a
section, *#* starts a comment even inside quotes. *quiescent* defaults to *no*.

_docs/director.md_ lists the differences from ldirectord. Where a difference matters, a warning is printed at startup. The main differences
are:

- Trailing blanks and Windows carriage returns at the end of a line are ignored. A byte-order mark is also ignored.
- A file that is empty, damaged (contains NUL bytes), not a regular file or larger than 8 MiB is rejected, and the previous table stays in
  effect.
- The *receive* pattern is matched against the first MiB of a page.
- Clients do not stay with a failed server. *net.ipv4.vs.expire_nodest_conn* and *expire_quiescent_template* are set to *1* (see
  *haven-director*(5)), and a failed server is removed from a UDP service even with *quiescent = yes*.
- External checks run as an unprivileged user.
- The *oracle* check only tests that a connection can be made, because a query would require Oracle's client library.

The following directives send notifications, run programs or control the daemon:

*emailalert*, *emailalertfrom*, *emailalertfreq*, *emailalertstatus*, *smtp*
	Email alerts. One message is sent to all recipients whenever a server is removed, quiesced or restored. A reminder is sent every
	*emailalertfreq* seconds for each server that is still down; the daemon checks for due reminders every *checkinterval*. Messages are
	sent through the server named by *smtp*. If *smtp* is not set, _/usr/sbin/sendmail_ is used. If that program is missing, the mail server
	on _localhost_ is used. Messages are sent one at a time, in the order of the events.

*callback*
	Program to run when the file has changed, with the path of the file as its argument. With *autoreload = yes*, it runs after the file
	has been read again. The daemon does not wait for the program.

*execute*
	Names another configuration file. The daemon for that file is started, reloaded and stopped together with this daemon. This daemon sets
	up its own table first. The directive can be given several times.

*fallbackcommand*
	Command to run when a virtual service goes down or comes up. Its arguments are an action, _ADDRESS:PORT_ and the protocol. The action is
	*start* when the service goes down and the fallback begins, and *stop* when the service comes back up.

*monitorfile*
	File that records health check results. A line is appended when a result changes, and occasionally while the result stays the same.

*supervised*
	Keeps the daemon in the foreground. It logs to standard output and writes no PID file.

A *director* in *haven.conf*(5) accepts the same files, with two differences. Host names are resolved through _/etc/hosts_ only. The
directives *logfile*, *emailalert*, *monitorfile*, *callback*, *execute* and *supervised* have no effect; use the log of havend,
*haven events* and *alert* instead.

# FILES

_/var/log/ldirectord.log_
	The log file, unless *logfile* names another.

_/run/ldirectord.NAME.pid_
	PID file of the daemon for each configuration file. A running daemon of the original ldirectord is also detected through this PID file.

_/run/haven-ldirectord/_
	Saved health check results, from which a restarted daemon resumes.

# EXAMPLES

The file _/etc/ha.d/conf/www_ balances HTTP over two real servers with direct routing:

```
checkinterval=1
autoreload=yes
virtual=10.0.0.111:80
        real=10.0.0.11:80 gate
        real=10.0.0.12:80 gate 3
        service=http
        request="index.html"
        receive="Page of"
        scheduler=wrr
        protocol=tcp
```

Start the daemon for this file, then show its state and the kernel's table:

```
haven-ldirectord www start
haven-ldirectord www status
ipvsadm -Sn
```

# SEE ALSO

*haven-director*(5), *haven.conf*(5), *haven*(8), *ipvsadm*(8)
