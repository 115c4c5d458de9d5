#include "node/cli/commands/key_request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cli/agent/keystore.h"
#include "node/cli/agent/passphrase.h"
#include "node/cli/agent/place.h"
#include "node/cli/commands/key.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"

#define WORD "katydid-request-1"

static void check_of(const struct key_request *request, char ret_check[9])
{
    struct hasher hasher;
    hasher_start(&hasher, WORD);
    hasher_add_text(&hasher, request->name);
    hasher_add(&hasher, request->fleet.hash.b, HASH_SIZE);
    hasher_add(&hasher, request->key.b, PUBLIC_KEY_SIZE);
    struct hash hash = hasher_finish(&hasher);
    hex_encode(hash.b, 4, ret_check);
}

void key_request_print(const struct key_request *request, char ret_text[KEY_REQUEST_ROOM])
{
    char fleet[2 * HASH_SIZE + 1], key[2 * PUBLIC_KEY_SIZE + 1], check[9];
    hex_encode(request->fleet.hash.b, HASH_SIZE, fleet);
    hex_encode(request->key.b, PUBLIC_KEY_SIZE, key);
    check_of(request, check);
    snprintf(ret_text, KEY_REQUEST_ROOM, "%s %s %s %s %s", WORD, request->name, fleet, key, check);
}

bool key_request_parse(const char *text, struct key_request *ret_request)
{
    char word[20], name[NAME_ROOM + 1], fleet[2 * HASH_SIZE + 1], key[2 * PUBLIC_KEY_SIZE + 1], check[9],
        expected[9];
    struct key_request request = {.name = ""};
    if (sscanf(text, "%19s %64s %64s %64s %8s", word, name, fleet, key, check) != 5 ||
        strcmp(word, WORD) != 0 || !name_is_valid(bytes_of_text(name)) ||
        !hex_decode(fleet, request.fleet.hash.b, HASH_SIZE) ||
        !hex_decode(key, request.key.b, PUBLIC_KEY_SIZE))
        return false;
    memcpy(request.name, name, strlen(name) + 1);
    check_of(&request, expected);
    if (strcmp(check, expected) != 0)
        return false;
    *ret_request = request;
    return true;
}

static int load_fleet(const struct command_line *line, struct fleet_id *ret_fleet)
{
    struct pin pin;
    char *directory = place_dir(line);
    int status = trust_load_pin(directory, &pin);
    free(directory);
    if (status == COMMAND_DONE)
        *ret_fleet = pin.fleet;
    else
        print_notice("a key is made for one fleet: type this on one of its nodes, or name one with --dir");
    return status;
}

// Among the keys of this person, where commands look for it, or where --out says.
static int save(const struct command_line *line, const struct keystore_key *key, char **ret_path)
{
    const char *out = command_line_find(line, "out");
    char *passphrase = NULL, *keys = place_keys(line, &key->fleet);
    int status = out ? COMMAND_DONE : keystore_prepare(keys);
    *ret_path = out ? base_copy_text(out) : keystore_path(keys, KEYSTORE_OPERATOR_FILE);
    if (status == COMMAND_DONE && command_line_has(line, "passphrase"))
        status = passphrase_ask(true, &passphrase);
    if (status == COMMAND_DONE)
        status = keystore_save(*ret_path, key, passphrase);
    passphrase_wipe(passphrase);
    free(keys);
    return status;
}

static void print_made(const struct command_line *line, const struct keystore_key *key, const char *path)
{
    struct key_request request = {.fleet = key->fleet, .key = key->public_key};
    const struct node_id id = node_id_of(&key->public_key);
    char text[KEY_REQUEST_ROOM], id_text[2 * NODE_ID_SIZE + 1];
    memcpy(request.name, key->name, sizeof request.name);
    key_request_print(&request, text);
    hex_encode(id.b, sizeof id.b, id_text);
    if (command_line_has(line, "json")) {
        document_print(json_pack("{s:s, s:s, s:s, s:o}", "name", key->name, "id", id_text, "request", text,
                                 "file", document_text(path)));
        return;
    }
    print_line("%s", text);
    print_notice("your key %.8s is in %s and stays there; give the line above, which is no secret, to the "
                 "holder of the root key, who types `katydid key grant FILE` and sees %.8s too",
                 id_text, path, id_text);
}

int key_request(const struct command_line *line)
{
    const char *name = command_line_argument(line, 1);
    struct keystore_key key = {0};
    char *path = NULL;
    if (!name_is_valid(bytes_of_text(name)))
        return print_usage("`%.80s` is no name of an operator", name);
    keystore_generate(KEYSTORE_OPERATOR, name, &key);
    int status = load_fleet(line, &key.fleet);
    if (status == COMMAND_DONE)
        status = save(line, &key, &path);
    if (status == COMMAND_DONE)
        print_made(line, &key, path);
    keystore_wipe(&key);
    free(path);
    return status;
}
