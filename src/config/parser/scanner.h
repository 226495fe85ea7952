/* The lexical pass over a configuration file. It finds unclosed quotes and braces, invalid bytes, and
 * misleading characters. It also replaces comments with spaces, keeping the line numbers, so that the parser
 * (parser.h) sees only tokens. */
#pragma once

#include "config/parser/syntax_tree.h"

#define SCAN_DEPTH_MAX 8 /* Maximum nesting depth of braces. */

/* Scans `text` and blanks its comments in place. Records errors in `t` for the file with index `file`, and
 * returns false if there are any. */
bool config_scan_text(char *text, struct config_tree *t, int file);
