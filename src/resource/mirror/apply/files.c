/* Applies the files and symbolic links of a batch on a replica. Each round of files is prepared in the work
 * area and then put into the tree. */
#include "resource/mirror/apply/round.h"

#include "resource/mirror/apply/rename.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define WINDOW 128 /* maximum number of pipelined requests */
/* maximum total bytes of those requests; the limit keeps the primary from waiting for the rest of them */
#define WINDOW_BYTES 32768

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

        while (r->piece[r->answered].made != MADE_ASKED && r->piece[r->answered].made != MADE_TAIL)
                r->answered++;
        struct piece *p = &r->piece[r->answered++];
        bool tail = p->made == MADE_TAIL;
        int result =
                tail ? update_receive(c, &p->w, p->number, &p->update) : copy_receive(c, &p->w, p->number);
        p->made = result == 0 ? MADE_NEW : result == UPDATE_IN_PLACE ? MADE_UPDATE : MADE_NOT;
        if (tail && result == -ENOENT)
                p->made = MADE_CHANGED;
        else if (result == -ENOTCONN)
                r->error = result;
        else if (result < 0)
                round_finish(c, &p->w, result);
}

static void take_answers(struct round *r)
{
        for (r->open_bytes = 0; r->open > 0 && !r->error; r->open--)
                take_answer(r);
}

static void request(struct round *r, struct piece *p, enum made made)
{
        struct copy *c = r->copy;

        r->error = c->owner.ask(c->owner.user, &p->w, made == MADE_TAIL ? p->update.from : 0);
        p->made = made;
        r->open_bytes += strlen(p->w.dir) + strlen(p->w.name) + 32;
        if (++r->open == WINDOW || r->open_bytes > WINDOW_BYTES)
                take_answers(r);
}

/* Creates a new file from local data, by a delta transfer, or by requesting the whole file from the
 * primary. */
static void make_new(struct round *r, struct piece *p)
{
        struct copy *c = r->copy;
        bool file = p->w.is.kind == ITEM_FILE;
        int error = file ? copy_take(c, &p->w, p->number) : -ENOENT;

        p->made = MADE_NOT;
        if (error == -ENOENT)
                error = copy_make(c, &p->w, p->number);
        if (error == -ENOENT && file && p->w.is.size >= COPY_LARGE) {
                take_answers(r);
                error = r->error ? r->error : copy_complete(c, &p->w, p->number);
                if (error == -ENOENT)
                        error = copy_change(c, &p->w, p->number);
                if (error == -ENOTCONN)
                        r->error = error;
        }
        if (r->error)
                return;
        if (error == -ENOENT && file)
                request(r, p, MADE_ASKED);
        else if (error)
                round_finish(c, &p->w, error);
        else
                p->made = MADE_NEW;
}

static void make_piece(struct round *r, struct piece *p)
{
        struct copy *c = r->copy;

        p->small = small_find(&c->small, &p->w);
        if (p->small) {
                p->made = MADE_SMALL;
                return;
        }
        if (copy_link(c, &p->w, p->number) == 0) {
                p->made = MADE_NEW;
                return;
        }
        switch (p->w.is.kind == ITEM_FILE ? update_plan(c, &p->w, p->number, &p->update) : UPDATE_NONE) {
        case UPDATE_NONE: make_new(r, p); break;
        case UPDATE_MOVED: p->made = MADE_NEW; break;
        case UPDATE_ATTRIBUTES: p->made = MADE_UPDATE; break;
        case UPDATE_TAIL: request(r, p, MADE_TAIL); break;
        }
}

static void make_files(struct round *r)
{
        struct copy *c = r->copy;

        for (size_t i = 0; i < r->count && !r->error && !copy_stopped(c); i++) {
                struct piece *p = &r->piece[i];
                p->number = c->number++;
                if (round_is_done(c, &p->w))
                        round_finish(c, &p->w, 0);
                else if (!find_alike(r, i))
                        make_piece(r, p);
        }
        take_answers(r);
        r->answered = 0;
        for (size_t i = 0; i < r->count && !r->error && !copy_stopped(c); i++)
                if (r->piece[i].made == MADE_CHANGED)
                        make_new(r, &r->piece[i]);
        take_answers(r);
        for (size_t i = 0; i < r->count; i++)
                if (r->piece[i].made ==
                    /* The request got no reply. Remove the work file, which may be a link to a file in the
                     * tree. */
                    MADE_TAIL)
                        copy_drop(c, r->piece[i].number);
}

/* Creates the additional hard links to files that were created in this round. */
static void make_alike(struct round *r)
{
        int at = r->copy->tree->part[TREE_NEW];
        char from[COPY_FILE], to[COPY_FILE];

        for (size_t i = 0; i < r->count; i++) {
                struct piece *p = &r->piece[i];
                if (p->made != MADE_ALIKE)
                        continue;
                if (r->piece[p->alike].made == MADE_UPDATE) {
                        /* The other name is updated in place, so link to that file in the next round. */
                        p->made = MADE_NOT;
                        continue;
                }
                bool made = r->piece[p->alike].made == MADE_NEW &&
                            linkat(at, copy_file(r->piece[p->alike].number, from), at,
                                   copy_file(p->number, to), 0) == 0;
                p->made = made ? MADE_NEW : MADE_NOT;
                if (!made)
                        round_finish(r->copy, &p->w, -ESTALE);
        }
}

/* Prepares the round's files for placement (M12). The files are flushed, so that a power failure cannot leave
 * them incomplete. The manifest must have free space, because a placed file without a row would be mistaken
 * for a local change. */
static int prepare_made(struct round *r)
{
        uint64_t number[COPY_ROUND];
        size_t count = 0, small = 0;

        for (size_t i = 0; i < r->count; i++)
                if (r->piece[i].made == MADE_NEW)
                        number[count++] = r->piece[i].number;
                else
                        small += r->piece[i].made == MADE_SMALL || r->piece[i].made == MADE_UPDATE;
        if (count + small > 0 && !manifest_has_room(r->copy->manifest))
                return -ENOSPC;
        int error = move_sync(r->copy);
        return error ? error : copy_sync_new(r->copy, number, count);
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

/* Puts all files of the round into the tree, and only then records them in the manifest. In this order,
 * applications see the new files without waiting for manifest updates. Recording them earlier would gain
 * nothing, because the rows are committed only at the end of the round. */
static void place_made(struct round *r, int not_ready, uint64_t told)
{
        for (size_t i = 0; i < r->count; i++) {
                struct piece *p = &r->piece[i];
                if (p->made == MADE_UPDATE)
                        p->error =
                                not_ready ? not_ready : update_apply(r->copy, &p->w, p->number, &p->update);
                if (p->made != MADE_NEW && p->made != MADE_SMALL)
                        continue;
                int error = place(r, p, not_ready, told);
                p->made = error ? MADE_NOT : MADE_PLACED;
                if (error)
                        round_finish(r->copy, &p->w, error);
        }
        for (struct piece *p = r->piece; p < r->piece + r->count; p++)
                if (p->made == MADE_PLACED) {
                        copy_note(r->copy, &p->w, &p->placed);
                        round_finish(r->copy, &p->w, 0);
                } else if (p->made == MADE_UPDATE) {
                        round_finish(r->copy, &p->w,
                                     update_finish(r->copy, &p->w, p->number, &p->update, p->error));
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
