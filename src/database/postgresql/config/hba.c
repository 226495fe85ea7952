/* Generates the PostgreSQL server's client authentication file from the user's pg_hba.conf and the rules that
 * haven needs. */
#include "database/postgresql/config/settings.h"

#include "base/cleanup.h"
#include "base/system/memory_file.h"
#include "base/text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define LINE_SIZE  8192
#define WHITESPACE " \t\r"
/* In the generated haven_hba.conf, this is appended to each rule that was copied from the user's pg_hba.conf,
 * followed by the rule's original line number. */
#define SOURCE_LINE_COMMENT " # line "
/* Header line of the generated haven_hba.conf, followed by a digest of pg_ident.conf. */
#define IDENT_DIGEST_COMMENT "# User name maps: "

struct hba_rule {
        /* `method` and `option` are valid only for a local rule. */
        char type[32], databases[1024], users[1024], method[64], option[256];
};

/* Returns the length of a token, which ends at an unquoted space, comma or comment. */
static size_t token_length(const char *at)
{
        size_t n = 0;

        for (bool quoted = false; at[n] != '\0' && (quoted || strchr(" \t,\r#", at[n]) == nullptr); n++)
                quoted ^= at[n] == '"';
        return n;
}

static bool is_include_directive(const char *token, size_t n)
{
        return (n == 7 && strncmp(token, "include", n) == 0) ||
               (n == 11 && strncmp(token, "include_dir", n) == 0) ||
               (n == 17 && strncmp(token, "include_if_exists", n) == 0);
}

void pg_hba_resolve_paths(const char *line, const char *directory, char *to, size_t size)
{
        bool first = true, file_next = false;
        size_t n = 0;

        to[0] = '\0';
        while (*line != '\0' && *line != '#') {
                size_t blanks = strspn(line, " \t,\r"), length = token_length(line + blanks);
                const char *token = line + blanks;
                bool file = file_next || (length > 1 && token[0] == '@');
                size_t mark = !file_next && file ? 1 : 0, quote = token[mark] == '"' ? 1 : 0;

                n += text_format(to + n, size - n, "%.*s", (int)blanks, line);
                if (file && token[mark + quote] != '/')
                        n += text_format(to + n, size - n, "%.*s%s/%.*s", (int)(mark + quote), token,
                                         directory, (int)(length - mark - quote), token + mark + quote);
                else
                        n += text_format(to + n, size - n, "%.*s", (int)length, token);
                file_next = first && is_include_directive(token, length);
                first = false;
                line = token + length;
        }
}

/* Copies the next field, which can be a comma-separated list, without its quotes. */
static void next_field(const char **at, char *to, size_t size)
{
        const char *c = *at + strspn(*at, WHITESPACE);
        size_t n = 0;
        char last = ',';

        for (bool quoted = false; *c != '\0' && (quoted || *c != '#'); c++) {
                bool blank = !quoted && strchr(WHITESPACE, *c) != nullptr;

                if (blank && last != ',')
                        break;
                quoted ^= *c == '"';
                if (!blank)
                        last = *c;
                if (!blank && *c != '"' && n + 1 < size)
                        to[n++] = *c;
        }
        to[n] = '\0';
        *at = c;
}

static void parse_rule(const char *line, struct hba_rule *r)
{
        next_field(&line, r->type, sizeof(r->type));
        next_field(&line, r->databases, sizeof(r->databases));
        next_field(&line, r->users, sizeof(r->users));
        next_field(&line, r->method, sizeof(r->method));
        next_field(&line, r->option, sizeof(r->option));
}

/* Copies the next logical line, and adds the number of physical lines to `*number`. From version 14 on, a
 * trailing backslash continues a line. */
static bool next_line(const struct data_context *d, const char **at, unsigned int *number,
                      char to[static LINE_SIZE])
{
        bool continues = true;
        size_t n = 0;

        if (**at == '\0')
                return false;
        while (continues) {
                size_t whole = strcspn(*at, "\n"), length = whole - (whole > 0 && (*at)[whole - 1] == '\r');

                continues =
                        pg_get_engine(d)->install.version >= 14 && length > 0 && (*at)[length - 1] == '\\';
                n += text_format(to + n, LINE_SIZE - n, "%.*s", (int)(length - continues), *at);
                *at += whole + ((*at)[whole] == '\n');
                (*number)++;
        }
        return true;
}

static char *resolve_file_setting(const struct data_context *d, const char *setting, const char *fallback,
                                  char to[static PG_PATH_SIZE])
{
        const char *file = pg_conf_value(&pg_get_engine(d)->files.conf, setting, fallback);

        if (file[0] != '/')
                return pg_data_path(d, file, to);
        text_copy(to, PG_PATH_SIZE, file);
        return to;
}

char *pg_hba_path(const struct data_context *d, char to[static PG_PATH_SIZE])
{
        return resolve_file_setting(d, "hba_file", "pg_hba.conf", to);
}

