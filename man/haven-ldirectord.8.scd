haven-ldirectord(8)

# NAME

haven-ldirectord - standalone load balancer that reads ldirectord.cf files

# SYNOPSIS

*haven-ldirectord* [*-d*] [*--*] [_CONFIG_] *start*|*stop*|*restart*|*try-restart*|*reload*|*force-reload*|*status*

# DESCRIPTION

*haven-ldirectord* replaces *ldirectord*(8), with the same command line. It runs an IPVS director (*haven-director*(5)) without a cluster.

_from-ldirectord.md_ describes how to switch without downtime.

*haven-ldirectord* looks for the configuration file at _/etc/ha.d/CONFIG_, _/etc/ha.d/conf/CONFIG_ and _CONFIG_, in that order. The default
is _ldirectord.cf_. Every command, including *stop* and *status*, reads the file. Each file has its own daemon.

# INTERACTION WITH HAVEND

If a director of *havend*(8) already uses the file, the commands behave as follows:

- *status* reports the name of the director and whether it is active on this node.
- *start* and *stop* change nothing. They succeed if the director is already in the requested state on this node, and otherwise name the
  *haven* commands to use instead.
- If havend is starting, *haven-ldirectord* waits for it. If havend is running but does not answer, *haven-ldirectord* refuses all commands.

A *haven-ldirectord* daemon might start before havend, for example at boot. When havend starts to use the same file, it takes over the IPVS
table, and the daemon exits within one *checkinterval*. That does not happen if the director's group is stopped or can never run on this
node.

# OPTIONS

*-d*, *--debug*
	Stay in the foreground and log to standard error.

*-h*, *-?*, *--help*
	Print a usage message.

*-v*, *--version*
	Print the version.

# COMMANDS

*start*
	Start the daemon if it is not running. The command returns when the kernel's IPVS table is set up, so a virtual IP address can be added
	immediately afterwards. If the kernel rejects part of the table, the command returns anyway, and the daemon retries the rejected entries
	every 3 seconds.

*stop*
	Stop the daemon. Its virtual services are removed from the table, except those with *cleanstop = no*. Unlike in ldirectord, an invalid
	file is only reported, and does not prevent the stop.

*restart*, *try-restart*
	Stop the daemon and start it again. *try-restart* does so only if the daemon is running.

*reload*, *force-reload*
	Read the file again, and change only the entries that differ. If the file is invalid, the error is reported and the table stays
	unchanged.

*status*
	Report a running daemon on standard error, or a stopped one on standard output.

# EXIT STATUS

0
	Success; for *status*, the daemon is running.

1
	The file does not exist, the command is invalid, the kernel has no IPVS, a running havend does not answer, *reload* found no daemon, or
	*status* found a stale PID file.

2
	The configuration file is invalid. The command prints "Error [PID] reading file FILE at line N: ..." on standard error. The *stop*
	command never exits with 2.

3
	The *status* command found that the daemon is not running.

# CONFIGURATION FILE

The file is parsed as ldirectord parses it, including the quirks that existing files rely on. An empty line ends a section. Within a
section, *#* starts a comment even inside quotes. *quiescent* defaults to *no*.

_import.md_ lists the differences from ldirectord. Those that affect your file cause a warning at startup.

The following directives send notifications, run programs or control the daemon:

*emailalert*, *emailalertfrom*, *emailalertfreq*, *emailalertstatus*, *smtp*
	One mail is sent to all recipients whenever a server is removed, quiesced or restored. A reminder follows every *emailalertfreq*
	seconds, at the next *checkinterval*, while a server stays down. Mail goes to the server named by *smtp*, or else to
	_/usr/sbin/sendmail_, or else to the server on _localhost_. Messages are sent one at a time, in the order of the events.

*callback*
	Program to run in the background when the configuration file has changed, with the file's path as its argument. With *autoreload = yes*,
	it runs after the reload.

*execute*
	Names another configuration file, for which a second daemon starts once the first has set up its virtual services. Reloading or stopping
	the first daemon does the same to the second. The directive can be given several times.

*fallbackcommand*
	Command to run when a virtual service goes down or comes up. Its arguments are *start* (the service is down) or *stop* (it is up again),
	_ADDRESS:PORT_ and the protocol.

*monitorfile*
	File that records health check results.

*supervised*
	Keeps the daemon in the foreground. The daemon then logs to standard output and writes no PID file.

havend ignores the directives *logfile*, *emailalert*, *monitorfile*, *callback*, *execute* and *supervised*. Use its log and an *alert*
section instead; *haven import* converts *emailalert*.

# FILES

_/var/log/ldirectord.log_
	The log file, unless the *logfile* directive names a different file.

_/run/ldirectord.NAME.pid_
	The PID file. ldirectord uses the same one, so *haven-ldirectord* also detects a running ldirectord.

_/run/haven-ldirectord/_
	Health check results, saved for a restarted daemon.

# SEE ALSO

*haven-director*(5), *haven.conf*(5), *haven*(8), *ipvsadm*(8)
