haven-scripts(7)

# NAME

haven-scripts - using haven's commands from scripts and configuration management

# DESCRIPTION

The commands of *haven*(8) can print their result as JSON, report whether they have changed anything, and wait for their effect (*haven
wait*, and the option *--wait*).

# JSON RESULTS

Every command accepts *--json*, which does not change the exit status. Except for those under *OTHER FORMATS*, a command prints one line
when it ends, even if it has failed. If the command line cannot be parsed, no JSON is printed. The line is an object with these members:

*ok*
	True if the exit status is 0.

*changed*
	True if the command has changed something or might have; false for a query, a refusal, or a state that was already in effect. The value
	is always true for a state with a time limit. A command can fail with *changed* true,
	for example after a timeout.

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
*exit_status* is the exit status of _COMMAND_, or null if haven has not tried to start it. *changed* is true unless *exit_status* is null.
*code* is *command-failed* if _COMMAND_ has failed, *terminated* if the group or lock was lost meanwhile, *conflict* if another node or
program has it, and *not-run* if anything else has prevented the start.

# OTHER FORMATS

The following commands print the JSON that their manual pages describe, and report errors on standard error.

*status*, *health*, *watch*, *events*, *checks*, *lvs*, *prove*, *agents*, *files*, *disk show*, *disk measure*, *apply --list*, *report*
	Their output has no member *changed*. The exceptions are *haven agents --try*, and *haven files* with *--force*, *--accept-loss* or
	*--receiver*, which print the object that *JSON RESULTS* describes.

*apply*, *copy*, *rotate-key*
	These commands print one object, which has the member *changed*.

*database*
	*haven database* prints one object per line. Except with *haven database status*, the last object has the member *changed*. That member
	is true even after a failure, because the command might have completed some of its steps.

*mirror*
	*haven mirror* prints one object per line, each with the member *changed*. It is true for a restored, discarded or repaired file, and
	for a summary that counts a repair.

# REPEATING A COMMAND

A command that requests a state, such as *haven stop*, can be repeated safely. If the commands *enable*, *unlock*, *confirm* and *mirror
restore* find nothing to do, they change nothing and exit with status 1. To repeat *haven init* or *haven keygen* without an error, use the
option *--if-missing*. These commands act each time: *run*, *lock*, *restart*, *drill*, *fence*, *rotate-key*, *keygen --rotate*, *database
restart*, *database rebuild*, *agents --try*, and *move* without a _NODE_.

# EXAMPLES

Stop a group, and find out whether it was already stopped:

```
$ haven stop --wait --json web
{"ok":true,"changed":true,"finished":true,"text":"web is stopped: ...","messages":[]}
```

# SEE ALSO

*haven*(8), *haven-run*(8), *haven-socket*(7)
