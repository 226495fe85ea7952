/* Creates and frees the syntax tree, and collects and reports errors and warnings. */
#include "config/parser/syntax_tree.h"

#include <assert.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define ERROR_LENGTH_MAX 600

void *config_xcalloc(size_t count, size_t size)
{
        void *p = calloc(count ? count : 1, size);

        assert(p);
        return p;
}

void *config_xreallocarray(void *array, size_t count, size_t size)
{
        void *p = reallocarray(array, count, size);

        assert(p);
        return p;
}

char *config_xstrdup(const char *text)
{
        char *p = strdup(text);

        assert(p);
        return p;
}

char *config_xasprintf(const char *format, ...)
{
        va_list args;
        char *text;

        va_start(args, format);
        int n = vasprintf(&text, format, args);
        va_end(args);
        if (n == -1)
                abort();
        return text;
}

/* Makes space for one more element. The capacity doubles whenever `count` is a power of two, to avoid copying
 * the list on every append. */
static void *grow_list(void *list, size_t count, size_t size)
{
        return count & (count - 1) ? list : config_xreallocarray(list, count ? 2 * count : 1, size);
}

void config_tree_init(struct config_tree *t, const char *vocabulary)
{
        *t = (struct config_tree){.root = config_entry_new("", nullptr, (struct config_location){0}),
                                  .schema_root = vocabulary};
}

void config_tree_destroy(struct config_tree *t)
{
        config_entry_free(t->root);
        for (size_t i = 0; i < t->file_count; i++)
                free(t->file[i]);
        for (size_t i = 0; i < t->error_count; i++)
                free(t->errors[i].text);
        free(t->errors);
        free(t->warnings);
        *t = (struct config_tree){0};
}

int config_tree_add_file(struct config_tree *t, const char *name)
{
        if (t->file_count == CONFIG_FILES_MAX)
                return -1;
        t->file[t->file_count] = config_xstrdup(name);
        return (int)t->file_count++;
}

/* Truncates a message and turns it into a single line, because it may quote arbitrary input. */
static void sanitize_message(char *text)
{
        size_t n = strlen(text);

        if (n > ERROR_LENGTH_MAX + strlen("...")) {
                n = ERROR_LENGTH_MAX;
                while (n > 0 && ((unsigned char)text[n] & 0xc0) == 0x80)
                        n--; /* Do not cut a UTF-8 sequence. */
                memcpy(text + n, "...", sizeof("..."));
        }
        for (; *text; text++)
                if (iscntrl((unsigned char)*text))
                        *text = ' ';
}

void config_error(struct config_tree *t, struct config_location where, const char *format, ...)
{
        struct config_tree_error *m;
        va_list args;

        if (config_error_limit_reached(t))
                return;
        t->errors = grow_list(t->errors, t->error_count, sizeof(*t->errors));
        m = &t->errors[t->error_count];
        *m = (struct config_tree_error){.place = where, .order = t->error_count};
        va_start(args, format);
        int n = vasprintf(&m->text, format, args);
        va_end(args);
        assert(n != -1);
        sanitize_message(m->text);
        t->error_count++;
}

void config_print_error(FILE *to, const char *file, int line, const char *text)
{
        if (line > 0)
                fprintf(to, "%s:%d: %s\n", file, line, text);
        else
                fprintf(to, "%s: %s\n", file, text);
}

void config_error_to_stderr(void *user, const char *file, int line, const char *text)
{
        config_print_error(stderr, file, line, text);
}

void config_warning(struct config_tree *t, struct config_location where, const char *format, ...)
{
        char *text, *notes = nullptr;
        size_t size;
        va_list args;

        if (t->warning_count++ >= CONFIG_ERRORS_MAX)
                return;
        va_start(args, format);
        int n = vasprintf(&text, format, args);
        va_end(args);
        FILE *to = n == -1 ? nullptr : open_memstream(&notes, &size);
        assert(to);
        sanitize_message(text);
        fputs(t->warnings ? t->warnings : "", to);
        config_print_error(to, t->file[where.file], where.line, text);
        fclose(to);
        free(text);
        free(t->warnings);
        t->warnings = notes;
}

bool config_error_limit_reached(const struct config_tree *t)
{
        return t->error_count >= CONFIG_ERRORS_MAX;
}

const char *config_format_location(const struct config_tree *t, int from, struct config_location where,
                                   char text[static LOCATION_TEXT_SIZE])
{
        bool elsewhere = where.file != from;

        snprintf(text, LOCATION_TEXT_SIZE, "line %d%s%s", where.line, elsewhere ? " of " : "",
                 elsewhere ? t->file[where.file] : "");
        return text;
}

static int compare_errors_by_location(const void *a, const void *b)
{
        const struct config_tree_error *x = a, *y = b;

        if (x->place.file != y->place.file)
                return x->place.file < y->place.file ? -1 : 1;
        if (x->place.line != y->place.line)
                return x->place.line < y->place.line ? -1 : 1;
        return x->order < y->order ? -1 : 1;
}

void config_report_errors(struct config_tree *t, config_error_fn *on_error, void *user)
{
        char text[128];

        if (!on_error)
                return;
        if (t->error_count > 1)
                qsort(t->errors, t->error_count, sizeof(*t->errors), compare_errors_by_location);
        for (size_t i = 0; i < t->error_count; i++)
                on_error(user, t->file[t->errors[i].place.file], t->errors[i].place.line, t->errors[i].text);
        if (config_error_limit_reached(t)) {
                snprintf(
                        text, sizeof(text),
                        "stopped after %d errors; correct them and check the file again, because there might "
                        "be more",
                        CONFIG_ERRORS_MAX);
                on_error(user, t->file[0], 0, text);
        }
}

struct config_entry *config_entry_new(const char *word, const char *title, struct config_location where)
{
        struct config_entry *e = config_xcalloc(1, sizeof(*e));

        e->keyword = config_xstrdup(word);
        e->title = title ? config_xstrdup(title) : nullptr;
        e->place = where;
        return e;
}

void config_entry_free(struct config_entry *e)
{
        if (!e)
                return;
        for (size_t i = 0; i < e->value_count; i++)
                free(e->value[i].text);
        for (size_t i = 0; i < e->child_count; i++)
                config_entry_free(e->child[i]);
        free(e->value);
        free(e->child);
        free(e->keyword);
        free(e->title);
        free(e);
}

void config_entry_add_child(struct config_entry *parent, struct config_entry *child)
{
        parent->child = grow_list(parent->child, parent->child_count, sizeof(struct config_entry *));
        parent->child[parent->child_count++] = child;
}

void config_entry_add_value(struct config_entry *e, const char *text, int line)
{
        e->value = grow_list(e->value, e->value_count, sizeof(*e->value));
        e->value[e->value_count++] = (struct config_value){.text = config_xstrdup(text), .line = line};
}

const struct config_entry *config_entry_find(const struct config_entry *e, const char *word)
{
        for (size_t i = 0; i < e->child_count; i++)
                if (strcmp(e->child[i]->keyword, word) == 0)
                        return e->child[i];
        return nullptr;
}

size_t config_entry_count(const struct config_entry *e, const char *word)
{
        size_t n = 0;

        for (size_t i = 0; i < e->child_count; i++)
                n += strcmp(e->child[i]->keyword, word) == 0;
        return n;
}
