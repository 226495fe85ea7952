/* `haven invite` and `haven join` without a net: the word, the exchange with everybody who is none of the
 * two, the parcel, and the node that is written into a file. */
#include "tools/cli/join/bundle.h"
#include "tools/cli/join/config_edit.h"
#include "tools/cli/join/crypto.h"
#include "tools/cli/join/install.h"

#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- the word --- */

static void token_parses_in_any_spelling(void **state)
{
        char word[JOIN_TOKEN_SIZE], typed[2 * JOIN_TOKEN_SIZE], read[JOIN_TOKEN_SIZE];
        static const char like[][3] = {"0o", "0O", "1l", "1I", "2Z", "5s", "8B", "vU"};

        for (int i = 0; i < 1000; i++) {
                join_token_generate(word);
                assert_int_equal(strlen(word), JOIN_TOKEN_SIZE - 1);
                size_t n = 0;
                for (const char *c = word; *c; c++) {
                        char as = *c;
                        for (size_t k = 0; k < ARRAY_SIZE(like); k++)
                                if (like[k][0] == *c && i % 2)
                                        as = like[k][1];
                        if (*c != '-' || i % 3 == 0)
                                typed[n++] = as;
                        else if (i % 3 == 1)
                                typed[n++] = ' ';
                }
                typed[n] = '\0';
                assert_true(join_token_parse(typed, read));
                assert_string_equal(read, word);
        }
}

static void token_typo_is_detected(void **state)
{
        static const char alphabet[] = "0123456789acdefghjkmnpqrtvwxy";
        char word[JOIN_TOKEN_SIZE], wrong[JOIN_TOKEN_SIZE + 2], read[JOIN_TOKEN_SIZE];

        join_token_generate(word);
        for (int i = 0; i < JOIN_TOKEN_SIZE - 1; i++) {
                for (const char *c = alphabet; word[i] != '-' && *c; c++) {
                        strcpy(wrong, word);
                        wrong[i] = *c;
                        assert_int_equal(join_token_parse(wrong, read), *c == word[i]);
                }
                for (int k = 0; k < i; k++) {
                        strcpy(wrong, word);
                        wrong[i] = word[k];
                        wrong[k] = word[i];
                        if (word[i] != '-' && word[k] != '-')
                                assert_int_equal(join_token_parse(wrong, read), word[i] == word[k]);
                }
        }
        static const char *const bad[] = {
                "", "-", "web2", "k3mw9q-7xh4dn", "........................", "\xc3\xa4k3mw9q7xh4dn2ytr"};
        for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
                assert_false(join_token_parse(bad[i], read));
        snprintf(wrong, sizeof(wrong), "%s0", word);
        assert_false(join_token_parse(wrong, read));
}

/* --- the exchange --- */

static struct join_keys keys_of_both(struct join_keys *ret_other, const char *word)
{
        struct join_handshake asking;
        struct join_keys mine;
        uint8_t answer[JOIN_ANSWER_SIZE];

        join_handshake_start(word, &asking);
        assert_true(join_handshake_respond(word, asking.hello, answer, ret_other));
        assert_true(join_handshake_finish(&asking, answer, &mine));
        return mine;
}

static void matching_token_opens_the_channel(void **state)
{
        struct join_keys there, here = keys_of_both(&there, "word");
        uint8_t sealed[64 + JOIN_AUTH_TAG_SIZE];

        for (int i = 0; i < 3; i++) {
                join_encrypt(&here, (const uint8_t *)"a question", 11, sealed);
                assert_true(join_decrypt(&there, sealed, 11 + JOIN_AUTH_TAG_SIZE));
                assert_string_equal((char *)sealed, "a question");
                join_encrypt(&there, (const uint8_t *)"an answer", 10, sealed);
                assert_true(join_decrypt(&here, sealed, 10 + JOIN_AUTH_TAG_SIZE));
                assert_string_equal((char *)sealed, "an answer");
        }
}

