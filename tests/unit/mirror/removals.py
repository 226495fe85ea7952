#!/usr/bin/python3
"""It can fail: takes one rule at a time out of the mirror, and shows which test notices.

    removals.py BUILD [--all] [--write] [PART-OF-A-NAME ...]

Each row is built by itself and meets the test known to notice it; with --all, all of them, and random schedules. --write
renews the table in docs/mirror-rules.md. Fails when a text is no longer there, or when nobody notices a removal though
somebody did."""
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
PAGE = TOP + "/docs/mirror-rules.md"
TABLE = "| rule | removed | in | noticed by |\n|---|---|---|---|\n"
RANDOM = "random 1 300"
ON_DISK = "written_through_an_old_mapping"  # which memory has no dates for
PATIENCE = 90  # seconds: what never ends is noticed, too

# rule, what is removed, file, text as it stands, text without the rule, what notices it: a test of scenarios_test.c, copies_test.c,
# judge_test.c or program_test.c, a run of random_test.c, a test of the lab that was run by hand, or why another rule covers it;
# None: an open question
REMOVALS = [
    ("M1", "any directory is told and written to", "main.c",
     "        if (strcmp(mark, known) == 0)\n", "        if (true)\n", "program another_directory_is_not_told"),
    ("M2", "the tree is reached by its path", "tree.c",
     "        long fd = syscall(SYS_openat2, t->root, dir[0] ? dir : \".\", &how, sizeof(how));\n",
     "        int at = open(t->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);\n"
     "        long fd = syscall(SYS_openat2, at, dir[0] ? dir : \".\", &how, sizeof(how));\n        close(at);\n",
     "scenarios unmounted_in_mid_look"),
    ("M2", "a directory that cannot be read is empty", "look.c",
     "        if (error) {\n                if (fd >= 0)\n",
     "        if (error == -ENOENT || error == -ENOTDIR || error == -ELOOP) {\n                if (fd >= 0)\n",
     "scenarios a_directory_that_cannot_be_read"),
    ("M3", "lost events are not made good", "lead.c",
     "        if (marks.whole) /* that is another look's */\n", "        if (false)\n", "scenarios events_lost_in_mid_look"),
    ("M3", "an owner that is told of changes never looks at everything again", "lead.c",
     "now + (pause > least ? pause : least);", "INT64_MAX;", "scenarios events_lost_in_mid_look"),
    ("M3", "a replica never scans again", "follow_look.c",
     "mirror_now_ms() >= f->look_at", "false", "copies changes_that_no_event_tells"),
    ("M4", "a file is read however young it is", "content.c",
     "        return age < rest && age > -rest;\n", "        return false;\n", "scenarios a_young_file_is_put_off"),
    ("M4", "it counts as read though it changed meanwhile", "content.c",
     "fstat(fd, &after) == -1 ||\n            item_time(&after.st_ctim) != item_time(&before.st_ctim))", "fstat(fd, &after) == -1)",
     "covered its date has changed, so the next look reads it, and no copy takes what was not told (M12)"),
    ("M4", "who still writes is not waited for", "content.c",
     "        *ret_ctime = written ? 0 : ", "        *ret_ctime = ", "scenarios read_while_it_is_written"),
    ("M4", "writes through a mapping that lasts for minutes are not dated", "content.c",
     "                (void)sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);\n", "                ;\n",
     "scenarios written_through_an_old_mapping"),
    ("M5", "files are wanted before the directories that they are in", "copy.c",
     "        error = error ? error : do_directories(&r, told);\n        error = error ? error : do_files(&r, told);\n",
     "        error = error ? error : do_files(&r, told);\n        error = error ? error : do_directories(&r, told);\n",
     "copies a_new_directory_comes_with_its_files"),
    ("M5", "names of one inode are one file, whatever was seen of them", "look.c",
     "        if (r->ctime != k->ctime)\n", "        if (false)\n", "scenarios two_names_one_stale"),
    ("M5", "what is read counts for the file that was there before", "content.c",
     "        if (before.st_ino != seen)\n                return CONTENT_LATER;\n", "",
     "scenarios another_file_takes_the_name_amid_a_look"),
    ("M5", "other names of a changed file are not looked at", "look.c",
     "                marks_add_name(&k->others, dir, r->name);\n", "                ;\n", "scenarios two_names_one_stale"),
    ("M6", "a missing name is told as deleted at once", "look.c",
     "        if (r->missing || !l->line) {\n", "        if (true) {\n", "scenarios a_missing_name_is_told_one_look_later"),
    ("M6", "what has left the manifest is nowhere", "look.c",
     "        if (l->line)\n                manifest_content_add(l->manifest, CONTENT_LEFT, &c);\n", "",
     "scenarios what_is_out_of_sight_does_not_count"),
    ("M6", "nothing is out of sight longer than one look", "lead.c",
     "!l->quick && m->watch && k->put_off == 0 && k->errors == 0 && !k->again.whole &&\n            l->whole_at != 0 && !l->among)",
     "true)", "scenarios moved_and_old_name_used_again"),
    ("M6", "what could not be written down is in sight", "lead.c",
     "                l->whole_at = 0;\n                l->sight = sight;\n", "                l->whole_at = 0;\n",
     "scenarios found_and_not_written_down"),
    ("M7", "a restarted owner goes on with its timeline", "account.c",
     "        uint64_t line = lines_begin(", "        uint64_t line = lines_newest(&mine).line ? lines_newest(&mine).line : lines_begin(",
     RANDOM),
    ("M7", "what an owner has told counts before it is on the disk", "account.c",
     " && tree_sync(&m->tree) == 0;", ";", "scenarios what_an_owner_has_told_is_on_the_disk_before_it_counts"),
    ("M7", "after a power cut all counts that was told", "account.c",
     "!has_booted_since(m->manifest) && tree", "tree",
     "covered what is missing then is named (M9): see the next row"),
    ("M7, M9", "nor is named what is missing then", ["account.c", "look.c"],
     ["!has_booted_since(m->manifest) && tree", "                manifest_content_add(l->manifest, CONTENT_LACKED, &c);\n"],
     ["tree", "                ;\n"], "scenarios power_cut_after_restart"),
    ("M8", "an owner answers before it has looked", "lead.c",
     "        if (!look_first(l))\n                return -ECANCELED;\n", "", "scenarios restart_amid_a_change"),
    ("M8", "or with files put off", ["lead.c", "lead.c"],
     ["                if (whole && !marks_any(&l->look.again) && !l->look.put_off)\n", "whole && i < 1000 && "],
     ["                if (true)\n", "whole && i < 0 && "],
     "scenarios restart_amid_a_change"),
    ("M8", "a position may lie before the first look's end", "judge.c",
     "r->reach < floor || ", "", "judge a_copy_claims_nothing_that_it_lacks"),
    ("M9", "a timeline does not name those before it", "account.c",
     "        *ret_past = mine;\n", "        *ret_past = (struct lines){0};\n", "copies a_takeover_leaves_nothing_aside"),
    ("M9", "nor what it should have and has not", "look.c",
     "                manifest_content_add(l->manifest, CONTENT_LACKED, &c);\n", "                ;\n",
     "copies what_one_owner_lacked_the_next_lacks"),
    ("M9", "what it has not has replaced older states of that file", "look.c",
     "                names_lack(l, dir, r);\n", "", "copies what_is_lacked_has_replaced_nothing"),
    ("M9", "nor under the names that it had before", "names.c",
     "        manifest_lack_names(l->manifest, c.hash, r->inode, r->stamp);\n", "", "copies what_is_lacked_had_another_name"),
    ("M9", "nor under those that it had at a former owner", "follow.c",
     "        manifest_former_put(f->m->manifest, &name);\n", "", "names the_next_owner_knows_former_names"),
    ("M9", "nor under those that were looked at after the new one", "names.c",
     "        manifest_former_put(l->manifest, &f);\n", "", "names moved_step_by_step"),
    ("M9", "nor under those of the run before", "lead.c",
     "manifest_names_age(m->manifest);", "manifest_content_drop(m->manifest, CONTENT_NAMES, INT64_MAX);",
     "anew moved_out_and_back_in_another_run"),
    ("M9", "nor what its former owner had out of sight", "account.c",
     "        manifest_content(m, CONTENT_LEFT, lack, m);\n", "", "copies what_was_out_of_sight_is_lacked"),
    ("M9", "nor what that one should have had", "account.c",
     "        manifest_content(m, CONTENT_WANTING, lack, m);\n", "", "copies what_one_owner_lacked_the_next_lacks"),
    ("M9", "it lacks for ever what has come again", "copy_place.c",
     "        if (old->stamp.line == c->line)\n                return false;\n", "",
     "copies what_has_come_again_is_not_lacked"),
    ("M9", "what its disk has lost while it was away, the owner has deleted", "account.c",
     "                manifest_set_bytes(m->manifest, \"epoch\", \"\", 0);\n", "                ;\n",
     "program a_disk_comes_back_without_a_file"),
    ("M9", "whoever has a machine's disk as it was told lacks nothing", "account.c",
     "                lack_left(m, &mine);\n", "                (void)lack_left;\n", "left an_older_disk_replaces_none"),
    ("M9", "what is lacked is forgotten before everybody has judged by it", "lead.c",
     " || !serve_had_all(l->m->serve)", "", "anew what_is_lacked_is_forgotten_when_nobody_has_it"),
    ("M9", "what is removed from a directory that was renamed away is told", "lead.c",
     "        if (!tree_is_there(&l->m->tree))\n                return false;\n", "", "program a_deploy_replaces_the_directory"),
    ("M10", "a copy goes back to an older timeline", ["follow.c", "serve.c"],
     ["hear_older(f, w.line < hello.newest)", "        else if (!c->guest && hello.newest > s->line)\n"],
     ["hear_older(f, false)", "        else if (false)\n"], "copies an_older_timeline_is_not_followed"),
    ("M11", "a copy does not look at its own files first", "follow_look.c",
     "                m->looked = look_at_all(f);\n", "                m->looked = true;\n", "copies changed_by_hand_while_it_was_off"),
    ("M12", "whatever arrives is taken", "copy_make.c",
     "        if (!error && memcmp(hash, w->is.hash, MIRROR_HASH) != 0)\n", "        if (false)\n",
     "copies changed_since_it_was_told"),
    ("M12", "a new file shows before it is on the disk", ["copy_sync.c", "copy_small.c"],
     ["        if (count == 0)\n                return 0;\n", "copy_wait_for(s->copy, fd)"],
     ["        if (true)\n                return 0;\n", "0"],
     "lab test_a_power_cut_leaves_no_half_of_a_file"),
    ("M12", "it shows where the manifest has no room for it", "copy.c",
     "        if (count + small > 0 && !manifest_has_room(r->copy->manifest))\n                return -ENOSPC;\n", "",
     "copies nothing_comes_that_cannot_be_written_down"),
    ("M12", "it replaces the old one in the place of changing places", "copy_place.c",
     "w->name, RENAME_EXCHANGE)", "w->name, 0)", "copies changed_by_hand_while_it_rests"),
    ("M13", "what is replaced is what the last look saw", "copy_place.c",
     "{.known = is_as_known(old, before, &after) && ", "{.known = old != NULL && ", "copies changed_by_hand_as_it_is_replaced"),
    ("M13", "what somebody still writes is dropped", "copy_place.c",
     " && !is_written(at, file)}", "}", "copies written_late_by_a_former_owner"),
    ("M13", "what no timeline contains is dropped", "judge.c",
     "!r->known || !contained || ", "!r->known || ", "judge a_replaced_file_is_kept_unless_the_owner_had_it"),
    ("M14", "nothing is held back", "judge.c",
     "r->content ? FATE_HOLD : FATE_DROP", "FATE_DROP", "scenarios moved_and_old_name_used_again"),
    ("M14", "nor put aside when another owner begins", "lead.c",
     "        copy_hold_no_more(&c);\n", "", "scenarios moved_and_old_name_used_again"),
    ("M15", "files come in the order of their names", "manifest_wanted.c",
     "part == WANTED_FILES ? w->order : (int64_t)0", "(int64_t)0", "copies files_come_in_the_order_of_their_changes"),
    ("M15", "links come before what they lead to", "look.c",
     "                *ret_ctime = item_time(&st->st_ctim); /* M15 */\n", "", "scenarios a_link_comes_after_what_it_leads_to"),
    ("M16", "what cannot be finished is tried again and again", "copy.c",
     "        wanted_set(c->manifest, w->dir, w->name, WANTED_TRIED);\n", "", "copies half_a_copy_is_none"),
    ("M17", "unfinished files count", "copy.c",
     "                wanted_each(c->manifest, (enum wanted_part)part, WANTED_TRIED, lower_by_wanted, &r);\n", "                ;\n",
     "copies half_a_copy_is_none"),
    ("M17", "so does what is neither here nor in the owner's sight", "copy.c",
     "        manifest_content(c->manifest, CONTENT_LEFT, lower_by_content, &r);\n", "", "scenarios what_is_out_of_sight_does_not_count"),
    ("M17", "and what is not on the disk", "copy_sync.c",
     "        if (!c->owes && !c->syncs)\n                claim(c, r);\n", "        claim(c, r);\n",
     "copies nothing_counts_before_it_is_on_the_disk"),
    ("M18", "a former owner's surplus counts", "copy.c",
     "        lines_cut(&c->mine, &theirs);\n", "", "copies a_former_owner_forgets_its_surplus"),
    ("M19", "half a copy takes over", "main.c",
     "        if (goal == MIRROR_LEAD && !m->is.reach.line && !self.want.begin) {\n", "        if (false) {\n",
     "program nobody_leads_without_a_whole_copy"),
    ("M20", "a replica ignores the age of unpublished changes", "follow.c",
     "now - told.unpublished_ms", "now", "lag a_busy_file_is_unpublished_until_it_is_read"),
    ("M20", "a scan with read errors counts as complete", "lead.c",
     "!scanned || l->look.errors > 0", "!scanned", "lag a_read_error_counts_as_lag"),
    ("M21", "the primary stops without a full scan", "lead_finish.c",
     "(i == 0 && switchover) || !m->watch || ", "!m->watch || ", "lag a_stop_names_the_position_that_a_replica_needs"),
    ("M22", "the disk is trusted after a reboot", "account.c",
     "v.lost == 0", "true", "lag a_primary_that_has_lost_a_file_is_behind"),
]


