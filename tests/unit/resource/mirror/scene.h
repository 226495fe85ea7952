/* scene.h - what the scenarios begin with: three nodes of which the first is the owner, and a few files. */
#pragma once

#include "play.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

extern struct play p;

/* Lines of shell in the tree of that node. */
void sh(int node, const char *text);
/* Whether the text is in some file of that node: in its tree, or else in what it has put by. */
bool has(int node, const char *text, bool in_tree);
/* Whether it is kept for good there, where `haven files` lists it. */
bool is_aside(int node, const char *text);
/* The owner looks into one directory alone, as when an event has come of that one only. */
void look_into(const char *dir);
/* Skips the test where root cannot set `trusted` attributes, as in a user namespace. */
void require_trusted_attributes(void);
/* Gives the following primaries file events. Skips the test where fanotify does not exist, as under qemu-user. */
void use_file_events(void);

/* Advances the clocks of the calling thread until the end of the test. Skips the test on 32-bit machines, whose C
 * library can have another name for clock_gettime(). */
void advance_clocks(int seconds);
/* Runs a full scan on the primary that yields after each directory. Advances the clocks to that end. */
void scan_slowly(void);

int scene_begin(void **state);
int scene_end(void **state);
#define TEST(f) cmocka_unit_test_setup_teardown(f, scene_begin, scene_end)

/* A name on the command line is that of the only test to play. False: it takes root to give files to others. */
bool scene_choose(int argc, char **argv);

struct cost {
        uint64_t read, written;
};

/* Of this thread, which plays the replicas and the primary's scans. Other threads send the files. */
struct cost cost_since(struct cost before);
