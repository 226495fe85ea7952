/* Finds a health check for each service that clients reach, by trying checks against the running server. */
#include "tools/cli/setup/proposal.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/schema/schema.h"
#include "tools/cli/offline.h"
#include "tools/cli/probe_once.h"
#include "tools/cli/tools.h"

#include <netdb.h>

#define PORTS_MAX 8 /* that are tried for one service */

/* How much a successful check shows. */
enum merit { NO_CHECK, CONNECTS, GETS_DEFAULT_PAGE, GETS_REFUSAL, GETS_REDIRECT, GETS_ANSWER };

struct candidate {
        enum merit merit;
        const char *type;
        char settings[1024]; /* for the virtual IP */
        char reason[128];
};

/* The message of the result is not valid. */
static struct probe_outcome try_check(const char *type, const char *settings,
                                      char why[static REASON_TEXT_SIZE])
{
        auto_config struct config *c = cli_parse_trial_group(
                "address 192.0.2.2/24 { } ",
                PATH_FORMAT("check %s { %s interval = 5s timeout = 5s }", type, settings));
        struct checker_packet report;

        text_copy(why, REASON_TEXT_SIZE, "the check cannot be run");
        if (!c || cli_probe_once(&c->group[0].check[0], &report) != 0)
                return (struct probe_outcome){.reason = REASON_LOCAL_ERROR};
        cli_format_probe_report(&c->group[0].check[0], &report, why);
        return report.outcome;
}

static const char *get_virtual_ip(const struct proposal *p)
{
        return p->network.virtual[0] ? p->network.virtual : "ADDRESS";
}

static const char *format_url(char url[static 128], const char *scheme, const char *address, int port)
{
        bool is_default = port == (strcmp(scheme, "https") == 0 ? 443 : 80), is_ipv6 = strchr(address, ':');

        text_format(url, 128, "%s://%s%s%s%s/", scheme, is_ipv6 ? "[" : "", address, is_ipv6 ? "]" : "",
                    is_default ? "" : PATH_FORMAT(":%d", port));
        return url;
}

/* The packages of Apache, Caddy, lighttpd, nginx and Tomcat install a page that works without the application. */
static bool is_default_page(const char *url)
{
        static const char phrases[] = "Apache2 (Debian|Ubuntu) Default Page|Caddy works!|Placeholder page|"
                                      "Welcome to nginx!|setup Tomcat successfully";
        char why[REASON_TEXT_SIZE];

        return try_check("http", PATH_FORMAT("url = \"%s\" expect = \"%s\"", url, phrases), why).reason ==
               REASON_OK;
}

static void try_http(const struct proposal *p, const char *scheme, int port, struct candidate *best)
{
        char url[128], why[REASON_TEXT_SIZE];
        struct probe_outcome outcome = try_check(
                "http", PATH_FORMAT("url = \"%s\"", format_url(url, scheme, p->network.present, port)), why);
        int status = outcome.reason == REASON_OK || outcome.reason == REASON_BAD_STATUS ? outcome.detail : 0;
        /* A server for HTTPS answers plain requests with 400. */
        enum merit merit = status < 200 || status == 400 || status >= 500 ? NO_CHECK
                           : status < 300                                 ? GETS_ANSWER
                           : status < 400                                 ? GETS_REDIRECT
                                                                          : GETS_REFUSAL;

        if (merit == GETS_ANSWER && is_default_page(url))
                merit = GETS_DEFAULT_PAGE;
        if (merit <= best->merit)
                return;
        *best = (struct candidate){.merit = merit, .type = "http"};
        format_url(url, scheme, get_virtual_ip(p), port);
        text_format(best->settings, sizeof(best->settings),
                    strchr(url, '[') ? "url = \"%s\"%s" : "url = %s%s", url,
                    merit == GETS_REFUSAL ? PATH_FORMAT("  status = {200-399, %d}", status) : "");
        text_copy(best->reason, sizeof(best->reason),
                  merit == GETS_DEFAULT_PAGE ? "gets the server's default page"
                                             : PATH_FORMAT("has status %d now", status));
}

static void try_protocol(const struct proposal *p, const char *type, int port, struct candidate *best)
{
        enum merit merit = strcmp(type, "tcp") == 0 ? CONNECTS : GETS_ANSWER;
        char why[REASON_TEXT_SIZE];

        if (merit <= best->merit ||
            try_check(type, PATH_FORMAT("address = %s port = %d", p->network.present, port), why).reason !=
                    REASON_OK)
                return;
        *best = (struct candidate){.merit = merit, .type = type, .reason = "passes now"};
        text_format(best->settings, sizeof(best->settings), "address = %s  port = %d", get_virtual_ip(p),
                    port);
}

