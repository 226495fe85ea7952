/* Verifies that the owners of the volume's files have the same numbers on both nodes. */
#include "base/clock.h"
#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/types/volume/settings.h"
#include "storage/volume/volume.h"

#include <ftw.h>
#include <grp.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>

#define OWNERS_MAX           64
#define OPEN_DIRECTORIES_MAX 32
#define PAUSE_PER_SCAN       500 /* The pause after a scan, as a multiple of its duration. */

/* `kind` is 'u' for a user, and 'g' for a group. */
struct owner {
        unsigned number;
        char kind;
};

/* The lowest numbers are kept, in order, because the accounts of packages have those. */
static struct owner owners[OWNERS_MAX + 1];
static size_t owner_count;

static void add_owner(char kind, unsigned number)
{
        size_t at = 0;

        while (at < owner_count &&
               (owners[at].number < number || (owners[at].number == number && owners[at].kind > kind)))
                at++;
        if (number == 0 || (at < owner_count && owners[at].number == number && owners[at].kind == kind))
                return;
        memmove(owners + at + 1, owners + at, (owner_count - at) * sizeof(*owners));
        owners[at] = (struct owner){number, kind};
        owner_count += owner_count < OWNERS_MAX;
}

static int add_owners(const char *path, const struct stat *st, int type, struct FTW *where)
{
        if (type != FTW_NS) {
                add_owner('u', st->st_uid);
                add_owner('g', st->st_gid);
        }
        return 0;
}

static const char *find_name(char kind, unsigned number)
{
        const struct passwd *user = kind == 'u' ? getpwuid(number) : nullptr;
        const struct group *group = kind == 'g' ? getgrgid(number) : nullptr;

        return user ? user->pw_name : group ? group->gr_name : nullptr;
}

static int64_t find_number(char kind, const char *name)
{
        const struct passwd *user = kind == 'u' ? getpwnam(name) : nullptr;
        const struct group *group = kind == 'g' ? getgrnam(name) : nullptr;

        return user ? (int64_t)user->pw_uid : group ? (int64_t)group->gr_gid : -1;
}

void owners_schedule_scan(const struct volume *v)
{
        (void)remove(PATH_FORMAT("%s/next-scan", v->run_dir));
}

void owners_print(const struct volume *v)
{
        const char *schedule = PATH_FORMAT("%s/next-scan", v->run_dir);
        int64_t began = clock_now_ms(CLOCK_MONOTONIC);
        char list[VOLUME_OWNERS_SIZE] = "", word[96];
        size_t used = 0;

        if (began < file_read_number(schedule, 0))
                return;
        (void)nftw(PATH_FORMAT("%s/paths", v->root), add_owners, OPEN_DIRECTORIES_MAX, FTW_PHYS | FTW_MOUNT);
        int64_t next = began + (clock_now_ms(CLOCK_MONOTONIC) - began) * PAUSE_PER_SCAN;
        for (const struct owner *o = owners; o < owners + owner_count; o++) {
                const char *name = find_name(o->kind, o->number);
                if (name && used + text_format(word, sizeof(word), "%c:%.63s:%u ", o->kind, name, o->number) <
                                    sizeof(list))
                        used += text_format(list + used, sizeof(list) - used, "%s", word);
        }
        volume_print_fact("owners", "%s", list);
        (void)file_write_text(schedule, PATH_FORMAT("%" PRId64, next), 0600);
}

void owners_compare(const char *list)
{
        char kind, name[64];
        unsigned number;

        for (int length = 0; sscanf(list, " %c:%63[^:]:%u%n", &kind, name, &number, &length) == 3;
             list += length) {
                const char *noun = kind == 'u' ? "user" : "group";
                int64_t own = find_number(kind, name);
                const char *other = own == -1 ? find_name(kind, number) : nullptr;

                if (own != -1 && own != number)
                        agent_report_problem("volume-owners-differ", "",
                                             "%s %s has the ID %u in the volume, but %" PRId64
                                             " on this node",
                                             noun, name, number, own);
                else if (other)
                        agent_report_problem("volume-owners-differ", "",
                                             "%s %s has the ID %u in the volume, which %s has on this node",
                                             noun, name, number, other);
        }
}
