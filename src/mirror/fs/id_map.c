/* Sends user and group names from the primary, and maps them to local IDs on a replica. */
#include "mirror/fs/id_map.h"

#include "base/text.h"
#include "mirror/fs/tree.h"
#include "mirror/mirror.h"
#include "mirror/net/protocol.h"

#include <endian.h>
#include <errno.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#define PROBLEM_CODE         "mirror-owners-differ"
#define KEY_MAPPING_CHECKSUM "owners"

struct id_mapping {
        struct id_mapping *next;
        /* the user or group ID and its name on the primary; the name is "" if the ID has none */
        struct identity primary;
        enum identity_result result; /* on a replica: the result of looking up `primary.name` locally */
        uint32_t local_id;
        /* how many mappings existed after this one was added, so the newest one holds the total count */
        uint32_t number;
};

static int compare_by_id(const void *x, const void *y)
{
        const struct identity *a = &((const struct id_mapping *)x)->primary,
                              *b = &((const struct id_mapping *)y)->primary;

        return a->is_group != b->is_group ? a->is_group - b->is_group : (a->id > b->id) - (a->id < b->id);
}

static struct id_mapping *find_mapping(const struct id_map *o, bool is_group, uint32_t id)
{
        struct id_mapping key;

        key.primary.is_group = is_group;
        key.primary.id = id;
        struct id_mapping **found = tfind(&key, &o->index, compare_by_id);
        return found ? *found : nullptr;
}

static struct id_mapping *add_mapping(struct id_map *o, bool is_group, uint32_t id)
{
        struct id_mapping *owner = malloc(sizeof(*owner));

        if (owner)
                *owner = (struct id_mapping){.next = o->first,
                                             .primary = {.is_group = is_group, .id = id},
                                             .local_id = id,
                                             .number = o->first ? o->first->number + 1 : 1};
        if (!owner || !tsearch(owner, &o->index, compare_by_id)) {
                free(owner);
                o->unresolved = true;
                return nullptr;
        }
        o->first = owner;
        return owner;
}

void id_map_clear(struct id_map *o)
{
        tdestroy(o->index, free);
        *o = (struct id_map){0};
}

static void map_acl_ids(uint8_t *acl, size_t size, id_map_fn *fn, void *user)
{
        struct posix_acl_xattr_entry e;

        for (size_t at = sizeof(struct posix_acl_xattr_header); at + sizeof(e) <= size; at += sizeof(e)) {
                memcpy(&e, acl + at, sizeof(e));
                if (le16toh(e.e_tag) != ACL_USER && le16toh(e.e_tag) != ACL_GROUP)
                        continue;
                e.e_id = htole32(fn(user, le16toh(e.e_tag) == ACL_GROUP, le32toh(e.e_id)));
                memcpy(acl + at, &e, sizeof(e));
        }
}

/* Replaces each ID of the item, including those in its ACLs, by the result of `fn`. */
static void map_ids(struct item *is, id_map_fn *fn, void *user)
{
        struct tree_xattr a;

        is->uid = fn(user, false, is->uid);
        is->gid = fn(user, true, is->gid);
        for (size_t at = 0; is->type != ITEM_SYMLINK && tree_next_xattr(is->extra, is->extra_size, &at, &a);)
                if (strncmp(a.name, "system.posix_acl_", 17) == 0)
                        map_acl_ids(is->extra + at - a.size, a.size, fn, user);
}

void id_map_visit_item_ids(const struct item *is, id_map_fn *fn, void *user)
{
        struct item same = *is;

        map_ids(&same, fn, user);
}

/* --- On the primary --- */

struct owner_name_sender {
        struct id_map *id_map;
        struct channel *channel;
};

/* Sends the name of a user or group ID to the replica, unless the same name was already sent. If the replica
 * translates IDs, a new ID is sent even if it has no name. Such an ID is not translated, and the replica must
 * notice if another ID is translated to the same number. */
static void send_owner_name_if_changed(struct id_map *o, struct channel *w, struct id_mapping *owner,
                                       bool is_new)
{
        struct identity now = {.is_group = owner->primary.is_group, .id = owner->primary.id};

        if (identity_find_name(&now, o->by_name && !o->unresolved) == IDENTITY_PENDING) {
                o->unresolved |= o->by_name;
                return;
        }
        if (strcmp(now.name, owner->primary.name) == 0 && !(is_new && o->by_name))
                return;
        owner->primary = now;
        proto_send_owner_name(w, &now);
}

