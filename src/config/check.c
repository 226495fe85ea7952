/* Defaults, copying, serialization and description of health check definitions. Linked into haven-checker as
 * well as the programs that read the configuration. */
#include "config/check.h"

#include "base/bytes.h"
#include "base/parse.h"
#include "config/schema/schema.h"
#include "config/value/url.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REASON_SIZE 256

static const char *const check_type_names[CHECK_TYPE_COUNT] = {
#define CHECK_TYPE(constant, name, ...) #name,
#include "config/check_list.def"
#undef CHECK_TYPE
};

const char *config_check_type_name(enum check_type kind)
{
        return check_type_names[kind];
}

int config_check_type_parse(const char *name, enum check_type *ret_kind)
{
        int index = text_index(name, check_type_names, CHECK_TYPE_COUNT);

        if (index < 0)
                return -EINVAL;
        *ret_kind = (enum check_type)index;
        return 0;
}

bool config_check_type_is_supported(enum check_type kind)
{
        switch (kind) {
#ifndef HAVE_POSTGRESQL
        case CHECK_POSTGRESQL: return false;
#endif
#ifndef HAVE_MYSQL
        case CHECK_MYSQL: return false;
#endif
        default: return true;
        }
}

/* Returns the NULL-terminated settings of a check type, including the common ones, in table order. The result
 * is cached, because thousands of checks may be built and sent at once. */
static const struct config_setting *const *settings_for_type(enum check_type kind)
{
        static const struct config_setting *found[CHECK_TYPE_COUNT][SECTION_SETTINGS_MAX + 1];
        const struct config_setting **to = found[kind], *setting;
        size_t n = 0;

        if (to[0])
                return to;
        for (size_t i = 0; (setting = schema_check_setting_at(i)); i++)
                if (schema_setting_applies_to(setting, "check", check_type_names[kind])) {
                        assert(n < SECTION_SETTINGS_MAX);
                        to[n++] = setting;
                }
        return to;
}

static bool is_common_setting(const struct config_setting *setting)
{
        return strcmp(setting->section, "check") == 0;
}

void config_check_init(struct config_check *c, enum check_type kind)
{
        struct setting_target to = {.object = c};
        char why[REASON_SIZE];

        *c = (struct config_check){.type = kind};
        for (const struct config_setting *const *each = settings_for_type(kind), *setting; (setting = *each);
             each++) {
                if (!setting->default_value || !setting->default_value[0] || setting->default_value[0] == '<')
                        continue;
                int error = setting->type->parse(setting, &to, setting->default_value, why, sizeof(why));
                assert(!error); /* A failure means that a default in schema/check.c is invalid. */
        }
        c->quick = c->interval;
}

void config_check_destroy(struct config_check *c)
{
        struct setting_target of = {.object = c};

        for (const struct config_setting *const *each = settings_for_type(c->type), *setting;
             (setting = *each); each++)
                if (setting->type->destroy)
                        setting->type->destroy(setting, &of);
}

int config_check_copy(const struct config_check *from, struct config_check *ret_copy)
{
        uint8_t bytes[CHECK_ENCODED_MAX];
        size_t common_size;
        int n = config_check_encode(from, bytes, &common_size);

        if (n < 0)
                return n;
        int error = config_check_decode(bytes, (size_t)n, ret_copy);
        assert(!error);
        memcpy(ret_copy->name, from->name, sizeof(from->name));
        ret_copy->place = from->place;
        return 0;
}

/* Serialization. An encoded check has three elements: a block with the settings that all types share, the
 * name of the type, and a block with the type's own settings. Each block is preceded by its length. Within a
 * block, each setting consists of its name, the number of values, and each value as text preceded by its
 * length. A patient check has PATIENT_MARK, a name without values, in its first block. */

#define PATIENT_MARK "patient"

static void encode_setting(struct writer *to, const struct config_setting *setting,
                           const struct setting_target *from, bool *ret_missing)
{
        const struct config_check *c = from->object;
        struct value_strings texts = {0};

        setting->type->format(setting, from, &texts);
        if (texts.count == 0) {
                *ret_missing |= setting->required && !(setting->replaced_by_socket && c->socket);
        } else {
                writer_put_text(to, setting->name);
                writer_put_u8(to, (uint8_t)texts.count);
        }
        for (size_t i = 0; i < texts.count; i++) {
                uint8_t *part = writer_begin_part(to);
                writer_put_bytes(to, texts.text[i], strlen(texts.text[i]));
                writer_end_part(to, part);
        }
        value_strings_free(&texts);
}

