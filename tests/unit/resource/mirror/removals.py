#!/usr/bin/python3
"""It can fail: takes one rule at a time out of the mirror, and shows which test notices.

    removals.py BUILD [--all] [--write] [PART-OF-A-NAME ...]
    removals.py --check     only verifies that each text still occurs in the source

Each row is built by itself and meets the test known to notice it; with --all, all of them, and random schedules. --write
renews the table in README.md. Fails when a text is no longer there, or when nobody notices a removal though
somebody did."""
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile

TOP = os.path.abspath(os.path.join(os.path.dirname(__file__), "../../../.."))
PAGE = TOP + "/tests/unit/resource/mirror/README.md"
TABLE = "| Rule | Behavior without the rule | Source file | Detected by |\n|---|---|---|---|\n"
RANDOM = "random 1 300"
EVERY_TEST = ["scenarios", "copies", "left", "anew", "names", "lag", "snapshot", "damage", "judge", "program", RANDOM]
ON_DISK = "written_through_an_old_mapping"  # which memory has no dates for
PATIENCE = 90  # seconds: what never ends is noticed, too

# rule, what is removed, file, text as it stands, text without the rule, what notices it: a test of scenarios_test.c, copies_test.c,
# judge_test.c or program_test.c, a run of random_test.c, a test of the lab that was run by hand, or why another rule covers it;
# None: an open question
REMOVALS = [
    ("M1", "a directory without the mark is published and written to", "reconcile.c",
     "tree_metadata_verify_identity(&mirror_main.metadata, &m->tree, m->manifest, mark, known)", "true",
     "program another_directory_is_not_told"),
    ("M2", "files are accessed by path instead of through the open directory", "fs/tree.c",
     "        return open_beneath(t->root, path, flags);\n",
     "        auto_close int at = open(t->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);\n        return open_beneath(at, path, flags);\n",
     "scenarios unmounted_in_mid_look"),
    ("M2", "an unreadable directory is treated as empty", "scan/scan.c",
     "        if (error) {\n",
     "        if (error == -ENOENT || error == -ENOTDIR || error == -ELOOP) {\n",
     "scenarios a_directory_that_cannot_be_read"),
    ("M3", "no full scan follows the loss of file events", "primary/primary.c",
     "\n        if (marks.needs_full_scan)\n", "\n        if (false)\n", "scenarios events_lost_in_mid_look"),
    ("M3", "a primary that receives file events never repeats the full scan", "primary/primary.c",
     "now + (pause > minimum ? pause : minimum);", "INT64_MAX;", "scenarios events_lost_in_mid_look"),
    ("M3", "a replica never rescans its own directory", "replica/local_scan.c",
     "mirror_now_ms() >= f->next_full_scan_ms", "false", "copies changes_that_no_event_tells"),
    ("M4", "a file is read even if it has only just been changed", "scan/content.c",
     "        return age < rest && age > -rest;\n", "        return false;\n", "scenarios a_young_file_is_put_off"),
    ("M4", "a file that changed while it was being read is considered read", "scan/content.c",
     "fstat(t->fd, &after) == -1 ||\n            item_timespec_ns(&after.st_ctim) != item_timespec_ns(&before.st_ctim))",
     "fstat(t->fd, &after) == -1)",
     "covered the next scan sees the new timestamp and rereads the file, and replicas reject unpublished content (M12)"),
    ("M4", "a file that is still open for writing is not read again", "scan/content.c",
     "        t->ctime = written ? 0 : ", "        t->ctime = ", "scenarios read_while_it_is_written"),
    ("M4", "writes through a long-lived memory mapping leave the file's timestamp unchanged", "scan/content.c",
     "                (void)sync_file_range(t->fd, 0, 0, SYNC_FILE_RANGE_WRITE);\n", "                ;\n",
     "scenarios written_through_an_old_mapping"),
    ("M5", "a replica fetches files before it creates their directories", "apply/apply.c",
     "        error = error ? error : apply_directories(&r, published);\n"
     "        error = error ? error : apply_files(&r, published, true);\n",
     "        error = error ? error : apply_files(&r, published, true);\n"
     "        error = error ? error : apply_directories(&r, published);\n",
     "copies a_new_directory_comes_with_its_files"),
    ("M5", "names with the same inode are treated as one file without further checks", "scan/name_history.c",
     "c.row.ctime != item_timespec_ns(&t->st.st_ctim)", "false", "scenarios two_names_one_stale"),
    ("M5", "content is attributed to the file that previously had the same name", ["scan/content.c", "snapshot/scan.c"],
     ["if (before.st_ino != t->st.st_ino)", "if (st.st_ino != t->st.st_ino)"], ["if (false)", "if (false)"],
     "scenarios another_file_takes_the_name_amid_a_look"),
    ("M5", "the other hard links of a changed file are not scanned", "scan/name_history.c",
     "                path_set_add_name(&l->rescan_paths, c.dir, c.row.name);\n", "                ;\n", "scenarios two_names_one_stale"),
    ("M6", "a name that has disappeared is published as deleted immediately", "scan/scan.c",
     "        if ((is_gone && !l->needs_new_timeline && !l->after_restart) || !l->timeline) {\n", "        if (true) {\n",
     "scenarios a_missing_name_is_told_one_look_later"),
    ("M6", "content that has left the manifest is not recorded as out of sight", "scan/scan.c",
     "        if (l->timeline)\n                manifest_content_add(l->manifest, CONTENT_VANISHED, &c);\n", "",
     "scenarios what_is_out_of_sight_does_not_count"),
    ("M6", "content is considered out of sight for only one scan", "primary/primary.c",
     "!l->skip_deferred && m->file_events && k->deferred == 0 && k->errors == 0 &&\n"
     "            !k->rescan_paths.needs_full_scan && l->next_full_scan_ms != 0 && !l->scan.in_full_scan)",
     "true)", "scenarios moved_and_old_name_used_again"),
    ("M6", "content is considered found although it could not be recorded in the manifest", "primary/primary.c",
     "                l->next_full_scan_ms = 0;\n                l->resolved_version = resolved;\n",
     "                l->next_full_scan_ms = 0;\n",
     "scenarios found_and_not_written_down"),
    ("M7", "a restarted primary continues its previous timeline", "manifest/history.c",
     "        uint64_t line = timelines_next_id(",
     "        uint64_t line = timelines_newest(&mine).timeline ? timelines_newest(&mine).timeline : timelines_next_id(",
     RANDOM),
    ("M7", "published changes are considered durable before they are on disk", "manifest/history.c",
     " && tree_sync_file_system(&m->tree) == 0;", ";", "scenarios what_an_owner_has_told_is_on_the_disk_before_it_counts"),
    ("M7", "after a power failure, all published changes are assumed to be on disk", "manifest/history.c",
     "!has_rebooted(m->manifest) && tree", "tree",
     "covered the lost contents are still recorded as missing (M9); see the next row"),
    ("M7, M9", "as in the previous row, and the lost contents are not recorded as missing", ["manifest/history.c", "scan/scan.c"],
     ["!has_rebooted(m->manifest) && tree", "                manifest_content_add(l->manifest, CONTENT_MISSING, &c);\n"],
     ["tree", "                ;\n"], "scenarios power_cut_after_restart"),
    ("M8", "a primary serves replicas before its first full scan", "primary/primary.c",
     "run_initial_scan(l, quick && m->fully_scanned)", "true", "scenarios restart_amid_a_change"),
    ("M8", "a primary serves replicas although it has postponed reading some files", ["primary/primary.c", "primary/primary.c"],
     ["                if (whole && !path_set_has_entries(&l->scan.rescan_paths) && !l->scan.deferred)\n", "whole && i < 1000 && "],
     ["                if (true)\n", "whole && i < 0 && "],
     "scenarios restart_amid_a_change"),
    ("M8", "a replica's position can be earlier than the end of the primary's first scan", "apply/safety.c",
     "r->applied_version < floor || ", "", "judge a_copy_claims_nothing_that_it_lacks"),
    ("M9", "a timeline does not list the earlier timelines that it contains", "manifest/history.c",
     "        *ret_history = mine;\n", "        *ret_history = (struct timelines){0};\n", "copies a_takeover_leaves_nothing_aside"),
    ("M9", "a timeline does not list the contents that the primary is missing", "scan/scan.c",
     "                manifest_content_add(l->manifest, CONTENT_MISSING, &c);\n", "                ;\n",
     "copies what_one_owner_lacked_the_next_lacks"),
    ("M9", "a missing content makes older versions of the same file obsolete", "scan/scan.c",
     "                name_history_mark_version_lost(l, dir, r);\n", "", "copies what_is_lacked_has_replaced_nothing"),
    ("M9", "older versions are not kept under the file's former names", "scan/name_history.c",
     "        manifest_mark_old_names_missing(l->manifest, c.hash, r->inode, r->stamp);\n", "", "copies what_is_lacked_had_another_name"),
    ("M9", "older versions are not kept under names that the file had on a former primary", "replica/replica.c",
     "        manifest_add_rename(f->mirror->manifest, &name);\n", "", "names the_next_owner_knows_former_names"),
    ("M9", "older versions are not kept under former names that were scanned after the new name", "scan/name_history.c",
     "        manifest_add_rename(l->manifest, &f);\n", "", "names moved_step_by_step"),
    ("M9", "older versions are not kept under names from the primary's previous run", "primary/primary.c",
     "manifest_expire_unlinked_names(m->manifest);", "manifest_content_prune(m->manifest, CONTENT_UNLINKED_NAMES, INT64_MAX);",
     "anew moved_out_and_back_in_another_run"),
    ("M9", "content that was out of sight on the former primary is not recorded as missing", "manifest/history.c",
     "        manifest_content_for_each(m, CONTENT_VANISHED, mark_content_missing, m);\n", "", "copies what_was_out_of_sight_is_lacked"),
    ("M9", "content that the former primary should have had is not recorded as missing", "manifest/history.c",
     "        manifest_content_for_each(m, CONTENT_MISSING_ON_PRIMARY, mark_content_missing, m);\n", "",
     "copies what_one_owner_lacked_the_next_lacks"),
    ("M9", "content stays recorded as missing after it has been received again", "apply/install.c",
     "        if (old->stamp.timeline == c->timeline)\n                return false;\n", "",
     "copies what_has_come_again_is_not_lacked"),
    ("M9", "files that were lost while the disk was absent are treated as deleted by the primary", "manifest/history.c",
     "                manifest_set_bytes(m->manifest, \"epoch\", \"\", 0);\n", "                ;\n",
     "program a_disk_comes_back_without_a_file"),
    ("M9", "a node that has a published copy of a VM disk image is assumed to be missing nothing", "manifest/history.c",
     "                mark_skipped_files_missing(m, &mine);\n", "                (void)mark_skipped_files_missing;\n",
     "left an_older_disk_replaces_none"),
    ("M9", "a missing content is forgotten before all replicas have caught up", "primary/primary.c",
     " ||\n            !mirror_server_all_caught_up_once(l->mirror->server)", "", "anew what_is_lacked_is_forgotten_when_nobody_has_it"),
    ("M9", "deletions in a directory that has been renamed away are published", "primary/primary.c",
     "        if (!tree_is_available(&l->mirror->tree))\n                return false;\n", "", "program a_deploy_replaces_the_directory"),
    ("M10", "a replica returns to an older timeline", ["replica/connect.c", "primary/connection.c"],
     ["check_stale_primary(f, w.timeline < hello.newest_timeline)",
     "        else if (!c->external && hello.newest_timeline > s->welcome.timeline)\n"],
     ["check_stale_primary(f, false)", "        else if (false)\n"], "copies an_older_timeline_is_not_followed"),
    ("M11", "a replica applies changes without scanning its own files first", "replica/local_scan.c",
     "                m->fully_scanned = run_full_scan(f);\n", "                m->fully_scanned = true;\n",
     "copies changed_by_hand_while_it_was_off"),
    ("M12", "a received file is accepted without checking its hash", "apply/stage.c",
     "        if (!error && !apply_hash_matches(c, &w->item))\n", "        if (false)\n",
     "copies changed_since_it_was_told"),
    ("M12", "a new file becomes visible before it is on disk", ["apply/sync.c", "apply/small_files.c"],
     ["        if (count == 0)\n                return 0;\n", "apply_sync_file(s->applier, fd)"],
     ["        if (true)\n                return 0;\n", "0"],
     "lab test_a_power_cut_leaves_no_half_of_a_file"),
    ("M12", "a new file becomes visible although the manifest has no space for it", "apply/apply.c",
     "        if (count + small > 0 && !manifest_has_free_space(r->applier->manifest))\n                return -ENOSPC;\n", "",
     "copies nothing_comes_that_cannot_be_written_down"),
    ("M12", "a new file overwrites the old file instead of being exchanged with it", "apply/install.c",
     "file, fd, w->name, RENAME_EXCHANGE)", "file, fd, w->name, 0)", "copies changed_by_hand_while_it_rests"),
    ("M13", "a replaced file is assumed to be unchanged since the last scan", "apply/install.c",
     "{.matches_manifest =\n                                          matches_manifest_row(old, before, &after) &&",
     "{.matches_manifest = old != nullptr && ", "copies changed_by_hand_as_it_is_replaced"),
    ("M13", "a replaced file is discarded although a process still has it open for writing", "apply/install.c",
     " && !has_writer(at, file)}", "}", "copies written_late_by_a_former_owner"),
    ("M13", "a replaced file is discarded although its content is in no timeline", "apply/safety.c",
     "!r->matches_manifest || !contained || ", "!r->matches_manifest || ", "judge a_replaced_file_is_kept_unless_the_owner_had_it"),
    ("M14", "replaced files are discarded immediately instead of being held back", "apply/safety.c",
     "r->has_content ? DISPOSAL_KEEP_TEMPORARILY : DISPOSAL_DISCARD", "DISPOSAL_DISCARD", "scenarios moved_and_old_name_used_again"),
    ("M14", "held-back files are not quarantined when another primary starts", "primary/primary.c",
     "        apply_quarantine_held_files(&c);\n", "", "scenarios moved_and_old_name_used_again"),
    ("M15", "files are applied in the order of their names instead of their changes", "manifest/queries.c",
     "part == BATCH_FILES ? place : 0", "0", "copies files_come_in_the_order_of_their_changes"),
    ("M15", "links are created before their targets", "scan/scan.c",
     "                t->ctime = item_timespec_ns(&t->st.st_ctim);\n        }\n", "        }\n",
     "scenarios a_link_comes_after_what_it_leads_to"),
    ("M16", "an entry that cannot be completed is retried endlessly", "apply/apply.c",
     "        change_queue_set_state(c->manifest, w->dir, w->name, CHANGE_ATTEMPTED);\n", "", "copies half_a_copy_is_none"),
    ("M17", "the position advances past files that are incomplete", "apply/apply.c",
     "                change_queue_for_each(c->manifest, (enum batch_phase)part, CHANGE_ATTEMPTED,\n"
     "                                      limit_position_by_unapplied_change, &r);\n", "                ;\n",
     "copies half_a_copy_is_none"),
    ("M17", "the position advances past content that the replica lacks and that is out of sight on the primary", "apply/apply.c",
     "        manifest_content_for_each(c->manifest, CONTENT_VANISHED, limit_position_by_vanished_file, &r);\n", "",
     "scenarios what_is_out_of_sight_does_not_count"),
    ("M17", "the position advances past changes that are not yet on disk", "apply/sync.c",
     "        if (!c->needs_sync && !c->sync_running)\n                commit_position(c, r);\n", "        commit_position(c, r);\n",
     "copies nothing_counts_before_it_is_on_the_disk"),
    ("M18", "a former primary's position includes changes that the new primary does not have", "apply/apply.c",
     "        timelines_intersect(&c->local_history, &theirs);\n", "", "copies a_former_owner_forgets_its_surplus"),
    ("M19", "a replica with an incomplete copy can take over", "reconcile.c",
     "        if (goal == MIRROR_GOAL_PRIMARY && !m->status.position.timeline && !mirror_main.desired.begin) {\n", "        if (false) {\n",
     "program nobody_leads_without_a_whole_copy"),
    ("M20", "a replica ignores the age of unpublished changes", "replica/replica.c",
     "now - reply->unpublished_ms", "now", "lag a_busy_file_is_unpublished_until_it_is_read"),
    ("M20", "a scan with read errors counts as complete", "primary/primary.c",
     "!scanned || l->scan.errors > 0", "!scanned", "lag a_read_error_counts_as_lag"),
    ("M21", "the primary stops without a full scan", "primary/shutdown.c",
     "(i == 0 && switchover) || !m->file_events || ", "!m->file_events || ", "lag a_stop_names_the_position_that_a_replica_needs"),
    ("M22", "the disk is trusted after a reboot", "manifest/history.c",
     "lost == 0", "true", "lag a_primary_that_has_lost_a_file_is_behind"),
    ("M23", "a file that is rewritten in place is sent without a snapshot", "snapshot/scan.c",
     "change == CHANGE_IN_PLACE && take_snapshot(r)", "false", "snapshot a_file_that_is_rewritten_in_place_arrives"),
    ("M23", "a file that is replaced again and again is not held open for the transfer", "snapshot/scan.c",
     "record_direct_read(r, change == CHANGE_REPLACED)", "record_direct_read(r, false)",
     "snapshot a_file_that_is_replaced_again_and_again_arrives"),
    ("M23", "a file that only grows is copied to a snapshot", "snapshot/scan.c",
     "content_starts_with(l, t->dir_fd, t->name, &old.item)", "false", "snapshot a_growing_file_is_not_copied"),
    ("M24", "the write-ahead log is not applied to the snapshot", "snapshot/sqlitedb.c",
     "apply_wal(db, copy) :", "0 :", "snapshot commits_in_the_wal_arrive_in_the_database"),
    ("M24", "the rollback journal is not applied to the snapshot", "snapshot/sqlitedb.c",
     ": apply_journal(db, copy)", ": 0", "snapshot an_unfinished_transaction_is_not_published"),
    ("M24", "a database without a journal is published during a commit", "snapshot/sqlitedb.c",
     "is_committing(dir, name, fd, &db->file, &journal)", "false", "snapshot a_transaction_without_a_journal_counts_as_lag"),
    ("M24", "the sidecar files of a database are published", "snapshot/sqlitedb.c",
     "is_database ? classify_sidecar_file(", "false ? classify_sidecar_file(",
     "snapshot commits_in_the_wal_arrive_in_the_database"),
    ("M24", "any file with the name of a sidecar file is skipped", "snapshot/sqlitedb.c",
     "classify_sidecar_content(fd, sidecar, st.st_size)", "SQLITEDB_SIDECAR",
     "snapshot foreign_files_beside_a_database_are_replicated_and_survive_a_failover"),
    ("M24", "a former primary deletes any file with the name of a sidecar file", "snapshot/sqlitedb.c",
     "classify_sidecar_file(dir, name, sidecar) != SQLITEDB_SIDECAR", "false",
     "snapshot a_former_primary_quarantines_a_foreign_file_beside_a_database"),
    ("M24", "a former primary does not recover its databases", "snapshot/scan.c",
     "found && sqlitedb_recover(dir_fd, database)", "false", "snapshot a_former_primary_keeps_only_unpublished_commits"),
    ("M27", "replicas discard their versions of a file that was changed while it was damaged", "scan/scan.c",
     "damage_filter_must_delay_change(l, t)", "false", "damage an_append_to_a_damaged_file_keeps_the_intact_copies"),
    ("M27", "a change in the old part of a log is not taken for damage", "scan/content.c",
     "!known && untouched", "false", "damage damage_in_the_old_part_of_a_log_keeps_the_intact_copies"),
    ("M27", "a repair replaces a file that an application has just changed", "integrity/repair.c",
     "rescan ? &old : nullptr", "nullptr", "damage a_write_during_a_repair_stays_in_the_file"),
    ("M28", "the list of damaged files is emptied with the manifest", "integrity/checker.c",
     "is_manifest_incomplete(c->manifest)", "manifest_get_number(c->manifest, \"rebuilt\") != 0",
     "damage damage_is_remembered_while_the_manifest_is_erased"),
    ("M28", "an unreadable file blocks the scan that rebuilds the manifest", "scan/scan.c",
     "damage_filter_check_unreadable(t)", "false", "damage an_unreadable_file_does_not_block_a_rebuild"),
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
        source = "%s/%s" % (self.work, name.replace("/", "_"))
        output = source + ".o"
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
            own = [i for i, w in enumerate(words) if w.endswith("_mirror_%s.o" % name.replace("/", "_"))]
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
        command = [build.directory + "/tests/unit/resource/mirror/test-mirror-program", build.link("bin/haven-mirror", objects), *words]
    else:
        command = [build.link("tests/unit/resource/mirror/test-mirror-" + kind, objects), *([] if kind == "judge" else words)]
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


def changed_sources(row):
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
    return texts


def remove(build, row):
    return {file: build.compile(file, text) for file, text in changed_sources(row).items()}


def cell(row, notices):
    rule, name, files, _, _, _ = row
    kind, _, rest = (notices or "").partition(" ")
    words = {"": "nothing yet: an open question", "random": "random schedules", "lab": "`%s`, in the lab" % rest,
             "covered": "no test, because another rule compensates: " + rest}
    words = words.get(kind, "`%s`" % rest)
    return "| %s | %s | %s | %s |\n" % (rule, name, ", ".join("`%s`" % f for f in dict.fromkeys(listed(files))), words)


def main():
    words = [w for w in sys.argv[1:] if not w.startswith("--")]
    find, write = "--all" in sys.argv, "--write" in sys.argv
    if "--check" in sys.argv:
        for row in REMOVALS:
            changed_sources(row)
        return 0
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
        tests = EVERY_TEST if find else [known] if here else []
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
