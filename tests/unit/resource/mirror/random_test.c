/* Random changes of a tree, by its owner, by a former owner that does not know it yet, by hand on a copy; between them
 * looks, questions, lost events, crashes, power cuts and takeovers at any moment. No copy ever shows a file as nobody
 * has had it. Afterwards all trees are equal, and whatever was written and not removed by somebody who had it is in the tree
 * or kept aside.
 *
 *     test-mirror-random [SEED [RUNS [STEPS [machines|writers|damage|slices]]]]
 *
 * It tells each step where there is one run of a given length, or one seed alone.
 * In memory, and without waiting for clocks: a run takes a fraction of a second. With odd seeds the owner goes by what
 * the kernel tells of changes, with even ones it looks at everything. With `machines` any file is the disk of a virtual machine now
 * and then. With `writers` one file is rewritten in place before each scan and each transfer. With `damage` bytes are flipped on any
 * node, and the file is then repaired or written to. With `slices` many files are large, and take several batches.
 * rsync compares the trees, too. Subvolumes and excluded paths are covered by
 * tests/lab/resource/mirror/test_mirror_storm.py.
 */
#include "play.h"

#include "base/text.h"
#include "mirror/integrity/repair.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define STEPS    70
#define CONTENTS 16384
#define PATHS    4096
#define STATES   (1 << 16) /* a power of two */
#define PAGE     4096

static uint64_t state;
static unsigned steps = STEPS;
static bool machines, writers, flips;

static unsigned pick(unsigned n)
{
        state = state * 6364136223846793005ULL + 1442695040888963407ULL;
        return (unsigned)(state >> 33) % n;
}

/* --- what is in a tree --- */

struct seen {
        bool content[CONTENTS];
};

struct listing {
        size_t files, dirs;
        char *file[PATHS], *dir[PATHS];
};

/* Holes are passed over. */
static void read_contents(const char *path, struct seen *seen)
{
        static const char word[] = "content ";
        int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        off_t at = 0, end;

        while ((at = lseek(fd, at, SEEK_DATA)) != -1 && (end = lseek(fd, at, SEEK_HOLE)) != -1) {
                char *bytes = calloc(1, (size_t)(end - at) + 1), *c = bytes;
                ssize_t n = bytes ? pread(fd, bytes, (size_t)(end - at), at) : 0;
                while (n > 0 && (c = memmem(c, (size_t)(bytes + n - c), word, strlen(word)))) {
                        c += strlen(word);
                        unsigned long k = strtoul(c, nullptr, 10);
                        if (k < CONTENTS)
                                seen->content[k] = true;
                }
                free(bytes);
                at = end;
        }
        if (fd != -1)
                close(fd);
}

