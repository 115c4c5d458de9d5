// secret_forms.h - lists the forms in which programs commonly print a secret.
//
// These are the value and each of its lines, without surrounding white space; each line as it is escaped for
// URLs, JSON, XML and shells; and the value in base64 and hexadecimal.
#ifndef NODE_RUNNER_MASKING_SECRET_FORMS_H
#define NODE_RUNNER_MASKING_SECRET_FORMS_H

#include "proto/base/bytes.h"

typedef void secret_forms_visit(void *context, struct bytes form); // `form` is valid only during the call

// Visits the forms of `value`, some of them repeatedly. Leaves out those of a value or line that is shorter
// than `size_min`. Erases all copies that it makes.
void secret_forms_list(struct bytes value, size_t size_min, secret_forms_visit *visit, void *context);

#endif
