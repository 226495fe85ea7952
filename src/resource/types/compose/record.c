/* The record of a project is the note "compose NAME", with the value "NODE REMEDY HAS_UNREPLICATED_STATE SERVICES". Later
 * releases may add words. The note "compose-accepted NAME", with the value "NODE HASH", overrules the record with that hash. */
#include "resource/types/compose/compose_internal.h"

#include "base/path.h"
#include "base/text.h"

#include <string.h>

#define RECORD_NAME(project)     PATH_FORMAT("compose %s", project)
#define ACCEPTANCE_NAME(project) PATH_FORMAT("compose-accepted %s", project)
#define ACCEPTANCE(node, record) PATH_FORMAT("%s %08x", node, text_hash(record))
/* A deleted note could return from a node that was offline. */
#define NO_NOTE "-"

static_assert(NAME_SIZE == 32 && RECORD_SERVICES_SIZE == 881, "the format below has these widths");

struct compose_record compose_parse_record(const char *note)
{
        struct compose_record record = {0};

        if (!note || sscanf(note, "%31s %u %u %880[0-9a-f]", record.node, &record.remedy,
                            &record.has_unreplicated_state, record.services) != 4)
                return (struct compose_record){0};
        return record;
}

static const char *get_note(const struct resource *r, const char *name)
{
        const struct engine_setup *s = &r->context->setup;

        return s->notes ? s->notes->get(s->user, name) : nullptr;
}

static void put_note(const struct resource *r, const char *name, const char *text)
{
        const struct engine_setup *s = &r->context->setup;
        const char *old = get_note(r, name);

        if (s->notes && strcmp(old ? old : NO_NOTE, text) != 0)
                (void)s->notes->put(s->user, name, text);
}

static const char *get_own_name(const struct resource *r)
{
        return r->context->setup.config->node[r->context->setup.self].name;
}

struct compose_record compose_read_record(const struct resource *r)
{
        return compose_parse_record(get_note(r, RECORD_NAME(r->config.name)));
}

bool compose_has_last_run_here(const struct resource *r, const struct compose_record *record)
{
        return !record->node[0] || strcmp(record->node, get_own_name(r)) == 0;
}

bool compose_is_current(const struct resource *r, const struct compose_record *record)
{
        const char *acceptance = get_note(r, ACCEPTANCE_NAME(r->config.name));

        return compose_has_last_run_here(r, record) ||
               (acceptance && strcmp(acceptance, ACCEPTANCE(get_own_name(r),
                                                            get_note(r, RECORD_NAME(r->config.name)))) == 0);
}

void compose_write_record(const struct compose_resource *c)
{
        const struct resource *r = &c->r;
        const char *services = json_get_string(c->watcher.report, "services");

        if (!services[0])
                return;
        if (strcmp(compose_read_record(r).node, get_own_name(r)) != 0)
                put_note(r, ACCEPTANCE_NAME(r->config.name), NO_NOTE);
        put_note(r, RECORD_NAME(r->config.name),
                 PATH_FORMAT("%s %u %d %s", get_own_name(r), c->remedy, compose_has_unreplicated_state(c),
                             services));
}

void compose_delete_record(const struct resource *r)
{
        put_note(r, RECORD_NAME(r->config.name), NO_NOTE);
}

bool compose_accept_loss(const struct engine_note_store *notes, void *user, const char *project,
                         const char *node, bool differs)
{
        const char *note = notes->get(user, RECORD_NAME(project)),
                   *earlier = notes->get(user, ACCEPTANCE_NAME(project));
        const struct compose_record record = compose_parse_record(note);

        return record.node[0] && strcmp(record.node, node) != 0 &&
               (differs || record.has_unreplicated_state) &&
               !(earlier && strcmp(earlier, ACCEPTANCE(node, note)) == 0) &&
               notes->put(user, ACCEPTANCE_NAME(project), ACCEPTANCE(node, note)) == 0;
}
