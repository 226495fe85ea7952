/* Implements the rules for discarding replaced files (mirror rules M13, M14) and for advancing a replica's
 * position (mirror rules M8, M17). */
#include "mirror/apply/safety.h"

enum old_file_disposal apply_choose_old_file_disposal(const struct timelines *history, uint64_t line,
                                                      const struct replaced_file *r)
{
        bool contained = (line != 0 && r->stamp.timeline == line) || timelines_contain(history, r->stamp);

        if (r->matches_manifest && r->same_content)
                return DISPOSAL_DISCARD;
        if (!r->matches_manifest || !contained || (r->has_content && r->missing_on_primary))
                return DISPOSAL_QUARANTINE;
        return r->has_content ? DISPOSAL_KEEP_TEMPORARILY : DISPOSAL_DISCARD;
}

struct batch_position apply_position_init(uint64_t published)
{
        return (struct batch_position){.received_version = published, .applied_version = published};
}

static void limit_position(struct batch_position *r, uint64_t to)
{
        if (to < r->applied_version)
                r->applied_version = to;
}

void apply_cap_position_for_unapplied(struct batch_position *r, uint64_t line, struct version_stamp held,
                                      uint64_t first)
{
        if (held.timeline == line)
                limit_position(r, held.version);
        else
                limit_position(r, first > 0 ? first - 1 : 0);
}

void apply_cap_position_for_vanished(struct batch_position *r, uint64_t created_version)
{
        limit_position(r, created_version > 0 ? created_version - 1 : 0);
}

bool apply_position_commit(const struct batch_position *r, const struct timelines *history, uint64_t line,
                           uint64_t floor, struct timelines *mine)
{
        struct version_stamp newest = timelines_newest(mine);

        if (r->applied_version < floor || (newest.timeline == line && newest.version >= r->applied_version))
                return false;
        if (newest.timeline != line)
                *mine = *history;
        timelines_set_version(mine, (struct version_stamp){.timeline = line, .version = r->applied_version});
        return true;
}
