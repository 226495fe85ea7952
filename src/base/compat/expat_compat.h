/* Includes expat, and selects the name of the one function that differs between versions of the library. */
#pragma once

#include <expat.h>

#if XML_MAJOR_VERSION > 2 || XML_MINOR_VERSION >= 9
#define EXPAT_LINE_NUMBER      XML_GetCurrentLineNumber64
#define EXPAT_LINE_NUMBER_NAME "XML_GetCurrentLineNumber64"
#else
#define EXPAT_LINE_NUMBER      XML_GetCurrentLineNumber
#define EXPAT_LINE_NUMBER_NAME "XML_GetCurrentLineNumber"
#endif
