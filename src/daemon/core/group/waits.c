/* Each node publishes its wait for a group in the note "wait GROUP NODE". The text is "DEADLINE REASON", where
 * the deadline is a Unix time in milliseconds, or 0 if there is none. The notes decide nothing. */
#include "daemon/core/group/waits.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

/* A deadline is published again if it has moved by more than this. */
#define DEADLINE_SLACK span_s(1)
#define NOTE_NAME_SIZE (2 * NAME_SIZE + 8)

static const char *format_note_name(const struct core *core, int group, int node,
                                    char name[static NOTE_NAME_SIZE])
{
        text_format(name, NOTE_NAME_SIZE, "wait %s %s", core->config->group[group].name,
                    core->config->node[node].name);
        return name;
}

static struct view_wait read_note(struct core *core, int group, int node)
{
        char name[NOTE_NAME_SIZE], *reason = nullptr;
        const char *note = core_attribute_ops.get(core, format_note_name(core, group, node, name));
        long long deadline_ms = note ? strtoll(note, &reason, 10) : -1;
        struct view_wait wait = {.left_us = -1};

        if (deadline_ms < 0 || deadline_ms > INT64_MAX / 1000 || *reason != ' ')
                return wait;
        if (deadline_ms)
                wait.left_us = span_max(span_us(deadline_ms * 1000 - instant_wall_clock_us()), SPAN_ZERO).us;
        text_copy(wait.node, sizeof(wait.node), core->config->node[node].name);
        text_copy(wait.reason, sizeof(wait.reason), reason + 1);
        text_sanitize(wait.reason);
        return wait;
}

static struct view_wait describe(const struct core *core, const struct wait *wait)
{
        struct view_wait view = {.left_us = -1};

        if (wait->deadline.us != INSTANT_NEVER.us)
                view.left_us = span_max(span_between(instant_now(), wait->deadline), SPAN_ZERO).us;
        text_copy(view.node, sizeof(view.node), core->config->node[core->self].name);
        text_copy(view.reason, sizeof(view.reason), wait->reason);
        text_sanitize(view.reason);
        return view;
}

void core_announce_wait(struct core *core, int group, const struct wait *wait, enum reason_code code)
{
        struct view_wait known = read_note(core, group, core->self), now = describe(core, wait);
        bool is_new = strcmp(known.reason, now.reason) != 0 || (known.left_us < 0) != (now.left_us < 0);
        char name[NOTE_NAME_SIZE], text[VIEW_WAIT_TEXT_SIZE];

        if (!is_new && llabs(known.left_us - now.left_us) <= DEADLINE_SLACK.us)
                return;
        text_format(text, sizeof(text), "%lld %s",
                    now.left_us < 0 ? 0 : (long long)(instant_wall_clock_us() + now.left_us) / 1000,
                    now.reason);
        if (core_attribute_ops.put(core, format_note_name(core, group, core->self, name), text) == 0 &&
            is_new)
                core_log_event(core, "group-waits", code, core->config->group[group].name, 0,
                               view_format_wait(&now, text));
}

static struct wait get_local_wait(struct core *core, int group)
{
        struct wait wait = core_get_stop_wait(core, group);

        if (!wait.reason[0])
                wait = engine_get_wait(core->engine, group);
        return wait.reason[0] ? wait : cluster_leader_wait(core->cluster, (uint8_t)group);
}

void core_waits_update(struct core *core)
{
        char name[NOTE_NAME_SIZE];

        for (int g = 0; g < (int)core->config->group_count; g++) {
                struct group_runtime *r = &core->started[g];
                struct wait wait = get_local_wait(core, g);

                if (wait.reason[0] && r->was_waiting)
                        core_announce_wait(core, g, &wait, CODE_WAITING);
                else if (!wait.reason[0] && read_note(core, g, core->self).reason[0])
                        (void)core_attribute_ops.put(core, format_note_name(core, g, core->self, name),
                                                     nullptr);
                r->was_waiting = wait.reason[0];
        }
}

struct view_wait core_find_wait(struct core *core, int group)
{
        for (int node = 0; node < (int)core->config->node_count; node++) {
                struct view_wait wait = read_note(core, group, node);

                if (wait.reason[0] && (node == core->self ? get_local_wait(core, group).reason[0] != '\0'
                                                          : core_is_online_peer(core, node, instant_now())))
                        return wait;
        }
        return (struct view_wait){0};
}
