-- A manifest of layout 1 with everything that was added after release 780f060. Every later release must read it.
PRAGMA user_version = 1;
CREATE TABLE entry(dir, name, kind, mode, uid, gid, size, mtime, shared, hash, extra, inode, ctime, line, version, born, first, missing, PRIMARY KEY(dir, name)) WITHOUT ROWID;
CREATE INDEX by_version ON entry(line, version);
CREATE INDEX by_hash ON entry(hash) WHERE kind = 2;
CREATE INDEX run ON entry(inode) WHERE kind = 4;
CREATE INDEX gone ON entry(line, version) WHERE kind = 0;
CREATE TABLE content(list, hash, version, born, PRIMARY KEY(list, hash)) WITHOUT ROWID;
CREATE INDEX names ON content(born) WHERE list = 3;
CREATE TABLE former(name, before, line, version, PRIMARY KEY(name, before)) WITHOUT ROWID;
CREATE INDEX former_by_version ON former(line, version);
CREATE TABLE held(number INTEGER PRIMARY KEY, until, path, hash);
CREATE INDEX held_by_hash ON held(hash);
CREATE TABLE thing(name PRIMARY KEY, value) WITHOUT ROWID;

-- Two names of one file of 1 MiB, published as version 3 of timeline 9. The node has rebooted since it synced version 2.
INSERT INTO entry VALUES(x'', CAST('one' AS BLOB), 2, 416, 1234, 2345, 1048576, 1700000000000000000, 77,
                         x'00112233445566778899aabbccddeeff', x'', 77, 1700000001000000000, 9, 3, 3, 3, 0);
INSERT INTO entry VALUES(x'', CAST('two' AS BLOB), 2, 416, 1234, 2345, 1048576, 1700000000000000000, 77,
                         x'00112233445566778899aabbccddeeff', x'', 77, 1700000001000000000, 9, 3, 3, 3, 0);
INSERT INTO thing VALUES(CAST('boot' AS BLOB), CAST('an earlier boot' AS BLOB));
INSERT INTO thing VALUES(CAST('line' AS BLOB), x'0000000000000009');
INSERT INTO thing VALUES(CAST('opened' AS BLOB), x'0000000000000009');
INSERT INTO thing VALUES(CAST('floor' AS BLOB), x'0000000000000001');
INSERT INTO thing VALUES(CAST('synced' AS BLOB), x'0000000000000002');
INSERT INTO thing VALUES(CAST('version' AS BLOB), x'0000000000000003');

-- The additions. Release 780f060 has the index by_inode in place of these two.
CREATE INDEX by_state ON entry(inode, ctime) WHERE kind = 2;
CREATE INDEX links ON entry(shared, hash, mtime, mode, uid, gid) WHERE shared <> 0;
-- That content has replaced a shorter file (M25).
INSERT INTO content VALUES(4, x'00112233445566778899aabbccddeeff', 3, 0);
-- A replica might have version 3; the disk has lost files of timeline 9; some changes were not published (M22).
INSERT INTO thing VALUES(CAST('shared' AS BLOB), x'0000000000000003');
INSERT INTO thing VALUES(CAST('damaged' AS BLOB), x'0000000000000009');
INSERT INTO thing VALUES(CAST('unpublished' AS BLOB), x'0000000000000001');
-- The entries have not been compared with the primary's (M28).
INSERT INTO thing VALUES(CAST('rebuilt' AS BLOB), x'0000000000000001');
-- The file system ID, inode and creation time of the mirrored directory (M1).
INSERT INTO thing VALUES(CAST('directory' AS BLOB), CAST('1a2b3c4d 131073 1700000000.000000005' AS BLOB));
-- The patterns of this node ("*.o") and of the primary ("/tmp/"), each with a newline (M29).
INSERT INTO thing VALUES(CAST('exclude' AS BLOB), x'2a2e6f0a');
INSERT INTO thing VALUES(CAST('exclude-primary' AS BLOB), x'2f746d702f0a');
-- The checksum of a translation in which user 4242 of the primary is user 0 here.
INSERT INTO thing VALUES(CAST('owners' AS BLOB), x'256a20802fc446a8');