static void wrong_token_exchanges_no_data(void **state)
{
        struct join_handshake asking, other;
        struct join_keys keys;
        uint8_t answer[JOIN_ANSWER_SIZE];

        join_handshake_start("another word", &asking);
        assert_false(join_handshake_respond("word", asking.hello, answer, &keys));

        /* one in the middle has keys of its own, and the hashes of both sides */
        join_handshake_start("word", &asking);
        join_handshake_start("word", &other);
        memcpy(asking.hello + 16, other.hello + 16, 32);
        assert_false(join_handshake_respond("word", asking.hello, answer, &keys));
        join_handshake_start("word", &asking);
        assert_true(join_handshake_respond("word", asking.hello, answer, &keys));
        memcpy(answer, other.hello + 16, 32);
        assert_false(join_handshake_finish(&asking, answer, &keys));

        /* what was answered to one is nothing to another */
        join_handshake_start("word", &asking);
        assert_true(join_handshake_respond("word", other.hello, answer, &keys));
        assert_false(join_handshake_finish(&asking, answer, &keys));
}

static void flipped_bit_is_rejected(void **state)
{
        struct join_handshake asking, copy;
        struct join_keys keys;
        uint8_t answer[JOIN_ANSWER_SIZE], sealed[5 + JOIN_AUTH_TAG_SIZE], bent[5 + JOIN_AUTH_TAG_SIZE];

        join_handshake_start("word", &asking);
        for (int bit = 0; bit < JOIN_HELLO_SIZE * 8; bit++) {
                copy = asking;
                copy.hello[bit / 8] ^= (uint8_t)(1 << bit % 8);
                assert_false(join_handshake_respond("word", copy.hello, answer, &keys));
        }
        assert_true(join_handshake_respond("word", asking.hello, answer, &keys));
        for (int bit = 0; bit < JOIN_ANSWER_SIZE * 8; bit++) {
                copy = asking;
                answer[bit / 8] ^= (uint8_t)(1 << bit % 8);
                assert_false(join_handshake_finish(&copy, answer, &keys));
                answer[bit / 8] ^= (uint8_t)(1 << bit % 8);
        }
        struct join_keys there, here = keys_of_both(&there, "word");
        join_encrypt(&here, (const uint8_t *)"five", 5, sealed);
        for (int bit = 0; bit < (int)sizeof(sealed) * 8; bit++) {
                struct join_keys again = there;
                memcpy(bent, sealed, sizeof(sealed));
                bent[bit / 8] ^= (uint8_t)(1 << bit % 8);
                assert_false(join_decrypt(&again, bent, sizeof(bent)));
        }
        memcpy(bent, sealed, sizeof(sealed));
        assert_true(join_decrypt(&there, sealed, sizeof(sealed)));
        assert_false(join_decrypt(&there, bent, sizeof(bent))); /* once */
        assert_false(join_decrypt(&there, bent, JOIN_AUTH_TAG_SIZE - 1));
}

/* --- the parcel --- */

static void partial_bundle_is_rejected(void **state)
{
        struct join_bundle p = {.cluster = "shop",
                                .inviter = "web1",
                                .node = "web2",
                                .cluster_started = true,
                                .file_count = 2},
                           q;
        size_t n;

        p.key = (struct join_file){.mode = 0600, .bytes = (const uint8_t *)"1 ab", .size = 4};
        p.file[0] = (struct join_file){.mode = 0644, .bytes = (const uint8_t *)"cluster", .size = 7};
        p.file[1] = (struct join_file){
                .path = "more.conf", .mode = 0640, .bytes = (const uint8_t *)"", .size = 0};
        uint8_t *bytes = join_bundle_encode(&p, &n);
        assert_non_null(bytes);
        assert_int_equal(join_bundle_decode(bytes, n, &q), 0);
        assert_string_equal(q.node, "web2");
        assert_true(q.cluster_started);
        assert_int_equal(q.file_count, 2);
        assert_memory_equal(q.file[0].bytes, "cluster", 7);
        assert_string_equal(q.file[1].path, "more.conf");
        assert_int_equal(q.file[1].mode, 0640);
        for (size_t i = 0; i < n; i++) {
                uint8_t *less = malloc(i + 1); /* of its own, so that a sanitizer sees who reads on */
                memcpy(less, bytes, i);
                assert_int_equal(join_bundle_decode(less, i, &q), -EBADMSG);
                free(less);
        }
        free(bytes);
}

