/* `haven check`: validates a configuration file, and explains in plain text what it means, such as the quorum
 * and the failover behavior. The files in check/ inspect this machine. This file also loads the configuration
 * for other commands (offline.h). */
#include "tools/cli/agents/agents.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/duration.h"
#include "base/text.h"
#include "cluster/timing/delay_stats.h"
#include "cluster/timing/restart_cost.h"
#include "config/parser/source_file.h"
#include "config/parser/syntax_tree.h"
#include "config/resource/freeze.h"
#include "config/resource/replicas.h"
#include "state/paths.h"
#include "tools/cli/check/state.h"
#include "tools/cli/offline.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* --- File systems on shared disks --- */

#define HAVEN_MOUNT_TIMEOUT span_s(20) /* timeout for haven-mount, because a disk may hang */

static const char *describe_disk_protection(const struct config_resource *r)
{
        switch (r->filesystem.guard) {
        case DISK_GUARD_RESERVATION:
                return "protected by a SCSI reservation, which lets only the active node write to the disk";
        case DISK_GUARD_LEASE:
                return "haven mounts it on only one node at a time, and a heartbeat written to the disk shows whether another node is still using it";
        default:
                return "haven mounts it on only one node at a time, but nothing on the disk prevents another node from mounting it too";
        }
}

/* Prints haven-mount's description of the disk, if the disk is attached to this machine and this user may
 * read it. */
static void print_disk_description(const struct config_resource *r)
{
        char path[PATH_SIZE], device[300], output[512];

        if (access(r->filesystem.device, R_OK) == -1 || path_find_program("haven-mount", path) != 0)
                return;
        text_format(device, sizeof(device), "OCF_RESKEY_device=%s", r->filesystem.device);
        struct child_run run = {.argv = (char *[]){path, "describe", nullptr},
                                .env = (char *[]){device, "OCF_RESKEY_record=none", nullptr},
                                .limit = HAVEN_MOUNT_TIMEOUT,
                                .output = output,
                                .size = sizeof(output)};
        if (child_run(&run) == 0 && run.status == 0)
                printf("; %.*s", (int)strcspn(output, "\n"), output);
}

/* Prints how each file system of the group is protected against being mounted on two nodes at once, and which
 * protection its disk supports. */
static void cli_describe_filesystems(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++) {
                const struct config_resource *r = &g->resource[i];
                if (r->kind != RESOURCE_FILESYSTEM)
                        continue;
                if (config_replicated_resource(g)) {
                        printf("  filesystem %s: on drbd %s, which is replicated to each node\n", r->name,
                               config_replicated_resource(g)->name);
                        continue;
                }
                printf("  filesystem %s: %s", r->name, describe_disk_protection(r));
                fflush(stdout);
                print_disk_description(r);
                putchar('\n');
        }
}

/* --- The command --- */

const char *cli_default_config_path(void)
{
        const char *path = getenv("HAVEN_CONFIG");

        return path && path[0] ? path : CLI_DEFAULT_CONFIG;
}

static struct config *read_config_from_stdin(void)
{
        char why[SOURCE_REASON_SIZE];
        auto_free char *text = config_source_read_fd(STDIN_FILENO, why);
        struct config *c =
                text ? config_parse(text, "standard input", config_error_to_stderr, nullptr) : nullptr;

        if (!text)
                config_error_to_stderr(nullptr, "standard input", 0, why);
        return c;
}

struct config *cli_load_config_file(const char *path)
{
        if (path && strcmp(path, "-") == 0)
                return read_config_from_stdin();
        return config_load(path ? path : cli_default_config_path(), config_error_to_stderr, nullptr);
}

struct config *cli_load_config(const struct arguments *a)
{
        return cli_load_config_file(a->count ? a->positional[0] : nullptr);
}

static void on_trial_error(void *user, const char *file, int line, const char *text)
{
        fprintf(stderr, "haven: %s\n", text);
}

