/* Files as people write them. Each wrong/NAME.conf has all that must be said about it in wrong/NAME.out; each
 * right/NAME.conf, and each of docs/examples, is printed as right/NAME.out says, and what is printed is read
 * back to the same. */
#include "base/text.h"
#include "config/cluster_settings.h"
#include "files.h"
#include "state/shared_state.h"

#include <assert.h>
#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define FILES_LEAST 100 /* a pattern that finds no files must not pass */
#define FILES_MOST  1000

static char *out_of(const char *conf)
{
        char path[512];

        snprintf(path, sizeof(path), "%.*s.out", (int)(strlen(conf) - strlen(".conf")), conf);
        return file_text(path);
}

static void invalid_file_gives_the_expected_errors(void **state)
{
        const char *path = *state;
        char *said = nullptr;
        size_t size = 0;
        FILE *to = open_memstream(&said, &size);

        assert_int_equal(chdir(SOURCE "/wrong"), 0);
        struct config *c = config_load(path, mistakes_to, to);
        fclose(to);
        assert_null(c);
        char *expected = out_of(path);
        if (strstr(path, "sql-") && !config_check_type_is_supported(CHECK_POSTGRESQL))
                assert_non_null(strstr(said, "check postgresql: haven was built without libpq"));
        else
                assert_string_equal(said, expected);
        free(said);
        free(expected);
}

static void check_reads_back(struct config *c, const char *text)
{
        struct config *again = parsed(text);
        char *text_again = printed(again);

        assert_string_equal(text_again, text);
        assert_true(again->digest == c->digest);
        assert_int_equal(again->members_digest, c->members_digest);
        config_free(again);
        free(text_again);
}

static void valid_file_is_printed_and_reads_back(void **state)
{
        assert_int_equal(chdir(SOURCE "/right"), 0);
        struct config *c = loaded(*state);
        char *text = printed(c), *expected = out_of(*state);

        assert_string_equal(text, expected);
        check_reads_back(c, text);
        config_free(c);
        free(text);
        free(expected);
}

static void example_reads_back(void **state)
{
        assert_int_equal(chdir(EXAMPLES), 0);
        struct config *c = loaded(*state);
        char *text = printed(c);

        check_reads_back(c, text);
        config_free(c);
        free(text);
}

static void digest_does_not_depend_on_comments_order_and_includes(void **state)
{
        assert_int_equal(chdir(SOURCE "/right"), 0);
        struct config *one = loaded("orders.conf"), *other = loaded("orders-other.conf"),
                      *third = loaded("everything.conf");

        assert_true(one->digest == other->digest);
        assert_true(one->digest != third->digest);
        assert_int_equal(one->members_digest, other->members_digest);
        assert_int_not_equal(one->members_digest, third->members_digest);
        config_free(one);
        config_free(other);
        config_free(third);
}

static void node_is_found_by_host_name(void **state)
{
        struct config *c =
                parsed("cluster c { }\nnode web1 { address = 10.0.0.1 }\nnode DB.example.org { address = "
                       "10.0.0.2 }\nnode x.one { address = 10.0.0.3 }\nnode x.two { address = 10.0.0.4 }\n"
                       "node web10 { address = 10.0.0.5 }\n");
        static const char *const hosts[][2] = {{"web1", "web1"},
                                               {"WEB1", "web1"},
                                               {"web1.example.org", "web1"},
                                               {"db", "DB.example.org"},
                                               {"db.example.org", "DB.example.org"},
                                               {"db.example.com", nullptr},
                                               {"x", nullptr},
                                               {"x.one", "x.one"},
                                               {"web", nullptr},
                                               {"", nullptr}};

        for (size_t i = 0; i < ARRAY_SIZE(hosts); i++) {
                int found = config_find_node_by_hostname(c, hosts[i][0]);
                assert_int_equal(found, hosts[i][1] ? config_find_node(c, hosts[i][1]) : -1);
        }
        config_free(c);
}

static void missing_file_is_reported(void **state)
{
        char *said = nullptr;
        size_t size = 0;
        FILE *to = open_memstream(&said, &size);

        assert_null(config_load("/nonexistent/haven.conf", mistakes_to, to));
        fclose(to);
        assert_string_equal(said,
                            "/nonexistent/haven.conf:0: cannot read this file: No such file or directory\n");
        free(said);
}

