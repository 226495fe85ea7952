haven-ldirectord(8)

# NAME

haven-ldirectord - standalone load balancer that reads ldirectord.cf files

# SYNOPSIS

*haven-ldirectord* [*-d*] [*--*] [_CONFIG_] *start*|*stop*|*restart*|*try-restart*|*reload*|*force-reload*|*status*

# DESCRIPTION

*haven-ldirectord* is a replacement for *ldirectord*(8) with the same command line. It uses the same director code as
*havend*(8), but does not need a cluster. It sets up the kernel's table of virtual services (IPVS), runs health checks on the real servers,
and takes failed servers out of service.

Anything that calls ldirectord, such as a line in _haresources_ or an init script, can call *haven-ldirectord* instead. _from-ldirectord.md_
describes how to switch without downtime.

*haven-ldirectord* looks for the configuration file at _/etc/ha.d/CONFIG_, _/etc/ha.d/conf/CONFIG_ and _CONFIG_, in that order. The default
is _ldirectord.cf_. Every command, including *stop* and *status*, reads the file. A separate daemon runs for each configuration file, so one
file can be changed without affecting the others.

# INTERACTION WITH HAVEND

*havend*(8) can also run a director from an ldirectord file; see the *ldirectord* setting in *haven-director*(5). If you call
*haven-ldirectord* for a file that havend already uses, the commands behave as follows:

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
	Stop the daemon. Its virtual services are removed from the table, except those with *cleanstop = no*. Unlike in ldirectord, the command
	works even if the configuration file is invalid: it prints the error and stops the daemon anyway.

*restart*, *try-restart*
	Stop the daemon and start it again. *try-restart* does so only if the daemon is running.

*reload*, *force-reload*
	Make the daemon read the file again. The daemon changes only those entries of the kernel's table that differ from the file. If the file
	is invalid, the location of the error is reported and the previous table stays in effect.

*status*
	Report whether the daemon is running. The report goes to standard error if the daemon is running, and to standard output if the daemon
	is stopped.

# EXIT STATUS

0
	The command succeeded. For the *status* command, 0 means that the daemon is running.

1
	The command failed: the configuration file does not exist, *reload* found no running daemon, the command is invalid, or the kernel has
	no IPVS. The *status* command also exits with 1 if the PID file _/run/ldirectord.NAME.pid_ names a process that no longer exists. Every
	command exits with 1 if a running havend does not answer.

2
	The configuration file is invalid. The command prints "Error [PID] reading file FILE at line N: ..." on standard error. The *stop*
	command never exits with 2.

3
	The *status* command found that the daemon is not running.

# CONFIGURATION FILE

The file is parsed as ldirectord parses it, including the quirks that existing files rely on. An empty line ends a section. Within a
section, *#* starts a comment even inside quotes. *quiescent* defaults to *no*.

_ldirectord-differences.md_ lists the differences from ldirectord. If one of these differences affects your file, *haven-ldirectord* prints
a warning at startup.

The following directives send notifications, run programs or control the daemon:

*emailalert*, *emailalertfrom*, *emailalertfreq*, *emailalertstatus*, *smtp*
	One mail is sent to all recipients whenever a server is removed, quiesced or restored. While a server stays down, the daemon sends a
	reminder every *emailalertfreq* seconds. The daemon tests whether a reminder is due once per *checkinterval*. Mail goes to the server
	named by *smtp*, or else to _/usr/sbin/sendmail_, or else to the server on _localhost_. Messages are sent one at a time, in the order of
	the events.

*callback*
	Program to run when the configuration file has changed. The program receives the path of the file as its argument. With *autoreload =
	yes*, the program runs after the daemon has read the file again. The daemon does not wait for the *callback* program to finish.

*execute*
	Names another configuration file, for which a second daemon starts once the first has set up its virtual services. Reloading or stopping
	the first daemon does the same to the second. The directive can be given several times.

*fallbackcommand*
	Command to run when a virtual service goes down or comes up. Its arguments are an action, _ADDRESS:PORT_ and the protocol. The action
	*start* means that the service has gone down and the fallback server now receives the connections. The action *stop* means that the
	service is up again.

*monitorfile*
	File that records health check results. A line is appended when a result changes, and occasionally while the result stays the same.

*supervised*
	Keeps the daemon in the foreground. The daemon then logs to standard output and writes no PID file.

havend looks up the host names in an ldirectord file only in _/etc/hosts_, and ignores the directives *logfile*, *emailalert*,
*monitorfile*, *callback*, *execute* and *supervised*. For logs and notifications, use the log of havend, *haven events* and an *alert*
section in *haven.conf*(5) instead.

# FILES

_/var/log/ldirectord.log_
	The log file, unless the *logfile* directive names a different file.

_/run/ldirectord.NAME.pid_
	PID file of the daemon for each configuration file. The original ldirectord uses the same PID file, so *haven-ldirectord* also detects
	when the original ldirectord is running.

_/run/haven-ldirectord/_
	Saved health check results. A restarted daemon reads them to learn which servers were healthy.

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
