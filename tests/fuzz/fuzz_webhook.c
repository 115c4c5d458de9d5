// fuzz_webhook.c - reads the input as the path of a webhook request, as its body under each content type, and
// as its headers. Checks the JSON scanner against jansson, and that no input has a valid signature.
#include <jansson.h>
#include <string.h>

#include "node/io/http/http_client.h"
#include "node/io/http/webhook_body.h"
#include "node/io/http/webhook_request.h"
#include "node/io/json/json_slice.h"
#include "tests/fuzz/fuzz.h"

static const struct webhook_endpoint ENDPOINTS[] = {
    {.fields = "ref,commits.0.id,commits,*.*.id,header:svix-id", .id = "ref,*", .filters = "*.*!=a*b|?"},
    {.drops_body = true},
    {.drops_body = true, .parameters = "ref,id,"},
    {.needs_signature = true, .secret = {16, "\n=\nwhsec_a2V5cw\n"}},
};

static void compare_with_jansson(struct bytes text)
{
    CLEANUP(buffer_deinit) struct buffer copy = {0};
    json_error_t error;
    json_auto_t *expected = json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL, &error);
    const struct bytes value = slice_parse(text);
    if (!value.size) { // jansson nests deeper, and overlooks some zero bytes
        assert(!expected || text.size > 1024 || memchr(text.data, 0, text.size));
        return;
    }
    assert(expected || json_error_code(&error) == json_error_numeric_overflow ||
           memmem(text.data, text.size, "\\u", 2));
    const json_t *ref = json_object_get(expected, "ref");
    slice_select(value, ref ? "ref" : "", &(struct work_budget){.step_count = SIZE_MAX}, &copy);
    json_auto_t *got = json_loadb((const char *)copy.data, copy.size, JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL);
    assert(!expected || json_equal(got, ref ? ref : expected));
}

static void read_request(struct bytes body, const char *type, const char *text, size_t step_count)
{
    const char *const head[] = {"/",  "Content-Type",   type, "svix-id",           text, "svix-timestamp",
                                text, "svix-signature", text, "X-Gitea-Signature", text, "Stripe-Signature",
                                "t"};
    struct http_client client = {0};
    for (size_t i = 0; i < COUNT_OF(head); i++)
        buffer_add(&client.head, head[i], strlen(head[i]) + 1);
    for (size_t i = 0; i < COUNT_OF(ENDPOINTS); i++) {
        struct webhook_report report = {0};
        struct work_budget budget = {.step_count = step_count};
        if (webhook_read(
                &ENDPOINTS[i],
                &(struct webhook_request){
                    .client = &client, .body = body, .query = bytes_of_text(text), .budget = &budget},
                &report) == WEBHOOK_ACCEPTED) {
            assert(!ENDPOINTS[i].needs_signature &&
                   name_is_text(buffer_view(&report.data), LIMIT_PAYLOAD_SIZE_MAX));
            assert(!report.data.size || body.size > 1000 || slice_parse(buffer_view(&report.data)).size);
        }
        webhook_report_deinit(&report);
    }
    buffer_deinit(&client.head);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    CLEANUP(buffer_deinit) struct buffer copy = {0};
    char job[NAME_JOB_SIZE];
    struct hash token;
    buffer_add(&copy, data, size);
    buffer_add_u8(&copy, 0);
    const char *text = (const char *)copy.data;
    if (webhook_parse_path(text, job, &token))
        assert(strchr(job, '/'));
    compare_with_jansson(bytes_of(data, size));
    read_request(bytes_of(data, size), WEBHOOK_FORM_TYPE, "", WEBHOOK_STEP_COUNT_MAX);
    read_request(bytes_of(data, size), WEBHOOK_FORM_TYPE, "", 8 * size); // runs out on the way
    read_request(bytes_of(data, size), "multipart/form-data; boundary=b", "", WEBHOOK_STEP_COUNT_MAX);
    read_request(bytes_of(data, size), text, text, WEBHOOK_STEP_COUNT_MAX);
    return 0;
}