static void a_command_gets_its_host_once(void **state)
{
        static const struct {
                const char *words, *hosts;
        } cases[] = {
                {"command = \"/check_ping -H %h\"  style = nagios", nullptr},
                {"command = \"/bin/curl http://%h/\"", nullptr},
                {"command = /bin/look", "10.0.0.7"}, /* the manual has said so from the first release on */
                {"command = /bin/look  hosts = {}", nullptr},
                {"command = /bin/look  hosts = other.example", "other.example"},
                {"command = \"/http.monitor -t 5\"  style = mon", "10.0.0.7"},
                {"command = \"/http.monitor -h %h\"  style = mon", "10.0.0.7"},
        };
        char text[512];

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                snprintf(text, sizeof(text),
                         "cluster shop { key = /k }\nnode a { address = 10.0.0.1 }\n"
                         "watch w {\nhosts = 10.0.0.7\nservice s {\ncheck command { %s }\n}\n}\n",
                         cases[i].words);
                struct config *c = parsed(text);
                char **hosts = c->watch[0].service[0].check[0].check[0]->command.hosts;
                char *all = printed(c);
                if (cases[i].hosts)
                        assert_string_equal(hosts[0], cases[i].hosts);
                else
                        assert_null(hosts);
                check_reads_back(c, all);
                free(all);
                config_free(c);
        }
}

#define ALIAS(n)     "address 10.0.0.1" #n "/24 { provider = hetzner-alias  provider-credentials = /t }\n"
#define FIVE_ALIASES ALIAS(1) ALIAS(2) ALIAS(3) ALIAS(4) ALIAS(5)

static void suspicious_settings_cause_warnings(void **state)
{
        static const char *const cases[][2] = {
                {"check smtp { address = 10.0.0.9 }", nullptr},
                {"check smtp { address = 10.0.0.9  timeout = 1s }", "greeting takes longer than 1s"},
                {"check smtp { address = 10.0.0.9  interval = 30s  timeout = 10s }", nullptr},
                {"check tls { address = 10.0.0.9  verify = yes }", "server-name"},
                {"check tls { address = 10.0.0.9  verify = yes  server-name = a.example }", nullptr},
                {"check http { url = \"https://10.0.0.9:99/\"  host = a.example }", "(SNI)"},
                {"check http { url = \"https://a.example/\"  address = 10.0.0.9 }", nullptr},
                {"check command { command = \"/p -w 9\"  style = nagios  hosts = b.example }", "hosts = {}"},
                {"check command { command = \"/p -H\"  style = nagios  hosts = b.example }", nullptr},
                {"check command { command = /p  style = nagios }", nullptr},
                {"address 10.0.0.8/24 { route = \"default via 10.1.0.1\" }", "gateway"},
                {"address 10.0.0.8/24 { route = \"default via 10.0.0.1\" }", nullptr},
                {"filesystem /a { device = /dev/shop/a } }\ngroup h { nodes = a  filesystem /b { device = "
                 "/dev/shop/b }",
                 "shares an LVM volume group"},
                {"filesystem /a { device = /dev/mapper/san-a } }\n"
                 "group h { nodes = a  filesystem /b { device = /dev/mapper/san-b }",
                 nullptr},
                {FIVE_ALIASES, nullptr},
                {FIVE_ALIASES "}\ngroup h { nodes = a " ALIAS(6), "allows 5 alias IPs"},
        };
        char text[1024];

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                snprintf(text, sizeof(text),
                         "cluster c { }\nnode a { address = 10.0.0.1 }\n"
                         "group g { nodes = a  process p { command = /bin/p }  %s }\n",
                         cases[i][0]);
                struct config *c = parsed(text);
                if (cases[i][1])
                        assert_non_null(strstr(c->warnings, cases[i][1]));
                else
                        assert_null(c->warnings);
                config_free(c);
        }
}

