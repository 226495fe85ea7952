"""`haven edit`, and what `haven apply` does about other people's changes, named files and the event log."""
import json
import os
import stat

import apply_site
from apply_site import CONFIG, ETC
from lab import wait_for

site = apply_site.site

HAVEN_ETC = "/etc/haven"
MAIL = 'group mail { nodes = {alpha, beta}  process mail { command = "/usr/bin/sleep 3000" } }\n'


def edit(c, editor, answers, *options):
    """`editor` is a shell script whose argument is the file."""
    c.write("alpha", "#!/bin/sh\n" + editor + "\n", "/run/my editor", 0o755)
    return c.machine("alpha").run("env", "VISUAL=", "EDITOR='/run/my editor'", *c.command("alpha", "edit", *options), input=answers,
                                  check=False)


def copies(c):
    return [name for name in os.listdir(c.machine("alpha").path(ETC)) if name.startswith(".edit-")]


def test_edit_shows_the_change_and_asks(site):
    c = site()
    assert "no change" in edit(c, "true", "").stdout and not copies(c)
    for answers in ("n\n", ""):
        done = edit(c, 'sed -i s/7001/7002/ "$1"', answers)
        assert done.returncode == 1 and "restarts process app" in done.stdout and c.is_unchanged(), done
    kept = done.stderr.split("your edit is saved in ")[1].strip()
    assert "7002" in c.read("alpha", kept)
    done = edit(c, 'sed -i s/7001/7002/ "$1"', "y\n")
    assert done.returncode == 0 and done.stdout.count("Changes:") == 1 and "applied version 2" in done.stdout, done
    assert c.read("beta") == c.text.replace("7001", "7002") and len(copies(c)) == 2


def test_edit_returns_to_the_editor_after_an_error(site):
    c = site()
    c.write("alpha", c.text + "# a local comment\n")
    done = edit(c, 'if grep -q typo "$1"; then sed -i "/typo/d; s/manual/auto/" "$1"; else echo typo >>"$1"; fi', "y\ny\n")
    assert done.returncode == 0 and "has errors" in done.stderr, done
    assert c.read("beta") == c.text.replace("manual", "auto") + "# a local comment\n" and not copies(c)


def test_edit_does_not_undo_a_change_made_meanwhile(site):
    c = site()
    c.write("alpha", c.text + MAIL, "/run/other.conf")
    other = " ".join(c.command("alpha", "apply", "/run/other.conf"))
    done = edit(c, other + '; sed -i s/manual/auto/ "$1"', "", "--yes")
    assert done.returncode == 1 and "changed while you were editing" in done.stderr and c.read("beta") == c.text + MAIL, done


def test_an_old_copy_does_not_undo_the_change_of_another_node(site):
    c = site()
    c.apply("beta", c.marked(1))
    c.write("alpha", c.text.replace("manual", "auto"))
    done = c.run("alpha", "apply", "--json", check=False)
    assert done.returncode == 1 and "would undo version 2" in done.stderr and c.has("beta", 1), done
    assert "would undo version 2" in json.loads(done.stdout)["error"]
    c.run("alpha", "apply", "--force")
    assert c.read("beta") == c.text.replace("manual", "auto")
    c.apply("beta", c.text)  # A new file that only takes the change back is deliberate.


def test_the_event_log_shows_who_changed_what(site):
    c = site()
    c.apply("alpha", c.text.replace("manual", "auto"))
    text, = [e["text"] for e in c["beta"].events() if e.get("code") == "config-reloaded"]
    assert text.startswith("reloaded version 2, which ") and text.endswith(" applied on alpha: group web: failback manual -> auto")


def test_a_rollback_removes_a_group_that_the_change_added(site):
    c = site()
    done = c.apply("alpha", c.text.replace("- 7001", "") + MAIL, check=False)
    assert done.returncode == 1 and "version 2 was reverted, and the groups are running again" in done.stderr, done
    assert c.is_unchanged() and [(g["name"], g["state"]) for g in c["beta"].status()["groups"]] == [("web", "started")]
    assert "reverted" in c.run("alpha", "apply", "--list").stdout


