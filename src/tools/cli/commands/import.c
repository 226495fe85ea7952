/* `haven import`: selects the converter for another product's configuration (src/tools/import), and writes
 * the result. */
#include "tools/import/import.h"
#include "base/text.h"
#include "tools/cli/cli.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct {
        const char *name;
        void (*read)(struct import *im, int count, char *const *word);
        int min_arguments; /* minimum number of arguments after the product's name */
        const char *words;
} importers[] = {
        {"keepalived", import_keepalived, 1,
         "NODE=FILE for each node, where FILE is that node's keepalived.conf"},
        {"heartbeat", import_heartbeat, 0, "the configuration directory"},
        {"mon", import_mon, 1, "the path of mon.cf"},
        {"ldirectord", import_ldirectord, 1, "the path of ldirectord.cf"},
        {"pacemaker", import_pacemaker, 1,
         "the path of cib.xml, or of a file with the output of 'crm configure show'"},
};

/* Writes the converted configuration to a new file. An existing file is never overwritten, because it may
 * still be needed. */
static enum cli_status write_new_file(const char *path, const char *text, size_t size, bool secret)
{
        int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, secret ? 0600 : 0644);
        FILE *f = fd == -1 ? nullptr : fdopen(fd, "w");

        if (!f)
                return errno == EEXIST
                               ? cli_fail(
                                         "%s already exists; -o never overwrites a file; remove the file or choose another name",
                                         path)
                               : cli_fail("cannot create %s: %s", path, strerror(errno));
        bool good = fwrite(text, 1, size, f) == size;
        int error = errno;
        if (fclose(f) == 0 && good)
                return CLI_OK;
        unlink(path);
        return cli_fail("cannot write %s: %s", path, strerror(good ? errno : error));
}

/* Writes the converted configuration, and then prints the converter's remarks about it on stderr. The remarks
 * come last so that they do not scroll off the terminal. */
static enum cli_status write_import_result(struct import *im, const char *path)
{
        enum cli_status status = CLI_OK;
        char *text = nullptr, *report = nullptr;
        size_t size = 0, report_size = 0;
        FILE *to = open_memstream(&text, &size), *remarks = open_memstream(&report, &report_size);

        if (!to || !remarks)
                return cli_fail("cannot allocate the output buffer: %s", strerror(errno));
        enum import_result result = import_finish(im, path ? path : "haven.conf", to, remarks);
        fclose(to);
        fclose(remarks);
        if (result != IMPORT_FAILED && path)
                status = write_new_file(path, text, size, im->has_secret);
        else if (result != IMPORT_FAILED && (fwrite(text, 1, size, stdout) != size || fflush(stdout) != 0))
                status = cli_fail("cannot write to standard output: %s", strerror(errno));
        if (status == CLI_OK)
                fwrite(report, 1, report_size, stderr);
        free(text);
        free(report);
        return result == IMPORT_OK ? status : CLI_FAILED;
}

enum cli_status command_import(const struct command *command, const struct arguments *a)
{
        const char *path = a->value[OPTION_OUTPUT];
        struct import im;
        size_t i = 0;

        while (i < ARRAY_SIZE(importers) && strcmp(importers[i].name, a->positional[0]) != 0)
                i++;
        if (i == ARRAY_SIZE(importers))
                return command_usage_error(
                        command,
                        "cannot import from '%s'; use keepalived, heartbeat, mon, ldirectord or pacemaker",
                        a->positional[0]);
        if (a->count - 1 < importers[i].min_arguments)
                return command_usage_error(command, "%s: missing argument; specify %s", importers[i].name,
                                           importers[i].words);
        import_init(&im);
        im.to_file = path != nullptr;
        import_read_machine_info(&im, "/etc/hosts");
        importers[i].read(&im, a->count - 1, a->positional + 1);
        bool existed = path && access(path, F_OK) == 0;
        enum cli_status status = write_import_result(&im, path);
        if (path && !existed && access(path, F_OK) == 0)
                cli_result_mark_changed();
        import_free(&im);
        return status;
}