static void an_nfs_export_in_a_mirror_is_a_warning(void **state)
{
        static const struct {
                const char *export;
                bool warns;
        } cases[] = {{"/srv/data/home", true}, {"/srv", true}, {"/srv/database", false}};
        char text[512];

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                snprintf(
                        text, sizeof(text),
                        "cluster c { }\nnode a { address = 10.0.0.1 }\nnode b { address = 10.0.0.2 }\n"
                        "arbiter witness { address = 10.0.0.3 }\n"
                        "group g { nodes = {a, b}  mirror /srv/data { }  nfs n { export = %s  state = /srv/data/.nfs } }\n",
                        cases[i].export);
                struct config *c = parsed(text);
                assert_int_equal(c->warnings && strstr(c->warnings, "must mount it again"), cases[i].warns);
                config_free(c);
        }
}

static void an_exclude_pattern_that_cannot_match_is_a_warning(void **state)
{
        static const char *const cases[][2] = {
                {"/srv/www/cache", "means /srv/www/srv/www/cache"},
                {"./cache", "contains '.'"},
                {"a/..", "contains '.'"},
                {"a//b", "contains '.'"},
                {"\"#tmp#\"", "comment"},
                {"\"!keep\", b", "no earlier pattern"},
                {"\"*.[ch\"", "bracket"},
                {"\"cache\\\\\"", "backslash"},
                {"/srv/www2, /cache/, .git, \"*.[ch]\", \"!keep\", \"[[]\", \"[#]a\"", nullptr}};
        char text[512];

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                snprintf(text, sizeof(text),
                         "cluster c { }\nnode a { address = 10.0.0.1 }\n"
                         "group g { nodes = a  mirror /srv/www { receivers = r  exclude = {%s} } }\n",
                         cases[i][0]);
                struct config *c = parsed(text);
                if (cases[i][1])
                        assert_true(c->warnings && strstr(c->warnings, cases[i][1]));
                else
                        assert_null(c->warnings);
                config_free(c);
        }
}

static void url_password_is_masked(void **state)
{
        static const char *const urls[][2] = {
                {"http://bob:Pass:7@10.0.0.7:99/ok?a=b@c", "http://bob:***@10.0.0.7:99/ok?***"},
                {"https://token@10.0.0.7/", "https://***@10.0.0.7/"},
                {"https://token:@10.0.0.7/", "https://***@10.0.0.7/"},
                {"http://bob:it's@10.0.0.7?key=secret", "http://bob:***@10.0.0.7?***"},
                {"http://10.0.0.7/#token=secret", "http://10.0.0.7/"},
                {"http://10.0.0.7:80/a:b@c", "http://10.0.0.7:80/a:b@c"},
                {"http://bob:pass@[2001:db8::7]/", "http://bob:***@[2001:db8::7]/"},
        };
        char text[512], target[CHECK_TARGET_SIZE];

        for (size_t i = 0; i < ARRAY_SIZE(urls); i++) {
                snprintf(text, sizeof(text),
                         "cluster shop { key = /k }\n"
                         "node a { address = 10.0.0.1  check http { url = \"%s\" } }\n",
                         urls[i][0]);
                struct config *c = parsed(text);
                assert_string_equal(config_check_format_target(&c->node[0].check[0], target), urls[i][1]);
                config_free(c);
        }
}

/* As a person would type it: in one of the two kinds of quotes. */
static void type_text(const char *text, char quote, FILE *to)
{
        fputc(quote, to);
        for (; *text; text++) {
                if (quote == '"' && *text == '\n') {
                        fputs("\\n", to);
                        continue;
                }
                if (strchr(quote == '"' ? "\"\\$" : "'\\", *text))
                        fputc('\\', to);
                fputc(*text, to);
        }
        fputc(quote, to);
}

/* Of what people type, and of all that means something to some reader on the way. */
static void make_text(char *text, unsigned *seed, char quote)
{
        static const char *const parts[] = {"a",       "Z",   "7", " ",  "  ", "\"", "'",  "\\", "\\\\", "$",
                                            "${HOME}", "{",   "}", "=",  "+=", ",",  ";",  "#",  "//",   "/*",
                                            "*/",      "***", "(", ")",  "%h", "%p", "%s", ":",  "@",    "\t",
                                            "\n",      "ö",   "щ", "漢", "“",  "é",  "<",  "|",  "&"};
        size_t n = 1 + (size_t)rand_r(seed) % 12;

        for (strcpy(text, "x="); n > 0; n--) {
                const char *part = parts[(size_t)rand_r(seed) % ARRAY_SIZE(parts)];
                if (quote == '"' || part[0] != '\n') /* a text in single quotes has one line */
                        strcat(text, part);
        }
}

