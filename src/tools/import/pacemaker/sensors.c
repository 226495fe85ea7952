/* Imports Pacemaker's sensors as checks in the node sections. A sensor is a resource that only measures
 * something, and publishes the result as a node attribute for location rules: ping, ethmonitor or diskd. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include <stdlib.h>
#include <string.h>

#define BLANKS " \t,"

static const char *parameter_or(struct directive *e, const char *name, const char *fallback)
{
        const char *value = element_parameter(e, name);

        return value && *value ? value : fallback;
}

static bool is_agent(const struct directive *e, const char *type)
{
        return strcmp(element_get(e, "class"), "ocf") == 0 && strcmp(element_get(e, "type"), type) == 0;
}

static bool is_ping(const struct directive *e)
{
        return is_agent(e, "ping") || is_agent(e, "pingd");
}

bool element_is_sensor(struct directive *e)
{
        return is_ping(e) || (is_agent(e, "ethmonitor") && parameter_or(e, "interface", NULL)) ||
               (is_agent(e, "diskd") && parameter_or(e, "device", parameter_or(e, "write_dir", NULL)));
}

/* --- Pacemaker on the Heartbeat stack, where ha.cf has the ping targets and possibly pingd itself --- */

struct daemon {
        const char *attribute; /* NULL if ha.cf does not start pingd */
        int multiplier;
};

static void read_respawn(char *line, struct daemon *d)
{
        const char *before = "";

        for (char *save = NULL, *w = strtok_r(line, BLANKS, &save); w;
             before = w, w = strtok_r(NULL, BLANKS, &save))
                if (strcmp(basename(w), "pingd") == 0 && !d->attribute)
                        *d = (struct daemon){"pingd", 1};
                else if (d->attribute && strcmp(before, "-m") == 0)
                        d->multiplier = atoi(w);
                else if (d->attribute && strcmp(before, "-a") == 0)
                        d->attribute = w;
}

static struct daemon read_heartbeat(struct pcm *p)
{
        char *text = p->heartbeat_file ? import_read(p->im, p->heartbeat_file) : NULL;
        struct growing hosts = {.arena = &p->im->arena};
        struct daemon d = {0};

        for (char *line; text && (line = strsep(&text, "\n"));) {
                line[strcspn(line, "#")] = '\0';
                line += strspn(line, BLANKS);
                const char *keyword = strsep(&line, BLANKS);
                if (line && strcmp(keyword, "ping") == 0)
                        grow_text(&hosts, "%s ", line);
                else if (line && strcmp(keyword, "respawn") == 0 && !d.attribute)
                        read_respawn(line, &d);
        }
        p->ping_hosts = hosts.text ? hosts.text : "";
        return d;
}

/* --- the value of each attribute on a healthy node --- */

static const char *hosts_of(const struct pcm *p, struct directive *e)
{
        return parameter_or(e, "host_list", is_agent(e, "pingd") ? p->ping_hosts : "");
}

static bool add_ping_attribute(struct pcm *p, const char *name, const char *hosts, int multiplier)
{
        long long count = 0;

        for (; *(hosts += strspn(hosts, BLANKS)); hosts += strcspn(hosts, BLANKS))
                count++;
        if (count)
                names_put(&p->sensors, name, arena_format(&p->im->arena, "%lld", count * multiplier));
        return count > 0;
}

/* --- checks --- */

/* Adds a check to every node. `settings` is a NULL-terminated list of alternating names and values. Returns
 * false if the nodes already have CHECKS_MAX checks. */
static bool add_checks(struct pcm *p, const struct directive *e, const char *type, const char *name,
                       const char *const *settings)
{
        if (p->check_count == CHECKS_MAX)
                return false;
        p->check_count++;
        for (int n = 0; n < p->node_count; n++) {
                struct item *check = item_section(p->im, p->node_item[n], "check", type);
                check->origin = e;
                item_set(p->im, check, "name", "%s", import_name(p->im, p->node[n], name));
                for (const char *const *s = settings; *s; s += 2)
                        item_set(p->im, check, s[0], "%s", s[1]);
        }
        return true;
}