/* Returns a digest of all user name maps. Sets *ret_maps_user if `map` maps the server's operating system
 * user to the role of the same name. */
static uint32_t read_ident_maps(const struct data_context *d, const char *map, bool *ret_maps_user)
{
        char path[PG_PATH_SIZE], line[LINE_SIZE];
        auto_free char *text =
                pg_conf_load_text(resolve_file_setting(d, "ident_file", "pg_ident.conf", path));
        unsigned int number = 0;
        uint32_t digest = 0;
        struct hba_rule r;

        *ret_maps_user = false;
        for (const char *at = text; at != nullptr && next_line(d, &at, &number, line);) {
                parse_rule(line, &r);
                if (r.type[0] != '\0')
                        digest = ((digest * 31 + text_hash(r.type)) * 31 + text_hash(r.databases)) * 31 +
                                 text_hash(r.users);
                *ret_maps_user |= strcmp(r.type, map) == 0 && strcmp(r.databases, d->settings.user) == 0 &&
                                  strcmp(r.users, d->settings.user) == 0;
        }
        return digest;
}

static bool rule_lists_server_user(const struct data_context *d, const struct hba_rule *r)
{
        return text_list_contains(r->users, "all") || text_list_contains(r->users, d->settings.user);
}

/* Returns true if the rule could apply to haven-data's local connections. Groups, files and patterns are not
 * expanded, but assumed to match. */
static bool may_match_local_connection(const struct data_context *d, const struct hba_rule *r)
{
        return is_include_directive(r->type, strlen(r->type)) ||
               (strcmp(r->type, "local") == 0 && strcmp(r->databases, "replication") != 0 &&
                (rule_lists_server_user(d, r) || strpbrk(r->users, "+@/") != nullptr));
}

static bool rule_allows_haven(const struct data_context *d, const struct hba_rule *r)
{
        bool admits = strcmp(r->method, "peer") == 0 || strcmp(r->method, "ident") == 0;

        if (admits && strncmp(r->option, "map=", 4) == 0)
                read_ident_maps(d, r->option + 4, &admits);
        return admits || strcmp(r->method, "trust") == 0;
}

static void write_replication_rule(const struct data_context *d, FILE *to, const struct ip *ip)
{
        char text[IP_TEXT_SIZE];

        fprintf(to, "%s replication,postgres,template1 " PG_REPLICATION_USER " %s/%zu scram-sha-256\n",
                d->settings.tls == DATA_TLS_PREFER ? "host" : "hostssl", ip_format(ip, text),
                8 * ip_size(ip));
}

static bool is_source_address(const struct data_settings *s, const struct ip *ip)
{
        for (size_t i = 0; i < s->sources.count; i++)
                if (ip_equal(&s->sources.ip[i], ip))
                        return true;
        return false;
}

/* Writes the pg_hba rules for haven's replication role, which may connect only from the nodes' addresses. The
 * administrator can allow further addresses with a rule in pg_hba.conf that names only that role. */
static void write_replication_rules(const struct data_context *d, FILE *to, const char *at,
                                    const char *directory)
{
        const struct data_settings *s = &d->settings;
        char line[LINE_SIZE], copied[LINE_SIZE];
        unsigned int number = 0;
        struct hba_rule r;
        struct ip ip;

        for (size_t i = 0; i < s->sources.count; i++)
                write_replication_rule(d, to, &s->sources.ip[i]);
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (s->node[i].name[0] != '\0' && ip_parse(s->node[i].address, &ip) == 0 &&
                    !is_source_address(s, &ip))
                        write_replication_rule(d, to, &ip);
        if (s->tls != DATA_TLS_PREFER)
                fputs("hostnossl all,replication " PG_REPLICATION_USER " all reject\n", to);
        while (next_line(d, &at, &number, line)) {
                parse_rule(line, &r);
                pg_hba_resolve_paths(line, directory, copied, sizeof(copied));
                if (strcmp(r.users, PG_REPLICATION_USER) == 0)
                        fprintf(to, "%s\n", copied);
        }
        fputs("host all,replication " PG_REPLICATION_USER
              " all reject\nlocal all,replication " PG_REPLICATION_USER " reject\n",
              to);
}

/* Copies the user's rules, and inserts the rule that lets haven-data connect locally without a password. That
 * rule goes as late as possible, so that it overrides as little as possible: directly before the first rule
 * that could lock haven-data out. */
static void write_user_rules(const struct data_context *d, FILE *to, const char *at, const char *directory,
                             struct pg_hba_findings *notes)
{
        char line[LINE_SIZE], copied[LINE_SIZE];
        bool admitted = false;
        struct hba_rule r;

