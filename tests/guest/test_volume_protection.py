"""A path on a real LUKS disk with restricting mount options. tests/unit/resource/mount/volume_test.py has the other cases."""
import pytest

from guest.drbd_storm import why_not
from guest.volume_pair import DATA, VolumePair, group_text

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
PATH = DATA + "/secret/app"
ENCRYPT = """modprobe -a dm-mod dm-crypt; echo secret >/run/key
cryptsetup -q luksFormat --pbkdf pbkdf2 --pbkdf-force-iterations 1000 --key-file /run/key /dev/ubda
DM_DISABLE_UDEV=1 cryptsetup open --key-file /run/key /dev/ubda secret
mkfs.ext4 -q /dev/mapper/secret; mkdir -p {0}/secret; mount -o nosuid,noexec /dev/mapper/secret {0}/secret
mkdir {0}/secret/app; echo data >{0}/secret/app/file""".format(DATA)


def test_encrypted_path_moves_only_if_that_is_accepted_and_keeps_its_options(lab):
    def group(volume):
        return group_text("files", volume, "address %s/24 { device = front }" % lab.floating())

    c = VolumePair(lab, [group("")], memory=256)
    c.start(timeout=180)
    c.machine("alpha").run(ENCRYPT)
    c.change(group("volume files { paths = {%s}  size = 32M }" % PATH))
    c.wait(lambda: PATH + " is encrypted, but the backing store on alpha" in c.haven("health", check=False).stdout, "the refusal")
    c.machine("alpha").run("grep data %s/file && ! mountpoint %s" % (PATH, PATH))

    c.change(group("volume files { paths = {%s}  size = 32M  accept-unencrypted = yes }" % PATH))
    c.wait_synchronous()
    c.order("move", "files", "beta")
    c.wait_command("beta", "grep data %s/file" % PATH)
    assert "nosuid,noexec" in c.machine("beta").run("findmnt -no VFS-OPTIONS " + PATH).stdout
