/* The table of all `haven` commands with their arguments and help texts, and the lookup of a command by
 * name. */
#include "tools/cli/cli.h"

#include "base/text.h"
#include "config/schema/schema.h"

#include <stddef.h>
#include <string.h>

#define BIT(option)          (1ULL << (option))
#define WAIT_OPTIONS         (BIT(OPTION_WAIT_UNTIL_DONE) | BIT(OPTION_TIMEOUT))
#define RUN_AND_LOCK_OPTIONS (BIT(OPTION_GRACE) | BIT(OPTION_USER) | BIT(OPTION_CONFLICT_EXIT_CODE))

const struct command cli_commands[] = {
        {"status", "", 0, 0, BIT(OPTION_JSON) | BIT(OPTION_LINKS) | BIT(OPTION_VERBOSE),
         "show the state of the cluster",
         "Lists any problems first, each with its cause and remedy. Then shows where each group runs,\n"
         "the nodes with their heartbeat links, and the quorum.\n\n"
         "  haven status\n"
         "  haven status --links     the state of each link in both directions\n"
         "  haven status --json      for scripts; the JSON keys are stable\n",
         command_status},
        {"health", "", 0, 0, BIT(OPTION_JSON) | BIT(OPTION_TIMEOUT),
         "list problems, and exit like a Nagios plugin",
         "Lists the problems of the whole cluster, including failed readiness checks. The exit status is:\n\n"
         "  0   no problem\n"
         "  1   a warning, or redundancy is lost\n"
         "  2   a service is down\n"
         "  3   unknown: checks have no result yet, havend is not running, or a usage error\n\n"
         "  haven health\n"
         "  haven health --json\n"
         "  haven health --timeout 1m   after a restart, wait for the first results\n",
         command_health},
        {"watch", "", 0, 0, BIT(OPTION_JSON), "show the status and update it continuously",
         "Redraws the status whenever something changes. Press 'q' to quit. If the output is not a\n"
         "terminal, prints one line for each change instead.\n\n"
         "  haven watch\n"
         "  haven watch | grep --line-buffered 'group web'\n",
         command_watch},
        {"wait", "group|node|quorum|healthy [NAME STATE [on NODE]]", 1, 5, BIT(OPTION_TIMEOUT),
         "wait until the cluster reaches a state",
         "Waits until this node has quorum and the condition is true. Exits with status 1 if the timeout\n"
         "expires first. Also waits for a havend that is not running yet.\n\n"
         "  haven wait group web started\n"
         "  haven wait group web started on beta\n"
         "  haven wait group web stopped\n"
         "  haven wait node beta online --timeout 5m\n"
         "  haven wait node beta standby     in standby, and all its groups have stopped there\n"
         "  haven wait node beta offline\n"
         "  haven wait quorum\n"
         "  haven wait healthy               'haven health' finds no problem\n",
         command_wait},
        {"events", "[GROUP|NODE]", 0, 1,
         BIT(OPTION_FOLLOW) | BIT(OPTION_JSON) | BIT(OPTION_COUNT) | BIT(OPTION_ALL), "show the event log",
         "Prints the last 20 events of this node, oldest first. With GROUP or NODE, prints only the\n"
         "events that concern that group or node.\n\n"
         "  haven events web         the last 20 events of the group web\n"
         "  haven events --all       events of all reachable nodes, sorted by time (at most 200)\n"
         "  haven events -n 100      the last 100 events\n"
         "  haven events -f          keep printing new events\n"
         "  haven events -f --json   one JSON object per line\n",
         command_events},
        {"explain", "GROUP", 1, 1, 0, "explain where a group runs, or why it does not run",
         "Shows how haven chose the node for a group, and why each other node was not chosen.\n\n"
         "  haven explain web\n",
         command_explain},
        {"checks", "", 0, 0, BIT(OPTION_JSON) | BIT(OPTION_TRY), "show the state of all health checks",
         "Lists the health checks of all groups, the monitored services of other hosts, and any alerts\n"
         "that are suppressed by 'haven ack' or 'haven silence'.\n"
         "The state 'unknown' means that a check has no result yet.\n"
         "With --try, runs one check immediately; this does not require havend.\n\n"
         "  haven checks\n"
         "  haven checks --json\n"
         "  haven checks --try 'http { url = http://10.0.0.111/ }'\n",
         command_checks},
        {"agents", "[AGENT|FILE]", 0, 1, BIT(OPTION_JSON) | BIT(OPTION_TRY) | BIT(OPTION_YES),
         "list, describe or test OCF resource agents",
         "Lists the installed OCF resource agents, or describes one with its parameters and timeouts.\n"
         "With --try, tests an agent by starting and stopping its resource twice on this machine.\n"
         "SECTION is the text of an ocf section, or the name of an ocf section in FILE\n"
         "(default: " CLI_DEFAULT_CONFIG ").\n"
         "Does not require havend.\n\n"
         "  haven agents\n"
         "  haven agents heartbeat:IPaddr2\n"
         "  haven agents --try data          test the section 'ocf data' of the configuration\n"
         "  haven agents --try 'ocf web { agent = heartbeat:nginx }'\n",
         command_agents},
        {"files", "[DIRECTORY]", 0, 1,
         BIT(OPTION_JSON) | BIT(OPTION_FORCE) | BIT(OPTION_ACCEPT_LOSS) | BIT(OPTION_RECEIVER),
         "list quarantined files of mirrored directories",
         "Lists the quarantined files on this node. haven quarantines a mirrored file in two\n"
         "cases: the file was changed here while another node was active, or this node failed before it\n"
         "had replicated a change to the file. haven never deletes quarantined files. For DRBD on LVM,\n"
         "lists the snapshots that hold changes that were never replicated.\n\n"
         "  haven files\n"
         "  haven files --accept-loss /srv/www   continue with this node's files; newer ones are lost\n"
         "  haven files --force /srv/www         after a disk replacement: copy the files again\n"
         "  haven files --receiver web3          print /etc/haven/mirror.conf for web3 (not a node)\n",
         command_files},
        {"active", "GROUP", 1, 1, 0, "test whether a group runs on this node",
         "Exits with status 0 if the group runs on this node, 1 if it does not, and 3 if havend is not\n"
         "running. Prints nothing and returns immediately. Intended for scripts and systemd units.\n\n"
         "  haven active shop && /usr/local/bin/send-invoices\n"
         "  ExecCondition=haven active shop          in a systemd unit\n",
         command_active},
        {"run", "GROUP COMMAND...", 2, 1024, BIT(OPTION_WAIT_FOR_GROUP) | RUN_AND_LOCK_OPTIONS,
         "run a command only while a group runs on this node",
         "Runs COMMAND if the group runs on this node. Before the group moves, COMMAND receives SIGTERM,\n"
         "and the move waits until COMMAND has exited. If this node loses its lease, COMMAND is killed\n"
         "before another node can start the group. COMMAND gets the environment variables HAVEN_GROUP and\n"
         "HAVEN_TOKEN, a number that increases each time a node takes over the group. Requires root.\n\n"
         "Exit status: the exit status of COMMAND; 124 if the group left this node;\n"
         "125 if COMMAND was not run.\n\n"
         "  haven run shop -- /usr/local/bin/send-invoices --all\n"
         "  haven run --wait --user www-data shop -- php worker.php\n",
         command_run},
        {"lock", "NAME COMMAND...", 2, 1024, BIT(OPTION_WAIT_FOR_LOCK) | RUN_AND_LOCK_OPTIONS,
         "run a command while holding a cluster-wide lock",
         "Acquires the lock NAME, runs COMMAND, and releases the lock when COMMAND exits. Locks need no\n"
         "configuration. Unless --wait is given, COMMAND is not run if the lock is held, or if another node\n"
         "has acquired it within 90 s. If this node loses its lease, COMMAND is killed before another node can\n"
         "acquire the lock. COMMAND gets the environment variables HAVEN_LOCK and HAVEN_TOKEN, a number that\n"
         "increases with each acquisition.\n\n"
         "Exit status: the exit status of COMMAND; 124 if the lock was lost; 125 if COMMAND was not run.\n\n"
         "  haven lock nightly -- /usr/local/bin/report --mail\n"
         "  haven lock --wait 300 schema -- ./migrate\n",
         command_lock},
        {"unlock", "NAME", 1, 1, 0, "force the release of a lock",
         "Terminates the program that holds the lock NAME, and kills the program if it does not exit. The\n"
         "next waiting program then acquires the lock. Use this command only if the program hangs, because\n"
         "a lock is released automatically when the program that holds it exits.\n\n"
         "  haven unlock nightly\n",
         command_group_action},
        {"ack", "WHAT [TEXT]", 1, 2, 0, "acknowledge a failure and stop its alerts",
         "Stops further alerts about a failure until it has ended. Recipients of earlier alerts are\n"
         "notified of the acknowledgment. WHAT is a node, a group, a real server as @ADDRESS, the code of a\n"
         "problem, the cluster, or watched services as WATCH, WATCH:SERVICE, WATCH:SERVICE@HOST or @HOST.\n\n"
         "  haven ack web:http@10.1.0.11 \"new disk is on its way\"\n",
         command_ack},
        {"silence", "DURATION WHAT... [TEXT]", 2, 17, 0, "suppress alerts for a limited time",
         "Suppresses alerts about WHAT for DURATION, for example during planned work. If a service is still\n"
         "down when the silence ends, an alert is sent then. If the last argument contains a space, it is\n"
         "recorded as the reason. See 'haven ack --help' for the forms of WHAT.\n"
         "'haven enable WHAT' ends the silence early.\n\n"
         "  haven silence 2h web db:sql \"moving the rack\"\n",
         command_silence},
        {"disable", "WHAT [TEXT]", 1, 2, 0, "suppress alerts until 'haven enable'",
         "Like 'haven silence', but without a time limit.\n\n"
         "  haven disable @10.1.0.11\n",
         command_ack},
        {"enable", "WHAT", 1, 1, 0, "resume alerts",
         "Cancels 'haven disable', 'haven silence' or 'haven ack' for WHAT.\n\n"
         "  haven enable @10.1.0.11\n",
         command_ack},
        {"test-alert", "[ALERT]", 0, 1, 0, "send a test notification",
         "Sends a test notification from this node through each alert, or through the named one, and\n"
         "shows whether it was delivered.\n\n"
         "  haven test-alert\n",
         command_test_alert},
        {"lvs", "", 0, 0, BIT(OPTION_JSON), "show the state of the load balancers",
         "Shows each virtual service of the directors on this node, with the weights,\n"
         "connections and health checks of its real servers. Also shows where the kernel's\n"
         "load-balancing table differs from what haven intends it to contain.\n\n"
         "  haven lvs\n"
         "  haven lvs --json         for scripts; the JSON keys are stable\n",
         command_lvs},
        {"drain", "SERVER", 1, 1, 0, "stop sending new connections to a real server",
         "Sets the weight of the server to 0 in the directors of all nodes. Established connections\n"
         "continue, and new ones go to other servers. 'haven lvs' shows how many connections remain.\n\n"
         "  haven drain 10.0.0.11         all services of the server\n"
         "  haven drain 10.0.0.11:80      one service\n"
         "  haven undrain 10.0.0.11       put the server back into service\n",
         command_drain},
        {"undrain", "SERVER", 1, 1, 0, "put a drained server back into service",
         "Cancels 'haven drain'. The server receives new connections again if its health checks succeed.\n\n  haven undrain 10.0.0.11\n",
         command_drain},
        {"move", "GROUP [NODE]", 1, 3, BIT(OPTION_NO_WAIT) | BIT(OPTION_ACCEPT_LOSS) | BIT(OPTION_FORCE),
         "move a group to another node (switchover)",
         "Moves the group, and the groups that must run on the same node, to NODE. Waits until the group\n"
         "has started there and its checks have passed. If that fails, the group returns at once. The group\n"
         "stays on NODE until its next failure or until you run 'haven clear GROUP'.\n"
         "'haven switchover' is another name for this command.\n\n"
         "  haven move web           move to the node that the group would fail over to\n"
         "  haven move web beta\n"
         "  haven move shop-db beta --accept-loss\n"
         "                           promote beta even if the latest writes are then lost\n",
         command_move},
        {"switchover", "GROUP [NODE]", 1, 3,
         BIT(OPTION_NO_WAIT) | BIT(OPTION_ACCEPT_LOSS) | BIT(OPTION_FORCE), "another name for 'move'",
         "Moves the group to NODE, exactly as 'haven move' does. See 'haven move --help'.\n\n"
         "  haven switchover shop-db beta\n",
         command_move},
        {"database", "status|pause|replay|resume|restart|rebuild|adopt GROUP [NODE]", 2, 5,
         BIT(OPTION_JSON) | BIT(OPTION_ACCEPT_LOSS) | BIT(OPTION_FORCE),
         "inspect or maintain the database servers of a group",
         "Runs an operation on the PostgreSQL, MariaDB or MySQL server of GROUP on NODE, and prints its progress.\n"
         "You can run the command on any node. See haven-database(8).\n\n"
         "  status    Shows the state of each server.\n"
         "  pause     Stops applying changes on a replica, for a backup. The replica stays synchronous.\n"
         "  replay    Lets a delayed replica apply the changes before a given time, and pauses it there.\n"
         "  resume    Ends a pause. Fails if the pause ended early, so that a backup script can notice.\n"
         "  restart   Restarts one server, or all in turn with a switchover.\n"
         "  rebuild   Replaces a replica's data with a new copy of the primary's.\n"
         "  adopt     Starts a stopped group with the data that you have restored on NODE.\n\n"
         "  haven database pause shop-db db2 for 2h\n"
         "  haven database replay shop-db db3 until '2025-06-01 14:00:00'\n"
         "  haven database restart shop-db\n"
         "  haven database rebuild shop-db db2\n"
         "  haven database adopt shop-db db1 --accept-loss\n",
         command_database},
        {"volume", "verify|rebuild GROUP [NODE]", 2, 3, BIT(OPTION_JSON) | BIT(OPTION_ACCEPT_LOSS),
         "compare or rebuild the copies of a volume",
         "Runs an operation on the volume or the DRBD disk of GROUP, and prints its progress. You can run the\n"
         "command on any node. See haven-volume(8).\n\n"
         "  verify    Compares the two copies block by block, at low priority. Fails if they differ.\n"
         "  rebuild   Replaces the replica on NODE with a new copy of the primary's data.\n\n"
         "  haven volume verify shop\n"
         "  haven volume rebuild shop web2\n",
         command_volume},
        {"mirror", "list|verify|wait|deleted|quarantined|restore|discard [PATH...]", 1, 1024,
         BIT(OPTION_JSON) | BIT(OPTION_REPAIR) | BIT(OPTION_TIMEOUT) | BIT(OPTION_SINCE) |
                 BIT(OPTION_QUARANTINED) | BIT(OPTION_FORCE),
         "inspect or maintain mirrored directories",
         "Runs an operation on a mirrored directory, or on a PATH inside one. Without PATH, the operation\n"
         "applies to all mirrors. Run the command as root on any node of the mirror's group.\n\n"
         "  list         Lists the files that are pending, failed or skipped, with the reason.\n"
         "  verify       Compares the files of all nodes by checksum. --repair replaces damaged files.\n"
         "  wait         Waits until all replicas have everything that was written before the call.\n"
         "  deleted      Lists the deleted files that the nodes still keep.\n"
         "  quarantined  Lists the quarantined files of all nodes.\n"
         "  restore      Brings deleted and quarantined files back on the primary. Existing files are\n"
         "               replaced only with --force. For quarantined files, and with --force, the\n"
         "               group's services are stopped meanwhile.\n"
         "  discard      Deletes quarantined files permanently.\n\n"
         "  haven mirror list /srv/www\n"
         "  haven mirror wait /srv/www --timeout 2m\n"
         "  haven mirror restore /srv/www/shop --since 1h\n",
         command_mirror},
        {"drill", "GROUP", 1, 1, BIT(OPTION_PORT) | BIT(OPTION_FORCE),
         "test a failover and measure the outage",
         "Simulates a failure of the group on this node. The group must be running here. Measures how long\n"
         "clients get no response until another node serves the group, then moves the group back. Alerts\n"
         "are sent as for a real failure, and 'haven status' shows the result of the last drill. A drill is\n"
         "refused if no other node is ready to run the group, if maintenance mode is on, or if the group\n"
         "has moved within the last 10 s.\n\n"
         "  haven drill web\n"
         "  haven drill web --port 80\n",
         command_drill},
        {"stop", "GROUP", 1, 1, WAIT_OPTIONS, "stop a group and keep it stopped",
         "Stops the group and keeps it stopped, even across reboots, until you run 'haven start'.\n\n"
         "  haven stop web\n"
         "  haven stop --wait web    return only when the group has stopped\n"
         "  haven start web\n",
         command_group_action},
        {"start", "GROUP", 1, 1, WAIT_OPTIONS, "start a stopped group",
         "Cancels 'haven stop'. The group starts on the best eligible node.\n\n"
         "  haven start web\n",
         command_group_action},
        {"clear", "GROUP", 1, 1, 0, "clear the failures and move requests of a group",
         "Allows the group to run again on the nodes on which it has failed. Use this command after you\n"
         "have fixed the cause. It also cancels 'haven move', so the group might return to its preferred node\n"
         "immediately.\n\n"
         "  haven clear web\n",
         command_group_action},
        {"standby", "NODE [for DURATION]", 1, 3, WAIT_OPTIONS | BIT(OPTION_FORCE) | BIT(OPTION_DRY_RUN),
         "move all groups off a node and keep them off",
         "Moves all groups off the node and prevents groups from starting there. The node still counts\n"
         "toward the quorum. If you give a duration, standby ends automatically after that time.\n"
         "The command is refused if a group could start on no other node, unless you give --force.\n"
         "With --wait, the standby is undone if a group fails on its new node.\n\n"
         "  haven standby beta\n"
         "  haven standby beta for 2h\n"
         "  haven standby --wait beta && reboot\n"
         "  haven online beta        end standby\n",
         command_node_action},
        {"online", "NODE", 1, 1, WAIT_OPTIONS, "allow a standby node to run groups again",
         "Cancels 'haven standby', so that groups can start on the node again.\n\n  haven online beta\n",
         command_node_action},
        {"fence", "NODE", 1, 1, BIT(OPTION_YES), "power off a node through its fence device",
         "The cluster leader powers off NODE through the fence devices of NODE, and waits until the devices\n"
         "confirm that the power is off.\n"
         "The groups of that node then start on other nodes.\n\n"
         "  haven fence beta\n"
         "  haven fence beta --yes   do not ask for confirmation\n",
         command_fence},
        {"confirm-off", "NODE", 1, 1, BIT(OPTION_YES), "confirm manually that a node is powered off",
         "Tells haven that an unreachable node is powered off. Use this command if haven cannot fence the\n"
         "node. The groups of the node can then start on other nodes. If the node is still running, data\n"
         "can be corrupted, so disconnect its power first.\n"
         "If the quorum is permanently lost, run the command on a remaining node for each missing node.\n"
         "The remaining nodes then continue without them.\n"
         "An event records who gave the confirmation.\n\n"
         "  haven confirm-off beta\n",
         command_confirm_off},
        {"maintenance", "on|off [DURATION] [TEXT]", 1, 100, 0, "suspend or resume management of resources",
         "In maintenance mode, haven does not start, stop or move anything, even after a failure.\n"
         "The exceptions are that havend is stopped or a node loses its lease; see haven-maintenance(7).\n"
         "Monitoring continues. With a duration, maintenance mode ends automatically. 'haven status'\n"
         "shows TEXT and the user who turned maintenance mode on.\n\n"
         "  haven maintenance on 2h \"new kernel\"\n"
         "  haven maintenance off\n\n"
         "To limit maintenance to one group, node or resource, name it before 'on' or 'off':\n\n"
         "  haven maintenance group web on 30m\n"
         "  haven maintenance node beta on\n"
         "  haven maintenance resource web nginx on\n",
         command_maintenance},
        {"apply", "[FILE]", 0, 1,
         BIT(OPTION_DRY_RUN) | BIT(OPTION_CONFIRM) | BIT(OPTION_FORCE) | BIT(OPTION_LIST) |
                 BIT(OPTION_RESTORE) | BIT(OPTION_REMOVE_NODE) | BIT(OPTION_NO_WAIT) |
                 BIT(OPTION_REPLACE_FILES) | BIT(OPTION_JSON),
         "change the configuration on all nodes",
         "Validates FILE (default: this node's configuration file) and its includes on every node, shows the\n"
         "changes and their effects, and installs it on all nodes or on none. A node that is offline receives\n"
         "the change when it returns. If a running group then fails, the previous version is restored.\n"
         "Without --force, the command refuses a change that would stop a group, overwrite a local edit or\n"
         "undo another user's change. Requires root.\n\n"
         "  haven apply --dry-run\n"
         "  haven apply --confirm 60s new.conf\n"
         "  haven apply --restore 7\n"
         "  haven apply --remove-node web3\n",
         command_apply},
        {"edit", "", 0, 0,
         BIT(OPTION_CONFIRM) | BIT(OPTION_FORCE) | BIT(OPTION_YES) | BIT(OPTION_REPLACE_FILES) |
                 BIT(OPTION_JSON),
         "edit the configuration, and apply it",
         "Opens a copy of the configuration file in $VISUAL or $EDITOR. Then validates the copy, shows the\n"
         "changes and the groups that they interrupt, asks, and continues as 'haven apply' does. Requires root.\n\n"
         "  haven edit\n"
         "  EDITOR=nano haven edit --confirm 60s\n",
         command_apply},
        {"copy", "[PATH...]", 0, 1024,
         BIT(OPTION_DRY_RUN) | BIT(OPTION_YES) | BIT(OPTION_FORCE) | BIT(OPTION_IF_MISSING) |
                 BIT(OPTION_JSON),
         "copy the paths of the setting 'same' to the other nodes",
         "Shows how the paths that groups list in 'same' differ on the other nodes, asks, and makes them equal\n"
         "to this node's, with owners, modes and links. Each node keeps the files that are replaced or removed.\n"
         "The files of a group's active node are replaced only with --force. With --if-missing, the command only\n"
         "adds the files that a node lacks, also on the active node. Requires root.\n\n"
         "  haven copy --dry-run\n"
         "  haven copy --yes /etc/letsencrypt\n",
         command_copy},
        {"reload", "", 0, 0, BIT(OPTION_CONFIRM), "reload the configuration on this node",
         "Validates the configuration file as 'haven check' does, and applies the file only if it is valid.\n"
         "Unchanged resources keep running. With --confirm, havend reverts to the previous configuration\n"
         "unless you run 'haven confirm' within the given duration.\n\n"
         "  haven check && haven reload\n"
         "  haven reload --confirm 60s\n",
         command_reload},
        {"confirm", "", 0, 0, 0, "keep a configuration that was loaded with --confirm",
         "Confirms the new configuration, so that havend does not revert to the previous one.\n\n"
         "  haven reload --confirm 60s\n"
         "  haven confirm\n",
         command_confirm},
        {"restart", "[GROUP RESOURCE]", 0, 2, 0, "restart havend in place, or restart one resource",
         "Replaces the running havend with the installed version while the groups keep running. To upgrade\n"
         "a cluster, run this command on each node in turn.\n"
         "The new havend is tested first; if that test fails, nothing changes.\n"
         "In contrast, 'systemctl restart havend' moves the groups to other nodes first.\n\n"
         "With GROUP and RESOURCE, restarts that resource and the resources that are listed after it instead.\n"
         "Run this form on the node where the group is running.\n\n"
         "  haven restart\n"
         "  haven restart web nginx\n",
         command_restart},
        {"detach", "", 0, 0, 0, "stop havend on this node and leave its groups running",
         "Stops havend without stopping any resource. Until havend is started again, the groups on this node\n"
         "are not monitored and do not fail over, even if the node fails. All nodes must be online.\n"
         "To upgrade havend without stopping it, use 'haven restart'. See haven-maintenance(7).\n\n"
         "  haven detach\n"
         "  systemctl start havend\n",
         command_detach},
        {"check", "[FILE]", 0, 1,
         BIT(OPTION_PRINT) | BIT(OPTION_SECRETS) | BIT(OPTION_AGAINST_RUNNING) | BIT(OPTION_VALIDATE_AGENTS) |
                 BIT(OPTION_NODE),
         "validate a configuration file",
         "Reads FILE (default: " CLI_DEFAULT_CONFIG ") and reports each error with its file and line.\n"
         "If the file is valid, summarizes how the cluster will behave. Does not require havend.\n\n"
         "  haven check new.conf\n"
         "  haven check - < new.conf       read standard input\n"
         "  haven check --print new.conf   print all settings and defaults, with *** for passwords\n"
         "  haven check --print --secrets  include the passwords, to get a usable configuration file\n"
         "  haven check --validate-agents  also run the action validate-all of each OCF agent\n"
         "  haven check --against-running  compare with the current addresses and IPVS table, for\n"
         "                                 example before migrating from keepalived\n",
         command_check},
        {"prove", "[FILE]", 0, 1, BIT(OPTION_JSON), "simulate node failures for a configuration",
         "Simulates the failure of each node, and of each pair of nodes in sequence. Shows where each group\n"
         "would run, the load of each node, and which groups would stop and why. Exits with status 1 if the\n"
         "failure of a single node stops a group. Does not require havend.\n\n"
         "  haven prove new.conf\n"
         "  haven prove --json\n",
         command_prove},
        {"import", "PROGRAM [FILE...]", 1, 1024, BIT(OPTION_OUTPUT),
         "convert the configuration of another program",
         "Reads the configuration of another program and prints an equivalent haven.conf. Settings that are\n"
         "changed, dropped or need manual work are reported on standard error with their file and line.\n"
         "Exits with status 1 if manual work remains, or if the result is less safe than the original.\n"
         "Does not require havend.\n\n"
         "  haven import keepalived web1=/etc/keepalived/keepalived.conf web2=web2.conf -o haven.conf\n"
         "  haven import heartbeat /etc/ha.d\n"
         "  haven import mon /etc/mon/mon.cf\n"
         "  haven import ldirectord /etc/ha.d/ldirectord.cf\n"
         "  haven import pacemaker /var/lib/pacemaker/cib/cib.xml\n",
         command_import},
        {"firewall", "[FILE]", 0, 1, BIT(OPTION_NODE) | BIT(OPTION_REMOVE) | BIT(OPTION_OPEN),
         "print nftables rules that protect cluster traffic",
         "Prints rules that allow only cluster nodes to ping this node's link addresses, and to reach the\n"
         "ports of heartbeats, mirrors, DRBD and 'haven apply'. The rules replace the table 'inet haven'. If\n"
         "your firewall drops by default, --open prints the rules or commands that admit the other nodes.\n"
         "Does not require havend.\n\n"
         "  haven firewall | nft -f -\n"
         "  haven firewall --open nftables | nft -f -\n"
         "  haven firewall --open ufw | sh\n"
         "  haven firewall -n beta new.conf\n"
         "  haven firewall --remove | nft -f -\n",
         command_firewall},
        {"keygen", "[FILE]", 0, 1, BIT(OPTION_ROTATE) | BIT(OPTION_IF_MISSING) | BIT(OPTION_WITNESS),
         "generate or rotate the cluster key",
         "Writes a new random key to FILE (default: " CLI_DEFAULT_KEY_FILE "), readable only by root.\n"
         "An existing key is never overwritten. All nodes need the same key. Does not require havend.\n\n"
         "With --rotate, replaces the key of a running cluster in three steps. After each step, copy the\n"
         "file to every node and run 'haven reload' there. You can update the nodes in any order, and\n"
         "there is no time limit between the steps.\n\n"
         "With --witness, writes the key for the witness of this node's cluster to FILE. It can only vote.\n\n"
         "  haven keygen\n"
         "  haven keygen --witness shop.key\n"
         "  haven keygen --rotate\n"
         "  scp -p /etc/haven/key beta:/etc/haven/key\n",
         command_keygen},
        {"rotate-key", "", 0, 0, BIT(OPTION_JSON), "replace the cluster key on all nodes",
         "Generates a new key and switches all nodes to it, without interrupting the cluster. All nodes and\n"
         "the witness must be online. The witness gets a key that can only vote. Requires root.\n\n"
         "  haven rotate-key\n",
         command_rotate_key},
        {"report", "[FILE]", 0, 1, BIT(OPTION_JSON), "collect the state of all nodes into an archive",
         "Writes the configuration, status, problems, events, log and version of every node to the new tar\n"
         "archive FILE (default: haven-report-DATE-TIME.tar). Secrets are masked. Requires root.\n\n"
         "  haven report\n",
         command_report},
        {"password", "NAME", 1, 1, BIT(OPTION_READ_ONLY), "create a login for the dashboard",
         "Prompts for a password, or reads it from standard input, and prints an entry for the dashboard's\n"
         "user file (setting 'users' in the web section). If a name occurs twice in that file, the last entry\n"
         "applies. havend reloads the file automatically. Does not require havend.\n\n"
         "  haven password anna >>/etc/haven/web-users\n"
         "  haven password --read-only helpdesk >>/etc/haven/web-users\n",
         command_password},
        {"token", "NAME", 1, 1, BIT(OPTION_READ_ONLY), "create a token for the HTTP API",
         "Generates an API token and shows it on standard error. Prints an entry for the dashboard's user\n"
         "file, which contains only a hash of the token. To revoke the token, delete that entry.\n"
         "Does not require havend.\n\n"
         "  haven token deploy >>/etc/haven/web-users\n"
         "  haven token --read-only prometheus >>/etc/haven/web-users\n",
         command_token},
        {"init", "", 0, 0,
         BIT(OPTION_NODE) | BIT(OPTION_STATE_DIR) | BIT(OPTION_FORCE) | BIT(OPTION_IF_MISSING),
         "create the persistent state of a new node",
         "Creates the persistent state of this node. Run this command once, before havend starts for the\n"
         "first time. A node without persistent state cannot vote in leader elections until the other nodes\n"
         "have accepted it as a voter again.\n"
         "Does not require havend.\n\n"
         "  haven init\n"
         "  haven init -n beta --state-dir /var/lib/haven\n",
         command_init},
        {"setup", "NODE [UNIT...]", 0, 1 + RESOURCES_MAX,
         BIT(OPTION_WITNESS) | BIT(OPTION_ADDRESS) | BIT(OPTION_OWN_ADDRESS) | BIT(OPTION_NODE_ADDRESS) |
                 BIT(OPTION_WITNESS_ADDRESS) | BIT(OPTION_NAME) | BIT(OPTION_CHECK) | BIT(OPTION_MAIL) |
                 BIT(OPTION_MAIL_SERVER) | BIT(OPTION_DRILL) | BIT(OPTION_PROPOSAL) | BIT(OPTION_CONFIG) |
                 BIT(OPTION_YES),
         "turn this running server into a pair with the server NODE",
         "Proposes a configuration for the application that runs here, or for the named units. After your\n"
         "confirmation, prints a 'haven join' command for NODE and one for the witness, and hands the\n"
         "services over to haven. If they do not work then, the server returns to its former state. Repeat\n"
         "an interrupted command to continue. See haven-setup(8).\n\n"
         "  haven setup web2 --witness\n"
         "  haven setup web2 --witness --print >plan.conf    only the proposal\n"
         "  haven setup web2 --config plan.conf              use the edited proposal\n",
         command_setup},
        {"invite", "[NODE [ADDRESS...]]", 0, 1 + LINKS_MAX,
         BIT(OPTION_NODE) | BIT(OPTION_WITHIN) | BIT(OPTION_WITNESS),
         "invite a new server to join the cluster",
         "Prints a 'haven join' command to run on the new server, and waits for that server. The command\n"
         "contains a one-time token that is valid for 10 minutes. The new server receives the configuration\n"
         "and the cluster key. If NODE is not in the configuration yet, NODE and its ADDRESS are added to\n"
         "the configuration after the new server has joined. Does not require havend.\n\n"
         "  haven invite                     any configured node that has not joined yet\n"
         "  haven invite web2 192.168.0.2    an additional node\n"
         "  haven invite --witness           the witness\n"
         "  haven invite web2 --witness      web2, and then the witness\n",
         command_invite},
        {"join", "ADDRESS [WORD]", 1, 2, BIT(OPTION_YES),
         "join a cluster with the one-time token that 'haven invite' printed",
         "Fetches the configuration and the cluster key from the server on which 'haven invite' is waiting,\n"
         "and validates them. Each file that is replaced is first saved as FILE.before-join. WORD is the\n"
         "one-time token that 'haven invite' printed. If you omit WORD, it is read from standard input.\n"
         "The command first lists the accounts, packages and files that this machine lacks for the services\n"
         "of that server, and provides them if you confirm. It never replaces data or edits the network.\n\n"
         "  haven join 192.168.0.1 k3mw9q-7xh4dn-2ytrcp\n",
         command_join_cluster},
        {"teardown", "", 0, 0, BIT(OPTION_YES) | BIT(OPTION_FORCE) | BIT(OPTION_IF_LAST),
         "end the cluster, and go back to one server",
         "Run this command on the server that is to keep the services. It moves all groups there, stops\n"
         "havend on every node, and starts the services without haven, with their current data and\n"
         "their virtual IPs. The databases lose haven's accounts and files. If the command is interrupted,\n"
         "repeat it. Requires root.\n\n"
         "  haven teardown\n",
         command_teardown},
        {"disk", "init|show|measure|clear DEVICE [NUMBER]", 2, 3,
         BIT(OPTION_CONFIG) | BIT(OPTION_FORCE) | BIT(OPTION_JSON) | BIT(OPTION_NODES),
         "initialize, inspect or test an arbiter disk",
         "DEVICE is a shared block device, or a file on a shared file system. Does not require havend.\n\n"
         "  init      Initializes DEVICE as the arbiter disk. Run it once, on one node.\n"
         "            A mounted device is always refused. A device that contains data is overwritten only\n"
         "            with --force.\n"
         "  show      Prints the records that each node has written.\n"
         "  measure   Measures the write and read latency, and compares it with the configured timeouts.\n"
         "            This is safe while the cluster is running.\n"
         "  clear     Removes the pending poison pills for node NUMBER.\n\n"
         "  haven disk init /dev/disk/by-id/wwn-0x5000c500a1b2c3d4 -c haven.conf\n"
         "  haven disk show /dev/disk/by-id/wwn-0x5000c500a1b2c3d4 --json\n",
         command_disk},
        {"version", "", 0, 0, 0, "show the installed and the running version",
         "Prints the version of this program and the version of the running havend. The two versions differ\n"
         "after an upgrade, until you run 'haven restart'.\n\n"
         "  haven version\n",
         command_version},
        {"help", "[COMMAND]", 0, 1, 0, "list the commands, or show help for one",
         "The same as --help.\n"
         "\n"
         "  haven help move\n",
         command_help},
        {nullptr},
};

const struct command *command_find(const char *name)
{
        for (const struct command *c = cli_commands; c->name; c++)
                if (strcmp(c->name, name) == 0)
                        return c;
        return nullptr;
}

/* Command names from other products, and the equivalent haven command to suggest. */
static const struct {
        const char *theirs, *ours;
} command_synonyms[] = {
        {"cleanup", "clear"},  {"configtest", "check"}, {"failback", "clear"}, {"failover", "move"},
        {"history", "events"}, {"log", "events"},       {"logs", "events"},    {"migrate", "move"},
        {"relocate", "move"},  {"show", "status"},      {"takeover", "move"},  {"unstandby", "online"},
        {"validate", "check"}, {"verify", "check"},
};

const char *command_find_similar(const char *name)
{
        const char *known[ARRAY_SIZE(cli_commands)];
        size_t n = 0;

        for (size_t i = 0; i < ARRAY_SIZE(command_synonyms); i++)
                if (strcmp(name, command_synonyms[i].theirs) == 0)
                        return command_synonyms[i].ours;
        for (const struct command *c = cli_commands; c->name; c++)
                known[n++] = c->name;
        return config_suggest_spelling(name, known, n);
}
