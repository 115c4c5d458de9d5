// test_noise_handshake.c - the Noise handshake: public test vectors and failure cases.
#include "proto/transport/noise_handshake.h"
#include "tests/unit/proto/transport/vectors_noise.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

struct pair {
    struct noise_handshake sides[2]; // initiator, responder
};

static struct buffer from_hex(const char *text)
{
    struct buffer buffer = {0};
    size_t size = strlen(text) / 2;
    uint8_t bytes[256];
    assert_true(size <= sizeof bytes);
    assert_true(hex_decode(text, bytes, size));
    buffer_add(&buffer, bytes, size);
    return buffer;
}

static void start_side(struct noise_handshake *side, bool initiator, struct bytes prologue)
{
    struct noise_options options = {.initiator = initiator, .prologue = prologue};
    assert_true(
        hex_decode(initiator ? VECTOR_INIT_IDENTITY : VECTOR_RESP_IDENTITY, options.identity.b, DH_SIZE));
    assert_true(
        hex_decode(initiator ? VECTOR_INIT_ONE_TIME : VECTOR_RESP_ONE_TIME, options.ephemeral.b, DH_SIZE));
    assert_true(hex_decode(VECTOR_SHARED, options.shared, sizeof options.shared));
    noise_handshake_init(side, &options);
}

static struct pair start_pair(struct bytes prologue)
{
    struct pair pair;
    start_side(&pair.sides[0], true, prologue);
    start_side(&pair.sides[1], false, prologue);
    return pair;
}

static void stop_pair(struct pair *pair)
{
    noise_handshake_deinit(&pair->sides[0]);
    noise_handshake_deinit(&pair->sides[1]);
}

// Returns handshake message `index` with an empty payload.
static struct buffer write_empty(struct pair *pair, int index)
{
    struct buffer out = {0};
    assert_int_equal(noise_handshake_write(&pair->sides[index % 2], bytes_of(NULL, 0), &out), 0);
    return out;
}

static void pass_empty(struct pair *pair, int index)
{
    struct buffer message = write_empty(pair, index), payload = {0};
    assert_int_equal(noise_handshake_read(&pair->sides[1 - index % 2], buffer_view(&message), &payload), 0);
    assert_int_equal(payload.size, 0);
    buffer_deinit(&message);
    buffer_deinit(&payload);
}

static void check_vector(const struct vector *vector)
{
    struct buffer prologue = from_hex(vector->prologue);
    struct pair pair = start_pair(buffer_view(&prologue));
    struct noise_cipher send[2], receive[2];
    for (int i = 0; i < VECTOR_MESSAGE_COUNT; i++) {
        struct buffer payload = from_hex(vector->messages[i].payload);
        struct buffer wanted = from_hex(vector->messages[i].ciphertext);
        struct buffer message = {0}, back = {0};
        int writer = i < 3 ? i % 2 : (i - 3) % 2, reader = 1 - writer;
        if (i < 3) {
            assert_int_equal(noise_handshake_write(&pair.sides[writer], buffer_view(&payload), &message), 0);
            assert_int_equal(noise_handshake_read(&pair.sides[reader], buffer_view(&message), &back), 0);
        } else {
            uint8_t plain[64];
            assert_int_equal(
                noise_cipher_seal(&send[writer], bytes_of(NULL, 0), buffer_view(&payload), &message), 0);
            assert_int_equal(
                noise_cipher_open(&receive[reader], bytes_of(NULL, 0), buffer_view(&message), plain), 0);
            buffer_add(&back, plain, message.size - NOISE_TAG_SIZE);
        }
        assert_true(bytes_equal(buffer_view(&message), buffer_view(&wanted)));
        assert_true(bytes_equal(buffer_view(&back), buffer_view(&payload)));
        if (i == 2)
            for (int side = 0; side < 2; side++)
                noise_handshake_split(&pair.sides[side], &send[side], &receive[side]);
        buffer_deinit(&payload);
        buffer_deinit(&wanted);
        buffer_deinit(&message);
        buffer_deinit(&back);
    }
    assert_memory_equal(pair.sides[0].hash, pair.sides[1].hash, NOISE_HASH_SIZE);
    stop_pair(&pair);
    buffer_deinit(&prologue);
}

static void public_vectors_match(void **state)
{
    (void)state;
    check_vector(&bare);
    check_vector(&full);
}

static void both_sides_learn_each_others_identity(void **state)
{
    (void)state;
    struct pair pair = start_pair(bytes_of_text("test"));
    uint8_t key[PUBLIC_KEY_SIZE];
    for (int i = 0; i < 3; i++)
        pass_empty(&pair, i);
    assert_true(hex_decode(VECTOR_RESP_PUBLIC, key, sizeof key));
    assert_memory_equal(pair.sides[0].remote_identity.b, key, sizeof key);
    assert_true(hex_decode(VECTOR_INIT_PUBLIC, key, sizeof key));
    assert_memory_equal(pair.sides[1].remote_identity.b, key, sizeof key);
    stop_pair(&pair);
}

