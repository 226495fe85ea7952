/* The parser, which turns the text of a configuration file into a syntax tree.
 *
 * A file consists of `WORD = VALUE`, `WORD = {VALUE, ...}` and `WORD [TITLE] { ... }`. The parser checks only
 * this syntax. An unknown keyword is stored in the tree with its position like any other, and the next stage
 * (build/build.h or witness_config.h) reports it. */
#pragma once

#include "config/parser/syntax_tree.h"

/* Parses `text` and the files that it includes into the tree. `name` is the file name for errors. */
void config_tree_parse_text(struct config_tree *t, const char *name, const char *text);
/* Reads and parses `path`. A failure to open or read the file is recorded as an error on line 0. */
void config_tree_parse_file(struct config_tree *t, const char *path);