static void any_text_is_printed_so_that_it_reads_back(void **state)
{
        unsigned seed = 4711;
        char value[128];

        for (int i = 0; i < 3000; i++) {
                char quote = i % 2 ? '"' : '\'', *text = nullptr;
                size_t size;
                FILE *to = open_memstream(&text, &size);
                make_text(value, &seed, quote);
                fputs("cluster c { }\nnode a { address = 10.0.0.1 }\ngroup g { nodes = a\n"
                      "process p { command = /bin/p  environment = ",
                      to);
                type_text(value, quote, to);
                fputs(" }\ncheck tcp { address = 10.0.0.9  port = 1  send = ", to);
                type_text(value, quote, to);
                fputs(" } }\nwatch w { hosts = 10.0.0.9  service s { check tcp { port = 1  send = ", to);
                type_text(value, quote, to);
                fputs(" } } }\n", to);
                fclose(to);
                struct config *c = parsed(text);
                assert_string_equal(c->group[0].check[0].tcp.send, value);
                assert_string_equal(c->group[0].resource[0].process.environment[0], value);
                check_reads_back(c, c->text);
                config_free(c);
                free(text);
        }
}

/* `groups` groups of 32 addresses each; both nodes may carry them all, as far as `capacity` goes. */
static char *many_addresses(size_t groups, int capacity)
{
        char *text = nullptr;
        size_t size;
        FILE *to = open_memstream(&text, &size);

        fprintf(to,
                "cluster c { }\nnode a { address = 10.0.0.1 }\nnode b { address = 10.0.0.2  capacity = %d "
                "}\n",
                capacity);
        for (size_t g = 0; g < groups; g++) {
                fprintf(to, "group g%zu { nodes = %s  load = 1  ", g, capacity ? "b" : "{a, b}");
                for (size_t i = 0; i < RESOURCES_MAX; i++)
                        fprintf(to, "address 10.1.%zu.%zu/16 { } ", g, i + 1);
                fputs("}\n", to);
        }
        fclose(to);
        return text;
}

static void addresses_are_limited_by_shared_memory(void **state)
{
        static_assert(VIRTUAL_IPS_MAX == SHARED_ADDRESSES_MAX + SHARED_EXTRA_ADDRESSES_MAX,
                      "what config.h says of the ledger");
        const size_t fit = VIRTUAL_IPS_MAX / RESOURCES_MAX;
        char *good = many_addresses(fit, 0), *bad = many_addresses(fit + 1, 0),
             *bounded = many_addresses(fit + 1, (int)fit), *unbounded = many_addresses(fit + 1, (int)fit + 1);
        char *said = nullptr;
        size_t size;

        config_free(parsed(good));
        config_free(parsed(bounded));
        FILE *to = open_memstream(&said, &size);
        assert_null(config_parse(bad, "bad", mistakes_to, to));
        assert_null(config_parse(unbounded, "unbounded", mistakes_to, to));
        fclose(to);
#define TOO_MANY                                                                                             \
        "could receive 1056 virtual IPs when other nodes fail, but the maximum per node is 1024; remove "    \
        "the node from the 'nodes' setting of some groups, or set the node's 'capacity' so that it "         \
        "runs fewer groups\n"
        assert_string_equal(said, "bad:2: node a " TOO_MANY "bad:3: node b " TOO_MANY
                                  "unbounded:3: node b " TOO_MANY);
        free(said);
        free(good);
        free(bad);
        free(bounded);
        free(unbounded);
}

