/* Keeps the records of last_use.h in one note for each group and node: "TERM N", followed by "#" and the hash
 * of each mirror's path. */
#include "resource/types/mirror/last_use.h"

#include "base/text.h"
#include "resource/types/mirror/mirror_internal.h"

#include <inttypes.h>
#include <stdio.h>

#define HASH_TEXT_SIZE sizeof(" #01234567")

static const char *format_name(const struct engine_setup *setup, const char *group, int node,
                               char name[static MIRROR_NOTE_NAME_SIZE])
{
        text_format(name, MIRROR_NOTE_NAME_SIZE, "last-use %s %s", group, setup->config->node[node].name);
        return name;
}

static bool is_mirrored(const struct resource *r)
{
        const struct mirror_resource *m = (const struct mirror_resource *)r;

        return r->config.kind == RESOURCE_MIRROR && m->status.mark != MIRROR_TREE_EMPTY &&
               m->status.mark != MIRROR_TREE_PREEXISTING_FILES;
}

void mirror_last_use_record(const struct engine_setup *setup, const char *group, struct engine_epoch epoch,
                            struct resource *const *resource, size_t count)
{
        char name[MIRROR_NOTE_NAME_SIZE], text[32 + RESOURCES_MAX * HASH_TEXT_SIZE];
        size_t n = text_format(text, sizeof(text), "%" PRIu32 " %" PRIu32, epoch.term, epoch.n);

        for (size_t i = 0; i < count; i++)
                if (is_mirrored(resource[i]))
                        n += text_format(text + n, sizeof(text) - n, " #%08" PRIx32,
                                         text_hash(resource[i]->config.name));
        mirror_update_note(setup, format_name(setup, group, setup->self, name), text);
}

void mirror_last_use_withdraw(const struct engine_setup *setup, const char *group)
{
        char name[MIRROR_NOTE_NAME_SIZE];

        mirror_update_note(setup, format_name(setup, group, setup->self, name), nullptr);
}

struct mirror_last_use mirror_last_use_find(const struct engine_setup *setup,
                                            const struct config_group *group, const char *path)
{
        char name[MIRROR_NOTE_NAME_SIZE], hash[HASH_TEXT_SIZE];
        struct mirror_last_use last = {.node = -1};

        text_format(hash, sizeof(hash), "#%08" PRIx32, text_hash(path));
        for (size_t i = 0; setup->notes && group && i < group->node_count; i++) {
                const char *text =
                        setup->notes->get(setup->user, format_name(setup, group->name, group->node[i], name));
                struct epoch epoch;

                if (text && sscanf(text, "%" SCNu32 " %" SCNu32, &epoch.term, &epoch.n) == 2 &&
                    epoch_compare(epoch, last.epoch) > 0)
                        last = (struct mirror_last_use){.epoch = epoch,
                                                        .node = group->node[i],
                                                        .mirrored = text_has_word(text, hash)};
        }
        return last;
}
