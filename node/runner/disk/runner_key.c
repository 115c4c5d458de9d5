#include "node/runner/disk/runner_key.h"

#include "node/runner/disk/checksummed_file.h"

static struct checksummed_file file_in(int runner_directory)
{
    return (struct checksummed_file){.directory = runner_directory,
                                     .name = RUNNER_KEY_FILE,
                                     .tag = "katydid-seal-1\n",
                                     .user = (uid_t)-1,
                                     .group = (gid_t)-1};
}

int runner_key_save(int runner_directory, const struct dh_secret *secret)
{
    const struct checksummed_file file = file_in(runner_directory);
    return checksummed_file_write(&file, bytes_of(secret, sizeof *secret));
}

int runner_key_load(int runner_directory, struct dh_secret *ret_secret)
{
    const struct checksummed_file file = file_in(runner_directory);
    return checksummed_file_read_secret(&file, ret_secret, sizeof *ret_secret);
}

bool runner_key_repair(int runner_directory)
{
    const struct checksummed_file file = file_in(runner_directory);
    return checksummed_file_repair(&file);
}
