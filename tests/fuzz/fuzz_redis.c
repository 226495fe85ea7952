/* What a Redis server answers: any bytes, in two pieces cut anywhere. It is read within bounds, the cut
 * changes nothing, and what is said of it is printable. */
#include "monitor/check/types/redis_protocol.h"

#include <assert.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
        struct redis_response_parser whole = {0}, cut = {0};
        struct probe_result a = {0}, b = {0};

        if (n < 2)
                return 0;
        const char *bytes = (const char *)data + 2;
        size_t size = n - 2, first = size == 0 ? 0 : data[1] % (size + 1);

        whole.awaiting_auth = cut.awaiting_auth = (data[0] & 1) != 0;
        bool over = redis_parse_response(&whole, bytes, size, &a);
        bool cut_over = redis_parse_response(&cut, bytes, first, &b) ||
                        redis_parse_response(&cut, bytes + first, size - first, &b);
        assert(over == cut_over && a.reason == b.reason && strcmp(a.message, b.message) == 0);
        assert(probe_message_is_valid(a.message, strlen(a.message)));
        return 0;
}
