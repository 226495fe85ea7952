/* The files that haven-cloud reads as root, before it gives up its privileges: the credentials and the CA. */
#pragma once

#include "net/cloud/ipc.h"

struct credentials {
        char text[CREDENTIALS_SIZE]; /* The contents of the credentials file, or "" if none is configured. */
        size_t size;
        char *ca; /* The contents of the CA file, or NULL to use the system's trust store. */
        size_t ca_size;
        char file_error[CLOUD_ERROR_SIZE]; /* Why the credentials file cannot be used, or "". */
        char error[CLOUD_ERROR_SIZE];      /* Why no request can be made, or "". */
};

/* Reads the credentials file and the CA file, and registers the secrets in them with redact_add_secret(). A
 * failure is recorded in `file_error` or `error`. */
void credentials_load(struct credentials *c, const struct cloud_account_settings *account);
/* Saves the contents of the credentials file in `session`. If the file cannot be used, takes the saved
 * contents instead, or sets `error` if there are none. */
void credentials_save_or_restore(struct credentials *c, struct cloud_session *session);
/* Finds the line NAME=VALUE. Ignores the case of the name, a leading "export", spaces and quotes, so that the
 * files of the providers' own tools can be used. Returns false if there is no such line. */
bool credentials_find(const struct credentials *c, const char *name,
                      char value[static CREDENTIAL_VALUE_SIZE]);