static int by_text(const void *a, const void *b)
{
        return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Either may be NULL. */
/* The names are sorted, because their order in a directory differs between machines, and a seed would then too. */
static void scan(const char *path, struct listing *l, struct seen *seen)
{
        struct dirent **entries = nullptr;
        int count = scandir(path, &entries, nullptr, alphasort);
        char below[4096];
        struct stat st;

        if (l && l->dirs < PATHS)
                l->dir[l->dirs++] = strdup(path);
        for (int i = 0; i < count; i++) {
                const struct dirent *e = entries[i];
                if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
                        continue;
                text_format(below, sizeof(below), "%s/%s", path, e->d_name);
                if (lstat(below, &st) == -1)
                        continue;
                if (S_ISDIR(st.st_mode)) {
                        scan(below, l, seen);
                        continue;
                }
                if (l && l->files < PATHS)
                        l->file[l->files++] = strdup(below);
                if (seen && S_ISREG(st.st_mode))
                        read_contents(below, seen);
        }
        for (int i = 0; i < count; i++)
                free(entries[i]);
        free(entries);
}

static void listing_done(struct listing *l)
{
        for (size_t i = 0; i < l->files; i++)
                free(l->file[i]);
        for (size_t i = 0; i < l->dirs; i++)
                free(l->dir[i]);
        *l = (struct listing){0};
}

/* --- how files have been --- */

/* Each state of a file while nobody wrote it. */
static uint64_t states[STATES];
static size_t state_count;
static struct hasher *hash;

/* The same for one with holes and one with zeros. */
static uint64_t state_of(const char *path)
{
        static const uint8_t zeros[PAGE];
        uint8_t page[PAGE], sum[MIRROR_HASH_SIZE];
        int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        off_t at = 0, size = lseek(fd, 0, SEEK_END);
        uint64_t found;

        hash_begin(hash);
        hash_add(hash, &size, sizeof(size));
        for (ssize_t n; (at = lseek(fd, at, SEEK_DATA)) != -1; at += n) {
                n = pread(fd, page, sizeof(page), at);
                if (n <= 0)
                        break;
                if (memcmp(page, zeros, (size_t)n) == 0)
                        continue;
                hash_add(hash, &at, sizeof(at));
                hash_add(hash, page, (size_t)n);
        }
        hash_end(hash, sum);
        if (fd != -1)
                close(fd);
        memcpy(&found, sum, sizeof(found));
        return found ? found : 1;
}

static uint64_t *find_state(uint64_t s)
{
        size_t i = s & (STATES - 1);

        while (states[i] && states[i] != s)
                i = (i + 1) & (STATES - 1);
        return &states[i];
}

static bool is_regular(const char *path)
{
        struct stat st;

        return lstat(path, &st) == 0 && S_ISREG(st.st_mode);
}

static void note_states(const char *root)
{
        struct listing l = {0};

        scan(root, &l, nullptr);
        for (size_t i = 0; i < l.files && state_count < STATES / 2; i++) {
                uint64_t s = is_regular(l.file[i]) ? state_of(l.file[i]) : 0, *at = find_state(s);
                if (!s || *at)
                        continue;
                *at = s;
                state_count++;
        }
        listing_done(&l);
}

/* Whether each file there is as somebody has had it. */
static bool are_known(const char *root)
{
        struct listing l = {0};
        bool known = true;

        scan(root, &l, nullptr);
        for (size_t i = 0; i < l.files; i++)
                if (state_count < STATES / 2 && is_regular(l.file[i]) && !*find_state(state_of(l.file[i]))) {
                        fprintf(stderr, "%s is as nobody has had it\n", l.file[i]);
                        known = false;
                }
        listing_done(&l);
        return known;
}

/* --- what is done to it --- */

static unsigned contents;
static bool dropped[CONTENTS];

static void write_content(const char *path, int flags)
{
        int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC | flags, 0644);
        char line[64];

        if (fd == -1 || contents == CONTENTS) {
                if (fd != -1)
                        close(fd);
                return;
        }
        size_t n = text_format(line, sizeof(line), "content %u\n", contents);
        if (write(fd, line, n) == (ssize_t)n)
                contents++;
        if (pick(play_slice_bytes ? 2 : 12) ==
            0) { /* one with a hole, longer than a frame, or large enough to travel as its differences */
                off_t end = lseek(fd, 0, SEEK_END) + 300000 + (off_t)pick(1500000);
                if (pwrite(fd, "\nend\n", 5, end) != 5)
                        fprintf(stderr, "%s: %s\n", path, strerror(errno));
        }
        close(fd);
}

