/* Converts a response of the EC2 API from XML to JSON values, so that all providers are read in one way. */
#pragma once

#include <jansson.h>

/* Returns the contents of the root element, or NULL if the text is not such XML. An element with children
 * becomes an object, or an array if the children are named "item". Any other element becomes a string. */
json_t *cloud_xml_to_json(const char *text, size_t size);
