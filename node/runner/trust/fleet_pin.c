#include "node/runner/trust/fleet_pin.h"

#include <errno.h>

#include "node/runner/disk/checksummed_file.h"

static struct checksummed_file pin_file(int runner_directory)
{
    return (struct checksummed_file){.directory = runner_directory,
                                     .name = "pin",
                                     .tag = "katydid-pin-1\n",
                                     .user = (uid_t)-1,
                                     .group = (gid_t)-1};
}

int pin_save(int runner_directory, const struct pin *pin)
{
    struct checksummed_file file = pin_file(runner_directory);
    CLEANUP(buffer_deinit) struct buffer payload = {0};
    buffer_add(&payload, pin->fleet.hash.b, sizeof pin->fleet.hash.b);
    buffer_add(&payload, pin->node_key.b, sizeof pin->node_key.b);
    buffer_add_text(&payload, pin->node_name);
    return checksummed_file_write(&file, buffer_view(&payload));
}

int pin_load(int runner_directory, struct pin *ret_pin)
{
    struct checksummed_file file = pin_file(runner_directory);
    CLEANUP(buffer_deinit) struct buffer payload = {0};
    struct pin pin = {0};
    int r = checksummed_file_read(&file, &payload);
    struct reader reader = reader_of(buffer_view(&payload));
    reader_copy(&reader, pin.fleet.hash.b, sizeof pin.fleet.hash.b);
    reader_copy(&reader, pin.node_key.b, sizeof pin.node_key.b);
    if (r == 0 && (reader.failed || reader.rest.size == 0 || reader.rest.size >= sizeof pin.node_name))
        r = -EBADMSG;
    if (r == 0) {
        reader_copy(&reader, pin.node_name, reader.rest.size);
        *ret_pin = pin;
    }
    return r;
}

bool pin_repair(int runner_directory)
{
    const struct checksummed_file file = pin_file(runner_directory);
    return checksummed_file_repair(&file);
}
