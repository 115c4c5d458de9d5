#include "node/cli/files/copy_key.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/keys/sudo_caller.h"
#include "node/os/atomic_file_update.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "proto/record/transient_job.h"

static int check_revoked_changes(const struct session *session, const struct directory_node *node)
{
    struct revoked_changes changes;
    revoked_changes_find(session, node, &changes);
    if (changes.has_expired_signer)
        print_notice("warning: a key that has expired has invited or changed %s; revoke or renew that key",
                     node->name);
    if (changes.has_taken_name || changes.is_invited)
        return print_failure("a revoked key invited or named the node %s (%s); check its address in `katydid "
                             "members`, then expel it, or accept it with `%s`",
                             node->name, print_hex(&node->id, 4).text, revoked_changes_remedy(node).text);
    return COMMAND_DONE;
}

int copy_key_pair(const struct copy_key *key, struct session *session, const struct node_id *node,
                  const char *name, struct hash *ret_pair_key)
{
    RETURN_IF_ERROR(nodes_load(session));
    const struct directory_node *entry = directory_find(&session->directory, node);
    if (entry) {
        RETURN_IF_ERROR(nodes_check_holder(session, entry));
        RETURN_IF_ERROR(nodes_check_current(session, entry));
    }
    if (entry && nodes_has_unvouched_key(session, entry))
        return print_failure("cannot encrypt files for %s: " NODES_UNVOUCHED_TEXT, entry->name);
    if (entry)
        RETURN_IF_ERROR(check_revoked_changes(session, entry));
    if (!entry || !name || strcmp(entry->name, name) != 0 || entry->is_revoked ||
        !sealed_pair_key(&key->secret, &entry->runner_key, &key->signer, key->user, ret_pair_key))
        return print_failure("%s has no valid runner key for the encryption of files; see `katydid status`",
                             name ? name : "a node");
    return COMMAND_DONE;
}

static char *new_path(const struct session *session, const char *job)
{
    const char *slash = strrchr(job, '/');
    return print_new("%s/copies/%s", session->trust.keys, slash ? slash + 1 : job);
}

struct hash copy_key_for_content(const struct copy_key *key, const struct session *session,
                                 struct bytes recipients)
{
    AUTO_FREE char *path = new_path(session, "seed");
    SUDO_ENTER_KEYS(path);
    CLEANUP(buffer_deinit) struct buffer stored = {0};
    struct hash seed;
    struct hasher hasher;
    clock_entropy(&seed, sizeof seed);
    if (file_load_own(path, sizeof seed, &stored) == 0 && stored.size == sizeof seed)
        memcpy(&seed, stored.data, sizeof seed);
    else if (file_make_parents(path, 0700) == 0 && keystore_exists(session->trust.keys))
        (void)!file_update_write(&(struct file_update){.directory = AT_FDCWD, .path = path},
                                 bytes_of(&seed, sizeof seed), 0600, (uid_t)-1, (gid_t)-1);
    hasher_start(&hasher, "katydid-files-content-1");
    hasher_add(&hasher, &seed, sizeof seed);
    hasher_add(&hasher, &key->signer, sizeof key->signer);
    hasher_add_text(&hasher, key->user);
    hasher_add(&hasher, recipients.data, recipients.size);
    return hasher_finish(&hasher);
}

static void delete_expired(const struct session *session)
{
    AUTO_FREE char *path = new_path(session, "");
    DIR *folder = opendir(path);
    if (!folder)
        return;
    for (const struct dirent *entry; (entry = readdir(folder));)
        if (transient_has_expired(entry->d_name, clock_wall_ms()))
            // NOLINTNEXTLINE(*StdCLibraryFunctions): dirfd() of an open folder cannot fail
            unlinkat(dirfd(folder), entry->d_name, 0);
    closedir(folder);
}

int copy_key_save(const struct copy_key *key, const struct session *session, const char *job)
{
    AUTO_FREE char *path = new_path(session, job);
    SUDO_ENTER_KEYS(path);
    delete_expired(session);
    int error = file_make_parents(path, 0700);
    if (!error)
        error = file_update_write(&(struct file_update){.directory = AT_FDCWD, .path = path},
                                  bytes_of(key, sizeof *key), 0600, (uid_t)-1, (gid_t)-1);
    return error ? print_failure("%s: %s; repeat the copy when the other nodes are online", path,
                                 strerror(-error))
                 : COMMAND_DONE;
}

int copy_key_load(const struct session *session, const char *job, struct copy_key *ret_key)
{
    AUTO_FREE char *path = new_path(session, job);
    SUDO_ENTER_KEYS(path);
    CLEANUP(buffer_deinit) struct buffer stored = {0};
    if (file_load(path, sizeof *ret_key, &stored) != 0 || stored.size != sizeof *ret_key)
        return print_failure(
            "the files of %s are encrypted for the `katydid cp` that asked for them; repeat that command",
            name_short_job(job));
    memcpy(ret_key, stored.data, sizeof *ret_key);
    ret_key->user[NAME_SIZE - 1] = '\0';
    return COMMAND_DONE;
}
