/* Functions that queue the HTTP responses of haven-web, with the security and caching headers for
 * browsers. */
#pragma once

#include <jansson.h>
#include <microhttpd.h>

/* Replies with `n` bytes of `body`. Takes ownership of `body`, which must come from malloc(). */
enum MHD_Result web_reply_buffer(struct MHD_Connection *c, unsigned status, const char *type, char *body,
                                 size_t n);
/* Replies with one line of plain text. */
enum MHD_Result web_reply_text(struct MHD_Connection *c, unsigned status, const char *text);
/* Replies with a JSON value. If `json` is NULL, replies with status 503 and says that havend does not
 * respond. */
enum MHD_Result web_reply_json(struct MHD_Connection *c, const json_t *json);
/* Replies with a file that is compiled into the program. An HTML page gets a content security policy that
 * lets it load only from this server. */
enum MHD_Result web_reply_file(struct MHD_Connection *c, const char *type, const char *text, size_t n);
/* Adds the common headers to `r`, queues it, and releases the reference. Returns MHD_NO if `r` is NULL. */
enum MHD_Result web_queue_response(struct MHD_Connection *c, unsigned status, const char *type,
                                   struct MHD_Response *r);