struct config *cli_parse_trial_group(const char *prefix, const char *section)
{
        auto_free char *text = config_xasprintf(
                "cluster try { } node here { address = 192.0.2.1 } group try { nodes = here %s%s }", prefix,
                section);

        return config_parse(text, "--try", on_trial_error, nullptr);
}

static void print_text_and_duration(const char *before, span s)
{
        char text[DURATION_TEXT_SIZE];

        printf("%s%s", before, duration_format(s, text));
}

/* Warns if the host name matches no node. This is not an error, because havend can be given the node name
 * with -n. */
static void warn_if_host_not_node(const struct config *c)
{
        char host[HOST_NAME_MAX + 1] = "";

        if (gethostname(host, sizeof(host) - 1) == 0 && config_find_node_by_hostname(c, host) < 0)
                printf("no node matches the host name %s; start havend with -n NODE on this machine, where NODE is a node name from the configuration\n",
                       host);
}

const char *cli_failover_condition_text(const struct config *c, const struct config_group *g,
                                        bool *ret_by_hand)
{
        bool weak = config_risks_split_brain(c);

        *ret_by_hand = false;
        if (g->policy.accept_split && weak)
                return "the group fails over immediately, and can run on both sides of a network "
                       "partition (split brain)";
        if (config_disks_fence_old_owner(c, g))
                return "the group fails over immediately, and a disk reservation blocks writes from the "
                       "failed node";
        if (config_can_fence_group(c, g))
                return "the group fails over after the node has been fenced";
        if (c->watchdog.present && !weak)
                return "the group fails over after the watchdog has reset the node";
        *ret_by_hand = true;
        return "the group is blocked until the node returns or you run 'haven confirm-off NODE'";
}

static void print_replica_restrictions(const struct config *c, const struct config_group *g,
                                       const struct config_resource *database)
{
        for (size_t i = 0; i < g->node_count; i++) {
                const char *node = c->node[g->node[i]].name;
                struct config_replica replica = config_replica_for_node(database, node);

                if (!replica.never_promote)
                        continue;
                printf("  the replica on %s is %s", node,
                       replica.asynchronous ? "asynchronous" : "synchronous");
                if (replica.delay.us)
                        print_text_and_duration(", delayed by ", replica.delay);
                printf(", and is never promoted automatically\n");
        }
        if (config_as_database(database)->synchronous_strict)
                printf("  synchronous-strict: if no synchronous replica is available, commits wait until one is\n");
}

/* Prints how a node failure affects a group with a replicated database. */
static void print_database_failover(const struct config *c, const struct config_group *g,
                                    const struct config_resource *copy)
{
        bool weak = config_risks_split_brain(c);

        printf("\n  %s %s, %s on each node: ", config_resource_type_name(copy->kind), copy->name,
               copy->kind == RESOURCE_VOLUME ? "a copy" : config_replicated_path(copy));
        if (g->node_count == 1) {
                printf("no replica; the database is unavailable while its node is down, and a disk "
                       "failure loses all data\n");
                return;
        }
        printf("no %s write is lost when a node fails",
               copy->kind == RESOURCE_VOLUME ? "synced" : "acknowledged");
        if (weak)
                printf(", unless a network partition lets both sides accept writes (split brain), which "
                       "loses the writes of one side");
        print_text_and_duration("; writes pause for about ", span_add(c->dead, c->heartbeat));
        printf(" if a replica fails, or until the failover is complete if the primary fails\n");
        print_replica_restrictions(c, g, copy);
}

/* Prints, for each mirrored directory of the group, the length of time whose file changes a failover can
 * lose. */
static void print_mirror_data_loss(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count && g->node_count > 1; i++) {
                if (g->resource[i].kind != RESOURCE_MIRROR)
                        continue;
                printf("  mirror %s: a switchover loses no changes", g->resource[i].name);
                print_text_and_duration("; a failover can lose the changes of the last ",
                                        g->resource[i].mirror.loss);
                printf(" (setting 'loss'); the group does not fail over to a replica that lags by more than that\n");
        }
}