class Build:
    def __init__(self, directory, work):
        self.directory, self.work = os.path.abspath(directory), work
        with open(self.directory + "/compile_commands.json", encoding="utf-8") as f:
            self.commands = json.load(f)

    def run(self, command, **more):
        return subprocess.run(command, cwd=self.directory, check=True, capture_output=True, text=True, **more).stdout

    def compile(self, name, text):
        """The object of a changed file of src/mirror."""
        entry = next(e for e in self.commands if e["file"].endswith("src/mirror/" + name))
        source, output = "%s/%s" % (self.work, name), "%s/%s.o" % (self.work, name)
        with open(source, "w", encoding="utf-8") as f:
            f.write(text)
        words = [w for w in shlex.split(entry["command"]) if w not in ("-Werror", "-MD") and not w.startswith("-W")]
        words[words.index("-o") + 1] = output
        for flag in ("-MQ", "-MF"):
            if flag in words:
                del words[words.index(flag):words.index(flag) + 2]
        words[words.index(entry["file"])] = source
        self.run(words + ["-w"])
        return output

    def link(self, target, objects):
        """The program with these objects instead of its own."""
        words = shlex.split(self.run(["ninja", "-t", "commands", "-s", target]))
        output = "%s/%s" % (self.work, os.path.basename(target))
        at = words.index("-o") + 1
        words[at] = output
        for name, made in objects.items():
            own = [i for i, w in enumerate(words) if w.endswith(".p/%s.o" % name)]
            if own:
                words[own[0]] = made
            else:  # before its library, which then has nothing to add
                words.insert(at + 1, made)
        self.run(words)
        return output


