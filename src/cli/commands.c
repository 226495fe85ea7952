#include "cli/cli.h"

#include "config/words.h"

#include <stddef.h>
#include <string.h>

#define BIT(option) (1U << (option))

const struct command commands[] = {
        {"status", "", 0, 0, BIT(OPTION_JSON) | BIT(OPTION_LINKS), "the cluster at a glance",
         "Shows which node leads, whether the cluster has a quorum, every node with its links, and\n"
         "every group with its node and since when it is there. Where something is wrong, it says\n"
         "why, and which command helps.\n"
         "\n"
         "  haven status             for people\n"
         "  haven status --links     which way each link works: who hears whom\n"
         "  haven status --json      for programs; the names of its members are stable\n",
         command_status},
        {"watch", "", 0, 0, 0, "the same, live",
         "Draws the status again whenever something changes. 'q' ends it. When the output is not a\n"
         "terminal, it prints one line for each change instead.\n"
         "\n"
         "  haven watch\n"
         "  haven watch | grep --line-buffered 'group web'\n",
         command_watch},
        {"events", "[GROUP|NODE]", 0, 1,
         BIT(OPTION_FOLLOW) | BIT(OPTION_JSON) | BIT(OPTION_COUNT) | BIT(OPTION_ALL),
         "what happened, when, and why",
         "Prints the last 20 events of this node, the oldest first; of these, if one is named, those\n"
         "that are about that group or node.\n"
         "\n"
         "  haven events web         the last 20 about the group web\n"
         "  haven events --all       of all nodes that can be reached, by their clocks; -n 200 at most\n"
         "  haven events -n 100      the last hundred\n"
         "  haven events -f          and all that follow\n"
         "  haven events -f --json   one JSON object a line\n",
         command_events},
        {"explain", "GROUP", 1, 1, 0, "why a group is where it is, or nowhere",
         "Shows how haven chose the node of a group: what speaks for and against each node.\n"
         "\n"
         "  haven explain web\n",
         command_explain},
        {"checks", "", 0, 0, BIT(OPTION_JSON) | BIT(OPTION_TRY), "every check with its state, and since when",
         "Lists the checks of all groups as this node knows them, then every service of every host\n"
         "that haven watches, and what people said about it. 'unknown' means that no check has had\n"
         "a result yet.\n"
         "\n"
         "  haven checks\n"
         "  haven checks --json\n"
         "  haven checks --try 'http { url = http://10.0.0.111/ }'   one look, now, without havend\n",
         command_checks},
        {"agents", "[AGENT|FILE]", 0, 1, BIT(OPTION_JSON) | BIT(OPTION_TRY) | BIT(OPTION_YES),
         "the resource agents of this machine, explained and tried",
         "Lists the agents that an ocf section may name, or explains one: what it does, its parameters,\n"
         "its times. With --try, an agent is started and stopped here, twice each, to see whether it does\n"
         "what a cluster relies on: SECTION is an ocf section, or the name of one in FILE\n"
         "(" CLI_CONFIG "). Needs no daemon.\n"
         "\n"
         "  haven agents\n"
         "  haven agents heartbeat:IPaddr2\n"
         "  haven agents --try data          the ocf data of the configuration\n"
         "  haven agents --try 'ocf web { agent = heartbeat:nginx }'\n",
         command_agents},
        {"files", "[DIRECTORY]", 0, 1,
         BIT(OPTION_JSON) | BIT(OPTION_FORCE) | BIT(OPTION_ACCEPT_LOSS) | BIT(OPTION_RECEIVER),
         "files of mirrors that are kept aside on this node",
         "Lists what was changed here while another node was the owner of a mirrored directory, and by\n"
         "a former owner that nobody heard any more: it is never thrown away. Of a disk that DRBD copies\n"
         "it is a snapshot, where LVM is below. With an option, it says what only a person can know of a\n"
         "directory.\n"
         "\n"
         "  haven files\n"
         "  haven files --accept-loss /srv/www   the newest files are lost: go on with those of this node\n"
         "  haven files --force /srv/www         this is a new disk: fill it again\n"
         "  haven files --receiver web3          for /etc/haven/mirror.conf on web3, which is no node\n",
         command_files},
        {"active", "GROUP", 1, 1, 0, "does the group run on this node? (exit status)",
         "Exit status 0: yes. 1: no. 3: no, for havend does not run here. Prints nothing, asks nobody and\n"
         "answers at once: for timers, scripts and units of systemd.\n"
         "\n"
         "  haven active shop && /usr/local/bin/send-invoices\n"
         "  ExecCondition=haven active shop          in a unit\n",
         command_active},
        {"run", "GROUP COMMAND...", 2, 1024, BIT(OPTION_WAIT) | BIT(OPTION_GRACE),
         "run a command only while the group runs here",
         "Runs COMMAND if the group runs on this node. When the group is to leave, COMMAND gets SIGTERM, and\n"
         "the group waits until it has ended; when this node loses its right to the group, COMMAND is killed\n"
         "before another node may have it. Its environment has HAVEN_GROUP and HAVEN_TOKEN, a number that is\n"
         "higher with each owner. Exit status: that of COMMAND; 124 the group has left; 125 not run: the\n"
         "group is not here. For root.\n"
         "\n"
         "  haven run shop -- /usr/local/bin/send-invoices --all\n"
         "  haven run --wait shop -- runuser -u www-data -- php worker.php\n",
         command_run},
        {"lock", "NAME COMMAND...", 2, 1024, BIT(OPTION_WAIT_FOR) | BIT(OPTION_GRACE),
         "run a command that runs once in the whole cluster",
         "Takes the lock NAME, runs COMMAND, and gives the lock back when COMMAND has ended. Nothing about NAME\n"
         "stands in a file: who asks first has it, on whichever node. If another has it, COMMAND is not run, or\n"
         "--wait waits for it. When this node loses its right to the lock, COMMAND is killed before another may\n"
         "have it. Its environment has HAVEN_LOCK and HAVEN_TOKEN, a number that is higher with each holder.\n"
         "Exit status: that of COMMAND; 124 the lock was lost; 125 not run.\n"
         "\n"
         "  haven lock nightly -- /usr/local/bin/report --mail\n"
         "  haven lock --wait 300 schema -- ./migrate\n",
         command_lock},
        {"unlock", "NAME", 1, 1, 0, "take a lock away from whoever has it",
         "The program that has the lock NAME is told to end, and killed if it does not; then the next who waits\n"
         "gets it. For locks that hang: who ends gives its lock back by itself.\n"
         "\n"
         "  haven unlock nightly\n",
         command_group_order},
        {"ack", "WHAT [TEXT]", 1, 2, 0, "say that somebody takes care of a failure",
         "WHAT is a watch, WATCH:SERVICE, WATCH:SERVICE@HOST or @HOST. haven sends no more alerts\n"
         "about its failures until they are over. Whoever got an alert is told who takes care of\n"
         "it.\n"
         "\n"
         "  haven ack web:http@10.1.0.11 \"new disk is on its way\"\n",
         command_ack},
        {"silence", "DURATION WHAT... [TEXT]", 2, 17, 0, "send no alerts for a while",
         "For planned work: haven sends no alerts about WHAT for that time. If it still fails\n"
         "afterwards, they are sent then. A last argument with a blank in it is the reason. 'haven\n"
         "enable WHAT' ends it.\n"
         "\n"
         "  haven silence 2h web db:sql \"moving the rack\"\n",
         command_silence},
        {"disable", "WHAT [TEXT]", 1, 2, 0, "send no alerts until 'haven enable'",
         "Like 'haven silence', but without an end.\n"
         "\n"
         "  haven disable @10.1.0.11\n",
         command_ack},
        {"enable", "WHAT", 1, 1, 0, "send alerts again",
         "Ends what 'haven disable', 'silence' or 'ack' said about WHAT.\n"
         "\n"
         "  haven enable @10.1.0.11\n",
         command_ack},
        {"lvs", "", 0, 0, BIT(OPTION_JSON),
         "the directors' tables: which servers work, and why others do not",
         "Shows each virtual service of this node's directors, its servers with their weights,\n"
         "connections and checks, and where the kernel's table differs from what the directors\n"
         "want.\n"
         "\n"
         "  haven lvs                for people\n"
         "  haven lvs --json         for programs; the names of its members are stable\n",
         command_lvs},
        {"drain", "SERVER", 1, 1, 0, "give a real server no new connections",
         "Sets the server's weight to 0 in all directors of this node: connections that it has go\n"
         "on, new ones go to other servers. 'haven lvs' shows how many are left.\n"
         "\n"
         "  haven drain 10.0.0.11         the machine\n"
         "  haven drain 10.0.0.11:80      one of its services\n"
         "  haven undrain 10.0.0.11       ends it\n",
         command_drain},
        {"undrain", "SERVER", 1, 1, 0, "give a drained server connections again",
         "Ends 'haven drain'.\n"
         "\n"
         "  haven undrain 10.0.0.11\n",
         command_drain},
        {"move", "GROUP [NODE]", 1, 3, BIT(OPTION_NO_WAIT) | BIT(OPTION_ACCEPT_LOSS),
         "move a group, to NODE or to the next best",
         "Moves the group, and the groups that go with it, with as little interruption as they\n"
         "allow. Waits until it has started there, or says why it will not. The group stays there\n"
         "until its next failure or until 'haven clear GROUP'.\n"
         "\n"
         "  haven move web           wherever it would go if its owner failed\n"
         "  haven move web beta\n"
         "  haven move shop-db beta --accept-loss\n"
         "                           the newest writes are on nodes that will not come back\n",
         command_move},
        {"drill", "GROUP", 1, 1, BIT(OPTION_PORT), "try a failover, and measure it",
         "Makes the group fail on purpose on this node, which must be the one that runs it, measures how long\n"
         "clients have no answer until another node serves it, and brings it back. 'haven status' shows\n"
         "when that was last tried, and with which result. Refused while no other node may take the group,\n"
         "during maintenance, and within 10 s after the group has moved. Alerts go out as for a failure.\n"
         "\n"
         "  haven drill web\n"
         "  haven drill web --port 80\n",
         command_drill},
        {"stop", "GROUP", 1, 1, 0, "stop a group everywhere, until started again",
         "Stops the group and keeps it stopped, over reboots too.\n"
         "\n"
         "  haven stop web\n"
         "  haven start web          lets it run again\n",
         command_group_order},
        {"start", "GROUP", 1, 1, 0, "let a stopped group run again",
         "Ends what 'haven stop' began: the group is started where it belongs.\n"
         "\n"
         "  haven start web\n",
         command_group_order},
        {"clear", "GROUP", 1, 1, 0, "forget where a group has failed or was moved to",
         "For when the cause of a failure is mended: the group may run again on the nodes where it\n"
         "has failed. It forgets 'haven move', too, so the group may go back at once to the node\n"
         "that it prefers.\n"
         "\n"
         "  haven clear web\n",
         command_group_order},
        {"standby", "NODE [for DURATION]", 1, 3, 0, "empty a node and keep it empty",
         "Moves all groups off the node and lets none start there. The node still votes. With a\n"
         "duration it comes back by itself.\n"
         "\n"
         "  haven standby beta\n"
         "  haven standby beta for 2h\n"
         "  haven online beta        ends it\n",
         command_node_order},
        {"online", "NODE", 1, 1, 0, "let a standby node run groups again",
         "Ends 'haven standby'.\n"
         "\n"
         "  haven online beta\n",
         command_node_order},
        {"fence", "NODE", 1, 1, BIT(OPTION_YES), "switch a node's power off, and make sure",
         "The leader switches the node's power off through its fence devices, and asks them until\n"
         "they confirm it. What ran there then starts on other nodes.\n"
         "\n"
         "  haven fence beta\n"
         "  haven fence beta --yes   without being asked\n",
         command_fence},
        {"confirm-off", "NODE", 1, 1, BIT(OPTION_YES), "tell haven that a node is off, after you have looked",
         "For a node that is silent and that haven cannot switch off. Its groups may then start on\n"
         "other nodes. If the node still runs, this may destroy data: pull its plug first. An\n"
         "event records who said so.\n"
         "\n"
         "  haven confirm-off beta\n",
         command_confirm_off},
        {"maintenance", "on|off [DURATION] [TEXT]", 1, 100, 0, "start, stop and move nothing, on all nodes",
         "While maintenance is on, haven starts, stops and moves nothing, whatever happens; the\n"
         "nodes go on watching. With a duration it ends by itself. 'haven status' shows everybody\n"
         "the text, and who ordered it.\n"
         "\n"
         "  haven maintenance on 2h \"new kernel\"\n"
         "  haven maintenance off\n",
         command_maintenance},
        {"reload", "", 0, 0, BIT(OPTION_CONFIRM), "read the configuration again",
         "Checks the file as 'haven check' does, and uses it only if it has no mistakes. What has\n"
         "not changed in it goes on untouched. With --confirm, havend goes back to the old one\n"
         "unless 'haven confirm' comes in time.\n"
         "\n"
         "  haven check && haven reload\n"
         "  haven reload --confirm 60s\n",
         command_reload},
        {"confirm", "", 0, 0, 0, "keep the configuration of 'reload --confirm'",
         "Says that the new configuration is good, so that havend does not go back to the old one.\n"
         "\n"
         "  haven reload --confirm 60s\n"
         "  haven confirm\n",
         command_confirm},
        {"restart", "", 0, 0, 0, "replace the running havend, and move nothing",
         "Replaces this node's havend by the installed one. Its groups go on running and nothing\n"
         "moves: this is how to upgrade a cluster, node by node. The new havend is tried first; if\n"
         "it cannot go on from here, nothing is changed. ('systemctl restart' stops havend, which\n"
         "moves its groups first.)\n"
         "\n"
         "  haven restart\n",
         command_restart},
        {"check", "[FILE]", 0, 1,
         BIT(OPTION_PRINT) | BIT(OPTION_SECRETS) | BIT(OPTION_RUNNING) | BIT(OPTION_NODE),
         "is the configuration right?",
         "Reads FILE (" CLI_CONFIG
         ") and reports every mistake as FILE:LINE: what is wrong, and what would be\n"
         "right. Needs no daemon.\n"
         "\n"
         "  haven check new.conf\n"
         "  haven check - < new.conf       standard input\n"
         "  haven check --print new.conf   in full, with every default, and *** for each password\n"
         "  haven check --print --secrets  with the passwords: a file that can be read back\n"
         "  haven check --against-running  has this machine what haven would give it? Before haven\n"
         "                                 takes over from keepalived, for one\n",
         command_check},
        {"prove", "[FILE]", 0, 1, BIT(OPTION_JSON), "where everything goes when nodes fail",
         "Works out what happens when any one node fails, and any two, one after the other: which\n"
         "node then runs each group, what that node carries, what haven would stop, and why. Exit\n"
         "status 1 if the failure of a single node leaves a group without one. Needs no daemon.\n"
         "\n"
         "  haven prove new.conf\n"
         "  haven prove --json\n",
         command_prove},
        {"import", "PROGRAM [FILE...]", 1, 1024, BIT(OPTION_OUTPUT),
         "a haven.conf from another program's files",
         "Reads what another program runs by, and prints a haven.conf that does the same. What becomes\n"
         "something else, what is not carried over, and what is left to write, is told on standard error,\n"
         "each with its file and line. Exit status 1: something is left to write. Needs no daemon.\n"
         "\n"
         "  haven import keepalived web1=/etc/keepalived/keepalived.conf web2=web2.conf -o haven.conf\n"
         "  haven import heartbeat /etc/ha.d\n"
         "  haven import mon /etc/mon/mon.cf\n"
         "  haven import ldirectord /etc/ha.d/ldirectord.cf\n"
         "  haven import pacemaker /var/lib/pacemaker/cib/cib.xml\n",
         command_import},
        {"firewall", "[FILE]", 0, 1, BIT(OPTION_NODE) | BIT(OPTION_REMOVE),
         "an nftables ruleset for the heartbeat",
         "Prints rules that let only the cluster's nodes reach the heartbeat on this node's link addresses, and\n"
         "ping them. They live in a table of their own, 'inet haven', which is replaced as a whole; no other\n"
         "traffic is touched. Another table that drops this traffic must be opened by its owner. Needs no\n"
         "daemon.\n"
         "\n"
         "  haven firewall | nft -f -\n"
         "  haven firewall -n beta new.conf\n"
         "  haven firewall --remove | nft -f -\n",
         command_firewall},
        {"keygen", "[FILE]", 0, 1, BIT(OPTION_ROTATE), "make the cluster's key",
         "Writes a new random key to FILE (" CLI_KEY
         "), readable by root alone. A key that is there is never\n"
         "overwritten. Every node needs the same one. Needs no daemon.\n"
         "With --rotate it changes the key while all runs, in three steps. After each, copy the file to\n"
         "every node and type 'haven reload' there, in any order, today or tomorrow.\n"
         "\n"
         "  haven keygen\n"
         "  haven keygen --rotate\n"
         "  scp -p /etc/haven/key beta:/etc/haven/key\n",
         command_keygen},
        {"password", "NAME", 1, 1, 0, "let somebody log in to the page",
         "Asks for a password, twice, or reads it from its input, and prints a line for the file that 'users'\n"
         "in the web section of the configuration names. Of two lines for one name the last holds. havend\n"
         "reads the file again by itself. Needs no daemon.\n"
         "\n"
         "  haven password anna >>/etc/haven/web-users\n",
         command_password},
        {"init", "", 0, 0, BIT(OPTION_NODE) | BIT(OPTION_STATE_DIR) | BIT(OPTION_FORCE),
         "make this machine a node that may vote",
         "Creates the node's memory in the state directory. Run it once, before havend first\n"
         "starts there: a node without it cannot vote until the other nodes have readmitted it.\n"
         "Needs no daemon.\n"
         "\n"
         "  haven init\n"
         "  haven init -n beta --state-dir /var/lib/haven\n",
         command_init},
        {"invite", "[NODE [ADDRESS...]]", 0, 1 + LINKS_MAX, BIT(OPTION_NODE) | BIT(OPTION_WITHIN),
         "let a new server join the cluster",
         "Prints one line to type on the new server, 'haven join ADDRESS WORD', and waits for it. The word\n"
         "is good once, within 10 minutes: the new server gets the configuration and the key. A NODE that\n"
         "the configuration lacks is written into it, with its ADDRESS, once it has joined. Needs no\n"
         "daemon.\n"
         "\n"
         "  haven invite                     whoever the configuration names, and is not here yet\n"
         "  haven invite web2 192.168.0.2    a server more\n",
         command_invite},
        {"join", "ADDRESS [WORD]", 1, 2, 0, "make this server a node of a cluster",
         "Fetches the configuration and the key from the server on which 'haven invite' waits, and checks\n"
         "them. What was here before is kept as FILE.before-join. Without WORD it is read from standard\n"
         "input.\n"
         "\n"
         "  haven join 192.168.0.1 k3mw9q-7xh4dn-2ytrcp\n",
         command_join_cluster},
        {"disk", "init|show|measure|clear DEVICE [NUMBER]", 2, 3,
         BIT(OPTION_CONFIG) | BIT(OPTION_FORCE) | BIT(OPTION_JSON) | BIT(OPTION_NODES),
         "prepare the disk arbiter's device, or look at it",
         "'init' makes DEVICE (a shared block device, or a file on a shared file system) the area of this\n"
         "cluster's disk arbiter: once, on one node. It refuses what is mounted, what looks like a file system\n"
         "or a partition table and the area of a cluster, and says what it found; --force destroys all but the\n"
         "first. 'show' prints what each node has written there. 'measure' writes and reads there as the "
         "arbiter does,\n"
         "beside it if need be, and says whether the configuration leaves the time for that. 'clear'\n"
         "takes back the poison pills that wait there for the node of that number. None needs a daemon.\n"
         "\n"
         "  haven disk init /dev/disk/by-id/wwn-0x5000c500a1b2c3d4 -c haven.conf\n"
         "  haven disk show /dev/disk/by-id/wwn-0x5000c500a1b2c3d4 --json\n",
         command_disk},
        {"version", "", 0, 0, 0, "the release: installed, and running",
         "Prints the release of this program, then that of the havend that runs here. They differ between the\n"
         "installation of a release and 'haven restart'.\n"
         "\n"
         "  haven version\n",
         command_version},
        {"help", "[COMMAND]", 0, 1, 0, "this list, or more on one command",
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
        {"cleanup", "clear"},    {"configtest", "check"}, {"failback", "clear"},  {"failover", "move"},
        {"history", "events"},   {"log", "events"},       {"logs", "events"},     {"migrate", "move"},
        {"relocate", "move"},    {"show", "status"},      {"switchover", "move"}, {"takeover", "move"},
        {"unstandby", "online"}, {"validate", "check"},   {"verify", "check"},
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
