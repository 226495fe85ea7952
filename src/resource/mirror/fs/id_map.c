/* Sends user and group names from the primary, and maps them to local IDs on a replica. */
#include "resource/mirror/fs/id_map.h"

#include "base/text.h"
#include "resource/mirror/problems.h"
#include "resource/mirror/net/protocol.h"
#include "resource/mirror/fs/tree.h"

#include <endian.h>
#include <errno.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#define PROBLEM "mirror-owners-differ"
#define MAPPING "owners"

struct owner {
        struct owner *next;
        struct identity primary;     /* the name is "" if the ID has none */
        enum identity_result result; /* on a replica: the result of looking up that name */
        uint32_t local;
        uint32_t number; /* position in the order of addition, starting at 1 */
};

static int by_id(const void *x, const void *y)
{
        const struct identity *a = &((const struct owner *)x)->primary,
                              *b = &((const struct owner *)y)->primary;

        return a->is_group != b->is_group ? a->is_group - b->is_group : (a->id > b->id) - (a->id < b->id);
}

static struct owner *find(const struct owners *o, bool is_group, uint32_t id)
{
        struct owner key;

        key.primary.is_group = is_group;
        key.primary.id = id;
        struct owner **found = tfind(&key, &o->index, by_id);
        return found ? *found : NULL;
}

static struct owner *add(struct owners *o, bool is_group, uint32_t id)
{
        struct owner *owner = malloc(sizeof(*owner));

        if (owner)
                *owner = (struct owner){.next = o->first,
                                        .primary = {.is_group = is_group, .id = id},
                                        .local = id,
                                        .number = o->first ? o->first->number + 1 : 1};
        if (!owner || !tsearch(owner, &o->index, by_id)) {
                free(owner);
                o->unresolved = true;
                return NULL;
        }
        o->first = owner;
        return owner;
}

void owners_clear(struct owners *o)
{
        tdestroy(o->index, free);
        *o = (struct owners){0};
}

static void map_acl(uint8_t *acl, size_t size, owners_id_fn *fn, void *user)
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
static void map_ids(struct item *is, owners_id_fn *fn, void *user)
{
        struct tree_attribute a;

        is->uid = fn(user, false, is->uid);
        is->gid = fn(user, true, is->gid);
        for (size_t at = 0; is->kind != ITEM_LINK && tree_next_extra(is->extra, is->extra_size, &at, &a);)
                if (strncmp(a.name, "system.posix_acl_", 17) == 0)
                        map_acl(is->extra + at - a.size, a.size, fn, user);
}

void owners_visit_ids(const struct item *is, owners_id_fn *fn, void *user)
{
        struct item same = *is;

        map_ids(&same, fn, user);
}

/* --- On the primary --- */

struct sender {
        struct owners *owners;
        struct wire *wire;
};

/* Sends the name of an ID if it differs from the name last sent. If the replica translates IDs, a new ID is
 * sent even if it has no name. The replica can then tell that ID from a local ID that results from a
 * translation. */
static void send_name(struct owners *o, struct wire *w, struct owner *owner, bool is_new)
{
        struct identity now = {.is_group = owner->primary.is_group, .id = owner->primary.id};

        if (identity_find_name(&now, o->by_name && !o->unresolved) == IDENTITY_PENDING) {
                o->unresolved |= o->by_name;
                return;
        }
        if (strcmp(now.name, owner->primary.name) == 0 && !(is_new && o->by_name))
                return;
        owner->primary = now;
        say_owner(w, &now);
}

/* Returns true if the ID should be added to the table. Once the table has IDENTITY_MAX IDs, an ID is added
 * only if it has a name and the replica translates IDs. */
static bool is_worth_adding(struct owners *o, struct identity *i)
{
        if (!o->first || o->first->number < IDENTITY_MAX)
                return true;
        if (!o->by_name)
                return false;
        enum identity_result result = identity_find_name(i, !o->unresolved);
        o->unresolved |= result == IDENTITY_PENDING;
        return result == IDENTITY_FOUND;
}

static uint32_t send_id(void *user, bool is_group, uint32_t id)
{
        const struct sender *s = user;

        if (id == 0 || find(s->owners, is_group, id) ||
            !is_worth_adding(s->owners, &(struct identity){.is_group = is_group, .id = id}))
                return id;
        struct owner *owner = add(s->owners, is_group, id);
        if (owner)
                send_name(s->owners, s->wire, owner, true);
        return id;
}

void owners_send(struct owners *o, struct wire *w, const struct item *is)
{
        owners_visit_ids(is, send_id, &(struct sender){o, w});
}

static bool send_item(void *user, const struct item *is)
{
        const struct sender *s = user;

        owners_send(s->owners, s->wire, is);
        return true;
}

void owners_send_changes(struct owners *o, struct wire *w, struct manifest *m)
{
        uint64_t generation = identity_generation();

        for (struct owner *owner = o->first; owner && generation != o->generation; owner = owner->next)
                send_name(o, w, owner, false);
        o->generation = generation;
        if (!o->loaded)
                manifest_owners(m, send_item, &(struct sender){o, w});
        o->loaded = true;
}

/* --- On a replica --- */

static uint64_t checksum(const struct owners *o, const struct owner *owner)
{
        uint64_t x = ((uint64_t)owner->primary.id << 32 | owner->local) * 0x9E3779B97F4A7C15ULL;

        if (!o->by_name || owner->local == owner->primary.id)
                return 0;
        return ((x ^ x >> 29) + owner->primary.is_group) * 0xBF58476D1CE4E5B9ULL >> 1;
}