static void change_tree(const char *root)
{
        struct listing l = {0};
        char fresh[4096], command[4200];

        scan(root, &l, nullptr);
        const char *dir = l.dir[pick((unsigned)l.dirs)];
        const char *file = l.files ? l.file[pick((unsigned)l.files)] : nullptr;
        const char *other = l.files ? l.file[pick((unsigned)l.files)] : nullptr;
        text_format(fresh, sizeof(fresh), "%s/%c%u", dir, "abc"[pick(3)], pick(6));
        if (!file || !other) {
                write_content(fresh, O_TRUNC);
                listing_done(&l);
                return;
        }
        switch (pick(16)) {
        case 0:
        case 1:
        case 2: write_content(fresh, O_TRUNC); break;
        case 3: (void)!mkdir(fresh, 0755); break;
        case 4: write_content(file, O_TRUNC); break;
        case 5: write_content(file, O_APPEND); break;
        case 6: (void)!rename(file, fresh); break;
        case 7: (void)!rename(file, other); break;
        case 8: (void)!renameat2(AT_FDCWD, file, AT_FDCWD, other, RENAME_EXCHANGE); break;
        case 9: (void)!unlink(file); break;
        case 10: (void)!link(file, fresh); break;
        case 11: (void)!symlink("some/where", fresh); break;
        case 12: (void)!chmod(file, 0600 + pick(64)); break;
        case 13: (void)!rename(l.dir[pick((unsigned)l.dirs)], fresh); break; /* into itself it is refused */
        case 14: (void)!chmod(dir, 0700 + pick(64)); break;
        default:
                if (strcmp(dir, root) != 0 && pick(3) == 0) {
                        text_format(command, sizeof(command), "rm -rf '%s'", dir);
                        (void)!system(command);
                }
        }
        listing_done(&l);
}

/* Whoever removes the last of a content that the owner has not either, means it. */
static void change(struct play *p, int node)
{
        static struct seen before, after, owner;

        memset(&before, 0, sizeof(before));
        memset(&after, 0, sizeof(after));
        memset(&owner, 0, sizeof(owner));
        scan(p->node[node].path, nullptr, &before);
        change_tree(p->node[node].path);
        note_states(p->node[node].path);
        scan(p->node[node].path, nullptr, &after);
        if (p->owner >= 0 && p->owner != node)
                scan(p->node[p->owner].path, nullptr, &owner);
        for (unsigned i = 0; i < contents; i++)
                if (before.content[i] && !after.content[i] && !owner.content[i])
                        dropped[i] = true;
}

/* What it was writing is empty then. Only what nobody else has may be lost with it. */
static void cut_power(struct play *p, int node)
{
        static struct seen before, after;
        uint64_t dice = state; /* the other steps of a seed stay as they are */
        struct listing l = {0};
        char aside[512];

        memset(&before, 0, sizeof(before));
        memset(&after, 0, sizeof(after));
        scan(p->node[node].path, &l, &before);
        const char *file = l.files ? l.file[pick((unsigned)l.files)] : nullptr;
        if (file && is_regular(file) && truncate(file, 0) == -1)
                fprintf(stderr, "%s: %s\n", file, strerror(errno));
        listing_done(&l);
        state = dice;
        note_states(p->node[node].path);
        for (int i = 0; i < NODES; i++) {
                scan(p->node[i].path, nullptr, &after);
                text_format(aside, sizeof(aside), "%s/aside", p->node[i].m.tree.work_path);
                scan(aside, nullptr, &after);
        }
        for (unsigned i = 0; i < contents; i++)
                dropped[i] |= before.content[i] && !after.content[i];
        play_power_cut(p, node);
}

/* --- what has to hold --- */

static void describe(const char *root, const char *path, FILE *to)
{
        char target[64] = "";
        struct stat st;

        if (lstat(path, &st) == -1)
                return;
        if (S_ISLNK(st.st_mode))
                (void)!readlink(path, target, sizeof(target) - 1);
        fprintf(to, "%s %o %lld.%09ld %lld %s\n", path + strlen(root), st.st_mode,
                (long long)st.st_mtim.tv_sec, st.st_mtim.tv_nsec,
                S_ISDIR(st.st_mode) ? 0LL : (long long)st.st_size, target);
        if (!S_ISREG(st.st_mode))
                return;
        FILE *f = fopen(path, "re");
        char line[64];
        while (f && fgets(line, sizeof(line), f))
                if (strncmp(line, "content", 7) == 0)
                        fprintf(to, "  %s", line);
        if (f)
                fclose(f);
}