// Asserts that the listener cannot decrypt the caller's first message.
static void expect_rejected(struct noise_handshake *caller, struct noise_handshake *listener)
{
    struct buffer first = {0}, payload = {0};
    assert_int_equal(noise_handshake_write(caller, bytes_of_text("who is there?"), &first), 0);
    assert_int_equal(noise_handshake_read(listener, buffer_view(&first), &payload), NOISE_FORGED);
    assert_int_equal(payload.size, 0);
    buffer_deinit(&first);
    buffer_deinit(&payload);
}

static void different_prologue_is_rejected(void **state)
{
    (void)state;
    struct pair pair;
    start_side(&pair.sides[0], true, bytes_of_text("fleet one"));
    start_side(&pair.sides[1], false, bytes_of_text("fleet two"));
    expect_rejected(&pair.sides[0], &pair.sides[1]);
    stop_pair(&pair);
}

static void wrong_pre_shared_key_is_rejected(void **state)
{
    (void)state;
    struct pair pair = start_pair(bytes_of_text("test"));
    pair.sides[0].shared[31] ^= 1;
    expect_rejected(&pair.sides[0], &pair.sides[1]);
    stop_pair(&pair);
}

// Asserts that handshake message `index` is rejected when one bit is flipped.
static void expect_flip_is_noticed(int index, size_t position)
{
    struct pair pair = start_pair(bytes_of_text("test"));
    struct buffer payload = {0};
    for (int i = 0; i < index; i++)
        pass_empty(&pair, i);
    struct buffer message = write_empty(&pair, index);
    message.data[position] ^= 1;
    int outcome = noise_handshake_read(&pair.sides[1 - index % 2], buffer_view(&message), &payload);
    assert_int_equal(outcome, NOISE_FORGED);
    assert_int_equal(payload.size, 0);
    buffer_deinit(&message);
    buffer_deinit(&payload);
    stop_pair(&pair);
}

static void a_flipped_bit_anywhere_is_noticed(void **state)
{
    (void)state;
    static const size_t sizes[3] = {48, 96, 64};
    for (int index = 0; index < 3; index++)
        for (size_t position = 0; position < sizes[index]; position++)
            expect_flip_is_noticed(index, position);
}

static void truncated_messages_are_rejected(void **state)
{
    (void)state;
    static const size_t sizes[3] = {48, 96, 64};
    for (int index = 0; index < 3; index++) {
        for (size_t size = 0; size < sizes[index]; size++) {
            struct pair pair = start_pair(bytes_of_text("test"));
            struct buffer payload = {0};
            for (int i = 0; i < index; i++)
                pass_empty(&pair, i);
            struct buffer message = write_empty(&pair, index);
            assert_int_equal(message.size, sizes[index]);
            int outcome =
                noise_handshake_read(&pair.sides[1 - index % 2], bytes_of(message.data, size), &payload);
            assert_true(outcome == NOISE_MALFORMED || outcome == NOISE_FORGED);
            buffer_deinit(&message);
            buffer_deinit(&payload);
            stop_pair(&pair);
        }
    }
}

static void keys_of_small_order_are_refused(void **state)
{
    (void)state;
    static const char *points[] = {
        "0000000000000000000000000000000000000000000000000000000000000000",
        "0100000000000000000000000000000000000000000000000000000000000000",
        "ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
        "e0eb7a7c3b41b8ae1656e3faf19fc46ada098deb9c32b1fd866205165f49b800",
    };
    for (size_t i = 0; i < COUNT_OF(points); i++) {
        struct pair pair = start_pair(bytes_of_text("test"));
        struct buffer answer = {0};
        assert_true(hex_decode(points[i], pair.sides[0].ephemeral_key.b, PUBLIC_KEY_SIZE));
        pass_empty(&pair, 0);
        assert_int_equal(noise_handshake_write(&pair.sides[1], bytes_of(NULL, 0), &answer), NOISE_BAD_KEY);
        assert_int_equal(answer.size, 0);
        buffer_deinit(&answer);
        stop_pair(&pair);
    }
}

static void out_of_turn_calls_are_rejected(void **state)
{
    (void)state;
    struct pair pair = start_pair(bytes_of_text("test"));
    struct buffer out = {0};
    assert_int_equal(noise_handshake_write(&pair.sides[1], bytes_of(NULL, 0), &out), NOISE_OUT_OF_TURN);
    assert_int_equal(noise_handshake_read(&pair.sides[0], bytes_of_text("x"), &out), NOISE_OUT_OF_TURN);
    for (int i = 0; i < 3; i++)
        pass_empty(&pair, i); // the rejected calls did not damage the handshake
    assert_int_equal(noise_handshake_write(&pair.sides[1], bytes_of(NULL, 0), &out), NOISE_OUT_OF_TURN);
    assert_int_equal(out.size, 0);
    buffer_deinit(&out);
    stop_pair(&pair);
}

