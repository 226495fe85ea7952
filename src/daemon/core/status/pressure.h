/* Describes how much this machine was recently stalled by a lack of CPU, I/O or memory. The description is
 * added to events about timeouts, to help distinguish an overloaded node from a failed one.
 *
 * The source is the kernel's pressure stall information (Documentation/accounting/psi.rst). */
#pragma once

#include <stddef.h>

/* Stores a string such as " (resource pressure on this node: cpu 23%, io 14% of the last 10 s)". Stores "" if
 * the pressure is low or the kernel does not report it. */
void pressure_describe(char *text, size_t size);
