/* The join token (called `word` in the code), which admits one new server to the cluster. An example is
 * "k3mw9q-7xh4dn-2ytrcp".
 *
 * A token has 17 random symbols from an alphabet of 29, which gives more than 82 bits, and one check symbol
 * that detects typing errors. The alphabet omits characters that look like others. If a user types one of
 * them anyway, it is read as its look-alike: O as 0, I and L as 1, Z as 2, S as 5, B as 8, and U as V. */
#pragma once

#define JOIN_TOKEN_SIZE 21 /* buffer size, including the hyphens and the terminating NUL */

/* Generates a random token. sodium_init() must have been called. */
void join_token_generate(char word[static JOIN_TOKEN_SIZE]);
/* Converts a typed token to the form that join_token_generate() produces. Case, hyphens and whitespace are
 * ignored. Returns false if the token is mistyped. */
bool join_token_parse(const char *typed, char word[static JOIN_TOKEN_SIZE]);