static char *describe_tree(const char *root)
{
        struct listing l = {0};
        char *text = nullptr;
        size_t size;
        FILE *to = open_memstream(&text, &size);

        scan(root, &l, nullptr);
        qsort(l.dir, l.dirs, sizeof(*l.dir), by_text);
        qsort(l.file, l.files, sizeof(*l.file), by_text);
        for (size_t i = 1; i < l.dirs; i++)
                describe(root, l.dir[i], to);
        for (size_t i = 0; i < l.files; i++)
                describe(root, l.file[i], to);
        fclose(to);
        listing_done(&l);
        return text;
}

/* The root's own time is not replicated, nor are hard links between symbolic links. */
static bool rsync_finds_no_difference(const char *primary, const char *replica)
{
        char command[1024];

        text_format(
                command, sizeof(command),
                "out=$(rsync -n -i -c -aHAX --delete '%s/' '%s/') && ! echo \"$out\" | grep -v -e '^$' -e '^hL' -e ' \\./$' >&2",
                primary, replica);
        return system(command) == 0;
}

static bool are_equal(const struct play *p)
{
        char *owner = describe_tree(p->node[p->owner].path);
        bool equal = true;

        for (int i = 0; i < NODES; i++) {
                char *own = describe_tree(p->node[i].path);
                if (strcmp(own, owner) != 0) {
                        fprintf(stderr, "node %d differs from its owner %d:\n%s--- owner:\n%s", i, p->owner,
                                own, owner);
                        equal = false;
                }
                free(own);
                if (i != p->owner)
                        equal &= rsync_finds_no_difference(p->node[p->owner].path, p->node[i].path);
        }
        free(owner);
        return equal;
}

static bool is_all_there(const struct play *p)
{
        static struct seen seen;
        bool all = true;
        char aside[512];

        memset(&seen, 0, sizeof(seen));
        scan(p->node[p->owner].path, nullptr, &seen);
        for (int i = 0; i < NODES; i++) {
                text_format(aside, sizeof(aside), "%s/aside", p->node[i].m.tree.work_path);
                scan(aside, nullptr, &seen);
        }
        for (unsigned i = 0; i < contents; i++)
                if (!seen.content[i] && !dropped[i]) {
                        fprintf(stderr, "content %u is lost\n", i);
                        all = false;
                }
        return all;
}

/* For who looks for the reason: the step after which something is nowhere any more. */
static void tell_lost(const struct play *p)
{
        static struct seen seen;

        memset(&seen, 0, sizeof(seen));
        for (int i = 0; i < NODES; i++) {
                scan(p->node[i].path, nullptr, &seen);
                scan(p->node[i].m.tree.work_path, nullptr, &seen);
        }
        for (unsigned i = 0; i < contents; i++)
                if (!seen.content[i] && !dropped[i])
                        fprintf(stderr, "content %u is nowhere\n", i);
}

/* --- */

static int machine = -1; /* its disk */

static void stop_machine(void)
{
        if (machine != -1)
                close(machine);
        machine = -1;
}

/* Locked as QEMU does it; what else is done to the file, the machine does. */
static void run_machine(const char *root, bool tells)
{
        struct flock lock = {.l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = 100, .l_len = 2};
        struct listing l = {0};

        scan(root, &l, nullptr);
        const char *file = l.files ? l.file[pick((unsigned)l.files)] : nullptr;
        if (file && is_regular(file))
                machine = open(file, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
        if (machine != -1 && fcntl(machine, F_OFD_SETLK, &lock) == -1)
                stop_machine();
        if (tells && machine != -1)
                fprintf(stderr, "a machine runs from %s\n", file);
        listing_done(&l);
}

/* Overwrites a few bytes, so the file has changed again whenever a replica asks for it. */
static void rewrite_busy_file(struct play *p)
{
        struct node *n = &p->node[p->owner];
        uint64_t bytes = state;
        char path[300];

        text_format(path, sizeof(path), "%s/busy", n->path);
        int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644);
        if (fd == -1)
                return;
        if (pwrite(fd, &bytes, sizeof(bytes), 2000000 + pick(100000)) == -1)
                fprintf(stderr, "%s: %s\n", path, strerror(errno));
        close(fd);
        note_states(n->path);
        busy_files_end_cooldowns(n->m.busy_files);
}