/* Of two sides that both go on each would take the disk from the other, again and again. */
static void disk_is_no_proof_if_split_brain_is_possible(void **state)
{
        static const struct {
                const char *arbiter, *guard;
                bool waits;
        } cases[] = {
                {"arbiter witness { address = 10.0.0.9 }", "guard = reservation", false},
                {"arbiter witness { address = 10.0.0.9 }", "", true},
                {"arbiter ping { target = 10.0.0.9 }", "guard = reservation", true},
                {"", "guard = reservation", true},
                {"node c { address = 10.0.0.3 }", "guard = reservation", false},
        };
        static struct cluster_settings s;
        char text[512];

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
                snprintf(text, sizeof(text),
                         "cluster c { }\nnode a { address = 10.0.0.1 }\nnode b { address = 10.0.0.2 }\n%s\n"
                         "fence f { agent = /bin/f  node = {a, b} }\n"
                         "group g { nodes = {a, b}  filesystem /srv/g { device = /dev/sdb  %s } }\n",
                         cases[i].arbiter, cases[i].guard);
                struct config *c = parsed(text);
                memset(&s, 0, sizeof(s));
                config_to_cluster_settings(c, &s);
                assert_int_equal(s.group[0].exclusive_data, cases[i].waits);
                config_free(c);
        }
}

/* As editors and Windows save it. */
typedef void save_fn(const char *text, FILE *to);

static void save_with_mark(const char *text, FILE *to)
{
        fprintf(to, "\xef\xbb\xbf%s", text);
}

static void save_lines(const char *text, const char *end, FILE *to)
{
        for (; *text; text++)
                if (*text == '\n')
                        fputs(end, to);
                else
                        fputc(*text, to);
}

static void save_for_windows(const char *text, FILE *to)
{
        save_lines(text, "\r\n", to);
}

static void save_for_windows_with_mark(const char *text, FILE *to)
{
        fputs("\xef\xbb\xbf", to);
        save_for_windows(text, to);
}

static void save_for_old_macintosh(const char *text, FILE *to)
{
        save_lines(text, "\r", to);
}

static void save_with_blanks_at_line_ends(const char *text, FILE *to)
{
        save_lines(text, " \t\n", to);
}

static void save_with_empty_lines(const char *text, FILE *to)
{
        save_lines(text, "\n\n", to);
}

static void save_without_last_line_end(const char *text, FILE *to)
{
        fprintf(to, "%.*s", (int)strlen(text) - 1, text);
}

static void save_with_tabs(const char *text, FILE *to)
{
        for (bool begins = true; *text; text++) {
                if (begins && strncmp(text, "    ", 4) == 0) {
                        fputc('\t', to);
                        text += 3;
                        continue;
                }
                fputc(*text, to);
                begins = *text == '\n';
        }
}

static save_fn *const forms[] = {save_with_mark,
                                 save_for_windows,
                                 save_for_windows_with_mark,
                                 save_for_old_macintosh,
                                 save_with_blanks_at_line_ends,
                                 save_with_empty_lines,
                                 save_without_last_line_end,
                                 save_with_tabs};

static void an_example_means_the_same_in_whatever_form_it_is_saved(void **state)
{
        char path[] = "/tmp/haven-form-XXXXXX";
        int fd = mkstemp(path);

        assert_int_not_equal(fd, -1);
        close(fd);
        assert_int_equal(chdir(EXAMPLES), 0);
        struct config *c = loaded(*state);
        char *text = file_text(*state);
        for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
                FILE *to = fopen(path, "we");
                assert_non_null(to);
                forms[i](text, to);
                fclose(to);
                struct config *again = loaded(path);
                assert_string_equal(again->text, c->text);
                config_free(again);
        }
        unlink(path);
        free(text);
        config_free(c);
}

#define NBSP "\u00a0"

/* Each blank, one after the other, becomes one that only looks so. In a comment that means nothing. */
static void unicode_space_is_reported_with_its_line(void **state)
{
        assert_int_equal(chdir(EXAMPLES), 0);
        struct config *c = loaded(*state);
        char *text = file_text(*state), place[64], *spoilt = malloc(strlen(text) + sizeof(NBSP));
        int line = 1;

        for (char *at = text, *begin = text; *at; at++) {
                if (*at == '\n') {
                        line++;
                        begin = at + 1;
                }
                if (*at != ' ' || memchr(begin, '#', (size_t)(at - begin)))
                        continue;
                char *said = nullptr;
                size_t size;
                FILE *to = open_memstream(&said, &size);
                sprintf(spoilt, "%.*s" NBSP "%s", (int)(at - text), text, at + 1);
                struct config *other = config_parse(spoilt, "spoilt", mistakes_to, to);
                fclose(to);
                snprintf(place, sizeof(place), "spoilt:%d: ", line);
                const char *told = strstr(other ? other->warnings ? other->warnings : "" : said, place);
                if (!told || !strstr(told, "U+00A0 is a non-ASCII space"))
                        fail_msg("%s:%d: silent: %s", (char *)*state, line, said);
                config_free(other);
                free(said);
        }
        free(spoilt);
        free(text);
        config_free(c);
}