static void resolve(struct owners *o, struct owner *owner)
{
        struct identity here = owner->primary;

        o->mapping ^= checksum(o, owner);
        owner->result = here.name[0] ? identity_find_id(&here, o->by_name && !o->unresolved) : IDENTITY_FOUND;
        owner->local = here.id;
        o->mapping ^= checksum(o, owner);
        o->unresolved |= o->by_name && owner->result == IDENTITY_PENDING;
        o->changed = true;
}

void owners_begin(struct owners *o, struct manifest *m, bool by_name)
{
        owners_clear(o);
        o->by_name = by_name;
        o->changed = true;
        o->requested = o->applied = manifest_number(m, MAPPING);
}

void owners_hear(struct owners *o, struct reader *r)
{
        struct identity heard;

        hear_owner(r, &heard);
        if (r->failed || heard.id == 0)
                return;
        struct owner *known = find(o, heard.is_group, heard.id),
                     *owner = known ? known : add(o, heard.is_group, heard.id);
        if (!owner)
                return;
        owner->primary = heard;
        resolve(o, owner);
        if (known || !o->loaded)
                return;
        /* A new ID arrives before the first file that uses it, so no existing file needs translating. */
        o->requested ^= checksum(o, owner);
        o->applied ^= checksum(o, owner);
}

static uint32_t translate(void *user, bool is_group, uint32_t id)
{
        const struct owner *owner = find(user, is_group, id);

        return owner ? owner->local : id;
}

void owners_translate(const struct owners *o, struct item *is)
{
        if (o->by_name)
                map_ids(is, translate, (void *)o);
}

int owners_find_origin(struct owners *o, struct identity *i)
{
        const struct owner *origin = NULL;

        for (const struct owner *w = o->first; w; w = w->next) {
                if (w->primary.is_group != i->is_group || w->local != i->id)
                        continue;
                if (origin && strcmp(origin->primary.name, w->primary.name) != 0)
                        return -ENOTUNIQ;
                origin = w;
        }
        if (origin && o->applied == o->mapping) {
                text_copy(i->name, sizeof(i->name), origin->primary.name);
                return 0;
        }
        /* Fall back to the local name of the ID. Either the primary has sent no name for it, or the local
         * files may still have the IDs of an earlier translation. */
        o->slow = identity_find_name(i, !o->slow) == IDENTITY_PENDING;
        return o->slow ? -EAGAIN : origin && strcmp(origin->primary.name, i->name) != 0 ? -ENOTUNIQ : 0;
}

struct restore_check {
        const struct owners *owners;
        char *why;
        size_t size;
        int error;
};

static uint32_t check_id(void *user, bool is_group, uint32_t id)
{
        struct restore_check *c = user;
        const struct owner *owner = find(c->owners, is_group, id);
        const char *kind = is_group ? "group" : "user";
        struct identity here = {.is_group = is_group, .id = id};
        bool named = owner && owner->primary.name[0];

        if (id == 0 || c->error)
                return id;
        enum identity_result result = named ? owner->result : identity_find_name(&here, true);
        if (result == (named ? IDENTITY_FOUND : IDENTITY_NONE))
                return id;
        c->error = result == IDENTITY_PENDING ? -EAGAIN : -ESRCH;
        if (result == IDENTITY_NONE)
                text_format(
                        c->why, c->size,
                        "its %s %s does not exist on the primary; create that %s and run the command again",
                        kind, owner->primary.name, kind);
        else if (result == IDENTITY_FOUND)
                text_format(
                        c->why, c->size,
                        "its %s ID %u had no name when the file was deleted, but now belongs to %s on the primary; copy the file manually (see haven-mirror(5), COMMANDS)",
                        kind, id, here.name);
        return id;
}

int owners_check_restore(const struct owners *o, const struct item *is, char *why, size_t size)
{
        struct restore_check c = {
                .owners = o, .why = why, .size = size, .error = o->unresolved ? -EAGAIN : 0};

        if (o->by_name)
                owners_visit_ids(is, check_id, &c);
        return c.error;
}

static void report(const struct owners *o)
{
        char text[2 * IDENTITY_NAME] = "", more[64] = "";
        size_t count = 0;

        for (const struct owner *w = o->first; w; w = w->next) {
                const char *kind = w->primary.is_group ? "group" : "user";
                bool missing = w->result == IDENTITY_NONE;
                if (!missing && (o->by_name || w->local == w->primary.id))
                        continue;
                count++;
                if (missing)
                        text_format(text, sizeof(text),
                                    "%s %s (ID %u on the primary) does not exist on this node", kind,
                                    w->primary.name, w->primary.id);
                else
                        text_format(text, sizeof(text),
                                    "%s %s has ID %u on the primary, but ID %u on this node", kind,
                                    w->primary.name, w->primary.id, w->local);
        }
        if (count > 1)
                text_format(more, sizeof(more), "; %zu users and groups differ in all", count);
        if (count > 0)
                mirror_problem_set(PROBLEM, "%s%s", text, more);
        else
                mirror_problem_clear(PROBLEM);
}

bool owners_review(struct owners *o, struct manifest *m, bool all, bool compared)
{
        uint64_t generation = identity_generation();

        if (all)
                o->requested = o->mapping;
        if (compared)
                o->applied = o->requested;
        for (struct owner *owner = o->first; owner && generation != o->generation; owner = owner->next)
                resolve(o, owner);
        o->generation = generation;
        o->loaded = true;
        if (o->changed)
                report(o);
        if (o->changed || compared) {
                manifest_begin(m);
                if (manifest_number(m, MAPPING) != o->applied)
                        manifest_set_number(m, MAPPING, o->applied);
                (void)manifest_commit(m);
        }
        o->changed = false;
        return o->requested != o->mapping;
}

void owners_end(struct owners *o)
{
        owners_clear(o);
        mirror_problem_clear(PROBLEM);
}
