/* story.h - what is watched, told as a story: things fail and return, time goes on, and this is who hears of
 * it. */
#pragma once

#include "monitor/watch/watch.h"

#define HEAD   "cluster c { key = /k }\nnode a { address = 10.0.0.1 }\n"
#define MONDAY 1

#define WEB(more, service)                                                                                   \
        "watch web { hosts = {10.1.0.1, 10.1.0.2} " more " service http { " service                          \
        " check tcp { port = 80  interval = 1s  fall = 3 } } }\n"
#define ROUTERS                                                                                              \
        "watch routers { hosts = {10.0.0.253, 10.0.0.254} service ping { check tcp { port = 7  interval = "  \
        "2s  timeout = 1s  fall = 2 } } }\n"
#define PAGE "alert exec { command = /page }\n"
#define ONE  "web:http@10.1.0.1"
#define TWO  "web:http@10.1.0.2"

struct story {
        struct config *config;
        struct watches *w;
        struct watch_time time;
        instant next;
        char told[2000]; /* "mail down web:http@10.1.0.1; " */
        char ids[4000];
};

void on_mistake(void *user, const char *file, int line, const char *text);
/* Everything in the configuration runs here. */
void begin(struct story *s, const char *text);
void end(struct story *s);
void step(struct story *s);
/* Time goes on, a second a step, while there is a reason to. */
void wait_s(struct story *s, int seconds);
/* As often in a row as it was seen to fail; -1: nobody looked. */
void is_seen(struct story *s, const char *name, enum watch_target_state state, int failures);
void is(struct story *s, const char *name, enum watch_target_state state);
#define is_up(s, name)   is(s, name, WATCH_TARGET_UP)
#define is_down(s, name) is(s, name, WATCH_TARGET_DOWN)
/* So much was told since this was asked last. */
void expect(struct story *s, const char *told);
/* For so many seconds; 0: until it is taken back. */
void mark(struct story *s, enum watch_suppression_type kind, const char *about, int seconds);
/* What one node knows comes to another. */
void copy_records(struct story *from, struct story *to);