#define SERVICES 1000
#define SERVERS  10

/* So many services as one director is made for, and print it with every default, which is what the next core
 * reads. */
static void a_thousand_services_of_ten_servers_are_read_and_read_back(void **state)
{
        char *text = nullptr;
        size_t size = 0;
        FILE *to = open_memstream(&text, &size);

        fputs("cluster c { key = /etc/haven/key }\nnode alpha { address = 10.0.0.2 }\n"
              "node beta { address = 10.0.0.3 }\narbiter ping { target = 10.0.0.254 }\n"
              "group lb {\nnodes = {alpha, beta}\ndirector front {\n",
              to);
        for (int i = 0; i < SERVICES; i++) {
                fprintf(to, "pool p%d {\n", i);
                for (int k = 0; k < SERVERS; k++)
                        fprintf(to, "real 10.%d.%d.%d:8080 { weight = %d }\n", 1 + i / 250, i % 250, k + 1,
                                k + 1);
                fprintf(to,
                        "check http { url = \"http://%%h:%%p/health\" }\n}\n"
                        "virtual 10.100.%d.%d:80 { pool = p%d }\n",
                        i / 250, i % 250 + 1, i);
        }
        fputs("}\naddress 10.0.0.111/24 { device = eth0 }\n}\n", to);
        fclose(to);

        char path[] = "/tmp/haven-large-XXXXXX";
        int fd = mkstemp(path);
        assert_int_not_equal(fd, -1);
        assert_int_equal(write(fd, text, size), (ssize_t)size);
        free(text);
        struct config *c = loaded(path);
        text = printed(c);
        assert_int_equal(ftruncate(fd, 0), 0);
        assert_int_equal(pwrite(fd, text, strlen(text), 0), (ssize_t)strlen(text));
        struct config *again = loaded(path);
        assert_true(again->digest == c->digest);
        assert_int_equal(again->group[0].resource[0].director->pool_count, SERVICES);
        assert_int_equal(again->group[0].resource[0].director->pool[999].server_count, SERVERS);
        close(fd);
        unlink(path);
        free(text);
        config_free(again);
        config_free(c);
}

static void error_about_a_long_value_keeps_its_reason(void **state)
{
        char text[8192] = "cluster c { }\nnode a { address = 10.0.0.1  check tcp { port = 1  send = ",
             *said = nullptr;
        size_t size, n = strlen(text);
        FILE *to = open_memstream(&said, &size);

        memset(text + n, 'x', 5000);
        strcat(text, "  expect = ");
        memset(text + strlen(text), 'y', 2000);
        strcat(text, " } }\n");
        assert_null(config_parse(text, "text", mistakes_to, to));
        fclose(to);
        assert_non_null(strstr(said, "send: '***' is longer than ")); /* people log in with that */
        assert_non_null(strstr(said, "yyy...' is longer than "));
        free(said);
}

static void a_file_that_is_too_large_is_not_read(void **state)
{
        char path[] = "/tmp/haven-large-XXXXXX", expected[128], *said = nullptr;
        int fd = mkstemp(path);
        size_t size = 0;
        FILE *to = open_memstream(&said, &size);

        assert_int_not_equal(fd, -1);
        assert_int_equal(ftruncate(fd, 8 * 1024 * 1024 + 1), 0);
        assert_null(config_load(path, mistakes_to, to));
        fclose(to);
        snprintf(expected, sizeof(expected), "%s:0: cannot read this file: it is larger than 8 MiB\n", path);
        assert_string_equal(said, expected);
        free(said);
        close(fd);
        unlink(path);
}

static struct CMUnitTest tests[FILES_MOST];
static size_t test_count;