/* Prints a sentence that explains the group's placement and failover settings. */
static void print_group_failover_policy(const struct config *c, const struct config_group *g)
{
        bool by_hand;

        printf("group %s: ", g->name);
        for (size_t i = 0, shown = 0; i < g->node_count; i++) {
                const char *node = c->node[g->node[i]].name;
                if (!config_replicated_resource(g) ||
                    !config_replica_for_node(config_replicated_resource(g), node).never_promote)
                        printf("%s%s", shown++ ? g->everywhere ? ", " : ", then " : "", node);
        }
        if (g->policy.initial_state != INITIAL_STARTED)
                printf("; starts out %s",
                       g->policy.initial_state == INITIAL_STOPPED ? "stopped" : "in maintenance");
        if (g->policy.instances) {
                printf("; runs on %d of these nodes at the same time\n", g->policy.instances);
                return;
        }
        if (g->everywhere) {
                printf("; runs on all of these nodes at the same time\n");
                return;
        }
        if (g->node_count > 1) {
                switch (g->policy.failback) {
                case FAILBACK_AUTO:
                        printf("; fails back automatically as soon as %s is healthy",
                               c->node[g->node[0]].name);
                        break;
                case FAILBACK_MANUAL: printf("; no automatic failback (use 'haven move %s')", g->name); break;
                case FAILBACK_AFTER:
                        printf("; fails back automatically when %s has been healthy for",
                               c->node[g->node[0]].name);
                        print_text_and_duration(" ", g->policy.failback_after);
                        break;
                }
        }
        if (config_replicated_resource(g)) {
                print_database_failover(c, g, config_replicated_resource(g));
                return;
        }
        switch (g->exclusive) {
        case EXCLUSIVE_ADDRESS: printf("; fails over without fencing (exclusive = address)"); break;
        case EXCLUSIVE_DATA:
                printf("; the group's data must never be used by two nodes at once (exclusive = data), so if the active node becomes unreachable, %s",
                       cli_failover_condition_text(c, g, &by_hand));
                break;
        }
        putchar('\n');
        print_mirror_data_loss(g);
}

/* Prints what an automatic failback costs the clients, if it does more than move addresses. */
static void print_failback_cost(const struct config_group *g)
{
        const struct config_resource *costly = config_replicated_resource(g);

        if (g->policy.failback != FAILBACK_AUTO || g->everywhere || g->node_count < 2)
                return;
        for (const struct config_resource *r = g->resource; !costly && r < g->resource + g->resource_count;
             r++)
                if (resource_type_of(r)->runs_user_program && !r->warm && !config_resource_is_independent(r))
                        costly = r;
        if (costly)
                printf("  a failback %s %s %s a second time after a failover; to choose the time yourself, set failback = manual\n",
                       config_type_is_replicated(costly->kind) ? "disconnects the clients of" : "restarts",
                       config_resource_type_name(costly->kind), costly->name);
        else if (g->reads[0])
                printf("  a failback disconnects the readers a second time; to avoid that, set failback = manual\n");
}

/* Prints whether the quorum setup prevents split brain, in the same terms as `haven status`. Also says
 * whether an arbiter (quorum tiebreaker) must be added or removed when the number of nodes changes. */
static void print_quorum_guarantee(const struct config *c)
{
        const char *kind = config_arbiter_type_name(c->arbiter.type);

        if (c->node_count < 2)
                return;
        if (c->node_count % 2)
                printf("quorum: a majority of the nodes, which prevents split brain; if you change to an "
                       "even number of nodes, add an arbiter in the same change\n");
        else if (c->arbiter.type == ARBITER_MAJORITY)
                printf("arbiter majority (strong): quorum is %zu of the %zu nodes, which prevents split brain; "
                       "if half of the nodes fail or are cut off, the groups stop\n",
                       c->node_count / 2 + 1, c->node_count);
        else if (config_arbiter_is_strong(c->arbiter.type))
                printf("arbiter %s (strong): quorum is a majority of the nodes and the arbiter, which "
                       "prevents split brain; if you change to an odd number of nodes, remove the "
                       "arbiter in the same change\n",
                       kind);
        else if (c->arbiter.type == ARBITER_NONE)
                printf("arbiter none (weak): a network partition can run a group on both sides (split "
                       "brain); to prevent this, add a node, or add an arbiter of type witness, disk, etcd or fence\n");
        else
                printf("arbiter %s (weak): a network partition can run a group on both sides (split brain), because both sides might reach the ping targets; to prevent this, add a node, or use an arbiter of type witness, disk, etcd or fence\n",
                       kind);
}

