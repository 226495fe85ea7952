/* Prints a director, with its pools and virtual services, in canonical form. */
#include "config/output/print_internal.h"

#include <string.h>

void config_print_pool(const struct config *c, const struct config_pool *p, FILE *to)
{
        struct setting_target from = {.object = (void *)&p->server_defaults, .config = c};

        fprintf(to, "        pool %s {\n", p->name);
        config_print_settings("pool", NULL, &from, "            ", to);
        for (size_t i = 0; i < p->server_count; i++) {
                from.object = &p->server[i];
                fputs("            real ", to);
                config_print_quoted(p->server[i].name, to);
                fputs(" {\n", to);
                config_print_settings("real", NULL, &from, "                ", to);
                fputs("            }\n", to);
        }
        for (size_t i = 0; i < p->check_count; i++) {
                fprintf(to, "            check %s {\n", config_check_type_name(p->check[i].check[0]->type));
                for (const char *line = p->check[i].text; line && *line; line += strcspn(line, "\n") + 1)
                        fprintf(to, "                %.*s\n", (int)strcspn(line, "\n"), line);
                fputs("            }\n", to);
        }
        fputs("        }\n", to);
}

void config_print_virtual_service(const struct config *c, const struct config_virtual_service *v, FILE *to)
{
        struct setting_target from = {.object = (void *)v, .config = c};

        fputs("        virtual ", to);
        config_print_quoted(v->name, to);
        fputs(" {\n", to);
        config_print_settings("virtual", NULL, &from, "            ", to);
        fputs("        }\n", to);
}

void config_print_director(const struct config *c, const struct config_director *d, FILE *to)
{
        struct setting_target from = {.object = (void *)d, .config = c};

        config_print_settings("director", NULL, &from, "        ", to);
        for (size_t i = 0; i < d->pool_count; i++)
                config_print_pool(c, &d->pool[i], to);
        for (size_t i = 0; i < d->virtual_count; i++)
                config_print_virtual_service(c, &d->virtual[i], to);
}
