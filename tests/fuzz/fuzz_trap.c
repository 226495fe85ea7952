/* A trap of mon: any bytes. Nothing is read out of bounds, and what is taken has its ends. */
#include "monitor/check/types/trap_parser.h"

#include <assert.h>
#include <stdint.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
        struct trap t;

        if (trap_parse((const char *)data, n, &t) != 0)
                return 0;
        assert(strnlen(t.group, TRAP_NAME_SIZE) < TRAP_NAME_SIZE &&
               strnlen(t.service, TRAP_NAME_SIZE) < TRAP_NAME_SIZE);
        assert(strnlen(t.user, TRAP_NAME_SIZE) < TRAP_NAME_SIZE &&
               strnlen(t.password, TRAP_NAME_SIZE) < TRAP_NAME_SIZE);
        assert(strnlen(t.summary, PROBE_MESSAGE_SIZE) < PROBE_MESSAGE_SIZE &&
               strpbrk(t.summary, "\r\n") == nullptr);
        assert(t.status >= 0 && t.status <= 255);
        return 0;
}