def listed(x):
    return x if isinstance(x, list) else [x]


def play(build, test, objects):
    """What it says when it notices something; None: it does not."""
    kind, *words = test.split()
    if kind == "program":
        command = [build.directory + "/tests/unit/mirror/test-mirror-program", build.link("src/mirror/haven-mirror", objects), *words]
    else:
        command = [build.link("tests/unit/mirror/test-mirror-" + kind, objects), *([] if kind == "judge" else words)]
    try:
        done = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False,
                              timeout=PATIENCE * (10 if kind == "random" else 1),
                              env={**os.environ, "TMPDIR": "/var/tmp" if ON_DISK in test else "/dev/shm"})
    except subprocess.TimeoutExpired:
        return "it does not end"
    if done.returncode == 0:
        return None
    said = done.stdout + done.stderr
    names = re.findall(r"^\[  FAILED  \] (\w+)$", said, re.M) or re.findall(r"^\[ RUN      \] (\w+)$", said, re.M)[-1:]
    return ", ".join(dict.fromkeys(names)) or next((line for line in said.splitlines() if line), "ends by %d" % done.returncode)


def remove(build, row):
    _, name, files, before, after, _ = row
    texts = {}
    for file, old, new in zip(listed(files), listed(before), listed(after)):
        if file not in texts:
            with open("%s/src/mirror/%s" % (TOP, file), encoding="utf-8") as f:
                texts[file] = f.read()
        found = texts[file].count(old)
        if found != 1:
            sys.exit("%s: %s has %d times what is to be removed: the rule has moved, and the row with it" % (name, file, found))
        texts[file] = texts[file].replace(old, new)
    return {file: build.compile(file, text) for file, text in texts.items()}