static bool encode_settings(struct writer *to, const struct config_check *c, bool common)
{
        struct setting_target from = {.object = (void *)c};
        bool missing = false;
        uint8_t *part = writer_begin_part(to);

        for (const struct config_setting *const *each = settings_for_type(c->type), *setting;
             (setting = *each); each++)
                if (is_common_setting(setting) == common && strcmp(setting->name, "name") != 0)
                        encode_setting(to, setting, &from, &missing);
        if (common && c->patient)
                writer_put_text(to, PATIENT_MARK);
        writer_end_part(to, part);
        return !missing;
}

int config_check_encode(const struct config_check *c, uint8_t bytes[static CHECK_ENCODED_MAX],
                        size_t *ret_common_size)
{
        struct writer to;
        bool whole;

        writer_init(&to, bytes, CHECK_ENCODED_MAX);
        whole = encode_settings(&to, c, true);
        *ret_common_size = (size_t)(to.at - bytes);
        writer_put_text(&to, check_type_names[c->type]);
        whole = encode_settings(&to, c, false) && whole;
        if (!whole)
                return -EINVAL;
        return to.failed ? -E2BIG : (int)(to.at - bytes);
}

static const struct config_setting *find_setting(enum check_type kind, const char *name)
{
        for (const struct config_setting *const *each = settings_for_type(kind), *setting; (setting = *each);
             each++)
                if (strcmp(setting->name, name) == 0)
                        return setting;
        return nullptr;
}

static void decode_value(struct reader *from, const struct config_setting *setting, struct config_check *c)
{
        struct setting_target to = {.object = c};
        struct reader part;
        char text[1024], why[REASON_SIZE];

        reader_get_part(from, &part);
        size_t n = reader_remaining(&part);
        const uint8_t *value = reader_get_bytes(&part, n);
        if (from->failed || !value || n >= sizeof(text) || memchr(value, '\0', n)) {
                from->failed = true;
                return;
        }
        memcpy(text, value, n);
        text[n] = '\0';
        if (setting->type->parse(setting, &to, text, why, sizeof(why)) != 0)
                from->failed = true;
}

/* Decodes one block of settings into `c`: the shared settings if `common` is true, otherwise those of the
 * check's type. Sets `from->failed` if a setting is invalid, appears twice, or does not belong in this
 * block. */
static void decode_settings(struct reader *from, struct config_check *c, bool common)
{
        const struct config_setting *seen[SECTION_SETTINGS_MAX];
        size_t count = 0;

        while (!from->failed && reader_remaining(from) > 0) {
                char name[NAME_SIZE];
                reader_get_text(from, name, sizeof(name));
                if (common && !from->failed && !c->patient && strcmp(name, PATIENT_MARK) == 0) {
                        c->patient = true;
                        continue;
                }
                const struct config_setting *setting = from->failed ? nullptr : find_setting(c->type, name);
                unsigned values = reader_get_u8(from);
                bool twice = false;
                for (size_t i = 0; i < count; i++)
                        twice |= seen[i] == setting;
                if (!setting || twice || is_common_setting(setting) != common || values == 0 ||
                    (values > 1 && !setting->is_list)) {
                        from->failed = true;
                        return;
                }
                seen[count++] = setting;
                for (unsigned i = 0; i < values && !from->failed; i++)
                        decode_value(from, setting, c);
        }
}

/* Returns true if a decoded check has all essential settings. Decoding validates only the values that are
 * present, so a missing setting would otherwise go unnoticed. */
static bool has_required_settings(const struct config_check *c)
{
        uint8_t bytes[CHECK_ENCODED_MAX];
        size_t common_size;

        return c->interval.us > 0 && c->quick.us > 0 && c->timeout.us > 0 && c->rise > 0 && c->fall > 0 &&
               config_check_encode(c, bytes, &common_size) > 0;
}

