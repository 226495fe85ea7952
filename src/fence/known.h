/* known.h - what fence devices need that lies on a disk or is looked up: passwords, users, programs. A thread reads it as
 * soon as the configuration names it, and again every 20 s and whenever a node is to be switched off: so it is known on
 * a machine whose disk hangs just then. */
#pragma once

#include "config/config.h"

#include <uv.h>

#define KNOWN_TEXT     160
#define KNOWN_PASSWORD 1024

/* Of one device. */
struct known_needs {
        char program[256 + 16];
        char password_file[256]; /* empty: none */
        char user[32];           /* empty: root */
};

struct known_one {
        struct known_needs of;
        int error; /* negative errno: it cannot be used, and `text` says why and what would be right */
        char text[KNOWN_TEXT];
        char password[KNOWN_PASSWORD];
        unsigned uid, gid;
};

struct known;

/* `on_news`: all that was wanted last has been read, or was tried. */
int known_new(uv_loop_t *loop, void (*on_news)(void *user), void *user, struct known **ret_known);
void known_free(struct known *k);
/* Reads all of them; what is not among them is forgotten then. Without memory or a thread nothing changes. */
void known_want(struct known *k, const struct known_needs *needs, size_t count);
/* NULL: not yet. */
const struct known_one *known_find(const struct known *k, const struct known_needs *needs);
