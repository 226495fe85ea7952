#include "story.h"

#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

void on_mistake(void *user, const char *file, int line, const char *text)
{
        fail_msg("%s:%d: %s", file, line, text);
}

void begin(struct story *s, const char *text)
{
        memset(s, 0, sizeof(*s));
        s->config = config_parse(text, "text", on_mistake, nullptr);
        assert_non_null(s->config);
        s->w = watches_new(s->config);
        s->time = (struct watch_time){
                .now = {span_s(1000).us}, .wall_us = 1700000000000000, .weekday = MONDAY, .minute = 12 * 60};
        for (size_t i = 0; i < s->config->watch_count; i++)
                watches_set_run_locally(s->w, (int)i, true, &s->time);
}

void end(struct story *s)
{
        watches_free(s->w);
        config_free(s->config);
}

static void on_notice(void *user, const struct watch_notification *n)
{
        struct story *s = user;
        char name[WATCH_TARGET_NAME_SIZE];
        size_t used = strlen(s->told);

        snprintf(s->told + used, sizeof(s->told) - used, "%s %s %s; ", s->config->alert[n->alert].name,
                 config_alert_event_name(n->event), watch_target_name(s->w, n->target, name));
        if (strstr(s->ids, n->id))
                fail_msg("%s is told twice", n->id);
        used = strlen(s->ids);
        snprintf(s->ids + used, sizeof(s->ids) - used, "%s\n", n->id);
}

void step(struct story *s)
{
        s->next = watches_send_due_notifications(s->w, &s->time, on_notice, s);
}

/* Time goes on, a second a step, while there is a reason to. */
void wait_s(struct story *s, int seconds)
{
        for (int i = 0; i < seconds; i++) {
                s->time.now = instant_add(s->time.now, span_s(1));
                s->time.wall_us += 1000000;
                if (instant_reached(s->time.now, s->next))
                        step(s);
        }
}

/* As often in a row as it was seen to fail; -1: nobody looked. */
void is_seen(struct story *s, const char *name, enum watch_target_state state, int failures)
{
        int i = watches_find_target(s->w, name);

        if (i < 0)
                fail_msg("%s is not watched", name);
        watches_record_result(s->w, (size_t)i, 0, state, failures,
                              state == WATCH_TARGET_DOWN ? "refused" : "works", &s->time);
        step(s);
}

void is(struct story *s, const char *name, enum watch_target_state state)
{
        is_seen(s, name, state, state == WATCH_TARGET_DOWN ? 3 : state == WATCH_TARGET_UP ? 0 : -1);
}

void expect(struct story *s, const char *told)
{
        assert_string_equal(s->told, told);
        s->told[0] = '\0';
}

void mark(struct story *s, enum watch_suppression_type kind, const char *about, int seconds)
{
        struct watch_suppression m = {
                .type = kind, .who = "me", .since_wall_us = s->time.wall_us, .until = INSTANT_NEVER};

        text_copy(m.about, sizeof(m.about), about);
        if (seconds)
                m.until = instant_add(s->time.now, span_s(seconds));
        assert_int_equal(watches_add_suppression(s->w, &m), 0);
        step(s);
}

void copy_records(struct story *from, struct story *to)
{
        uint8_t bytes[WATCH_RECORD_MAX];

        for (size_t i = 0; i < watches_target_count(from->w); i++) {
                size_t n = watch_encode_target(from->w, i, bytes);

                if (n > 0)
                        assert_int_equal(watch_apply_target_record(to->w, bytes, n, &to->time), i);
                else
                        watch_reset_target_to_up(to->w, i, &to->time);
        }
}
