/* Reads the samples below tests/formats, whose README describes their syntax. Each function fails the running test
 * after an error. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* The bytes are followed by a NUL, are aligned as by malloc(), and stay valid until the program exits. */
struct recording {
        union {
                const uint8_t *bytes;
                const char *text;
        };
        size_t size;
};

/* Returns an entry of a sample, such as "4301bd2a/state.txt". `index` counts the entries with this label. */
struct recording recording_get_nth(const char *sample, const char *label, int index);
struct recording recording_get(const char *sample, const char *label);
/* Like recording_get(), for a struct that a 64-bit little-endian machine has written. Skips the test on others. */
const void *recording_get_struct(const char *sample, const char *label, size_t size);

/* Returns an empty directory for this program, which is removed at its exit. */
const char *recording_directory(void);
/* Writes the bytes to a file in that directory. Returns the path, which is valid until the next call. */
const char *recording_save(struct recording r, const char *name);
/* Returns a socket from which the bytes can be read, and which accepts what is written to it. */
int recording_open_socket(struct recording r);
/* Makes libsodium's next random bytes those of `r`. All later ones are zero. */
void recording_set_random(struct recording r);

void assert_bytes_as_recorded(struct recording r, const void *bytes, size_t size);
void assert_file_as_recorded(struct recording r, const char *name);
/* Asserts that `text` has every member of the recorded JSON, with the same value. A later release may add others. */
void assert_json_as_recorded(struct recording r, const char *text, size_t size);
