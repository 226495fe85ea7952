/* Computes FNV-1a digests of the canonical configuration text, of the membership, and of each pool and
 * virtual service. */
#include "config/output/digest.h"

#include "base/hash.h"
#include "base/system/memory_file.h"
#include "config/output/print_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Returns true if the value is the setting's default. The default for an alert's `on` setting is the list of
 * events in ALERT_DEFAULT_EVENTS. */
static bool is_default_value(const struct config_setting *setting, const char *value, size_t n)
{
        if (setting->choices != schema_alert_events)
                return strlen(setting->default_value) == n && memcmp(setting->default_value, value, n) == 0;
        for (size_t i = 0; ALERT_DEFAULT_EVENTS & 1U << i; i++) {
                size_t length = strlen(setting->choices[i]);
                value += i ? 2 : 1; /* Skip "{" or ", ". */
                if (strncmp(value, setting->choices[i], length) != 0)
                        return false;
                value += length;
        }
        return *value == '}';
}

/* Adds one line of the canonical configuration text to the hash. An unchanged file must keep its digest
 * across haven releases, so a setting at its default value is hashed with the default that it had in the
 * first release (`original_default`). If the first release did not have the setting, that line is skipped. */
static void hash_line(void *user, const struct config_line *line)
{
        uint64_t *hash = user;
        const struct config_setting *setting = line->setting;
        size_t before = setting ? (size_t)(line->value - line->text) : 0;

        if (!setting || !setting->original_default ||
            !is_default_value(setting, line->value, line->length - before)) {
                *hash = hash_bytes(*hash, line->text, line->length);
        } else if (setting->original_default[0]) {
                *hash = hash_bytes(*hash, line->text, before);
                *hash = hash_bytes(*hash, setting->original_default, strlen(setting->original_default));
        } else {
                return;
        }
        *hash = hash_bytes(*hash, "\n", 1);
}

static uint64_t digest_text(const char *text)
{
        uint64_t hash = HASH_INITIAL;

        config_for_each_line(text, hash_line, &hash);
        return hash;
}

/* Computes a digest of each pool and virtual service from its printed form, so that thousands of them can be
 * compared quickly. */
static void digest_director(const struct config *c, struct config_director *d)
{
        char *text = nullptr;
        size_t size = 0;
        FILE *to = memory_stream_open(&text, &size);

        for (size_t i = 0; i < d->pool_count + d->virtual_count; i++) {
                bool is_pool = i < d->pool_count;
                (void)fseek(to, 0, SEEK_SET);
                if (is_pool)
                        config_print_pool(c, &d->pool[i], to);
                else
                        config_print_virtual_service(c, &d->virtual[i - d->pool_count], to);
                fputc('\0', to);
                fflush(to);
                *(is_pool ? &d->pool[i].digest : &d->virtual[i - d->pool_count].digest) = digest_text(text);
                for (size_t k = 0; is_pool && d->pool[i].server_count && k < d->pool[i].check_count; k++)
                        d->pool[i].digest += (uint64_t)d->pool[i].check[k].check[0]->patient << k;
        }
        fclose(to);
        free(text);
}

static void compute_membership_digests(struct config *c)
{
        const char *arbiter = config_arbiter_type_name(c->arbiter.type);
        uint64_t members = HASH_INITIAL, vote = hash_bytes(HASH_INITIAL, arbiter, strlen(arbiter));

        for (size_t i = 0; i < c->node_count; i++)
                members = hash_bytes(members, c->node[i].name, strlen(c->node[i].name) + 1);
        members = hash_bytes(members, arbiter, strlen(arbiter));
        /* Include the arbiter's disk, so that nodes that vote on different disks cannot form one cluster. */
        members = hash_bytes(members, c->arbiter.device, strlen(c->arbiter.device));
        c->members_digest = (uint32_t)(members ^ members >> 32);
        vote = hash_bytes(vote, c->arbiter.device, strlen(c->arbiter.device));
        c->arbiter_digest = (uint32_t)(vote ^ vote >> 32);
}

/* Computes the digest of each group from its section in the canonical text. */
static void digest_groups(struct config *c)
{
        const char *end = c->text;

        for (size_t g = 0; g < c->group_count; g++) {
                const char *begin = strstr(end, "\ngroup ");
                assert(begin);
                end = strstr(begin, "\n}\n");
                assert(end);
                uint64_t hash = hash_bytes(HASH_INITIAL, begin, (size_t)(end - begin));
                c->group[g].digest = (uint32_t)(hash ^ hash >> 32) | 1;
        }
}

void config_compute_digests(struct config *c)
{
        size_t size = 0;
        FILE *to = memory_stream_open(&c->text, &size);

        config_print(c, to);
        fclose(to);
        c->digest = digest_text(c->text);
        compute_membership_digests(c);
        digest_groups(c);
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t r = 0; r < c->group[g].resource_count; r++)
                        if (config_director_of(&c->group[g].resource[r]))
                                digest_director(c, config_director_of(&c->group[g].resource[r]));
}