int config_check_decode(const uint8_t *bytes, size_t size, struct config_check *ret_check)
{
        struct config_check c = {0};
        struct reader from, common, own;
        char kind[NAME_SIZE];

        reader_init(&from, bytes, size);
        reader_get_part(&from, &common);
        reader_get_text(&from, kind, sizeof(kind));
        if (from.failed || config_check_type_parse(kind, &c.type) != 0)
                return -EBADMSG;
        reader_get_part(&from, &own);
        decode_settings(&common, &c, true);
        decode_settings(&own, &c, false);
        if (from.failed || common.failed || own.failed || reader_remaining(&from) != 0 ||
            !has_required_settings(&c)) {
                config_check_destroy(&c);
                return -EBADMSG;
        }
        *ret_check = c;
        return 0;
}

/* Descriptions of a check's target, for messages to operators. */

/* Describes a command check by its program and hosts. The arguments are omitted, because they may contain a
 * password. */
static void format_command_target(const struct check_command *command, char text[static CHECK_TARGET_SIZE])
{
        const char *program = command->argv ? command->argv[0] : "", *slash = strrchr(program, '/');
        size_t n = (size_t)snprintf(text, CHECK_TARGET_SIZE, "command %.100s", slash ? slash + 1 : program);

        for (char **h = command->hosts; h && *h && n < CHECK_TARGET_SIZE; h++)
                n += (size_t)snprintf(text + n, CHECK_TARGET_SIZE - n, " %s", *h);
}

static void format_http_target(const struct config_check *c, char text[static CHECK_TARGET_SIZE])
{
        const char *url = c->http.url ? c->http.url : "http";
        FILE *to = fmemopen(text, CHECK_TARGET_SIZE, "w");

        if (!to)
                abort();
        url_print_masked(url, strlen(url), false, to);
        if (c->socket)
                fprintf(to, " at %s", c->socket);
        fclose(to);
        text[CHECK_TARGET_SIZE - 1] = '\0';
}

static bool format_target_setting(const struct config_check *c, char text[static CHECK_TARGET_SIZE])
{
        struct setting_target from = {.object = (void *)c};

        for (const struct config_setting *const *each = settings_for_type(c->type); *each; each++)
                if ((*each)->names_target) {
                        const char *value = *SETTING_FIELD(char *, *each, &from);
                        snprintf(text, CHECK_TARGET_SIZE, "%s %s", check_type_names[c->type],
                                 value ? value : "");
                        return true;
                }
        return false;
}

/* Writes the description for those check types whose target is not an address and port, for example a URL or
 * a file. Returns false, without writing anything, for all other types. */
static bool format_non_address_target(const struct config_check *c, char text[static CHECK_TARGET_SIZE])
{
        switch (c->type) {
        case CHECK_TCP:
                if (c->socket)
                        snprintf(text, CHECK_TARGET_SIZE, "socket %s", c->socket);
                return c->socket != nullptr;
        case CHECK_HTTP: format_http_target(c, text); return true;
        case CHECK_COMMAND: format_command_target(&c->command, text); return true;
        case CHECK_LOAD: snprintf(text, CHECK_TARGET_SIZE, "load"); return true;
        case CHECK_TRAP:
                snprintf(text, CHECK_TARGET_SIZE, "trap %s:%s", c->trap.group ? c->trap.group : "",
                         c->trap.service ? c->trap.service : "");
                return true;
        case CHECK_SYSTEMD:
                snprintf(text, CHECK_TARGET_SIZE, "unit %s", c->systemd.unit ? c->systemd.unit : "");
                return true;
        default: return format_target_setting(c, text);
        }
}

const char *config_check_format_target(const struct config_check *c, char text[static CHECK_TARGET_SIZE])
{
        char ip[IP_TEXT_SIZE] = "", port[8] = "";
        const char *host = ip;

        if (format_non_address_target(c, text))
                return text;
        if (c->ip.family != 0)
                ip_format(&c->ip, ip);
        else if (c->host)
                host = c->host;
        if (c->port != 0)
                snprintf(port, sizeof(port), ":%u", c->port);
        snprintf(text, CHECK_TARGET_SIZE, port[0] && c->ip.family == AF_INET6 ? "%s [%s]%s" : "%s %s%s",
                 check_type_names[c->type], host, port);
        if (c->type == CHECK_DNS && c->dns.name) {
                size_t n = strlen(text);
                snprintf(text + n, CHECK_TARGET_SIZE - n, " %s", c->dns.name);
        }
        return text;
}
