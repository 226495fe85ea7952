/* Implements the rules for discarding replaced files (M13, M14) and for advancing a replica's position (M8,
 * M17). */
#include "resource/mirror/apply/safety.h"

enum fate judge_replaced(const struct lines *past, uint64_t line, const struct replaced *r)
{
        bool contained = (line != 0 && r->stamp.line == line) || lines_contain(past, r->stamp);

        if (r->known && r->same)
                return FATE_DROP;
        if (!r->known || !contained || (r->content && r->lacked))
                return FATE_ASIDE;
        return r->content ? FATE_HOLD : FATE_DROP;
}

struct reach reach_begin(uint64_t told)
{
        return (struct reach){.told = told, .reach = told};
}

static void lower(struct reach *r, uint64_t to)
{
        if (to < r->reach)
                r->reach = to;
}

void reach_unfinished(struct reach *r, uint64_t line, struct stamp held, uint64_t first)
{
        if (held.line == line)
                lower(r, held.version);
        else
                lower(r, first > 0 ? first - 1 : 0);
}

void reach_out_of_sight(struct reach *r, uint64_t born)
{
        lower(r, born > 0 ? born - 1 : 0);
}

bool reach_claim(const struct reach *r, const struct lines *past, uint64_t line, uint64_t floor,
                 struct lines *mine)
{
        struct stamp newest = lines_newest(mine);

        if (r->reach < floor || (newest.line == line && newest.version >= r->reach))
                return false;
        if (newest.line != line)
                *mine = *past;
        lines_set(mine, (struct stamp){.line = line, .version = r->reach});
        return true;
}