/* Returns true if the user or group ID should be added to the map `o`. Once the map has IDENTITY_CACHE_MAX
 * IDs, an ID is added only if it has a name and the replica translates IDs. */
static bool should_add_id(struct id_map *o, struct identity *i)
{
        if (!o->first || o->first->number < IDENTITY_CACHE_MAX)
                return true;
        if (!o->by_name)
                return false;
        enum identity_result result = identity_find_name(i, !o->unresolved);
        o->unresolved |= result == IDENTITY_PENDING;
        return result == IDENTITY_FOUND;
}

static uint32_t send_name_of_new_id(void *user, bool is_group, uint32_t id)
{
        const struct owner_name_sender *s = user;

        if (id == 0 || find_mapping(s->id_map, is_group, id) ||
            !should_add_id(s->id_map, &(struct identity){.is_group = is_group, .id = id}))
                return id;
        struct id_mapping *owner = add_mapping(s->id_map, is_group, id);
        if (owner)
                send_owner_name_if_changed(s->id_map, s->channel, owner, true);
        return id;
}

void id_map_send_item_names(struct id_map *o, struct channel *w, const struct item *is)
{
        id_map_visit_item_ids(is, send_name_of_new_id, &(struct owner_name_sender){o, w});
}

static bool send_item_names(void *user, const struct item *is)
{
        id_map_visit_item_ids(is, send_name_of_new_id, user);
        return true;
}

void id_map_send_changes(struct id_map *o, struct channel *w, struct manifest *m, bool idle)
{
        uint64_t generation = identity_generation();

        for (struct id_mapping *owner = o->first; owner && generation != o->generation; owner = owner->next)
                send_owner_name_if_changed(o, w, owner, false);
        o->generation = generation;
        if (o->loaded || (!idle && !o->by_name))
                return;
        manifest_for_each_owner(m, send_item_names, &(struct owner_name_sender){o, w});
        o->loaded = true;
}

/* --- On a replica --- */

static uint64_t mapping_checksum(const struct id_map *o, const struct id_mapping *owner)
{
        uint64_t x = ((uint64_t)owner->primary.id << 32 | owner->local_id) * 0x9E3779B97F4A7C15ULL;

        if (!o->by_name || owner->local_id == owner->primary.id)
                return 0;
        return ((x ^ x >> 29) + owner->primary.is_group) * 0xBF58476D1CE4E5B9ULL >> 1;
}

static void resolve_local_id(struct id_map *o, struct id_mapping *owner)
{
        struct identity here = owner->primary;

        o->current_checksum ^= mapping_checksum(o, owner);
        owner->result = here.name[0] ? identity_find_id(&here, o->by_name && !o->unresolved) : IDENTITY_FOUND;
        owner->local_id = here.id;
        o->current_checksum ^= mapping_checksum(o, owner);
        o->unresolved |= o->by_name && owner->result == IDENTITY_PENDING;
        o->changed = true;
}

void id_map_begin(struct id_map *o, struct manifest *m, bool by_name)
{
        id_map_clear(o);
        o->by_name = by_name;
        o->changed = true;
        o->requested_checksum = o->applied_checksum = manifest_get_number(m, KEY_MAPPING_CHECKSUM);
}

void id_map_receive_name(struct id_map *o, struct reader *r)
{
        struct identity heard;

        proto_decode_owner_name(r, &heard);
        if (r->failed || heard.id == 0)
                return;
        struct id_mapping *known = find_mapping(o, heard.is_group, heard.id),
                          *owner = known ? known : add_mapping(o, heard.is_group, heard.id);
        if (!owner)
                return;
        owner->primary = heard;
        resolve_local_id(o, owner);
        if (known || !o->loaded)
                return;
        /* Add the new mapping to both checksums, so that it does not trigger a request for the full file
         * list. A new ID arrives before the first file that uses it, so no existing file needs a new
         * owner. */
        o->requested_checksum ^= mapping_checksum(o, owner);
        o->applied_checksum ^= mapping_checksum(o, owner);
}

static uint32_t translate_id(void *user, bool is_group, uint32_t id)
{
        const struct id_mapping *owner = find_mapping(user, is_group, id);

        return owner ? owner->local_id : id;
}

void id_map_translate(const struct id_map *o, struct item *is)
{
        if (o->by_name)
                map_ids(is, translate_id, (void *)o);
}

