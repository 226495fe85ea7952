haven-scripts(7)

# NAME

haven-scripts - using haven's commands from scripts and configuration management

# DESCRIPTION

The commands of *haven*(8) can print their result as JSON, report whether they have changed anything, and wait for their effect (*haven
wait*, and the option *--wait*).

# JSON RESULTS

Every command accepts *--json*. The option does not change the exit status. Some commands have formats of their own; see *OTHER FORMATS*.
Every other command prints one line when it ends, even if it has failed. If the command line cannot be parsed, no JSON is printed. The line
of output is a JSON object with these members:

*ok*
	True if the exit status is 0.

*changed*
	False if the command has changed nothing, for example because it is a query, was refused, or requested the state that was already in
	effect. True if the command has changed something or might have. The value is always true for a command that requests a state for a
	limited time, such as *haven standby* _NODE_ *for* _DURATION_. Older releases of havend do not report whether a command has changed
	anything, so the value is true for every command that they accept. A command can fail with *changed* true, for example after a timeout.

*text*, *messages*
	*text* is the human-readable output of the command. *messages* is an array of the lines that the command writes to standard error. Their
	wording may change.

*error*, *code*
	Present only after a failure. *error* describes the reason, and *code* is one of havend's error codes (see *haven-socket*(7)), *usage*
	(exit status 2), or *no-daemon* (exit status 3).

*finished*
	True if the requested state has been reached. Present for *stop*, *start*, *standby* and *online*.

*haven active* adds the members *active* and *node*, and *haven token* adds *token*. *haven version* adds *haven* and, if havend is running,
*havend*; each is an object with the members *version* and *revision*. Before *haven invite* waits for the new node to join, it prints an
additional line with the members *address* and *token*.

With *haven run* and *haven lock*, put *--json* before _COMMAND_, whose standard output then goes to standard error. The additional member
*exit_status* is the exit status of _COMMAND_, or null if haven has not tried to start it. The member *changed* is true unless *exit_status*
is null. The member *code* has the value *command-failed* if _COMMAND_ has failed, and *terminated* if the group left the node or the lock
was lost while _COMMAND_ ran. *code* is *conflict* if the group runs on another node, or if another node or program holds the lock. *code*
is *not-run* if anything else has prevented _COMMAND_ from starting.

# OTHER FORMATS

The following commands print the JSON that their manual pages describe, and report errors on standard error.

*status*, *health*, *watch*, *events*, *checks*, *lvs*, *prove*, *agents*, *files*, *disk show*, *disk measure*, *apply --list*, *report*
	These commands do not change the cluster, and their output has no member *changed*. The exceptions are *haven agents --try*, and
	*haven files* with *--force*, *--accept-loss* or *--receiver*, which print the object that *JSON RESULTS* describes.

*apply*, *rotate-key*
	These commands print one object, which has the member *changed*.

*database*
	*haven database* prints one object per line. Except with *haven database status*, the last object has the member *changed*. That member
	is true even after a failure, because the command might have completed some of its steps.

*mirror*
	*haven mirror* prints one object per line, each with the member *changed*. That member is true in the line for a file that was restored,
	discarded or repaired, and in a summary line that counts a repair.

# REPEATING A COMMAND

A command that requests a state, such as *haven stop*, can be repeated safely. If the commands *enable*, *unlock*, *confirm* and
*mirror restore* find nothing to do, they change nothing and exit with status 1. To repeat *haven init* or *haven keygen* without an error,
use the option *--if-missing*. The following commands perform their action again each time that you run them: *run*, *lock*, *restart*,
*drill*, *fence*, *rotate-key*, *keygen --rotate*, *database restart*, *database rebuild*, *agents --try*, and *move* without a _NODE_.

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
