/**
 * The schema of `router.db`, which holds the journal, ledger and round results. Released migrations must never change.
 *
 * Large rows belong in ordinary tables, with the large columns last. In a `WITHOUT ROWID` table, a search reads the
 * whole of every row that it compares.
 */
import { type Migration } from '@secagg/journal/sqlite';

export const routerMigrations: readonly Migration[] = [
  `
      CREATE TABLE event (id INTEGER PRIMARY KEY, type TEXT NOT NULL, body BLOB NOT NULL);
      CREATE TABLE snapshot (id INTEGER PRIMARY KEY CHECK (id = 1), body BLOB NOT NULL);

      -- taken_by: the round (cluster/number) that has the observation, NULL while it waits for one.
      CREATE TABLE observation (
        id INTEGER PRIMARY KEY AUTOINCREMENT, key TEXT NOT NULL, body TEXT NOT NULL, received_at_ms INTEGER NOT NULL, taken_by TEXT
      );
      CREATE INDEX observation_by_round ON observation (taken_by, key);
      CREATE TABLE accepted_batch (idempotency_key TEXT PRIMARY KEY, digest BLOB NOT NULL, accepted INTEGER NOT NULL, at_ms INTEGER NOT NULL) WITHOUT ROWID;
      CREATE INDEX accepted_batch_by_age ON accepted_batch (at_ms);

      -- At most one waits (taken_by NULL) for a round.
      CREATE TABLE local_signal (id INTEGER PRIMARY KEY AUTOINCREMENT, body TEXT NOT NULL, taken_by TEXT);
      CREATE TABLE aggregate (cluster TEXT PRIMARY KEY, round INTEGER NOT NULL, body TEXT NOT NULL) WITHOUT ROWID;
      -- Rounds that left out an acknowledged contribution without a published reason.
      CREATE TABLE evidence (round_key TEXT PRIMARY KEY, receipt BLOB NOT NULL, at_ms INTEGER NOT NULL) WITHOUT ROWID;
    `,
  `
      -- Keyed hash of who sent the request, NULL when that was not said.
      ALTER TABLE observation ADD COLUMN requester TEXT;

      -- What the journal's events did to the privacy ledger, for the operator. One row of a kind for a round: a second charge fails.
      CREATE TABLE ledger_entry (
        id INTEGER PRIMARY KEY AUTOINCREMENT, cluster TEXT NOT NULL, round INTEGER NOT NULL, kind TEXT NOT NULL, units INTEGER, at_ms INTEGER NOT NULL,
        UNIQUE (cluster, round, kind)
      );
    `,
  `
      -- The encoded evidence, which others can check; NULL for rounds before there was such a message.
      ALTER TABLE evidence ADD COLUMN message BLOB;

      -- Decisions that were verified here, for others to see: everything between the authority's key and the votes.
      CREATE TABLE fleet_document (digest BLOB PRIMARY KEY, body BLOB NOT NULL) WITHOUT ROWID;
      CREATE TABLE decided_round (
        round_key TEXT PRIMARY KEY, policy BLOB NOT NULL, roster BLOB NOT NULL, epoch_certificate BLOB NOT NULL, announcement BLOB NOT NULL, decision BLOB NOT NULL,
        at_ms INTEGER NOT NULL
      ) WITHOUT ROWID;
      CREATE INDEX decided_round_by_age ON decided_round (at_ms);
    `,
  `
      -- Encoded evidence of what other parties signed twice.
      CREATE TABLE misbehaviour (
        kind TEXT NOT NULL, party TEXT NOT NULL, public_key BLOB NOT NULL, serial INTEGER NOT NULL, cluster TEXT, round INTEGER, message BLOB NOT NULL, at_ms INTEGER NOT NULL,
        PRIMARY KEY (kind, party, public_key)
      ) WITHOUT ROWID;
    `,
  `
      -- Present once the bodies of observation and local_signal are sealed under the store key; the key of the digests of batches,
      -- sealed itself, so that another store key is noticed at once.
      CREATE TABLE digest_key (id INTEGER PRIMARY KEY CHECK (id = 1), sealed BLOB NOT NULL);
    `,
  `
      -- Has its row in backups only (secagg backup): a node that finds it has been brought back, and acts on it before anything else.
      -- assumed_units: what its operator states was spent at most since the backup, in units of 2^-40 rho; NULL for the whole budget.
      CREATE TABLE backup_mark (id INTEGER PRIMARY KEY CHECK (id = 1), made_at_ms INTEGER NOT NULL, assumed_units INTEGER);
    `,
  `
      -- Which result is the latest: by the time of its round, then by number. of_use: not everything in it is withheld.
      ALTER TABLE aggregate ADD COLUMN round_time_ms INTEGER NOT NULL DEFAULT 0;
      ALTER TABLE aggregate ADD COLUMN of_use INTEGER NOT NULL DEFAULT 1;
    `,
  `
      -- Rounds that have ended, whose data the observation store has still to release. (What router.db held of observations before is moved
      -- there by import-observations.ts.)
      CREATE TABLE data_release (round_key TEXT PRIMARY KEY, release TEXT NOT NULL) WITHOUT ROWID;
    `,
  `
      -- The latest verified round of a cluster that no honest fleet can have produced, and why, as JSON: never the usable result.
      CREATE TABLE implausible_round (cluster TEXT PRIMARY KEY, round INTEGER NOT NULL, round_time_ms INTEGER NOT NULL, body TEXT NOT NULL) WITHOUT ROWID;
    `,
  `
      -- What the round has charged, where its data waits again although it may have been published; NULL otherwise.
      ALTER TABLE data_release ADD COLUMN charged_units INTEGER;
    `,
  `
      -- Verified rounds that priors are made from. sums: d float64 in the machine's order, where groups were added up; NULL where body has the result.
      CREATE TABLE round_history (
        cluster TEXT NOT NULL, round INTEGER NOT NULL, round_time_ms INTEGER NOT NULL, of_use INTEGER NOT NULL, bytes INTEGER NOT NULL, body TEXT NOT NULL, sums BLOB,
        PRIMARY KEY (cluster, round)
      ) WITHOUT ROWID;
    `,
  `
      -- Rounds of other cohorts that are in a total of round_history.
      CREATE TABLE counted_round (
        fleet TEXT NOT NULL, cluster TEXT NOT NULL, round INTEGER NOT NULL, total_ms INTEGER NOT NULL,
        PRIMARY KEY (fleet, cluster, round)
      ) WITHOUT ROWID;
    `,
  `
      -- What a node that came back from a backup before it knew its fleet has still to make up for: it joins the first step of the journal.
      CREATE TABLE restored (id INTEGER PRIMARY KEY, at_ms INTEGER NOT NULL, units INTEGER NOT NULL);
    `,
  `
      -- More than 1 in an entry that is the sum over so many rounds, the highest of which it names.
      ALTER TABLE ledger_entry ADD COLUMN rounds INTEGER NOT NULL DEFAULT 1;
    `,
  `
      -- The data of a round that was given up may be published: it goes.
      UPDATE data_release SET release = 'published' WHERE release = 'charged';
      ALTER TABLE data_release DROP COLUMN charged_units;
    `,
  `
      -- Versions before the first release kept observations here, and 0.1.0 has moved them. With some in it the file stays as it is.
      CREATE TABLE IF NOT EXISTS observation (id INTEGER PRIMARY KEY);
      CREATE TABLE unmoved (rows INTEGER CONSTRAINT "observations from before version 0.1.0: start that version once" CHECK (rows = 0));
      INSERT INTO unmoved SELECT count(*) FROM observation;
      DROP TABLE unmoved;
      DROP TABLE observation;
      DROP TABLE IF EXISTS accepted_batch;
      DROP TABLE IF EXISTS local_signal;
      DROP TABLE IF EXISTS digest_key;
    `,
  `
      -- Verified vector rounds. sum: little-endian float64. body (JSON) and sum are NULL if the sum is implausible.
      CREATE TABLE vector_result (cluster TEXT NOT NULL, round INTEGER NOT NULL, body TEXT, sum BLOB, PRIMARY KEY (cluster, round));
    `,
  `
      -- The date of the charge, or NULL if it is at_ms.
      ALTER TABLE restored ADD COLUMN dated_ms INTEGER;
    `,
  `
      -- A search in a WITHOUT ROWID table reads the whole of every row that it compares, so large rows need ordinary tables.
      -- Large columns come last, because SQLite reads through all the columns that precede the selected one.
      -- OR FAIL and the separate DELETE avoid a statement journal, which would hold a copy of the table in memory.
      CREATE TABLE rebuilt (
        cluster TEXT NOT NULL, round INTEGER NOT NULL, round_time_ms INTEGER NOT NULL, of_use INTEGER NOT NULL, bytes INTEGER NOT NULL,
        body TEXT NOT NULL, sums BLOB, PRIMARY KEY (cluster, round)
      );
      INSERT OR FAIL INTO rebuilt SELECT * FROM round_history;
      DELETE FROM round_history;
      DROP TABLE round_history;
      ALTER TABLE rebuilt RENAME TO round_history;
      CREATE INDEX round_history_by_age ON round_history (cluster, round_time_ms, round, of_use, bytes);

      CREATE TABLE rebuilt (
        cluster TEXT NOT NULL PRIMARY KEY, round INTEGER NOT NULL, round_time_ms INTEGER NOT NULL DEFAULT 0,
        of_use INTEGER NOT NULL DEFAULT 1, body TEXT NOT NULL
      );
      INSERT OR FAIL INTO rebuilt SELECT cluster, round, round_time_ms, of_use, body FROM aggregate;
      DELETE FROM aggregate;
      DROP TABLE aggregate;
      ALTER TABLE rebuilt RENAME TO aggregate;

      CREATE TABLE rebuilt (
        digest BLOB NOT NULL PRIMARY KEY, body BLOB NOT NULL
      );
      INSERT OR FAIL INTO rebuilt SELECT * FROM fleet_document;
      DELETE FROM fleet_document;
      DROP TABLE fleet_document;
      ALTER TABLE rebuilt RENAME TO fleet_document;

      CREATE TABLE rebuilt (
        round_key TEXT NOT NULL PRIMARY KEY, at_ms INTEGER NOT NULL, policy BLOB NOT NULL, roster BLOB NOT NULL,
        decision BLOB NOT NULL, epoch_certificate BLOB NOT NULL, announcement BLOB NOT NULL
      );
      INSERT OR FAIL INTO rebuilt SELECT round_key, at_ms, policy, roster, decision, epoch_certificate, announcement FROM decided_round;
      DELETE FROM decided_round;
      DROP TABLE decided_round;
      ALTER TABLE rebuilt RENAME TO decided_round;
      CREATE INDEX decided_round_by_age ON decided_round (at_ms DESC, round_key, policy, roster);

      CREATE TABLE rebuilt (
        round_key TEXT NOT NULL PRIMARY KEY, receipt BLOB NOT NULL, at_ms INTEGER NOT NULL, message BLOB
      );
      INSERT OR FAIL INTO rebuilt SELECT * FROM evidence;
      DELETE FROM evidence;
      DROP TABLE evidence;
      ALTER TABLE rebuilt RENAME TO evidence;
      CREATE INDEX evidence_by_age ON evidence (at_ms DESC, round_key);

      CREATE TABLE rebuilt (
        kind TEXT NOT NULL, party TEXT NOT NULL, public_key BLOB NOT NULL, serial INTEGER NOT NULL, cluster TEXT, round INTEGER,
        at_ms INTEGER NOT NULL, message BLOB NOT NULL, PRIMARY KEY (kind, party, public_key)
      );
      INSERT OR FAIL INTO rebuilt SELECT kind, party, public_key, serial, cluster, round, at_ms, message FROM misbehaviour;
      DELETE FROM misbehaviour;
      DROP TABLE misbehaviour;
      ALTER TABLE rebuilt RENAME TO misbehaviour;
      CREATE INDEX misbehaviour_by_age ON misbehaviour (at_ms DESC, kind, party, public_key);
    `,
  `
      -- Keyed digests of the tokens that the node has accepted.
      CREATE TABLE accepted_token (id INTEGER PRIMARY KEY, digest BLOB NOT NULL);
    `,
  `
      -- The node's signing keys, sealed under the store key. Without a store key, only their paths are stored.
      CREATE TABLE signing_key (position INTEGER PRIMARY KEY, file TEXT NOT NULL, sealed BLOB);
      -- The public keys that the node has had, and the digests of its sealed key files.
      CREATE TABLE key_fingerprint (fingerprint BLOB NOT NULL PRIMARY KEY);
    `,
  `
      -- The limits that applied to a charged round, as JSON. NULL in other entries, and if the node did not record them.
      ALTER TABLE ledger_entry ADD COLUMN limits TEXT;
    `,
  `
      -- The clusters that had sampled rounds, and whose conversion therefore needs the owner's consent.
      CREATE TABLE sampled_cluster (cluster TEXT NOT NULL PRIMARY KEY);
    `,
  `
      -- The terms that the node's owner has accepted, as JSON. The body is NULL if the node followed a policy before it
      -- had this table. The node then accepts that policy.
      CREATE TABLE accepted_terms (id INTEGER PRIMARY KEY CHECK (id = 1), body TEXT);
      INSERT INTO accepted_terms (id) SELECT 1 WHERE EXISTS (SELECT 1 FROM event) OR EXISTS (SELECT 1 FROM snapshot);
    `,
  `
      -- The sessions of the node's page that a logout has ended.
      CREATE TABLE ended_session (id TEXT NOT NULL PRIMARY KEY, until_ms INTEGER NOT NULL);
    `,
  `
      -- Why the node did not join each of its latest rejected rounds.
      CREATE TABLE rejected_round (
        id INTEGER PRIMARY KEY, cluster TEXT NOT NULL, round INTEGER NOT NULL, check_name TEXT, problem TEXT NOT NULL,
        UNIQUE (cluster, round)
      );
    `,
].map((sql, before) => ({ number: before + 1, sql }));
