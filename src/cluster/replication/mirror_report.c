/* The text in which a node describes its copy of a mirror to the other nodes:
 *
 *     empty
 *     found
 *     copy[ TIMELINE VERSION OPENED UNPUBLISHED][; FLAGS TERM N BASE_TIMELINE BASE_VERSION]
 *
 * Readers ignore what follows the fields that they know. */
#include "cluster/replication/mirror_placement.h"

#include "base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static const char *const content_names[] = {"", "empty", "found", "copy"};

void mirror_report_format(const struct mirror_report *r, char text[static MIRROR_REPORT_SIZE])
{
        size_t n = text_format(text, MIRROR_REPORT_SIZE, "%s", content_names[r->content]);

        if (r->content == MIRROR_CONTENT_COPY && r->has_position)
                n += text_format(text + n, MIRROR_REPORT_SIZE - n, " %" PRIu64 " %" PRIu64 " %" PRIu64 " %d",
                                 r->position.timeline, r->position.version, r->opened, r->unpublished);
        if (r->content == MIRROR_CONTENT_COPY && r->has_flags)
                text_format(text + n, MIRROR_REPORT_SIZE - n, "; %u %u %u %" PRIu64 " %" PRIu64, r->flags,
                            r->stopped.term, r->stopped.n, r->base.timeline, r->base.version);
}

struct mirror_report mirror_report_parse(const char *text)
{
        struct mirror_report r = {0};
        int unpublished = 0;

        if (!text || strncmp(text, "copy", 4) != 0) {
                r.content = !text                        ? MIRROR_CONTENT_UNKNOWN
                            : strcmp(text, "empty") == 0 ? MIRROR_CONTENT_EMPTY
                            : strcmp(text, "found") == 0 ? MIRROR_CONTENT_FOUND
                                                         : MIRROR_CONTENT_UNKNOWN;
                return r;
        }
        const char *more = strchr(text, ';');
        r.content = MIRROR_CONTENT_COPY;
        r.has_position = sscanf(text, "copy %" SCNu64 " %" SCNu64 " %" SCNu64 " %d", &r.position.timeline,
                                &r.position.version, &r.opened, &unpublished) == 4;
        r.unpublished = unpublished;
        r.has_flags = more && sscanf(more, "; %u %u %u %" SCNu64 " %" SCNu64, &r.flags, &r.stopped.term,
                                     &r.stopped.n, &r.base.timeline, &r.base.version) == 5;
        return r;
}
