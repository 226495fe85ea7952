/* `haven edit`: lets the administrator edit a copy of the configuration file, and applies the copy. */
#include "base/child/process.h"
#include "base/file.h"
#include "base/json.h"
#include "base/text.h"
#include "tools/admin/session.h"
#include "tools/admin/snapshot.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct edit {
        const char *run_dir;
        json_t *args;        /* for admin_apply_main() */
        char copy[PATH_MAX]; /* "" until the copy exists */
        char *original;      /* the text before the edit */
        bool is_in_effect;   /* `original` describes the running configuration */
};

/* The copy lies beside the file, so that relative includes work. Its name begins with a dot, so that no include
 * pattern matches it. */
static bool write_copy(struct edit *e, const json_t *node, char why[static ADMIN_ERROR_SIZE])
{
        const json_t *file = snapshot_find_file(json_object_get(node, "disk"), "");
        const char *path = json_get_string(node, "path"), *slash = strrchr(path, '/');
        char copy[PATH_MAX];

        if (!file)
                return admin_fail(why, "cannot read %s", path);
        e->original = admin_decode_base64(json_object_get(file, "text"));
        text_format(copy, sizeof(copy), "%.*s.edit-XXXXXX.conf", slash ? (int)(slash + 1 - path) : 0, path);
        int fd = mkstemps(copy, (int)strlen(".conf"));
        if (fd == -1)
                return admin_fail(why, "cannot create a file beside %s: %m", path);
        close(fd);
        text_copy(e->copy, sizeof(e->copy), copy);
        int error = file_replace(copy, e->original, strlen(e->original), 0600);
        if (!error && chmod(copy, (mode_t)json_get_integer(file, "mode") & 0644) == -1)
                error = -errno;
        return !error || admin_fail(why, "cannot write %s: %s", copy, strerror(-error));
}

/* No lock is held while the editor runs. The members "base" and "merged" let admin_apply_main() detect a change in
 * the meantime. */
static bool begin_edit(struct edit *e, char why[static ADMIN_ERROR_SIZE])
{
        struct admin_session *s = admin_session_new(e->run_dir, why);
        const json_t *node =
                s && admin_session_connect(s, true, why)
                        ? admin_session_request(s, s->self, json_pack("{s:s}", "op", "lock"), why)
                        : nullptr;
        bool good = node && write_copy(e, node, why);

        if (good) {
                e->is_in_effect = snapshot_matches_config(json_object_get(node, "disk"), s->config);
                json_object_set(e->args, "base", json_object_get(node, "running"));
                json_object_set(e->args, "merged", json_object_get(node, "disk"));
                json_object_set_new(e->args, "file", json_string(e->copy));
        }
        admin_session_free(s);
        return good;
}

/* The editor needs the terminal and the user's environment. As in git, its setting is a shell command. */
static bool run_editor(const char *path, char why[static ADMIN_ERROR_SIZE])
{
        char *argv[] = {"/bin/sh", "-c",
                        "eval \"exec ${VISUAL:-${EDITOR:-$(command -v editor || echo vi)}}\" '\"$0\"'",
                        (char *)path, nullptr};

        fflush(stdout);
        pid_t pid = child_spawn(&(struct child_spawn){.argv = argv});
        /* The editor handles Ctrl-C itself. */
        void (*interrupt)(int) = signal(SIGINT, SIG_IGN);
        int status = child_wait(pid);
        signal(SIGINT, interrupt);
        if (status < 0)
                return admin_fail(why, "cannot run the editor: %s", strerror(-status));
        return status == 0 ||
               admin_fail(
                       why,
                       "the editor has failed; set VISUAL or EDITOR to a working one\nnothing was changed");
}

static bool is_modified(const struct edit *e)
{
        return !file_has_content(e->copy, e->original, strlen(e->original));
}

/* Returns the first letter of the answer in lower case, or 'n' at the end of the input. */
static int ask(const char *question)
{
        char line[64];

        fflush(stdout);
        fprintf(stderr, "%s ", question);
        return fgets(line, sizeof(line), stdin) ? line[strspn(line, " \t")] | 0x20 : 'n';
}

static bool apply_copy(struct edit *e, bool dry_run, char why[static ADMIN_ERROR_SIZE])
{
        json_object_set_new(e->args, "dry_run", json_boolean(dry_run));
        json_object_set_new(e->args, "preview", json_boolean(dry_run));
        bool good = admin_apply_main(e->run_dir, e->args, why);
        json_object_set_new(e->args, "previewed", json_false());
        return good;
}

static bool edit_and_apply(struct edit *e, char why[static ADMIN_ERROR_SIZE])
{
        for (;;) {
                if (!run_editor(e->copy, why))
                        return false;
                if (json_get_bool(e->args, "yes") || (e->is_in_effect && !is_modified(e)))
                        return apply_copy(e, false, why);
                bool acceptable = apply_copy(e, true, why);
                if (!acceptable)
                        admin_print_error(why);
                int answer = ask(acceptable ? "Apply this change? [y]es, [N]o, [e]dit again:"
                                            : "Edit again? [y]es, [N]o:");
                if (acceptable && answer == 'y') {
                        json_object_set_new(e->args, "previewed", json_true());
                        return apply_copy(e, false, why);
                }
                if (answer != 'y' && answer != 'e')
                        return admin_fail(why, "%s", acceptable ? "nothing was changed" : "");
        }
}

bool admin_edit_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE])
{
        struct edit e = {.run_dir = run_dir, .args = json_deep_copy(a)};
        bool begun = begin_edit(&e, why), good = begun && edit_and_apply(&e, why);

        if (begun && !good && is_modified(&e))
                admin_fail(why, "%s\nyour edit is saved in %s", why, e.copy);
        else if (e.copy[0])
                unlink(e.copy);
        free(e.original);
        json_decref(e.args);
        return good;
}
