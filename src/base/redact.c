/* Keeps the list of secrets that this process knows, and replaces them in text before the text is logged or
 * shown. */
#include "base/redact.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

struct secret {
        struct secret *next;
        size_t length;
        char text[] __attribute__((counted_by(length)));
};

/* Linked lists of the secrets, indexed by the first byte of the secret. Longer secrets come first, because
 * one secret can be a prefix of another. */
static struct secret *secrets[256];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static void insert_secret(const char *secret, size_t length)
{
        struct secret **place = &secrets[(unsigned char)secret[0]];

        for (; *place && (*place)->length >= length; place = &(*place)->next)
                if ((*place)->length == length && memcmp((*place)->text, secret, length) == 0)
                        return;
        struct secret *s = malloc(sizeof(*s) + length);
        if (!s)
                abort();
        s->next = *place;
        s->length = length;
        memcpy(s->text, secret, length);
        *place = s;
}

void redact_add_secret(const char *secret, size_t length)
{
        if (length < REDACT_LENGTH_MIN)
                return;
        pthread_mutex_lock(&lock);
        insert_secret(secret, length);
        pthread_mutex_unlock(&lock);
}

/* Returns the length of the secret at the start of `text`, or 0 if there is none. */
static size_t match_secret(const char *text, size_t left)
{
        for (const struct secret *s = secrets[(unsigned char)text[0]]; s && left >= REDACT_LENGTH_MIN;
             s = s->next) {
                size_t n = s->length < left ? s->length : left;
                if (memcmp(text, s->text, n) == 0)
                        return n;
        }
        return 0;
}

char *redact_secrets(char *text)
{
        const char *from = text, *end = text + strlen(text);
        char *to = text;

        static_assert(sizeof(REDACT_PLACEHOLDER) <= REDACT_LENGTH_MIN, "the text never grows");
        pthread_mutex_lock(&lock);
        while (from < end) {
                size_t n = match_secret(from, (size_t)(end - from));
                if (n > 0)
                        to = stpcpy(to, REDACT_PLACEHOLDER);
                else
                        *to++ = *from;
                from += n > 0 ? n : 1;
        }
        pthread_mutex_unlock(&lock);
        *to = '\0';
        return text;
}
