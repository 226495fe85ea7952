/* Embeds the dashboard's files, unmodified, in haven-web. For each entry in page_files.inc, the symbols
 * page_NAME and page_NAME_end delimit the contents, which are followed by a NUL byte. */
#define PAGE_FILE(name, address, file, type) \
        .globl page_##name; .hidden page_##name; page_##name: .incbin file; \
        .globl page_##name##_end; .hidden page_##name##_end; page_##name##_end: .byte 0;

        .section .rodata
#include "page_files.inc"
        .section .note.GNU-stack, "", %progbits
