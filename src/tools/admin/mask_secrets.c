/* Masks secrets for `haven report`. A word counts as secret if it occurs more often in the full text of the
 * configuration than in the output of config_print_masked(), which omits the secrets. */
#include "tools/admin/mask_secrets.h"

#include "base/json.h"
#include "base/system/memory_file.h"
#include "config/output/secret.h"
#include "config/parser/syntax_tree.h"

#include <ctype.h>
#include <stdlib.h>

/* Minimum length of a masked word. Shorter words occur everywhere, and masking them would make the text
 * unreadable. */
#define MASKED_WORD_LENGTH_MIN 4

/* Returns the length of the word at the start of `text`. Words contain no punctuation, because quoting and
 * escaping change only punctuation. A word is therefore found regardless of how its secret was quoted. */
static size_t word_length(const char *text)
{
        size_t n = 0;

        while (isalnum((unsigned char)text[n]) || (unsigned char)text[n] >= 0x80)
                n++;
        return n;
}

/* Adds `step` to counts[WORD] for each word in `text` that has at least MASKED_WORD_LENGTH_MIN characters. */
static void count_words(json_t *counts, const char *text, int step)
{
        for (size_t n; *text; text += n ? n : 1) {
                n = word_length(text);
                if (n < MASKED_WORD_LENGTH_MIN)
                        continue;
                char *word = strndup(text, n);
                json_object_set_new_nocheck(counts, word,
                                            json_integer(json_get_integer(counts, word) + step));
                free(word);
        }
}

json_t *mask_collect_secret_words(const struct config *c)
{
        json_t *counts = json_object(), *count;
        char *public = nullptr;
        const char *word;
        size_t size;
        void *next;
        FILE *to = memory_stream_open(&public, &size);

        config_print_masked(c, to);
        fclose(to);
        count_words(counts, c->text, 1);
        count_words(counts, public, -1);
        free(public);
        json_object_foreach_safe (counts, next, word, count) {
                if (json_integer_value(count) <= 0)
                        json_object_del(counts, word);
        }
        return counts;
}

char *mask_secrets_in_text(const json_t *words, const char *text)
{
        char *masked = config_xcalloc(strlen(text) + 1, 1), *to = masked;

        static_assert(sizeof(REDACT_PLACEHOLDER) <= MASKED_WORD_LENGTH_MIN, "the text never grows");
        for (size_t n; *text; text += n) {
                n = word_length(text) ? word_length(text) : 1;
                memcpy(to, text, n);
                to[n] = '\0';
                if (json_object_get(words, to))
                        to = stpcpy(to, REDACT_PLACEHOLDER);
                else if (to > masked && to[-1] == '\\' &&
                         json_object_get(words, to + 1)) /* a word that follows a JSON escape such as \n */
                        to = stpcpy(to + 1, REDACT_PLACEHOLDER);
                else
                        to += n;
        }
        return masked;
}
