/* What the two nodes of a volume agree on: its size, and whose files it starts from.
 *
 * Each node publishes the note "volume GROUP NAME NODE", whose value is
 * "INCARNATION RANK CONTENT DATA_BYTES SIZE IS_MOUNTED INCOMING ENCRYPTION|PATHS|OWNERS|DEVICE_SIZE WANTED_SIZE".
 * Later releases may add numbers and parts. */
#include "resource/types/volume/volume_internal.h"

#include "base/text.h"
#include "resource/types/mirror/last_use.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#define NOTE_NAME_SIZE (3 * NAME_SIZE + 16)
#define NOTE_SIZE      (VOLUME_HASHES_SIZE + VOLUME_OWNERS_SIZE + 128)
#define GIB            (UINT64_C(1) << 30)

static const char *format_note_name(const struct resource *r, int node, char name[static NOTE_NAME_SIZE])
{
        text_format(name, NOTE_NAME_SIZE, "volume %s %s %s", r->group, r->config.name,
                    r->context->setup.config->node[node].name);
        return name;
}

struct volume_facts volume_parse_note(const char *note, uint32_t incarnation)
{
        const char *paths = note ? strchr(note, '|') : nullptr,
                   *owners = paths ? strchr(paths + 1, '|') : nullptr;
        struct volume_facts f = {0};
        uint32_t writer;

        if (!owners ||
            sscanf(note, "%" SCNu32 " %u %u %" SCNu64 " %" SCNu64 " %u %u %u", &writer, &f.rank, &f.content,
                   &f.data_bytes, &f.size, &f.is_mounted, &f.incoming, &f.encryption) < 7 ||
            writer != incarnation)
                return (struct volume_facts){0};
        text_format(f.paths, sizeof(f.paths), "%.*s", (int)(owners - paths - 1), paths + 1);
        text_format(f.owners, sizeof(f.owners), "%.*s", (int)strcspn(owners + 1, "|"), owners + 1);
        (void)sscanf(owners + 1 + strcspn(owners + 1, "|"), "|%" SCNu64 " %" SCNu64, &f.device_size,
                     &f.wanted_size);
        return f;
}

static void publish_facts(const struct volume_resource *v)
{
        const struct engine_setup *s = &v->r.context->setup;
        const struct volume_facts *f = &v->own;
        char name[NOTE_NAME_SIZE], note[NOTE_SIZE];

        text_format(note, sizeof(note),
                    "%" PRIu32 " %u %u %" PRIu64 " %" PRIu64 " %u %u %u|%s|%s|%" PRIu64 " %" PRIu64,
                    s->notes->incarnation(s->user, s->self), f->rank, f->content, f->data_bytes, f->size,
                    f->is_mounted, f->incoming, f->encryption, f->paths, f->owners, f->device_size,
                    f->wanted_size);
        const char *published = s->notes->get(s->user, format_note_name(&v->r, s->self, name));
        if (!published || strcmp(published, note) != 0)
                (void)s->notes->put(s->user, name, note);
}

static enum volume_rank rank_own_files(const struct volume_resource *v, const struct config_group *g)
{
        const struct engine_setup *s = &v->r.context->setup;

        if (!v->is_measured || v->own.content == CONTENT_PRESENT || !s->notes->is_synced(s->user))
                return RANK_UNKNOWN;
        if (v->r.state == RESOURCE_STARTED)
                return RANK_RUNS;
        if (mirror_last_use_find(s, g, "").node == s->self)
                return RANK_RAN_LAST;
        return v->own.data_bytes > 0 ? RANK_HAS_FILES : RANK_NO_FILES;
}

void volume_exchange_facts(struct volume_resource *v)
{
        const struct engine_setup *s = &v->r.context->setup;
        const struct config_group *g = resource_find_group(&v->r);
        char name[NOTE_NAME_SIZE];

        if (!s->notes || !g || g->node_count != 2)
                return;
        v->peer_node = g->node[g->node[0] == s->self];
        const char *note = s->is_offline(s->user, v->peer_node)
                                   ? nullptr
                                   : s->notes->get(s->user, format_note_name(&v->r, v->peer_node, name));
        struct volume_facts peer = volume_parse_note(note, s->notes->incarnation(s->user, v->peer_node));
        /* The note of a former primary can be older than a change of the paths. */
        peer.is_mounted = peer.is_mounted && v->instructions.upstream == v->peer_node;
        if (peer.size != v->peer.size || peer.wanted_size != v->peer.wanted_size ||
            peer.is_mounted > v->peer.is_mounted || strcmp(peer.paths, v->peer.paths) != 0)
                v->check.due = INSTANT_LONG_AGO;
        v->peer = peer;
        v->own.rank = rank_own_files(v, g);
        publish_facts(v);
}

uint64_t volume_choose_size(const struct volume_resource *v)
{
        uint64_t size = MAX((uint64_t)config_as_volume(&v->r.config)->size, v->peer.size);

        if (v->peer.size == 0 && v->peer.rank == RANK_UNKNOWN)
                return 0;
        return size != 0 ? size : (2 * MAX(v->own.data_bytes, v->peer.data_bytes) / GIB + 1) * GIB;
}

/* While both backing stores are empty, the node whose files are to be copied reports that it has the data. The cluster
 * then chooses that node, as it does for a database. */
static void classify_empty_store(struct volume_resource *v)
{
        const struct config_group *g = resource_find_group(&v->r);

        if (v->peer.content == CONTENT_PRESENT)
                return;
        if (!g || v->peer.content == CONTENT_UNKNOWN || v->own.rank == RANK_UNKNOWN ||
            v->peer.rank == RANK_UNKNOWN) {
                v->view.status.data = v->instructions.serial == 0 ? DATA_REPLICA_UNKNOWN : DATA_REPLICA_EMPTY;
                return;
        }
        bool wins = v->own.rank > v->peer.rank || (v->own.rank == v->peer.rank && g->node[0] != v->peer_node);
        if (wins && v->own.rank > RANK_NO_FILES)
                v->view.status.data = DATA_REPLICA_UNVERIFIED;
        /* A placeholder shows that the files are in a volume whose backing stores are missing. */
        v->view.is_new =
                !v->has_placeholders || v->own.rank == RANK_RUNS || (!wins && v->peer.rank > RANK_NO_FILES);
}

void volume_update_view(struct volume_resource *v)
{
        struct data_observed_state *is = &v->view.status;

        v->view = *resource_get_replica_view(v->drbd);
        v->own.content = is->data == DATA_REPLICA_UNKNOWN ? CONTENT_UNKNOWN
                         : is->data == DATA_REPLICA_EMPTY ? CONTENT_NONE
                                                          : CONTENT_PRESENT;
        if (is->data == DATA_REPLICA_EMPTY)
                classify_empty_store(v);
        v->is_measured &= v->own.content != CONTENT_PRESENT;
        /* An equal copy of a volume that does not have the files yet must not become synchronous. A volume that has
         * them needs no mount for that, so that the other node can take the group back if this one cannot start. */
        bool has_files = v->own.is_mounted
                                 ? v->own.incoming == 0 || v->own.paths[0]
                                 : v->is_in_use && v->instructions.initial_data == INITIAL_DATA_MARKED;
        if (!(v->instructions.sync_set >> v->peer_node & 1) && !has_files)
                is->complete = 0;
}
