/* Makes one directory tree equal to another, in passes of which only the last needs a source that is at rest. The
 * source may be writable by other users, and no symbolic link in it is followed. Failures are fatal. */
#pragma once

struct copy_request {
        int from, to;      /* Descriptors of the directories. Nothing else may change `to`. */
        const char *label; /* The name of the source in messages. */
        /* The file in which a pass tells the next one what it need not read again. It must not survive a reboot, and
         * must be removed if `to` is replaced or changed. */
        const char *manifest;
        bool is_final; /* Otherwise, entries may vanish during the pass. */
};

/* Returns when the copy is on disk. */
void copy_tree(const struct copy_request *request);
/* Removes an entry with all that it contains, including immutable files. The entry need not exist. */
void copy_remove(int directory, const char *name);