/* A test for each file of a directory. */
static void add_files(const char *directory, CMUnitTestFunction test)
{
        glob_t found;

        assert_int_equal(chdir(directory), 0);
        if (glob("*.conf", 0, nullptr, &found) != 0)
                fail_msg("no files in %s", directory);
        for (size_t i = 0; i < found.gl_pathc; i++) {
                char *name = strdup(found.gl_pathv[i]);
                assert_true(test_count < FILES_MOST);
                tests[test_count++] =
                        (struct CMUnitTest){.name = name, .test_func = test, .initial_state = name};
        }
        globfree(&found);
}

/* A server that boots after an upgrade does not stay away for what the first release took. */
static void lenient_load_accepts_files_of_earlier_releases(void **state)
{
        static const char *const names[] = {"mail-addresses", "blanks-of-another-kind", "latin-1",
                                            "misleading-in-quotes", "mount-points"};
        char path[512];
        bool good;

        for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
                FILE *to = fopen("/dev/null", "w");
                snprintf(path, sizeof(path), "%s/wrong/%s.conf", SOURCE, names[i]);
                assert_null(config_load(path, mistakes_to, to));
                struct config *c = config_load_lenient(path, mistakes_to, to, &good);
                assert_non_null(c);
                assert_false(good);
                config_free(c);
                assert_null(config_load(path, mistakes_to, to)); /* only then */
                fclose(to);
        }
        struct config *c = config_load_lenient(EXAMPLES "/fence.conf", mistakes_to, stderr, &good);
        assert_non_null(c);
        assert_true(good);
        config_free(c);
}

/* The sums of these two names are equal: one of the checks was never looked at. */
static void check_ids_are_unique(void **state)
{
        struct config *c = parsed("cluster x { }\nnode a { address = {10.0.0.1} }\n"
                                  "group g260618 { nodes = {a}  address 10.0.0.2/24 { }\n"
                                  "                check http { url = http://10.0.0.2/ } }\n"
                                  "group g808496 { nodes = {a}  address 10.0.0.3/24 { }\n"
                                  "                check http { url = http://10.0.0.3/ } }\n");
        uint32_t sum = text_hash("g260618/http") & INT32_MAX;

        assert_int_equal(text_hash("g808496/http") & INT32_MAX, sum);
        assert_int_equal(c->group[0].check[0].id, sum);
        assert_int_equal(c->group[1].check[0].id, sum + 1);
        config_free(c);
}

int main(void)
{
        const struct CMUnitTest others[] = {
                cmocka_unit_test(lenient_load_accepts_files_of_earlier_releases),
                cmocka_unit_test(check_ids_are_unique),
                cmocka_unit_test(digest_does_not_depend_on_comments_order_and_includes),
                cmocka_unit_test(a_command_gets_its_host_once),
                cmocka_unit_test(suspicious_settings_cause_warnings),
                cmocka_unit_test(an_nfs_export_in_a_mirror_is_a_warning),
                cmocka_unit_test(an_exclude_pattern_that_cannot_match_is_a_warning),
                cmocka_unit_test(url_password_is_masked),
                cmocka_unit_test(missing_file_is_reported),
                cmocka_unit_test(node_is_found_by_host_name),
                cmocka_unit_test(addresses_are_limited_by_shared_memory),
                cmocka_unit_test(disk_is_no_proof_if_split_brain_is_possible),
                cmocka_unit_test(any_text_is_printed_so_that_it_reads_back),
                cmocka_unit_test(a_thousand_services_of_ten_servers_are_read_and_read_back),
                cmocka_unit_test(error_about_a_long_value_keeps_its_reason),
                cmocka_unit_test(a_file_that_is_too_large_is_not_read),
        };

        add_files(SOURCE "/wrong", invalid_file_gives_the_expected_errors);
        add_files(SOURCE "/right", valid_file_is_printed_and_reads_back);
        add_files(EXAMPLES, example_reads_back);
        add_files(EXAMPLES, unicode_space_is_reported_with_its_line);
        add_files(EXAMPLES, an_example_means_the_same_in_whatever_form_it_is_saved);
        if (test_count < FILES_LEAST)
                return 1;
        int failed = _cmocka_run_group_tests("files", tests, test_count, nullptr, nullptr);
        failed += cmocka_run_group_tests_name("all files", others, nullptr, nullptr);
        for (size_t i = 0; i < test_count; i++)
                free((char *)tests[i].name);
        return failed;
}