/* Adds an ICMP check for each host. `e` is NULL for the pingd of ha.cf. */
static void draft_ping(struct pcm *p, const struct directive *e, const char *hosts)
{
        const char *what = e ? arena_format(&p->im->arena, "resource %s", element_get(e, "id")) : "pingd";
        char *copy = arena_format(&p->im->arena, "%s", hosts), *save = NULL;
        struct place at = e ? e->at : (struct place){p->heartbeat_file, 0};
        bool any = false;

        for (char *host = strtok_r(copy, BLANKS, &save); host; host = strtok_r(NULL, BLANKS, &save))
                if (add_checks(p, e, "icmp", host, (const char *const[]){"address", host, NULL}))
                        any = true;
                else
                        remark(p->im, REMARK_LEFT, at, NULL,
                               "host %.100s of %s is not imported, because a node can have at most %d checks",
                               host, what, CHECKS_MAX);
        if (any)
                remark(p->im, REMARK_OTHER, at, NULL,
                       "%s became 'check icmp' sections in every node section, one for each host that it pings; all groups move "
                       "away from a node that fails to reach any one of those hosts",
                       what);
        else if (e && !hosts[strspn(hosts, BLANKS)])
                pcm_explain(
                        p, e,
                        "the ping resource has no host_list parameter; if the cluster uses Heartbeat, repeat the import "
                        "with ha.cf as an additional argument");
}

static bool draft_disk_check(struct pcm *p, struct directive *e)
{
        const char *interval = pcm_time(p->im, parameter_or(e, "interval", "30")),
                   *device = parameter_or(e, "device", NULL);
        struct growing command = {.arena = &p->im->arena};

        import_argument(p->im, &command, "/bin/dd");
        import_argument(
                p->im, &command,
                device ? arena_format(&p->im->arena, "if=%s", device)
                       : arena_format(&p->im->arena, "of=%s/diskcheck", element_parameter(e, "write_dir")));
        grow_text(&command, " %s bs=4096 count=1 status=none",
                  device ? "of=/dev/null iflag=direct" : "if=/dev/zero oflag=nofollow conv=fsync");
        interval = interval ? interval : "30s";
        return add_checks(p, e, "command", element_get(e, "id"),
                          (const char *const[]){"command", command.text, "user", "root", "interval", interval,
                                                "timeout", interval, NULL});
}

void pcm_draft_sensor(struct pcm *p, struct directive *e)
{
        bool disk = is_agent(e, "diskd");

        if (is_ping(e))
                draft_ping(p, e, hosts_of(p, e));
        else if (disk ? draft_disk_check(p, e)
                      : add_checks(p, e, "interface", element_get(e, "id"),
                                   (const char *const[]){"device", element_parameter(e, "interface"), NULL}))
                remark(p->im, REMARK_OTHER, e->at, NULL,
                       "resource %s became a 'check %s' section in every node section; all groups move away from a node %s",
                       element_get(e, "id"), disk ? "command" : "interface",
                       disk ? "that cannot access the disk" : "whose interface is down or has no carrier");
        else
                pcm_explain(p, e,
                            "it would become a check of each node, but a node can have at most %d checks",
                            CHECKS_MAX);
}

void pcm_collect_sensors(struct pcm *p)
{
        struct daemon d = read_heartbeat(p);

        if (d.attribute && add_ping_attribute(p, d.attribute, p->ping_hosts, d.multiplier))
                draft_ping(p, NULL, p->ping_hosts);
        for (struct directive *e = p->root; e; e = element_next(p->root, e)) {
                if (!element_is(e, "primitive") || !element_is_sensor(e))
                        continue;
                int multiplier = atoi(parameter_or(e, "multiplier", "1"));
                if (is_ping(e))
                        add_ping_attribute(p, parameter_or(e, "name", "pingd"), hosts_of(p, e), multiplier);
                else if (is_agent(e, "diskd"))
                        names_put(&p->sensors, parameter_or(e, "name", "diskd"),
                                  arena_format(&p->im->arena, "normal"));
                else
                        names_put(&p->sensors,
                                  parameter_or(e, "name",
                                               arena_format(&p->im->arena, "ethmonitor-%s",
                                                            element_parameter(e, "interface"))),
                                  arena_format(&p->im->arena, "%d", multiplier));
        }
}
