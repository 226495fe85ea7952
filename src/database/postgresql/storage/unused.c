/* Recognizes a data directory in which nobody has created anything, such as the one that a package's installation
 * leaves. Every object takes an OID. So does each large statistics value that autovacuum stores for the catalogs. */
#include "database/postgresql/postgresql_internal.h"

#include "base/cleanup.h"
#include "base/path.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define FIRST_USER_OID      16384 /* Only initdb assigns smaller OIDs. */
#define STATISTICS_OIDS_MAX 63
#define STATISTICS_TOAST                                                                                     \
        "2840" /* The file of pg_statistic's large values. Each row begins with its value's OID. */
#define BLOCK_BYTES        8192
#define ITEM_NORMAL        1
#define ROW_HEADER_SIZE_AT 22

/* See "Database Page Layout" in PostgreSQL's manual. */
union page {
        uint8_t byte[BLOCK_BYTES];
        struct {
                uint8_t unused[12];
                uint16_t lower, upper, special, size_and_version;
                uint32_t prune_xid;
                struct {
                        unsigned offset : 15, state : 2, length : 15;
                } item[(BLOCK_BYTES - 24) / 4];
        };
};

/* Returns a mask in which bit N stands for FIRST_USER_OID + N. */
static uint64_t find_oids_in_page(const union page *page)
{
        size_t first = offsetof(union page, item);
        uint64_t found = 0;

        if ((page->size_and_version & 0xff00) != BLOCK_BYTES || page->lower < first ||
            page->lower > BLOCK_BYTES)
                return 0;
        for (size_t i = 0; i < (page->lower - first) / sizeof(page->item[0]); i++) {
                size_t at = page->item[i].offset;
                uint32_t oid = 0;

                if (page->item[i].state != ITEM_NORMAL || at + ROW_HEADER_SIZE_AT >= BLOCK_BYTES)
                        continue;
                at += page->byte[at + ROW_HEADER_SIZE_AT];
                if (at + sizeof(oid) <= BLOCK_BYTES)
                        memcpy(&oid, page->byte + at, sizeof(oid));
                if (oid >= FIRST_USER_OID && oid < FIRST_USER_OID + STATISTICS_OIDS_MAX)
                        found |= UINT64_C(1) << (oid - FIRST_USER_OID);
        }
        return found;
}

static uint64_t find_statistics_oids(const char *data)
{
        auto_closedir DIR *databases = opendir(PATH_FORMAT("%s/base", data));
        uint64_t found = 0;
        union page page;

        for (const struct dirent *entry; databases != nullptr && (entry = readdir(databases)) != nullptr;) {
                auto_close int fd =
                        openat(dirfd(databases), PATH_FORMAT("%s/" STATISTICS_TOAST, entry->d_name),
                               O_RDONLY | O_CLOEXEC);

                while (fd != -1 && read(fd, &page, sizeof(page)) == sizeof(page))
                        found |= find_oids_in_page(&page);
        }
        return found;
}

bool pg_is_unused_database(const struct data_context *d)
{
        const struct pg_control_data *c = &pg_get_engine(d)->control;

        if (!c->valid || c->in_production)
                return false;
        if (c->next_oid < FIRST_USER_OID)
                return true;
        uint64_t assigned = c->next_oid - FIRST_USER_OID;
        return assigned > 0 && assigned <= STATISTICS_OIDS_MAX &&
               find_statistics_oids(d->settings.data) == (UINT64_C(1) << assigned) - 1;
}
