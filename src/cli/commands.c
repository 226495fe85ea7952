#include "cli/cli.h"

#include "config/words.h"

#include <stddef.h>
#include <string.h>

#define BIT(option) (1U << (option))

const struct command commands[] = {
        {"status", "", 0, 0, BIT(OPTION_JSON) | BIT(OPTION_LINKS), "show the state of the cluster",
         "Shows the leader, the quorum, each node with its links, and each group with its node and\n"
         "the time since its last change. For each problem, it shows the cause and what to do.\n\n"
         "  haven status\n"
         "  haven status --links     the state of each link in both directions\n"
         "  haven status --json      for scripts; the JSON keys are stable\n",
         command_status},
        {"watch", "", 0, 0, 0, "show the status and update it continuously",
         "Redraws the status whenever something changes. Press 'q' to quit. If the output is not a\n"
         "terminal, prints one line for each change instead.\n\n"
         "  haven watch\n"
         "  haven watch | grep --line-buffered 'group web'\n",
         command_watch},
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
         "Lists the health checks of all groups, the monitored services of other hosts, and any\n"
         "acknowledgments and silences. The state 'unknown' means that a check has no result yet.\n"
         "With --try, runs one check immediately; this does not require havend.\n\n"
         "  haven checks\n"
         "  haven checks --json\n"
         "  haven checks --try 'http { url = http://10.0.0.111/ }'\n",
         command_checks},
        {"agents", "[AGENT|FILE]", 0, 1, BIT(OPTION_JSON) | BIT(OPTION_TRY) | BIT(OPTION_YES),
         "list, describe or test OCF resource agents",
         "Lists the installed OCF resource agents, or describes one with its parameters and timeouts.\n"
         "With --try, tests an agent by starting and stopping its resource twice on this machine.\n"
         "SECTION is an ocf section, or the name of one in FILE (default: " CLI_CONFIG ").\n"
         "Does not require havend.\n\n"
         "  haven agents\n"
         "  haven agents heartbeat:IPaddr2\n"
         "  haven agents --try data          test the section 'ocf data' of the configuration\n"
         "  haven agents --try 'ocf web { agent = heartbeat:nginx }'\n",
         command_agents},
        {"files", "[DIRECTORY]", 0, 1,
         BIT(OPTION_JSON) | BIT(OPTION_FORCE) | BIT(OPTION_ACCEPT_LOSS) | BIT(OPTION_RECEIVER),
         "list quarantined files of mirrored directories",
         "Lists the quarantined files on this node. A file is quarantined if it was changed here while\n"
         "another node was active, or if this node failed before it had replicated the change. haven\n"
         "never deletes these files. For DRBD on LVM, lists the snapshots that hold such changes.\n\n"
         "  haven files\n"
         "  haven files --accept-loss /srv/www   continue with this node's files; newer ones are lost\n"
         "  haven files --force /srv/www         the disk was replaced: copy the files to it again\n"
         "  haven files --receiver web3          print /etc/haven/mirror.conf for the non-member web3\n",
         command_files},
        {"active", "GROUP", 1, 1, 0, "test whether a group runs on this node",
         "Exits with status 0 if the group runs on this node, 1 if it does not, and 3 if havend is not\n"
         "running. Prints nothing and returns immediately. Intended for scripts and systemd units.\n\n"
         "  haven active shop && /usr/local/bin/send-invoices\n"
         "  ExecCondition=haven active shop          in a systemd unit\n",
         command_active},
        {"run", "GROUP COMMAND...", 2, 1024, BIT(OPTION_WAIT) | BIT(OPTION_GRACE),
         "run a command only while a group runs on this node",
         "Runs COMMAND if the group runs on this node. Before the group moves, COMMAND receives SIGTERM,\n"
         "and the move waits until COMMAND has exited. If this node loses its lease, COMMAND is killed before\n"
         "another node can start the group. The environment contains HAVEN_GROUP and HAVEN_TOKEN, a fencing\n"
         "token that increases with each new owner. Requires root.\n\n"
         "Exit status: that of COMMAND; 124 if the group left this node; 125 if COMMAND was not run.\n\n"
         "  haven run shop -- /usr/local/bin/send-invoices --all\n"
         "  haven run --wait shop -- runuser -u www-data -- php worker.php\n",
         command_run},
        {"lock", "NAME COMMAND...", 2, 1024, BIT(OPTION_WAIT_FOR) | BIT(OPTION_GRACE),
         "run a command while holding a cluster-wide lock",
         "Acquires the lock NAME, runs COMMAND, and releases the lock when COMMAND exits. Locks need no\n"
         "configuration. If the lock is already held, COMMAND is not run, unless --wait is given. If this\n"
         "node loses its lease, COMMAND is killed before another node can acquire the lock. The environment\n"
         "contains HAVEN_LOCK and HAVEN_TOKEN, a fencing token that increases with each new holder.\n\n"
         "Exit status: that of COMMAND; 124 if the lock was lost; 125 if COMMAND was not run.\n\n"
         "  haven lock nightly -- /usr/local/bin/report --mail\n"
         "  haven lock --wait 300 schema -- ./migrate\n",
         command_lock},
        {"unlock", "NAME", 1, 1, 0, "force the release of a lock",
         "Terminates the program that holds the lock NAME, and kills it if it does not exit. The next\n"
         "waiting program then acquires the lock. Use this only if the holder hangs: a lock is released\n"
         "automatically when its holder exits.\n\n"
         "  haven unlock nightly\n",
         command_group_order},
        {"ack", "WHAT [TEXT]", 1, 2, 0, "acknowledge a failure and stop its alerts",
         "Stops further alerts about a failure until the service recovers. Recipients of earlier alerts\n"
         "are notified of the acknowledgment. WHAT is WATCH, WATCH:SERVICE, WATCH:SERVICE@HOST or @HOST.\n\n"
         "  haven ack web:http@10.1.0.11 \"new disk is on its way\"\n",
         command_ack},
        {"silence", "DURATION WHAT... [TEXT]", 2, 17, 0, "suppress alerts for a limited time",
         "Suppresses alerts about WHAT for DURATION, for example during planned work. A failure that\n"
         "persists afterwards is then reported. A last argument that contains a space is recorded as\n"
         "the reason. 'haven enable WHAT' ends the silence early.\n\n"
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
        {"lvs", "", 0, 0, BIT(OPTION_JSON), "show the state of the load balancers",
         "Shows each virtual service of the directors (load balancers) on this node, with the weights,\n"
         "connections and health checks of its real servers. Also shows where the kernel's table differs\n"
         "from the intended state.\n\n"
         "  haven lvs\n"
         "  haven lvs --json         for scripts; the JSON keys are stable\n",
         command_lvs},
        {"drain", "SERVER", 1, 1, 0, "stop sending new connections to a real server",
         "Sets the weight of the server to 0 in all directors of this node. Established connections\n"
         "continue, and new ones go to other servers. 'haven lvs' shows how many remain.\n\n"
         "  haven drain 10.0.0.11         all services of the server\n"
         "  haven drain 10.0.0.11:80      one service\n"
         "  haven undrain 10.0.0.11       put the server back into service\n",
         command_drain},
        {"undrain", "SERVER", 1, 1, 0, "put a drained server back into service",
         "Cancels 'haven drain'.\n\n  haven undrain 10.0.0.11\n", command_drain},
        {"move", "GROUP [NODE]", 1, 3, BIT(OPTION_NO_WAIT) | BIT(OPTION_ACCEPT_LOSS),
         "move a group to another node (switchover)",
         "Moves the group, and the groups that must run with it, to NODE. Waits until the group has\n"
         "started there, or reports why it cannot start. The group stays there until its next failure\n"
         "or until 'haven clear GROUP'. 'haven switchover' is another name for this command.\n\n"
         "  haven move web           move to the node that the group would fail over to\n"
         "  haven move web beta\n"
         "  haven move shop-db beta --accept-loss\n"
         "                           promote beta even if the latest writes are then lost\n",
         command_move},
        {"switchover", "GROUP [NODE]", 1, 3, BIT(OPTION_NO_WAIT) | BIT(OPTION_ACCEPT_LOSS),
         "another name for 'move'",
         "Moves the group to NODE, exactly as 'haven move' does. See 'haven move --help'.\n\n"
         "  haven switchover shop-db beta\n",
         command_move},
        {"drill", "GROUP", 1, 1, BIT(OPTION_PORT), "test a failover and measure the outage",
         "Simulates a failure of the group on this node, which must be its active node. Measures how long\n"
         "clients get no response until another node serves the group, then moves the group back. Alerts\n"
         "are sent as for a real failure, and 'haven status' shows the result of the last drill. A drill is\n"
         "refused if no other node is eligible, in maintenance mode, and within 10 s after a move.\n\n"
         "  haven drill web\n"
         "  haven drill web --port 80\n",
         command_drill},
        {"stop", "GROUP", 1, 1, 0, "stop a group and keep it stopped",
         "Stops the group and keeps it stopped, even across reboots, until 'haven start'.\n\n"
         "  haven stop web\n"
         "  haven start web\n",
         command_group_order},
        {"start", "GROUP", 1, 1, 0, "start a stopped group",
         "Cancels 'haven stop'. The group starts on the best eligible node.\n\n"
         "  haven start web\n",
         command_group_order},
        {"clear", "GROUP", 1, 1, 0, "clear the failures and move requests of a group",
         "Allows the group to run again on the nodes on which it has failed. Use it after you have fixed\n"
         "the cause. It also cancels 'haven move', so the group may return to its preferred node\n"
         "immediately.\n\n"
         "  haven clear web\n",
         command_group_order},
        {"standby", "NODE [for DURATION]", 1, 3, 0, "move all groups off a node and keep them off",
         "Moves all groups off the node and prevents groups from starting there. The node continues to\n"
         "vote. With a duration, standby ends automatically.\n\n"
         "  haven standby beta\n"
         "  haven standby beta for 2h\n"
         "  haven online beta        end standby\n",
         command_node_order},
        {"online", "NODE", 1, 1, 0, "allow a standby node to run groups again",
         "Cancels 'haven standby'.\n\n  haven online beta\n", command_node_order},
        {"fence", "NODE", 1, 1, BIT(OPTION_YES), "power off a node through its fence device",
         "The leader powers off the node through its fence devices and waits until they confirm it.\n"
         "The groups of that node then start on other nodes.\n\n"
         "  haven fence beta\n"
         "  haven fence beta --yes   do not ask for confirmation\n",
         command_fence},
        {"confirm-off", "NODE", 1, 1, BIT(OPTION_YES), "confirm manually that a node is powered off",
         "Use this for an unreachable node that haven cannot fence. Its groups can then start on other\n"
         "nodes. If the node is still running, data may be corrupted, so disconnect its power first.\n"
         "An event records who gave the confirmation.\n\n"
         "  haven confirm-off beta\n",
         command_confirm_off},
        {"maintenance", "on|off [DURATION] [TEXT]", 1, 100, 0, "turn cluster-wide maintenance mode on or off",
         "In maintenance mode, haven does not start, stop or move anything, even after a failure.\n"
         "The exceptions are a node that stops havend and one that loses its lease; see haven(8).\n"
         "Monitoring continues. With a duration, maintenance mode ends automatically. 'haven status'\n"
         "shows TEXT and the user who turned it on.\n\n"
         "  haven maintenance on 2h \"new kernel\"\n"
         "  haven maintenance off\n",
         command_maintenance},
        {"reload", "", 0, 0, BIT(OPTION_CONFIRM), "reload the configuration on this node",
         "Validates the configuration file as 'haven check' does, and applies it only if it has no errors.\n"
         "Unchanged resources keep running. With --confirm, havend reverts to the previous configuration\n"
         "unless you run 'haven confirm' in time.\n\n"
         "  haven check && haven reload\n"
         "  haven reload --confirm 60s\n",
         command_reload},
        {"confirm", "", 0, 0, 0, "keep the configuration after 'reload --confirm'",
         "Confirms the new configuration, so that havend does not revert to the previous one.\n\n"
         "  haven reload --confirm 60s\n"
         "  haven confirm\n",
         command_confirm},
        {"restart", "", 0, 0, 0, "restart havend without interrupting its groups",
         "Replaces the running havend with the installed one while its groups keep running. Use it on each\n"
         "node in turn to upgrade a cluster. The new havend is tested first; if that test fails, nothing\n"
         "changes. In contrast, 'systemctl restart havend' moves the groups to other nodes first.\n\n"
         "  haven restart\n",
         command_restart},
        {"check", "[FILE]", 0, 1,
         BIT(OPTION_PRINT) | BIT(OPTION_SECRETS) | BIT(OPTION_RUNNING) | BIT(OPTION_NODE),
         "validate a configuration file",
         "Reads FILE (default: " CLI_CONFIG ") and reports each error with its file and line.\n"
         "If the file is valid, summarizes how the cluster will behave. Does not require havend.\n\n"
         "  haven check new.conf\n"
         "  haven check - < new.conf       read standard input\n"
         "  haven check --print new.conf   print all settings and defaults, with *** for passwords\n"
         "  haven check --print --secrets  include the passwords, so that the output can be loaded\n"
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
        {"firewall", "[FILE]", 0, 1, BIT(OPTION_NODE) | BIT(OPTION_REMOVE),
         "print nftables rules that protect cluster traffic",
         "Prints rules that allow only cluster nodes to send heartbeats and pings to the link addresses of\n"
         "this node. The rules replace the table 'inet haven' and affect no other traffic. If another table\n"
         "drops cluster traffic, you must allow it there as well. Does not require havend.\n\n"
         "  haven firewall | nft -f -\n"
         "  haven firewall -n beta new.conf\n"
         "  haven firewall --remove | nft -f -\n",
         command_firewall},
        {"keygen", "[FILE]", 0, 1, BIT(OPTION_ROTATE), "generate or rotate the cluster key",
         "Writes a new random key to FILE (default: " CLI_KEY "), readable only by root.\n"
         "An existing key is never overwritten. All nodes need the same key. Does not require havend.\n\n"
         "With --rotate, replaces the key of a running cluster in three steps. After each step, copy the\n"
         "file to every node and run 'haven reload' there, in any order and without a time limit.\n\n"
         "  haven keygen\n"
         "  haven keygen --rotate\n"
         "  scp -p /etc/haven/key beta:/etc/haven/key\n",
         command_keygen},
        {"password", "NAME", 1, 1, 0, "create a login for the dashboard",
         "Prompts for a password, or reads it from standard input, and prints an entry for the file named\n"
         "by 'users' in the web section. If a name occurs twice in that file, the last entry applies. havend\n"
         "reloads the file automatically. Does not require havend.\n\n"
         "  haven password anna >>/etc/haven/web-users\n",
         command_password},
        {"init", "", 0, 0, BIT(OPTION_NODE) | BIT(OPTION_STATE_DIR) | BIT(OPTION_FORCE),
         "create the persistent state of a new node",
         "Creates the persistent state of this node. Run it once, before havend starts for the first time.\n"
         "A node without persistent state cannot vote until the other nodes have readmitted it.\n"
         "Does not require havend.\n\n"
         "  haven init\n"
         "  haven init -n beta --state-dir /var/lib/haven\n",
         command_init},
        {"invite", "[NODE [ADDRESS...]]", 0, 1 + LINKS_MAX, BIT(OPTION_NODE) | BIT(OPTION_WITHIN),
         "invite a new server to join the cluster",
         "Prints a 'haven join' command to run on the new server, and waits for that server. The command\n"
         "contains a one-time token that is valid for 10 minutes. The new server receives the configuration\n"
         "and the cluster key. If NODE is not in the configuration yet, it is added with its ADDRESS after\n"
         "the new server has joined. Does not require havend.\n"
         "\n"
         "  haven invite                     any configured node that has not joined yet\n"
         "  haven invite web2 192.168.0.2    an additional node\n",
         command_invite},
        {"join", "ADDRESS [WORD]", 1, 2, 0, "join a cluster after 'haven invite'",
         "Fetches the configuration and the cluster key from the server on which 'haven invite' is waiting,\n"
         "and validates them. Existing files are kept as FILE.before-join. WORD is the one-time token; if it\n"
         "is omitted, it is read from standard input.\n\n"
         "  haven join 192.168.0.1 k3mw9q-7xh4dn-2ytrcp\n",
         command_join_cluster},
        {"disk", "init|show|measure|clear DEVICE [NUMBER]", 2, 3,
         BIT(OPTION_CONFIG) | BIT(OPTION_FORCE) | BIT(OPTION_JSON) | BIT(OPTION_NODES),
         "initialize, inspect or test an arbiter disk",
         "DEVICE is a shared block device, or a file on a shared file system. Does not require havend.\n\n"
         "  init      Initializes DEVICE as the arbiter disk. Run it once, on one node. A device that is\n"
         "            mounted or contains data is refused; --force overwrites it unless it is mounted.\n"
         "  show      Prints the records that each node has written.\n"
         "  measure   Measures the write and read latency, and compares it with the configured timeouts.\n"
         "            This is safe while the cluster is running.\n"
         "  clear     Removes the pending poison pills for node NUMBER.\n\n"
         "  haven disk init /dev/disk/by-id/wwn-0x5000c500a1b2c3d4 -c haven.conf\n"
         "  haven disk show /dev/disk/by-id/wwn-0x5000c500a1b2c3d4 --json\n",
         command_disk},
        {"version", "", 0, 0, 0, "show the installed and the running version",
         "Prints the version of this program and that of the running havend. They differ after an upgrade,\n"
         "until you run 'haven restart'.\n\n"
         "  haven version\n",
         command_version},
        {"help", "[COMMAND]", 0, 1, 0, "list the commands, or show help for one",
         "The same as --help.\n"
         "\n"
         "  haven help move\n",
         command_help},
        {NULL},
};

const struct command *command_find(const char *name)
{
        for (const struct command *c = commands; c->name; c++)
                if (strcmp(c->name, name) == 0)
                        return c;
        return NULL;
}

/* What other programs call it. */
static const struct {
        const char *theirs, *ours;
} elsewhere[] = {
        {"cleanup", "clear"},  {"configtest", "check"}, {"failback", "clear"}, {"failover", "move"},
        {"history", "events"}, {"log", "events"},       {"logs", "events"},    {"migrate", "move"},
        {"relocate", "move"},  {"show", "status"},      {"takeover", "move"},  {"unstandby", "online"},
        {"validate", "check"}, {"verify", "check"},
};

const char *command_nearest(const char *name)
{
        const char *known[sizeof(commands) / sizeof(commands[0])];
        size_t n = 0;

        for (size_t i = 0; i < sizeof(elsewhere) / sizeof(elsewhere[0]); i++)
                if (strcmp(name, elsewhere[i].theirs) == 0)
                        return elsewhere[i].ours;
        for (const struct command *c = commands; c->name; c++)
                known[n++] = c->name;
        return nearest(name, known, n);
}
