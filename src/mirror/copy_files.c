/* The files and symbolic links of a batch: each round of them is prepared in the work area and then put into the tree. */
#include "mirror/copy_round.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define WINDOW       128   /* questions that travel together, */
#define WINDOW_BYTES 32768 /* or as much of them: who answers need not wait for the rest */

static bool find_alike(struct round *r, size_t i)
{
        struct piece *p = &r->piece[i];

        for (size_t j = 0; p->w.is.shared && j < i; j++)
                if (r->piece[j].made != MADE_NOT && r->piece[j].made != MADE_ALIKE &&
                    item_equal(&r->piece[j].w.is, &p->w.is)) {
                        p->made = MADE_ALIKE;
                        p->alike = j;
                        return true;
                }
        return false;
}

static void take_answer(struct round *r)
{
        struct copy *c = r->copy;

        while (r->answered < r->count && r->piece[r->answered].made != MADE_ASKED)
                r->answered++;
        if (r->answered == r->count)
                return;
        struct piece *p = &r->piece[r->answered++];
        int error = copy_receive(c, &p->w, p->number);
        p->made = error ? MADE_NOT : MADE_NEW;
        if (error == -ENOTCONN)
                r->error = error;
        else if (error)
                round_finish(c, &p->w, error);
}

/* What came with the news need not be looked for; but names of one file are to be so here, too. */
static int make(struct copy *c, const struct wanted *w, uint64_t number)
{
        bool may_come = w->is.kind == ITEM_FILE;
        int error = may_come && !w->is.shared ? copy_take(c, w, number) : -ENOENT;

        if (error == -ENOENT)
                error = copy_make(c, w, number);
        return error == -ENOENT && may_come && w->is.shared ? copy_take(c, w, number) : error;
}

static void make_files(struct round *r)
{
        struct copy *c = r->copy;
        size_t open = 0, bytes = 0;

        for (size_t i = 0; i < r->count && !r->error && !copy_stopped(c); i++) {
                struct piece *p = &r->piece[i];
                p->number = c->number++;
                if (round_is_done(c, &p->w)) {
                        round_finish(c, &p->w, 0);
                        continue;
                }
                if (find_alike(r, i))
                        continue;
                p->small = small_find(&c->small, &p->w);
                if (p->small) {
                        p->made = MADE_SMALL;
                        continue;
                }
                int error = make(c, &p->w, p->number);
                if (error == -ENOENT && p->w.is.kind == ITEM_FILE && p->w.is.size >= COPY_LARGE) {
                        for (; open > 0 && !r->error; open--)
                                take_answer(r);
                        error = r->error ? r->error : copy_change(c, &p->w, p->number);
                        if (error == -ENOTCONN)
                                r->error = error;
                }
                if (r->error)
                        break;
                if (error == -ENOENT && p->w.is.kind == ITEM_FILE) {
                        r->error = c->owner.ask(c->owner.user, &p->w);
                        p->made = MADE_ASKED;
                        bytes += strlen(p->w.dir) + strlen(p->w.name) + 32;
                        if (++open == WINDOW || bytes > WINDOW_BYTES)
                                for (bytes = 0; open > 0 && !r->error; open--)
                                        take_answer(r);
                } else if (error) {
                        round_finish(c, &p->w, error);
                } else {
                        p->made = MADE_NEW;
                }
        }
        while (open-- > 0 && !r->error)
                take_answer(r);
}

/* Other names of a file that was made in this round. */
static void make_alike(struct round *r)
{
        int at = r->copy->tree->part[TREE_NEW];
        char from[COPY_FILE], to[COPY_FILE];

        for (size_t i = 0; i < r->count; i++) {
                struct piece *p = &r->piece[i];
                if (p->made != MADE_ALIKE)
                        continue;
                bool made = r->piece[p->alike].made == MADE_NEW &&
                            linkat(at, copy_file(r->piece[p->alike].number, from), at,
                                   copy_file(p->number, to), 0) == 0;
                p->made = made ? MADE_NEW : MADE_NOT;
                if (!made)
                        round_finish(r->copy, &p->w, -ESTALE);
        }
}

/* M12: else a power cut leaves halves. And what is in the tree and could not be written down would pass for somebody's own. */
static int prepare_made(struct round *r)
{
        uint64_t number[COPY_ROUND];
        size_t count = 0, small = 0;

        for (size_t i = 0; i < r->count; i++)
                if (r->piece[i].made == MADE_NEW)
                        number[count++] = r->piece[i].number;
                else
                        small += r->piece[i].made == MADE_SMALL;
        if (count + small > 0 && !manifest_has_room(r->copy->manifest))
                return -ENOSPC;
        return copy_sync_new(r->copy, number, count);
}

static int place(struct round *r, struct piece *p, int not_ready, uint64_t told)
{
        int file = p->made == MADE_SMALL ? small_take(&r->copy->small, p->small) : -1;

        if (p->made == MADE_SMALL && file < 0)
                return file;
        if (not_ready && file == -1)
                copy_drop(r->copy, p->number);
        int error = not_ready ? not_ready : copy_place(r->copy, &p->w, p->number, file, told, &p->placed);
        if (file != -1)
                close(file);
        return error;
}

/* Nobody has to wait until it is written down where they are: that counts when all of it does. */
static void place_made(struct round *r, int not_ready, uint64_t told)
{
        for (size_t i = 0; i < r->count; i++) {
                struct piece *p = &r->piece[i];
                if (p->made != MADE_NEW && p->made != MADE_SMALL)
                        continue;
                int error = place(r, p, not_ready, told);
                p->made = error ? MADE_NOT : MADE_PLACED;
                if (error)
                        round_finish(r->copy, &p->w, error);
        }
        for (size_t i = 0; i < r->count; i++)
                if (r->piece[i].made == MADE_PLACED) {
                        copy_note(r->copy, &r->piece[i].w, &r->piece[i].placed);
                        round_finish(r->copy, &r->piece[i].w, 0);
                }
}

int round_files(struct round *r, uint64_t told)
{
        struct copy *c = r->copy;

        for (round_collect(r, WANTED_FILES); r->count > 0 && !r->error && !copy_stopped(c);
             round_collect(r, WANTED_FILES)) {
                make_files(r);
                make_alike(r);
                place_made(r, prepare_made(r), told);
                int failed = manifest_commit(c->manifest);
                manifest_begin(c->manifest);
                c->ahead |= failed != 0;
                r->error = r->error ? r->error : failed;
        }
        return r->error;
}
