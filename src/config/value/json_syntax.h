/* Checks the syntax of JSON (RFC 8259). Not every program that reads the configuration links a JSON library. */
#pragma once

/* Returns the position of the first error, or NULL if `text` is one JSON value. */
const char *json_syntax_find_error(const char *text);
