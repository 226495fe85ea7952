/* Reads the samples below tests/formats, and compares them with what the present code writes. */
#include "recording.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/io.h"
#include "base/json.h"
#include "base/path.h"
#include "base/text.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#define FILE_SIZE_MAX (4 << 20)
#define ENTRIES_MAX   256

static char directory[] = "/tmp/haven-formats-XXXXXX";
static struct recording random_source;

static void unescape(const char *at, FILE *to)
{
        while (*at != '\0') {
                unsigned number;
                int n = 0;

                if (sscanf(at, "\\z%u;%n", &number, &n) == 1) {
                        for (; number > 0; number--)
                                fputc(0, to);
                } else if (sscanf(at, "\\x%2x%n", &number, &n) == 1) {
                        fputc((int)number, to);
                } else {
                        n = at[0] == '\\' ? 2 : 1;
                        fputc(n == 2 && at[1] == 'n' ? '\n' : at[0], to);
                }
                at += n;
        }
}

struct recording recording_get_nth(const char *sample, const char *label, int index)
{
        static char *entries[ENTRIES_MAX];
        static size_t count;
        auto_free char *text = nullptr;
        size_t size = 0;

        assert_true(file_read_all(PATH_FORMAT(SAMPLES "/%s", sample), FILE_SIZE_MAX, &text) > 0);
        assert_true(count < ENTRIES_MAX);
        for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
                if (strcmp(strsep(&line, " "), label) != 0 || index-- > 0)
                        continue;
                FILE *to = open_memstream(&entries[count], &size);
                assert_non_null(to);
                unescape(line ? line : "", to);
                assert_int_equal(fclose(to), 0);
                return (struct recording){.text = entries[count++], .size = size};
        }
        fail_msg("%s has no entry %s", sample, label);
        abort();
}

struct recording recording_get(const char *sample, const char *label)
{
        return recording_get_nth(sample, label, 0);
}

const void *recording_get_struct(const char *sample, const char *label, size_t size)
{
        struct recording r = recording_get(sample, label);

        if (sizeof(size_t) != 8 || __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__)
                skip();
        assert_int_equal(r.size, size);
        return r.bytes;
}

static void remove_directory(void)
{
        directory_remove_tree(directory);
}

const char *recording_directory(void)
{
        if (strstr(directory, "XXXXXX")) {
                assert_non_null(mkdtemp(directory));
                atexit(remove_directory);
        }
        return directory;
}

const char *recording_save(struct recording r, const char *name)
{
        static char path[PATH_MAX + 1];

        directory_create_parents(path_format(path, "%s/%s", recording_directory(), name));
        assert_int_equal(file_replace(path, r.bytes, r.size, 0600), 0);
        return path;
}

int recording_open_socket(struct recording r)
{
        int fd[2];

        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fd), 0);
        assert_int_equal(io_send_all(fd[1], r.bytes, r.size), 0);
        assert_int_equal(shutdown(fd[1], SHUT_WR), 0);
        return fd[0];
}

static void copy_random_bytes(void *to, size_t n)
{
        size_t known = n < random_source.size ? n : random_source.size;

        memset(to, 0, n);
        memcpy(to, random_source.bytes, known);
        random_source.bytes += known;
        random_source.size -= known;
}

void recording_set_random(struct recording r)
{
        static randombytes_implementation recorded = {.buf = copy_random_bytes};

        assert_true(sodium_init() >= 0);
        random_source = r;
        assert_int_equal(randombytes_set_implementation(&recorded), 0);
}

void assert_bytes_as_recorded(struct recording r, const void *bytes, size_t size)
{
        assert_int_equal(size, r.size);
        assert_memory_equal(bytes, r.bytes, size);
}

void assert_file_as_recorded(struct recording r, const char *name)
{
        auto_free char *bytes = nullptr;
        ssize_t n = file_read_all(PATH_FORMAT("%s/%s", recording_directory(), name), FILE_SIZE_MAX, &bytes);

        assert_bytes_as_recorded(r, bytes, (size_t)n);
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth is that of a sample. */
static void assert_included(json_t *recorded, json_t *written, const char *name)
{
        const char *key;
        json_t *value;
        size_t i;

        if (!written || json_typeof(recorded) != json_typeof(written) ||
            json_array_size(recorded) != json_array_size(written) ||
            (!json_is_object(recorded) && !json_is_array(recorded) && !json_equal(recorded, written)))
                fail_msg("the member \"%s\" is missing or has changed", name);
        json_object_foreach (recorded, key, value) {
                assert_included(value, json_object_get(written, key), key);
        }
        json_array_foreach (recorded, i, value) {
                assert_included(value, json_array_get(written, i), name);
        }
}

void assert_json_as_recorded(struct recording r, const char *text, size_t size)
{
        json_auto_t *recorded = json_loadb(r.text, r.size, 0, nullptr);
        json_auto_t *written = json_loadb(text, size, 0, nullptr);

        assert_non_null(recorded);
        assert_included(recorded, written, "");
}
