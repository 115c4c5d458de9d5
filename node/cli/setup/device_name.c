#include "node/cli/setup/device_name.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "node/os/file.h"

#define PLACEHOLDER "{serial}"

enum { ID_BYTES = 4, SERIAL_SIZE = 128 };

// Reads the letters and digits of the serial number. Fillers such as "Default string" or "0000" do not count.
static bool read_serial(char out[SERIAL_SIZE])
{
    static const char *const FILES[] = {"/sys/firmware/devicetree/base/serial-number",
                                        "/sys/class/dmi/id/product_serial", "/sys/class/dmi/id/board_serial"};
    for (size_t i = 0; i < COUNT_OF(FILES); i++) {
        size_t size = 0;
        for (const char *at = file_read_text(AT_FDCWD, FILES[i], 0, out, SERIAL_SIZE); *at; at++)
            if (isalnum((unsigned char)*at))
                out[size++] = *at;
        out[size] = '\0';
        if (strpbrk(out, "123456789"))
            return true;
    }
    return false;
}

// Returns false if the result is no valid name.
static bool fill(const char *pattern, const char *serial, char out[NAME_SIZE])
{
    const char *place = strstr(pattern, PLACEHOLDER);
    const int size = place ? snprintf(out, NAME_SIZE, "%.*s%s%s", (int)(place - pattern), pattern, serial,
                                      place + strlen(PLACEHOLDER))
                           : snprintf(out, NAME_SIZE, "%s", pattern);
    return size < NAME_SIZE && name_is_valid(bytes_of_text(out));
}

bool device_name_is_pattern(const char *pattern)
{
    char name[NAME_SIZE];
    return fill(pattern, "01234567", name);
}

void device_name_expand(const char *pattern, const struct node_id *id, char ret_name[NAME_SIZE],
                        char ret_unique[NAME_SIZE])
{
    char serial[SERIAL_SIZE], digits[2 * ID_BYTES + 1];
    hex_encode(id->b, ID_BYTES, digits);
    if (!read_serial(serial) || !fill(pattern, serial, ret_name))
        (void)fill(pattern, digits, ret_name);
    if (strstr(ret_name, digits))
        memcpy(ret_unique, ret_name, NAME_SIZE);
    else
        snprintf(ret_unique, NAME_SIZE, "%.*s-%s", (int)(NAME_SIZE - 1 - sizeof digits), ret_name, digits);
}
