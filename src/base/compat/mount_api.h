/* Declares the system calls of the new mount API, which glibc has only since version 2.36. */
#pragma once

#include <sys/mount.h>

#ifndef OPEN_TREE_CLONE
#include <linux/mount.h>
#include <sys/syscall.h>
#include <unistd.h>

#define open_tree(...)     ((int)syscall(SYS_open_tree, __VA_ARGS__))
#define move_mount(...)    ((int)syscall(SYS_move_mount, __VA_ARGS__))
#define mount_setattr(...) ((int)syscall(SYS_mount_setattr, __VA_ARGS__))
#define fspick(...)        ((int)syscall(SYS_fspick, __VA_ARGS__))
#define fsconfig(...)      ((int)syscall(SYS_fsconfig, __VA_ARGS__))
#endif