/* Returns true if a brief loss of the cluster lease could cause a slow restart of some group. That applies to
 * a group that cannot be frozen (paused) and so must be stopped, unless all its resources restart instantly,
 * as virtual IPs and load balancers do. */
static bool any_group_may_restart_slowly(const struct config *c)
{
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (size_t i = 0; !g->everywhere && i < g->resource_count; i++)
                        if (config_freeze_method(&g->resource[i]) != FREEZE_BY_STOP &&
                            !config_group_can_freeze(g))
                                return true;
        return false;
}

/* Prints how long a node failure interrupts the clients of a virtual IP. After the failure timeout, a
 * failover takes a few milliseconds (measured with bench/failover --pieces) plus the start time of the
 * services. */
static void print_failover_time(const struct config *c)
{
        if (c->node_count < 2 || c->group_count == 0)
                return;
        bool chosen = c->auto_tuning || c->timing_unset;
        print_text_and_duration("a node failure is detected after ",
                                chosen ? config_min_failure_timeout(c) : c->dead);
        if (chosen) {
                print_text_and_duration(" to ", TUNING_TIMEOUT_MAX);
                print_text_and_duration("; this timeout is tuned automatically (initially ", c->dead);
                if (c->timing_unset)
                        printf("; a cluster that was created with a fixed timeout or by an earlier release needs profile = auto to enable tuning");
                printf("; 'haven status' shows the current value)");
        } else if (c->dead.us <= TUNING_TIMEOUT_MAX.us && config_min_failure_timeout(c).us < c->dead.us) {
                printf(" (the setting profile = auto would tune this timeout automatically)");
        }
        printf("; a failover then takes a few milliseconds plus the start time of the services\n");
        if (chosen && c->dead_least.us == 0 && any_group_may_restart_slowly(c)) {
                print_text_and_duration(
                        "if a group that cannot be frozen restarts slowly, automatic tuning raises the failure timeout further, to at most ",
                        RESTART_FAILURE_TIMEOUT_MAX);
                putchar('\n');
        }
}

/* If a shared disk is the quorum tiebreaker (arbiter), prints the highest disk latency that the timeouts
 * allow, and how long a failover takes. */
static void print_arbiter_disk_limits(const struct config *c)
{
        struct disk_latency_limits need = cli_disk_latency_limits(c);

        if (c->arbiter.type != ARBITER_DISK)
                return;
        printf("disk %s: to keep its groups running after a node failure, the surviving node must write and read this arbiter disk in less than",
               c->arbiter.device);
        print_text_and_duration(" ", need.first_operation);
        print_text_and_duration(
                ". While the failed node is down, each further write and read must take at most ",
                need.later_operation);
        print_text_and_duration(".\n  A failover takes up to ", span_add(c->dead, c->heartbeat));
        print_text_and_duration(
                " plus the time for two or three disk writes and reads. If the failed node was the cluster leader and needed the disk's vote for its quorum, the failover takes ",
                need.failure_timeout);
        putchar('\n');
}

/* Prints how long it takes to send a heartbeat over each serial line. Serial lines are the only links so slow
 * that heartbeats can saturate them. */
