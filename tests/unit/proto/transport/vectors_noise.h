// vectors_noise.h - public test vectors for Noise_XXpsk0_25519_ChaChaPoly_BLAKE2b.
//
// Source: vectors.txt of the Go library flynn/noise, v1.1.0. One vector has no prologue or handshake
// payloads, and the other has both. They use the same keys. Messages 1-3 are the handshake; 4 and 5 are
// transport messages, the initiator's first.
#ifndef TESTS_UNIT_PROTO_TRANSPORT_VECTORS_NOISE_H
#define TESTS_UNIT_PROTO_TRANSPORT_VECTORS_NOISE_H

#define VECTOR_SHARED        "2176657279736563726574766572797365637265747665727973656372657421"
#define VECTOR_INIT_IDENTITY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define VECTOR_INIT_ONE_TIME "202122232425262728292a2b2c2d2e2f303132333435363738393a3b3c3d3e3f"
#define VECTOR_RESP_IDENTITY "0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f20"
#define VECTOR_RESP_ONE_TIME "4142434445464748494a4b4c4d4e4f505152535455565758595a5b5c5d5e5f60"
#define VECTOR_INIT_PUBLIC   "8f40c5adb68f25624ae5b214ea767a6ec94d829d3d7b5e1ad1ba6f3e2138285f"
#define VECTOR_RESP_PUBLIC   "07a37cbc142093c8b755dc1b10e86cb426374ad16aa853ed0bdfc0b2b86d1c7c"

enum { VECTOR_MESSAGE_COUNT = 5 };

struct vector {
    const char *prologue;
    struct {
        const char *payload, *ciphertext;
    } messages[VECTOR_MESSAGE_COUNT];
};

static const struct vector bare = {
    .prologue = "",
    .messages =
        {
            {"", "358072d6365880d1aeea329adf9121383851ed21a28e3b75e965d0d2cd166254e89ad728d1b3555e8affba774c4"
                 "55ecf"},
            {"", "64b101b1d0be5a8704bd078f9895001fc03e8e9f9522f188dd128d9846d48466def8302a4ce14b6d8679764f560"
                 "5d198853b8968688d7432e591c0371dbd9c271e7509b3366c251d193c2b6173162f24bfb214c9912e36dbc2bebc"
                 "d0c5a41310"},
            {"", "7ae518aa6a3882fac6b6d6fcd88954cccf404ea1aa2a075d533916de39720ebbd5a2fc7c5df275e6d9ac02a752f"
                 "651f67f737345e8c1310db32861d8fb0233f9"},
            {"79656c6c6f777375626d6172696e65",
             "fd0638db68611323934a1dc1c26175ddc9abfbf887629ce59b4303156bcaa1"},
            {"7375626d6172696e6579656c6c6f77",
             "3d9c9f74481ef29d381234288ecb1d26afa997692fff8407cbf6da726a5725"},
        },
};

static const struct vector full = {
    .prologue = "6e6f74736563726574",
    .messages =
        {
            {"746573745f6d73675f30", "358072d6365880d1aeea329adf9121383851ed21a28e3b75e965d0d2cd1662541fe2db7"
                                     "a97bbe9c0027b1f62071910cfd2266573bb14a7de4342"},
            {"746573745f6d73675f31",
             "64b101b1d0be5a8704bd078f9895001fc03e8e9f9522f188dd128d9846d48466def8302a4ce14b6d8679764f5605d19"
             "8853b8968688d7432e591c0371dbd9c27c0e397d4a328006c00af1dc428f95bc55c032641bc1cdaccd5aae41c3d70b1"
             "d39ac256cf6c07a7430831"},
            {"746573745f6d73675f32",
             "7ae518aa6a3882fac6b6d6fcd88954cccf404ea1aa2a075d533916de39720ebb1eaeb854d104e73a1406c7ff4ad6bee"
             "d519efda7f74013ae060269ba43ed1a294c9c44cff50595ad1324"},
            {"79656c6c6f777375626d6172696e65",
             "fd0638db68611323934a1dc1c26175ddc9abfbf887629ce59b4303156bcaa1"},
            {"7375626d6172696e6579656c6c6f77",
             "3d9c9f74481ef29d381234288ecb1d26afa997692fff8407cbf6da726a5725"},
        },
};

#endif
