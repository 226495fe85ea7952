/* Computes the password hash that MariaDB stores for mysql_native_password. */
#pragma once

#define MARIA_HASH_SIZE 42

/* Writes the hash of `password` to `hash`. Returns `hash`. */
const char *maria_password_hash(const char *password, char hash[static MARIA_HASH_SIZE]);
