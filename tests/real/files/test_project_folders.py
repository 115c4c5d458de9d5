# test_project_folders.py - what is sent of a real project: ignored files, links, holes and modes, and what `history` says.
import pathlib
import subprocess

import fleet
import fleet_case
import guide
import needs
import released
import store_files
import suite

NAMES = "a", "b", "ab", ".a", "a b", "a ", "#a", "!a", "*", "B"
GLOBS = (*NAMES, "a", "b", "*", "**", "**", "**", "***", "a*", "*b", "?", "[ab]", "[!a]*", "[^a-b]", "[[:upper:]]", "**b",
         r"\*", r"\#a", r"\!a", r"a\ ", ".", "")


class ProjectCase(fleet_case.FleetCase):
    def begin(self, binary=None):
        self.node = self.fleet.first_node("a", binary=binary)
        self.here = pathlib.Path(self.fleet.path("scratch"))
        (self.here / "p").mkdir(parents=True)

    def sh(self, line, status=0):
        return guide.run_line(f"set -e; umask 022; U='{' '.join(fleet.USER)}'; {line} # exits {status}", self.node, self.here)

    def sent(self, options):
        self.said = self.sh(f"""katydid exec $U {options} --shell "find . ! -type d -printf '%P\\n' >$PWD/sent" """)
        return set((self.here / "sent").read_text().splitlines())