static void witness_bundle_matches_its_sample(void **state)
{
        static const char sample[] = "\4\0\4shop\4web1\0\0\1\200\0\0\0\0041 ab\0\33\35",
                          former[] = "\2\0\4shop\4web1\0\0\1\200\0\0\0\0041 ab\0\33\35";
        struct join_bundle p = {.cluster = "shop", .inviter = "web1", .witness_port = 6941}, q;
        size_t n;

        p.key = (struct join_file){.mode = 0600, .bytes = (const uint8_t *)"1 ab", .size = 4};
        uint8_t *bytes = join_bundle_encode(&p, &n);
        assert_int_equal(n, sizeof(sample) - 1);
        assert_memory_equal(bytes, sample, n);
        assert_int_equal(join_bundle_decode(bytes, n, &q), 0);
        assert_int_equal(q.witness_port, 6941);
        assert_int_equal(join_bundle_decode((const uint8_t *)former, sizeof(former) - 1, &q), 0);
        assert_int_equal(q.witness_port, 6941);
        for (size_t i = 0; i < n; i++)
                assert_int_equal(join_bundle_decode(bytes, i, &q), -EBADMSG);
        free(bytes);
}

static void bundle_with_needs_matches_its_sample(void **state)
{
        static const char sample[] =
                "\1\0\4shop\4web1\4web2\0\1\200\0\0\0\0041 ab\1\0\1\244\0\0\0\1#\0\0\0\21{\"is_setup\":true}";
        const size_t needs_size = 17, size = sizeof(sample) - 1;
        struct join_bundle bundle;
        size_t n;

        assert_int_equal(join_bundle_decode((const uint8_t *)sample, size, &bundle), 0);
        assert_int_equal(bundle.needs_size, needs_size);
        assert_memory_equal(bundle.needs, "{\"is_setup\":true}", needs_size);
        uint8_t *bytes = join_bundle_encode(&bundle, &n);
        assert_int_equal(n, size);
        assert_memory_equal(bytes, sample, n);
        free(bytes);
        assert_true(bundle.has_former_version);
        bundle.has_former_version = false;
        bytes = join_bundle_encode(&bundle, &n);
        assert_true(n == size && bytes[0] == 3 && memcmp(bytes + 1, sample + 1, n - 1) == 0);
        assert_true(join_bundle_decode(bytes, n, &bundle) == 0 && !bundle.has_former_version);
        free(bytes);
        assert_int_equal(join_bundle_decode((const uint8_t *)sample, size - needs_size - 4, &bundle), 0);
        assert_int_equal(bundle.needs_size, 0);
}

/* --- a node more in a file --- */

static void print_mistake(void *user, const char *file, int line, const char *text)
{
        config_print_error(stderr, file, line, text);
}

#define HEAD "cluster shop { }\n"
#define WEB1 "node web1 { address = {10.0.0.1} }   # the first\n"
#define WEB2 "node web2 { address = {10.0.0.2} }\n"

static void edits_to(const char *before, const char *after)
{
        char *address[] = {"10.0.0.2"};
        struct config *c = config_parse(before, "haven.conf", print_mistake, nullptr);

        assert_non_null(c);
        char *text = join_add_node_to_config(c, before, "web2", address, 1);
        config_free(c);
        assert_string_equal(text, after);
        c = config_parse(text, "haven.conf", print_mistake, nullptr);
        assert_non_null(c);
        for (size_t i = 0; i < c->group_count; i++)
                assert_int_equal(c->group[i].node_count, c->node_count);
        config_free(c);
        free(text);
}