static bool never_stops(void *user, uint64_t bytes)
{
        return true;
}

/* Flips a bit as a disk would, so the manifest has the file's new timestamps. True: a scrub finds the damage. */
static bool flip_bit(struct node *n, const char *path, struct damaged_file *ret_damage)
{
        struct checker c = {.mirror = &n->m, .progress = never_stops};
        int fd = openat(n->m.tree.root, path, O_RDWR | O_CLOEXEC);
        struct checker_cursor at;
        char why[TREE_ERROR_SIZE], byte;
        struct stat st;
        struct manifest_row r;

        bool flipped = fstat(fd, &st) == 0 && pread(fd, &byte, 1, 0) == 1 &&
                       pwrite(fd, &(char){(char)(byte ^ 1)}, 1, 0) == 1 &&
                       futimens(fd, (struct timespec[]){st.st_atim, st.st_mtim}) == 0 && fstat(fd, &st) == 0;
        close(fd);
        if (!flipped || !checker_open(&c, n->path, why))
                return false;
        manifest_begin(n->m.manifest);
        manifest_update_inode(n->m.manifest, at.dir, item_path_split(path, at.dir), st.st_ino,
                              item_timespec_ns(&st.st_ctim));
        bool found = manifest_commit(n->m.manifest) == 0 && checker_find_file(&c, path, &at, &r) == 1;
        if (found) {
                found = checker_verify_file(&c, at.dir, &r, ret_damage) == CHECKER_MISMATCH;
                manifest_row_destroy(&r);
        }
        checker_close(&c);
        return found;
}

static bool repair_from(struct node *n, const struct node *intact, const struct damaged_file *d,
                        bool is_primary)
{
        struct mirror *m = &n->m;
        struct applier c = {.tree = &m->tree,
                            .manifest = m->manifest,
                            .hash = m->hash,
                            .next_work_number = d->inode << 32};
        int from = openat(intact->m.tree.root, d->path, O_RDONLY | O_CLOEXEC),
            fd = repair_create_replacement(&m->tree, d);
        const char *failure =
                apply_clone_or_copy(&c, from, fd, d->size)
                        ? "cannot copy"
                        : repair_install_replacement(&c, d, fd, is_primary ? &m->dirty_paths : nullptr);

        if (failure)
                fprintf(stderr, "%s is not repaired: %s\n", d->path, failure);
        path_set_clear(&c.modified_dirs);
        close(from);
        close(fd);
        return !failure;
}

/* The flipped bit destroys the first content of the file on that node, and is_all_there() must still find that content. */
static bool damage_file(struct play *p, int node)
{
        struct node *n = &p->node[node];
        struct listing l = {0};
        struct damaged_file d;
        struct stat st;
        bool good = true;

        play_level(p);
        (void)play_follow(p, node); /* its scan records the present timestamps */
        scan(n->path, &l, nullptr);
        const char *file = l.files ? l.file[pick((unsigned)l.files)] : nullptr;
        if (file && lstat(file, &st) == 0 && S_ISREG(st.st_mode) && st.st_size > 0 && st.st_nlink == 1) {
                good = flip_bit(n, file + strlen(n->path) + 1, &d);
                if (!good)
                        fprintf(stderr, "the damage in %s is not found\n", file);
                else if (node == p->owner && pick(2) == 0)
                        write_content(file, O_APPEND);
                else
                        good = repair_from(n, &p->node[(node + 1) % NODES], &d, node == p->owner);
                note_states(n->path);
                play_look(p);
                damage_remove(st.st_ino);
        }
        listing_done(&l);
        return good;
}

