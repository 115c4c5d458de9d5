// device_name.h - names for machines that start from the same image.
#ifndef NODE_CLI_SETUP_DEVICE_NAME_H
#define NODE_CLI_SETUP_DEVICE_NAME_H

#include "proto/base/ids.h"
#include "proto/base/name_validation.h"

// Returns true if `pattern` is a node name, apart from one optional "{serial}".
bool device_name_is_pattern(const char *pattern);
// Fills in the machine's serial number, or the start of `id` if it has none. *ret_unique is a variant of the
// name that contains the start of `id` in any case.
void device_name_expand(const char *pattern, const struct node_id *id, char ret_name[NAME_SIZE],
                        char ret_unique[NAME_SIZE]);

#endif
