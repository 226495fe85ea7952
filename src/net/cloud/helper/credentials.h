/* The files that haven-cloud reads as root, before it gives up its privileges: the credentials and the CA. */
#pragma once

#include "net/cloud/ipc.h"

#define CREDENTIALS_SIZE      8192
#define CREDENTIAL_VALUE_SIZE 4096

struct credentials {
        char text[CREDENTIALS_SIZE]; /* The contents of the credentials file, or "" if none is configured. */
        size_t size;
        char *ca; /* The contents of the CA file, or NULL to use the system's trust store. */
        size_t ca_size;
        char error[CLOUD_ERROR_SIZE]; /* Why the credentials file or the CA file cannot be used, or "". */
};

/* Reads the credentials file and the CA file, and registers the secrets in them with redact_add_secret(). A
 * failure is recorded in `error`. */
void credentials_load(struct credentials *c, const struct cloud_account_settings *account);
/* Finds the line NAME=VALUE. Ignores the case of the name, a leading "export", spaces and quotes, so that the
 * files of the providers' own tools can be used. Returns false if there is no such line. */
bool credentials_find(const struct credentials *c, const char *name,
                      char value[static CREDENTIAL_VALUE_SIZE]);
