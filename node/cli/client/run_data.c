#include "node/cli/client/run_data.h"

#include "node/cli/client/client.h"
#include "node/cli/output/print.h"
#include "node/cli/output/terminal_escaping.h"
#include "node/io/json/json_document.h"

int run_data_fetch(struct client *client, const char *job, const struct hash *cause, struct buffer *out)
{
    const struct print_text id = print_hex(cause, sizeof *cause);
    struct control_reply reply;
    client_send(client, &(struct control_request){.kind = CONTROL_DATA, .job = job, .run = id.text});
    while (client_next(client, CONTROL_REPLY_LOG, &reply))
        if (out->size < LIMIT_PAYLOAD_SIZE_MAX)
            buffer_add(out, reply.is.log.data.data, reply.is.log.data.size);
    return (int)client->end.exit_status;
}

void run_data_print(const char *label, struct bytes data, size_t size_max)
{
    CLEANUP(buffer_deinit) struct buffer line = {0};
    buffer_add_text(&line, label);
    terminal_escape(bytes_of(data.data, MIN_OF(data.size, size_max)), TERMINAL_ONE_LINE, &line);
    if (data.size > size_max)
        buffer_add_format(&line, "... (%zu bytes; `katydid why --data` prints all)", data.size);
    buffer_add_u8(&line, '\n');
    print_lines(buffer_view(&line));
}

json_t *run_data_document(struct bytes data, const char *problem)
{
    const struct bytes start = bytes_of(data.data, MIN_OF(data.size, (size_t)LIMIT_EVENT_DATA_SIZE_MAX));
    return json_pack("{s:I, s:o, s:b, s:o}", "size_bytes", (json_int_t)data.size, "text",
                     document_bytes(start), "truncated", start.size < data.size, "problem",
                     document_text_or_null(problem));
}