class ProjectFolders(ProjectCase):
    def setUp(self):
        self.begin()

    def draw(self, rng, folder, depth):
        folder.mkdir()
        lines = [rng.choice(("", "", "!")) + rng.choice(("", "", "/")) + "/".join(rng.choices(GLOBS, k=rng.choice((1, 1, 2, 2, 3, 4)))) +
                 rng.choice(("", "", "", "/", "  ", "\r")) for _ in range(rng.randint(0, 2 * depth))]
        (folder / ".gitignore").write_text("\n".join(lines))
        for name in {*rng.sample(NAMES, 3), "a"}:
            if depth and rng.random() < 0.4:
                self.draw(rng, folder / name, depth - 1)
            else:
                (folder / name).touch()

    @suite.slow
    @needs.program("git")
    def test_drawn_patterns_agree_with_git(self):
        rng, top = fleet.seeded_random(), self.here / "p"
        for number in range(fleet.count(100, 1000)):
            self.draw(rng, top / str(number), 3)
        files = {str(path.relative_to(top)) for path in top.rglob("*") if path.is_file()}
        self.sh("git init -q p")
        ignored = subprocess.check_output(["git", "-c", "core.excludesFile=", "check-ignore", "--stdin", "-z"], input="\0".join(files), cwd=top, text=True)
        self.assertEqual(self.sent("--attach p/."), files - set(ignored.split("\0")))

    def test_what_is_left_out(self):
        self.sh("cd p; mkdir -p .git/info s/d dist; echo own >.git/info/exclude; printf '.env\\n/s/d/*\\ndist\\n*.js' >.gitignore; "
                "printf 'big\\n!model' >.katydidignore; touch s/{.env,own,big,f} s/d/{x,model} dist/a.js")
        self.assertEqual(self.sent("--attach p/s --attach p/dist"), {"s/f", "s/d/model", "dist/a.js"})
        self.assertRegex(self.said, r"left out 3 paths .*p/s/\.env.*--attach-ignored")
        self.assertIn("p/dist is itself ignored", self.said)
        self.assertEqual(self.sent("--attach p/s --attach-ignored --exclude s/own --exclude d/model"), {"s/f", "s/.env", "s/d/x"})
        self.sh("katydid cp $U p a:$PWD/up --exclude d/; diff -r -x d p up; test ! -e up/s/d")
        self.sh("katydid cp $U a:$PWD/p down --exclude s/d; diff -r up down")
        self.sh("""katydid cp $U "a:$PWD/p/**/[xf]" some --exclude d; test "$(find some -type f)" = some/s/f""")
        self.sh("""mkdir '[id]'; touch '[id]'/{a,keep}.log; katydid cp $U "a:$PWD/[id]" odd --exclude '*.log' --exclude '!/keep.log'; test "$(ls odd)" = keep.log""")
        self.assertIn("--not-node", self.sh("katydid exec $U --exclude a -- true", 2))
        (self.here / "j.yaml").write_text("katydid: 1\njobs:\n  j: {attach: p/., exclude: f, attach_ignored: yes, shell: test -e .git -a ! -e s/f}\n")
        self.sh("katydid apply $U j.yaml; touch p/new; katydid set j --attach p/.; katydid run j --wait")
        self.assertIn("--attach again", self.sh("katydid set j --exclude x", 1))
        self.assertNotRegex(self.sh("katydid set j --unset attach >/dev/null; katydid export"), "attach|exclude")

    @needs.program("git")
    def test_a_worktree_has_the_rules_of_its_repository_and_user(self):
        self.sh("cd p; git init -q; git -c user.name=a -c user.email=a@b commit -qm a --allow-empty; git worktree add -q ../w; "
                "echo a >.git/info/exclude; mkdir -p ~/.config/git; echo b >~/.config/git/ignore; touch ../w/{a,b,c}")
        self.assertEqual(self.sent("--attach w/."), {"c"})
        self.sh("echo c >~/own; git config --global core.excludesFile '~/own'")
        self.assertEqual(self.sent("--attach w/."), {"b"})
        self.sh("""echo b >~/at-office; git config -f ~/office core.excludesFile '~/at-office'; git config --global "includeIf.gitdir:$PWD/p/.path" '~/office'""")
        self.assertEqual(self.sent("--attach w/."), {"c"})

    @needs.program("git")
    def test_the_settings_of_a_checkout_choose_no_file(self):
        self.sh("git init -q p; touch p/{a,b}; echo a >private; git config -f included core.excludesFile $PWD/private; git -C p config include.path $PWD/included")
        self.assertEqual(self.sent("--attach p/."), {"a", "b"})
        for change in "git -C p config core.excludesFile $PWD/private", "sed -i 's/ = .*private/=x/' p/.git/config", "git -C p config --unset core.excludesFile; ln -sf $PWD/private p/.git/info/exclude":
            self.assertIn("follows neither", " ".join(self.sh(f"{change}; katydid exec $U --attach p -- true", 1).split()))
        self.sh("katydid exec $U --attach p --attach-ignored -- true")

    @needs.mounts
    @needs.program("git")
    def test_sudo_keeps_the_rules_of_its_caller(self):
        self.sh("git init -q p; touch p/{a,b,c}; mkdir -p {anna,~}/.config/git; echo c >~/.config/git/ignore; echo a >anna/.config/git/ignore; chown -R 4321 anna; "
                "(cat /etc/passwd; echo anna:x:4321:4321::$PWD/anna:/bin/sh) >passwd")
        self.sh("""unshare --mount sh -c 'mount --bind passwd /etc/passwd; SUDO_USER=anna katydid exec --user root --attach p/. --shell "test -e b -a ! -e a -a ! -e c"'""")
        self.sh("mkdir p/built; touch p/built/{b,d}; echo d >p/.gitignore; chown -R 4321 p/.git")
        self.sh("""unshare --mount sh -c 'mount --bind passwd /etc/passwd; SUDO_USER=anna katydid exec --user root --attach p/built/. --shell "test -e b -a ! -e d"'""")

    @needs.root
    def test_a_teammates_checkout_keeps_its_rules(self):
        self.sh("mkdir p/.git; echo .env >p/.gitignore; chown -R 4321 p; mkdir p/built; touch p/built/{main,.env}")
        self.assertEqual(self.sent("--attach p/built"), {"built/main"})

    def test_a_project_needs_no_checkout_for_its_rules(self):
        self.sh("mkdir p/app; touch p/app/{main,.env}; echo .env >p/.katydidignore")
        self.assertEqual(self.sent("--attach p/app"), {"app/main"})

    def test_a_linked_ignore_file_is_refused(self):
        self.sh("echo .env >p/.dockerignore; touch p/.env; ln -s .dockerignore p/.katydidignore")
        self.assertIn("one is a link", self.sh("katydid exec $U --attach p -- true", 1))

    def test_a_sent_link_is_followed_only_within_its_tree(self):
        self.sh("mkdir to; echo old >to/key; echo new >p/f; ln -s $PWD/to/key p/far; ln -s ../key p/near; ln -s f p/inner; "
                "katydid cp $U p a:$PWD/to; cmp to/p/inner p/f")
        for link in "far", "near":
            self.sh(f"katydid cp $U a:$PWD/to/p/{link} got", 1)
            self.assertIn("came with sent files", self.sh(f"katydid cp $U p/f a:$PWD/to/p/{link}", 1))
        self.sh("katydid exec $U --attach p/. --collect far -- true", 1)
        self.sh("grep old to/key; test ! -e got; katydid cp $U a:$PWD/to/p/inner got")

    @needs.root
    def test_an_unreadable_folder_hides_no_other_match(self):
        self.sh("mkdir p/a p/z; mkdir -m 700 p/closed; mkdir -m 711 p/dark; touch p/{a,z}/x.log")
        self.assertIn("Permission denied", self.sh('katydid cp --user nobody "a:$PWD/p/**/*.log" got/', 1))
        self.sh("ls got/{a,z}/x.log")
        self.sh('mv p/dark p/a; katydid cp --user nobody "a:$PWD/p/**/*.log" rest/ --exclude closed --exclude /a/dark/ --exclude p; diff -r got rest')

    def test_a_huge_sparse_file_stays_on_its_node(self):
        self.assertIn("p/b: the sparse files exceed", self.sh("truncate -s 33G p/{a,b}; echo 1 >p/c; katydid cp $U a:$PWD/p got", 1))
        self.assertEqual(self.sh("cmp {p,got}/c; ls got").split(), ["a", "c"])

    def test_excluding_everything_is_an_error(self):
        self.sh("touch p/{f,g}; katydid cp $U p/* a:$PWD/some --exclude f; test $(ls some) = g")
        for operands in "p/f a:$PWD/to", "a:$PWD/p/f to":
            self.assertIn("leaves nothing", self.sh(f"katydid cp $U {operands} --exclude f", 1))

    def test_a_venv_comes_back_without_its_interpreter(self):
        self.sh("cd p; mkdir bin lib; touch bin/wheel lib/m; ln -s lib lib64; ln -s /bin/sh bin/python3; ln -s /bin/sh bin/sh; ln -s python3 bin/python")
        said = self.sh("katydid cp $U a:$PWD/p got", 1)
        self.assertRegex(said, "all but 2 .*bin/python3: .*also left out: sh")
        self.assertIn("got/bin/python\n", said)
        self.sh("test $(ls got/bin) = wheel; ls got/lib64/m")

    def test_the_jobs_of_a_batch_share_one_upload(self):
        self.sh("for n in 1 2 3 4; do seq $n 200000 >p/f; seq 3000 | katydid submit $U --batch b$n --each-line - --attach p -- sleep 9m; done")
        self.node.stop()
        self.assertEqual(store_files.execute(self.node, "SELECT max(row) FROM content"), [(4,)])

    def test_umask_does_not_change_a_job(self):
        make = "rm -r p; mkdir -p p/.git p/d; touch p/f p/d/x; chmod +x p/d/x"
        self.sh(f"{make}; katydid add j $U --attach p/d --attach p/f --shell 'stat -c %a f d/x | xargs'")
        for umask in "002", "027", "077":
            self.assertIn("unchanged", self.sh(f"(umask {umask}; {make}); katydid set j --attach p/d --attach p/f"))
        self.assertIn("600 755", self.sh(f"{make}; chmod 600 p/f; katydid set j --attach p/.; katydid run j --wait; katydid logs j"))

    def test_links_holes_and_any_depth(self):
        self.sh("ln -s /bin/sh p/sh; echo x >p/log; truncate -s 41G p/log; echo y >>p/log")
        self.sh("katydid add j $U --attach p/. --collect log --collect 'o/**/*.xml' "
                "-- ./sh -c 'test -L sh && mkdir -p o/a/b && touch o/0.xml o/a/1.xml o/a/b/2.xml'")
        self.sh("katydid run j --wait; katydid fetch j got; katydid fetch j got; ls got/o/{0,a/1,a/b/2}.xml; katydid cp $U p a:$PWD/up; test -L up/sh")
        for copy in "got/log", "up/log":
            status = (self.here / copy).stat()
            self.assertEqual((status.st_size, status.st_blocks < 1024), ((41 << 30) + 2, True))

    def test_history_names_the_changed_files(self):
        (self.here / "j.yaml").write_text("katydid: 1\njobs:\n  j: {attach: p/., shell: 'true'}\n")
        self.sh("mkdir p/d; touch p/{d/f,d.x,old}; katydid apply $U j.yaml; echo 1 >p/d/f; mv p/old p/new")
        first = "files: changed d/f, added new, removed old"
        self.assertIn(first, self.sh("katydid apply $U j.yaml"))
        self.sh(f"katydid apply $U j.yaml --dry-run --exit-code; rm -r {self.fleet.keys}/manifests; chmod +x p/d.x; touch p/x{{1..30}}")
        self.assertRegex(self.sh("katydid set j --attach p/."), "files: changed d.x, added x1, .*, and 11 more")
        history = self.sh("katydid set j --note n >/dev/null; katydid history j")
        self.assertIn(first, history)
        self.assertEqual(history.count("files:"), 2)
        self.assertNotIn("content:", self.sh("katydid history"))


