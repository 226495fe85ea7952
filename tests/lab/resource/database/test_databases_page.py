"""docs/databases.md, typed word by word into two servers with Debian's PostgreSQL and a witness (see manual_page.py)."""
import database_tutorial
from database_tutorial import PAGE, install_postgresql, use

play = database_tutorial.play


def test_a_database_becomes_a_pair(play):
    install_postgresql(play, "db1")
    use(play.server["db1"])
    kinds = {"sh": play.sh, "text": play.text, "haven": play.haven, "hand": play.hand}
    try:
        for step in database_tutorial.steps_of_guide(PAGE):
            kinds[step.kind](step)
    except (AssertionError, TimeoutError):
        print(play.story())
        raise
    left = "select slot_name from pg_replication_slots union select rolname from pg_roles where rolname ~ 'haven'"
    assert play.server["db1"].sh('runuser -u postgres -- psql -At -c "%s"' % left).stdout == ""