static bool step(struct play *p, bool tells)
{
        if (machines && pick(5) == 0) {
                stop_machine();
                if (pick(2) == 0)
                        run_machine(p->node[p->owner].path, tells);
        }
        if (flips && pick(10) == 0)
                return damage_file(p, pick(2) == 0 ? p->owner : (int)pick(NODES));
        unsigned what = pick(100);
        int node = (int)pick(NODES);
        bool good = true;

        if (tells)
                fprintf(stderr, "%u: node %d, owner %d, %u contents\n", what, node, p->owner, contents);
        if (writers && what >= 55 && what < 90)
                rewrite_busy_file(p);
        if (what < 55) {
                change(p, p->owner);
        } else if (what < 72) {
                p->node[p->owner].m.dirty_paths.needs_full_scan |= what < 57; /* events were lost */
                play_look(p);
        } else if (what < 90) {
                (void)play_follow(p, node);
                good = are_known(p->node[node].path);
        } else if (what < 93) {
                if (node != p->owner)
                        (what < 91 ? play_power_cut : play_crash)(p, node);
        } else if (what < 95) {
                node = p->owner; /* its process has crashed, or its machine */
                if (what < 94)
                        cut_power(p, node);
                p->same = what >= 94;
                play_lead(p, node);
        } else if (what < 98) {
                if (node != p->owner)
                        change(p, node); /* by hand */
        } else {
                int former = p->owner, next = play_furthest(p, former);
                if (next < 0)
                        return true;
                if (p->watches && p->node[next].follows) {
                        p->node[next].m.dirty_paths.needs_full_scan = true; /* in place of file events */
                        p->trusts = replica_scan_tree(&p->node[next].follow);
                }
                play_lead(p, next);
                for (unsigned i = pick(4); i > 0; i--)
                        change(p, former); /* it does not know yet */
        }
        return good;
}

static bool run(uint64_t seed, bool tells)
{
        static const uint8_t any[HASH_SEED_SIZE];
        struct play p;
        bool good = true;

        state = seed * 2654435761U + 1;
        contents = 0;
        memset(dropped, 0, sizeof(dropped));
        memset(states, 0, sizeof(states));
        state_count = 0;
        play_begin(&p);
        p.watches = seed % 2 == 1;
        hash = hash_new(any);
        for (int i = 0; i < 5; i++)
                change(&p, 0);
        play_lead(&p, 0);
        play_level(&p);
        for (unsigned i = 0; i < steps; i++) {
                good &= step(&p, tells);
                if (tells)
                        tell_lost(&p);
        }
        stop_machine();
        busy_files_end_cooldowns(p.node[p.owner].m.busy_files);
        p.node[p.owner].lead.next_busy_scan_ms = 0;
        play_level(&p);
        good &= are_equal(&p) && is_all_there(&p);
        hash_free(hash);
        play_end(&p);
        return good;
}

int main(int argc, char **argv)
{
        uint64_t seed = argc > 1 ? strtoull(argv[1], nullptr, 10) : 1;
        uint64_t runs = argc > 2 ? strtoull(argv[2], nullptr, 10) : argc > 1 ? 1 : 4;
        uint64_t bad = 0;

        steps = argc > 3 ? (unsigned)strtoul(argv[3], nullptr, 10) : STEPS;
        writers = argc > 4 && strcmp(argv[4], "writers") == 0;
        flips = argc > 4 && strcmp(argv[4], "damage") == 0;
        play_slice_bytes = argc > 4 && strcmp(argv[4], "slices") == 0 ? 500000 : 0;
        machines = argc > 4 && !writers && !flips && !play_slice_bytes;

        if (geteuid() != 0) {
                fprintf(stderr, "only root may give files to others\n");
                return 77;
        }
        if (access("/dev/shm", W_OK) == 0)
                setenv("TMPDIR", "/dev/shm", 0);
        play_fast();
        for (uint64_t i = seed; i < seed + runs; i++)
                if (!run(i, argc == 2 || (argc >= 4 && runs == 1))) {
                        fprintf(stderr, "seed %llu\n", (unsigned long long)i);
                        bad++;
                }
        printf("%llu runs, %llu bad\n", (unsigned long long)runs, (unsigned long long)bad);
        return bad > 0;
}
