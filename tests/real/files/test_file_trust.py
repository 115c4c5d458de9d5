# test_file_trust.py - nodes and their users choose no path of `fetch` and `cp`, and neither read nor block a copy.
import concurrent.futures
import contextlib
import os
import pathlib
import pwd
import re
import signal
import struct
import threading
import time

import fleet
import fleet_case
import guide
import leak_search
import needs
import processes


class FileTrust(fleet_case.FleetCase):
    def setUp(self):
        self.a = self.fleet.first_node("a")
        self.here = pathlib.Path(self.fleet.path("scratch"))
        self.here.mkdir()
        self.sh("mkdir -p src/d; echo new >f; echo old >src/d/kept")

    def sh(self, line, status=0):
        return guide.run_line(f"set -e; U='{' '.join(fleet.USER)}'; {line} # exits {status}", self.a, self.here)

    def test_fetch_writes_what_is_signed_or_typed_into_its_own_folder(self):
        self.sh("katydid add j $U --directory $PWD/src --collect d -- true; katydid run j --wait; katydid set j --collect 'd/*.csv'")
        self.assertIn("d/kept: this file was not requested", self.sh("katydid fetch j", 1))
        self.sh("test ! -e fetched-j/d/kept; katydid fetch j --expect d; test -e fetched-j/d/kept -a ! -e d")

    def test_the_signed_job_and_not_its_run_chooses_the_layout_of_fetch(self):
        for job in "j", "feed":  # the second could be a run id
            self.sh(f"katydid add {job} $U --directory $PWD/src --collect d -- true; katydid run {job} --wait; katydid set {job} --spread all")
            self.sh(f"mkdir {job}; katydid fetch {job} {job} --expect d; test -e {job}/a/d/kept -a ! -e {job}/d")

    def test_only_a_typed_dir_of_a_node_selects_another_program(self):
        marker = "x/bin/replaces-$(stat -L -c %s-%Y $(command -v katydid))"
        self.sh(f"mkdir -p -m 755 x/bin; cp /bin/echo x/bin/katydid; touch {marker}")  # as a download could
        self.assertNotIn("--dir", self.sh("katydid version --dir x"))
        self.sh(f"ln -sf /dev/null {marker}")
        self.assertIn("--new --dir x", self.sh("katydid version --new --dir x"))
        self.assertNotIn("--data", self.sh("katydid emit built --data --dir=x"))

    @needs.root
    def test_no_other_user_chooses_the_jobs_of_a_folder(self):
        self.sh("mkdir -m 1777 tmp; mkdir -p tmp/made/jobs; echo '@daily date' >tmp/planted")
        self.sh("echo '{katydid: 1, jobs: {j: {run: [date]}}}' >tmp/made/jobs/j.yaml; katydid apply tmp/made/jobs $U --dry-run")
        self.sh("chown -R nobody tmp/made tmp/planted")
        for command in "apply tmp/made/jobs", "import crontab tmp":
            self.assertIn("another user may have put", self.sh(f"katydid {command} $U", 1))
        self.sh("cd tmp/made; katydid apply jobs $U", 1)
        self.sh("katydid apply tmp/made/jobs/j.yaml $U --source ci; katydid import crontab tmp/planted $U; rm tmp/made/jobs/*")
        self.assertIn("another user may have put", self.sh("katydid apply tmp/made/jobs --source ci --prune --yes", 1))

    def test_fetch_of_a_run_id_needs_a_new_folder_or_typed_names(self):
        self.sh("katydid add j $U --directory $PWD/src --collect d -- true; katydid run j --wait")
        run = self.a.ask("runs", "j")["items"][0]["run"]
        self.assertIn("name a new folder", self.sh(f"katydid fetch {run} .", 1))
        self.sh(f"test ! -e d; katydid fetch {run} new; katydid fetch {run} new; katydid fetch {run} . --expect d; cmp d/kept new/d/kept")
        self.assertIn("both a job and a run", self.sh(f"katydid add {run[:16]} $U -- true; katydid logs {run[:16]}", fleet.USAGE))

    def test_so_does_that_of_another_keys_job(self):
        self.sh(f"katydid add j $U --operator {self.a.operator('bob')} --directory $PWD/src --collect d -- true; katydid run j --wait")
        self.assertIn("name a new folder", self.sh("katydid fetch j .", 1))
        for path in "missing/..", "absent/./..":
            self.assertIn("does not exist", self.sh(f"katydid fetch j {path}", 1))
        self.sh("test ! -e missing")  # or the next task of a run would get through
        self.sh("test ! -e d; katydid fetch j new; katydid fetch j new; katydid fetch j . --expect d")
        self.assertIn("name a new folder", self.sh("rm -r new; sleep 0.1; mkdir new; katydid fetch j new", 1))

    def test_a_refused_link_does_not_make_its_target_a_folder_of_fetch(self):
        self.sh(f"katydid add j $U --operator {self.a.operator('bob')} --directory $PWD/src --collect d -- true; katydid run j --wait")
        self.assertIn("link", self.sh("mkdir own; ln -s own fetched-j; katydid fetch j", 1))
        self.assertIn("name a new folder", self.sh("katydid fetch j own", 1))

    def test_signing_again_makes_no_pattern_the_users(self):
        self.sh(f"katydid add j $U --operator {self.a.operator('bob')} --directory $PWD/src --collect d -- true; katydid run j --wait")
        for edit in ("set j --note one", "set j --note two", "export j | sed 's/note: two/note: three/' >j.yaml; katydid apply j.yaml",
                     "set j --collect d/kept; mkdir own; katydid fetch j own; katydid revert j"):
            self.sh(f"katydid {edit}")
            self.assertIn("name a new folder", self.sh("katydid fetch j .", 1))
        self.sh("test ! -e d; katydid fetch j . --expect d; katydid set j --note four; katydid fetch j .")
        self.sh("katydid add k $U --directory $PWD/src --collect d -- true; katydid run k --wait; katydid fetch k .; "
                "katydid export k | sed -E 's,\\bd(]?)$,d/kept\\1,' | tee k.yaml | grep d/kept; katydid apply k.yaml")
        self.assertIn("d/kept", self.sh("katydid fetch k .", 1))
        self.sh("katydid fetch k . --expect d/kept; katydid apply k.yaml; katydid fetch k .")

    def test_a_pattern_in_a_file_is_not_the_users(self):
        bob = f"--operator {self.a.operator('bob')} --keys $PWD/bob"
        self.sh(f"mkdir -m 700 bob; katydid add j $U {bob} --directory $PWD/src --collect d -- true; katydid export j {bob} >j.yaml")
        self.sh(f"katydid rm j {bob}; katydid apply j.yaml; katydid run j --wait")
        self.assertIn("name a new folder", self.sh("katydid fetch j .", 1))

    def test_a_node_chooses_no_variable_in_the_users_folder(self):
        self.sh("touch src/a; katydid add j $U --directory $PWD/src --collect '$KATYDID_NODE' -- true; katydid run j --wait; mkdir own")
        self.assertIn("name a new folder", self.sh("katydid fetch j own", 1))
        self.sh("katydid fetch j new; katydid fetch j own --expect a; katydid set j --node a")
        self.assertIn("name a new folder", self.sh("katydid fetch j own", 1))  # another key may have chosen the node
        self.sh("katydid set j --collect d; katydid run j --wait; katydid set j --collect '$KATYDID_NODE'")
        self.sh("katydid fetch j own", 1)
        self.sh("test ! -e own/d")

    def test_fetch_knows_the_jobs_name_and_says_when_it_is_removed(self):
        self.sh("mkdir src/main; touch src/main/j.txt; katydid add j $U --directory $PWD --collect 'src/$KATYDID_JOB.txt' -- true; "
                "katydid run j --wait; katydid fetch j; test -e fetched-j/src/main/j.txt; katydid rm j")
        self.assertIn("--expect", self.sh("katydid fetch j", fleet.NOT_FOUND))

    def test_a_download_that_keeps_an_outdated_link_fails(self):
        self.sh("mkdir src/e; ln -s d src/current; katydid cp $U a:$PWD/src got/; ln -sfn e src/current")
        self.assertIn("outdated", self.sh("katydid cp $U a:$PWD/src got/", 1))

    def test_a_download_follows_no_downloaded_link(self):
        self.sh("ln -s d/kept src/file; ln -s d src/folder; katydid cp $U a:$PWD/src/. .")
        for path in "file", "folder/kept":
            self.assertIn("an earlier download", self.sh(f"katydid cp $U a:$PWD/f {path}", 1))
        self.sh("grep old d/kept; ln -s $PWD/d own; katydid cp $U a:$PWD/f own/kept; grep new d/kept")

    @needs.root
    def test_cp_trusts_nothing_of_another_user(self):
        self.sh("mkdir -m 1777 tmp; mkdir home tmp/d; touch tmp/f home/f; ln -s ../src/d/kept tmp/link; ln -s ../src/d home/link; "
                "chown -Rh nobody home tmp/*")
        self.sh("mkdir home/root; ln -s $PWD/src/d home/root/link; ln -s $PWD/src/d tmp/moved")  # root's, but others can move them
        for operands in ("f a:$PWD/tmp/link", "f a:$PWD/home/link/kept", "f a:$PWD/tmp/", "f a:$PWD/tmp/d/new", "src/d a:$PWD/tmp/",
                         "a:$PWD/tmp/link got", "a:$PWD/home/link/. got", "f a:$PWD/tmp/moved/kept", "f a:$PWD/home/root/link/kept"):
            self.assertIn("another user", self.sh(f"katydid cp $U {operands}", 1))
        self.sh("grep old src/d/kept; test ! -s tmp/f -a ! -e got; rmdir tmp/d; katydid cp $U f a:$PWD/home/; katydid cp $U a:$PWD/tmp/f got")
        self.assertEqual((self.here / "home/f").owner(), "nobody")
        self.sh("mkdir -m 775 team; touch team/f; chown nobody team/f; katydid cp $U f a:$PWD/team/")
        self.assertIn("as in /proc or /sys", self.sh("katydid cp $U a:/proc/mounts .", 1))
        self.assertEqual((self.here / "team/f").owner(), "root")
        self.sh("katydid add j $U --directory $PWD/home/link --collect '*' -- true; katydid run j --wait", 1)
        self.assertIn("another user", self.sh("katydid fetch j", 1))

    @needs.root
    def test_an_upload_follows_no_link_of_another_user(self):
        self.sh("mkdir -m 775 u; ln -s ../src/d u/link; chown -Rh nobody u")
        for path in "u/link", "u/link/.", "u/link/kept":
            self.assertIn("another user", self.sh(f"katydid cp $U {path} a:$PWD/to/", 1))
        self.assertIn("another user", self.sh("katydid add j $U --attach u/link -- true", 1))
        for user in [u for u in pwd.getpwall() if u.pw_uid and os.path.isdir(u.pw_dir) and os.stat(u.pw_dir).st_uid == u.pw_uid][:1]:
            self.sh(f"chown -Rh {user.pw_name}: u; SUDO_USER={user.pw_name} katydid add j $U --attach u/link -- true")

    @needs.root
    def test_no_key_is_written_behind_a_link_of_another_user(self):
        self.sh("mkdir u private; ln -s ../private u/link; chown -Rh nobody u")
        self.assertIn("another user", self.sh("katydid key request x --out u/link/x.key", 1))

    @needs.root
    def test_no_option_reads_behind_a_link_of_another_user(self):
        self.sh("mkdir -m 1777 u; echo 'print(1)' >u/private.py; ln -s private.py u/own.py; cp -P u/own.py u/r.py; chown -h nobody u/r.py")
        for words in "submit $U --shell true --each-line", "add j $U --script", "emit go --data-file", "secret set s --from-file":
            self.assertIn("another user", self.sh(f"! katydid {words} u/r.py 2>&1"))
            self.sh(f"katydid {words} u/own.py")
        self.sh("echo x | katydid emit go --data-file /dev/stdin; chmod 755 u; katydid cp $U u a:$PWD/sent; katydid cp $U f a:$PWD/sent/own.py")
        self.assertIn("came with sent files", self.sh("katydid cp $U f a:$PWD/sent/r.py", 1))

    @needs.root
    def test_no_key_or_destination_is_read_behind_a_link_of_another_user(self):
        self.sh("mkdir -m 1777 u; echo http://127.0.0.1:9/ >private; ln -s ../private u/link; chown -h nobody u/link")
        for command in "katydid key request x --ssh-key u/link", "echo file:$PWD/u/link | KATYDID_JOB=notify/n katydid notify send":
            self.assertIn("another user", self.sh(f"! {command} 2>&1"))

    @needs.root
    def test_another_user_plants_no_ignore_rules(self):
        self.sh("mkdir -p p/.git p/drop/sub; chmod 1777 p/drop; echo .env >p/.gitignore; touch p/drop/sub/f p/drop/sub/.env")
        send = "katydid exec $U -n --attach %s -- sh -c 'find $KATYDID_FILES/' >list; grep sub/f list; test -z \"$(grep -F .env list)\""
        for name in ".git", ".gitignore", ".katydidignore":  # root's own, but anyone may have moved it there
            self.sh(f"echo '!.env' >p/drop/{name}; {send % 'p'}; rm p/drop/{name}")
        self.sh(f"mkdir p/drop/.git; mkfifo p/drop/.git/HEAD; chown -R nobody p/drop/.git; {send % 'p'}; rm -r p/drop/.git")
        self.sh("echo sub >p/drop/.gitignore; " + send % "p/drop/sub")
        self.sh("rm p/drop/.gitignore; chmod 777 p; chown nobody p/.git*; " + send % "p")

    def test_a_movable_link_leads_only_to_public_files(self):
        self.sh("mkdir -m 1777 t; mkdir -m 700 t/closed; mkdir -m 755 t/open; install -m 644 f t/closed; install -m 644 f t/open; "
                "install -m 600 f t/open/key; chmod 755 .; ln -s ../t/open t/o; ln -s open t/d; ln -s closed/f t/c")
        for words in "emit go --data-file t/c", "emit go --data-file t/d/key", "add j $U --attach t/d -- true", "key grant t/c":
            self.assertIn("another user", self.sh(f"! katydid {words} 2>&1"))
        self.sh("katydid emit go --data-file t/o/f; echo a-long-passphrase >pw; chmod 600 pw")
        self.assertIn("another user", self.sh("katydid backup t/d/new --passphrase-file pw", 1))

    @needs.root
    def test_apply_finds_no_job_file_of_another_user(self):
        self.sh("mkdir -m 777 j; echo '{katydid: 1, jobs: {x: {user: root, shell: id}}}' >j/x.yaml; katydid apply j")
        for change in "chmod +t j", "chmod -t j; chown nobody j/x.yaml":
            self.assertIn("another user", self.sh(f"{change}; katydid apply j", 1))
        self.sh("katydid apply j/x.yaml")

    @needs.root
    def test_only_a_mark_that_no_other_user_can_set_supersedes_a_copy(self):
        later = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 1800)).encode()
        for change, space, content in (("chown nobody", "user", "new\n"), ("chmod 666", "user", "new\n"),
                                       ("chmod 644", "user", ""), ("chown nobody", "trusted", "")):
            self.sh(f"rm -f to; touch to; {change} to")
            try:
                os.setxattr(self.here / "to", f"{space}.katydid.requested", later)
            except OSError:
                self.skipTest(f"needs {space} attributes")
            self.sh("katydid cp $U f a:$PWD/to")
            self.assertEqual((self.here / "to").read_text(), content, change)
        self.sh("katydid cp $U f a:$PWD/given --owner nobody")
        self.assertIn("trusted.katydid.requested", os.listxattr(self.here / "given"))

    def test_a_download_changes_no_ignore_rules(self):
        self.sh("mkdir p src/d/.git; echo own >p/.gitignore; touch src/.gitignore src/.gitignore-x src/d/.katydidignore src/d/.git/HEAD")
        self.assertIn(".gitignore.downloaded", self.sh("katydid cp $U a:$PWD/src/. p 2>&1"))
        self.assertCountEqual(os.listdir(self.here / "p/d"), ["kept", ".git.downloaded", ".katydidignore.downloaded"])
        self.sh("grep own p/.gitignore; katydid cp $U a:$PWD/src/.gitignore p/.gitignore; test ! -s p/.gitignore")

    def test_what_a_node_has_put_among_the_users_files_is_not_signed(self):
        self.sh("""mkdir -p p src; echo '{katydid: 1, jobs: {planted: {user: root, shell: "true"}}}' >src/day.yml; echo '#!/bin/sh' >src/run.sh""")
        self.sh("cp src/run.sh src/katydid-amd64; katydid cp $U a:$PWD/src/. p")
        for command in "apply p", "apply p/day.yml", "add job $U --script p/run.sh", "upgrade p --node a", "exec $U --attach p -- true":
            self.assertIn("download from a node", " ".join(self.sh(f"katydid {command} 2>&1", 2 if "--script" in command else 1).split()), command)
        self.sh("katydid exec $U --attach p --attach-ignored -- true; katydid exec $U --attach p/run.sh -- true; katydid cp $U p a:$PWD/relayed")
        self.sh("cp p/day.yml checked.yml; katydid apply checked.yml")
        self.sh("katydid cp $U a:$PWD/src/day.yml typed.yml; katydid apply typed.yml; katydid cp $U a:$PWD/src new; katydid apply new")

    def test_the_network_process_sees_no_copied_file(self):
        sent, received, attached = (os.urandom(16).hex().encode() for _ in range(3))
        for name, marker in ("sent", sent), ("received", received), ("attached", attached):
            (self.here / name).write_bytes(marker)
        self.sh("katydid cp $U sent a:$PWD/to; cmp sent to; katydid exec $U -n --attach attached -- true")
        job = self.a.ask("cp", *fleet.USER, f"a:{self.here}/received", self.here / "got")["name"]
        stored = b"".join(map(leak_search.read, pathlib.Path(self.a.directory, "net").rglob("content-*")))
        self.assertEqual([marker in stored for marker in (sent, received, attached)], [False, False, True])
        self.assertIn("are encrypted", self.sh(f"cmp received got; katydid fetch {job}", 1))

    def test_jobs_of_different_namespaces_share_no_default_folder(self):
        for job in "lab-j", "lab/j":
            self.sh(f"katydid add {job} $U --directory $PWD --collect f -- true; katydid run {job} --wait; katydid fetch {job}")
        self.sh("test -e fetched-lab-j/f -a -e fetched-lab+j/f")

    def test_a_folder_with_private_keys_is_not_attached(self):
        for folder in self.fleet.keys, self.a.directory + "/net/keys":
            self.assertIn("is a private key", self.sh(f"cp -r {folder} src/mine; katydid add j $U --attach src -- true", 1))
            self.sh("katydid add j $U --attach src --exclude mine -- true; katydid rm j; rm -r src/mine")

    def test_no_other_key_chooses_what_an_upload_leaves_out(self):
        bob = self.a.operator("bob")
        self.sh("touch src/private; katydid add j $U --attach src --exclude private -- true")
        for change in "--exclude '!*'", "--unset exclude", "--exclude private --attach-ignored":
            self.sh(f"katydid set j --attach src; katydid --keys bobs --operator {bob} set j --attach f {change}; katydid set j --note $RANDOM")
            self.assertIn("not those of your last upload", self.sh("katydid set j --attach src", 1))
            self.sh("katydid set j --attach src --exclude private --unset attach-ignored")

    def test_no_other_key_chooses_what_a_job_file_uploads(self):
        bob = self.a.operator("bob")
        edit = "VISUAL=\"sed -i -E 's/, content: [^}]*//'\" katydid edit j"
        export = "katydid export | sed -E 's/, content: [^}]*//' >j.yaml; katydid apply j.yaml"
        self.sh(f"touch src/private; katydid add j $U --attach src --exclude private -- true; touch src/new; {edit}; {export}")
        for change, shown in ("--attach src --unset exclude", "excludes nothing"), ("--attach src --attach f --exclude private", "sends f"):
            self.sh(f"katydid set j --attach src --exclude private; katydid --keys bobs --operator {bob} set j {change}")
            self.assertIn(shown, self.sh(edit, 1))
            self.sh("katydid set j --note $RANDOM")  # now the version is the user's
            self.assertIn(shown, self.sh(edit, 1))
            said = self.sh(export, 1)
            self.assertIn(shown, said)
        self.sh("katydid apply j.yaml " + re.search(r"--accept\s+\w+", said)[0].replace("\n", " "))
        self.assertIn("sends f", self.sh(f"cp -r {self.fleet.keys} laptop; rm laptop/versions; " + edit.replace("katydid", "katydid --keys laptop"), 1))
        self.sh("echo more >>f; katydid apply j.yaml; sed -i s/private/other/ j.yaml; katydid apply j.yaml")

    def test_no_thief_of_the_only_key_chooses_what_a_job_file_uploads(self):
        self.sh("katydid add j $U --attach src -- true")
        self.sh(f"katydid --keys thiefs --operator {self.fleet.keys}/operator.key set j --attach src --attach f")
        self.assertIn("sends f", self.sh("katydid export | sed -E 's/, content: [^}]*//' >j.yaml; katydid apply j.yaml", 1))

    def test_cp_trusts_nothing_that_others_could_move_into_a_drop_folder(self):
        self.sh("mkdir -m 1777 tmp; mkdir -m 777 tmp/d; install -m 666 /dev/null tmp/f; chmod 700 f; katydid cp $U f a:$PWD/tmp/")
        self.assertEqual((self.here / "tmp/f").stat().st_mode & 0o777, 0o700)
        for operands in "f a:$PWD/tmp/d/", "src/d a:$PWD/tmp/":
            self.assertIn("another user", self.sh(f"katydid cp $U {operands}", 1))

    def test_the_name_of_a_node_selects_no_folder_of_the_user(self):
        self.fleet.join("b", self.a)
        self.sh("mkdir -p a old/a; katydid add j $U --spread all --collect $PWD/f -- true; katydid run j --wait")
        for command in "katydid cp $U :$PWD/f .", "katydid fetch j .", "HOME=$PWD/src katydid cp $U :$PWD/f src":
            self.assertIn("among your own", self.sh(command, 1))
        self.sh("rmdir a; for to in . . old; do katydid cp $U :$PWD/f $to; cmp f $to/a/f; done")
        self.fleet.join("prod", self.a, "--worker")
        fleet.wait_until(lambda: self.a.status()["members"]["alive"] == 3, 60, "the worker is online")
        self.assertIn("among your own", self.sh("mkdir -p configs/prod; katydid cp $U --workers :$PWD/f configs", 1))
        self.sh("test ! -e configs/prod/f; for i in 1 2; do katydid cp $U --workers :$PWD/f new; done")

    @needs.root
    def test_a_private_file_inherits_nothing_below_a_folder_of_a_group(self):
        self.sh("mkdir -p team/d own/d; chgrp nogroup team; chmod 775 team; touch team/f own/f; chmod 600 f src/d/kept; "
                "touch team/d/kept own/d/kept; chown -R nobody team/d own/d")
        for folder, f_mode, owner in ("team", 0o600, "root"), ("own", 0o644, "nobody"):
            self.sh(f"katydid cp $U f a:$PWD/{folder}/; katydid cp $U src/d a:$PWD/{folder}/")
            self.assertEqual(((self.here / folder / "f").stat().st_mode & 0o777, (self.here / folder / "d/kept").owner()), (f_mode, owner))
        self.sh("echo next >f; chmod 644 f; katydid cp $U --mode 640 f a:$PWD/team/d/kept; chown nobody team/d/kept; "
                "echo last >f; katydid cp $U --mode 640 f a:$PWD/team/d/kept")
        self.assertEqual((self.here / "team/d/kept").owner(), "root")

    def test_the_contents_of_a_private_folder_stay_private(self):
        self.sh("echo x >src/top; chmod -R go+rX src; chmod 700 src")
        self.assertIn("chmod go+rx", self.sh("katydid cp $U src/. a:$PWD/up/ 2>&1; katydid cp $U a:$PWD/src/. down/"))
        self.sh('katydid cp $U "a:$PWD/s*/d/kept" found/; katydid cp $U "a:$PWD/src/t*" found/')
        self.assertEqual([(self.here / "found" / name).stat().st_mode & 0o44 for name in ("src/d/kept", "top")], [0, 0])
        self.sh("katydid add j $U --directory $PWD --collect src/top --collect f -- true; chmod 644 f; katydid run j --wait; katydid fetch j")
        self.assertEqual([next(self.here.glob(f"fetched-j/**/{name}")).stat().st_mode & 0o44 for name in ("top", "f")], [0, 0o44])
        self.sh("umask 022; katydid fetch j named")
        self.assertEqual([(self.here / name).stat().st_mode & 0o777 for name in ("fetched-j", "named")], [0o700, 0o755])
        self.sh("mkdir -m 777 shared; cd shared; katydid fetch j; katydid fetch j; rm -r fetched-j; mkdir -m 755 fetched-j")
        self.assertIn("other users can enter", self.sh("cd shared; katydid fetch j", 1))
        self.assertEqual(list((self.here / "shared/fetched-j").iterdir()), [])
        self.assertNotIn("chmod", self.sh("chmod 755 src; katydid cp $U src/. a:$PWD/open/ 2>&1"))
        self.assertEqual([(self.here / folder / name).stat().st_mode & 0o44 for folder in ("up", "down", "open") for name in ("top", "d")],
                         [0, 0, 0, 0, 0o44, 0o44])

    @needs.mounts
    def test_no_node_gets_a_folder_in_the_home_of_the_caller_of_sudo(self):
        self.sh("install -d -o 4321 anna; (cat /etc/passwd; echo anna:x:4321:4321::$PWD/anna:/bin/sh) >passwd; touch anna/.profile")
        self.assertIn("among your own", self.sh("unshare --mount sh -c 'mount --bind passwd /etc/passwd; SUDO_USER=anna katydid cp --user root :$PWD/f anna'", 1))

    @needs.root
    def test_a_team_folder_opens_no_secret(self):
        self.sh("mkdir -m 700 conf; echo new >conf/key; echo new >key; chmod 640 key; install -d -m 2775 -g 4242 team; "
                "install -m 640 -g 4243 /dev/null team/key; install -d -o nobody team/conf; "
                "install -d -m 775 -o nobody -g $(id -g nobody) common; install -o nobody /dev/null common/old; mkdir common/d; mv common/old common/d/key")
        self.assertIn("--owner", self.sh("katydid cp $U key conf a:$PWD/team/ 2>&1; katydid cp $U key a:$PWD/common/d/"))
        self.assertEqual((self.here / "team/key").stat().st_gid, 0)
        self.assertEqual((self.here / "team/conf/key").stat().st_mode & 0o777, 0o600)
        self.assertEqual((self.here / "common/d/key").owner(), "root")
        for mode in "2775", "3775":
            self.assertIn("--owner", self.sh(f"install -d -m {mode} -g 4242 {mode}; katydid cp $U key a:$PWD/{mode}/ 2>&1"))
            self.assertEqual((self.here / mode / "key").stat().st_gid, 0)

    @needs.root
    def test_cp_gives_away_only_the_folder_that_it_has_made(self):
        self.sh("mkdir -p home/secret; touch home/secret/file")
        home, done = self.here / "home", threading.Event()

        def swap():
            while not done.is_set() and not (home / "new").exists():
                pass
            os.rename(home / "secret", home / "new")  # fails once the copy has put something there

        for _ in range(5):
            with concurrent.futures.ThreadPoolExecutor() as pool:
                done.clear()
                swapped = pool.submit(swap)
                self.sh("katydid cp $U --owner nobody f a:$PWD/home/new/ || true")
                done.set()
            if not swapped.exception():
                self.assertTrue((home / "new").owner() == "root" and (home / "new/file").exists())
                os.rename(home / "new", home / "secret")
            self.sh("rm -rf home/new")

    def test_a_variable_in_a_source_is_no_wildcard(self):
        self.assertIn("wildcard", self.sh("katydid cp $U a:$PWD/'$KATYDID_NODE' .", 2))

    @needs.root
    def test_an_acl_makes_a_folder_shared(self):
        self.sh("mkdir acl; ln -s $PWD/src/d acl/link; katydid cp $U f a:$PWD/acl/link/")
        entries = (1, 7, -1), (2, 7, 65534), (4, 5, -1), (16, 7, -1), (32, 5, -1)  # u::rwx u:nobody:rwx g::rx m::rwx o::rx
        os.setxattr(self.here / "acl", "system.posix_acl_access", b"\2\0\0\0" + b"".join(struct.pack("<HHi", *entry) for entry in entries))
        self.assertIn("another user", self.sh("katydid cp $U f a:$PWD/acl/link/", 1))

    @needs.root
    def test_a_former_owner_opens_no_secret(self):
        entries = (1, 6, -1), (2, 6, 65534), (4, 4, -1), (16, 6, -1), (32, 0, -1)  # u::rw u:nobody:rw g::r m::rw o::-
        acl = b"\2\0\0\0" + b"".join(struct.pack("<HHi", *entry) for entry in entries)
        self.sh("install -o nobody -m 666 /dev/null old; install -o nobody -m 666 /dev/null open; install -d -o nobody home")
        os.setxattr(self.here / "old", "system.posix_acl_access", acl)
        os.setxattr(self.here / "home", "system.posix_acl_default", acl)
        for path, options in ("old", "--owner root:root --mode 640"), ("home/new", "--mode 640"), ("open", "--owner root"):
            self.sh(f"katydid cp $U {options} f a:$PWD/{path}")
            self.assertNotIn("system.posix_acl_access", os.listxattr(self.here / path), path)
            self.assertEqual((self.here / path).stat().st_mode & 0o022, 0, path)

    @needs.root
    def test_nor_does_the_owner_of_a_folder_above(self):
        self.sh("install -d -o nobody home home/tls home/own; mkdir home/conf; touch home/conf/key; install -m 600 f key; "
                "install -d -m 700 tls; cp f tls; install -o nobody -m 640 /dev/null home/own/key; "
                "katydid cp $U key a:$PWD/home/conf/; katydid cp $U --owner root tls a:$PWD/home/; katydid cp $U key a:$PWD/home/own/")
        modes = [(self.here / "home" / path).stat().st_mode & 0o777 for path in ("conf/key", "tls/f", "own/key")]
        self.assertEqual((modes, (self.here / "home/own/key").owner()), ([0o600, 0o600, 0o640], "nobody"))

    @needs.root
    def test_nor_does_the_group_that_a_new_folder_inherits(self):
        self.sh("install -d -o nobody -g 4242 -m 2755 home; install -d -m 750 tls; cp f tls; katydid cp $U --owner root tls a:$PWD/home/")
        status = (self.here / "home/tls/f").stat()
        self.assertEqual((status.st_mode & 0o777, status.st_gid), (0o640, 0))

    def hold_up(self, count, *user):
        """Starts jobs whose helpers hang: each finds a pipe that its job has put in place of the index of its files."""
        for number in range(count):
            self.sh(f"echo {number} >g; katydid add j{number} {' '.join(user)} --event go --attach g --background keep "  # no overlay
                    f"--shell 'rm -f g ../index; mkfifo ../index'; katydid run j{number} --wait")
        self.a.run("emit", "go")
        fleet.wait_until(lambda: self.count_helpers() == count, 30, "the helpers hang")

    def helpers(self):
        return [pid for pid in processes.descendants_of(self.a.runner) if processes.name_of(pid) == "katydid-files"]

    def count_helpers(self):
        return len(self.helpers())

    @needs.root
    def test_helpers_hold_up_only_their_own_user(self):
        self.hold_up(4, "--user", "nobody")
        self.sh("timeout 40 katydid cp $U f a:$PWD/to")
        self.assertGreaterEqual(self.count_helpers(), 4)

    def test_attached_and_upstream_files_share_no_helpers(self):
        self.hold_up(4, *fleet.USER)
        self.sh("katydid add up $U --directory $PWD --collect f -- true; katydid add down $U --after up --upstream-files -- true; katydid run up")
        fleet.wait_until(lambda: self.a.ended("down", "ok"), 20, "the downstream job runs")
        self.assertGreaterEqual(self.count_helpers(), 4)

    @needs.hooks
    def test_a_helper_without_progress_fails_its_run(self):
        self.a.stop()
        self.a.environment["KATYDID_SHORT_FILES_DEADLINE"] = "1"
        self.a.start()
        self.hold_up(1, *fleet.USER)
        fleet.wait_until(lambda: len(self.a.ended("j0", "ok")) == 2, 30, "a copy that cannot be repaired is replaced")
        fleet.wait_until(lambda: not self.count_helpers(), 30, "it is removed")
        network = self.a.network_process()
        self.sh("katydid add j1 $U --directory $PWD --collect f --shell 'touch began; until [ -e gate ]; do sleep .1; done'; katydid run j1")
        fleet.wait_until((self.here / "began").exists, 30, "the run starts")
        processes.send(network, signal.SIGSTOP)
        (self.here / "gate").touch()
        processes.send(fleet.wait_until(self.helpers, 30, "the helper waits for the store")[0], signal.SIGSTOP)
        processes.send(network, signal.SIGCONT)
        self.assertIn("no progress", fleet.wait_until(lambda: self.a.ended("j1", "failed"), 30, "the run fails")[0]["reason"])
        fleet.wait_until(lambda: "j1" in self.a.run("status", status=None).stdout, 30, "status names the job")

    @needs.root
    def test_the_runner_reads_no_file_that_a_helper_holds(self):
        self.begin_collection("--user", "nobody")
        held = os.stat(f"/proc/{self.helpers()[0]}/fd/100")
        for file in pathlib.Path(f"/proc/{self.a.runner}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                self.assertFalse(os.path.samestat(held, file.stat()))

    def begin_collection(self, *options):
        """Runs job j, and stops the helper that collects its files."""
        self.a.run("add", "j", "--directory", "/", "--collect", "/etc/passwd", *options, "--", "sleep", "999")
        self.a.run("run", "j")
        command, = fleet.wait_until(lambda: [pid for pid in processes.descendants_of(self.a.runner)
                                             if processes.name_of(pid) == "sleep"], 30, "the run starts")
        processes.send(self.a.network_process(), signal.SIGSTOP)
        processes.send(command, signal.SIGKILL)
        processes.send(fleet.wait_until(self.helpers, 30, "the helper waits for the store")[0], signal.SIGSTOP)
        processes.send(self.a.network_process(), signal.SIGCONT)

    def assert_collection_timed_out(self):
        self.assertIn("took too long", fleet.wait_until(lambda: self.a.ended("j"), 90, "the run ends")[0]["reason"])

    @needs.root
    @needs.hooks
    def test_a_helper_ends_with_the_time_limit(self):
        self.a.stop()
        self.a.environment["KATYDID_SHORT_COLLECTION"] = "1"
        self.a.start()
        self.begin_collection("--user", "nobody", "--time-limit", "15s")
        self.assert_collection_timed_out()

    def test_a_helper_ends_with_its_key(self):
        self.begin_collection(*fleet.USER, "--operator", self.a.operator("bob"))
        self.a.run("key", "revoke", "bob")
        self.assert_collection_timed_out()


if __name__ == "__main__":
    fleet_case.main()
