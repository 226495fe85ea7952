/* Finds the known keyword or name that is closest to a misspelled one, for the "did you mean" hints in
 * errors. */
#include "config/schema/schema.h"

#include <stdint.h>
#include <string.h>
#include <strings.h>

/* Returns the edit distance between two words, where swapping adjacent characters counts as one edit
 * (Damerau). Returns SIZE_MAX for a word of more than 32 characters. */
static size_t edit_distance(const char *a, const char *b)
{
        size_t d[34][34];
        size_t m = strlen(a), n = strlen(b);

        if (m > 32 || n > 32)
                return SIZE_MAX;
        for (size_t i = 0; i <= m; i++)
                d[i][0] = i;
        for (size_t j = 0; j <= n; j++)
                d[0][j] = j;
        for (size_t i = 1; i <= m; i++) {
                for (size_t j = 1; j <= n; j++) {
                        size_t best = d[i - 1][j - 1] + (a[i - 1] != b[j - 1]);
                        if (d[i - 1][j] + 1 < best)
                                best = d[i - 1][j] + 1;
                        if (d[i][j - 1] + 1 < best)
                                best = d[i][j - 1] + 1;
                        if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1] &&
                            d[i - 2][j - 2] + 1 < best)
                                best = d[i - 2][j - 2] + 1;
                        d[i][j] = best;
                }
        }
        return d[m][n];
}

const char *config_suggest_spelling(const char *text, const char *const *known, size_t count)
{
        const char *best = nullptr;
        size_t best_distance = SIZE_MAX;

        for (size_t i = 0; i < count; i++) {
                size_t d = strcasecmp(text, known[i]) == 0 ? 0 : edit_distance(text, known[i]);
                if (d < best_distance) {
                        best = known[i];
                        best_distance = d;
                }
        }
        /* If more than a third of the characters differ, it is probably a different word. */
        return best && best_distance * 3 <= strlen(best) ? best : nullptr;
}