def test_force_and_no_wait_keep_a_change_and_a_failed_group_causes_no_rollback(site):
    c = site()
    c.apply("alpha", c.text.replace("- 7001", ""), "--no-wait")
    c.wait_status(lambda s: s["groups"][0]["failed_on"] == "alpha beta" and s["groups"][0]["state"] == "failed", "web has failed")
    c.apply("alpha", c.text.replace("lab-echo", "nothing"), "--force")
    c.apply("alpha", c.text.replace("lab-echo", "still-nothing"))
    assert "still-nothing" in c.read("beta")
    c.apply("alpha", c.text)
    c.wait_status(lambda s: s["groups"][0].get("verification") == "passed", "web is back")


def with_own_etc(c):
    for machine in c.machines():
        machine.run("sh", "-c", "mkdir /run/etc /run/work; mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work x /etc")
    return c


def test_named_files_are_copied_but_replaced_only_on_request(site):
    c = with_own_etc(site())
    hook, secret = HAVEN_ETC + "/scripts/my hook", HAVEN_ETC + "/secret"
    c.write("alpha", "#!/bin/sh\n# \xff\0\n", hook, 0o750)
    c.write("alpha", "one\n", secret, 0o600)
    c.write("alpha", "unnamed\n", HAVEN_ETC + "/other")
    text = c.text + 'alert exec { command = "\'%s\' --secret=%s" }\n' % (hook, secret)

    def files():
        root = c.machine("beta").path(HAVEN_ETC)
        return sorted(os.path.relpath(os.path.join(at, name), root) for at, _, names in os.walk(root) for name in names)
    assert "node beta: receiving " + secret in c.apply("alpha", text, "--dry-run").stdout and not files()
    assert c.apply("alpha", text.replace("lab-echo", "nothing"), check=False).returncode == 1
    wait_for(lambda: not files(), 30, "a refused change leaves no file")
    c.apply("alpha", text)
    assert files() == ["scripts/my hook", "secret"] and c.read("beta", hook) == c.read("alpha", hook)
    assert [stat.S_IMODE(os.stat(c.machine("beta").path(path)).st_mode) for path in (hook, secret)] == [0o750, 0o600]

    c.write("alpha", "two\n", secret, 0o600)
    assert secret + " differs from the file on alpha" in c.run("alpha", "apply").stdout and c.read("beta", secret) == "one\n"
    c.run("alpha", "apply", "--replace-files", CONFIG)
    assert (c.read("beta", secret), c.read("beta", HAVEN_ETC + "/.secret.before-apply")) == ("two\n", "one\n")


def test_files_in_private_directories_stay_private(site):
    """beta lacks the directories `new` and `included`, and has a public directory `old`."""
    c = with_own_etc(site())
    scripts, includes = ["new/bin/page", "old/page"], ["included/a.conf", "old/b.conf"]
    for name in scripts + includes:
        c.write("alpha", "#!/bin/sh\n# token\n", HAVEN_ETC + "/" + name, 0o755 if name in scripts else 0o644)
    c.machine("alpha").run("sh", "-ec", "cd /etc/haven; chgrp www-data new; chmod 750 new; chmod 700 old included")
    c.machine("beta").run("install", "-d", HAVEN_ETC + "/old")
    text = c.text + 'alert exec { command = "/etc/haven/%s /etc/haven/%s" }\n' % tuple(scripts)
    output = c.apply("alpha", text + "".join('include("/etc/haven/%s")\n' % name for name in includes)).stdout

    def readable(user):
        return sorted(c.machine("beta").run("runuser", "-u", user, "--", "env", "-C", HAVEN_ETC, "grep", "-rls", "token",
                                            check=False).stdout.split())
    assert (readable("nobody"), readable("www-data"), readable("root")) == ([], ["new/bin/page"], sorted(scripts + includes))
    assert "only its owner can access /etc/haven/old/page" in output


def test_unreadable_file_is_not_taken_for_a_local_edit(site):
    c = site()
    c.machine("beta").run("mount", "--bind", "/proc/1/mem", CONFIG)
    refused = c.apply("alpha", c.marked(1), check=False)
    assert refused.returncode == 1 and "cannot read %s: Input/output error" % CONFIG in refused.stderr, refused