        for (unsigned int read = 0, number = 1; next_line(d, &at, &read, line); number = read + 1) {
                parse_rule(line, &r);
                if (r.type[0] == '\0')
                        continue;
                if (notes->first_hostssl_line == 0 && strcmp(r.type, "hostssl") == 0)
                        notes->first_hostssl_line = number;
                if (!admitted && may_match_local_connection(d, &r) && !rule_allows_haven(d, &r)) {
                        fprintf(to, "local all \"%s\" peer\n", d->settings.user);
                        admitted = notes->added_local_rule = true;
                        notes->shadowed_line = number;
                }
                admitted |= may_match_local_connection(d, &r) && rule_lists_server_user(d, &r) &&
                            text_list_contains(r.databases, "all");
                pg_hba_resolve_paths(line, directory, copied, sizeof(copied));
                fprintf(to, "%s" SOURCE_LINE_COMMENT "%u\n", copied, number);
        }
        if (!admitted)
                fprintf(to, "local all \"%s\" peer\n", d->settings.user);
        notes->added_local_rule |= !admitted;
}

char *pg_hba_generate(const struct data_context *d, struct pg_hba_findings *ret_notes)
{
        char path[PG_PATH_SIZE], *user = pg_conf_load_text(pg_hba_path(d, path)), *text = nullptr;
        size_t n;
        bool ignored;

        *ret_notes = (struct pg_hba_findings){0};
        if (user == nullptr)
                return nullptr;
        FILE *to = memory_stream_open(&text, &n);
        fprintf(to, "# Generated by haven from %s. Edit that file instead.\n" IDENT_DIGEST_COMMENT "%08x\n",
                path, (unsigned int)read_ident_maps(d, "", &ignored));
        *strrchr(path, '/') = '\0';
        write_replication_rules(d, to, user, path);
        write_user_rules(d, to, user, path, ret_notes);
        free(user);
        if (fclose(to) != 0)
                abort();
        return text;
}

int pg_hba_write(const struct data_context *d)
{
        static uint32_t last_hash;
        struct pg_hba_findings notes;
        auto_free char *text = pg_hba_generate(d, &notes);
        int r = text == nullptr ? -errno : pg_conf_write_if_changed(PG_DATA_PATH(d, PG_HBA_FILE), text);

        if (r > 0 && text_hash(text) == last_hash)
                r = PG_HBA_RESTORED;
        last_hash = r >= 0 ? text_hash(text) : 0;
        return r;
}

unsigned int pg_hba_source_line(const char *text, unsigned int line)
{
        for (; line > 1 && text != nullptr; line--) {
                text = strchr(text, '\n');
                text += text != nullptr;
        }
        const char *origin = text == nullptr ? nullptr
                                             : memmem(text, strcspn(text, "\n"), SOURCE_LINE_COMMENT,
                                                      strlen(SOURCE_LINE_COMMENT));
        return origin == nullptr ? 0
                                 : (unsigned int)strtoul(origin + strlen(SOURCE_LINE_COMMENT), nullptr, 10);
}

/* Copies the next of the user's rules with normalized spacing. Returns its line number, or 0 if there are no
 * more. Rules for physical replication are skipped, because they usually name the other node and so differ
 * between the nodes. */
static unsigned int next_user_rule(const char **at, char to[static LINE_SIZE])
{
        char line[LINE_SIZE], field[1024];
        struct hba_rule r;

        to[0] = '\0';
        while (**at != '\0') {
                size_t length = strcspn(*at, "\n"), n = 0;
                unsigned int number = pg_hba_source_line(*at, 1);
                const char *rest = line;

                text_format(line, sizeof(line), "%.*s", (int)length, *at);
                *at += length + ((*at)[length] == '\n');
                parse_rule(line, &r);
                if (number == 0 || strcmp(r.databases, "replication") == 0)
                        continue;
                do {
                        next_field(&rest, field, sizeof(field));
                        n += text_format(to + n, LINE_SIZE - n, "%s ", field);
                } while (field[0] != '\0');
                return number;
        }
        return 0;
}

/* The description contains only line numbers, because rules can contain passwords. */
bool pg_hba_differs(const char *ours, const char *theirs, char *to, size_t size)
{
        const char *our_maps = strstr(ours, IDENT_DIGEST_COMMENT),
                   *their_maps = strstr(theirs, IDENT_DIGEST_COMMENT);
        char a[LINE_SIZE], b[LINE_SIZE];
        unsigned int here, there;

        /* An earlier haven release wrote one of the files, so they cannot be compared. */
        if (our_maps == nullptr || their_maps == nullptr)
                return false;
        do {
                here = next_user_rule(&ours, a);
                there = next_user_rule(&theirs, b);
        } while (here != 0 && strcmp(a, b) == 0);
        if (here != 0 && there != 0)
                text_format(to, size, "pg_hba.conf (line %u here, line %u on the primary)", here, there);
        else if (here != 0 || there != 0)
                text_format(to, size, "pg_hba.conf (line %u is only %s)", here + there,
                            here != 0 ? "here" : "on the primary");
        else if (strncmp(our_maps, their_maps, strlen(IDENT_DIGEST_COMMENT) + 8) != 0)
                text_copy(to, size, "pg_ident.conf");
        else
                return false;
        return true;
}