static void a_failed_handshake_stays_failed(void **state)
{
    (void)state;
    struct pair pair = start_pair(bytes_of_text("test"));
    struct buffer payload = {0};
    pass_empty(&pair, 0);
    struct buffer second = write_empty(&pair, 1);
    second.data[40] ^= 0x80;
    assert_int_equal(noise_handshake_read(&pair.sides[0], buffer_view(&second), &payload), NOISE_FORGED);
    second.data[40] ^= 0x80;
    assert_int_equal(noise_handshake_read(&pair.sides[0], buffer_view(&second), &payload), NOISE_OUT_OF_TURN);
    assert_false(noise_handshake_is_done(&pair.sides[0]));
    buffer_deinit(&second);
    buffer_deinit(&payload);
    stop_pair(&pair);
}

static void oversized_messages_are_refused(void **state)
{
    (void)state;
    struct pair pair = start_pair(bytes_of_text("test"));
    struct buffer huge = {0}, out = {0};
    for (size_t i = 0; i < NOISE_MESSAGE_SIZE_MAX + 1; i++)
        buffer_add_u8(&huge, 7);
    assert_int_equal(noise_handshake_read(&pair.sides[1], buffer_view(&huge), &out), NOISE_MALFORMED);
    assert_int_equal(
        noise_handshake_write(&pair.sides[0], bytes_of(huge.data, NOISE_MESSAGE_SIZE_MAX - 47), &out),
        NOISE_MALFORMED);
    assert_int_equal(out.size, 0);
    buffer_deinit(&huge);
    buffer_deinit(&out);
    stop_pair(&pair);
}

static void sealed_messages_open_once_and_in_order(void **state)
{
    (void)state;
    struct noise_cipher sender = {.key = {1, 2, 3}}, receiver = sender;
    struct buffer one = {0}, two = {0};
    uint8_t plain[32];
    assert_int_equal(noise_cipher_seal(&sender, bytes_of(NULL, 0), bytes_of_text("one"), &one), 0);
    assert_int_equal(noise_cipher_seal(&sender, bytes_of(NULL, 0), bytes_of_text("two"), &two), 0);
    assert_int_equal(noise_cipher_open(&receiver, bytes_of(NULL, 0), buffer_view(&two), plain), NOISE_FORGED);
    assert_int_equal(noise_cipher_open(&receiver, bytes_of(NULL, 0), buffer_view(&one), plain), 0);
    assert_memory_equal(plain, "one", 3);
    assert_int_equal(noise_cipher_open(&receiver, bytes_of(NULL, 0), buffer_view(&one), plain), NOISE_FORGED);
    assert_int_equal(noise_cipher_open(&receiver, bytes_of_text("x"), buffer_view(&two), plain),
                     NOISE_FORGED);
    assert_int_equal(noise_cipher_open(&receiver, bytes_of(NULL, 0), buffer_view(&two), plain), 0);
    buffer_deinit(&one);
    buffer_deinit(&two);
}

static void maximum_nonce_is_never_used(void **state)
{
    (void)state;
    struct noise_cipher cipher = {.nonce = UINT64_MAX};
    struct buffer out = {0};
    uint8_t sealed[32] = {0}, plain[32];
    assert_int_equal(noise_cipher_seal(&cipher, bytes_of(NULL, 0), bytes_of_text("x"), &out),
                     NOISE_EXHAUSTED);
    assert_int_equal(noise_cipher_open(&cipher, bytes_of(NULL, 0), bytes_of(sealed, 32), plain),
                     NOISE_EXHAUSTED);
    assert_int_equal(out.size, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(public_vectors_match),
        cmocka_unit_test(both_sides_learn_each_others_identity),
        cmocka_unit_test(different_prologue_is_rejected),
        cmocka_unit_test(wrong_pre_shared_key_is_rejected),
        cmocka_unit_test(a_flipped_bit_anywhere_is_noticed),
        cmocka_unit_test(truncated_messages_are_rejected),
        cmocka_unit_test(keys_of_small_order_are_refused),
        cmocka_unit_test(out_of_turn_calls_are_rejected),
        cmocka_unit_test(a_failed_handshake_stays_failed),
        cmocka_unit_test(oversized_messages_are_refused),
        cmocka_unit_test(sealed_messages_open_once_and_in_order),
        cmocka_unit_test(maximum_nonce_is_never_used),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