def cell(row, notices):
    rule, name, files, _, _, _ = row
    kind, _, rest = (notices or "").partition(" ")
    words = {"": "nothing yet: an open question", "random": "random schedules", "lab": "`%s`, in the lab" % rest,
             "covered": "nothing alone: " + rest}
    words = words.get(kind, "`%s`" % rest)
    return "| %s | %s | %s | %s |\n" % (rule, name, ", ".join("`%s`" % f for f in dict.fromkeys(listed(files))), words)


def main():
    words = [w for w in sys.argv[1:] if not w.startswith("--")]
    find, write = "--all" in sys.argv, "--write" in sys.argv
    if not words:
        print(__doc__)
        return 2
    failed, table = 0, TABLE
    for row in REMOVALS:
        table += cell(row, row[5])
        if len(words) > 1 and not any(w in row[1] for w in words[1:]):
            continue
        known = row[5] or ""
        here = known and not known.startswith(("lab ", "covered "))
        tests = ["scenarios", "copies", "left", "anew", "names", "lag", "judge", "program", RANDOM] if find else [known] if here else []
        with tempfile.TemporaryDirectory(prefix="haven-removals-") as work:
            build = Build(words[0], work)
            objects = remove(build, row)
            said = [s for s in (play(build, t, objects) for t in tests) if s]
        good = bool(said) or not tests
        failed += not good and not find
        print("%-4s %s: %s" % (row[0], row[1], "; ".join(said) or ("not tried" if not tests else "NOBODY NOTICES")), flush=True)
    if write:
        with open(PAGE, encoding="utf-8") as f:
            page = f.read()
        with open(PAGE, "w", encoding="utf-8") as f:
            f.write(page[:page.index(TABLE)] + table)
    return failed > 0


sys.exit(main())