static void print_serial_link_timing(const struct config *c)
{
        for (int l = 0; l < (int)c->link_count; l++)
                for (int n = 0; n < (int)c->node_count; n++)
                        for (int m = n + 1; m < (int)c->node_count; m++) {
                                if (c->link[l].type != LINK_SERIAL || !config_link_is_shared(c, l, n, m))
                                        continue;
                                const struct config_serial *s = config_link_serial(c, l, n, m);
                                span takes = config_serial_heartbeat_time(c, s->baud);
                                printf("serial line %s %s to %s %s, %d baud: sending a heartbeat takes",
                                       c->node[n].name, s->device, c->node[m].name,
                                       config_link_serial(c, l, m, n)->device, s->baud);
                                print_text_and_duration(" ", span_us(takes.us / 1000 * 1000));
                                if (takes.us > c->heartbeat.us)
                                        printf(", which is longer than the heartbeat interval, so this serial line skips some heartbeats; to avoid that, use a higher baud rate or a longer heartbeat interval");
                                putchar('\n');
                        }
}

static void print_dependencies(const char *before, char *const *depends)
{
        for (; depends && *depends; depends++, before = ", ")
                printf("%s%s", before, *depends);
}

/* Prints a check's interval and the longest time that it can take to detect a failure. In the worst case, the
 * service fails just after a successful probe, and is declared down only after `fall` consecutive probes have
 * failed. */
static void print_check_detection_time(const struct config_watch_check *w)
{
        const struct config_check *k = w->check[0];
        const char *kind = config_check_type_name(k->type);
        bool named = strcmp(w->name, kind) != 0;

        printf("%s%s%s", kind, named ? " " : "", named ? w->name : "");
        print_text_and_duration(" every ", k->interval);
        print_text_and_duration(
                ", detects a failure within ",
                span_add(span_add(k->interval, span_multiply(k->quick, k->fall - 1)), k->timeout));
}

static void print_monitored_service(const struct config_watch *w, const struct config_service *s)
{
        char period[PERIOD_TEXT_SIZE];

        printf("  %s: ", s->name);
        for (size_t i = 0; w->host_count > 0 && i < s->check_count; i++) {
                printf("%s", i ? "; " : "");
                print_check_detection_time(&s->check[i]);
        }
        for (size_t i = 0; i < s->period_count; i++)
                printf("%s%s", i ? ", " : "; alerts during ", period_format(&s->period[i], period));
        print_dependencies("; no alerts while one of these dependencies is down: ", s->depends);
        putchar('\n');
}

/* Prints what a `watch` section monitors, from which node, and when it sends alerts. */
static void print_watch_section(const struct config_watch *w)
{
        printf("watch %s: %zu host%s, checked from ", w->name, w->host_count, w->host_count == 1 ? "" : "s");
        if (w->group[0])
                printf("the node that runs group %s", w->group);
        else
                printf("the cluster leader");
        print_dependencies("; no alerts while one of these dependencies is down: ", w->depends);
        putchar('\n');
        for (size_t i = 0; i < w->service_count; i++)
                print_monitored_service(w, &w->service[i]);
}

static void print_watch_sections(const struct config *c)
{
        for (size_t i = 0; i < c->watch_count; i++)
                print_watch_section(&c->watch[i]);
        if (c->watch_count > 0 && c->alert_count == 0)
                printf("no alert is configured: only 'haven status' and 'haven events' show failures; to be notified of failures, add an alert section (see haven-alerts(7))\n");
}

#define NEGLIGIBLE_RELOAD_DELAY span_ms(50)

/* Warns if reloading this configuration could delay heartbeats enough to cause a failover. haven-core parses
 * a new configuration in a worker thread, but applies it in one event loop iteration, during which no
 * heartbeat is sent. Measurements show that applying takes about 2/5 of the time for parsing. This process
 * has just parsed the same file, so the delay is estimated as 2/5 of the CPU time that it has used. */
static void warn_if_reload_slow(const struct config *c)
{
        span holds = span_ms(clock_now_ms(CLOCK_PROCESS_CPUTIME_ID) * 2 / 5);
        char minimum[SPAN_TEXT_SIZE];

        if (holds.us < NEGLIGIBLE_RELOAD_DELAY.us || 2 * holds.us < c->dead.us)
                return;
        print_text_and_duration("reloading a configuration of this size delays heartbeats by about ", holds);
        print_text_and_duration(", but the failure timeout is ", c->dead);
        printf("; to avoid a false failover during a reload, set dead = %s or more in the cluster section\n",
               span_format(span_multiply(holds, 2), minimum));
}

