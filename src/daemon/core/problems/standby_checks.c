/* Runs some of a group's health checks on its standby nodes. Their results only raise problems. In a group that
 * starts no program, a check of the local machine tests something that must already be running before a failover. */
#include "base/parse.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "daemon/core/problems/inspection.h"
#include "daemon/core/problems/problems.h"

#define INTERVAL    span_s(10)
#define TIMEOUT_MIN span_s(3)
#define FALL        3
/* Turns the ID of a group's check into that of its copy on a standby node. */
#define STANDBY_ID_MASK 0x55555555U

/* The groups' health checks that this node runs as a standby. */
static struct standby_checks {
        uint64_t digest; /* of the configuration that they belong to */
        size_t count;
        uint32_t id[GROUPS_MAX * CHECKS_MAX];
} running;

struct ip core_check_target(const struct config_check *check)
{
        const char *start = check->type == CHECK_HTTP ? strstr(check->http.url, "://") : nullptr;
        char host[IP_TEXT_SIZE + 16];
        struct ip ip = {0};
        uint16_t port;

        if (check->ip.family || check->socket || !start)
                return check->ip;
        start += strlen("://");
        size_t n = strcspn(start, "/?#");
        bool bracketed = n > 2 && start[0] == '[' && start[n - 1] == ']';
        text_format(host, sizeof(host), "%.*s", (int)(bracketed ? n - 2 : n), start + bracketed);
        if (strcmp(host, "localhost") == 0 || text_starts_with(host, "localhost:"))
                text_copy(host, sizeof(host), "127.0.0.1");
        return ip_parse_endpoint(host, &ip, &port) == 0 ? ip : (struct ip){0};
}

static bool starts_programs(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        bool found = g->notify || core->settings->group[group].with & ~(1ULL << group) ||
                     (g->after && g->after[0]);

        for (size_t i = 0; i < g->resource_count; i++)
                found |= g->resource[i].kind != RESOURCE_ADDRESS;
        return found;
}

static bool is_run_here(const struct core *core, int group, const struct config_check *check, instant now)
{
        int owner = core_group_running_node(core, group, now);
        struct ip target = core_check_target(check);
        bool is_local = check->type == CHECK_PROCESS || check->type == CHECK_SYSTEMD || check->socket ||
                        (target.family && ip_is_loopback(&target));

        return is_local && owner >= 0 && core_is_online_peer(core, owner, now) &&
               core_is_standby_for(core, group) && !check->source.family && !check->everywhere &&
               !starts_programs(core, group);
}

static void raise_failed_check(struct problem_sink about, const char *group, const char *text)
{
        about.group = group;
        problem_raise(&about, &problem_standby_check_down, "the check would fail after a failover to %s: %s",
                      about.node, text);
}

static bool contains(const uint32_t *ids, size_t count, uint32_t id)
{
        for (size_t i = 0; i < count; i++)
                if (ids[i] == id)
                        return true;
        return false;
}

static void start_check(const struct core *core, uint32_t id, const struct config_check *check)
{
        struct config_check slow = *check;

        slow.interval = slow.quick = span_max(check->interval, INTERVAL);
        slow.timeout = span_max(check->timeout, TIMEOUT_MIN);
        slow.fall = FALL;
        slow.rise = 1;
        /* If this fails, so does the same check on the active node, which logs it. */
        (void)checker_start_check(core->checker, id, &slow);
}

void core_raise_standby_check_problems(struct core *core, const struct problem_sink *to)
{
        struct standby_checks wanted = {.digest = core->config->digest};
        char text[REASON_TEXT_SIZE];
        struct check_result result;

        for (int g = 0; core->checker && g < (int)core->config->group_count; g++)
                for (size_t i = 0; i < core->config->group[g].check_count; i++) {
                        const struct config_check *check = &core->config->group[g].check[i];
                        uint32_t id = check->id ^ STANDBY_ID_MASK;
                        if (!is_run_here(core, g, check, to->now))
                                continue;
                        wanted.id[wanted.count++] = id;
                        if (wanted.digest != running.digest || !contains(running.id, running.count, id))
                                start_check(core, id, check);
                        else if (checker_get_result(core->checker, id, &result, text) &&
                                 result.state == CHECK_STATE_DOWN &&
                                 result.condition != CONDITION_MAINTENANCE)
                                raise_failed_check(SINK_FOR(to, "check", check->name),
                                                   core->config->group[g].name, text);
                }
        for (size_t i = 0; core->checker && i < running.count; i++)
                if (!contains(wanted.id, wanted.count, running.id[i]))
                        checker_stop_check(core->checker, running.id[i]);
        running = wanted;
}
