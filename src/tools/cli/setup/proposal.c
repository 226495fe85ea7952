/* Runs the steps of a proposal, and asks for what the server cannot show. */
#include "tools/cli/setup/proposal.h"

#include "base/json_map.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "tools/cli/json_result.h"
#include "tools/cli/offline.h"
#include "tools/cli/tools.h"

#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#define SENTENCE_SIZE 2048
/* The name leaves room for the suffix of a further database's group. */
#define NAME_LENGTH_MAX 24

void proposal_note(json_t *sentences, const char *format, ...)
{
        char text[SENTENCE_SIZE];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        set_add(sentences, text_sanitize(text));
}

void proposal_add(json_t *table, const char *key, const char *format, ...)
{
        char text[SENTENCE_SIZE];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        if (!json_object_get(table, key))
                json_object_set_new(table, key, json_string(text_sanitize(text)));
}

const char *proposal_ask(const struct proposal *p, enum cli_option option, const char *question)
{
        static char line[512];

        if (p->args->given[option])
                return p->args->value[option][0] ? p->args->value[option] : nullptr;
        if (p->args->given[OPTION_YES] || p->args->given[OPTION_PROPOSAL] || !isatty(STDIN_FILENO))
                return nullptr;
        fflush(stdout);
        cli_print_prompt(stderr, "%s (--%s): ", question, arguments_option_name(option));
        if (!fgets(line, sizeof(line), stdin))
                return nullptr;
        char *answer = line + strspn(line, " \t");
        for (size_t n = strlen(answer); n > 0 && strchr(" \t\r\n", answer[n - 1]); n--)
                answer[n - 1] = '\0';
        return answer[0] ? answer : nullptr;
}

/* The node web1 gives the name "web". */
static bool choose_names(struct proposal *p)
{
        if (!cli_get_local_node_name(p->args, nullptr, p->self))
                return false;
        if (!text_is_valid_name(p->peer) || strlen(p->peer) >= NAME_SIZE ||
            ip_parse(p->peer, &(struct ip){0}) == 0) {
                cli_fail(
                        "'%s' is not a node name; give the host name of the second server, and its address with --node-address",
                        p->peer);
                return false;
        }
        if (config_hostname_matches(p->self, p->peer)) {
                cli_fail("%s is this server; give the host name of the second server", p->peer);
                return false;
        }
        if (p->args->given[OPTION_NAME]) {
                const char *name = p->args->value[OPTION_NAME];
                if (text_is_valid_name(name) && text_copy(p->name, NAME_LENGTH_MAX + 1, name))
                        return true;
                cli_fail("--name: use up to %d letters, digits, '.', '_' or '-'", NAME_LENGTH_MAX);
                return false;
        }
        size_t n = strcspn(p->self, ".");
        n = n < NAME_LENGTH_MAX ? n : NAME_LENGTH_MAX;
        while (n > 0 && strchr("0123456789-_", p->self[n - 1]))
                n--;
        text_format(p->name, sizeof(p->name), "%.*s", (int)n, p->self);
        if (n == 0 || TEXT_IS_ONE_OF_NOCASE(p->name, "all", p->self, (char *)p->peer))
                text_copy(p->name, sizeof(p->name), "app");
        return true;
}

/* A local mail server would not do, because the second server must report the failure of this one. */
static bool find_alert(struct proposal *p)
{
        const char *recipient = proposal_ask(p, OPTION_MAIL, "Mail address for alerts, or nothing");

        if (!recipient) {
                proposal_note(p->doubts,
                              "Nobody is notified of a failure. Give --mail, or see haven-alerts(7).");
                return true;
        }
        p->recipient = config_xstrdup(recipient);
        const char *server =
                proposal_ask(p, OPTION_MAIL_SERVER, "Mail server that accepts mail from both nodes");
        if (!server && !p->args->given[OPTION_PROPOSAL]) {
                cli_fail("alerts need a mail server that both nodes can use; name it with --mail-server");
                return false;
        }
        p->mail_server = config_xasprintf("%s%s", server && strstr(server, "://") ? "" : "smtp://",
                                          server ? server : "MAIL-SERVER");
        return true;
}

static bool run_steps(struct proposal *p)
{
        if (!choose_names(p) || !proposal_find_projects(p) || !proposal_find_services(p))
                return false;
        p->has_witness = p->args->given[OPTION_WITNESS] || p->args->given[OPTION_WITNESS_ADDRESS] ||
                         json_object_size(p->databases) + json_object_size(p->projects) > 0;
        if (!proposal_find_addresses(p))
                return false;
        proposal_find_data(p);
        proposal_find_jobs(p);
        proposal_place_data(p);
        SET_FOREACH (p->obstacles, obstacle)
                cli_fail("%s", obstacle);
        return json_object_size(p->obstacles) == 0 && proposal_find_checks(p) && find_alert(p);
}

char *proposal_make(const struct arguments *a)
{
        struct proposal p = {.args = a, .peer = a->count ? a->positional[0] : "NODE"};
        json_t **tables[] = {&p.units,     &p.services, &p.databases, &p.projects, &p.timers, &p.state,
                             &p.installed, &p.files,    &p.volume,    &p.mirrors,  &p.same,   &p.checks,
                             &p.losses,    &p.doubts,   &p.cron_jobs, &p.obstacles};
        char *text = nullptr;
        size_t size;

        for (size_t i = 0; i < ARRAY_SIZE(tables); i++)
                *tables[i] = json_object();
        if (run_steps(&p)) {
                FILE *to = memory_stream_open(&text, &size);
                proposal_write(&p, to);
                fclose(to);
        }
        for (size_t i = 0; i < ARRAY_SIZE(tables); i++)
                json_decref(*tables[i]);
        free(p.recipient);
        free(p.mail_server);
        return text;
}
