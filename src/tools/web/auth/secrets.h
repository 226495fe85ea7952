/* Gives the unprivileged haven-web access to files that only root may read: the certificate, its key and the
 * users file. A helper process that stays root reads each file when it changes, and passes the contents on
 * unmodified. The helper accepts no input and parses nothing. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define SECRET_SIZE_MAX (128 * 1024)

enum secret_file_type { SECRET_CERTIFICATE, SECRET_KEY, SECRET_USERS, SECRET_FILE_COUNT };

/* A message from haven-web's root helper process with the new contents of the TLS certificate, its key or the
 * users file. */
struct secret_update {
        int32_t type;  /* enum secret_file_type */
        int32_t error; /* an errno if the file could not be read, otherwise 0 */
        char text[SECRET_SIZE_MAX + 1];
};

/* Starts the root helper process that reads the TLS certificate, its key and the users file. The helper exits
 * when the returned descriptor is closed. The descriptor is readable when a file has changed; every file is
 * also sent once at the start. Entries of `path` may be NULL. Returns a negative errno on failure. */
[[nodiscard]] int web_secrets_start_helper(const char *const path[static SECRET_FILE_COUNT]);
/* Receives the contents of the next changed certificate, key or users file from the root helper process,
 * without blocking. Returns the size of its text, -EAGAIN if there is none, or another negative errno if the
 * helper has exited. */
[[nodiscard]] int web_secrets_receive(int fd, struct secret_update *ret_news);
