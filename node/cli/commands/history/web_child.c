#include "node/cli/commands/history/web_child.h"

#include <signal.h>

#include "node/cli/command.h"

enum { READ_SIZE = 16 * 1024 };

static void terminate(struct buffer *text)
{
    buffer_add_u8(text, 0);
    text->size--;
}

static void on_close(uv_handle_t *handle)
{
    struct web_child *child = handle->data;
    if (--child->open_count)
        return;
    terminate(&child->out);
    terminate(&child->err);
    child->ended(child);
}

static void close_once(void *handle)
{
    if (!uv_is_closing(handle))
        uv_close(handle, on_close);
}

static struct buffer *text_of(uv_handle_t *pipe)
{
    struct web_child *child = pipe->data;
    return pipe == (uv_handle_t *)&child->pipes[1] ? &child->out : &child->err;
}

static void on_alloc(uv_handle_t *pipe, size_t wanted, uv_buf_t *ret_memory)
{
    struct buffer *text = text_of(pipe);
    (void)wanted;
    GROW(text->data, text->size + READ_SIZE, text->capacity);
    *ret_memory = uv_buf_init((char *)text->data + text->size, READ_SIZE);
}

static void on_read(uv_stream_t *pipe, ssize_t size, const uv_buf_t *memory)
{
    struct buffer *text = text_of((uv_handle_t *)pipe);
    const struct web_child *child = pipe->data;
    if (size > 0 && child->echoes_output && text == &child->out)
        fwrite(memory->base, 1, (size_t)size, stderr);
    if (size < 0)
        close_once(pipe);
    else
        text->size = MIN_OF(text->size + (size_t)size, (size_t)WEB_CHILD_OUTPUT_MAX);
}

static void on_write(uv_write_t *write, int status)
{
    // A write error is ignored, because a child that stops reading its input reports its own error.
    (void)status;
    close_once(write->handle);
}

static void on_exited(uv_process_t *process, int64_t status, int signal_number)
{
    struct web_child *child = process->data;
    child->status = signal_number ? COMMAND_FAILED : (int)status;
    close_once(process);
}

static void start_io(struct web_child *child, struct bytes input)
{
    // Casting away const is safe, because libuv does not modify the data.
    const uv_buf_t text = uv_buf_init((char *)(uintptr_t)input.data, (unsigned)input.size);
    if (!input.size || uv_write(&child->write, (uv_stream_t *)&child->pipes[0], &text, 1, on_write))
        close_once(&child->pipes[0]);
    for (size_t i = 1; i < COUNT_OF(child->pipes); i++)
        if (uv_read_start((uv_stream_t *)&child->pipes[i], on_alloc, on_read))
            close_once(&child->pipes[i]);
}

void web_child_start(struct web_child *child, uv_loop_t *loop, const char **arguments, struct bytes input)
{
    uv_stdio_container_t streams[COUNT_OF(child->pipes)];
    const uv_process_options_t options = {.file = "/proc/self/exe",
                                          .args = (char **)(uintptr_t)arguments, // exec does not modify argv
                                          .exit_cb = on_exited,
                                          .stdio = streams,
                                          .stdio_count = COUNT_OF(streams)};
    child->out.size = child->err.size = 0;
    child->status = COMMAND_FAILED;
    child->open_count = 1 + COUNT_OF(child->pipes);
    for (size_t i = 0; i < COUNT_OF(child->pipes); i++) {
        uv_pipe_init(loop, &child->pipes[i], 0);
        child->pipes[i].data = child;
        streams[i] =
            (uv_stdio_container_t){.flags = UV_CREATE_PIPE | (i ? UV_WRITABLE_PIPE : UV_READABLE_PIPE),
                                   .data.stream = (uv_stream_t *)&child->pipes[i]};
    }
    int error = uv_spawn(loop, &child->process, &options);
    child->process.data = child;
    if (!error) {
        start_io(child, input);
        return;
    }
    buffer_add_format(&child->err, "cannot start a child process: %s", uv_strerror(error));
    close_once(&child->process);
    for (size_t i = 0; i < COUNT_OF(child->pipes); i++)
        close_once(&child->pipes[i]);
}

void web_child_stop(struct web_child *child)
{
    if (!uv_is_closing((uv_handle_t *)&child->process))
        uv_process_kill(&child->process, SIGTERM);
}

void web_child_deinit(struct web_child *child)
{
    buffer_deinit(&child->out);
    buffer_deinit(&child->err);
}
