haven-scripts(7)

# NAME

haven-scripts - using haven's commands from scripts and configuration management

# DESCRIPTION

The commands of *haven*(8) can print their result as JSON, report whether they have changed anything, and wait for their effect. See *wait*
and the option *--wait* of *stop*, *start*, *standby* and *online* in *haven*(8).

# JSON RESULTS

Every command accepts *--json*. The option does not change the exit status. Some commands have formats of their own; see *OTHER FORMATS*.
Every other command prints one line when it ends, also after a failure. The exception is a command line that cannot be parsed. The line is an
object with these members:

*ok*
	True if the exit status is 0.

*changed*
	False if the command has changed nothing, for example because it is a query, was refused, or requested the state that was already in
	effect. True if the command has changed something or might have. A command that sets a time limit always counts as a change, and so does
	every accepted command if havend is of an older release. A command can fail with *changed* true, for example after a timeout.

*text*, *messages*
	The output that the command prints for people, and an array of the lines that it writes to standard error. Their wording may change.

*error*, *code*
	Only after a failure: the reason, and an identifier for it. The identifier is one of havend's error codes (see *haven-socket*(7)), or
	*usage* or *no-daemon* for the exit statuses 2 and 3.

*finished*
	For *stop*, *start*, *standby* and *online*: whether the requested state has been reached.

*active* adds the members *active* and *node*. *version* adds *haven* and, if havend is running, *havend*, each with the members *version*
and *revision*. *token* adds *token*. Before it waits, *invite* prints an additional line with the members *address* and *token*.

For *run* and *lock*, put *--json* before _COMMAND_. The standard output of _COMMAND_ then goes to standard error, so that standard output
contains only the object. The additional member *exit_status* is the exit status of _COMMAND_, or null if haven has not tried to start it.
*changed* is true unless *exit_status* is null. *code* is *command-failed* if _COMMAND_ has failed, *terminated* if the group has left or the
lock was lost, *conflict* if another node or program has the group or lock, and *not-run* if anything else has prevented the start.

# OTHER FORMATS

The following commands print the JSON that their manual pages describe, and report errors on standard error.

*status*, *health*, *watch*, *events*, *checks*, *lvs*, *prove*, *agents*, *files*, *disk show*, *disk measure*, *apply --list*, *report*
	These queries do not change the cluster, and have no member *changed*. *agents --try* and *files* with *--force*, *--accept-loss* or
	*--receiver* print the object that is described above.

*apply*, *rotate-key*
	One object with the member *changed*.

*database*
	One object per line. Except for *database status*, the last line has the member *changed*. It is true even after a failure, because some
	steps might have been taken.

*mirror*
	One object per line, each with the member *changed*. It is true for a file that was restored or repaired, and for a summary that counts
	such a repair. The command has changed something if any line says so.

# REPEATING A COMMAND

A command that requests a state can be repeated safely. If there is nothing to undo, *enable*, *unlock*, *confirm* and *mirror restore*
change nothing and exit with status 1. Use *--if-missing* to repeat *init* and *keygen*. Each call of *run*, *lock*, *restart*, *drill*,
*fence*, *rotate-key*, *keygen --rotate*, *database restart*, *database rebuild*, *agents --try* and *move* without a _NODE_ acts again.

# EXAMPLES

Reboot the node beta after its groups have moved, and put it back into service after the boot:

```
haven standby --wait beta && reboot
haven wait quorum && haven online --wait beta
```

Stop a group, and find out whether it was already stopped:

```
$ haven stop --wait --json web
{"ok":true,"changed":true,"finished":true,"text":"web is stopped: ...","messages":[]}
```

# SEE ALSO

*haven*(8), *haven-run*(8), *haven-socket*(7)
