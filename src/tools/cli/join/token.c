/* Generates and validates the one-time tokens of `haven invite` and `haven join`. */
#include "tools/cli/join/token.h"

#include "base/text.h"

#include <ctype.h>
#include <sodium.h>
#include <string.h>

#define TOKEN_SYMBOLS           18
#define SYMBOLS_BETWEEN_HYPHENS 6 /* symbols between two hyphens */
/* Number of different symbols in a join token. The checksum is computed modulo this number. It is a prime, so
 * that a wrong symbol or a swap of two symbols always changes the checksum. */
#define ALPHABET_SIZE 29

static const char alphabet[ALPHABET_SIZE + 1] = "0123456789acdefghjkmnpqrtvwxy";
static const char lookalike_chars[][2] = {{'o', '0'}, {'i', '1'}, {'l', '1'}, {'z', '2'},
                                          {'s', '5'}, {'b', '8'}, {'u', 'v'}};

static int decode_token_symbol(char c)
{
        c = (char)tolower((unsigned char)c);
        for (size_t i = 0; i < ARRAY_SIZE(lookalike_chars); i++)
                if (lookalike_chars[i][0] == c)
                        c = lookalike_chars[i][1];
        const char *at = c ? strchr(alphabet, c) : nullptr;
        return at ? (int)(at - alphabet) : -1;
}

static int compute_checksum(const int value[static TOKEN_SYMBOLS])
{
        int s = 0;

        for (int i = 0; i < TOKEN_SYMBOLS - 1; i++)
                s += (i + 1) * value[i];
        return s % ALPHABET_SIZE;
}

static void format_token(const int value[static TOKEN_SYMBOLS], char *to)
{
        for (int i = 0; i < TOKEN_SYMBOLS; i++) {
                if (i > 0 && i % SYMBOLS_BETWEEN_HYPHENS == 0)
                        *to++ = '-';
                *to++ = alphabet[value[i]];
        }
        *to = '\0';
}

void join_token_generate(char word[static JOIN_TOKEN_SIZE])
{
        int value[TOKEN_SYMBOLS];

        for (int i = 0; i < TOKEN_SYMBOLS - 1; i++)
                value[i] = (int)randombytes_uniform(ALPHABET_SIZE);
        value[TOKEN_SYMBOLS - 1] = compute_checksum(value);
        format_token(value, word);
        sodium_memzero(value, sizeof(value));
}

bool join_token_parse(const char *typed, char word[static JOIN_TOKEN_SIZE])
{
        int value[TOKEN_SYMBOLS], n = 0;

        for (; *typed; typed++) {
                if (strchr("- \t\r\n", *typed))
                        continue;
                int v = decode_token_symbol(*typed);
                if (v < 0 || n == TOKEN_SYMBOLS)
                        return false;
                value[n++] = v;
        }
        if (n != TOKEN_SYMBOLS || value[TOKEN_SYMBOLS - 1] != compute_checksum(value))
                return false;
        format_token(value, word);
        return true;
}