static void node_is_inserted_into_the_configuration(void **state)
{
        edits_to(HEAD WEB1, HEAD WEB1 WEB2);
        edits_to(HEAD "node web1 { address = {10.0.0.1} }", HEAD "node web1 { address = {10.0.0.1} }\n" WEB2);
        edits_to(HEAD "node web1 {\n  address = 10.0.0.1\n}\n",
                 HEAD "node web1 {\n  address = 10.0.0.1\n}\n" WEB2);
#define GROUP(nodes) "group web1 {\n  nodes = " nodes "  # on web1\n  address 10.0.0.9/24 { }\n}\n"
        edits_to(HEAD WEB1 GROUP("{web1}"), HEAD WEB1 WEB2 GROUP("{web1, web2}"));
        edits_to(HEAD WEB1 GROUP("web1"), HEAD WEB1 WEB2 GROUP("{web1, web2}"));
        edits_to(HEAD WEB1 GROUP("\"web1\""), HEAD WEB1 WEB2 GROUP("{\"web1\", web2}"));
        edits_to(HEAD WEB1 GROUP("{\n    web1\n  }"), HEAD WEB1 WEB2 GROUP("{\n    web1, web2\n  }"));
        edits_to(HEAD WEB1 "group web1 { nodes = web1  address 10.0.0.9/24 { } }\n",
                 HEAD WEB1 WEB2 "group web1 { nodes = {web1, web2}  address 10.0.0.9/24 { } }\n");
}

/* --- files that are in the way --- */

static char directory[64];

static const char *in(const char *name)
{
        static char path[4][128];
        static int next;
        char *to = path[next++ % 4];

        snprintf(to, sizeof(path[0]), "%s/%s", directory, name);
        return to;
}

static void write_file(const char *name, const char *text)
{
        FILE *f = fopen(in(name), "w");

        fputs(text, f);
        fclose(f);
}

static void holds(const char *name, const char *text)
{
        char line[64] = "";
        FILE *f = fopen(in(name), "r");

        assert_non_null(f);
        assert_int_equal(fgets(line, sizeof(line), f) != nullptr, text[0] != '\0');
        fclose(f);
        assert_string_equal(line, text);
}

static bool is_there(const char *name)
{
        return access(in(name), F_OK) == 0;
}

static void files_are_installed_and_rolled_back(void **state)
{
        struct join_undo_log p = {0};
        struct stat st;

        strcpy(directory, "/tmp/haven-join-XXXXXX");
        assert_non_null(mkdtemp(directory));
        write_file("a", "old");
        write_file("b", "same");
        write_file("a.before-join", "older");
        assert_int_equal(join_install_file(&p, in("a"), "new", 3, 0600), 0);
        assert_int_equal(join_install_file(&p, in("b"), "same", 4, 0600), 0);
        assert_int_equal(join_install_file(&p, in("sub/c"), "fresh", 5, 0600), 0);
        assert_int_equal(join_move_to_backup(&p, in("d")), 0);
        holds("a", "new");
        holds("a.before-join", "older");
        holds("a.before-join.2", "old");
        holds("sub/c", "fresh");
        assert_int_equal(stat(in("a"), &st), 0);
        assert_int_equal(st.st_mode & 0777, 0600);
        assert_false(is_there("b.before-join"));
        /* one that cannot be written leaves the others to be undone, and itself as it was */
        assert_int_equal(mkdir(in("e"), 0700), 0);
        assert_int_equal(mkdir(in("e.new"), 0700), 0);
        assert_true(join_install_file(&p, in("e"), "x", 1, 0600) < 0);
        assert_true(is_there("e"));
        join_undo_install(&p);
        holds("a", "old");
        holds("b", "same");
        assert_false(is_there("a.before-join.2") || is_there("sub/c"));
        char command[96];
        snprintf(command, sizeof(command), "rm -r %s", directory);
        assert_int_equal(system(command), 0);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(token_parses_in_any_spelling),
                cmocka_unit_test(token_typo_is_detected),
                cmocka_unit_test(matching_token_opens_the_channel),
                cmocka_unit_test(wrong_token_exchanges_no_data),
                cmocka_unit_test(flipped_bit_is_rejected),
                cmocka_unit_test(partial_bundle_is_rejected),
                cmocka_unit_test(witness_bundle_matches_its_sample),
                cmocka_unit_test(bundle_with_needs_matches_its_sample),
                cmocka_unit_test(node_is_inserted_into_the_configuration),
                cmocka_unit_test(files_are_installed_and_rolled_back),
        };

        return sodium_init() == -1 ? 1 : cmocka_run_group_tests(tests, nullptr, nullptr);
}
