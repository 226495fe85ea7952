/* Builds the join bundle that `haven invite` sends to a new server: the cluster key and the configuration
 * files. */
#include "tools/cli/connection.h"
#include "tools/cli/join/bundle.h"
#include "tools/cli/join/invite.h"
#include "tools/cli/join/ipc.h"

#include "base/file.h"
#include "base/text.h"
#include "config/parser/parser.h"
#include "state/state_file.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

bool invite_is_cluster_started(const struct invitation *v)
{
        json_t *answer = cli_request_quietly(v->socket, "status");
        const char *leader = json_string_value(json_object_get(json_object_get(answer, "view"), "leader"));
        bool led = leader && leader[0];
        char text[STATE_ERROR_SIZE];
        struct persistent_state s;

        json_decref(answer);
        return led || (state_load(CLI_STATE_DIR, &s, text) == 0 && s.document.version.n > 0);
}

/* Reads a whole file. Returns its contents, which the caller frees, or NULL if the file cannot be read or is
 * too large. */
static uint8_t *read_whole_file(const char *path, size_t *ret_n, uint16_t *ret_mode)
{
        struct stat st;
        char *bytes;
        ssize_t n = stat(path, &st) == 0 ? file_read_all(path, JOIN_MESSAGE_SIZE_MAX, &bytes) : -1;

        if (n < 0)
                return NULL;
        *ret_n = (size_t)n;
        *ret_mode = (uint16_t)(st.st_mode & 0644);
        return (uint8_t *)bytes;
}

/* Names an included file relative to the directory of the main configuration file `first`. A file outside
 * that directory keeps its full path. */
static void make_relative_name(const char *first, const char *path, char name[static PATH_SIZE])
{
        const char *slash = strrchr(first, '/');
        size_t n = slash ? (size_t)(slash + 1 - first) : 0;

        text_copy(name, PATH_SIZE, strncmp(first, path, n) == 0 ? path + n : path);
}

/* Adds the main configuration file and all files that it includes to `p`, the bundle for the joining node.
 * Returns false if a file cannot be read. */
static bool add_config_files(const struct invitation *v, struct join_bundle *p)
{
        struct config_tree t;
        bool good = true;

        config_tree_init(&t, "root");
        config_tree_parse_file(&t, v->path);
        for (size_t i = 0; i < t.file_count && good; i++) {
                struct join_file *f = &p->file[p->file_count];
                f->bytes = read_whole_file(t.file[i], &f->size, &f->mode);
                if (i > 0)
                        make_relative_name(v->path, t.file[i], f->path);
                good = f->bytes != NULL;
                p->file_count += good;
        }
        if (good && v->text) {
                free((void *)p->file[0].bytes);
                p->file[0].bytes = (const uint8_t *)config_xstrdup(v->text);
                p->file[0].size = strlen(v->text);
        }
        config_tree_destroy(&t);
        return good;
}

uint8_t *invite_build_bundle(const struct invitation *v, int node, size_t *ret_n)
{
        const struct config *c = v->config;
        struct join_bundle p = {.cluster_started = invite_is_cluster_started(v)};
        uint8_t *bytes = NULL;

        text_copy(p.cluster, sizeof(p.cluster), c->cluster);
        text_copy(p.inviter, sizeof(p.inviter), c->node[v->self].name);
        text_copy(p.node, sizeof(p.node), c->node[node].name);
        p.key.bytes = read_whole_file(c->key_path, &p.key.size, &p.key.mode);
        if (add_config_files(v, &p) && p.key.bytes)
                bytes = join_bundle_encode(&p, ret_n);
        for (size_t i = 0; i < p.file_count; i++)
                free((void *)p.file[i].bytes);
        if (p.key.bytes)
                sodium_memzero((void *)p.key.bytes, p.key.size);
        free((void *)p.key.bytes);
        return bytes;
}
