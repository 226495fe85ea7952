/* Finds the processes that would keep using a directory after another one has taken its name. */
#pragma once

#include <sys/types.h>

enum directory_use {
        /* The process has a file open for writing, or is a daemon whose working directory is there. */
        USE_WRITING,
        USE_ANY, /* The process would prevent an unmount. */
        /* Like USE_WRITING, and also a writable mapping, or a mount of a directory whose name is unique. */
        USE_WRITING_INDIRECTLY,
};

#define DIRECTORY_USERS_MAX 1024

bool directory_users_include(pid_t pid, const char *directory, enum directory_use use);
/* Returns the number of processes, which never include the caller, or -1 with errno set. */
ssize_t directory_users_find(const char *directory, enum directory_use use,
                             pid_t ret_pid[static DIRECTORY_USERS_MAX]);
