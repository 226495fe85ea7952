/* owner.h - who has one floating address in the lab (lab.h): its loop, and what it was told. */
#pragma once

#include "base/text.h"
#include "lab.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define EVENTS (ADDRESS_EV_CARRIER_RESTORED + 1)
/* Longer than anything here lasts, even with sanitizers on a busy machine. */
#define PATIENCE_MS 30000

struct lab {
        uv_loop_t loop;
        uv_timer_t patience, renewal;
        bool out_of_patience;
        struct vip_manager *takeover;
        struct address *address;
        unsigned seen[EVENTS];
        char text[EVENTS][256];
};

void on_event(void *user, struct address *a, enum address_event event, const char *text);
instant in_s(int64_t s);
bool awaited(struct lab *lab, enum address_event event, unsigned times, uint64_t ms);
void await(struct lab *lab, enum address_event event, unsigned times);
void await_true(struct lab *lab, bool (*is_true)(void *));
bool is_proven(void *user);
void assert_said(struct lab *lab, enum address_event event, const char *part);
void want(struct lab *lab, const char *text, const char *device);
int setup(void **state);
int teardown(void **state);

#define LAB_TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
