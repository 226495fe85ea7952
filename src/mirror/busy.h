/* busy.h - files that never hold still, such as logs: a look finds them changed a moment ago each time. They
 * are read up to the size that they have, and then left alone for a while. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct busy;

/* NULL: no memory. */
struct busy *busy_new(void);
void busy_free(struct busy *b);
/* It was put off once more. True: so long already that it has to be taken as it is. `size`: of one that is new, and the
 * larger the longer waited for until it is whole; else 0. */
bool busy_note(struct busy *b, const char *dir, const char *name, int64_t now_ns, uint64_t size);
/* It was taken as it is, which took so long. */
void busy_took(struct busy *b, const char *dir, const char *name, int64_t now_ns, int64_t took_ns);
/* Whether it is to be left alone still. */
bool busy_rests(const struct busy *b, const char *dir, const char *name, int64_t now_ns);
/* None is left alone any longer: whoever wrote to them may have ended. */
void busy_wake(struct busy *b);
/* It was read whole. */
void busy_calm(struct busy *b, const char *dir, const char *name);
