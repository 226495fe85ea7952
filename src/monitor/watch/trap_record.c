/* Encodes and decodes the record of a check's last trap for haven-core. */
#include "monitor/watch/trap_record.h"

#include "base/bytes.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Record format: version u8, name string, wall_us u64, status u16, message string. Later versions may append
 * fields. */
#define RECORD_VERSION 1

size_t trap_record_encode(const struct trap_record *trap, uint8_t bytes[static TRAP_RECORD_SIZE_MAX])
{
        struct writer w;

        writer_init(&w, bytes, TRAP_RECORD_SIZE_MAX);
        writer_put_u8(&w, RECORD_VERSION);
        writer_put_text(&w, trap->name);
        writer_put_u64(&w, (uint64_t)trap->wall_us);
        writer_put_u16(&w, (uint16_t)trap->status);
        writer_put_text(&w, trap->message);
        assert(!w.failed); /* TRAP_RECORD_SIZE_MAX is large enough for all fields. */
        return (size_t)(w.at - bytes);
}

int trap_record_decode(const uint8_t *bytes, size_t n, struct trap_record *ret_trap)
{
        struct trap_record p = {0};
        struct reader r;

        reader_init(&r, bytes, n);
        uint8_t version = reader_get_u8(&r);
        reader_get_text(&r, p.name, sizeof(p.name));
        p.wall_us = (int64_t)reader_get_u64(&r);
        p.status = reader_get_u16(&r);
        reader_get_text(&r, p.message, sizeof(p.message));
        if (r.failed || version != RECORD_VERSION || p.wall_us <= 0)
                return -EBADMSG;
        *ret_trap = p;
        return 0;
}

const char *trap_record_format_name(const struct watches *w, const struct watch_target *t, int check,
                                    char text[static TRAP_RECORD_NAME_SIZE])
{
        char name[WATCH_TARGET_NAME_SIZE];

        snprintf(text, TRAP_RECORD_NAME_SIZE, "%s/%s", watch_target_name(w, t, name),
                 watches_get_check_name(w, t, check));
        return text;
}

bool trap_record_check_is_configured(const struct config *config, const char *name)
{
        const char *slash = strrchr(name, '/');
        char watched[TRAP_RECORD_NAME_SIZE];
        int watch, service, host;

        if (slash == nullptr)
                return false;
        snprintf(watched, sizeof(watched), "%.*s", (int)(slash - name), name);
        if (config_find_watch_target(config, watched, &watch, &service, &host) < 0 || host < 0)
                return false;
        const struct config_service *s = &config->watch[watch].service[service];
        for (size_t i = 0; i < s->check_count; i++)
                if (strcmp(s->check[i].name, slash + 1) == 0)
                        return s->check[i].check[host]->type == CHECK_TRAP;
        return false;
}
