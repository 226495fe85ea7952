/* Generates and validates the one-time tokens of `haven invite` and `haven join`. */
#include "tools/cli/join/token.h"

#include <ctype.h>
#include <sodium.h>
#include <string.h>

#define SYMBOLS 18
#define PART    6 /* symbols between two hyphens */
/* size of the alphabet; a prime, so that any wrong symbol and any swap of two symbols changes the checksum */
#define BASE 29

static const char alphabet[BASE + 1] = "0123456789acdefghjkmnpqrtvwxy";
static const char taken_for[][2] = {{'o', '0'}, {'i', '1'}, {'l', '1'}, {'z', '2'},
                                    {'s', '5'}, {'b', '8'}, {'u', 'v'}};

static int value_of(char c)
{
        c = (char)tolower((unsigned char)c);
        for (size_t i = 0; i < sizeof(taken_for) / sizeof(taken_for[0]); i++)
                if (taken_for[i][0] == c)
                        c = taken_for[i][1];
        const char *at = c ? strchr(alphabet, c) : NULL;
        return at ? (int)(at - alphabet) : -1;
}

static int sum(const int value[static SYMBOLS])
{
        int s = 0;

        for (int i = 0; i < SYMBOLS - 1; i++)
                s += (i + 1) * value[i];
        return s % BASE;
}

static void write_word(const int value[static SYMBOLS], char *to)
{
        for (int i = 0; i < SYMBOLS; i++) {
                if (i > 0 && i % PART == 0)
                        *to++ = '-';
                *to++ = alphabet[value[i]];
        }
        *to = '\0';
}

void join_word_make(char word[static JOIN_WORD])
{
        int value[SYMBOLS];

        for (int i = 0; i < SYMBOLS - 1; i++)
                value[i] = (int)randombytes_uniform(BASE);
        value[SYMBOLS - 1] = sum(value);
        write_word(value, word);
        sodium_memzero(value, sizeof(value));
}

bool join_word_read(const char *typed, char word[static JOIN_WORD])
{
        int value[SYMBOLS], n = 0;

        for (; *typed; typed++) {
                if (strchr("- \t\r\n", *typed))
                        continue;
                int v = value_of(*typed);
                if (v < 0 || n == SYMBOLS)
                        return false;
                value[n++] = v;
        }
        if (n != SYMBOLS || value[SYMBOLS - 1] != sum(value))
                return false;
        write_word(value, word);
        return true;
}
