/* Files as no program writes them: each reader gets its examples with bytes, words and lines changed. The
 * same seed makes the same files, and one that ends the test stays in /tmp/haven-import-*. FUZZ_ROUNDS and
 * FUZZ_SEED ask for more than the few rounds of every day. */
#include "tools/import/import.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TEXT_MAX 65536

static uint64_t state;

static unsigned any(unsigned below)
{
        state = state * 6364136223846793005U + 1442695040888963407U;
        return below ? (unsigned)(state >> 33) % below : 0;
}

static size_t load(const char *name, char text[static TEXT_MAX])
{
        char path[512];

        snprintf(path, sizeof(path), "%s/%s", DATA, name);
        FILE *f = fopen(path, "re");
        assert_non_null(f);
        size_t n = fread(text, 1, TEXT_MAX / 4, f);
        fclose(f);
        return n;
}

/* One change: a byte, a piece gone, twice or elsewhere, or a word that means something. */
static size_t change(char *text, size_t n)
{
        static const char *const words[] = {"{",
                                            "}",
                                            "\"",
                                            "'",
                                            "\\\n",
                                            "#",
                                            "\n\n",
                                            "::",
                                            "->",
                                            "$A",
                                            "@x ",
                                            "include /\n",
                                            "%h",
                                            "\xff",
                                            "=",
                                            "<a>",
                                            "</a>",
                                            "&#1;",
                                            " 99999999999999999999 ",
                                            "-1",
                                            "nan",
                                            "\t",
                                            "SELF:",
                                            "group",
                                            "10.0.0.1/999"};
        size_t at = any((unsigned)n + 1), size = any(64);
        const char *word = words[any(sizeof(words) / sizeof(words[0]))];

        if (size > n - at)
                size = n - at;
        switch (any(4)) {
        case 0:
                if (at < n)
                        text[at] = (char)any(256);
                return n;
        case 1: memmove(text + at, text + at + size, n - at - size); return n - size;
        case 2:
                if (n + size > TEXT_MAX - 64)
                        return n;
                memmove(text + at + size, text + at, n - at);
                return n + size;
        default:
                size = strlen(word);
                if (n + size > TEXT_MAX - 64)
                        return n;
                memmove(text + at + size, text + at, n - at);
                memcpy(text + at, word, size);
                return n + size;
        }
}

static void write_text(const char *path, const char *text, size_t n)
{
        FILE *f = fopen(path, "we");

        assert_non_null(f);
        assert_int_equal(fwrite(text, 1, n, f), n);
        fclose(f);
}

static void once(void (*reader)(struct import *, int, char *const *), char *word, FILE *nowhere)
{
        struct import im;

        import_init(&im);
        snprintf(im.machine.host, sizeof(im.machine.host), "alpha-x");
        reader(&im, 1, &word);
        import_finish(&im, "haven.conf", nowhere, nowhere);
        import_free(&im);
}

static void fuzz(const char *const *names, void (*reader)(struct import *, int, char *const *),
                 const char *second)
{
        char directory[] = "/tmp/haven-import-XXXXXX", path[64], other[64], *text = malloc(TEXT_MAX);
        const char *rounds = getenv("FUZZ_ROUNDS"), *seed = getenv("FUZZ_SEED");
        uint64_t begun = seed ? strtoull(seed, nullptr, 0) : 1;
        FILE *nowhere = fopen("/dev/null", "we");

        assert_non_null(mkdtemp(directory));
        assert_non_null(nowhere);
        snprintf(other, sizeof(other), "%s/%s", directory, second ? second : "none");
        for (int i = 0, count = rounds ? atoi(rounds) : 400; i < count; i++) {
                state = begun + (uint64_t)i;
                const char *name = names[any(2) && names[1] ? 1 : 0];
                size_t n = load(name, text);
                for (unsigned changes = 1 + any(8); changes; changes--)
                        n = change(text, n);
                const char *slash = strrchr(name, '/');
                snprintf(path, sizeof(path), "%s/%s", directory, slash ? slash + 1 : "file");
                write_text(path, text, n);
                if (second && strcmp(path, other) != 0) {
                        n = load("ha.d/haresources", text);
                        write_text(other, text, n);
                } else if (second) {
                        char conf[64];
                        n = load("ha.d/ha.cf", text);
                        snprintf(conf, sizeof(conf), "%s/ha.cf", directory);
                        write_text(conf, text, n);
                }
                once(reader, second ? directory : path, nowhere);
                unlink(path);
        }
        unlink(other);
        snprintf(path, sizeof(path), "%s/ha.cf", directory);
        unlink(path);
        rmdir(directory);
        fclose(nowhere);
        free(text);
}

static void test_keepalived(void **unused)
{
        static const char *const names[] = {"keepalived-1.conf", nullptr};
        fuzz(names, import_keepalived, nullptr);
}

static void test_heartbeat(void **unused)
{
        static const char *const names[] = {"ha.d/ha.cf", "ha.d/haresources"};
        fuzz(names, import_heartbeat, "haresources");
}

static void test_mon(void **unused)
{
        static const char *const names[] = {"mon.cf", nullptr};
        fuzz(names, import_mon, nullptr);
}

static void test_ldirectord(void **unused)
{
        static const char *const names[] = {"ldirectord.cf", nullptr};
        fuzz(names, import_ldirectord, nullptr);
}

static void test_pacemaker(void **unused)
{
        static const char *const names[] = {"cib.xml", "crm.conf"};
        fuzz(names, import_pacemaker, nullptr);
}

static void read_corosync(struct import *im, int count, char *const *word)
{
        static char cib[] = DATA "/cib.xml"; /* remarks name it when we have returned */
        char *words[] = {cib, word[0]};

        import_pacemaker(im, count + 1, words);
}

static void test_corosync(void **unused)
{
        static const char *const names[] = {"corosync.conf", nullptr};
        fuzz(names, read_corosync, nullptr);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_keepalived), cmocka_unit_test(test_heartbeat),
                cmocka_unit_test(test_mon),        cmocka_unit_test(test_ldirectord),
                cmocka_unit_test(test_pacemaker),  cmocka_unit_test(test_corosync),
        };
        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