/* The registered port of another protocol gets no HTTP request, which its server might log as an attack. */
static void try_port(const struct proposal *p, int port, struct candidate *best)
{
        static const char *const types[][2] = {{"ftp", "ftp"},   {"imap2", "imap"},  {"ldap", "ldap"},
                                               {"pop3", "pop3"}, {"redis", "redis"}, {"smtp", "smtp"}};
        const struct servent *entry = getservbyport(htons((uint16_t)port), "tcp");
        bool may_be_http = !entry || port > 1023 || text_starts_with(entry->s_name, "http");

        for (size_t i = 0; entry && i < ARRAY_SIZE(types); i++) {
                if (strcmp(entry->s_name, types[i][0]) == 0) {
                        try_protocol(p, types[i][1], port, best);
                        may_be_http = false;
                        break;
                }
        }
        try_protocol(p, "tcp", port, best);
        if (may_be_http && port != 443)
                try_http(p, "http", port, best);
        if (may_be_http && port != 80 && best->merit < GETS_ANSWER)
                try_http(p, "https", port, best);
}

/* Returns whether clients will reach a socket with this address at the virtual IP. */
static bool follows_virtual_ip(struct proposal *p, const char *unit, const char *address, int port)
{
        if (TEXT_IS_ONE_OF(address, "0.0.0.0", "::", p->network.virtual))
                return true;
        if (strcmp(address, p->network.present) == 0)
                proposal_note(
                        p->doubts,
                        "%s listens on port %d of %s, which %s will not have. Let it listen on all addresses.",
                        proposal_short_name(unit), port, address, p->peer);
        return false;
}

/* Returns the set of the TCP ports in an inventory, or of a socket unit. */
static json_t *list_ports(struct proposal *p, const char *unit, const json_t *inventory)
{
        json_auto_t *words = json_object();
        json_t *ports = json_object(), *listener;
        char address[IP_TEXT_SIZE];
        uint16_t number;
        struct ip ip;
        size_t i;

        json_array_foreach (json_object_get(inventory, "listeners"), i, listener) {
                int port = (int)json_get_integer(listener, "port");
                if (follows_virtual_ip(p, unit, json_get_string(listener, "address"), port) &&
                    json_has_string(listener, "protocol", "TCP") && json_object_size(ports) < PORTS_MAX)
                        json_object_set_new(ports, PATH_FORMAT("%d", port), json_integer(port));
        }
        set_add_words(words, json_get_string(json_object_get(p->units, unit), "Listen"));
        SET_FOREACH (words, word)
                if (ip_parse_endpoint(word, &ip, &number) == 0 &&
                    follows_virtual_ip(p, unit, ip_format(&ip, address), number))
                        json_object_set_new(ports, PATH_FORMAT("%u", number), json_integer(number));
        return ports;
}

static void add_check(struct proposal *p, const char *owner, const json_t *ports)
{
        struct candidate best = {0};

        SET_FOREACH (ports, port)
                if (best.merit < GETS_ANSWER)
                        try_port(p, (int)json_get_integer(ports, port), &best);
        if (best.merit == NO_CHECK || json_object_size(p->checks) == CHECKS_MAX)
                return;
        size_t earlier = json_object_size(p->checks);
        proposal_add(p->checks,
                     PATH_FORMAT("check %s { %s%s }", best.type, best.settings,
                                 earlier ? PATH_FORMAT("  name = %s%zu", best.type, earlier + 1) : ""),
                     "%s; %s", owner, best.reason);
        if (best.merit == CONNECTS)
                proposal_note(
                        p->doubts,
                        "The check of %s shows only that its port is open; see haven-checks(7) for better ones.",
                        owner);
        else if (best.merit < GETS_ANSWER)
                proposal_note(
                        p->doubts,
                        "The check of %s gets no page of the application. Give such a page with --check.",
                        owner);
}

/* The request goes to the virtual IP, whatever the name in the URL resolves to. */
static bool add_given_check(struct proposal *p, const char *url)
{
        auto_free char *word = nullptr;
        char why[REASON_TEXT_SIZE];
        size_t size;
        FILE *to = memory_stream_open(&word, &size);

        config_print_quoted(url, to);
        fclose(to);
        if (try_check("http", PATH_FORMAT("url = %s address = %s", word, p->network.present), why).reason !=
            REASON_OK) {
                cli_fail("--check: the page must work at %s now: %s", p->network.present, why);
                return false;
        }
        proposal_add(p->checks, PATH_FORMAT("check http { url = %s  address = %s }", word, get_virtual_ip(p)),
                     "passes now");
        return true;
}

bool proposal_find_checks(struct proposal *p)
{
        bool is_given = p->args->given[OPTION_CHECK];

        if (is_given && !add_given_check(p, p->args->value[OPTION_CHECK]))
                return false;
        SET_FOREACH (p->services, unit) {
                json_auto_t *ports = list_ports(p, unit, proposal_get_inventory(p, unit));
                char name[NAME_MAX + 1];
                text_copy(name, sizeof(name), proposal_short_name(unit));
                if (!is_given)
                        add_check(p, name, ports);
        }
        SET_FOREACH (p->projects, name) {
                json_auto_t *ports = list_ports(p, name, json_object_get(p->projects, name));
                if (!is_given)
                        add_check(p, name, ports);
        }
        if (json_object_size(p->checks) == 0 && json_object_size(p->services) > 0)
                proposal_note(
                        p->doubts,
                        "No check passes at %s, so haven notices only a service that exits or hangs; see haven-checks(7).",
                        p->network.present);
        return true;
}