class MixedFolders(ProjectCase):
    @suite.slow
    def test_attachments_of_the_last_release_still_run(self):
        self.begin(released.binary("1.1.0"))
        self.sh("mkdir p/d; echo one >p/d/f; ln -s d/f p/l")
        self.sh(f"{released.binary('1.1.0')} add j $U --attach p/. --spread all -- grep one l")
        self.assertIn("too old", self.sh("truncate -s 3M holes; katydid add sparse $U --attach holes -- true", 1))
        self.node = self.fleet.join("b", self.node)
        fleet.wait_until(lambda: self.node.status()["members"]["alive"] == 2, 60, "both are alive")
        self.sh("until katydid show j; do sleep 0.2; done; katydid run j --wait")
        self.assertIn("unchanged", self.sh("katydid set j --attach p/."))
        self.assertIn("added x", self.sh("touch p/x; katydid set j --attach p/.; katydid run j --wait"))
        self.sh("katydid exec $U --attach p/. --exclude x -- test ! -e x; katydid add k $U --attach p --exclude x -- true")
        self.sh(f"{released.binary('1.1.0')} set k --priority 3", 1)
        self.sh("ln -s /bin/sh p")
        for line in "exec $U --attach p -- true", "exec $U --collect '**/x' -- true":
            self.assertIn("--not-node: a", self.sh(f"katydid {line}", 1))
        self.sh("katydid set j --attach p/.; katydid set j --note n; katydid export | grep -e -trees")


if __name__ == "__main__":
    fleet_case.main()