static bool validate_agents(const struct arguments *a, const struct config *c)
{
        int self = a->given[OPTION_NODE] ? config_find_node(c, a->value[OPTION_NODE]) : -1;

        if (self >= 0 || !a->given[OPTION_NODE])
                return agents_run_validate_all(c, self);
        cli_fail("%s has no node named %s", c->path, a->value[OPTION_NODE]);
        return false;
}

enum cli_status command_check(const struct command *command, const struct arguments *a)
{
        if (a->given[OPTION_SECRETS] && !a->given[OPTION_PRINT])
                return command_usage_error(command, "--secrets requires --print");
        if (a->given[OPTION_AGAINST_RUNNING] && a->given[OPTION_PRINT])
                return command_usage_error(command, "--against-running cannot be combined with --print");
        if (a->given[OPTION_VALIDATE_AGENTS] && (a->given[OPTION_PRINT] || a->given[OPTION_AGAINST_RUNNING]))
                return command_usage_error(
                        command, "--validate-agents cannot be combined with --print or --against-running");
        if (a->given[OPTION_VALIDATE_AGENTS] && geteuid() != 0)
                return cli_fail(
                        "--validate-agents runs OCF agents, which requires root; try again with sudo");
        auto_config struct config *c = cli_load_config(a);
        if (!c)
                return CLI_FAILED;
        if (a->given[OPTION_AGAINST_RUNNING])
                return cli_check_against_running(a, c) ? CLI_OK : CLI_FAILED;
        bool good = a->given[OPTION_PRINT] || cli_check_referenced_files(c, a->count == 0);
        good = (a->given[OPTION_PRINT] || cli_check_director_files(c)) && good;
        /* `itself` is true if the configuration file has no errors, including in the parameters of OCF
         * agents. `good`, in contrast, is true if the files that the configuration refers to are usable on
         * this machine. */
        bool itself = a->given[OPTION_PRINT] || agents_check_all_resources(c);
        if (itself && a->given[OPTION_VALIDATE_AGENTS])
                itself = validate_agents(a, c);
        if (!good || !itself) {
                if (itself)
                        fprintf(stderr, "%s is valid, but the problems listed above must be fixed\n",
                                c->path);
                return CLI_FAILED;
        }
        if (a->given[OPTION_PRINT] && a->given[OPTION_SECRETS]) {
                fputs(c->text, stdout);
        } else if (a->given[OPTION_PRINT]) {
                config_print_masked(c, stdout);
        } else {
                printf("%s is valid: cluster %s, %zu node%s, %zu group%s", c->path, c->cluster, c->node_count,
                       c->node_count == 1 ? "" : "s", c->group_count, c->group_count == 1 ? "" : "s");
                if (!c->auto_tuning) {
                        print_text_and_duration("; heartbeat interval ", c->heartbeat);
                        print_text_and_duration(", failure timeout ", c->dead);
                        fputs(c->timing_unset ? " (initial values)" : "", stdout);
                }
                putchar('\n');
                fputs(c->warnings ? c->warnings : "", stdout);
                if (a->count == 0)
                        warn_if_host_not_node(c);
                print_quorum_guarantee(c);
                print_failover_time(c);
                print_serial_link_timing(c);
                print_arbiter_disk_limits(c);
                for (size_t i = 0; i < c->group_count; i++) {
                        print_group_failover_policy(c, &c->group[i]);
                        print_failback_cost(&c->group[i]);
                        cli_describe_directors(&c->group[i]);
                        cli_describe_filesystems(&c->group[i]);
                }
                print_watch_sections(c);
                warn_if_reload_slow(c);
                cli_check_state(c, a->socket);
        }
        return CLI_OK;
}