int id_map_reverse_lookup(struct id_map *o, struct identity *i)
{
        const struct id_mapping *origin = nullptr;

        for (const struct id_mapping *w = o->first; w; w = w->next) {
                if (w->primary.is_group != i->is_group || w->local_id != i->id)
                        continue;
                if (origin && strcmp(origin->primary.name, w->primary.name) != 0)
                        return -ENOTUNIQ;
                origin = w;
        }
        if (origin && o->applied_checksum == o->current_checksum) {
                text_copy(i->name, sizeof(i->name), origin->primary.name);
                return 0;
        }
        /* Fall back to the local name of the ID. Either the primary has sent no name for it, or the local
         * files may still have the IDs of an earlier translation. */
        o->lookup_timed_out = identity_find_name(i, !o->lookup_timed_out) == IDENTITY_PENDING;
        return o->lookup_timed_out                                    ? -EAGAIN
               : origin && strcmp(origin->primary.name, i->name) != 0 ? -ENOTUNIQ
                                                                      : 0;
}

struct restore_check {
        const struct id_map *id_map;
        char *error_text;
        size_t size;
        int error;
};

static uint32_t check_id_for_restore(void *user, bool is_group, uint32_t id)
{
        struct restore_check *c = user;
        const struct id_mapping *owner = find_mapping(c->id_map, is_group, id);
        const char *kind = is_group ? "group" : "user";
        struct identity here = {.is_group = is_group, .id = id};
        bool named = owner && owner->primary.name[0];

        if (id == 0 || c->error)
                return id;
        enum identity_result result = named ? owner->result : identity_find_name(&here, true);
        if (result == (named ? IDENTITY_FOUND : IDENTITY_NOT_FOUND))
                return id;
        c->error = result == IDENTITY_PENDING ? -EAGAIN : -ESRCH;
        if (result == IDENTITY_NOT_FOUND)
                text_format(
                        c->error_text, c->size,
                        "its %s %s does not exist on the primary; create that %s and run the command again",
                        kind, owner->primary.name, kind);
        else if (result == IDENTITY_FOUND)
                text_format(
                        c->error_text, c->size,
                        "its %s ID %u had no name when the file was deleted, but now belongs to %s on the primary; copy the file manually (see haven-mirror(5), COMMANDS)",
                        kind, id, here.name);
        return id;
}

int id_map_check_restore(const struct id_map *o, const struct item *is, char *why, size_t size)
{
        struct restore_check c = {
                .id_map = o, .error_text = why, .size = size, .error = o->unresolved ? -EAGAIN : 0};

        if (o->by_name)
                id_map_visit_item_ids(is, check_id_for_restore, &c);
        return c.error;
}

static void report_id_mismatches(const struct id_map *o)
{
        char text[2 * IDENTITY_NAME_SIZE] = "", more[64] = "";
        size_t count = 0;

        for (const struct id_mapping *w = o->first; w; w = w->next) {
                const char *kind = w->primary.is_group ? "group" : "user";
                bool missing = w->result == IDENTITY_NOT_FOUND;
                if (!missing && (o->by_name || w->local_id == w->primary.id))
                        continue;
                count++;
                if (missing)
                        text_format(text, sizeof(text),
                                    "%s %s (ID %u on the primary) does not exist on this node", kind,
                                    w->primary.name, w->primary.id);
                else
                        text_format(text, sizeof(text),
                                    "%s %s has ID %u on the primary, but ID %u on this node", kind,
                                    w->primary.name, w->primary.id, w->local_id);
        }
        if (count > 1)
                text_format(more, sizeof(more), "; %zu users and groups differ in all", count);
        if (count > 0)
                mirror_problem_set(PROBLEM_CODE, "%s%s", text, more);
        else
                mirror_problem_clear(PROBLEM_CODE);
}

bool id_map_refresh(struct id_map *o, struct manifest *m, bool all, bool compared)
{
        uint64_t generation = identity_generation();

        if (all)
                o->requested_checksum = o->current_checksum;
        if (compared)
                o->applied_checksum = o->requested_checksum;
        for (struct id_mapping *owner = o->first; owner && generation != o->generation; owner = owner->next)
                resolve_local_id(o, owner);
        o->generation = generation;
        o->loaded = true;
        if (o->changed)
                report_id_mismatches(o);
        if (o->changed || compared) {
                manifest_begin(m);
                if (manifest_get_number(m, KEY_MAPPING_CHECKSUM) != o->applied_checksum)
                        manifest_set_number(m, KEY_MAPPING_CHECKSUM, o->applied_checksum);
                (void)manifest_commit(m);
        }
        o->changed = false;
        return o->requested_checksum != o->current_checksum;
}

void id_map_end(struct id_map *o)
{
        id_map_clear(o);
        mirror_problem_clear(PROBLEM_CODE);
}
