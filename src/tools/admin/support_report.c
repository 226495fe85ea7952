/* `haven report`: collects the state of all nodes into a tar archive for a support request. */
#include "tools/admin/admin.h"

#include "base/cleanup.h"
#include "base/json.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/output/secret.h"
#include "tools/admin/mask_secrets.h"
#include "tools/admin/session.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define TAR_BLOCK_SIZE 512

static const struct report_source {
        const char *file;
        /* true: `args` are arguments of haven(8); false: `args` is a whole command line */
        bool is_haven_command;
        const char *args[10];
} report_sources[] = {
        {"version.txt", true, {"version"}},
        {"status.txt", true, {"status"}},
        {"links.txt", true, {"status", "--links"}},
        {"status.json", true, {"status", "--json"}},
        {"problems.txt", true, {"health"}},
        {"checks.txt", true, {"checks"}},
        {"events.txt", true, {"events", "-n", "1000"}},
        {"log.txt",
         false,
         {"/usr/bin/env", "journalctl", "--no-pager", "-o", "short-iso-precise", "-n", "10000", "-u",
          "havend"}},
        {"kernel.txt", false, {"/usr/bin/env", "uname", "-a"}},
        {"system.txt", false, {"/usr/bin/env", "cat", "/etc/os-release"}},
        {"addresses.txt", false, {"/usr/bin/env", "ip", "address"}},
};

static void add_masked_file(json_t *files, const char *name, const json_t *words, char *text)
{
        auto_free char *masked = mask_secrets_in_text(words, redact_secrets(text));

        json_object_set_new(files, name, admin_encode_base64(masked));
}

json_t *admin_collect_report_files(const char *run_dir, char why[static ADMIN_ERROR_SIZE])
{
        auto_config struct config *c = admin_load_running_config(run_dir, why);
        char *text = nullptr;
        size_t size;

        if (!c)
                return nullptr;
        secret_register_for_redaction(c);
        json_t *files = json_object(), *words = mask_collect_secret_words(c);
        FILE *to = memory_stream_open(&text, &size);
        config_print_masked(c, to);
        fclose(to);
        add_masked_file(files, "haven.conf", words, text);
        free(text);
        for (const struct report_source *s = report_sources; s < report_sources + ARRAY_SIZE(report_sources);
             s++) {
                bool success; /* Ignored, because the output of a failed command says why it failed. */
                text = s->is_haven_command ? admin_run_haven_cli(run_dir, s->args, &success)
                                           : admin_run_program((char *const *)s->args, &success);
                add_masked_file(files, s->file, words, text);
                free(text);
        }
        json_decref(words);
        return json_pack("{s:o}", "files", files);
}

/* --- the archive, in the ustar format of POSIX --- */

static void write_tar_member(FILE *to, const char *node, const char *name, const char *text)
{
        static const char padding[TAR_BLOCK_SIZE];
        char header[TAR_BLOCK_SIZE] = {0};
        size_t size = strlen(text);
        unsigned sum = 0;

        text_format(header, 100, "haven-report/%s/%s", node, name);
        text_format(header + 100, 8, "%07o", 0600U); /* mode */
        text_format(header + 108, 8, "%07o", 0U);    /* owner */
        text_format(header + 116, 8, "%07o", 0U);    /* group */
        text_format(header + 124, 12, "%011zo", size);
        text_format(header + 136, 12, "%011llo", (unsigned long long)time(nullptr));
        memset(header + 148, ' ', 8);
        header[156] = '0';
        text_copy(header + 257, 6, "ustar");
        memset(header + 263, '0', 2); /* version */
        for (size_t i = 0; i < TAR_BLOCK_SIZE; i++)
                sum += (unsigned char)header[i];
        text_format(header + 148, 7, "%06o", sum);
        fwrite(header, 1, TAR_BLOCK_SIZE, to);
        fwrite(text, 1, size, to);
        fwrite(padding, 1, (TAR_BLOCK_SIZE - size % TAR_BLOCK_SIZE) % TAR_BLOCK_SIZE, to);
}

static void write_node_files(FILE *to, const struct session_node *n)
{
        const char *name;
        json_t *value;

        if (!n->response)
                write_tar_member(to, n->name, "missing.txt", n->error);
        json_object_foreach (json_object_get(n->response, "files"), name, value) {
                auto_free char *text = admin_decode_base64(value);
                if (text_is_valid_name(name))
                        write_tar_member(to, n->name, name, text);
        }
}

static void collect_node_reports(struct admin_session *s)
{
        char ignored[ADMIN_ERROR_SIZE];

        for (int i = 0; i < s->count; i++)
                if (s->node[i].online)
                        admin_fail(s->node[i].error, "not collected, because of the setting 'apply = no'");
        if (s->config->apply != APPLY_NO)
                (void)admin_session_connect(s, false, ignored);
        (void)admin_session_request_all(s, json_pack("{s:s}", "op", "report"), ignored);
        s->node[s->self].response = admin_collect_report_files(s->run_dir, s->node[s->self].error);
}

static void print_result(const struct admin_session *s, const char *path, bool json)
{
        json_t *missing = json_object();
        json_auto_t *result = json_pack("{s:o, s:o}", "file", admin_sanitize_text(path), "missing", missing);

        for (int i = 0; i < s->count; i++) {
                if (s->node[i].response)
                        continue;
                json_object_set_new(missing, s->node[i].name, admin_sanitize_text(s->node[i].error));
                if (!json)
                        printf("node %s is missing from the report: %s\n", s->node[i].name, s->node[i].error);
        }
        if (json)
                admin_print_json(result);
        else
                printf("wrote %s; secrets from the configuration are masked, but review the logs before you share it\n",
                       path);
}

bool admin_report_main(const char *run_dir, const json_t *a, char why[static ADMIN_ERROR_SIZE])
{
        static const char end[2 * TAR_BLOCK_SIZE];
        const char *path = json_get_string(a, "file");
        struct admin_session *s = admin_session_new(run_dir, why);

        if (!s)
                return false;
        int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        FILE *to = fd == -1 ? nullptr : fdopen(fd, "w");
        bool good = to != nullptr;
        if (to) {
                collect_node_reports(s);
                for (int i = 0; i < s->count; i++)
                        write_node_files(to, &s->node[i]);
                fwrite(end, 1, sizeof(end), to);
                good = !ferror(to);
                good &= fclose(to) == 0;
        }
        if (good)
                print_result(s, path, json_get_bool(a, "json"));
        else
                admin_fail(why, "cannot write %s: %s", path, strerror(errno));
        if (!good && fd != -1)
                unlink(path);
        admin_session_free(s);
        return good;
}
