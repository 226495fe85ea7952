/* Compares a program's configuration files with those on the group's owner. Only names and digests are sent.
 * The digests are keyed, so that they do not help to guess a password in a file. */
#include "monitor/inspect/inspect.h"

#include "base/file.h"
#include "base/text.h"

#include <dirent.h>
#include <fnmatch.h>
#include <limits.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/stat.h>

#define FILES_MAX     200 /* for each program */
#define FILE_SIZE_MAX (1 << 20)
#define DEPTH_MAX     4
#define DIGEST_SIZE   8

/* Copies that editors and packages leave behind, and files that each machine generates for itself. */
static const char *const ignored_names[] = {".*",
                                            "*~",
                                            "*.bak",
                                            "*.old",
                                            "*.orig",
                                            "*.dpkg-*",
                                            "*.ucf-*",
                                            "*.rpm*",
                                            "*.db",
                                            "*.lmdb",
                                            "*.jnl",
                                            "rndc.key",
                                            "ssh_host_*",
                                            "unbound_server.*",
                                            "unbound_control.*",
                                            "*snakeoil*",
                                            "dh.pem",
                                            "dovecot.key",
                                            "dovecot.pem"};

struct file_set {
        const struct inspection *in;
        json_t *digests; /* {PATH: digest} */
        bool is_partial;
};

static json_t *compute_digest(const struct inspection *in, const void *bytes, size_t n)
{
        const char *secret = json_get_string(in->request, "secret");
        unsigned char key[crypto_generichash_KEYBYTES], digest[crypto_generichash_BYTES_MIN];
        char text[2 * DIGEST_SIZE + 1];

        crypto_generichash(key, sizeof(key), (const unsigned char *)secret, strlen(secret), NULL, 0);
        crypto_generichash(digest, sizeof(digest), bytes, n, key, sizeof(key));
        return json_string(sodium_bin2hex(text, sizeof(text), digest, DIGEST_SIZE));
}

static int is_compared(const struct dirent *entry)
{
        for (size_t i = 0; i < ARRAY_SIZE(ignored_names); i++)
                if (fnmatch(ignored_names[i], entry->d_name, 0) == 0)
                        return false;
        return true;
}

/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX limits the depth. */
static void add_path(struct file_set *set, const char *path, int depth)
{
        static char contents[FILE_SIZE_MAX];
        char child[PATH_MAX];
        struct dirent **entries;
        struct stat st;

        if (set->is_partial || strncmp(path, "/etc/", 5) != 0 || json_object_get(set->digests, path) ||
            !text_is_sanitized(path))
                return;
        /* A link might lead to a file system of the group, which must not be kept busy. */
        if (inspect_is_provided(set->in, path) || !realpath(path, child) ||
            inspect_is_provided(set->in, child) || stat(path, &st) == -1)
                return;
        if (S_ISREG(st.st_mode)) {
                ssize_t n = st.st_size > FILE_SIZE_MAX ? -1 : file_read(path, contents, sizeof(contents));
                set->is_partial = json_object_size(set->digests) == FILES_MAX;
                if (n >= 0 && !set->is_partial)
                        json_object_set_new(set->digests, path, compute_digest(set->in, contents, (size_t)n));
                return;
        }
        int count = S_ISDIR(st.st_mode) && depth < DEPTH_MAX ? scandir(path, &entries, is_compared, alphasort)
                                                             : -1;
        for (int i = 0; i < count; i++) {
                text_format(child, sizeof(child), "%s%s%s", path, path[strlen(path) - 1] == '/' ? "" : "/",
                            entries[i]->d_name);
                add_path(set, child, depth + 1);
                free(entries[i]);
        }
        if (count >= 0)
                free(entries);
}

/* Adds the paths in a list. An item may also be a list that begins with the path, or an option that ends with
 * it. */
static void add_paths(struct file_set *set, const json_t *list)
{
        for (size_t i = 0; i < json_array_size(list); i++) {
                const json_t *item = json_array_get(list, i);
                const char *text = json_string_value(json_is_array(item) ? json_array_get(item, 0) : item);
                const char *path = text ? strchr(text, '/') : NULL;
                if (path && strlen(path) > strlen("/etc/"))
                        add_path(set, path, 0);
        }
}

static void collect_files(struct file_set *set, const struct program *p)
{
        const char *const *known = program_config_paths(p), *unit = json_get_string(p->unit, "Id");
        char path[PATH_MAX];

        add_path(set, json_get_string(p->unit, "FragmentPath"), 0);
        add_paths(set, json_object_get(p->unit, "DropInPaths"));
        add_paths(set, json_object_get(p->unit, "EnvironmentFiles"));
        add_paths(set, p->argv);
        for (; known && *known; known++)
                add_path(set, *known, 0);
        if (!strstr(unit, ".service"))
                return;
        for (int is_file = 0; is_file <= 1; is_file++) {
                text_format(path, sizeof(path), "/etc/%.*s%s", (int)strcspn(unit, "@."), unit,
                            is_file ? ".conf" : "");
                add_path(set, path, 0);
        }
}

static void report_file(struct inspection *in, const struct program *p, const char *path, const char *how)
{
        char object[PATH_MAX];

        text_format(object, sizeof(object), "file %s", path);
        inspect_report(in, "service-file-differs", p, object, "this file of %s %s %s", p->object, how,
                       json_get_string(p->group, "owner"));
}

static void compare_files(struct inspection *in, const struct program *p, const struct file_set *own,
                          const json_t *other)
{
        json_t *digests = json_object_get(other, "digests"), *digest;
        const char *path;

        json_object_foreach(digests, path, digest)
        {
                const json_t *local = json_object_get(own->digests, path);
                if (local ? !json_equal(local, digest) : !own->is_partial)
                        report_file(in, p, path,
                                    local ? "differs from that on" : "is missing or unused, unlike on");
        }
        json_object_foreach(own->digests, path, digest)
        {
                if (!json_object_get(digests, path) && !json_get_bool(other, "partial"))
                        report_file(in, p, path, "does not exist on");
        }
}

void inspect_files(struct inspection *in, const struct program *p)
{
        const json_t *other =
                json_object_get(json_object_get(inspect_owner_view(in, p->group), "files"), p->object);
        bool is_owner = json_has_string(p->group, "owner", in->self);

        if (json_array_size(p->argv) == 0 || !(is_owner || other))
                return;
        struct file_set set = {.in = in, .digests = json_object()};
        json_t *key = compute_digest(in, "", 0); /* The secrets differ while the cluster key is replaced. */
        collect_files(&set, p);
        if (is_owner)
                json_object_set_new(inspect_group_member(in, p->group, "files"), p->object,
                                    json_pack("{s:O, s:O, s:b}", "key", key, "digests", set.digests,
                                              "partial", set.is_partial));
        else if (json_equal(key, json_object_get(other, "key")))
                compare_files(in, p, &set, other);
        json_decref(key);
        json_decref(set.digests);
}
